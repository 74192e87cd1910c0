//! What statements need for user and shared tables: the caller, and deleted rows.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::Table;
use photondb_datum::{Datum, Text};
use photondb_table::{
    ReturnChanges, RowError, Skip, Verb, WriteFunction, WriteKind, WriteOp, WriteRules, WriteSummary,
};

use super::{Result, StatementTable, StatementWriter};
use crate::environment::Environment;
use crate::restricted::allowance;
use crate::tables::write_rules::PrincipalRules;
use crate::value::TableRef;

/// Deletes the rows that the principal can see, and could delete from their table.
struct Removal(PrincipalRules);

impl WriteFunction for Removal {
    fn new_row(&self, old: &Datum) -> std::result::Result<Datum, RowError> {
        self.0.check(old, &Datum::Null).map(|()| Datum::Null)
    }
}

impl StatementTable {
    /// The `uid` of the principal. `None` for a visitor.
    pub fn caller(&self) -> Option<Text> {
        self.statement.env.query().ok()?.principal.uid()
    }

    /// The rows that were deleted from it, for reading. They have its permissions and its rules.
    pub fn deleted_rows(&self) -> Option<Self> {
        let config = self.deleted_rows_of(self.config.id)?;
        let reference = TableRef { id: config.id, ..self.reference.clone() };
        Some(Self { config, reference, ..self.clone() })
    }

    fn deleted_rows_of(&self, table: TableId) -> Option<Arc<Table>> {
        let state = self.statement.catalog.get()?;
        state.deleted_rows_of(state.table_by_id(table)?).cloned()
    }

    fn write_deleted(&self, env: &Environment, deleted: &Table, kind: WriteKind) -> Result<WriteSummary> {
        let now_seconds = self.statement.env.now_seconds();
        let op = WriteOp {
            table: deleted.id,
            kind,
            durability: None,
            return_changes: ReturnChanges::Always,
            skip: Skip::HookAndTriggers,
            now_seconds,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        let summary = env.query()?.services.tables.shards.write(op)?;
        if let Some(transaction) = env.transaction() {
            transaction.check_write(None)?;
        }
        summary.refusal().map_or(Ok(summary), |refusal| Err(refusal.into()))
    }
}

impl StatementWriter<'_> {
    /// Removes deleted rows for good. Returns the document for each key, or null if there was none.
    pub fn take_deleted(&self, keys: Vec<Datum>) -> Result<Vec<Datum>> {
        let table = self.table;
        table.check_write(Verb::Delete)?;
        let Some(deleted) = table.deleted_rows_of(table.config.id) else { return Ok(Vec::new()) };
        if self.env.query()?.is_restricted() {
            allowance::count_written(keys.len())?;
        }
        let store = &self.env.query()?.services.tables;
        let view = table.reference.view.as_ref().map(|view| store.bind(view, None));
        let function = Arc::new(Removal(PrincipalRules::new(view.as_deref(), None)));
        let summary = table.write_deleted(
            self.env,
            &deleted,
            WriteKind::Replace { keys, function, verb: Verb::Delete },
        )?;
        Ok(summary.changes.into_iter().map(|change| change.old).collect())
    }
}
