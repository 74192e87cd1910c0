//! Types: `typeOf` and `coerceTo`.

use photondb_datum::{Datum, Text, json};
use photondb_reql::ErrorKind;

use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::is_true;
use crate::memory::{Purpose, Reservation};
use crate::sequence::Sequence;
use crate::terms::object::{Fields, object_of};
use crate::value::{Kind, Value, text, wrong_type};

pub(crate) fn type_of(call: &Invocation<'_>) -> Result<Value> {
    let name = call.value(0)?.type_name();
    call.answer(Datum::String(Text::from(name)))
}

/// The valid arguments of `coerceTo`: kinds of values, and types of data.
const KINDS: [&str; 9] = [
    "DB",
    "TABLE",
    "TABLE_SLICE",
    "SELECTION<STREAM>",
    "SELECTION<OBJECT>",
    "STREAM",
    "DATUM",
    "FUNCTION",
    "GROUPED_DATA",
];
const DATA_TYPES: [&str; 10] =
    ["SELECTION<ARRAY>", "NULL", "BINARY", "BOOL", "NUMBER", "STRING", "ARRAY", "OBJECT", "MINVAL", "MAXVAL"];

/// The kinds of a value, most specific first. For example, a table is also a sequence.
fn kinds(value: &Kind) -> &'static [&'static str] {
    match value {
        Kind::Database(_) => &["DB"],
        Kind::Table(_) => &["TABLE", "TABLE_SLICE", "SELECTION<STREAM>", "STREAM"],
        Kind::TableSlice(_) => &["TABLE_SLICE", "SELECTION<STREAM>", "STREAM"],
        Kind::Selection(..) | Kind::SelectionArray(..) => &["SELECTION<STREAM>", "STREAM"],
        Kind::Sequence(_) => &["STREAM"],
        Kind::Row(_) => &["SELECTION<OBJECT>", "DATUM"],
        Kind::Datum(_) => &["DATUM", "STREAM"],
        Kind::Function(_) => &["FUNCTION"],
        Kind::Grouped(_) => &["GROUPED_DATA"],
    }
}

/// The name of a data type in `coerceTo`. Pseudo-types count as objects.
fn data_type(datum: &Datum) -> &'static str {
    match datum {
        Datum::Object(_) => "OBJECT",
        Datum::Binary(_) => "BINARY",
        other => other.type_name(),
    }
}

pub(crate) fn coerce_to(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let wanted = call.value(1)?.into_text()?.to_ascii_uppercase();
    if !KINDS.contains(&wanted.as_str()) && !DATA_TYPES.contains(&wanted.as_str()) {
        return match crate::typed::Conversion::from_name(&wanted) {
            Some(conversion) => call.answer(conversion.apply(value.into_datum()?)?),
            None => Err(EvalError::logic(format!("Unknown Type: {wanted}"))),
        };
    }
    let kinds = kinds(&value.kind);
    if kinds.contains(&wanted.as_str()) {
        return Ok(value);
    }
    // The same type: the value stays as it is, also if it is a selection.
    if value.as_datum().is_some_and(|datum| data_type(datum) == wanted) {
        return Ok(value);
    }
    let site = value.site;
    let datum = match value.kind {
        Kind::Datum(datum) => datum,
        Kind::Row(row) => row.datum,
        _ if wanted == "BOOL" => return call.answer(Datum::Bool(true)),
        kind if kinds.contains(&"STREAM") && matches!(wanted.as_str(), "ARRAY" | "DATUM" | "OBJECT") => {
            let sequence = Sequence::from_value(Value::new(kind, site))?;
            if wanted == "OBJECT" && !sequence.is_grouped() {
                return object_of_stream(call, sequence);
            }
            let site = sequence.site;
            let rows = sequence.collect(call.env)?;
            if wanted == "OBJECT" {
                return call.answer(object_of_pairs(rows.iter())?);
            }
            // Errors about its type refer to the original sequence.
            return Ok(Value { site, ..call.answer(Datum::Array(rows))? });
        }
        _ => {
            let from = kinds.first().copied().unwrap_or_default();
            return Err(EvalError::logic(format!("Cannot coerce {from} to {wanted}.")).at(site));
        }
    };
    let from = data_type(&datum);
    match convert(call, &datum, &wanted)? {
        Some(converted) => call.answer_new(converted),
        None => {
            let kind = if datum.is_null() { ErrorKind::NonExistence } else { ErrorKind::QueryLogic };
            Err(EvalError::new(kind, format!("Cannot coerce {from} to {wanted}.")).at(site))
        }
    }
}

