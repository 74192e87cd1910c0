//! `LIKE`, `SIMILAR TO` and regular expressions.

pub(crate) mod like;
mod matcher;
pub(crate) mod regexp;
mod similar;
mod translation;

use photondb_sql_value::{Error, Result, SqlState};

/// The character of an `ESCAPE` clause, which may be empty.
fn escape_character(text: &str) -> Result<Option<char>> {
    match text.chars().nth(1) {
        None => Ok(text.chars().next()),
        Some(_) => {
            Err(Error::new(SqlState::INVALID_ESCAPE_SEQUENCE, "an escape string has at most one character"))
        }
    }
}
