//! Why rows are refused, as data. A key is only present where the message may quote it, too.

use photondb_base::TableId;
use photondb_datum::key::KeyError;
use photondb_datum::{Datum, DatumError, Text};
use photondb_reason::{Constraint, Reason};

use crate::error::RowError;

/// The error for a row that is not written, or that does not meet new declarations.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{message}")]
pub struct RefusedRow {
    /// The message for the user. The same text as RethinkDB's, if it has this error.
    pub message: String,
    /// `None` if a function has failed, or the row is no valid document.
    pub violation: Option<Box<Violation>>,
}

/// The constraint that a row does not meet.
#[derive(Clone, Debug, PartialEq)]
pub enum Violation {
    /// Another row has the same key.
    Unique(DuplicateKey),
    /// This column has no value.
    NotNull(Text),
    /// The value of this column has another type.
    WrongType(Text),
    /// The string in this column is too long.
    TooLong(Text),
    /// The number in this column does not fit its type.
    OutOfRange(Text),
    /// The value of this column cannot be a part of its unique key.
    NotIndexable(Text),
    /// A check is false, or has failed.
    Check(FailedCheck),
    /// The row refers to a missing one.
    MissingReference(BrokenReference),
    /// Another row still refers to it.
    StillReferenced(BrokenReference),
    /// A row rule or a missing permission forbids the write.
    Rule,
    /// The write hook or a trigger has refused it.
    WriteHook,
    /// A trigger has written it before its own change was stored.
    ChangedByTrigger,
    /// The document, its primary key or one of its arrays is too large.
    TooLarge,
}

/// A key that two rows have.
#[derive(Clone, Debug, PartialEq)]
pub struct DuplicateKey {
    /// The unique index, or `None` for the primary key.
    pub index: Option<Text>,
    /// Its value, unless the other row is hidden from the writer.
    pub key: Option<Datum>,
}

/// A check that a row does not pass.
#[derive(Clone, Debug, PartialEq)]
pub struct FailedCheck {
    /// Its name.
    pub name: Text,
    /// What its function has raised, if that has no result.
    pub raised: Option<String>,
}

/// A foreign key that does not hold.
#[derive(Clone, Debug, PartialEq)]
pub struct BrokenReference {
    /// Its name.
    pub name: Text,
    /// The table that declares it.
    pub referring: TableId,
    /// The table that it refers to.
    pub referenced: TableId,
    /// Its columns in the refused row.
    pub columns: Vec<Text>,
    /// Their value, unless the row may be hidden from the writer. That of several columns is an array.
    pub key: Option<Datum>,
}

impl RefusedRow {
    /// An error for a violated constraint.
    #[cold]
    pub fn new(violation: Violation, message: impl Into<String>) -> Self {
        Self { message: message.into(), violation: Some(Box::new(violation)) }
    }

    /// The error for a row that a trigger has skipped, where only success or failure can be reported.
    pub fn skipped_by_trigger() -> Self {
        Self::new(Violation::WriteHook, "A trigger of the table has skipped this write.")
    }

    /// The reason of the query that fails because of this row.
    pub fn reason(&self) -> Reason {
        let Some(violation) = self.violation.as_deref() else { return Reason::Other };
        Reason::Violation(match violation {
            Violation::Unique(DuplicateKey { index: None, .. }) => Constraint::PrimaryKey,
            Violation::Unique(_) => Constraint::Unique,
            Violation::MissingReference(_) | Violation::StillReferenced(_) => Constraint::ForeignKey,
            Violation::Rule => Constraint::Rule,
            _ => Constraint::Other,
        })
    }
}

impl From<RowError> for RefusedRow {
    fn from(error: RowError) -> Self {
        Self { message: error.message, violation: None }
    }
}

impl From<RefusedRow> for RowError {
    fn from(error: RefusedRow) -> Self {
        Self::new(error.message)
    }
}

impl From<DatumError> for RefusedRow {
    fn from(error: DatumError) -> Self {
        match error {
            DatumError::Key(KeyError::PrimaryTooLong { .. } | KeyError::LongPrimaryTooLong { .. }) => {
                Self::new(Violation::TooLarge, error.to_string())
            }
            _ => RowError::from(error).into(),
        }
    }
}
