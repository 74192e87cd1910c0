//! Creating a backup of a running engine.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use photondb_base::{BrokenInvariant, Clock, LogPosition, Random, SystemRandom, TreeId, invariant};
use photondb_storage::cold::{COLD_FILES, COLD_GENERATION, has_cold_stubs, reshapings, without_cold_stubs};
use photondb_storage::commit_time::replicated_time_ms;
use photondb_storage::stub::{
    Fetcher, STUB_RANGES, first_keys, has_stubs, is_exchange, is_stub, is_value_of,
};
use photondb_storage::{Batch, Cursor, Direction, Engine, KeyRange, LogMark, Poison, Snapshot, StorageError};
use photondb_storage::{ExternalEntries, Fork, Gathered, MergedChange, MergedLog};

use crate::block::{BlockWriter, CONTENT_BYTES_MAX};
use crate::content::{put_entry, put_record, put_rows, put_time, put_tree};
use crate::error::BackupError;
use crate::header::{BackupKind, FileHeader, Totals};

/// Number of attempts to begin a base, if its position is removed from the log meanwhile.
const BEGINS_MAX: u32 = 8;

/// The pieces of a backup file: header, blocks, totals. While it exists, it holds a snapshot or log
/// files. Writers never wait for it.
pub struct BackupStream {
    header: FileHeader,
    /// The first piece, until it has been returned.
    first: Option<Bytes>,
    source: Source,
    content: BytesMut,
    items_pending: u32,
    blocks: BlockWriter,
    totals: Totals,
    is_over: bool,
    /// Whether it is a base that no increment can follow.
    is_final: bool,
    poison: Poison,
}

enum Source {
    Trees {
        snapshot: Arc<dyn Snapshot>,
        left: VecDeque<(TreeId, Option<ExternalEntries>)>,
        entries: Option<ExternalEntries>,
        stubs: Stubs,
    },
    Log {
        changes: MergedLog,
        is_replicated: bool,
    },
}

/// What a base contains for values in cold files and on other servers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stubs {
    Fetched,
    Kept,
}

/// The entries of a tree.
struct Entries {
    tree: TreeId,
    cursor: Cursor,
    /// Present if the tree contains stubs whose values are needed.
    fetcher: Option<Fetcher>,
    poison: Poison,
}

impl Entries {
    fn next(&mut self, snapshot: &dyn Snapshot) -> Result<Option<(Bytes, Bytes)>, StorageError> {
        let Some((key, stored)) = self.cursor.next()? else { return Ok(None) };
        let Some(fetcher) = &mut self.fetcher else { return Ok(Some((key, stored))) };
        let rest = || KeyRange::new(Bound::Excluded(key.clone()), Bound::Unbounded);
        let upcoming = |count| first_keys(snapshot, self.tree, rest(), Direction::Forward, count);
        let value = fetcher.resolve(snapshot, self.tree, &key, stored.clone(), &upcoming)?;

        self.poison.enforce(check_fetched(self.tree, &stored, &value))?;
        Ok(Some((key, value)))
    }
}

/// The checksums of the file would vouch for a wrong value. What peers and files return was compared on its arrival, so a
/// difference here is a mistake of this server, whose queries get the same value.
fn check_fetched(tree: TreeId, stored: &[u8], value: &[u8]) -> Result<(), BrokenInvariant> {
    // A reshaped value was changed after that comparison.
    if is_stub(stored) && reshapings(stored).is_none() {
        invariant!(is_value_of(stored, value), "a fetched value of tree {} has the hash of its stub", tree.0);
    }
    Ok(())
}

fn check_durable(engine: &dyn Engine, end: LogPosition) -> Result<(), BrokenInvariant> {
    let durable = engine.durable();
    invariant!(end <= durable, "a backup up to {end} has only durable records, which end at {durable}");
    Ok(())
}

