//! Reads values from their text.

use std::num::IntErrorKind;

use super::composite::parse_array;
use crate::budget::collect;
use crate::cast::apply_modifier;
use crate::{
    CastContext, Environment, Error, Interval, Json, Kind, Numeric, Result, SqlState, Type, Value,
    check_integer, datetime, json, vector,
};

/// Longer values of the type `name` are cut.
const MAX_NAME_BYTES: usize = 63;

/// Parses a value, and applies the type's modifier as an assignment does.
pub fn parse_text(text: &str, target: Type, environment: &dyn Environment) -> Result<Value> {
    apply_modifier(parse_unmodified(text, target, environment)?, target, CastContext::Assignment)
}

pub(crate) fn parse_unmodified(text: &str, target: Type, environment: &dyn Environment) -> Result<Value> {
    let element = |text: &str| parse_unmodified(text, target.element(), environment);
    let kind = target.kind;
    Ok(match kind {
        _ if target.is_array => parse_array(text, &element)?,
        Kind::Int2 | Kind::Int4 | Kind::Int8 | Kind::Oid => Value::Int(parse_integer(text, kind)?),
        _ if text.contains('\0') => {
            return Err(Error::new(
                SqlState::CHARACTER_NOT_IN_REPERTOIRE,
                "text cannot contain the byte 0x00",
            ));
        }
        // The binder checks labels and paths.
        Kind::Unknown | Kind::Text | Kind::Varchar | Kind::Enum | Kind::Jsonpath => Value::text(text),
        Kind::Bpchar => Value::text(text.trim_end_matches(' ')),
        Kind::Name => Value::text(&text[..text.floor_char_boundary(MAX_NAME_BYTES)]),
        Kind::Char => Value::text(&text[..text.ceil_char_boundary(1)]),
        Kind::Void => Value::text(""),
        Kind::Bool => Value::Bool(parse_bool(text).ok_or_else(|| Error::invalid_input(kind, text))?),
        Kind::Float4 | Kind::Float8 => Value::Float(parse_float(text, kind)?),
        Kind::Numeric => Value::Numeric(Numeric::parse(text)?),
        Kind::Bytea => Value::Bytes(parse_bytes(text)?.into()),
        Kind::Date => Value::Date(datetime::parse_date(text, environment)?),
        Kind::Time => Value::Time(datetime::parse_time(text, environment)?),
        Kind::Timestamp | Kind::Timestamptz => {
            Value::Timestamp(datetime::parse_timestamp(text, kind, environment)?)
        }
        Kind::Interval => Value::Interval(Interval::parse(text)?),
        Kind::Uuid => Value::Uuid(parse_uuid(text).ok_or_else(|| Error::invalid_input(kind, text))?),
        Kind::Json => json::validate(text).map(|()| Value::text(text))?,
        Kind::Jsonb => Value::Jsonb(Json::parse(text)?),
        Kind::Vector => vector::parse(text)?,
        Kind::Tsvector | Kind::Tsquery | Kind::Regconfig => crate::search::parse(text, kind)?,
        Kind::Record => return Err(Error::unsupported("input of anonymous composite types")),
        Kind::Int2Vector | Kind::OidVector => {
            Value::Array(collect(text.split_ascii_whitespace().map(element), Value::size_bytes)?)
        }
        Kind::Regclass | Kind::Regtype | Kind::Regproc | Kind::Regprocedure | Kind::Regnamespace => {
            match text.parse::<u32>() {
                Ok(oid) => oid.into(),
                Err(_) if text == "-" => Value::Int(0),
                Err(_) => {
                    environment.system_function(&format!("{}in", target.internal_name()), &[text.into()])?
                }
            }
        }
    })
}

/// Parses `true`, `yes`, `on`, `1` and their opposites, in any case and shortened as far as they stay unique.
pub fn parse_bool(text: &str) -> Option<bool> {
    let text = text.trim_ascii();
    let begins = |word: &&str| word.get(..text.len()).is_some_and(|start| start.eq_ignore_ascii_case(text));
    let is_true = ["true", "yes", "on", "1"].iter().any(begins);
    let is_false = ["false", "no", "off", "0"].iter().any(begins);
    (is_true != is_false).then_some(is_true)
}

fn parse_integer(text: &str, kind: Kind) -> Result<i64> {
    match text.trim_ascii().parse::<i64>() {
        Ok(integer @ -0x8000_0000..0) if kind == Kind::Oid => Ok((integer as u32).into()),
        Ok(integer) => check_integer(integer, kind).map_err(|_| out_of_range(text, kind)),
        Err(error) if matches!(error.kind(), IntErrorKind::PosOverflow | IntErrorKind::NegOverflow) => {
            Err(out_of_range(text, kind))
        }
        Err(_) => Err(Error::invalid_input(kind, text)),
    }
}

pub(crate) fn parse_float(text: &str, kind: Kind) -> Result<f64> {
    let trimmed = text.trim_ascii();
    let parsed = if kind == Kind::Float4 { trimmed.parse::<f32>().map(f64::from) } else { trimmed.parse() };
    let number = parsed.map_err(|_| Error::invalid_input(kind, text))?;
    let mut mantissa = trimmed.bytes().take_while(|byte| !matches!(byte, b'e' | b'E'));
    if (number == 0.0 || number.is_infinite()) && mantissa.any(|byte| matches!(byte, b'1'..=b'9')) {
        return Err(out_of_range(text, kind));
    }
    Ok(number)
}

fn out_of_range(text: &str, kind: Kind) -> Error {
    Error::new(
        SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
        format!("value \"{text:.200}\" is out of range for type {kind}"),
    )
}

fn parse_bytes(text: &str) -> Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len() / 2);
    if let Some(digits) = text.strip_prefix("\\x") {
        for pair in digits.split_ascii_whitespace().flat_map(|word| word.as_bytes().chunks(2)) {
            let digit = |index| pair.get(index).and_then(|digit: &u8| char::from(*digit).to_digit(16));
            let (high, low) =
                digit(0).zip(digit(1)).ok_or_else(|| Error::invalid_parameter("invalid hexadecimal data"))?;
            bytes.push((high << 4 | low) as u8);
        }
        return Ok(bytes);
    }
    let mut rest = text.as_bytes();
    loop {
        let (byte, length) = match *rest {
            [] => return Ok(bytes),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', ..] => {
                ((high & 7) << 6 | (middle & 7) << 3 | low & 7, 4)
            }
            [b'\\', ..] => return Err(Error::invalid_input(Kind::Bytea, text)),
            [byte, ..] => (byte, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

/// Accepts braces, and a hyphen after any group of four digits.
fn parse_uuid(text: &str) -> Option<[u8; 16]> {
    let inner = text.strip_prefix('{').map_or(Some(text), |rest| rest.strip_suffix('}'))?;
    let is_grouped = inner.split('-').all(|group| !group.is_empty() && group.len() % 4 == 0);
    uuid::Uuid::try_parse(&inner.replace('-', "")).ok().filter(|_| is_grouped).map(uuid::Uuid::into_bytes)
}
