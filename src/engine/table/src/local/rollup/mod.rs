//! Rollups: tables with aggregates of other tables.
//!
//! Each rollup has a hidden index with the numbers of the documents ([`index`]). A write notes the windows
//! that it changes, in the same batch ([`touched`]). The worker adds new documents to the summaries of these
//! windows. If other documents have changed, it summarizes the window again from the index. It stores the
//! results in the target, and then replaces the notes by the new summaries. After a crash in between, it does
//! the same again, with the same result.

mod documents;
mod index;
mod resumption;
mod summary;
mod touched;

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLock;
use photondb_base::platform::Instant;
use photondb_base::{IndexId, TableId, TreeId};
use photondb_datum::key;
use photondb_storage::{Batch, Cursor, Direction, Durability, KeyRange, Snapshot};

use self::documents::WindowDocuments;
use self::index::{
    CHANGED, DOCUMENT, EXPIRED, PROGRESS, SKIPPED, TOTAL, count_in, key_of, time_of, window_of,
};
use self::summary::Summary;
use self::touched::{merges, put_entry};
use super::entry::{FoundEntry, payload_of};
use super::keys;
use super::materializer::{Materializer, TURN};
use super::seen::wait_for_hard_writes;
use super::table::{OpenIndex, OpenTable};
use super::watch::Watcher;
use super::write;
use crate::error::{RowError, TableError};
use crate::limits::{ROLLUP_CHANGES_MAX, ROLLUP_WINDOWS_MAX};
use crate::shards::RollupTargets;
use crate::write::{Conflict, ReturnChanges, Skip, Verb, WriteKind, WriteOp};

pub(crate) use self::index::RollupIndex;
pub(crate) use self::touched::Touched;

/// The time that a step should take at most. If one takes longer, the next has fewer windows.
const STEP: Duration = Duration::from_millis(200);

/// What the updates of all rollups share.
pub(crate) struct Roller {
    targets: RwLock<Option<Arc<dyn RollupTargets>>>,
    /// Maximum number of windows in the next step.
    windows_max: AtomicUsize,
}

/// How far the target of a rollup has been filled with the windows of existing documents.
#[derive(Clone, Debug, PartialEq)]
struct Progress {
    target: TableId,
    /// The beginning of the keys of the last window. `None` if all windows are in the target.
    filled: Option<Bytes>,
}

impl Default for Roller {
    fn default() -> Self {
        Self { targets: RwLock::default(), windows_max: AtomicUsize::new(ROLLUP_WINDOWS_MAX) }
    }
}

impl Roller {
    pub(crate) fn set_targets(&self, targets: Arc<dyn RollupTargets>) {
        *self.targets.write() = Some(targets);
    }

    /// The table and the rollup that write to a table.
    pub(super) fn source(&self, target: TableId) -> Option<(TableId, IndexId)> {
        self.targets.read().clone()?.source(target)
    }
}

impl Materializer {
    /// Updates the target of a rollup. Returns `false` if it has to be continued later.
    pub(super) fn roll_up(&self, table: &OpenTable, index: &OpenIndex) -> Result<bool, TableError> {
        let Some(rollup) = &index.rollup else { return Ok(true) };
        if !index.ready.load(Ordering::Acquire) {
            return Ok(false);
        }
        let start = Instant::now();
        while !self.watch().is_stopped() && start.elapsed() < TURN {
            let windows_max = self.roller.windows_max.load(Ordering::Relaxed);
            let begun = Instant::now();
            if !(Step { worker: self, table, index, rollup, windows_max }).run()? {
                return Ok(true);
            }
            let next = if begun.elapsed() > STEP { windows_max / 2 } else { windows_max * 2 };
            self.roller.windows_max.store(next.clamp(1, ROLLUP_WINDOWS_MAX), Ordering::Relaxed);
        }
        Ok(false)
    }

    /// The table that a rollup is written to.
    fn target(
        &self,
        source: TableId,
        rollup: IndexId,
        last: Option<TableId>,
    ) -> Result<Arc<OpenTable>, RowError> {
        let targets = self.roller.targets.read().clone();
        let targets = targets.ok_or_else(|| RowError::new("the catalog is not open"))?;
        let target = targets.target(source, rollup, last)?;
        self.table(target).map_err(|error| RowError::new(error.to_string()))
    }