impl BackupStream {
    /// Begins a base with the current state of all trees, including the values of stubs. Waits until that
    /// state is durable.
    pub fn base(engine: &dyn Engine, clock: &dyn Clock) -> Result<Self, BackupError> {
        // Keeps the log for later increments.
        engine.keep_history()?;
        let gathered = engine.external_trees().map(|others| others.gather(engine)).transpose()?.flatten();
        let Some(Gathered { snapshot, changes, trees, is_cut }) = gathered else {
            let (snapshot, mark) = durable_snapshot(engine)?;
            engine.poison().enforce(check_durable(engine, mark.position))?;

            // Its first table may have been partitioned after the question.
            if engine.external_trees().is_some_and(|others| others.exist()) {
                return Self::base(engine, clock);
            }
            return Self::at_mark(snapshot, Vec::new(), mark, clock, Stubs::Fetched, engine.poison().clone());
        };

        engine.wait_durable(snapshot.position())?;
        let mut mark = engine.log_mark(snapshot.position())?;
        engine.poison().enforce(check_durable(engine, mark.position))?;
        if !is_cut {
            // The log does not continue this state, so no increment may follow it.
            mark.chain = !mark.chain;
        }

        let mut fork = Fork::new(snapshot);
        fork.apply(changes)?;
        let base =
            Self::at_mark(fork.snapshot(), trees, mark, clock, Stubs::Fetched, engine.poison().clone())?;
        Ok(Self { is_final: !is_cut, ..base })
    }

    /// The same with stubs instead of such values, for another server of the same cluster. That server gets the later
    /// changes from Raft, so the engine keeps no log for increments.
    pub fn copy(engine: &dyn Engine, clock: &dyn Clock) -> Result<Self, BackupError> {
        let snapshot = engine.snapshot();
        engine.wait_durable(snapshot.position())?;
        engine.poison().enforce(check_durable(engine, snapshot.position()))?;

        let mark = mark_of_no_log(snapshot.position());
        Self::at_mark(snapshot, Vec::new(), mark, clock, Stubs::Kept, engine.poison().clone())
    }

    /// Begins a base that no increment can follow, for an engine without a log on disk.
    pub fn of_snapshot(snapshot: Arc<dyn Snapshot>, clock: &dyn Clock) -> Result<Self, BackupError> {
        let mark = mark_of_no_log(snapshot.position());
        Self::at_mark(snapshot, Vec::new(), mark, clock, Stubs::Fetched, Poison::default())
    }

    fn at_mark(
        snapshot: Arc<dyn Snapshot>,
        external: Vec<(TreeId, u64, ExternalEntries)>,
        mark: LogMark,
        clock: &dyn Clock,
        stubs: Stubs,
        poison: Poison,
    ) -> Result<Self, BackupError> {
        let time_ms = now_ms(clock);
        let mut trees = snapshot.trees()?;
        trees.retain(|(tree, _)| {
            ![STUB_RANGES, COLD_FILES, COLD_GENERATION].contains(tree) || stubs == Stubs::Kept
        });
        let own = trees.into_iter().map(|(tree, count)| (tree, count, None));
        let mut trees: Vec<_> = own
            .chain(external.into_iter().map(|(tree, count, entries)| (tree, count, Some(entries))))
            .collect();
        trees.sort_by_key(|(tree, ..)| *tree);
        let items = trees.iter().map(|(_, count, _)| count).sum();
        let header = FileHeader { kind: BackupKind::Base, start: mark, end: mark, time_ms, items };
        let left = trees.into_iter().map(|(tree, _, entries)| (tree, entries)).collect();
        Ok(Self::new(header, Source::Trees { snapshot, left, entries: None, stubs }, poison))
    }

    /// Begins an increment with the log after a mark. Returns `None` if nothing was written since
    /// then. Fails with [`BackupError::Discontinued`] if the mark belongs to another log, or the
    /// log no longer reaches back that far. Waits until everything written is durable.
    pub fn increment(
        engine: &dyn Engine,
        clock: &dyn Clock,
        after: LogMark,
    ) -> Result<Option<Self>, BackupError> {
        let time_ms = now_ms(clock);
        engine.keep_history()?;
        let end = newest_end(engine)?;
        if end == after.position {
            engine.wait_durable(end)?;
            return engine.log_after(after).map(|_| None).map_err(discontinued);
        }
        Self::of_log(engine, after, end, time_ms).map(Some)
    }

