//! Rows that only wait for their deletion, because they have expired or exceed the size of a stream.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_table::{
    Budget, DatumRange, Direction, ReadOp, ReturnChanges, RowError, Skip, Source, TableType, UPDATED_COLUMN,
    Verb, WriteFunction, WriteKind, WriteOp, updated_seconds,
};

use super::{Result, StatementTable};
use crate::environment::Environment;

/// Deletes the rows whose `_updated` is not after a time in seconds.
struct Sweep(f64);

impl Sweep {
    fn is_due(&self, row: &Datum) -> bool {
        updated_seconds(row).is_some_and(|updated| updated <= self.0)
    }
}

impl WriteFunction for Sweep {
    fn new_row(&self, old: &Datum) -> std::result::Result<Datum, RowError> {
        Ok(if self.is_due(old) { Datum::Null } else { old.clone() })
    }
}

impl StatementTable {
    /// The `_updated`, in seconds, up to which rows only wait for their deletion.
    pub fn horizon(&self) -> Result<Option<f64>> {
        Ok(self.displaced_until()?.into_iter().chain(self.expired_until()).reduce(f64::max))
    }

    /// The latest `_updated`, in seconds, at which a row of a stream or a deleted row has expired.
    pub fn expired_until(&self) -> Option<f64> {
        self.config.declarations().table_type.filter(|table_type| !table_type.keeps_deleted_rows())?;
        let ttl = &self.config.expiry.as_ref()?.ttl;
        (ttl.field == *UPDATED_COLUMN)
            .then(|| self.statement.env.now_seconds() - ttl.seconds.unwrap_or_default())
    }

    /// The `_updated`, in seconds, of the newest row that exceeds the size of a stream.
    fn displaced_until(&self) -> Result<Option<f64>> {
        let Some(TableType::Stream { rows_max: Some(rows_max), .. }) = self.config.declarations().table_type
        else {
            return Ok(None);
        };
        let Some(index) = self.config.indexes.get(UPDATED_COLUMN).filter(|index| index.ready) else {
            return Ok(None);
        };
        let shards = &self.statement.env.query()?.services.tables.shards;
        let source = Source::Index { index: index.id, ranges: vec![DatumRange::all()] };
        let snapshot = Some(self.snapshot()?.clone());
        let op = ReadOp { direction: Direction::Backward, snapshot, ..ReadOp::new(self.config.id, source) };
        // The estimate lacks the transaction's own writes. An exact count would conflict with every other writer.
        let own_changes = shards.as_transaction().map_or(0, |transaction| transaction.changes() as u64);
        if shards.estimate(&op)? + own_changes <= rows_max {
            return Ok(None);
        }
        let mut stream = shards.read(op)?;
        stream.skip(rows_max)?;
        let mut rows = Vec::new();
        while rows.is_empty() && stream.next_batch(Budget { rows_max: 1, ..Budget::default() }, &mut rows)? {}
        Ok(rows.first().and_then(updated_seconds))
    }

    /// Deletes the rows that exceed the size of a stream. They would be visible again after a deletion of newer ones.
    pub fn sweep_displaced(&self) -> Result<()> {
        self.sweep(&self.statement.env, self.displaced_until()?).map(drop)
    }

    /// Whether statements may delete rows before the background sweep. Only that leaves them counted in rollups.
    pub(super) fn can_sweep(&self) -> bool {
        matches!(self.config.declarations().table_type, Some(TableType::Stream { .. }))
            && self.config.rollups.is_empty()
    }

    /// Deletes the rows of a stream up to a horizon. Returns `false` if it cannot.
    pub(super) fn sweep(&self, env: &Environment, horizon: Option<f64>) -> Result<bool> {
        let Some(horizon) = horizon.filter(|_| self.can_sweep()) else { return Ok(false) };
        let Some(index) = self.config.indexes.get(UPDATED_COLUMN).filter(|index| index.ready) else {
            return Ok(false);
        };
        let shards = &env.query()?.services.tables.shards;
        let source = Source::Index { index: index.id, ranges: vec![DatumRange::all()] };
        let mut stream = shards.read(ReadOp::new(self.config.id, source))?;
        let sweep = Arc::new(Sweep(horizon));
        // Reading far beyond the horizon would conflict with more writers.
        let mut budget = Budget { rows_max: 1, ..Budget::default() };
        loop {
            let mut rows = Vec::new();
            let has_more = stream.next_batch(budget, &mut rows)?;
            let due = rows.iter().take_while(|row| sweep.is_due(row));
            let keys: Vec<_> = due.filter_map(|row| row.get(&self.config.primary_key)).collect();
            let is_last = !has_more || keys.len() < rows.len();
            shards.write(WriteOp {
                table: self.config.id,
                kind: WriteKind::Replace { keys, function: sweep.clone(), verb: Verb::Delete },
                durability: None,
                return_changes: ReturnChanges::No,
                skip: Skip::HookAndTriggers,
                now_seconds: self.statement.env.now_seconds(),
                rules: None,
                revision: None,
                own_checks: None,
                load: None,
            })?;
            if is_last {
                return Ok(true);
            }
            budget.rows_max = (budget.rows_max * 2).min(Budget::default().rows_max);
        }
    }
}