    fn write(&self, source: &OpenTable, target: &Arc<OpenTable>, kind: WriteKind) -> Result<(), TableError> {
        let op = WriteOp {
            table: target.id,
            kind,
            durability: Some(Durability::Soft),
            return_changes: ReturnChanges::No,
            skip: Skip::HookAndTriggers,
            now_seconds: 0.0,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        self.builder.record_stale(target)?;
        wait_for_hard_writes(self.engine.as_ref())?;
        let summary = write::write(self.engine.as_ref(), None, target, &op).map_err(|(error, _)| error)?;
        self.builder.keep_up_table(target);
        if let Some(error) = summary.first_error {
            let detail = source.may_be_quoted().then_some(error);
            tracing::warn!(table = %target.id, detail, "a window of a rollup could not be stored");
        }
        Ok(())
    }
}

/// What [`RollupIndex`] reports as skipped, for a table with so many documents in other trees.
pub(crate) fn skipped(root: &dyn Snapshot, tree: TreeId, documents: u64) -> Result<u64, TableError> {
    let counted = root.count(tree, &KeyRange::prefix(vec![DOCUMENT]))?;
    let expired = root.get(tree, &[SKIPPED])?.map_or(0, |stored| count_in(&payload_of(&stored)));
    Ok(documents.saturating_sub(counted) + expired)
}

/// The work that a rollup had to do at some time.
pub(super) struct Backlog {
    notes: Cursor,
    /// The first note that may still exist.
    next: Option<Bytes>,
}

impl Backlog {
    pub(super) fn new(snapshot: &dyn Snapshot, index: &OpenIndex) -> Result<Self, TableError> {
        let mut notes = snapshot.range(index.tree, KeyRange::prefix(vec![CHANGED]), Direction::Forward);
        Ok(Self { next: notes.next_key()?, notes })
    }

    /// Whether the work is done in a later snapshot.
    pub(super) fn is_done(
        &mut self,
        snapshot: &Arc<dyn Snapshot>,
        index: &OpenIndex,
    ) -> Result<bool, TableError> {
        while let Some(note) = &self.next
            && snapshot.get(index.tree, note)?.is_none()
        {
            self.next = self.notes.next_key()?;
        }
        Ok(self.next.is_none()
            && Progress::read(snapshot, index)?.is_some_and(|progress| progress.filled.is_none()))
    }
}

/// Changed windows, and the keys of the notes about them.
#[derive(Default)]
struct Changes {
    notes: Vec<Bytes>,
    /// The summary of new documents in each window. `None` if all its documents have to be read.
    windows: BTreeMap<Bytes, Option<Summary>>,
}

impl Changes {
    /// Adds a note about a window: the summary of new documents, or `None` if others have changed.
    fn note(&mut self, window: Bytes, key: Bytes, added: Option<Summary>) {
        self.notes.push(key);
        match (self.windows.get_mut(&window), added) {
            (None, added) => drop(self.windows.insert(window, added)),
            (Some(Some(all)), Some(added)) => all.merge(&added),
            (Some(all), _) => *all = None,
        }
    }
}

/// One step of updating a target: some changed windows, and some that it does not contain yet.
struct Step<'a> {
    worker: &'a Materializer,
    table: &'a OpenTable,
    index: &'a OpenIndex,
    rollup: &'a Arc<RollupIndex>,
    windows_max: usize,
}