    /// Begins an increment that ends at a position, up to which everything was written at a time.
    pub(crate) fn of_log(
        engine: &dyn Engine,
        after: LogMark,
        end: LogPosition,
        time_ms: u64,
    ) -> Result<Self, BackupError> {
        engine.wait_durable(end)?;
        let history = engine.log_after(after).map_err(discontinued)?;
        let end = engine.log_mark(end)?;
        engine.poison().enforce(check_durable(engine, end.position))?;

        let items = end.position.0 - after.position.0;
        let merged = match engine.external_trees() {
            None => None,
            Some(others) => {
                others.changes(engine, after, end)?.map_err(|reason| BackupError::Discontinued { reason })?
            }
        };
        let own = history.take(items as usize).map(|entry| entry.map(MergedChange::Record));
        let changes = merged.unwrap_or_else(|| Box::new(own));

        let header = FileHeader { kind: BackupKind::Increment, start: after, end, time_ms, items };
        Ok(Self::new(
            header,
            Source::Log { changes, is_replicated: engine.is_replicated() },
            engine.poison().clone(),
        ))
    }

    /// The same file with other marks. No piece must have been taken.
    pub(crate) fn with_marks(self, start: LogMark, end: LogMark) -> Self {
        Self::new(FileHeader { start, end, ..self.header }, self.source, self.poison)
    }

    fn new(header: FileHeader, source: Source, poison: Poison) -> Self {
        let first = header.encode();
        Self {
            header,
            source,
            content: BytesMut::new(),
            items_pending: 0,
            blocks: BlockWriter::new(FileHeader::seed(&first)),
            first: Some(Bytes::copy_from_slice(&first)),
            totals: Totals::default(),
            is_over: false,
            is_final: false,
            poison,
        }
    }

    /// The header of the file.
    pub fn header(&self) -> &FileHeader {
        &self.header
    }

    /// Whether it is a base that no increment can follow, because the changes of some partitions are not being logged.
    pub(crate) fn is_final(&self) -> bool {
        self.is_final
    }

    /// The time of the last record so far that has one.
    pub(crate) fn last_time_ms(&self) -> Option<u64> {
        (self.totals.last_time_ms > 0).then_some(self.totals.last_time_ms)
    }

    /// The next piece of the file. `None` after the last one. After an error, no further pieces
    /// follow.
    pub fn next_piece(&mut self) -> Result<Option<Bytes>, BackupError> {
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        if self.is_over {
            return Ok(None);
        }
        match self.piece() {
            Ok(piece) => Ok(Some(piece)),
            Err(error) => {
                self.is_over = true;
                Err(error)
            }
        }
    }

    fn piece(&mut self) -> Result<Bytes, BackupError> {
        while self.content.len() < CONTENT_BYTES_MAX && self.fill()? {}
        if self.content.is_empty() {
            self.check_complete()?;
            self.is_over = true;
            return Ok(self.blocks.totals(self.totals));
        }
        let content = self.content.split_to(self.content.len().min(CONTENT_BYTES_MAX));
        self.totals.content_bytes += content.len() as u64;
        Ok(self.blocks.content(&content, std::mem::take(&mut self.items_pending)))
    }

    /// Without its totals, a file never gets its name.
    fn check_complete(&self) -> Result<(), BackupError> {
        // The trees in memory are in doubt then, and this base would take the place of a good one.
        if self.header.kind == BackupKind::Base && self.poison.broken().is_some() {
            self.poison.check()?;
        }

        // The counts come from pages and from other servers, so this is no reason to stop the engine.
        let expected = self.header.items;
        let found = self.totals.items;
        if found != expected {
            return Err(BackupError::Source(format!(
                "the backup has found {found} entries instead of {expected}"
            )));
        }
        Ok(())
    }

