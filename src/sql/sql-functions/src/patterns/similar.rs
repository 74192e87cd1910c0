//! Rewrites patterns of `SIMILAR TO` as regular expressions.

use photondb_sql_value::{Error, Result, SqlState};

use super::escape_character;

/// The part between two escaped double quotes becomes the only group, and starts as early as it can.
pub(super) fn to_regular_expression(pattern: &str, escape: &str) -> Result<String> {
    let escape = escape_character(escape)?;
    let too_many = || {
        Error::new(
            SqlState::INVALID_USE_OF_ESCAPE_CHARACTER,
            "a pattern has at most two escaped double quotes",
        )
    };
    let mut separators = ["){1,1}?(", "){1,1}(?:"].into_iter();
    let mut result = String::from("^(?:");
    let mut open_brackets = 0_usize;
    let mut symbols = pattern.chars().peekable();
    while let Some(symbol) = symbols.next() {
        match symbol {
            _ if Some(symbol) == escape => match symbols.next() {
                Some('"') if open_brackets == 0 => result.push_str(separators.next().ok_or_else(too_many)?),
                Some(escaped) => result.extend(['\\', escaped]),
                None => {}
            },
            '\\' => result.push_str("\\\\"),
            '[' if open_brackets == 0 || symbols.peek() == Some(&':') => {
                open_brackets += 1;
                result.push('[');
                result.extend(symbols.next_if_eq(&'^'));
                result.extend(symbols.next_if_eq(&']'));
            }
            _ if open_brackets > 0 => {
                open_brackets -= usize::from(symbol == ']');
                result.push(symbol);
            }
            '%' => result.push_str(".*"),
            '_' => result.push('.'),
            '(' => result.push_str("(?:"),
            '.' | '^' | '$' => result.extend(['\\', symbol]),
            _ => result.push(symbol),
        }
    }
    Ok(result + ")$")
}
