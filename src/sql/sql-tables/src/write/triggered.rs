//! What a statement does for the triggers and the constraints of its table. The table runs them for each row.

use std::fmt;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::{Datum, Text};
use photondb_exec::{AccessError, StatementWriter};
use photondb_sql_value::Result;
use photondb_table::{Constraints, OwnChecks, RefusedRow, RowError, Triggers, Verb};

use super::destination::Destination;

/// The checks for rows that are stored without any transaction.
pub(super) struct LoadChecks {
    pub(super) zoned: Option<Arc<dyn OwnChecks>>,
    pub(super) statement: Arc<dyn Triggers>,
}

impl OwnChecks for LoadChecks {
    fn passes(&self, check: &str, row: &Datum) -> Option<Result<bool, RowError>> {
        self.zoned.as_ref()?.passes(check, row)
    }

    fn constraints(&self) -> Option<&dyn Constraints> {
        Some(self.statement.constraints())
    }
}

impl fmt::Debug for LoadChecks {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("LoadChecks").field(&self.zoned).finish()
    }
}

impl Destination<'_> {
    /// Whether functions run for its rows. They may write, so each row is stored before the next one is looked at.
    pub(super) fn runs_functions(&self) -> bool {
        self.triggers.is_some()
    }

    /// Runs the triggers before the statement, which also fire if it finds no row.
    pub(super) fn begin_triggers(&self, verb: Verb, assigned: &[Text]) -> Result<()> {
        let Some(triggers) = &self.triggers else { return Ok(()) };
        let assigned = Some(assigned).filter(|assigned| !assigned.is_empty());
        let begun = triggers.begin(TableId(self.table.id), verb, assigned);
        self.checked(begun.map_err(AccessError::from).and_then(|result| Ok(result?)))
    }

    /// Fails if a trigger or a function of the statement has written a row that the statement has yet to change.
    pub(super) fn check_unchanged(
        &self,
        writer: &StatementWriter<'_>,
        key: &Datum,
        expected: &Datum,
    ) -> Result<()> {
        if self.checked(writer.stored_row(key))?.as_ref() == Some(expected) {
            return Ok(());
        }
        self.checked(Err(RefusedRow::changed_by_trigger().into()))
    }
}