    /// Adds an item to the content. Returns `false` if there is none left.
    fn fill(&mut self) -> Result<bool, BackupError> {
        match &mut self.source {
            Source::Trees { snapshot, left, entries, stubs } => {
                let Some(current) = entries else {
                    let Some((tree, external)) = left.pop_front() else { return Ok(false) };
                    put_tree(&mut self.content, tree);
                    self.totals.trees += 1;
                    let cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
                    let fetches = *stubs == Stubs::Fetched
                        && (has_stubs(snapshot.as_ref(), tree)? || has_cold_stubs(snapshot.as_ref(), tree)?);
                    let mut own = Entries {
                        tree,
                        cursor,
                        fetcher: fetches.then(Fetcher::default),
                        poison: self.poison.clone(),
                    };
                    let snapshot = Arc::clone(snapshot);
                    let own = std::iter::from_fn(move || own.next(snapshot.as_ref()).transpose());
                    *entries = Some(external.unwrap_or_else(|| Box::new(own)));
                    return Ok(true);
                };
                match current.next().transpose()? {
                    Some((key, value)) => put_entry(&mut self.content, &key, &value),
                    None => {
                        *entries = None;
                        return Ok(true);
                    }
                }
            }
            Source::Log { changes, is_replicated } => {
                let entry = match changes.next().transpose()? {
                    Some(MergedChange::Record(entry)) => entry,
                    Some(MergedChange::External { time_ms, batch }) => {
                        put_rows(&mut self.content, time_ms, &batch.seal()?);
                        return Ok(true);
                    }
                    None if self.totals.items == self.header.items => return Ok(false),
                    // This position is durable, so its record must exist.
                    None => return Err(StorageError::OtherLog { position: self.header.end.position }.into()),
                };
                let time_ms = if *is_replicated { replicated_time_ms(&entry) } else { entry.time_ms };
                let record = match without_cold_stubs(&entry.record) {
                    Some(rest) if !rest.is_empty() => rest.seal()?,
                    None if !is_exchange(&entry.record) => entry.record,
                    _ => batch_without_effect().seal()?,
                };
                self.put_record(time_ms, &record);
            }
        }
        self.totals.items += 1;
        self.items_pending += 1;
        Ok(true)
    }

    fn put_record(&mut self, time_ms: Option<u64>, record: &[u8]) {
        if let Some(time_ms) = time_ms.filter(|time| *time != self.totals.last_time_ms) {
            put_time(&mut self.content, time_ms);
            self.totals.last_time_ms = time_ms;
            self.totals.note_time(time_ms);
        }
        put_record(&mut self.content, record);
    }
}

/// Takes the place of a record that has only changed which values this server stores. Positions must have no gaps.
pub(crate) fn batch_without_effect() -> Batch {
    let mut batch = Batch::new();
    batch.drop_tree(STUB_RANGES);
    batch
}

/// The position at which an increment with all writes so far ends.
pub(crate) fn newest_end(engine: &dyn Engine) -> Result<LogPosition, BackupError> {
    let Some(others) = engine.external_trees() else { return Ok(engine.applied()) };
    others.cut(engine)?.map_err(|reason| BackupError::Discontinued { reason })
}

/// A durable snapshot and its mark.
fn durable_snapshot(engine: &dyn Engine) -> Result<(Arc<dyn Snapshot>, LogMark), BackupError> {
    let mut begins = 0;
    loop {
        let snapshot = engine.snapshot();
        engine.wait_durable(snapshot.position())?;
        begins += 1;
        match engine.log_mark(snapshot.position()) {
            Ok(mark) => return Ok((snapshot, mark)),
            Err(StorageError::LogTooOld { .. }) if begins < BEGINS_MAX => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// The mark of a base that no increment can follow.
fn mark_of_no_log(position: LogPosition) -> LogMark {
    LogMark { position, chain: SystemRandom::default().next_u64() }
}

fn discontinued(error: StorageError) -> BackupError {
    match error {
        StorageError::LogTooOld { .. } | StorageError::OtherLog { .. } => {
            BackupError::Discontinued { reason: error.to_string() }
        }
        error => error.into(),
    }
}

pub(crate) fn now_ms(clock: &dyn Clock) -> u64 {
    (clock.now_seconds() * 1000.0) as u64
}
