//! The constraints that only SQL can evaluate: generated columns, checks, and the values of unique indexes.
//!
//! They are no triggers. A table refuses a write that brings no way to evaluate them, whatever that write skips.

use photondb_base::TableId;
use photondb_datum::{Datum, Object};

use crate::declarations::Declarations;
use crate::error::RowError;
use crate::triggers::Checked;
use crate::write::OwnChecks;

/// The function that a check declares if only SQL can evaluate it.
pub const CHECK_OF_SQL: &str = "(_, row) => true";

/// Evaluates them for the rows that are about to be stored.
pub trait Constraints: Send + Sync {
    /// The row with its generated columns.
    fn generate(&self, table: TableId, row: Object) -> Checked<Object>;

    /// Tests the checks on a row whose columns have their stored form, and fills the fields of unique indexes.
    fn enforce(&self, table: TableId, row: Object) -> Checked<Object>;
}

/// For a table that is filled with the stored rows of the one that it replaces. Their constraints were evaluated there.
#[derive(Debug)]
pub struct CopiedRows;

impl Constraints for CopiedRows {
    fn generate(&self, _: TableId, row: Object) -> Checked<Object> {
        Ok(Ok(row))
    }

    fn enforce(&self, _: TableId, row: Object) -> Checked<Object> {
        Ok(Ok(row))
    }
}

impl OwnChecks for CopiedRows {
    fn passes(&self, _: &str, _: &Datum) -> Option<Result<bool, RowError>> {
        None
    }

    fn constraints(&self) -> Option<&dyn Constraints> {
        Some(self)
    }
}

impl Declarations {
    /// Whether writes need SQL, for triggers or for constraints.
    pub fn runs_sql(&self) -> bool {
        self.sql_note("runs_on_writes").is_some_and(|flag| flag.as_bool() == Some(true))
    }

    /// Whether there is a trigger that is not disabled.
    pub fn has_triggers(&self) -> bool {
        let is_enabled = |trigger: Datum| trigger.get("state") != Some(Datum::string("disabled"));
        let Some(Datum::Array(triggers)) = self.sql_note("triggers") else { return false };
        self.runs_sql() && triggers.iter().any(is_enabled)
    }

    /// Whether there are [`Constraints`].
    pub fn has_sql_constraints(&self) -> bool {
        let has_note = |kind: &str, is_wanted: &dyn Fn(Datum) -> bool| match self.sql_note(kind) {
            Some(Datum::Object(notes)) => notes.iter().any(|(_, note)| is_wanted(note)),
            _ => false,
        };
        self.runs_sql()
            && (has_note("columns", &|column| column.get("generated").is_some())
                || has_note("indexes", &|index| index.get("field_prefix").is_some())
                || has_note("checks", &|check| check.get("reql") == Some(Datum::string(CHECK_OF_SQL))))
    }

    /// Whether SQL computes a column from the others.
    pub fn is_generated(&self, column: &str) -> bool {
        self.sql_note("columns").and_then(|columns| columns.get(column)?.get("generated")).is_some()
    }
}
