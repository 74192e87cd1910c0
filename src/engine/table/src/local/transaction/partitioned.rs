//! Partitioned tables in a transaction.
//!
//! Before a row is written, it is fetched into the *overlay*, a fork without a base. Writes run there as on any fork, and reads
//! merge it with the groups. These record what is read, and validate it at the commit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_storage::{Acknowledgement, Batch, Durability, Fork, KeyRange, ReadSet, Snapshot, TreeId};

use super::commit::{TableChanges, empty_addition, store};
use super::{Progress, Quotas, Transaction, Write};
use crate::local::effect::{Effect, Scratch};
use crate::local::partitioned::{NOT_LOCAL, REROUTE_PAUSE, not_leading};
use crate::local::rollup::Touched;
use crate::local::scan::Scan;
use crate::local::snapshots::{LocalSnapshot, to_read_snapshot};
use crate::local::stream::{LocalStream, StreamContext};
use crate::local::table::{OpenTable, TableState};
use crate::local::{LocalShards, keys, read_document};
use crate::{
    Commit, Overlay, PartitionView, PartitionedTable, ReadOp, ReadSnapshot, ShardStream, TableError, ViewKind,
};

type Result<T> = std::result::Result<T, TableError>;

/// Turns the number of a tree into that of the overlay's notes about it.
const FETCHED: u64 = 1 << 48;

/// The tree of the overlay with the keys that were fetched, whether they have a document or not. Each has the
/// [round](Reach::round) in which its group has last recorded the read.
fn fetched_keys(state: &TableState) -> TreeId {
    TreeId(state.layout.tree.0 | FETCHED)
}

/// The unique values that a change adds, as they are noted in the overlay once their rivals have been fetched.
fn new_unique_values(state: &TableState, Effect { old, new, .. }: &Effect) -> Vec<(TreeId, Bytes)> {
    let mut found = Vec::new();
    for index in state.indexes.iter().filter(|index| index.unique && index.error().is_none()) {
        // A document whose values cannot be computed is refused when it is written.
        let values = |document: &Option<Datum>| {
            document.as_ref().and_then(|document| index.values(document).ok()).unwrap_or_default()
        };
        let former = values(old);
        for value in values(new).iter().filter(|value| !former.contains(value)) {
            found.extend(keys::secondary(value).ok().map(|key| (TreeId(index.tree.0 | FETCHED), key.bytes)));
        }
    }
    found
}

fn is_read_in(state: &TableState, reads: &ReadSet) -> bool {
    reads.has_tree(state.layout.tree) || state.indexes.iter().any(|index| reads.has_tree(index.tree))
}

/// How an attempt uses partitions.
#[derive(Clone, Default)]
pub(super) struct Reach {
    view: OnceLock<Arc<dyn PartitionView>>,
    /// The tables that were read in that view.
    read_tables: Arc<Mutex<BTreeSet<TableId>>>,
    /// Whether it only serves one write, which is routed again if its table moves.
    is_one_write: bool,
    /// Whether its caller has frozen the table.
    pub(super) passes_fences: bool,
    /// Set if its reads are only validated when it has written.
    is_snapshot: OnceLock<()>,
    /// Set if each attempt begins by pinning one moment.
    needs_moment: OnceLock<()>,
    /// Set if this attempt has written nothing, and its reads were not of one moment.
    has_torn_reads: OnceLock<()>,
    /// How often the new reads of the view have been validated.
    validations: Arc<AtomicU64>,
}

impl Reach {
    pub(super) fn successor(&self) -> Self {
        self.end_holds();
        Self {
            view: OnceLock::new(),
            read_tables: Arc::default(),
            is_snapshot: self.is_snapshot.clone(),
            needs_moment: self.needs_moment.clone(),
            has_torn_reads: OnceLock::new(),
            validations: Arc::default(),
            ..*self
        }
    }

    pub(super) fn has_torn_reads(&self) -> bool {
        self.has_torn_reads.get().is_some() && !self.is_one_write
    }

