//! Deleting all rows of some tables.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_table::{
    Budget, ReadOp, ReturnChanges, RowError, Skip, Verb, WriteFunction, WriteKind, WriteOp,
};

use super::{Result, StatementTable, StatementTables};
use crate::environment::Environment;
use crate::tables::Write;

struct Deletion;

impl WriteFunction for Deletion {
    fn new_row(&self, _old: &Datum) -> std::result::Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

/// Deletes the rows with these keys.
pub(super) fn deletion_of(keys: Vec<Datum>) -> WriteKind {
    WriteKind::Replace { keys, function: Arc::new(Deletion), verb: Verb::Delete }
}

impl StatementTables {
    /// Deletes the visible rows of some tables, past their write hooks. Foreign keys are enforced
    /// at the end, so the tables may refer to each other.
    pub fn truncate(&self, tables: &[TableId]) -> Result<()> {
        let tables: Vec<_> = tables.iter().map(|id| self.open(*id)).collect::<Result<_>>()?;
        let Some(first) = tables.first() else { return Ok(()) };
        first.write_together(|writer| tables.iter().try_for_each(|table| table.delete_all(writer.env)))?
    }
}

impl StatementTable {
    fn delete_all(&self, env: &Environment) -> Result<()> {
        self.check_write(Verb::Delete)?;
        if self.config.write_hook.is_some() {
            env.query()?.check_config(&self.reference)?;
        }
        let mut stream = self.read(ReadOp::all(self.config.id))?;
        loop {
            let mut rows = Vec::new();
            let has_more = stream.next_batch(Budget::default(), &mut rows)?;
            let summary = self.handle_in::<Write>(env)?.write(WriteOp {
                table: self.config.id,
                kind: deletion_of(rows.iter().filter_map(|row| row.get(&self.config.primary_key)).collect()),
                durability: None,
                return_changes: ReturnChanges::No,
                skip: Skip::HookAndTriggers,
                now_seconds: self.statement.env.now_seconds(),
                rules: None,
                revision: None,
                own_checks: None,
                load: None,
            })?;
            if let Some(refusal) = summary.refusal() {
                return Err(refusal.into());
            }
            if let Some(transaction) = env.transaction() {
                transaction.check_write(None)?;
            }
            if !has_more {
                return Ok(());
            }
        }
    }
}
