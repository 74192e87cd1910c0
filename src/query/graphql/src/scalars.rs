//! Converting values between their forms in GraphQL and in documents.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, SecondsFormat};
use photondb_catalog::graphql::ExposedField;
use photondb_datum::{Datum, DatumRef, PseudoType, json, pseudo};
use photondb_table::{ColumnType, Decimal, ScalarType as S};

use crate::arguments::items;
use crate::error::{Error, Result};

/// From this magnitude on, a number of JSON may be another integer than the client has meant.
const INEXACT_INTEGER_MIN: f64 = (1u64 << 53) as f64;

/// Whether ReQL orders the values of a field by their meaning.
pub(crate) fn is_ordered(field: &ExposedField) -> bool {
    !field.column_type.is_array && field.column_type.scalar != S::Interval
}

/// Whether an index can have every value of a field's type.
pub(crate) fn is_indexable(field: &ExposedField) -> bool {
    !field.column_type.is_array && !matches!(field.column_type.scalar, S::Json | S::Jsonb | S::File)
}

/// Whether a field has decimals that are stored as strings, which no index orders.
pub(crate) fn has_long_decimals(field: &ExposedField) -> bool {
    field.is_declared
        && field.column_type.scalar != S::BigInt
        && field.column_type.stores_numbers_as_strings()
}

/// A value for a write. A declared column rounds its decimals by itself.
pub(crate) fn to_written(field: &ExposedField, value: &Datum) -> Result<Datum> {
    let written = convert(field, value, field.is_declared)?;
    check_order(field, &written)?;
    Ok(written)
}

/// Refuses a converted value that would be out of order. A long integer is stored as a string, which follows all numbers
/// unless its column is declared.
pub(crate) fn check_order(field: &ExposedField, value: &Datum) -> Result<()> {
    let is_long_negative = value.as_str().is_some_and(|digits| digits.starts_with('-'));
    if field.column_type.scalar == S::BigInt && !field.is_declared && is_long_negative {
        return Err(Error::Invalid(format!(
            "`{}` cannot order integers below -{INEXACT_INTEGER_MIN}. Declare its column as `bigint`.",
            field.name
        )));
    }
    Ok(())
}

/// A value that is compared with those of a field. It is not rounded to fit the column.
pub(crate) fn to_operand(field: &ExposedField, value: &Datum) -> Result<Datum> {
    convert(field, value, has_long_decimals(field))
}

fn convert(field: &ExposedField, value: &Datum, keeps_decimals: bool) -> Result<Datum> {
    let element = |value: &Datum| {
        convert_scalar(field, value, keeps_decimals).map_err(|expected| {
            Error::Invalid(format!(
                "`{}` takes {expected}, but found {}.",
                field.name,
                value.print_truncated()
            ))
        })
    };
    if !field.column_type.is_array || value.is_null() {
        return element(value);
    }
    Ok(Datum::from(items(value).iter().map(element).collect::<Result<Vec<_>>>()?))
}

/// The error says what is expected.
fn convert_scalar(
    field: &ExposedField,
    value: &Datum,
    keeps_decimals: bool,
) -> std::result::Result<Datum, String> {
    let stored = |scalar| ColumnType { scalar, is_array: false }.stored_form(value);
    match (field.column_type.scalar, value) {
        (_, Datum::Null) => Ok(Datum::Null),
        (S::BigInt | S::Numeric { .. } | S::UnconstrainedNumeric, Datum::Number(number))
            if number.abs() >= INEXACT_INTEGER_MIN =>
        {
            Err("so long a number only as a string".to_owned())
        }
        (S::Numeric { .. } | S::UnconstrainedNumeric, _) => {
            let exact = Decimal::from_value(value.view()).ok_or("a decimal number")?;
            let Some(text) = value.as_str().filter(|_| !keeps_decimals) else { return Ok(value.clone()) };
            let is_exact = |it: &Datum| {
                Decimal::from_value(it.view()).is_some_and(|it| it.order_key() == exact.order_key())
            };
            let number = text.parse().ok().and_then(|number| Datum::number(number).ok());
            Ok(number.filter(is_exact).ok_or("a number with at most 15 digits")?)
        }
        (S::Bytea, _) => {
            let bytes =
                value.as_str().and_then(|text| STANDARD.decode(text).ok()).ok_or("a string in Base64")?;
            Ok(Datum::Binary(bytes.into()))
        }
        (S::TimestampTz, _) if !field.is_declared => {
            let time = value.as_str().and_then(|text| pseudo::parse_iso8601(text, None).ok());
            Ok(time.ok_or("a time with a zone, such as \"2030-01-31T12:00:00Z\"")?)
        }
        (S::Date, _) => stored(S::Date).or_else(|_| stored(S::Timestamp)),
        (scalar @ (S::SmallInt | S::Real | S::VarChar(_) | S::Char(_)), _) => {
            Ok(stored(scalar).unwrap_or_else(|_| value.clone()))
        }
        (scalar, _) => stored(scalar),
    }
}

/// Appends a value as JSON. `None` if it has another type, and then a part of it may be written.
pub(crate) fn write(column_type: ColumnType, value: DatumRef<'_>, out: &mut Vec<u8>) -> Option<()> {
    if !column_type.is_array || value.is_null() {
        return write_scalar(column_type.scalar, value, out);
    }
    out.push(b'[');
    for (position, item) in value.as_array()?.iter().enumerate() {
        if position > 0 {
            out.push(b',');
        }
        write_scalar(column_type.scalar, item, out)?;
    }
    out.push(b']');
    Some(())
}

fn write_scalar(scalar: S, value: DatumRef<'_>, out: &mut Vec<u8>) -> Option<()> {
    let text = match (scalar, value) {
        (_, DatumRef::Null)
        | (S::Json | S::Jsonb | S::File, _)
        | (S::Boolean, DatumRef::Bool(_))
        | (S::Real | S::Double, DatumRef::Number(_))
        | (S::TsVector | S::TsQuery | S::RegConfig, DatumRef::String(_))
        | (S::Text | S::VarChar(_) | S::Char(_) | S::Time | S::Interval | S::Uuid, DatumRef::String(_)) => {
            return json::write_ref(value, out).ok();
        }
        (S::SmallInt | S::Integer, DatumRef::Number(number)) if f64::from(number as i32) == number => {
            return json::write_ref(value, out).ok();
        }
        (S::BigInt, DatumRef::Number(number)) if number.fract() == 0.0 => number.to_string(),
        (S::BigInt, _) => value.as_str()?.parse::<i64>().ok()?.to_string(),
        (S::Numeric { scale, .. }, DatumRef::Number(number)) => format!("{number:.*}", scale as usize),
        (S::Numeric { .. }, _) => value.as_str()?.to_owned(),
        (S::UnconstrainedNumeric, DatumRef::Number(number)) => number.to_string(),
        (S::UnconstrainedNumeric, _) => {
            let text = value.as_str().filter(|text| Decimal::parse(text).is_some())?;
            let is_padded = text.contains('.') && !text.contains(['e', 'E']);
            if is_padded { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
        }
        (S::Bytea, DatumRef::Binary(bytes)) => STANDARD.encode(bytes),
        (S::Date | S::Timestamp | S::TimestampTz, DatumRef::Object(time))
            if time.pseudo_type() == Some(PseudoType::Time) =>
        {
            let microseconds = pseudo::epoch_microseconds(time.get("epoch_time")?.as_number()?)?;
            DateTime::from_timestamp_micros(microseconds)?.to_rfc3339_opts(SecondsFormat::AutoSi, true)
        }
        _ => return None,
    };
    json::write_string(&text, out);
    Some(())
}
