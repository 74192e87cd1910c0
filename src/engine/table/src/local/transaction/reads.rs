//! The tables as the queries of a transaction see them.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::{IndexId, IndexKind, LogPosition, TableId};
use photondb_datum::Datum;
use photondb_storage::Snapshot;

use super::Transaction;
use crate::change::{Subscriber, Subscription};
use crate::error::{RowError, TableError};
use crate::index_method::IndexMethod;
use crate::local::scan::Scan;
use crate::local::snapshots::of_read_snapshot;
use crate::local::stream::LocalStream;
use crate::local::table::{OpenIndex, OpenTable};
use crate::local::{key_lookup, narrow, write};
use crate::read::{
    DocumentSet, KeysOp, NarrowOp, Narrowed, ReadMode, ReadOp, ReadSnapshot, ShardStream, Source,
};
use crate::shards::{IndexProgress, KeyVisitor, Shards, TableSizes, TableStatistics};
use crate::write::{WriteOp, WriteSummary};

impl Transaction {
    /// Whether the fork has all entries of an index that is ready now. Its build may have ended after the fork began.
    pub(crate) fn has_entries(&self, index: &OpenIndex) -> bool {
        *index.seen_ready_at.get_or_init(|| self.shards.engine().applied()) <= self.position()
    }

    /// A table that will be read, perhaps through an index.
    fn table_to_read(&self, id: TableId, index: Option<IndexId>) -> Result<Arc<OpenTable>, TableError> {
        let table = self.table(id)?;
        match index {
            Some(index)
                if !table.is_partitioned() && !self.has_entries(table.state().readable_index(index)?) =>
            {
                Err(self.conflict())
            }
            _ => Ok(table),
        }
    }

    /// Whether the fork has all entries of some sets.
    fn has_sets(&self, table: &OpenTable, sets: &[DocumentSet]) -> Result<bool, TableError> {
        let state = table.state();
        for set in sets {
            if let DocumentSet::IndexValue { index, .. } = set
                && !self.has_entries(state.readable_index(*index)?)
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Prepares a read. The returned operation names its snapshot, so that its stream never continues in a newer one.
    fn scan(&self, mut op: ReadOp) -> Result<(Arc<OpenTable>, ReadOp, Scan), TableError> {
        let index = match op.source.unrestricted() {
            Source::Primary(_) | Source::PrimaryKeys(_) | Source::StoredKeys(_) | Source::Within(_) => None,
            Source::Index { index, .. } | Source::RawIndex { index, .. } | Source::Search { index, .. } => {
                Some(*index)
            }
            Source::Nearest(nearest) => Some(nearest.index),
        };
        let table = self.table_to_read(op.table, index)?;
        if let Source::Within(within) = &op.source
            && !self.has_sets(&table, &within.sets)?
        {
            return Err(self.conflict());
        }
        let scan = Scan::new(&table.state(), &op)?;
        scan.check_present()?;
        op.snapshot.get_or_insert_with(|| self.read_snapshot());
        Ok((table, op, scan))
    }

    fn trees_of(&self, snapshot: Option<&ReadSnapshot>) -> Result<Arc<dyn Snapshot>, TableError> {
        snapshot.map_or_else(|| Ok(self.trees()), of_read_snapshot)
    }
}

impl Shards for Transaction {
    fn get(
        &self,
        table: TableId,
        key: &Datum,
        mode: ReadMode,
        snapshot: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>, TableError> {
        let table = self.table(table)?;
        if !self.has_rows(&table)? {
            return self.get_in_partitions(&table, key, snapshot);
        }
        let trees = self.trees_of(snapshot)?;
        self.shards.context.get(&table, mode, trees.as_ref(), &table.key(key)?)
    }

    fn look_up(&self, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<(), TableError> {
        let table = self.table_to_read(op.table, op.index)?;
        if !self.has_rows(&table)? {
            return crate::local::partitioned::look_up(self, &table.state(), op, visit);
        }
        let trees = self.shards.context.watch(op.mode, self.trees());
        let rows = key_lookup::look_up(&table.state(), op, &trees, visit)?;
        table.rows_read.fetch_add(rows, Ordering::Relaxed);
        Ok(())
    }

    fn narrow(&self, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        let table = self.table(op.table)?;
        if !self.has_rows(&table)? {
            return Ok(None);
        }
        let state = table.state();
        // Another index is only complete as long as every document has an entry, which any insert can change.
        let is_usable = |index: &OpenIndex, is_covered| is_covered && self.has_entries(index);
        let trees = self.shards.context.watch(op.mode, self.trees());
        narrow::narrow_among(&state, op, &self.base(), &trees, is_usable)
    }

    fn may_choose_index(&self, table: TableId, index: Option<IndexId>) -> bool {
        let Some(index) = index else { return true };
        let Ok(table) = self.table(table) else { return false };
        !table.is_partitioned()
            && table.state().readable_index(index).is_ok_and(|index| self.has_entries(index))
    }

    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        let (table, op, scan) = self.scan(op)?;
        if !self.has_rows(&table)? {
            return self.read_partitions(&table, op);
        }
        let trees = self.trees_of(op.snapshot.as_ref())?;
        LocalStream::open(&self.shards.context, &table, &trees, &op, (scan, None))
    }

    fn read_split(&self, op: ReadOp, parts: usize) -> Result<Vec<Box<dyn ShardStream>>, TableError> {
        let (table, op, scan) = self.scan(op)?;
        if !self.has_rows(&table)? {
            return Ok(vec![self.read_partitions(&table, op)?]);
        }
        let trees = self.trees_of(op.snapshot.as_ref())?;
        LocalStream::open_parts(&self.shards.context, &table, &trees, &op, (scan, None), parts)
    }

    fn count(&self, op: &ReadOp) -> Result<u64, TableError> {
        let (table, op, mut scan) = self.scan(op.clone())?;
        if !self.has_rows(&table)? {
            return self.count_partitions(&table, op);
        }
        let trees = self.trees_of(op.snapshot.as_ref())?;
        let trees = self.shards.context.watch_scan(op.mode, trees, &mut scan)?;
        scan.count(&trees)
    }

    fn estimate(&self, op: &ReadOp) -> Result<u64, TableError> {
        let (table, op, scan) = self.scan(op.clone())?;
        if table.is_partitioned() {
            return self.shards.estimate(&ReadOp { snapshot: None, ..op });
        }
        scan.estimate(&self.base())
    }

    fn as_transaction(&self) -> Option<&Transaction> {
        Some(self)
    }

    fn write(&self, op: WriteOp) -> Result<WriteSummary, TableError> {
        let table = self.table(op.table)?;
        let summary = write::write_on_fork(self.shards.engine(), self, &table, &op);
        let noted = self.shards.context.note_outcome(&table, summary.as_ref().ok());
        let summary = summary?;
        noted?;
        Ok(summary)
    }

    fn subscribe(&self, _: TableId, _: Arc<dyn Subscriber>) -> Result<Subscription, TableError> {
        Err(TableError::Limit { what: "changefeeds in a transaction", max: 0 })
    }

    fn snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError> {
        self.table(table)?;
        Ok(self.read_snapshot())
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

    fn index_skipped(&self, table: TableId, index: IndexId) -> Result<Option<u64>, TableError> {
        self.shards.index_skipped(table, index)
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
