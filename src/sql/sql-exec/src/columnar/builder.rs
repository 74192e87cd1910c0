//! Collects values in an array.

use arrow::array::{BinaryViewBuilder, BooleanBuilder, Float64Builder, Int64Builder, StringViewBuilder};
use photondb_sql_value::{Error, Numeric, Result, Value};

use super::{Decimal, Layout, Unit, Vector};
use crate::reader::Sink;

/// An unfinished [`Vector`].
pub(crate) enum Builder {
    Bool(BooleanBuilder),
    Int(Int64Builder, Unit),
    Float(Float64Builder),
    Text(StringViewBuilder),
    Numeric(BinaryViewBuilder),
    /// Has a buffer for packing one value.
    Packed(BinaryViewBuilder, Vec<u8>),
    /// A value did not have the layout.
    Failed,
}

impl Builder {
    pub fn new(layout: Layout, capacity: usize) -> Self {
        match layout {
            Layout::Bool => Self::Bool(BooleanBuilder::with_capacity(capacity)),
            Layout::Int(unit) => Self::Int(Int64Builder::with_capacity(capacity), unit),
            Layout::Float => Self::Float(Float64Builder::with_capacity(capacity)),
            Layout::Text => Self::Text(StringViewBuilder::with_capacity(capacity)),
            Layout::Numeric => Self::Numeric(BinaryViewBuilder::with_capacity(capacity)),
            Layout::Packed => Self::Packed(BinaryViewBuilder::with_capacity(capacity), Vec::new()),
        }
    }

    #[inline]
    pub fn push(&mut self, value: &Value) {
        match (&mut *self, value) {
            (Self::Int(array, _), Value::Int(number) | Value::Time(number) | Value::Timestamp(number)) => {
                array.append_value(*number)
            }
            (Self::Int(array, _), Value::Date(days)) => array.append_value((*days).into()),
            (Self::Bool(array), Value::Bool(flag)) => array.append_value(*flag),
            (Self::Float(array), Value::Float(number)) => array.append_value(*number),
            (Self::Text(array), Value::Text(text)) => array.append_value(text),
            (Self::Numeric(array), Value::Numeric(number)) => match Decimal::from_numeric(number) {
                Some(number) => array.append_value(number.encode()),
                None => {
                    let mut bytes = vec![Decimal::LARGE];
                    value.pack(&mut bytes);
                    array.append_value(bytes);
                }
            },
            (Self::Bool(array), Value::Null) => array.append_null(),
            (Self::Int(array, _), Value::Null) => array.append_null(),
            (Self::Float(array), Value::Null) => array.append_null(),
            (Self::Text(array), Value::Null) => array.append_null(),
            (Self::Numeric(array) | Self::Packed(array, _), Value::Null) => array.append_null(),
            (Self::Packed(array, bytes), _) => {
                bytes.clear();
                value.pack(bytes);
                array.append_value(bytes);
            }
            _ => *self = Self::Failed,
        }
    }

    pub fn finish(self) -> Result<Vector> {
        Ok(match self {
            Self::Bool(mut array) => Vector::Bool(array.finish()),
            Self::Int(mut array, unit) => Vector::Int(array.finish(), unit),
            Self::Float(mut array) => Vector::Float(array.finish()),
            Self::Text(mut array) => Vector::Text(array.finish()),
            Self::Numeric(mut array) => Vector::Numeric(array.finish()),
            Self::Packed(mut array, _) => Vector::Packed(array.finish()),
            Self::Failed => return Err(Error::internal("a value does not have the type of its column")),
        })
    }
}

impl Sink for Vec<Builder> {
    fn push(&mut self, column: usize, value: Value) {
        self[column].push(&value);
    }

    fn push_text(&mut self, column: usize, text: &str) {
        match &mut self[column] {
            Builder::Text(array) => array.append_value(text),
            other => other.push(&Value::text(text)),
        }
    }

    fn push_scaled(&mut self, column: usize, digits: i128, scale: u8) {
        match (&mut self[column], Decimal::new(digits, scale)) {
            (Builder::Numeric(array), Some(number)) => array.append_value(number.encode()),
            (other, _) => other.push(&Value::Numeric(Numeric::from_scaled(digits, scale.into()))),
        }
    }
}
