//! Shards that record how they are read.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::{IndexId, IndexKind, LogPosition, TableId};
use photondb_datum::Datum;
use photondb_table::{
    IndexMethod, IndexProgress, KeyVisitor, KeysOp, NarrowOp, Narrowed, ReadMode, ReadOp, ReadSnapshot,
    RowError, ShardStream, Shards, Subscriber, Subscription, SurveyOp, TableError, TableSizes,
    TableStatistics, Types, WriteOp, WriteSummary,
};

/// Access to documents.
#[derive(Clone, Debug)]
pub enum Recorded {
    Get(TableId),
    LookUp(KeysOp),
    /// A read with its number of parts.
    Read(ReadOp, usize),
    Write(TableId),
}

type Interception = Box<dyn FnOnce(WriteOp) -> WriteOp + Send>;

/// Passes all operations on.
pub struct RecordingShards {
    shards: Arc<dyn Shards>,
    recorded: Mutex<Vec<Recorded>>,
    interception: Mutex<Option<Interception>>,
}

impl RecordingShards {
    pub fn new(shards: Arc<dyn Shards>) -> Self {
        Self { shards, recorded: Mutex::default(), interception: Mutex::default() }
    }

    /// Returns what was recorded since the last call.
    pub fn take(&self) -> Vec<Recorded> {
        std::mem::take(&mut self.recorded.lock())
    }

    /// Passes the next write through a function, before it locks anything.
    pub fn intercept_write(&self, intercept: impl FnOnce(WriteOp) -> WriteOp + Send + 'static) {
        *self.interception.lock() = Some(Box::new(intercept));
    }

    fn record(&self, recorded: Recorded) {
        self.recorded.lock().push(recorded);
    }
}

impl Shards for RecordingShards {
    fn get(
        &self,
        table: TableId,
        key: &Datum,
        mode: ReadMode,
        snapshot: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>, TableError> {
        self.record(Recorded::Get(table));
        self.shards.get(table, key, mode, snapshot)
    }

    fn look_up(&self, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<(), TableError> {
        self.record(Recorded::LookUp(op.clone()));
        self.shards.look_up(op, visit)
    }

    fn survey(&self, op: &SurveyOp) -> Result<Option<Types>, TableError> {
        self.shards.survey(op)
    }

    fn may_choose_index(&self, table: TableId, index: Option<IndexId>) -> bool {
        self.shards.may_choose_index(table, index)
    }

    fn narrow(&self, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        self.shards.narrow(op)
    }

    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        self.record(Recorded::Read(op.clone(), 1));
        self.shards.read(op)
    }

    fn read_split(&self, op: ReadOp, parts: usize) -> Result<Vec<Box<dyn ShardStream>>, TableError> {
        self.record(Recorded::Read(op.clone(), parts));
        self.shards.read_split(op, parts)
    }

    fn count(&self, op: &ReadOp) -> Result<u64, TableError> {
        self.shards.count(op)
    }

    fn write(&self, op: WriteOp) -> Result<WriteSummary, TableError> {
        self.record(Recorded::Write(op.table));
        let interception = self.interception.lock().take();
        self.shards.write(match interception {
            Some(intercept) => intercept(op),
            None => op,
        })
    }

    fn subscribe(&self, table: TableId, subscriber: Arc<dyn Subscriber>) -> Result<Subscription, TableError> {
        self.shards.subscribe(table, subscriber)
    }

    fn snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError> {
        self.shards.snapshot(table)
    }

    fn sync(&self, table: TableId) -> Result<LogPosition, TableError> {
        self.shards.sync(table)
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        self.shards.has_index_kind(kind)
    }

    fn check_index(&self, kind: &IndexKind, function: &[u8]) -> Result<(), RowError> {
        self.shards.check_index(kind, function)
    }

    fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>, TableError> {
        self.shards.index_method(table, index)
    }

    fn matches(
        &self,
        table: TableId,
        index: IndexId,
        query: &Datum,
        document: &Datum,
    ) -> Result<bool, TableError> {
        self.shards.matches(table, index, query, document)
    }

    fn index_progress(&self, table: TableId, index: IndexId) -> Result<IndexProgress, TableError> {
        self.shards.index_progress(table, index)
    }

    fn is_incomplete(&self, table: TableId, index: IndexId) -> Result<bool, TableError> {
        self.shards.is_incomplete(table, index)
    }

    fn statistics(&self, table: TableId) -> Result<TableStatistics, TableError> {
        self.shards.statistics(table)
    }

    fn sizes(&self, table: TableId) -> Result<TableSizes, TableError> {
        self.shards.sizes(table)
    }

    fn index_values(
        &self,
        table: TableId,
        index: IndexId,
        document: &Datum,
    ) -> Result<Vec<Datum>, TableError> {
        self.shards.index_values(table, index, document)
    }
}
