//! Code that runs before and after the changes of rows, in their transaction. SQL implements it.
//!
//! A table with triggers only accepts the writes of a statement that [fires](crate::StatementWrites::fire) them. So no
//! protocol can forget them: it is refused instead.

use photondb_base::TableId;
use photondb_datum::{Datum, Text};

use crate::constraints::Constraints;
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
    /// Begins a statement or the action of a foreign key, and runs the triggers before it unless they have run. The first row
    /// does so, too.
    fn begin(&self, table: TableId, verb: Verb, assigned: Option<&[Text]>) -> Checked<()>;

    /// Runs the triggers before a change. Returns the row to store, or `None` to leave the stored one alone.
    fn before(&self, change: RowChange<'_>) -> Checked<Option<Datum>>;

    /// Notes a change that is written. Its triggers wait for the end of the statement.
    fn after(&self, change: RowChange<'_>);

    /// Notes that the changes from now until [`Triggers::finish`] are the actions of foreign keys.
    fn begin_actions(&self);

    /// Runs the triggers that have waited.
    fn finish(&self) -> Checked<()>;

    /// Whether a trigger may give a new row another primary key. Writers other than SQL rely on the one that they have given.
    fn may_change_keys(&self) -> bool;

    /// The constraints of the same tables.
    fn constraints(&self) -> &dyn Constraints;
}

/// A row that may be inserted, unless it turns out to conflict with another one. The triggers before its insert have run.
pub struct Proposal {
    /// What to insert. The next insert of this row in the statement does not run those triggers again.
    pub row: Datum,
    /// The same with its generated columns. It has not passed the write hook, which still sees any update made from it.
    pub excluded: Datum,
    /// What the insert would store, and so has the keys that can conflict.
    pub stored: Datum,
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
        "The table has triggers or generated columns, or constraints of SQL, which this write cannot run. They need a \
         server that was built with `--features sql`, and a write through SQL, ReQL, HTTP, GraphQL or a replica.",
    )
}
