//! The values of one column.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BinaryViewArray, BinaryViewBuilder, BooleanArray, Float64Array,
    GenericByteViewArray, Int64Array, StringViewArray, UInt32Array,
};
use arrow::datatypes::{ByteViewType, DataType};
use photondb_sql_value::budget::measure;
use photondb_sql_value::{Kind, Result, Type, Value};

use super::{Builder, Decimal};
use crate::fusion::from_engine;

/// What a 64-bit integer stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Number,
    Date,
    Time,
    Timestamp,
}

/// How the values of a type are kept in an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    Bool,
    Int(Unit),
    Float,
    Text,
    /// The encoding of [`Decimal`].
    Numeric,
    /// The encoding of [`Value::pack`].
    Packed,
}

impl Layout {
    pub const NUMBER: Self = Self::Int(Unit::Number);

    pub fn new(ty: Type) -> Self {
        match ty.kind {
            _ if ty.is_array => Self::Packed,
            Kind::Bool => Self::Bool,
            Kind::Int2
            | Kind::Int4
            | Kind::Int8
            | Kind::Oid
            | Kind::Regclass
            | Kind::Regtype
            | Kind::Regproc
            | Kind::Regprocedure
            | Kind::Regnamespace => Self::NUMBER,
            Kind::Date => Self::Int(Unit::Date),
            Kind::Time => Self::Int(Unit::Time),
            Kind::Timestamp | Kind::Timestamptz => Self::Int(Unit::Timestamp),
            Kind::Float4 | Kind::Float8 => Self::Float,
            Kind::Text
            | Kind::Varchar
            | Kind::Bpchar
            | Kind::Name
            | Kind::Char
            | Kind::Json
            | Kind::Enum
            | Kind::Unknown => Self::Text,
            Kind::Numeric => Self::Numeric,
            _ => Self::Packed,
        }
    }

    pub fn data_type(self) -> DataType {
        match self {
            Self::Bool => DataType::Boolean,
            Self::Int(_) => DataType::Int64,
            Self::Float => DataType::Float64,
            Self::Text => DataType::Utf8View,
            Self::Numeric | Self::Packed => DataType::BinaryView,
        }
    }

    /// Whether Arrow compares these values as SQL does.
    pub fn is_key(self) -> bool {
        matches!(self, Self::Bool | Self::Int(_) | Self::Text)
    }
}

/// An array with its [`Layout`].
#[derive(Clone)]
pub(crate) enum Vector {
    Bool(BooleanArray),
    Int(Int64Array, Unit),
    Float(Float64Array),
    Text(StringViewArray),
    Numeric(BinaryViewArray),
    Packed(BinaryViewArray),
}

/// Applies an expression to the array of any variant.
macro_rules! with_array {
    ($vector:expr, $array:ident => $result:expr) => {
        match $vector {
            Vector::Bool($array) => $result,
            Vector::Int($array, _) => $result,
            Vector::Float($array) => $result,
            Vector::Text($array) => $result,
            Vector::Numeric($array) | Vector::Packed($array) => $result,
        }
    };
}

impl Vector {
    /// Wraps an array that has the layout's data type.
    pub fn new(layout: Layout, array: &dyn Array) -> Self {
        match layout {
            Layout::Bool => Self::Bool(array.as_boolean().clone()),
            Layout::Int(unit) => Self::Int(array.as_primitive().clone(), unit),
            Layout::Float => Self::Float(array.as_primitive().clone()),
            Layout::Text => Self::Text(array.as_string_view().clone()),
            Layout::Numeric => Self::Numeric(array.as_binary_view().clone()),
            Layout::Packed => Self::Packed(array.as_binary_view().clone()),
        }
    }

    pub fn repeated(layout: Layout, value: &Value, count: usize) -> Result<Self> {
        let mut builder = Builder::new(layout, 1);
        builder.push(value);
        let positions = UInt32Array::from_value(0, count);
        let array =
            arrow::compute::take(builder.finish()?.as_array(), &positions, None).map_err(from_engine)?;
        Ok(Self::new(layout, &array))
    }