    pub(super) fn end_holds(&self) {
        if let Some(view) = self.view.get() {
            view.end_holds();
        }
    }

    /// See [`PartitionView::holding`].
    pub(super) fn holding(&self) -> Self {
        let next = self.successor();
        Self { view: self.view.get().map(|view| view.holding().into()).unwrap_or_default(), ..next }
    }

    /// The view, if it has been read.
    pub(super) fn used(&self) -> Option<&dyn PartitionView> {
        self.view.get().map(Arc::as_ref).filter(|view| view.groups_read() > 0)
    }

    pub(super) fn validate(&self, only_new: bool) -> Result<bool> {
        self.validations.fetch_add(u64::from(only_new), Ordering::Relaxed);
        self.used().map_or(Ok(true), |view| view.validate(only_new))
    }

    /// Changes with each validation of new reads. What was fetched in an earlier round must be read again before it is used,
    /// or the next validation would miss that it has changed.
    fn round(&self) -> [u8; 8] {
        self.validations.load(Ordering::Relaxed).to_be_bytes()
    }
}

impl Progress {
    /// The fork on which a table is written.
    pub(super) fn fork_for(&mut self, state: &TableState) -> &mut Fork {
        if state.layout.partitions.is_some() { self.overlay.get_or_insert_default() } else { &mut self.fork }
    }
}

struct TableOverlay {
    context: Arc<StreamContext>,
    table: Arc<OpenTable>,
    trees: Arc<dyn Snapshot>,
    keys: TreeId,
}

impl Overlay for TableOverlay {
    fn covers(&self, key: &[u8]) -> Result<bool> {
        Ok(self.trees.get(self.keys, key)?.is_some())
    }

    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>> {
        let op = ReadOp { snapshot: Some(to_read_snapshot(Arc::clone(&self.trees))), ..op };
        let scan = Scan::new(&self.table.state(), &op)?;
        LocalStream::open(&self.context, &self.table, &self.trees, &op, (scan, None))
    }
}

impl LocalShards {
    /// The rows of a table in the overlay of a transaction, if there are any.
    pub(crate) fn overlay(
        &self,
        table: &Arc<OpenTable>,
        trees: Option<Arc<dyn Snapshot>>,
    ) -> Result<Option<Arc<dyn Overlay>>> {
        let Some(trees) = trees else { return Ok(None) };
        let keys = fetched_keys(&table.state());
        let has_rows = trees.count(keys, &KeyRange::all())? > 0;
        Ok(has_rows.then(|| {
            Arc::new(TableOverlay {
                context: Arc::clone(&self.context),
                table: Arc::clone(table),
                trees,
                keys,
            }) as _
        }))
    }
}

impl Transaction {
    pub(crate) fn of_one_write(shards: Arc<LocalShards>, passes_fences: bool) -> Self {
        Self {
            partitions: Reach { is_one_write: true, passes_fences, ..Reach::default() },
            ..Self::begin(shards)
        }
    }

    /// Whether it has used a partitioned table. Then [`Transaction::position`] does not show whether there is a newer state.
    pub fn uses_partitions(&self) -> bool {
        self.used.lock().values().any(|table| table.is_partitioned())
    }

    /// Whether this attempt has read from a group. Each write does.
    pub fn has_read_partitions(&self) -> bool {
        self.partitions.used().is_some()
    }

    /// Moves it to one moment of the root and all partitions. It must not have read anything. After an error, it pins each partition
    /// at its first read.
    pub fn pin_partitions(&self) -> Result<()> {
        let Some(partitions) = self.shards.context.partitions.get() else { return Ok(()) };
        self.partitions.needs_moment.get_or_init(|| ());

        let snapshots = || Ok(self.shards.context.snapshot());
        if let Some(view) = partitions.moment(None, ViewKind::Transaction, &snapshots)? {
            self.progress.lock().fork = Fork::new(view.root());
            self.partitions.view.get_or_init(|| view);
        }
        Ok(())
    }

