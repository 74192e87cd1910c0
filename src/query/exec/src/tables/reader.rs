//! Reading, counting and searching through a table handle.

use std::borrow::Cow;
use std::sync::Arc;

use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_table::limits::COLUMN_SCAN_ROWS_MIN;
use photondb_table::{
    KeyVisitor, KeysOp, NarrowOp, Narrowed, ReadMode, ReadOp, ReadSnapshot, ShardStream, SurveyOp,
    TableError, Types,
};

use super::{Read, TableHandle};
use crate::error::EvalError;
use crate::rules::{RowView, closed};
use crate::transaction::system_table as transactions;
use crate::value::TableRef;

impl TableHandle<'_, Read> {
    /// The document with a primary key.
    pub(crate) fn get(&self, key: &Datum, mode: ReadMode) -> Result<Option<Datum>, TableError> {
        self.get_at(key, mode, None)
    }

    /// The document with a primary key in a snapshot, or else in the newest state.
    #[inline]
    pub(super) fn get_at(
        &self,
        key: &Datum,
        mode: ReadMode,
        snapshot: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>, TableError> {
        let found = self.shards().get(self.table.id, key, mode, snapshot);
        match self.view_at(snapshot) {
            None => found,
            Some(view) => view.found(found?),
        }
    }

    /// Visits the documents of many keys.
    pub(crate) fn look_up(&self, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<(), TableError> {
        let shards = self.shards_for(op.table);
        match self.view_at(None) {
            None => shards.look_up(op, visit),
            Some(view) => view.look_up(shards, op, visit),
        }
    }

    /// Searches for an index that avoids reading all documents. `None` if none is worthwhile.
    pub(crate) fn narrow(&self, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        let shards = self.shards_for(op.table);
        match self.view() {
            None => shards.narrow(op),
            Some(view) => view.narrow(shards, op),
        }
    }

    /// Whether a scan is long enough for the column cache. Under rules, no function may see the values of hidden rows.
    pub(crate) fn uses_columns(&self, op: &ReadOp) -> bool {
        self.view().is_none() && self.estimate(op).is_ok_and(|rows| rows >= COLUMN_SCAN_ROWS_MIN)
    }

    /// The view for a read. With references, the read keeps one snapshot, in which the referenced rows are found, too.
    #[inline]
    fn view_for(&self, op: &mut ReadOp) -> Result<Option<Cow<'_, Arc<RowView>>>, TableError> {
        if op.snapshot.is_none() && self.view().is_some_and(|view| view.has_references()) {
            op.snapshot = Some(self.lazy_snapshot()?);
        }
        Ok(self.view_at(op.snapshot.as_ref()))
    }

    /// Opens a read.
    pub(crate) fn read(&self, mut op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        let shards = self.shards_for(op.table);
        match self.view_for(&mut op)? {
            None => shards.read(op),
            Some(view) => {
                view.confine_search(shards, &mut op, &self.table.primary_key)?;
                view.read(shards, op)
            }
        }
    }

    /// Opens a read as up to `parts` streams, which can be read in parallel.
    pub(crate) fn read_split(
        &self,
        mut op: ReadOp,
        parts: usize,
    ) -> Result<Vec<Box<dyn ShardStream>>, TableError> {
        let shards = self.shards_for(op.table);
        match self.view_for(&mut op)? {
            None => shards.read_split(op, parts),
            Some(view) => view.read_split(shards, op, parts),
        }
    }

    /// Number of rows of a read. Ignores its program.
    pub(crate) fn count(&self, op: &ReadOp) -> Result<u64, TableError> {
        let shards = self.shards_for(op.table);
        if self.view().is_some() {
            let mut op = op.clone();
            if let Some(view) = self.view_for(&mut op)? {
                return view.count(shards, &op);
            }
        }
        shards.count(op)
    }

    /// Like [`TableHandle::count`], for the planner. A transaction does not conflict with changes of this number.
    pub(crate) fn estimate(&self, op: &ReadOp) -> Result<u64, TableError> {
        let shards = self.shards_for(op.table);
        match self.view() {
            None => shards.estimate(op),
            Some(view) => view.estimate(shards, op),
        }
    }

    /// Like [`TableHandle::count`], but includes the rows that rules hide, so only the planner may use it.
    pub(crate) fn count_with_hidden(&self, op: &ReadOp) -> Result<u64, TableError> {
        self.shards_for(op.table).count(op)
    }

    /// The types of a field, also in hidden rows. Only the planner may use them.
    pub(crate) fn survey(&self, op: &SurveyOp) -> Result<Option<Types>, TableError> {
        self.shards_for(op.table).survey(op)
    }

    /// See [`Shards::may_choose_index`](photondb_table::Shards::may_choose_index).
    pub(crate) fn may_choose_index(&self, index: Option<IndexId>) -> bool {
        self.view().zip(index).is_none_or(|(view, index)| view.opens_index(index))
            && self.shards().may_choose_index(self.table.id, index)
    }

    /// The newest state, for several reads that must agree.
    pub(crate) fn snapshot(&self) -> Result<ReadSnapshot, TableError> {
        self.shards().snapshot(self.table.id)
    }

    /// The same without asking partitions before they are read.
    pub(crate) fn lazy_snapshot(&self) -> Result<ReadSnapshot, TableError> {
        self.shards().lazy_snapshot(self.table.id)
    }

    /// Number of documents that an index omits. `None` if this kind of index does not count them, or the
    /// principal is restricted.
    pub(crate) fn index_skipped(&self, index: IndexId) -> Result<Option<u64>, TableError> {
        if self.view().is_some() { Ok(None) } else { self.shards().index_skipped(self.table.id, index) }
    }

    /// The approximate number of documents in each shard.
    pub(crate) fn rows_by_shard(&self) -> Result<Vec<u64>, EvalError> {
        if self.view().is_some() {
            return Err(closed(&self.table.database.name, &self.table.name));
        }
        let state = self.query.catalog();
        let config = state.table_by_id(self.table.id).ok_or_else(|| self.missing())?;
        let shards = config.shard_count().max(1) as u64;
        let rows = match state.is_partitioned(config.id) {
            true => self.count(&ReadOp::all(config.id))?,
            false => self.shards().statistics(config.id)?.rows,
        };
        Ok((0..shards).map(|shard| rows / shards + u64::from(shard < rows % shards)).collect())
    }

    /// All rows of a system table.
    pub(crate) fn system_rows(&self) -> Result<Vec<Datum>, EvalError> {
        if self.table.is_transactions() {
            return Ok(transactions::rows(self.query));
        }
        let TableRef { name, identifiers, .. } = self.table;
        let rows = self.query.services.system_tables.rows(name, *identifiers, &self.query.principal);
        Ok(rows.ok_or_else(|| self.missing())??)
    }
}
