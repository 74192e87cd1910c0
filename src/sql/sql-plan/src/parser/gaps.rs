//! Names the syntax of PostgreSQL that `sqlparser` cannot read, so that it is refused instead of called a mistake.

use photondb_sql_value::Error;
use sqlparser::tokenizer::Token;

use super::cursor::Cursor;

const PHRASES: [&str; 11] = [
    "BETWEEN SYMMETRIC",
    "EXCLUDE CURRENT ROW",
    "EXCLUDE GROUP",
    "EXCLUDE TIES",
    "EXCLUDE NO OTHERS",
    "GROUP BY DISTINCT",
    "ROWS FROM",
    "SEARCH BREADTH FIRST",
    "SEARCH DEPTH FIRST",
    "VARIADIC",
    "WHERE CURRENT OF",
];

/// Looks for such syntax in a statement that could not be parsed.
pub(super) fn find(mut cursor: Cursor<'_>) -> Option<Error> {
    loop {
        if let Some(error) = at_start(cursor) {
            return Some(error);
        }
        cursor.rest.split_off_first()?;
    }
}

fn at_start(mut cursor: Cursor<'_>) -> Option<Error> {
    if let Some(phrase) = cursor.one_of(&PHRASES) {
        return Some(Error::unsupported(phrase));
    }
    if !cursor.words("cycle") {
        return None;
    }
    while matches!(cursor.peek(), Token::Word(_)) && cursor.name().is_ok() && cursor.symbol(&Token::Comma) {}
    cursor.words("set").then(|| Error::unsupported("CYCLE"))
}