    pub fn layout(&self) -> Layout {
        match self {
            Self::Bool(_) => Layout::Bool,
            Self::Int(_, unit) => Layout::Int(*unit),
            Self::Float(_) => Layout::Float,
            Self::Text(_) => Layout::Text,
            Self::Numeric(_) => Layout::Numeric,
            Self::Packed(_) => Layout::Packed,
        }
    }

    pub fn as_array(&self) -> &dyn Array {
        with_array!(self, array => array)
    }

    pub fn to_array(&self) -> ArrayRef {
        with_array!(self, array => Arc::new(array.clone()))
    }

    pub fn len(&self) -> usize {
        with_array!(self, array => array.len())
    }

    #[inline]
    pub fn is_null(&self, row: usize) -> bool {
        with_array!(self, array => array.is_null(row))
    }

    #[inline]
    pub fn value(&self, row: usize) -> Result<Value> {
        Ok(match self {
            _ if self.is_null(row) => Value::Null,
            Self::Bool(array) => Value::Bool(array.value(row)),
            Self::Int(array, Unit::Number) => Value::Int(array.value(row)),
            Self::Int(array, Unit::Date) => Value::Date(array.value(row) as i32),
            Self::Int(array, Unit::Time) => Value::Time(array.value(row)),
            Self::Int(array, Unit::Timestamp) => Value::Timestamp(array.value(row)),
            Self::Float(array) => Value::Float(array.value(row)),
            Self::Text(array) => Value::text(array.value(row)),
            Self::Numeric(array) => match Decimal::decode(array.value(row)) {
                Some(number) => Value::Numeric(number.to_numeric()),
                None => Value::unpack(&mut &array.value(row)[1..])?,
            },
            Self::Packed(array) => Value::unpack(&mut array.value(row))?,
        })
    }

    /// An array of the same data type that Arrow sorts, groups and joins as SQL does these values.
    pub fn keys(&self) -> Result<ArrayRef> {
        match self {
            // Adding zero turns -0 into 0. Arrow sorts a positive NaN last.
            Self::Float(array) => Ok(Self::Float(
                array.unary(|number| if number.is_nan() { f64::NAN.abs() } else { number + 0.0 }),
            )
            .to_array()),
            Self::Numeric(_) | Self::Packed(_) => self.encoded_keys(false),
            _ => Ok(self.to_array()),
        }
    }

    /// The results of [`Value::write_key`], optionally also for nulls.
    pub fn encoded_keys(&self, encodes_null: bool) -> Result<ArrayRef> {
        let mut keys = BinaryViewBuilder::with_capacity(self.len());
        let mut key = Vec::new();
        // The keys of huge numbers take long.
        measure(|| {
            for row in 0..self.len() {
                key.clear();
                self.value(row)?.write_key(&mut key);
                keys.append_option((encodes_null || !self.is_null(row)).then_some(&key));
            }
            Ok(())
        })?;
        Ok(Arc::new(keys.finish()))
    }

    /// The memory of a copy in which no values share their bytes.
    pub fn expanded_bytes(&self) -> usize {
        match self {
            Self::Text(array) => array.len() * 16 + array.total_buffer_bytes_used(),
            Self::Numeric(array) | Self::Packed(array) => array.len() * 16 + array.total_buffer_bytes_used(),
            _ => self.len() * 8,
        }
    }

    /// The same values, without holding on to the bytes of many rows that were filtered out.
    pub fn compacted(&self) -> Self {
        fn compact<T: ByteViewType>(array: &GenericByteViewArray<T>) -> GenericByteViewArray<T> {
            let held: usize = array.data_buffers().iter().map(|buffer| buffer.capacity()).sum();
            if held > 0 && held > 2 * array.total_buffer_bytes_used() { array.gc() } else { array.clone() }
        }
        match self {
            Self::Text(array) => Self::Text(compact(array)),
            Self::Numeric(array) => Self::Numeric(compact(array)),
            Self::Packed(array) => Self::Packed(compact(array)),
            _ => self.clone(),
        }
    }
}
