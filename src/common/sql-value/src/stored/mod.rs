//! Values in documents, in the forms that declared columns prescribe, and the types of undeclared fields.

mod json;
mod reading;
mod writing;

pub use json::json_to_datum;
use photondb_datum::{Datum, DatumRef};
pub use reading::{epoch_micros, from_datum, from_view, json_from_datum};
pub use writing::{keeps_digits, to_datum, to_written};

use crate::{Kind, Type};

/// `numeric` without a modifier is stored with at least so many digits after the point.
const PLAIN_SCALE_MIN: u32 = 10;
/// The only field of the object that stands for JSON's null in a column, where null itself is NULL. Its value is null.
/// With a string, it stands for a number that no double holds.
pub const JSON_NULL_FIELD: &str = "$json";
/// Decimals up to this precision are stored as numbers, and longer ones as strings.
pub const MAX_NUMBER_PRECISION: u32 = 15;
/// Up to this magnitude, doubles hold every integer.
pub const MAX_EXACT_INTEGER: u64 = 1 << 53;

/// The type of an undeclared field with this value, or `None` for null.
pub fn infer_type(datum: &Datum) -> Option<Type> {
    Some(Type::new(match datum {
        Datum::Null => return None,
        Datum::Bool(_) => Kind::Bool,
        Datum::Number(number) if exact_integer(*number).is_some() => Kind::Int8,
        Datum::Number(_) => Kind::Float8,
        Datum::String(_) => Kind::Text,
        Datum::Binary(_) => Kind::Bytea,
        _ if datum.is_time() => Kind::Timestamptz,
        _ => Kind::Jsonb,
    }))
}

/// The type of an undeclared field that has values of both types.
pub fn merge_types(a: Type, b: Type) -> Type {
    match (a.kind, b.kind) {
        _ if a == b => a,
        (Kind::Int8, Kind::Float8) | (Kind::Float8, Kind::Int8) => Kind::Float8.into(),
        _ => Kind::Jsonb.into(),
    }
}

/// Whether the value of a column stands for JSON's null.
pub fn is_json_null(value: DatumRef<'_>) -> bool {
    value
        .as_object()
        .is_some_and(|object| object.len() == 1 && object.get(JSON_NULL_FIELD).is_some_and(DatumRef::is_null))
}

fn exact_integer(number: f64) -> Option<i64> {
    Some(number as i64)
        .filter(|integer| *integer as f64 == number && integer.unsigned_abs() <= MAX_EXACT_INTEGER)
}
