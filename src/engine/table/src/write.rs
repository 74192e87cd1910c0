//! Writes as values, and their results.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_storage::{Acknowledgement, Durability};

use crate::constraints::Constraints;
use crate::error::RowError;
use crate::function::{ConflictFunction, WriteFunction};
use crate::violation::{RefusedRow, Violation};
use crate::write_rules::WriteRules;

/// A write to one table.
#[derive(Clone, Debug)]
pub struct WriteOp {
    /// The table.
    pub table: TableId,
    /// What to write.
    pub kind: WriteKind,
    /// Overrides the durability of the table.
    pub durability: Option<Durability>,
    /// Whether to return old and new rows.
    pub return_changes: ReturnChanges,
    /// The code of users that it bypasses.
    pub skip: Skip,
    /// The time of the query for the write hook, in seconds since 1970.
    pub now_seconds: f64,
    /// What the writer may see and change. `None` for everything.
    pub rules: Option<Arc<dyn WriteRules>>,
    /// The [revision](crate::DeclarationLayout::revision) of the columns for which SQL has planned it. At another one, it
    /// fails as if the table had been dropped.
    pub revision: Option<u64>,
    /// The checks that the writer evaluates in place of the table.
    pub own_checks: Option<Arc<dyn OwnChecks>>,
    /// The load that it is a part of. Only for inserts without a transaction, whose conflicts are errors.
    pub load: Option<Arc<crate::BulkLoad>>,
}

/// The code of users that a write bypasses. Nothing bypasses a constraint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skip {
    /// An ordinary write.
    Nothing,
    /// The write hook.
    Hook,
    /// The triggers.
    Triggers,
    /// Both, as with ReQL's option `ignore_write_hook`.
    HookAndTriggers,
}

impl Skip {
    /// Whether it includes the write hook.
    #[inline]
    pub fn hook(self) -> bool {
        matches!(self, Self::Hook | Self::HookAndTriggers)
    }

    /// Whether it includes the triggers.
    #[inline]
    pub fn triggers(self) -> bool {
        matches!(self, Self::Triggers | Self::HookAndTriggers)
    }
}

/// Checks that a writer can judge better than the table, whose functions only know UTC and the present.
pub trait OwnChecks: std::fmt::Debug + Send + Sync {
    /// Whether a row in its stored form passes a check. `None` leaves that check to the table.
    fn passes(&self, check: &str, row: &Datum) -> Option<Result<bool, RowError>>;

    /// Evaluates the constraints of SQL for a write outside of a statement, to a table that no other session sees.
    fn constraints(&self) -> Option<&dyn Constraints> {
        None
    }
}

/// The kind of a write.
#[derive(Clone, Debug)]
pub enum WriteKind {
    /// Inserts documents, which must include their primary keys unless declarations provide them. Invalid documents count as errors.
    Insert {
        /// The documents.
        documents: Vec<Datum>,
        /// What to do if a key exists.
        conflict: Conflict,
    },
    /// Replaces the documents with some keys by the results of a function.
    Replace {
        /// Primary keys, possibly with repetitions.
        keys: Vec<Datum>,
        /// The function.
        function: Arc<dyn WriteFunction>,
        /// The operation of the user. It determines how missing rows are handled.
        verb: Verb,
    },
}

/// The operation that the user requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// `insert`
    Insert,
    /// `update`. Missing rows are skipped without calling the function. It returns the complete new
    /// row.
    Update,
    /// `replace`
    Replace,
    /// `delete`. Missing rows are skipped without calling the function.
    Delete,
}

/// How an insert handles an existing key.
#[derive(Clone, Debug)]
pub enum Conflict {
    /// The row is refused with an error.
    Error,
    /// The new row replaces the old one.
    Replace,
    /// A function computes the row to store. Merging both rows is such a function.
    Function(Arc<dyn ConflictFunction>),
}

/// Whether to return old and new rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ReturnChanges {
    /// Never.
    #[default]
    No,
    /// For rows that changed.
    Yes,
    /// For all rows, including errors and unchanged ones.
    Always,
}

/// The result of a write, with the counts that ReQL returns.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WriteSummary {
    /// Number of new rows.
    pub inserted: u64,
    /// Number of changed rows.
    pub replaced: u64,
    /// Number of rows that the write left unchanged.
    pub unchanged: u64,
    /// Number of deleted rows.
    pub deleted: u64,
    /// Number of rows that did not exist and were not created, and of those that a trigger has skipped.
    pub skipped: u64,
    /// Number of refused rows.
    pub errors: u64,
    /// The message of the first refused row.
    pub first_error: Option<String>,
    /// The constraint that this row violates.
    pub first_violation: Option<Box<Violation>>,
    /// Old and new rows, in the order of the keys or documents in the write.
    pub changes: Vec<ChangePair>,
    /// Warnings for the user.
    pub warnings: Vec<String>,
    /// The log positions that must be reached before the write may be acknowledged.
    pub acknowledgement: Acknowledgement,
    /// The primary keys that defaults of columns have provided, in the order of their documents.
    pub generated_keys: Vec<Datum>,
    /// The primary keys of the rows that a trigger has skipped. Their changes are null on both sides, as those of missing rows.
    pub skipped_keys: Vec<Datum>,
}

impl WriteSummary {
    /// The error of the first refused row.
    #[inline]
    pub fn refusal(&self) -> Option<RefusedRow> {
        Some(RefusedRow { message: self.first_error.clone()?, violation: self.first_violation.clone() })
    }

    /// Keeps the error of a row, if it is the first.
    pub(crate) fn note_refusal(&mut self, error: &RefusedRow) {
        if self.first_error.is_none() {
            self.first_error = Some(error.message.clone());
            self.first_violation.clone_from(&error.violation);
        }
    }

    /// Adds the result of a later part of the same write.
    pub fn absorb(&mut self, other: Self) {
        self.inserted += other.inserted;
        self.replaced += other.replaced;
        self.unchanged += other.unchanged;
        self.deleted += other.deleted;
        self.skipped += other.skipped;
        self.errors += other.errors;
        if self.first_error.is_none() {
            self.first_error = other.first_error;
            self.first_violation = other.first_violation;
        }
        self.changes.extend(other.changes);
        if !other.generated_keys.is_empty() {
            self.generated_keys.extend(other.generated_keys);
        }
        if !other.skipped_keys.is_empty() {
            self.skipped_keys.extend(other.skipped_keys);
        }
        self.warn(other.warnings);
        self.acknowledgement = self.acknowledgement.and(other.acknowledgement);
    }

    /// Adds the warnings that it lacks.
    pub fn warn(&mut self, warnings: impl IntoIterator<Item = String>) {
        for warning in warnings {
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }
}

/// The old and the new row for a key.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangePair {
    /// The old row. Null if it did not exist.
    pub old: Datum,
    /// The new row. Null if it does not exist. Equal to `old` if the row was refused or did not
    /// change.
    pub new: Datum,
    /// Why the row was refused.
    pub error: Option<String>,
}
