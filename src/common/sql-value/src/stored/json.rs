//! JSON in documents. ReQL sees the value, and SQL also finds what doubles and sorted fields would lose.

use std::sync::Arc;

use photondb_datum::pseudo::REQL_TYPE;
use photondb_datum::{Datum, DatumRef, ObjectBuilder, ObjectRef, Text, packed};

use super::{JSON_NULL_FIELD, MAX_EXACT_INTEGER, is_json_null};
use crate::budget::check_time;
use crate::{Error, Json, Numeric, Result};

/// A longer text of `json` is not kept, so that it does not push its row over the limit for documents.
const KEPT_TEXT_BYTES_MAX: usize = 16 << 20;

/// The whole value of a `jsonb` column. If a number in an array or object ends with zeros, that has its text as an annotation.
pub(super) fn jsonb_column(json: &Json) -> Result<Datum> {
    let value = json_column(json)?;
    if !has_trailing_zeros(json) {
        return Ok(value);
    }
    Ok(with_text(value, &json.to_text()?))
}

fn has_trailing_zeros(json: &Json) -> bool {
    match json {
        Json::Number(number) => number.scale() > 0 && number.trim_scale().scale() != number.scale(),
        Json::Array(elements) => elements.iter().any(has_trailing_zeros),
        Json::Object(fields) => fields.iter().any(|(_, value)| has_trailing_zeros(value)),
        Json::Null | Json::Bool(_) | Json::String(_) => false,
    }
}

/// A stored value with the numbers of its kept text. Its strings stay, because they may stand for times.
pub(super) fn with_written_numbers(stored: &Json, written: &Json) -> Json {
    match (stored, written) {
        (Json::Number(number), Json::Number(spelled)) if number.compare(spelled).is_eq() => written.clone(),
        (Json::Array(elements), Json::Array(others)) if elements.len() == others.len() => Json::Array(
            elements
                .iter()
                .zip(others.iter())
                .map(|(element, other)| with_written_numbers(element, other))
                .collect(),
        ),
        (Json::Object(fields), Json::Object(_)) => {
            let field = |(name, value): &(Arc<str>, Json)| {
                (Arc::clone(name), with_written_numbers(value, written.get(name).unwrap_or(&Json::Null)))
            };
            Json::Object(fields.iter().map(field).collect())
        }
        _ => stored.clone(),
    }
}

fn json_column(json: &Json) -> Result<Datum> {
    match json_to_datum(json)? {
        Datum::Null => Ok(Datum::object([(JSON_NULL_FIELD, Datum::Null)])),
        value if is_json_null(value.view()) => {
            Err(Error::invalid_parameter(format!("the value {{\"{JSON_NULL_FIELD}\": null}} is reserved")))
        }
        value => Ok(value),
    }
}

/// The whole value of a `json` column. An array or object has its text as an annotation.
pub(super) fn json_text_column(text: &str) -> Result<Datum> {
    Ok(with_text(json_column(&Json::parse(text)?)?, text))
}

fn with_text(value: Datum, text: &str) -> Datum {
    if text.len() <= KEPT_TEXT_BYTES_MAX { packed::annotated(value, text.as_bytes()) } else { value }
}

/// The text with which SQL has stored the value of a `json` column, unless another writer has changed it since.
pub(super) fn kept_text(value: DatumRef<'_>) -> Option<&str> {
    str::from_utf8(packed::annotation(value)?).ok()
}

/// JSON as a document. A number that a double would change becomes an object with its digits.
pub fn json_to_datum(json: &Json) -> Result<Datum> {
    Ok(match json {
        Json::Null => Datum::Null,
        Json::Bool(flag) => Datum::Bool(*flag),
        Json::Number(number) => {
            check_time(1)?;
            match exact_double(number) {
                Some(double) => Datum::Number(double),
                None => {
                    let digits = Json::Number(number.trim_scale()).to_text()?;
                    Datum::object([(JSON_NULL_FIELD, Datum::from(digits))])
                }
            }
        }
        Json::String(text) => text.original().cloned().unwrap_or_else(|| Datum::string(&**text)),
        Json::Array(elements) => Datum::Array(elements.iter().map(json_to_datum).collect::<Result<_>>()?),
        Json::Object(fields) => {
            let mut builder = ObjectBuilder::with_capacity(fields.len());
            let mut in_order: Vec<_> = fields.iter().collect();
            in_order.sort_unstable_by_key(|(name, _)| name);
            for (name, value) in in_order {
                builder.insert(Text::from(&**name), json_to_datum(value)?);
            }
            match builder.into_datum() {
                Ok(object) if !object.is_literal() => object,
                _ => return Err(Error::invalid_parameter(format!("the field {REQL_TYPE} is reserved"))),
            }
        }
    })
}

/// The number that an object stands for, if it has exactly the form that [`json_to_datum`] gives one.
pub(super) fn long_number(object: ObjectRef<'_>) -> Option<Numeric> {
    if object.len() != 1 {
        return None;
    }
    let digits = object.get(JSON_NULL_FIELD)?.as_str()?;
    // An exponent could make a short string expand to a huge number.
    if !digits.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'-' | b'.')) {
        return None;
    }
    let number = Numeric::parse(digits).ok()?;
    (exact_double(&number).is_none() && number.trim_scale().to_string() == digits).then_some(number)
}

/// The double whose shortest text has this value.
fn exact_double(number: &Numeric) -> Option<f64> {
    let double = number.to_f64();
    let is_exact = number.scale() == 0 && double.abs() < MAX_EXACT_INTEGER as f64
        || Numeric::from_f64_shortest(double).is_ok_and(|stored| stored.compare(number).is_eq());
    is_exact.then_some(double)
}