impl Step<'_> {
    /// Returns whether there was anything to do.
    fn run(&self) -> Result<bool, TableError> {
        let snapshot = self.worker.engine.snapshot();
        let mut changes = self.changes(&snapshot)?;
        let progress = Progress::read(&snapshot, self.index)?;
        if changes.notes.is_empty() && progress.as_ref().is_some_and(|progress| progress.filled.is_none()) {
            return Ok(false);
        }
        let unusable = |source| TableError::IndexBroken { index: self.index.id, source };
        let last = progress.as_ref().map(|progress| progress.target);
        let target = self.worker.target(self.table.id, self.index.id, last).map_err(unusable)?;
        // A new target has to be filled from the start.
        let before = progress.filter(|progress| progress.target == target.id);
        let mut next = before.clone().unwrap_or(Progress { target: target.id, filled: Some(Bytes::new()) });
        if before.is_none() && self.rollup.setup.resumes() {
            drop(snapshot);
            return Ok(self.take_over(&target)? && self.settle(&[], Vec::new(), Some(&next)).map(|()| true)?);
        }
        self.advance(&snapshot, &mut next, &mut changes)?;
        let (mut documents, mut empty, mut totals) = (Vec::new(), Vec::new(), Vec::new());
        let primary_key = target.state().layout.primary_key.clone();
        let windows = Arc::new(WindowDocuments::new(self.rollup.clone(), primary_key));
        // A rollup of the target keeps expired windows. It only learns that one is empty if that is written again.
        let state = target.state();
        let writes_empty = state.expiry.is_some() && state.indexes.iter().any(|index| merges(index));
        for (window, added) in &changes.windows {
            let Some(id) = keys::decode(window) else { continue };
            let summary = self.total(&snapshot, window, added.as_ref())?;
            if self.worker.watch().is_stopped() {
                return Ok(false);
            }
            if summary.count == 0 {
                empty.push(id.clone());
            }
            if summary.count > 0 || writes_empty {
                documents.push(windows.describe(id, &summary));
            }
            totals.push((key_of(TOTAL, window), summary));
        }
        drop(snapshot);
        if !documents.is_empty() {
            let conflict = Conflict::Function(windows.clone());
            self.worker.write(self.table, &target, WriteKind::Insert { documents, conflict })?;
        }
        if windows.has_met_foreign() {
            return Err(unusable(RowError::new(format!(
                "Table `{}` has a document of a user with the primary key of a window. Move or delete that document.",
                self.rollup.rule.into
            ))));
        }
        if !empty.is_empty() {
            let function = windows;
            self.worker.write(
                self.table,
                &target,
                WriteKind::Replace { keys: empty, function, verb: Verb::Delete },
            )?;
        }
        self.settle(&changes.notes, totals, (before.as_ref() != Some(&next)).then_some(&next))?;
        Ok(true)
    }

    /// Some changed windows with all notes about them.
    fn changes(&self, snapshot: &Arc<dyn Snapshot>) -> Result<Changes, TableError> {
        let mut changes = Changes::default();
        let mut cursor = snapshot.range(self.index.tree, KeyRange::prefix(vec![CHANGED]), Direction::Forward);
        while let Some((key, value)) = cursor.next()? {
            let Some((window, _)) = window_of(&key) else { continue };
            let window = key.slice_ref(window);
            let is_full =
                changes.notes.len() >= ROLLUP_CHANGES_MAX || changes.windows.len() >= self.windows_max;
            if is_full && !changes.windows.contains_key(&window) {
                break;
            }
            changes.note(window, key, Summary::decode(&payload_of(&value)));
        }
        Ok(changes)
    }

    /// Adds the next windows that the target does not contain yet.
    fn advance(
        &self,
        snapshot: &Arc<dyn Snapshot>,
        progress: &mut Progress,
        changes: &mut Changes,
    ) -> Result<(), TableError> {
        while changes.windows.len() < self.windows_max
            && let Some(filled) = &progress.filled
        {
            let start = if filled.is_empty() { Some(vec![DOCUMENT]) } else { key::successor(filled) };
            let start = start.map_or(Bound::Unbounded, |start| Bound::Included(start.into()));
            let range = KeyRange::new(start, Bound::Excluded(Bytes::from_static(&[CHANGED])));
            let next = snapshot.range(self.index.tree, range, Direction::Forward).next_key()?;
            progress.filled = None;
            if let Some(key) = next
                && let Some((window, rest)) = window_of(&key)
            {
                self.summarize_again(snapshot, key.slice_ref(window), changes)?;
                progress.filled = Some(key.slice(..key.len() - rest.len()));
            }
        }
        Ok(())
    }

    /// Adds a window whose documents have to be read. That covers all notes about it.
    fn summarize_again(
        &self,
        snapshot: &Arc<dyn Snapshot>,
        window: Bytes,
        changes: &mut Changes,
    ) -> Result<(), TableError> {
        if changes.windows.insert(window.clone(), None).is_none() {
            let range = KeyRange::prefix(key_of(CHANGED, &window));
            let mut cursor = snapshot.range(self.index.tree, range, Direction::Forward);
            while let Some(key) = cursor.next_key()? {
                changes.notes.push(key);
            }
        }
        Ok(())
    }

    /// The summary of a window. If only documents were added, those that were there before are not read.
    fn total(
        &self,
        snapshot: &Arc<dyn Snapshot>,
        window: &[u8],
        added: Option<&Summary>,
    ) -> Result<Summary, TableError> {
        if let Some(added) = added
            && let Some(stored) = snapshot.get(self.index.tree, &key_of(TOTAL, window))?
            && let Some(mut total) = Summary::decode(&payload_of(&stored))
        {
            total.merge(added);
            if !total.lacks_digits() {
                return Ok(total);
            }
        }
        self.summarize(snapshot, window)
    }

    /// Aggregates the documents of a window, including expired ones.
    fn summarize(&self, snapshot: &Arc<dyn Snapshot>, window: &[u8]) -> Result<Summary, TableError> {
        let mut summary = Summary::empty(self.rollup.rule.fields.len());
        self.merge_entries(snapshot, key_of(EXPIRED, window), &mut summary)?;
        if self.rollup.setup.merges() {
            self.merge_entries(snapshot, key_of(DOCUMENT, window), &mut summary)?;
            return Ok(summary);
        }
        let range = KeyRange::prefix(key_of(DOCUMENT, window));
        let mut cursor = snapshot.range(self.index.tree, range, Direction::Forward);
        while !self.worker.watch().is_stopped()
            && let Some((key, value)) = cursor.next()?
        {
            let Some(entry) = FoundEntry::parse(key, &value) else { continue };
            if let Some(time) = window_of(&entry.secondary()).and_then(|(_, rest)| time_of(rest)) {
                summary.add(time, &payload_of(&value));
            }
        }
        Ok(summary)
    }

    /// Adds the summaries in all entries whose keys begin with `prefix`.
    fn merge_entries(
        &self,
        snapshot: &Arc<dyn Snapshot>,
        prefix: Vec<u8>,
        total: &mut Summary,
    ) -> Result<(), TableError> {
        let mut cursor = snapshot.range(self.index.tree, KeyRange::prefix(prefix), Direction::Forward);
        while !self.worker.watch().is_stopped()
            && let Some((_, value)) = cursor.next()?
        {
            if let Some(summary) = Summary::decode(&payload_of(&value)) {
                total.merge(&summary);
            }
        }
        Ok(())
    }

    /// Replaces the notes about changes by the summaries that the target contains.
    fn settle(
        &self,
        notes: &[Bytes],
        totals: Vec<(Vec<u8>, Summary)>,
        progress: Option<&Progress>,
    ) -> Result<(), TableError> {
        let mut batch = Batch::new();
        notes.iter().for_each(|key| batch.delete(self.index.tree, key));
        for (key, summary) in totals {
            match summary.count {
                0 => batch.delete(self.index.tree, &key),
                _ => put_entry(&mut batch, self.index.tree, key, summary.encode()),
            }
        }
        if let Some(progress) = progress {
            put_entry(&mut batch, self.index.tree, vec![PROGRESS], progress.encode());
        }
        self.commit(batch)
    }

    fn commit(&self, batch: Batch) -> Result<(), TableError> {
        let _shared = self.table.gate.enter();
        // Nothing may be stored in a tree that was dropped with its rollup.
        self.table.check_open()?;
        self.index.check_present()?;
        self.worker.engine.commit(batch)?;
        Ok(())
    }
}

impl Progress {
    /// `None` if nothing has been filled.
    fn read(snapshot: &Arc<dyn Snapshot>, index: &OpenIndex) -> Result<Option<Self>, TableError> {
        let stored = snapshot.get(index.tree, &[PROGRESS])?;
        Ok(stored.and_then(|stored| Self::decode(&payload_of(&stored))))
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes = self.target.0.to_be_bytes().to_vec();
        if let Some(filled) = &self.filled {
            bytes.push(1);
            bytes.extend_from_slice(filled);
        }
        bytes
    }

    fn decode(bytes: &Bytes) -> Option<Self> {
        let target = TableId(u128::from_be_bytes(*bytes.first_chunk()?));
        let filled = (bytes.len() > size_of::<u128>()).then(|| bytes.slice(size_of::<u128>() + 1..));
        Some(Self { target, filled })
    }
}
