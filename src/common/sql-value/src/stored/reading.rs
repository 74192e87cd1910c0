//! Reads the fields of documents as values.

use photondb_datum::{Datum, DatumRef, NonFinite, ObjectRef, PseudoType, pseudo};

use super::json::{kept_text, long_number, with_written_numbers};
use super::{MAX_NUMBER_PRECISION, PLAIN_SCALE_MIN, exact_integer, is_json_null};
use crate::datetime;
use crate::{FixedEnvironment, Json, Kind, Numeric, Type, Value, check_integer, json, parse_text};

/// The value of a field in a column of this type, or `None` if it does not fit.
pub fn from_datum(datum: &Datum, column_type: Type) -> Option<Value> {
    from_view(datum.view(), column_type)
}

/// The value of a borrowed field in a column of this type, or `None` if it does not fit.
pub fn from_view(view: DatumRef<'_>, column_type: Type) -> Option<Value> {
    let kind = column_type.kind;
    Some(match (kind, view) {
        (_, DatumRef::Null) => Value::Null,
        _ if column_type.is_array => {
            let elements = view.as_array()?.iter().map(|element| from_view(element, column_type.element()));
            Value::Array(elements.collect::<Option<_>>()?)
        }
        (Kind::Bool, DatumRef::Bool(flag)) => Value::Bool(flag),
        (_, DatumRef::Number(number)) if kind.is_integer() || kind.is_oid() => {
            check_integer(exact_integer(number)?, kind).ok()?.into()
        }
        (Kind::Int8, DatumRef::String(_)) => {
            let text = view.as_str()?;
            let integer = text.parse().ok()?;
            (super::writing::big_integer(integer).as_str()? == text).then_some(Value::Int(integer))?
        }
        (Kind::Float4, DatumRef::Number(number)) => Value::Float((number as f32).into()),
        (Kind::Float8, DatumRef::Number(number)) => Value::Float(number),
        (Kind::Float4 | Kind::Float8, _) => Value::Float(NonFinite::from_value(view)?.to_number()),
        (Kind::Numeric, _) => numeric(view, column_type)?.into(),
        (Kind::Text | Kind::Varchar | Kind::Bpchar | Kind::Name | Kind::Char | Kind::Enum, _) => {
            view.as_str()?.into()
        }
        // Only declared columns have these types, and their tables store the canonical text.
        _ if kind.is_text_search() => view.as_str()?.into(),
        (Kind::Bytea, DatumRef::Binary(bytes)) => Value::Bytes(bytes.into()),
        (Kind::Date, DatumRef::Object(time)) => {
            Value::Date(datetime::checked_date((epoch_seconds(time)? as i64).div_euclid(86_400)).ok()?)
        }
        (Kind::Timestamp | Kind::Timestamptz, DatumRef::Object(time)) => {
            Value::Timestamp(epoch_micros(epoch_seconds(time)?)?)
        }
        (Kind::Date, _) => Value::Date(datetime::timestamp_date(infinite_timestamp(view)?)),
        (Kind::Timestamp | Kind::Timestamptz, _) => Value::Timestamp(infinite_timestamp(view)?),
        (Kind::Uuid, DatumRef::String(text)) => {
            Value::Uuid(uuid::Uuid::try_parse_ascii(text).ok()?.into_bytes())
        }
        (Kind::Time | Kind::Interval, _) => {
            parse_text(view.as_str()?, kind.into(), &FixedEnvironment::default()).ok()?
        }
        (Kind::Json, _) if let Some(text) = kept_text(view) => text.into(),
        (Kind::Json, _) if is_json_null(view) => Json::Null.to_string().into(),
        (Kind::Jsonb, _) if is_json_null(view) => Json::Null.into(),
        (Kind::Json, _) => json_from_view(view, json::MAX_DEPTH)?.to_string().into(),
        (Kind::Jsonb, _) => {
            let stored = json_from_view(view, json::MAX_DEPTH)?;
            match kept_text(view).and_then(|text| Json::parse(text).ok()) {
                Some(written) => with_written_numbers(&stored, &written).into(),
                None => stored.into(),
            }
        }
        (Kind::Vector, DatumRef::Array(numbers))
            if column_type.length().is_none_or(|length| length == numbers.len()) =>
        {
            crate::vector::collect(
                numbers.iter().map(|number| Ok(number.as_number().unwrap_or(f64::NAN) as f32)),
            )
            .ok()?
        }
        _ => return None,
    })
}

