//! Converts values to the fields of documents.

use photondb_datum::pseudo::{REQL_TYPE, TIME_ZONE_UTC, exact_epoch_seconds};
use photondb_datum::{Datum, NonFinite, Text};

use super::json::{json_text_column, jsonb_column};
use super::{MAX_EXACT_INTEGER, MAX_NUMBER_PRECISION, PLAIN_SCALE_MIN};
use crate::budget::check_time;
use crate::datetime::{IsoDuration, TimeText, is_finite_date, is_finite_timestamp};
use crate::{Error, Kind, Result, SqlState, Type, Value};

/// The form in which a column of this type stores a value. Fails unless that keeps it, apart from the rounding that the type declares.
pub fn to_datum(value: &Value, column_type: Type) -> Result<Datum> {
    Ok(match value {
        Value::Null => Datum::Null,
        Value::Bool(flag) => Datum::Bool(*flag),
        Value::Int(integer) => big_integer(*integer),
        Value::Float(number) if let Some(special) = NonFinite::from_number(*number) => special.to_datum(),
        Value::Float(number) if column_type.kind == Kind::Float4 => single(*number as f32),
        Value::Float(number) => Datum::Number(*number),
        Value::Numeric(number) => {
            check_time(1)?;
            let Some((precision, scale)) = column_type.precision_and_scale() else {
                let scale = number.trim_scale().scale().max(PLAIN_SCALE_MIN);
                return Ok(number.round(scale as i32).to_string().into());
            };
            let rounded = number.with_precision(precision, scale)?;
            if precision > MAX_NUMBER_PRECISION {
                rounded.to_string().into()
            } else {
                Datum::Number(rounded.to_f64())
            }
        }
        Value::Text(text) if column_type.kind == Kind::Json => json_text_column(text)?,
        Value::Text(text) => Datum::string(&**text),
        Value::Bytes(bytes) => Datum::Binary(bytes.to_vec().into()),
        Value::Date(days) if is_finite_date(*days) => time(f64::from(*days) * 86_400.0),
        Value::Timestamp(micros) if is_finite_timestamp(*micros) => {
            time(exact_epoch_seconds(*micros).ok_or_else(|| {
                Error::new(SqlState::DATETIME_FIELD_OVERFLOW, "a timestamp has too many digits to be stored")
                    .with_hint(
                        "Before 1698 and after 2241, timestamps can have milliseconds, or end with .999999.",
                    )
            })?)
        }
        Value::Date(..0) | Value::Timestamp(..0) => NonFinite::NegativeInfinity.to_datum(),
        Value::Date(_) | Value::Timestamp(_) => NonFinite::Infinity.to_datum(),
        Value::Time(micros) => TimeText(*micros).to_string().into(),
        Value::Interval(interval) => IsoDuration(*interval).to_string().into(),
        Value::Uuid(bytes) => uuid::Uuid::from_bytes(*bytes).to_string().into(),
        Value::Jsonb(json) => jsonb_column(json)?,
        Value::Vector(numbers) => Datum::array(numbers.iter().copied().map(single)),
        Value::Array(_) if value.is_nested_array(column_type) => {
            return Err(Error::unsupported("storing an array of several dimensions"));
        }
        Value::Array(elements) => Datum::Array(
            elements.iter().map(|element| to_datum(element, column_type.element())).collect::<Result<_>>()?,
        ),
        Value::Record(_) => return Err(Error::unsupported("storing a record")),
    })
}

/// Whether a column of this type keeps the trailing zeros with which a decimal is written.
pub fn keeps_digits(column_type: Type) -> bool {
    column_type.kind == Kind::Numeric && column_type.precision_and_scale().is_none()
}

/// The spelling that a write gives to a declared column: the stored form, unless that would lose trailing zeros.
pub fn to_written(value: &Value, column_type: Type) -> Result<Datum> {
    match value {
        Value::Numeric(number) if keeps_digits(column_type) => {
            // Without the exponent, it would be the stored form, which means no zeros.
            let looks_stored =
                number.scale() == PLAIN_SCALE_MIN && number.trim_scale().scale() < PLAIN_SCALE_MIN;
            check_time(1)?;
            Ok(format!("{number}{}", if looks_stored { "e0" } else { "" }).into())
        }
        Value::Array(elements) if keeps_digits(column_type) && !value.is_nested_array(column_type) => {
            let elements = elements.iter().map(|element| to_written(element, column_type.element()));
            elements.collect::<Result<_>>().map(Datum::Array)
        }
        _ => to_datum(value, column_type),
    }
}

pub(super) fn big_integer(integer: i64) -> Datum {
    match integer.unsigned_abs() {
        ..=MAX_EXACT_INTEGER => Datum::Number(integer as f64),
        magnitude => format!("{}{magnitude:019}", if integer < 0 { "-" } else { "" }).into(),
    }
}

/// The double with the fewest digits that has this value in 32 bits.
fn single(number: f32) -> Datum {
    let shortest = number.to_string().parse::<f64>().ok().filter(|shortest| *shortest as f32 == number);
    Datum::Number(shortest.unwrap_or(number.into()))
}

/// ReQL's own constructors round to milliseconds.
fn time(epoch_seconds: f64) -> Datum {
    let text = Text::from_static;
    Datum::object([
        (text(REQL_TYPE), text("TIME").into()),
        (text("epoch_time"), Datum::Number(epoch_seconds)),
        (text("timezone"), text(TIME_ZONE_UTC).into()),
    ])
}