    /// Does that for a later attempt if it was done for the first.
    pub(super) fn pinned_again(self) -> Self {
        if self.partitions.needs_moment.get().is_some() && self.uses_partitions() {
            drop(self.pin_partitions());
        }
        self
    }

    /// What it has read from the root, with the homes of the tables that are leaving. Their trees here would never show a later change.
    pub(super) fn reads_with_homes(&self, fork: &Fork) -> Result<ReadSet> {
        let reads = fork.read_set();
        let Some(partitions) = self.shards.context.partitions.get() else { return Ok(reads) };

        let mut has_read_more = false;
        for table in self.used.lock().values() {
            if is_read_in(&table.state(), &reads) {
                has_read_more |= partitions.read_home(fork.snapshot().as_ref(), table.id)?;
            }
        }
        Ok(if has_read_more { fork.read_set() } else { reads })
    }

    /// A partitioned table that this attempt has read, and that another one has frozen. Its groups would refuse the commit.
    pub(super) fn fenced_table(&self) -> Option<Arc<OpenTable>> {
        let read = self.partitions.read_tables.lock().clone();
        let tables: Vec<_> = read.iter().filter_map(|id| self.used.lock().get(id).cloned()).collect();
        tables
            .into_iter()
            .find(|table| table.is_partitioned() && table.is_frozen() && self.is_frozen_by_others(table))
    }

    /// Lets it commit without writes even if the partitions have changed since it read them. That is not serializable.
    pub fn accept_changed_partitions(&self) {
        self.partitions.is_snapshot.get_or_init(|| ());
    }

    fn view(&self) -> Result<&Arc<dyn PartitionView>> {
        let partitions = self.shards.partitions()?;
        let kind = if self.partitions.is_one_write { ViewKind::Write } else { ViewKind::Transaction };
        Ok(self.partitions.view.get_or_init(|| partitions.view(self.base(), kind)))
    }

    /// Turns the loss of a pinned state into a conflict.
    fn noting_conflict<T>(&self, result: Result<T>) -> Result<T> {
        result.map_err(|error| match error {
            TableError::Moved if !self.partitions.is_one_write => {
                std::thread::sleep(REROUTE_PAUSE);
                self.conflict()
            }
            TableError::Conflict => self.conflict(),
            other => other,
        })
    }

    fn ask<T>(
        &self,
        state: &TableState,
        read: impl FnOnce(&dyn PartitionView, &PartitionedTable) -> Result<T>,
    ) -> Result<T> {
        let table = state.partitioned().ok_or_else(|| self.conflict())?;
        self.partitions.read_tables.lock().insert(table.id);
        self.noting_conflict(read(self.view()?.as_ref(), &table))
    }

    /// Whether the rows of a table are in the fork, and not in partitions.
    pub(super) fn has_rows(&self, table: &OpenTable) -> Result<bool> {
        match table.local_since.load(Ordering::Acquire) {
            0 => Ok(true),
            NOT_LOCAL => Ok(false),
            since if since <= self.position().0 => Ok(true),
            _ => Err(self.conflict()),
        }
    }

    /// Like [`Transaction::trees`]. Of a partitioned table, they only have the fetched rows.
    pub(crate) fn trees_for(&self, state: &TableState) -> Arc<dyn Snapshot> {
        self.progress.lock().fork_for(state).snapshot_to_read()
    }

    pub(super) fn read_snapshot(&self) -> ReadSnapshot {
        let Progress { fork, overlay, .. } = &*self.progress.lock();
        LocalSnapshot { overlay: overlay.as_ref().map(Fork::snapshot), ..LocalSnapshot::new(fork.snapshot()) }
            .share()
    }

    fn overlay_of(&self, snapshot: Option<&ReadSnapshot>) -> Result<Option<Arc<dyn Snapshot>>> {
        match snapshot {
            Some(snapshot) => Ok(LocalSnapshot::of(snapshot)?.overlay.clone()),
            None => Ok(self.progress.lock().overlay.as_ref().map(Fork::snapshot)),
        }
    }