/// Converts data to another type. Returns `None` if there is no such conversion.
fn convert(call: &Invocation<'_>, datum: &Datum, wanted: &str) -> Result<Option<Datum>> {
    Ok(Some(match (datum, wanted) {
        (datum, "BOOL") => Datum::Bool(is_true(datum)),
        (Datum::String(text), "NUMBER") => parse_number(text)?,
        (Datum::String(text), "BINARY") => Datum::Binary(text.clone().into_bytes()),
        (Datum::Binary(bytes), "STRING") => match std::str::from_utf8(bytes) {
            Ok(text) => Datum::String(Text::from(text)),
            Err(error) => return Err(EvalError::logic(no_text(bytes, error.valid_up_to()))),
        },
        (datum, "STRING") => {
            call.env.check_value_bytes(datum.packed_bytes())?;
            let text = json::to_string(datum)?;
            call.env.check_value_bytes(text.len())?;
            Datum::from(text)
        }
        (Datum::Object(object), "ARRAY") => {
            let pairs = object.iter().map(|(name, value)| Datum::from(vec![Datum::String(name), value]));
            call.env.array(pairs.collect())?
        }
        (Datum::Array(items), "OBJECT") => object_of_pairs(items.iter())?,
        _ => return Ok(None),
    }))
}

/// Maximum number of invalid characters that an error shows.
const QUOTED_BYTES_MAX: usize = 20;

/// The error for bytes that are not UTF-8 from position `start` on.
fn no_text(bytes: &[u8], start: usize) -> String {
    let first = bytes.get(start).copied().unwrap_or_default();
    let length = match first {
        0xc0..=0xdf => 2,
        0xe0..=0xef => 3,
        0xf0..=0xf7 => 4,
        _ => 1,
    };
    let wrong = (start + 1..start + length).find(|at| bytes.get(*at).is_none_or(|byte| byte & 0xc0 != 0x80));
    let (position, reason) = match wrong {
        _ if length == 1 => (start, "Invalid initial byte seen"),
        Some(at) if at == bytes.len() => (at, "Expected continuation byte, saw end of string"),
        Some(at) => (at, "Expected continuation byte, saw something else"),
        None if first >= 0xf4 => (start + length - 1, "Non-Unicode character encoded (beyond U+10FFFF)"),
        None if first == 0xed => (start + length - 1, "Half of a surrogate pair encoded"),
        None => (start + length - 1, "Overlong encoding seen"),
    };
    let quoted = String::from_utf8_lossy(&bytes[..position.min(QUOTED_BYTES_MAX)]);
    format!("String `{quoted}` (truncated) is not a UTF-8 string; {reason} at position {position}.")
}

/// Parses numbers like `strtod` in C, including hexadecimal ones. Nothing may follow the number.
fn parse_number(text: &str) -> Result<Datum> {
    let trimmed = text.trim_start_matches([' ', '\t', '\n', '\r', '\u{b}', '\u{c}']);
    let (sign, digits) = match trimmed.strip_prefix('-') {
        Some(digits) => (-1.0, digits),
        None => (1.0, trimmed.strip_prefix('+').unwrap_or(trimmed)),
    };
    let number = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(digits) => hexadecimal(digits).map(|n| sign * n),
        None => trimmed.parse::<f64>().ok(),
    };
    match number {
        Some(n) => Ok(Datum::number(n)?),
        None => Err(EvalError::logic(format!("Could not coerce `{text}` to NUMBER."))),
    }
}

