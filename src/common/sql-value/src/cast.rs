//! Converts values between types, and applies lengths and precisions.

use crate::budget::collect;
use crate::datetime::{self, DAY_US, WIRE_EPOCH_DAY, is_finite_timestamp};
use crate::text::{parse_float, parse_unmodified};
use crate::{
    CastContext, Environment, Error, Interval, Json, Kind, Numeric, Result, SqlState, Type, Value, to_text,
    vector,
};

/// Converts a value between types for which [`crate::cast_context`] knows a conversion. Only an explicit cast cuts
/// a string that is too long.
pub fn cast(
    value: Value,
    from: Type,
    to: Type,
    context: CastContext,
    environment: &dyn Environment,
) -> Result<Value> {
    apply_modifier(convert(value, from, to, environment)?, to, context)
}

/// Fails if an integer is outside the range of its type.
#[inline]
pub fn check_integer(integer: i64, kind: Kind) -> Result<i64> {
    let fits = match kind {
        Kind::Int2 => i16::try_from(integer).is_ok(),
        Kind::Int4 => i32::try_from(integer).is_ok(),
        _ => !kind.is_oid() || u32::try_from(integer).is_ok(),
    };
    if fits { Ok(integer) } else { Err(Error::out_of_range(kind)) }
}

fn convert(value: Value, from: Type, to: Type, environment: &dyn Environment) -> Result<Value> {
    if value.is_null() || from.without_modifier() == to.without_modifier() {
        return Ok(value);
    }
    let element = |element: &Value, to| convert(element.clone(), from.element(), to, environment);
    let kind = to.kind;
    Ok(match &value {
        Value::Text(_) if to.is(Kind::Text) || to.is(Kind::Varchar) => value,
        Value::Text(text) if from.is(Kind::Char) && to.is(Kind::Int4) => {
            Value::Int(text.bytes().next().map_or(0, |byte| (byte as i8).into()))
        }
        Value::Text(name) if from.is(Kind::Regconfig) && kind == Kind::Oid => {
            crate::search::configuration(name)?.oid().into()
        }
        Value::Int(oid) if kind == Kind::Regconfig => parse_unmodified(&oid.to_string(), to, environment)?,
        Value::Text(text) => parse_unmodified(text, to, environment)?,
        Value::Array(rows) if to.is_array && value.is_nested_array(from) => Value::Array(collect(
            rows.iter().map(|row| convert(row.clone(), from, to, environment)),
            Value::size_bytes,
        )?),
        Value::Array(_) if !kind.is_string() && value.is_nested_array(from) => {
            return Err(Error::unsupported(format!("a cast of an array of several dimensions to {to}")));
        }
        Value::Array(elements) if to.is_array => Value::Array(collect(
            elements.iter().map(|value| element(value, to.element())),
            Value::size_bytes,
        )?),
        Value::Array(_) if kind == Kind::OidVector => value,
        Value::Array(elements) if kind == Kind::Vector => vector::collect(elements.iter().map(|value| {
            let number = element(value, Kind::Float8.into())?.as_float().map(|number| number as f32);
            number.ok_or_else(|| Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "a vector cannot contain NULL"))
        }))?,
        Value::Vector(numbers) if to.is_array => {
            Value::Array(numbers.iter().map(|number| Value::Float((*number).into())).collect())
        }
        Value::Bool(flag) if kind.is_string() && kind != Kind::Name => {
            Value::text(if *flag { "true" } else { "false" })
        }
        _ if kind.is_string() || kind == Kind::Json => {
            parse_unmodified(&to_text(&value, from, environment)?, to, environment)?
        }
        Value::Bool(flag) if kind == Kind::Int4 => Value::Int((*flag).into()),
        Value::Int(integer) => from_integer(*integer, from.kind, kind)?,
        Value::Float(number) if kind.is_number() => from_float(*number, from.kind, kind)?,
        Value::Numeric(number) | Value::Jsonb(Json::Number(number)) if kind.is_number() => {
            from_numeric(number, kind)?
        }
        Value::Jsonb(Json::Bool(flag)) if kind == Kind::Bool => Value::Bool(*flag),
        Value::Jsonb(json) => {
            return Err(Error::invalid_parameter(format!(
                "cannot cast jsonb {} to type {to}",
                json.type_name()
            )));
        }
        Value::Date(date) => from_local_time(datetime::midnight(*date)?, kind, environment)?,
        Value::Timestamp(utc) if from.kind == Kind::Timestamptz => {
            from_local_time(environment.time_zone().to_local(*utc), kind, environment)?
        }
        Value::Timestamp(local) => from_local_time(*local, kind, environment)?,
        Value::Time(micros) if kind == Kind::Interval => Interval::new(0, 0, *micros)?.into(),
        Value::Interval(interval) if kind == Kind::Time => Value::Time(interval.micros.rem_euclid(DAY_US)),
        _ => return Err(impossible(from, to)),
    })
}

fn impossible(from: impl Into<Type>, to: impl Into<Type>) -> Error {
    Error::new(SqlState::CANNOT_COERCE, format!("cannot cast type {} to {}", from.into(), to.into()))
}

