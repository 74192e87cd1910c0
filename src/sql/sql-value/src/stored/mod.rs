//! Values in documents, in the forms that declared columns prescribe, and the types of undeclared fields.

mod reading;
mod writing;

use photondb_datum::Datum;
pub use reading::{epoch_micros, from_datum, from_view, json_from_datum};
pub use writing::{json_to_datum, to_datum};

use crate::{Kind, Type};

/// The precision and scale with which `numeric` without a modifier is stored.
pub const DEFAULT_NUMERIC: (u32, u32) = (38, 10);
/// Decimals up to this precision are stored as numbers, and longer ones as strings.
pub const MAX_NUMBER_PRECISION: u32 = 15;
/// Up to this magnitude, doubles hold every integer.
pub const MAX_EXACT_INTEGER: u64 = 1 << 53;
/// Within this many seconds of 1970, doubles hold every microsecond.
const MAX_EXACT_SECONDS: f64 = (1u64 << 33) as f64;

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

fn exact_integer(number: f64) -> Option<i64> {
    Some(number as i64)
        .filter(|integer| *integer as f64 == number && integer.unsigned_abs() <= MAX_EXACT_INTEGER)
}
