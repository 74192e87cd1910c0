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

/// Whether a text matches an expression with the flags of XQuery, as `like_regex` tests it.
pub(crate) fn matches_with_flags(text: &str, pattern: &str, letters: &str) -> Result<bool> {
    let mut flags = translation::Flags::default();
    flags.set(match (letters.contains('s'), letters.contains('m')) {
        (true, true) => 'w',
        (true, false) => 's',
        (false, true) => 'n',
        (false, false) => 'p',
    })?;
    letters.chars().filter(|letter| matches!(letter, 'i' | 'q')).try_for_each(|letter| flags.set(letter))?;
    matcher::Matcher::cached(pattern, flags)?.is_match(text)
}
