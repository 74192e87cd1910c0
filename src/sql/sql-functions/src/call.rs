//! The arguments and the context of one call.

use std::borrow::Cow;
use std::sync::Arc;

use photondb_sql_value::{
    CastContext, Environment, Error, Interval, Json, Kind, Numeric, Result, SqlState, Type, Value, cast,
    to_text,
};

/// What a function is called with.
#[derive(Clone, Copy)]
pub struct Call<'a> {
    /// The values of the arguments.
    pub arguments: &'a [Value],
    /// Their types, as in `Resolution::arguments`.
    pub types: &'a [Type],
    /// The type of the result, as in `Resolution::result`.
    pub result: Type,
    /// The session's time zone, clock and catalog.
    pub environment: &'a dyn Environment,
}

/// Defines methods that return an argument of a known type.
macro_rules! accessors {
    ($($name:ident -> $output:ty: $pattern:pat => $value:expr;)*) => {$(
        #[doc = concat!("The argument at `index` as `", stringify!($name), "`. Another type is an internal error.")]
        #[inline]
        pub fn $name(&self, index: usize) -> Result<$output> {
            match self.arguments.get(index) {
                Some($pattern) => Ok($value),
                _ => Err(wrong_type()),
            }
        }
    )*};
}

impl<'a> Call<'a> {
    accessors! {
        value -> &'a Value: value => value;
        bool -> bool: Value::Bool(value) => *value;
        int -> i64: Value::Int(value) => *value;
        float -> f64: Value::Float(value) => *value;
        numeric -> &'a Numeric: Value::Numeric(value) => value;
        text -> &'a str: Value::Text(value) => value;
        bytes -> &'a [u8]: Value::Bytes(value) => value;
        date -> i32: Value::Date(value) => *value;
        time -> i64: Value::Time(value) => *value;
        timestamp -> i64: Value::Timestamp(value) => *value;
        interval -> Interval: Value::Interval(value) => *value;
        jsonb -> &'a Json: Value::Jsonb(value) => value;
        vector -> &'a [f32]: Value::Vector(value) => value;
        array -> &'a Arc<[Value]>: Value::Array(value) => value;
    }

    /// An argument that may be left out or null, as in `call.optional(2, Call::int)`.
    pub(crate) fn optional<T>(&self, index: usize, read: fn(&Self, usize) -> Result<T>) -> Result<Option<T>> {
        match self.arguments.get(index) {
            None | Some(Value::Null) => Ok(None),
            Some(_) => read(self, index).map(Some),
        }
    }

    /// The type of an argument.
    pub(crate) fn type_at(&self, index: usize) -> Result<Type> {
        self.types.get(index).copied().ok_or_else(wrong_type)
    }

    /// An argument as clients see it, so with the padding of `character(n)`. Null is empty.
    pub(crate) fn output_text(&self, index: usize) -> Result<Cow<'a, str>> {
        let ty = self.type_at(index)?;
        match self.value(index)? {
            Value::Null => Ok("".into()),
            Value::Text(text) if ty.kind != Kind::Bpchar => Ok(Cow::Borrowed(text)),
            value => to_text(value, ty, self.environment).map(Cow::Owned),
        }
    }

    /// An argument after a cast to `text`.
    pub(crate) fn cast_to_text(&self, index: usize) -> Result<Arc<str>> {
        let value = self.value(index)?.clone();
        match cast(value, self.type_at(index)?, Kind::Text.into(), CastContext::Explicit, self.environment)? {
            Value::Text(text) => Ok(text),
            _ => Err(wrong_type()),
        }
    }

    #[inline]
    pub(crate) fn has_null(&self) -> bool {
        self.arguments.iter().any(Value::is_null)
    }
}

/// The error for a value that does not have the type that resolution promised.
#[cold]
pub(crate) fn wrong_type() -> Error {
    Error::new(SqlState::INTERNAL_ERROR, "a function received a value of an unexpected type")
}

/// A length or a position as a result.
pub(crate) fn count_value(count: usize) -> Value {
    Value::Int(count as i64)
}

/// An argument as a length. Negative numbers count as zero.
pub(crate) fn to_count(number: i64) -> usize {
    usize::try_from(number).unwrap_or(0)
}
