//! What a writer may see and change. The evaluator implements it, and a write consults it while it holds the latch of
//! each row.

use std::fmt;

use photondb_datum::{Datum, Text};

use crate::error::{RowError, TableError};
use crate::read::Source;

/// The rules for the rows of one write.
///
/// A row that is not visible counts as missing: no function receives it, and no result or error contains it. Its key and
/// its unique values stay taken.
pub trait WriteRules: Send + Sync {
    /// Whether the writer may see a row.
    fn is_visible(&self, row: &Datum) -> bool;

    /// Whether the writer may not see all fields of the rows that they see.
    fn hides_fields(&self) -> bool {
        false
    }

    /// A visible row without its hidden fields. `None` if it has none.
    fn masked(&self, _row: &Datum) -> Option<Datum> {
        None
    }

    /// Checks the fields that the writer has given a row, before defaults and triggers. Adds those of the `stored` row
    /// that must stay.
    fn guard_fields(&self, _stored: &Datum, given: Datum) -> Result<Datum, RowError> {
        Ok(given)
    }

    /// Adds the fields that a new row gets by default. Called before the write hook. It must not change existing fields.
    fn complete(&self, row: Datum) -> Datum;

    /// Checks a change after the write hook. A row that does not exist is null. `old` is visible, and at most one of
    /// the rows is null.
    fn check(&self, old: &Datum, new: &Datum) -> Result<(), RowError>;

    /// Whether the key of a new row counts as taken, although no row has it.
    fn is_key_reserved(&self, _row: &Datum) -> Result<bool, TableError> {
        Ok(false)
    }

    /// Whether the writer may put the [file](crate::files) of a record into a row.
    fn may_name_file(&self, _record: &Datum) -> Result<bool, TableError> {
        Ok(false)
    }

    /// The limit on the writer's rows, if there is one.
    fn quota(&self) -> Option<&dyn Quota>;

    /// The `uid` of the writer, for the defaults that need it.
    fn caller(&self) -> Option<&Text> {
        None
    }

    /// Whether row rules apply to the writer, and not only permissions.
    fn is_restricted(&self) -> bool {
        false
    }

    /// Whether a new row may bring its own `_updated`, as one from a dump does.
    fn may_set_time(&self) -> bool {
        false
    }
}

/// A limit on the number of rows that one owner has in a table.
pub trait Quota: Send + Sync {
    /// Identifies the owner. Writes that may add rows for the same owner run one after the other.
    fn owner(&self) -> &[u8];

    /// Maximum number of rows.
    fn rows_max(&self) -> u64;

    /// A source that contains all rows of the owner, and perhaps others. If its index cannot be read, the whole table
    /// is searched.
    fn source(&self) -> Source;

    /// Whether a row belongs to the owner.
    fn counts(&self, row: &Datum) -> bool;

    /// The error for a row that would exceed the limit.
    fn refusal(&self) -> RowError;
}

impl fmt::Debug for dyn WriteRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WriteRules")
    }
}
