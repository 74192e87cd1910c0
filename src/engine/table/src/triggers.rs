//! Code that runs before and after the changes of rows, in their transaction. SQL implements it.
//!
//! A table with triggers only accepts the writes of a statement that [fires](crate::StatementWrites::fire) them. So no
//! protocol can forget them: it is refused instead.

use photondb_base::TableId;
use photondb_datum::{Datum, Text};

use crate::error::TableError;
use crate::violation::RefusedRow;
use crate::write::Verb;

/// The outer error is that of the table, and the inner one refuses a row.
pub type Checked<T> = Result<Result<T, RefusedRow>, TableError>;

/// The change of one row. A version that does not exist is null.
#[derive(Clone, Copy)]
pub struct RowChange<'a> {
    /// Its table.
    pub table: TableId,
    /// The stored row.
    pub old: &'a Datum,
    /// The row that replaces it.
    pub new: &'a Datum,
    /// The columns that an `UPDATE` of SQL sets. Other writes set those that they change.
    pub assigned: Option<&'a [Text]>,
}

impl RowChange<'_> {
    /// Whether it inserts, updates or deletes its row.
    pub fn verb(&self) -> Verb {
        match (self.old.is_null(), self.new.is_null()) {
            (true, _) => Verb::Insert,
            (_, true) => Verb::Delete,
            _ => Verb::Update,
        }
    }
}

/// The triggers of one statement, for all tables that it reaches. After a refusal, the statement must be undone.
pub trait Triggers: Send + Sync {
    /// Runs the triggers before a statement, unless they have run. The first row does so, too.
    fn begin(&self, table: TableId, verb: Verb, assigned: Option<&[Text]>) -> Checked<()>;

    /// Runs the triggers before a change. Returns the row to store, or `None` to leave the stored one alone.
    fn before(&self, change: RowChange<'_>) -> Checked<Option<Datum>>;

    /// Notes a change that is written. Its triggers wait for the end of the statement.
    fn after(&self, change: RowChange<'_>);

    /// Notes that the changes from now until [`Triggers::finish`] are the actions of foreign keys.
    fn begin_actions(&self);

    /// Runs the triggers that have waited.
    fn finish(&self) -> Checked<()>;
}

/// Who passes the rows of a write to its triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fired {
    /// The table does, one by one.
    ByTable,
    /// The writer does, because triggers may change keys, and a change of a key takes two writes.
    ByWriter,
}

impl RefusedRow {
    /// The error for a row that a trigger has written while it was being changed.
    pub fn changed_by_trigger() -> Self {
        Self::new(
            crate::Violation::ChangedByTrigger,
            "The row to be changed was already modified by a trigger of the same write.",
        )
    }
}

/// The error for a write that cannot run the triggers of its table.
pub(crate) fn not_fired() -> TableError {
    TableError::unavailable(
        "The table has triggers or generated columns, which this write cannot run. They need a server that was built \
         with `--features sql`, and a write through SQL, ReQL, HTTP, GraphQL or a replica.",
    )
}
