//! Names the syntax of PostgreSQL that `sqlparser` cannot read, so that it is refused instead of called a mistake.

use photondb_sql_value::Error;
use sqlparser::tokenizer::Token;

use super::cursor::Cursor;

const PHRASES: [&str; 10] = [
    "BETWEEN SYMMETRIC",
    "EXCLUDE CURRENT ROW",
    "EXCLUDE GROUP",
    "EXCLUDE TIES",
    "EXCLUDE NO OTHERS",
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
    let keyword = cursor.one_of(&["set", "cycle", "on conflict"])?;
    let is_listed = cursor.symbol(&Token::LParen);
    while matches!(cursor.peek(), Token::Word(_)) && cursor.name().is_ok() && cursor.symbol(&Token::Comma) {}
    match keyword {
        "set" if cursor.symbol(&Token::LBracket) => Some(
            Error::unsupported("assigning to a subscript")
                .with_hint("Assign the result of array_set(array, position, value), or of jsonb_set."),
        ),
        "cycle" if cursor.words("set") => Some(Error::unsupported("CYCLE")),
        "on conflict" if is_listed && cursor.symbol(&Token::LParen) => Some(
            Error::unsupported("an expression in ON CONFLICT")
                .with_hint("Name its index after ON CONFLICT ON CONSTRAINT."),
        ),
        _ => None,
    }
}
