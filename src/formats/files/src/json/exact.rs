//! Rewriting JSON text so that parsing it keeps the digits that a double or a time of ReQL would lose.

use std::borrow::Cow;
use std::ops::Range;

use memchr::memmem;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::keeping_microseconds;
use photondb_table::{ColumnType, ScalarType};

use super::lexer::{Lexeme, Lexer};
use super::tidy::NON_FINITE;
use crate::declared::{DeclaredColumn, DeclaredColumns};
use crate::exact::exact_number;

/// The field of a time that has its seconds.
const EPOCH_TIME: &[u8] = b"epoch_time";
/// The field that marks the times, binary data and geometries of ReQL.
pub(super) const PSEUDO_TYPE: &[u8] = b"$reql_type$";

/// The fields of a document, or of the documents in an array: the name with its quotes, and where the value is.
pub(super) fn fields(text: &[u8]) -> impl Iterator<Item = (&[u8], Range<usize>)> {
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
    replace_words(text, |word| as_number(word).is_some_and(&mut is_quoted).then(|| in_quotes(word)))
}

/// Replaces words of a JSON text: its numbers, `true` and whatever else is neither a string nor punctuation.
pub(super) fn replace_words(text: &[u8], mut replace: impl FnMut(&[u8]) -> Option<Vec<u8>>) -> Vec<u8> {
    let mut replaced = Vec::with_capacity(text.len() + 1);
    let mut lexer = Lexer::default();
    let mut word_start = 0;
    // The blank ends a text that is only a number.
    for byte in text.iter().chain(b" ") {
        let is_word = lexer.push(*byte) == Lexeme::Plain && !b",:[]{}".contains(byte);
        if !is_word {
            if let Some(replacement) = replace(&replaced[word_start..]) {
                replaced.truncate(word_start);
                replaced.extend(replacement);
            }
            word_start = replaced.len() + 1;
        }
        replaced.push(*byte);
    }
    replaced.pop();
    replaced
}

pub(super) fn in_quotes(word: &[u8]) -> Vec<u8> {
    [b"\"", word, b"\""].concat()
}

pub(super) fn as_number(word: &[u8]) -> Option<&str> {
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

/// The same for a file, in which names may have another case, numbers may be meant as text, and `NaN` may occur.
pub(super) fn with_exact_values_of_file<'a>(text: &'a [u8], columns: &DeclaredColumns) -> Cow<'a, [u8]> {
    rewrite(text, |name, value| {
        let column = columns.for_field(name, |other| has_field(text, other))?;
        if column.has_texts() {
            quoted(value, |_| true)
        } else if column.keeps_digits() && !value.contains(&b'{') {
            with_written_decimals(value)
        } else if column.is_enforced && column.has_json() {
            with_long_numbers(value)
        } else if column.is_enforced && column.has_floats() {
            with_quoted_non_finite(value)
        } else {
            exact_value(column, value)
        }
    })
}

/// A number or an array with strings that have all digits, including trailing zeros. `None` if there is no number.
fn with_written_decimals(value: &[u8]) -> Option<Vec<u8>> {
    let scalar = ScalarType::UnconstrainedNumeric;
    let decimal = DeclaredColumn::new("", ColumnType { scalar, is_array: false });
    let replaced = replace_words(value, |word| {
        let written = decimal.parse(as_number(word)?).ok()?;
        Some(in_quotes(written.as_str()?.as_bytes()))
    });
    (replaced != value).then_some(replaced)
}

/// A JSON value whose numbers that no double holds have the form in which SQL stores them. `None` if there is none.
pub(super) fn with_long_numbers(value: &[u8]) -> Option<Vec<u8>> {
    // The fields of a time or a point must stay numbers.
    if !may_lose_digits(value) || memmem::find(value, PSEUDO_TYPE).is_some() {
        return None;
    }

    let jsonb = DeclaredColumn::new("", ColumnType { scalar: ScalarType::Jsonb, is_array: false });
    let replaced = replace_words(value, |word| {
        let stored = jsonb.parse(as_number(word)?).ok().filter(|stored| stored.as_number().is_none())?;
        json::to_string(&stored).ok().map(String::into_bytes)
    });
    (replaced != value).then_some(replaced)
}

/// A number or an array with `NaN` and the infinities as strings, which their column accepts. `None` if there is none.
fn with_quoted_non_finite(value: &[u8]) -> Option<Vec<u8>> {
    if value.contains(&b'{') {
        let wrapper = json::parse(value, ParseLimits::default()).ok()?;
        let number = wrapper.get("$numberDouble")?;
        let word = number.as_str()?.as_bytes();
        return NON_FINITE.contains(&word).then(|| in_quotes(word));
    }

    let replaced = replace_words(value, |word| NON_FINITE.contains(&word).then(|| in_quotes(word)));
    (replaced != value).then_some(replaced)
}

/// Replaces the values of fields, except strings.
pub(super) fn rewrite(text: &[u8], mut replace: impl FnMut(&str, &[u8]) -> Option<Vec<u8>>) -> Cow<'_, [u8]> {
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
