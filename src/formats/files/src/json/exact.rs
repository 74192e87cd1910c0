//! Rewriting JSON text so that parsing it keeps the digits that a double or a time of ReQL would lose.

use std::borrow::Cow;
use std::ops::Range;

use memchr::memmem;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::keeping_microseconds;
use photondb_table::ScalarType;

use super::lexer::{Lexeme, Lexer};
use crate::declared::{DeclaredColumn, DeclaredColumns};
use crate::exact::exact_number;

/// The field of a time that has its seconds.
const EPOCH_TIME: &[u8] = b"epoch_time";

/// The fields of a document, or of the documents in an array: the name with its quotes, and where the value is.
fn fields(text: &[u8]) -> impl Iterator<Item = (&[u8], Range<usize>)> {
    let mut lexer = Lexer::default();
    let mut depth = 0_usize;
    let mut field_depth = 1;
    let mut name = 0..0;
    let mut value_start = None;
    text.iter().enumerate().filter_map(move |(at, byte)| {
        match (lexer.push(*byte), byte) {
            (Lexeme::StringStart, _) if value_start.is_none() => name = at..at,
            (Lexeme::String, _) if value_start.is_none() => name.end = at + 1,
            (Lexeme::Plain, b'{' | b'[') => {
                if depth == 0 && *byte == b'[' {
                    field_depth = 2;
                }
                depth += 1;
            }
            (Lexeme::Plain, b':') if depth == field_depth && value_start.is_none() => {
                value_start = Some(at + 1)
            }
            (Lexeme::Plain, b',' | b'}' | b']') => {
                let start = value_start.take_if(|_| depth == field_depth);
                depth = depth.saturating_sub(usize::from(*byte != b','));
                return Some((&text[name.clone()], start?..at));
            }
            _ => {}
        }
        None
    })
}

/// Whether a document has a field at its top. The name must not need escapes.
pub fn has_field(text: &[u8], name: &str) -> bool {
    fields(text).any(|(found, _)| found.get(1..found.len().saturating_sub(1)) == Some(name.as_bytes()))
}

/// Puts quotes around the numbers of a JSON text that `is_quoted` accepts.
pub fn quote_numbers(text: &[u8], mut is_quoted: impl FnMut(&str) -> bool) -> Vec<u8> {
    let mut quoted = Vec::with_capacity(text.len() + 1);
    let mut lexer = Lexer::default();
    let mut word_start = 0;
    // The blank ends a text that is only a number.
    for byte in text.iter().chain(b" ") {
        let is_word = lexer.push(*byte) == Lexeme::Plain && !b",:[]{}".contains(byte);
        if !is_word {
            if as_number(&quoted[word_start..]).is_some_and(&mut is_quoted) {
                quoted.insert(word_start, b'"');
                quoted.push(b'"');
            }
            word_start = quoted.len() + 1;
        }
        quoted.push(*byte);
    }
    quoted.pop();
    quoted
}

fn as_number(word: &[u8]) -> Option<&str> {
    let begins_with_digit = word.strip_prefix(b"-").unwrap_or(word).first()?.is_ascii_digit();
    str::from_utf8(word).ok().filter(|word| begins_with_digit && word.parse::<f64>().is_ok())
}

/// Whether [`with_exact_values`] may change a text for any columns. It is quicker than reading them.
pub fn may_lose_digits(text: &[u8]) -> bool {
    let is_digit = |byte: &u8| byte.is_ascii_digit() || *byte == b'.';
    memmem::find(text, EPOCH_TIME).is_some()
        || text.split(|byte| !is_digit(byte)).any(|digits| digits.len() > f64::DIGITS as usize)
}

/// Rewrites a document, or an array of them, so that the values of declared columns keep all digits: long numbers
/// and times with microseconds become the strings that their columns accept. Nothing else changes.
pub fn with_exact_values<'a>(text: &'a [u8], columns: &DeclaredColumns) -> Cow<'a, [u8]> {
    rewrite(text, |name, value| exact_value(columns.get(name)?, value))
}

/// The same for a file, in which names may have another case, and numbers may be meant as text.
pub(super) fn with_exact_values_of_file<'a>(text: &'a [u8], columns: &DeclaredColumns) -> Cow<'a, [u8]> {
    rewrite(text, |name, value| {
        let column = columns.for_field(name, |other| has_field(text, other))?;
        if column.has_texts() { quoted(value, |_| true) } else { exact_value(column, value) }
    })
}

/// Refuses a document of a file if SQL would refuse one of its JSON columns for the digits of a number.
pub(super) fn check_json_columns(text: &[u8], columns: &DeclaredColumns) -> Result<(), String> {
    for (name, range) in fields(text).filter(|(_, range)| may_lose_digits(&text[range.clone()])) {
        let name = json::parse(name, ParseLimits::default()).ok();
        let column = name.and_then(|name| columns.for_field(name.as_str()?, |other| has_field(text, other)));
        let Some(column) = column.filter(|column| column.has_json()) else { continue };
        let mut rounded = None;
        quote_numbers(&text[range], |number| {
            if rounded.is_none() && may_lose_digits(number.as_bytes()) && !column.column_type.is_array {
                rounded = column.parse(number).err();
            }
            false
        });
        if let Some(message) = rounded {
            return Err(format!("`{}`: {message}", column.name));
        }
    }
    Ok(())
}

fn rewrite(text: &[u8], replace: impl Fn(&str, &[u8]) -> Option<Vec<u8>>) -> Cow<'_, [u8]> {
    let mut out = Vec::new();
    let mut copied = 0;
    for (name, range) in fields(text) {
        let value = &text[range.clone()];
        if value.trim_ascii_start().starts_with(b"\"") {
            continue;
        }
        let name = json::parse(name, ParseLimits::default()).ok();
        if let Some(replacement) = name.and_then(|name| replace(name.as_str()?, value)) {
            out.extend_from_slice(&text[copied..range.start]);
            out.extend_from_slice(&replacement);
            copied = range.end;
        }
    }
    if copied == 0 {
        return text.into();
    }
    out.extend_from_slice(&text[copied..]);
    out.into()
}

fn exact_value(column: &DeclaredColumn, value: &[u8]) -> Option<Vec<u8>> {
    if column.has_decimals() || column.column_type.scalar == ScalarType::BigInt {
        return quoted(value, |number| exact_number(number).is_none());
    }
    if !column.has_timestamps() || memmem::find(value, EPOCH_TIME).is_none() {
        return None;
    }
    let times = keeping_microseconds(|| json::parse(value, ParseLimits::default())).ok()?;
    json::to_string(&column.for_sending(&times)).ok().map(String::into_bytes)
}

/// A number or an array with quotes around the chosen numbers. `None` if there is none.
fn quoted(value: &[u8], is_quoted: impl FnMut(&str) -> bool) -> Option<Vec<u8>> {
    if value.contains(&b'{') {
        return None;
    }
    Some(quote_numbers(value, is_quoted)).filter(|quoted| quoted.len() > value.len())
}
