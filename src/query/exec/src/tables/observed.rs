//! Tables that announce each read, so that a changefeed can follow what its rules depend on.

use std::sync::Arc;

use photondb_base::{IndexId, IndexKind, LogPosition, LogPositions, TableId};
use photondb_datum::Datum;
use photondb_datum::key::encode_long_primary;
use photondb_plan::feed::FeedScope;
use photondb_plan::feed_access::{FeedWatcher, Watch};
use photondb_table::{
    DatumRange, IndexMethod, IndexProgress, KeyVisitor, KeysOp, NarrowOp, Narrowed, Program, ProgramError,
    ReadMode, ReadOp, ReadSnapshot, RowError, ShardStream, Shards, Source, Subscriber, Subscription,
    TableError, TableSizes, TableStatistics, WriteOp, WriteSummary,
};

use super::TableStore;
use crate::error::{self, EvalError};

type Result<T> = std::result::Result<T, TableError>;

/// A read that is about to begin.
pub(crate) struct ObservedRead {
    pub(crate) table: TableId,
    /// Includes all documents on which its result depends.
    pub(crate) scope: FeedScope,
    /// What it does with each of them, if it uses all of them in the same way.
    pub(crate) program: Option<Arc<dyn Program>>,
    /// It includes at least the changes up to here.
    pub(crate) positions: LogPositions,
}

/// Learns about reads.
pub(crate) trait ReadObserver: Send + Sync {
    /// An error fails the read.
    fn before_read(&self, read: ObservedRead) -> error::Result<()>;
}

impl TableStore {
    /// A store of the same tables that only reads their newest state, and announces each read.
    pub(crate) fn observed(&self, observer: Arc<dyn ReadObserver>) -> Self {
        let shards = Arc::new(Observed { shards: Arc::clone(&self.shards), observer });
        Self::new(shards, Arc::clone(&self.feeds))
    }

    /// Subscribes to the changes of documents that rules read. They must not reach the principal.
    pub(crate) fn watch(
        &self,
        table: TableId,
        scope: &FeedScope,
        watcher: Arc<dyn FeedWatcher>,
    ) -> error::Result<Watch> {
        Ok(self.feeds.watch(table, scope, watcher)?)
    }

    /// Waits until the commits that have changed some tables have informed their subscribers.
    pub(crate) fn wait_for_delivery(&self, tables: &[TableId]) -> Result<()> {
        let Some((first, others)) = tables.split_first() else { return Ok(()) };
        self.shards.delivered_snapshot(*first, others).map(drop)
    }
}

struct Observed {
    shards: Arc<dyn Shards>,
    observer: Arc<dyn ReadObserver>,
}

fn cannot_follow<T>() -> Result<T> {
    let error =
        EvalError::failed("The rules of this table read something whose changes a changefeed cannot follow.");
    Err(ProgramError::new(error).into())
}

impl Observed {
    /// Announces a read, and returns it without a snapshot, which would be older than the announcement.
    fn announce_read(&self, op: ReadOp) -> Result<ReadOp> {
        let (scope, program) = match op.source.clone() {
            Source::Primary(range) => (FeedScope::Primary { range }, op.program.clone()),
            Source::PrimaryKeys(mut keys) => {
                // The read reports values that cannot be keys.
                keys.retain(|key| encode_long_primary(key).is_ok());
                (FeedScope::PrimaryKeys { keys }, op.program.clone())
            }
            Source::Index { index, ranges } => (FeedScope::Index { index, ranges }, op.program.clone()),
            // Any document may affect the result of a search.
            _ => (FeedScope::Primary { range: DatumRange::all() }, None),
        };
        let positions = self.shards.snapshot(op.table)?.positions().clone();
        let read = ObservedRead { table: op.table, scope, program, positions };
        self.observer.before_read(read).map_err(ProgramError::new)?;
        Ok(ReadOp { snapshot: None, ..op })
    }
}

impl Shards for Observed {
    fn get(
        &self,
        table: TableId,
        key: &Datum,
        mode: ReadMode,
        _: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>> {
        self.announce_read(ReadOp::new(table, Source::PrimaryKeys(vec![key.clone()])))?;
        self.shards.get(table, key, mode, None)
    }

    fn look_up(&self, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<()> {
        let keys = op.keys.iter().cloned();
        let source = match op.index {
            None => Source::PrimaryKeys(keys.collect()),
            Some(index) => Source::Index { index, ranges: keys.map(DatumRange::point).collect() },
        };
        self.announce_read(ReadOp::new(op.table, source))?;
        self.shards.look_up(op, visit)
    }

    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>> {
        self.shards.read(self.announce_read(op)?)
    }

    fn read_split(&self, op: ReadOp, parts: usize) -> Result<Vec<Box<dyn ShardStream>>> {
        self.shards.read_split(self.announce_read(op)?, parts)
    }

    fn count(&self, op: &ReadOp) -> Result<u64> {
        self.shards.count(&self.announce_read(ReadOp { program: None, ..op.clone() })?)
    }

    fn estimate(&self, op: &ReadOp) -> Result<u64> {
        self.shards.estimate(op)
    }

    fn narrow(&self, _: &NarrowOp) -> Result<Option<Narrowed>> {
        // The keys that an index finds now would not include those of later documents.
        Ok(None)
    }

    fn snapshot(&self, table: TableId) -> Result<ReadSnapshot> {
        self.shards.snapshot(table)
    }

    fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>> {
        self.shards.index_method(table, index)
    }

    fn index_progress(&self, table: TableId, index: IndexId) -> Result<IndexProgress> {
        self.shards.index_progress(table, index)
    }

    fn is_incomplete(&self, table: TableId, index: IndexId) -> Result<bool> {
        self.shards.is_incomplete(table, index)
    }

    fn statistics(&self, table: TableId) -> Result<TableStatistics> {
        self.shards.statistics(table)
    }

    fn matches(&self, table: TableId, index: IndexId, query: &Datum, row: &Datum) -> Result<bool> {
        self.shards.matches(table, index, query, row)
    }

    fn index_values(&self, table: TableId, index: IndexId, row: &Datum) -> Result<Vec<Datum>> {
        self.shards.index_values(table, index, row)
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        self.shards.has_index_kind(kind)
    }

    fn check_index(&self, _: &IndexKind, _: &[u8]) -> std::result::Result<(), RowError> {
        Err(RowError::new("Rules cannot create indexes."))
    }

    fn sizes(&self, _: TableId) -> Result<TableSizes> {
        cannot_follow()
    }

    fn write(&self, _: WriteOp) -> Result<WriteSummary> {
        cannot_follow()
    }

    fn subscribe(&self, _: TableId, _: Arc<dyn Subscriber>) -> Result<Subscription> {
        cannot_follow()
    }

    fn sync(&self, _: TableId) -> Result<LogPosition> {
        cannot_follow()
    }
}