fn from_integer(integer: i64, from: Kind, to: Kind) -> Result<Value> {
    Ok(match to {
        Kind::Int4 if from.is_oid() => (integer as i32).into(),
        _ if to.is_oid() && from != Kind::Int8 => (integer as u32).into(),
        _ if to.is_oid() || to.is_integer() => check_integer(integer, to)?.into(),
        Kind::Float4 => Value::Float((integer as f32).into()),
        Kind::Float8 => Value::Float(integer as f64),
        Kind::Numeric => Value::Numeric(integer.into()),
        Kind::Bool => Value::Bool(integer != 0),
        Kind::Char => match integer {
            0 => Value::text(""),
            1..128 => char::from(integer as u8).to_string().into(),
            _ => return Err(Error::out_of_range(to)),
        },
        _ => return Err(impossible(from, to)),
    })
}

fn from_float(number: f64, from: Kind, to: Kind) -> Result<Value> {
    Ok(match to {
        Kind::Float8 => Value::Float(number),
        Kind::Float4 => {
            let single = f64::from(number as f32);
            if single != number && (single == 0.0 || single.is_infinite()) {
                return Err(Error::out_of_range(to));
            }
            Value::Float(single)
        }
        Kind::Numeric if from == Kind::Float4 => {
            Numeric::parse(&format!("{number:.5e}"))?.trim_scale().into()
        }
        Kind::Numeric => Numeric::from_f64(number)?.into(),
        _ if (i64::MIN as f64..i64::MAX as f64).contains(&number) => {
            check_integer(number.round_ties_even() as i64, to)?.into()
        }
        _ => return Err(Error::out_of_range(to)),
    })
}

fn from_numeric(number: &Numeric, to: Kind) -> Result<Value> {
    Ok(match to {
        Kind::Numeric => number.clone().into(),
        Kind::Float8
            if let double = number.to_f64()
                && double.is_normal() =>
        {
            Value::Float(double)
        }
        Kind::Float4 | Kind::Float8 => Value::Float(parse_float(&number.to_string(), to)?),
        _ => check_integer(number.to_i64().ok_or_else(|| Error::out_of_range(to))?, to)?.into(),
    })
}

fn from_local_time(local: i64, to: Kind, environment: &dyn Environment) -> Result<Value> {
    Ok(match to {
        Kind::Date => Value::Date(datetime::timestamp_date(local)),
        Kind::Time if is_finite_timestamp(local) => Value::Time(local.rem_euclid(DAY_US)),
        Kind::Time => Value::Null,
        Kind::Timestamp if is_finite_timestamp(local) => {
            Value::Timestamp(datetime::checked_timestamp(0, local)?)
        }
        Kind::Timestamp | Kind::Timestamptz => Value::Timestamp(environment.time_zone().to_utc(local)?),
        _ => return Err(impossible(Kind::Timestamp, to)),
    })
}

pub(crate) fn apply_modifier(value: Value, target: Type, context: CastContext) -> Result<Value> {
    if target.modifier < 0 {
        return Ok(value);
    }
    let round = |micros: i64| {
        let step = 10i64.pow(6 - target.time_precision().unwrap_or(6));
        micros.saturating_add(micros.signum() * step / 2) / step * step
    };
    Ok(match (&value, target.length()) {
        (Value::Array(elements), _) => {
            let elements =
                elements.iter().map(|element| apply_modifier(element.clone(), target.element(), context));
            Value::Array(collect(elements, Value::size_bytes)?)
        }
        (Value::Text(text), Some(length)) if text.len() > length => {
            let (kept, excess) =
                text.split_at(text.char_indices().nth(length).map_or(text.len(), |(end, _)| end));
            if context != CastContext::Explicit && excess.bytes().any(|byte| byte != b' ') {
                return Err(Error::new(
                    SqlState::STRING_DATA_RIGHT_TRUNCATION,
                    format!("value too long for type {target}"),
                ));
            }
            Value::text(if target.kind == Kind::Bpchar { kept.trim_end_matches(' ') } else { kept })
        }
        (Value::Vector(numbers), Some(length)) if numbers.len() != length => {
            return Err(Error::new(
                SqlState::DATA_EXCEPTION,
                format!("expected {length} dimensions, not {}", numbers.len()),
            ));
        }
        (Value::Numeric(number), _) if let Some((precision, scale)) = target.precision_and_scale() => {
            number.with_precision(precision, scale)?.into()
        }
        (Value::Time(micros), _) => Value::Time(round(*micros)),
        // PostgreSQL rounds halves away from the year 2000.
        (Value::Timestamp(micros), _) if is_finite_timestamp(*micros) => Value::Timestamp(
            datetime::checked_timestamp(WIRE_EPOCH_DAY, round(micros - WIRE_EPOCH_DAY * DAY_US))?,
        ),
        (Value::Interval(interval), _) => Interval { micros: round(interval.micros), ..*interval }.into(),
        _ => value,
    })
}