    #[cold]
    pub(super) fn get_in_partitions(
        &self,
        table: &OpenTable,
        key: &Datum,
        snapshot: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>> {
        let state = table.state();
        let key = state.key(key)?;
        let stored = || {
            Ok(self.ask(&state, |view, table| view.get(table, std::slice::from_ref(&key)))?.pop().flatten())
        };
        let Some(overlay) = self.overlay_of(snapshot)? else { return stored() };
        let Some(round) = overlay.get(fetched_keys(&state), &key)? else { return stored() };
        if round[..] != self.partitions.round() {
            stored()?;
        }
        read_document(table, overlay.as_ref(), &key)
    }

    #[cold]
    pub(super) fn read_partitions(&self, table: &Arc<OpenTable>, op: ReadOp) -> Result<Box<dyn ShardStream>> {
        let overlay = self.shards.overlay(table, self.overlay_of(op.snapshot.as_ref())?)?;
        self.ask(&table.state(), |view, table| view.read(table, op, overlay))
    }

    #[cold]
    pub(super) fn count_partitions(&self, table: &Arc<OpenTable>, op: ReadOp) -> Result<u64> {
        if self.has_written(table.id) {
            self.read_partitions(table, ReadOp { program: None, ..op })?.skip(u64::MAX)
        } else {
            self.count_stored(&op)
        }
    }

    /// Counts the rows of a partitioned table without the changes of this transaction.
    pub(crate) fn count_stored(&self, op: &ReadOp) -> Result<u64> {
        self.ask(&self.table(op.table)?.state(), |view, table| view.count(table, op))
    }

    /// Makes sure that [`Transaction::trees_for`] has the rows with some keys.
    #[inline]
    pub(crate) fn fetch<'a>(
        &self,
        table: &OpenTable,
        state: &TableState,
        keys: impl Iterator<Item = &'a Bytes>,
    ) -> Result<()> {
        match (self.has_rows(table)?, state.layout.partitions.is_some()) {
            (true, false) => Ok(()),
            (false, true) => self.fetch_missing(state, keys.collect()),
            _ => Err(self.conflict()),
        }
    }

    fn fetch_missing(&self, state: &TableState, keys: BTreeSet<&Bytes>) -> Result<()> {
        let overlay = self.trees_for(state);
        let round = self.partitions.round();
        let mut unread = Vec::new();
        let mut are_new = Vec::new();
        for key in keys {
            let fetched_in = overlay.get(fetched_keys(state), key)?;
            if fetched_in.as_deref() != Some(&round) {
                unread.push(key.clone());
                are_new.push(fetched_in.is_none());
            }
        }
        drop(overlay);
        if unread.is_empty() {
            return Ok(());
        }

        let documents = self.ask(state, |view, table| view.get(table, &unread))?;
        let mut batch = Batch::new();
        let mut scratch = Scratch::default();
        for ((key, new), is_new) in unread.into_iter().zip(documents).zip(are_new) {
            batch.put(fetched_keys(state), &key, round);
            if is_new && new.is_some() {
                let effect = Effect { key, old: None, new, origin: None };
                effect.prepare(state, &mut scratch).map_err(TableError::IndexQuery)?;
                effect.apply(state, &mut batch, &scratch, &mut Touched::default(), false);
            }
        }
        Ok(self.progress.lock().fork_for(state).apply(batch)?)
    }

    /// Fetches the rows that may have the unique values that some changes give to documents.
    pub(crate) fn fetch_rivals(
        &self,
        table: &OpenTable,
        state: &TableState,
        effects: &[Effect],
    ) -> Result<()> {
        if state.layout.partitions.is_none() || !state.has_unique() {
            return Ok(());
        }

        let overlay = self.trees_for(state);
        let round = self.partitions.round();
        let mut fetched = Batch::new();
        let mut rows = Vec::new();
        for effect in effects {
            let known = fetched.len();
            for (tree, value) in new_unique_values(state, effect) {
                if overlay.get(tree, &value)?.as_deref() != Some(&round) {
                    fetched.put(tree, value, round);
                }
            }
            if fetched.len() > known {
                rows.push((effect.key.clone(), effect.new.clone()));
            }
        }
        drop(overlay);
        if rows.is_empty() {
            return Ok(());
        }

        let rivals = self.ask(state, |view, table| view.rivals(table, rows, state.rival_scope()))?;
        self.fetch(table, state, rivals.iter())?;
        Ok(self.progress.lock().fork_for(state).apply(fetched)?)
    }