/// Parses `1f`, `a.8` or `1p-3`. The exponent has base two.
fn hexadecimal(digits: &str) -> Option<f64> {
    let (digits, exponent) = match digits.split_once(['p', 'P']) {
        Some((digits, exponent)) => (digits, exponent.parse().ok()?),
        None => (digits, 0),
    };
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let mut value = 0.0;
    for digit in whole.chars() {
        value = value * 16.0 + f64::from(digit.to_digit(16)?);
    }
    let mut weight = 1.0 / 16.0;
    for digit in fraction.chars() {
        value += f64::from(digit.to_digit(16)?) * weight;
        weight /= 16.0;
    }
    Some(value * 2f64.powi(exponent))
}

const COERCED_OBJECT: &str = "coerced object";

/// Creates an object from pairs of names and values.
fn object_of_pairs(pairs: impl Iterator<Item = Datum>) -> Result<Datum> {
    object_of(COERCED_OBJECT, pairs.map(field_of))
}

/// The same for a stream. It forms no array, so only the memory of the query limits its length.
fn object_of_stream(call: &Invocation<'_>, pairs: Sequence) -> Result<Value> {
    let mut fields = Fields::with_capacity(0);
    let mut held = Reservation::new(Purpose::Values);
    pairs.for_each(call.env, &mut |pair| {
        held.grow(&call.env.memory, size_of::<(Text, Datum)>() + pair.memory_bytes())?;
        let (name, value) = field_of(pair)?;
        fields.insert_new(COERCED_OBJECT, name, value)
    })?;

    drop(held);
    call.answer_new(fields.into_datum()?)
}

fn field_of(pair: Datum) -> Result<(Text, Datum)> {
    let Datum::Array(pair) = pair else { return Err(wrong_type("ARRAY", &pair)) };
    match (pair.get(0), pair.get(1), pair.len()) {
        (Some(name), Some(value), 2) => Ok((text(&name)?, value)),
        (.., size) => Err(EvalError::logic(format!("Expected array of size 2, but got size {size}."))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_parsed_like_strtod() {
        let cases = [
            ("1", Some(1.0)),
            (" \t-.5e1", Some(-5.0)),
            ("+0x1F", Some(31.0)),
            ("0x1.8p1", Some(3.0)),
            ("1 ", None),
            ("", None),
            ("1e", None),
            ("0x", None),
            ("\u{a0}1", None),
        ];
        for (text, number) in cases {
            assert_eq!(parse_number(text).ok(), number.map(Datum::Number), "{text}");
        }
        assert_eq!(parse_number("-inf").unwrap_err().message(), "Non-finite number: -inf");
    }

    #[test]
    fn invalid_utf8_is_explained() {
        let cases: [(&[u8], &str); 6] = [
            (
                b"ab\xff",
                "String `ab` (truncated) is not a UTF-8 string; Invalid initial byte seen at position 2.",
            ),
            (b"\xc3", "Expected continuation byte, saw end of string at position 1."),
            (b"\xe2\x82a", "Expected continuation byte, saw something else at position 2."),
            (b"\xc0\x80", "Overlong encoding seen at position 1."),
            (b"\xf4\x90\x80\x80", "Non-Unicode character encoded (beyond U+10FFFF) at position 3."),
            (b"\xed\xa0\x80", "Half of a surrogate pair encoded at position 2."),
        ];
        for (bytes, message) in cases {
            let start = std::str::from_utf8(bytes).unwrap_err().valid_up_to();
            assert!(no_text(bytes, start).ends_with(message), "{bytes:?}: {}", no_text(bytes, start));
        }
    }
}
