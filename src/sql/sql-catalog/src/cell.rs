//! Conversions to the values of system tables and functions.

use std::sync::Arc;

use photondb_sql_value::Value;

/// Something that has an obvious SQL value.
pub trait Cell {
    /// That value.
    fn value(self) -> Value;
}

macro_rules! cells {
    ($($source:ty: $convert:expr,)*) => {$(
        impl Cell for $source {
            fn value(self) -> Value {
                let convert: fn(Self) -> Value = $convert;
                convert(self)
            }
        }
    )*};
}

cells! {
    Value: std::convert::identity,
    bool: Value::Bool,
    f64: Value::Float,
    i64: Value::Int,
    i16: |number| Value::Int(number.into()),
    i32: |number| Value::Int(number.into()),
    u32: |number| Value::Int(number.into()),
    u64: |number| Value::Int(number as i64),
    usize: |number| Value::Int(number as i64),
    char: |letter| Value::text(letter.encode_utf8(&mut [0; 4])),
    &str: Value::text,
    &String: |text| Value::text(text),
    String: |text| Value::Text(text.into()),
    &Arc<str>: |text| Value::Text(Arc::clone(text)),
}

impl<T: Cell> Cell for Option<T> {
    fn value(self) -> Value {
        self.map_or(Value::Null, Cell::value)
    }
}

impl<T: Cell> Cell for Vec<T> {
    fn value(self) -> Value {
        Value::Array(self.into_iter().map(Cell::value).collect())
    }
}
