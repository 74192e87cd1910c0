//! The end of a statement's writes, at which the tables keep the rows that it has deleted.

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_table::{Checked, Deleter, StatementWrites};

use super::StatementTables;
use crate::environment::QueryContext;
use crate::rules::WriteKind;

impl StatementTables {
    /// Finishes writes for the principal. `query` reads their transaction. Returns warnings.
    pub(crate) fn finish_writes(
        &self,
        query: &QueryContext,
        writes: StatementWrites<'_>,
    ) -> Checked<Vec<String>> {
        let may_remove = |table: TableId, row: &Datum| {
            let Some(view) = self.open(table).ok().and_then(|table| table.reference.view) else {
                return false;
            };
            query.services.tables.bind(&view, None).allows_write(WriteKind::Delete, row, &Datum::Null).is_ok()
        };
        let deleter =
            if query.is_restricted() { Deleter::Restricted(&may_remove) } else { Deleter::Unrestricted };
        writes.finish(query.principal.is_admin(), deleter)
    }

    /// Adds the warnings that are new.
    pub(super) fn warn(&self, messages: Vec<String>) {
        let mut warnings = self.0.warnings.lock();
        for message in messages {
            if !warnings.contains(&message) {
                warnings.push(message);
            }
        }
    }
}