fn infinite_timestamp(view: DatumRef<'_>) -> Option<i64> {
    match NonFinite::from_value(view)? {
        NonFinite::NegativeInfinity => Some(i64::MIN),
        NonFinite::Infinity => Some(i64::MAX),
        NonFinite::NaN => None,
    }
}

fn numeric(view: DatumRef<'_>, column_type: Type) -> Option<Numeric> {
    let declared = column_type.precision_and_scale();
    let number = match (view, declared) {
        (DatumRef::Number(number), Some((..=MAX_NUMBER_PRECISION, scale))) => {
            let units = number * 10i64.checked_pow(scale)? as f64;
            return Some(Numeric::from_scaled(exact_integer(units.round())?.into(), scale));
        }
        (DatumRef::Number(number), _) => Numeric::from_f64_shortest(number).ok()?,
        _ => Numeric::parse(view.as_str()?).ok()?,
    };
    // The zeros with which the stored form fills its fraction were not written.
    let is_spelled =
        view.as_str().is_some_and(|text| number.scale() != PLAIN_SCALE_MIN || text.ends_with("e0"));
    Some(match declared {
        Some((_, scale)) => number.round(scale as i32),
        None if is_spelled => number,
        None => number.trim_scale(),
    })
}

fn epoch_seconds(time: ObjectRef<'_>) -> Option<f64> {
    match time.usual_time() {
        Some((seconds, _)) => Some(seconds),
        None if time.pseudo_type() == Some(PseudoType::Time) => time.get("epoch_time")?.as_number(),
        None => None,
    }
}

/// The timestamp of a stored time's seconds since 1970.
pub fn epoch_micros(seconds: f64) -> Option<i64> {
    datetime::checked_timestamp(0, pseudo::epoch_microseconds(seconds)?).ok()
}

/// A document as JSON, or `None` if it is nested too deeply. Times and binary data become strings.
pub fn json_from_datum(datum: &Datum) -> Option<Json> {
    json_from_view(datum.view(), json::MAX_DEPTH)
}

fn json_from_view(view: DatumRef<'_>, levels_left: usize) -> Option<Json> {
    let as_string = |kind: Kind| match Json::from_value(
        &from_view(view, kind.into())?,
        kind.into(),
        &FixedEnvironment::default(),
    ) {
        Ok(Json::String(text)) => Some(Json::String(text.standing_for(view.to_datum()))),
        _ => None,
    };
    Some(match view {
        DatumRef::MinVal | DatumRef::MaxVal => return None,
        DatumRef::Null => Json::Null,
        DatumRef::Bool(flag) => Json::Bool(flag),
        DatumRef::Number(number) => Json::Number(Numeric::from_f64_shortest(number).ok()?),
        DatumRef::String(_) => Json::String(view.as_str()?.into()),
        DatumRef::Binary(_) => as_string(Kind::Bytea)?,
        DatumRef::Array(array) => {
            let levels_left = levels_left.checked_sub(1)?;
            Json::Array(
                array.iter().map(|element| json_from_view(element, levels_left)).collect::<Option<_>>()?,
            )
        }
        DatumRef::Object(_) if let Some(time) = as_string(Kind::Timestamptz) => time,
        DatumRef::Object(object) if let Some(number) = long_number(object) => Json::Number(number),
        DatumRef::Object(object) => {
            let levels_left = levels_left.checked_sub(1)?;
            let mut fields = Vec::with_capacity(object.len());
            for (name, value) in object.iter() {
                fields.push((str::from_utf8(name).ok()?.into(), json_from_view(value, levels_left)?));
            }
            Json::object(fields)
        }
    })
}
