//! The documents of tables as rows of SQL: reading them for plans, and running `INSERT`, `UPDATE` and `DELETE`.
//!
//! Invariants:
//! * Documents are only reached through the statement's table handle, so permissions and row rules apply before any
//!   expression sees a row.
//! * A read through an index returns every row that it selects, in the order of SQL, however the values are stored.
//! * The queries of a write never see its changes. Its foreign keys are enforced after its last row.
//! * A write keeps the fields that it does not name.
//!
//! Does not know about: the text of statements, sessions, and when transactions begin and end.
//!
//! # Subscriptions
//!
//! A subscription joins its table's feed, and reads its initial rows from the snapshot at which it joined
//! (`StatementTable::subscribe`). Writers find it by its row rules, or by an equality of its `WHERE`. Its task
//! evaluates the query for both versions of each document.

mod changes;
mod error;
mod read;
mod sample;
mod tables;
mod write;

pub use changes::{ColumnBound, RowDecoder, TableChanges};
pub use error::access_error;
pub use sample::{Coverage, Misfit, sample, update_census};
pub use tables::{SystemRows, Tables};
pub use write::{PreparedWrite, Visibility, Written, insert_rows};