    /// Fetches the rows of some writes, those of each table together.
    pub(super) fn fetch_written(&self, writes: &[Write]) -> Result<()> {
        let mut tables = BTreeMap::new();
        for write in writes.iter().filter(|write| !write.is_dropped) {
            if !self.has_rows(&write.table)? {
                let (_, keys) = tables.entry(write.table.id).or_insert_with(|| (write, Vec::new()));
                keys.extend(write.effects.iter().map(|effect| &effect.key));
            }
        }
        tables
            .into_values()
            .try_for_each(|(write, keys)| self.fetch(&write.table, &write.state, keys.into_iter()))
    }

    fn uses_root(&self, reads: &ReadSet) -> bool {
        // A table may have left the root since it was read there.
        self.used.lock().values().any(|table| !table.is_partitioned() || is_read_in(&table.state(), reads))
    }

    /// The states of groups that were pinned one after the other only belong together if all are still current.
    pub(super) fn validate_read_only(&self, fork: &Fork) -> Result<()> {
        let Some(view) = self.partitions.used() else { return Ok(()) };
        let is_root_unchanged = || Ok(fork.read_set().validate(self.shards.context.snapshot().as_ref())?);
        let is_valid = self.partitions.is_snapshot.get().is_some()
            || view.validate_read_only(self.uses_root(&fork.read_set()), &is_root_unchanged)?;
        view.end_holds();
        if is_valid {
            return Ok(());
        }

        self.partitions.has_torn_reads.get_or_init(|| ());
        Err(self.conflict())
    }

    /// Like [`store`], for a transaction that has read partitions.
    #[cold]
    pub(super) fn store_with_partitions(
        &self,
        view: &dyn PartitionView,
        changes: Vec<TableChanges>,
        reads: (ReadSet, &Quotas),
        metadata: Option<Batch>,
    ) -> Result<Option<Acknowledgement>> {
        let uses_root = metadata.is_some() || self.uses_root(&reads.0);
        if self.shards.following.is_some() && (uses_root || view.groups_read() > 1) {
            return Err(not_leading());
        }
        let (partitioned, mut local): (Vec<_>, Vec<_>) =
            changes.into_iter().partition(|changes| changes.state.layout.partitions.is_some());
        let rows = |changes: &TableChanges| {
            changes.effects.iter().map(|effect| (effect.key.clone(), effect.new.clone())).collect()
        };
        let tables = partitioned
            .iter()
            .filter_map(|changes| Some((changes.state.partitioned()?, rows(changes))))
            .collect();
        let passes_fences = self.partitions.passes_fences || self.shards.branch.is_some();
        if let Some(joint) = self.noting_conflict(view.commit(Commit { tables, uses_root, passes_fences }))? {
            let mut batch = metadata.unwrap_or_else(empty_addition);
            joint.decide(&mut batch);
            let tables: Vec<_> = local.iter().map(|changes| Arc::clone(&changes.table)).collect();
            let is_stored =
                store(self.engine(), &tables, &mut local, reads, Durability::Hard, Some(batch))?.is_some();
            joint.finish(is_stored);
            if !is_stored {
                return Ok(None);
            }
        }
        view.end_holds();
        for changes in partitioned {
            if changes.state.has_indexes_in_root() {
                changes
                    .table
                    .origin
                    .as_ref()
                    .unwrap_or(&changes.table)
                    .has_changed_windows
                    .store(true, Ordering::Release);
            }
            changes.table.rows_written.fetch_add(changes.effects.len() as u64, Ordering::Relaxed);
        }
        Ok(Some(Acknowledgement::of(self.engine().applied(), Durability::Hard)))
    }
}
