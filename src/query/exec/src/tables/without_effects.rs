//! The tables of a query that is only explained: it can look up indexes and numbers of rows, but neither read
//! documents nor change anything.

use std::sync::Arc;

use photondb_base::{IndexId, IndexKind, LogPosition, TableId};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedOpener, FeedPlan, FeedStream};
use photondb_reql::ReqlError;
use photondb_table::{
    IndexMethod, IndexProgress, KeyVisitor, KeysOp, NarrowOp, Narrowed, ProgramError, ReadMode, ReadOp,
    ReadSnapshot, RowError, ShardStream, Shards, Subscriber, Subscription, SurveyOp, TableError, TableSizes,
    TableStatistics, Types, WriteOp, WriteSummary,
};

use super::TableStore;
use crate::explain::refused;

impl TableStore {
    /// A store of the same tables that refuses everything that has effects or may take long.
    pub(crate) fn without_effects(&self) -> Self {
        let restricted = Arc::new(WithoutEffects(Arc::clone(&self.shards)));
        Self::new(restricted.clone(), restricted)
    }
}

struct WithoutEffects(Arc<dyn Shards>);

fn refused_by_table<T>() -> Result<T, TableError> {
    Err(ProgramError::new(refused()).into())
}

impl Shards for WithoutEffects {
    fn survey(&self, op: &SurveyOp) -> Result<Option<Types>, TableError> {
        self.0.survey(op)
    }

    fn may_choose_index(&self, table: TableId, index: Option<IndexId>) -> bool {
        self.0.may_choose_index(table, index)
    }

    fn lazy_snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError> {
        self.0.lazy_snapshot(table)
    }

    fn narrow(&self, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        self.0.narrow(op)
    }

    fn count(&self, op: &ReadOp) -> Result<u64, TableError> {
        self.0.count(op)
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        self.0.has_index_kind(kind)
    }

    fn check_index(&self, kind: &IndexKind, function: &[u8]) -> Result<(), RowError> {
        self.0.check_index(kind, function)
    }

    fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>, TableError> {
        self.0.index_method(table, index)
    }

    fn index_progress(&self, table: TableId, index: IndexId) -> Result<IndexProgress, TableError> {
        self.0.index_progress(table, index)
    }

    fn is_incomplete(&self, table: TableId, index: IndexId) -> Result<bool, TableError> {
        self.0.is_incomplete(table, index)
    }

    fn statistics(&self, table: TableId) -> Result<TableStatistics, TableError> {
        self.0.statistics(table)
    }

    fn get(
        &self,
        _: TableId,
        _: &Datum,
        _: ReadMode,
        _: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>, TableError> {
        refused_by_table()
    }

    fn look_up(&self, _: &KeysOp, _: KeyVisitor<'_>) -> Result<(), TableError> {
        refused_by_table()
    }

    fn read(&self, _: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        refused_by_table()
    }

    fn read_split(&self, _: ReadOp, _: usize) -> Result<Vec<Box<dyn ShardStream>>, TableError> {
        refused_by_table()
    }

    fn write(&self, _: WriteOp) -> Result<WriteSummary, TableError> {
        refused_by_table()
    }

    fn subscribe(&self, _: TableId, _: Arc<dyn Subscriber>) -> Result<Subscription, TableError> {
        refused_by_table()
    }

    fn snapshot(&self, _: TableId) -> Result<ReadSnapshot, TableError> {
        refused_by_table()
    }

    fn sync(&self, _: TableId) -> Result<LogPosition, TableError> {
        refused_by_table()
    }

    fn matches(&self, _: TableId, _: IndexId, _: &Datum, _: &Datum) -> Result<bool, TableError> {
        refused_by_table()
    }

    fn sizes(&self, _: TableId) -> Result<TableSizes, TableError> {
        refused_by_table()
    }

    fn index_values(&self, _: TableId, _: IndexId, _: &Datum) -> Result<Vec<Datum>, TableError> {
        refused_by_table()
    }
}

impl FeedOpener for WithoutEffects {
    fn open(&self, _: Vec<FeedPlan>) -> Result<Box<dyn FeedStream>, ReqlError> {
        Err(refused())
    }
}
