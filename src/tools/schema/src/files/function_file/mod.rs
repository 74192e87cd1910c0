//! A stored function as a file of SQL. It has all overloads of one name, with their owners, grants and comments.

#[cfg(feature = "sql")]
mod reader;
#[cfg(feature = "sql")]
mod writer;

#[cfg(feature = "sql")]
pub(super) use self::{reader::read, writer::write};
#[cfg(not(feature = "sql"))]
use super::{document::Document, type_names::Types};
#[cfg(not(feature = "sql"))]
use crate::error::Mistake;

/// Begins the line with the schedule, whose last word is the time zone.
pub(super) const SCHEDULE_COMMENT: &str = "-- schedule:";

#[cfg(not(feature = "sql"))]
pub(super) fn read(path: &str, _text: &str, _types: &Types) -> Result<(String, Document), Mistake> {
    Err(Mistake::new(path, 1, "This program was built without SQL, so it cannot read a function."))
}

/// Without a parser, a function stays in TOML.
#[cfg(not(feature = "sql"))]
pub(super) fn write(_name: &str, _functions: &photondb_datum::Datum, _types: &Types) -> Option<String> {
    None
}
