//! How the values of a column appear in the keys of indexes.

use std::ops::Bound;

use photondb_datum::Datum;
use photondb_sql_plan::TableColumn;
use photondb_sql_value::budget::unlimited;
use photondb_sql_value::{Kind, Value, stored};

/// A `bigint` of a greater magnitude is stored as a string.
pub(super) const EXACT_INTEGER_MAX: i64 = stored::MAX_EXACT_INTEGER as i64;

/// Whether every value but null can be a key. Objects, and arrays with nulls, cannot.
pub(super) fn is_always_indexed(column: &TableColumn) -> bool {
    !column.ty.is_array && !matches!(column.ty.kind, Kind::Json | Kind::Jsonb)
}

/// Whether all values that SQL considers equal have the same key. For example, one day equals 24 hours.
pub(crate) fn has_one_stored_form(column: &TableColumn) -> bool {
    use Kind::*;
    match column.ty.kind {
        _ if column.ty.is_array => false,
        Bool | Int2 | Int4 | Int8 | Float8 | Text | Varchar | Name | Enum | Bytea | Timestamp
        | Timestamptz => true,
        Float4 | Numeric | Bpchar | Date | Time | Uuid => !column.is_inferred,
        _ => false,
    }
}

/// Whether a range of values is a few ranges of keys.
pub(crate) fn is_stored_in_order(column: &TableColumn) -> bool {
    let is_narrow = || {
        column
            .ty
            .precision_and_scale()
            .is_some_and(|(precision, _)| precision <= stored::MAX_NUMBER_PRECISION)
    };
    has_one_stored_form(column) && (column.ty.kind != Kind::Numeric || is_narrow())
}

/// The key of the rows that may have a value, which is rounded to the column's type. `None` if no row can have it.
pub(crate) fn stored_key(value: &Value, column: &TableColumn) -> Option<Datum> {
    match value {
        Value::Null => None,
        Value::Int(integer) if column.ty.kind != Kind::Int8 => Some(Datum::Number(*integer as f64)),
        _ => unlimited(|| stored::to_datum(value, column.ty).ok()),
    }
}

/// A bound of keys that admits at least the values that a bound of SQL admits.
pub(crate) fn stored_bound(bound: Bound<&Value>, column: &TableColumn) -> Bound<Datum> {
    let (Bound::Included(value) | Bound::Excluded(value)) = bound else { return Bound::Unbounded };
    let is_exact =
        |key: &Datum| stored::from_datum(key, column.ty).is_some_and(|stored| stored.compare(value).is_eq());
    match stored_key(value, column).filter(|key| !has_zero_byte(key)) {
        Some(key) if matches!(bound, Bound::Excluded(_)) && is_exact(&key) => Bound::Excluded(key),
        Some(key) => Bound::Included(key),
        None => Bound::Unbounded,
    }
}

/// Primary keys and their bounds cannot contain such a string.
pub(super) fn has_zero_byte(key: &Datum) -> bool {
    key.as_str().is_some_and(|text| text.contains('\0'))
}
