//! Values and their order.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::{Interval, Json, Kind, Numeric, Type};

/// A value of any type. `==` means identical, so that `1.0` differs from `1.00`; SQL uses [`Value::compare`].
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// NULL of any type.
    #[default]
    Null,
    /// A boolean.
    Bool(bool),
    /// An integer of any width, or an object id.
    Int(i64),
    /// A float of either width.
    Float(f64),
    /// A decimal.
    Numeric(Numeric),
    /// Any string, `unknown`, `json` as written, and the types of [`crate::search`]. `char(n)` has no padding here.
    Text(Arc<str>),
    /// A `bytea`.
    Bytes(Arc<[u8]>),
    /// Days since 1970. The least and the greatest number are the infinities.
    Date(i32),
    /// Microseconds since midnight.
    Time(i64),
    /// Microseconds since 1970, with or without a zone. The least and the greatest number are the infinities.
    Timestamp(i64),
    /// An interval.
    Interval(Interval),
    /// A UUID.
    Uuid([u8; 16]),
    /// A `jsonb`.
    Jsonb(Json),
    /// A vector of finite numbers.
    Vector(Arc<[f32]>),
    /// An array. If it has several dimensions, its elements are arrays of one shape; see [`Value::is_nested_array`].
    Array(Arc<[Value]>),
    /// A row as a value.
    Record(Arc<Record>),
}

/// A row as a value. The three lists are equally long.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Record {
    /// The names of the fields.
    pub names: Vec<String>,
    /// The types of the fields.
    pub types: Vec<Type>,
    /// The values of the fields.
    pub values: Vec<Value>,
}

macro_rules! accessors {
    ($($name:ident: $variant:ident($inner:ident) -> $output:ty = $result:expr;)*) => {$(
        #[doc = concat!("The content of [`Value::", stringify!($variant), "`].")]
        #[inline]
        pub fn $name(&self) -> Option<$output> {
            if let Self::$variant($inner) = self { Some($result) } else { None }
        }
    )*};
}

impl Value {
    /// A string.
    pub fn text(text: &str) -> Self {
        Self::Text(text.into())
    }

    /// Whether it is NULL.
    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    accessors! {
        as_bool: Bool(flag) -> bool = *flag;
        as_int: Int(number) -> i64 = *number;
        as_float: Float(number) -> f64 = *number;
        as_text: Text(text) -> &str = text;
        as_array: Array(elements) -> &[Value] = elements;
    }

    /// Whether it is an array of several dimensions. These are only results: they cannot be stored or read from text.
    #[inline]
    pub fn is_nested_array(&self, ty: Type) -> bool {
        matches!(self.as_array(), Some([Self::Array(_), ..])) && ty.is_array && Self::can_nest(ty.kind)
    }

    /// Whether arrays of this kind can have several dimensions. The elements of the others may look like arrays themselves.
    pub fn can_nest(kind: Kind) -> bool {
        !matches!(kind, Kind::Int2Vector | Kind::OidVector | Kind::Record)
    }

    /// The length of each dimension of an array. An empty one has no dimension.
    pub fn dimensions(&self, ty: Type) -> Vec<usize> {
        let Some(elements @ [first, ..]) = self.as_array() else { return Vec::new() };
        let mut lengths = vec![elements.len()];
        if self.is_nested_array(ty) {
            lengths.extend(first.dimensions(ty));
        }
        lengths
    }

    /// The elements of an array that has a number of dimensions, row by row.
    pub fn flat_elements(&self, dimensions: usize) -> Vec<&Self> {
        let mut elements = vec![self];
        for _ in 0..dimensions.max(1) {
            elements = elements.into_iter().flat_map(|array| array.as_array().unwrap_or_default()).collect();
        }
        elements
    }

    /// SQL's ascending order of two values of one type. NULL equals NULL and comes last.
    pub fn compare(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Int(a), Self::Int(b))
            | (Self::Time(a), Self::Time(b))
            | (Self::Timestamp(a), Self::Timestamp(b)) => a.cmp(b),
            (Self::Text(a), Self::Text(b)) => a.cmp(b),
            (Self::Bool(a), Self::Bool(b)) => a.cmp(b),
            (Self::Float(a), Self::Float(b)) => compare_floats(*a, *b),
            (Self::Numeric(a), Self::Numeric(b)) => a.compare(b),
            (Self::Bytes(a), Self::Bytes(b)) => a.cmp(b),
            (Self::Date(a), Self::Date(b)) => a.cmp(b),
            (Self::Interval(a), Self::Interval(b)) => a.span().cmp(&b.span()),
            (Self::Uuid(a), Self::Uuid(b)) => a.cmp(b),
            (Self::Jsonb(a), Self::Jsonb(b)) => a.compare(b),
            (Self::Vector(a), Self::Vector(b)) => {
                compare_lists(a, b, |a, b| compare_floats((*a).into(), (*b).into()))
            }
            (Self::Array(a), Self::Array(b)) => compare_lists(a, b, Self::compare),
            (Self::Record(a), Self::Record(b)) => compare_lists(&a.values, &b.values, Self::compare),
            _ => self.tag().cmp(&other.tag()),
        }
    }

    /// An estimate of the memory that it takes, with everything that it refers to.
    pub fn size_bytes(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::Numeric(number) => number.heap_bytes(),
                Self::Text(text) => text.len(),
                Self::Bytes(bytes) => bytes.len(),
                Self::Jsonb(json) => json.size_bytes(),
                Self::Vector(numbers) => size_of_val(&**numbers),
                Self::Array(elements) => elements.iter().map(Self::size_bytes).sum(),
                Self::Record(record) => {
                    let names: usize =
                        record.names.iter().map(|name| size_of::<(String, Type)>() + name.len()).sum();
                    names + record.values.iter().map(Self::size_bytes).sum::<usize>()
                }
                _ => 0,
            }
    }
}

/// NaN equals itself and is greater than every number.
fn compare_floats(a: f64, b: f64) -> Ordering {
    a.partial_cmp(&b).unwrap_or_else(|| a.is_nan().cmp(&b.is_nan()))
}

pub(crate) fn compare_lists<T>(a: &[T], b: &[T], compare: impl Fn(&T, &T) -> Ordering) -> Ordering {
    a.iter().zip(b).map(|(a, b)| compare(a, b)).find(|order| order.is_ne()).unwrap_or(a.len().cmp(&b.len()))
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Float(a), Self::Float(b)) => a.to_bits() == b.to_bits() || (a.is_nan() && b.is_nan()),
            (Self::Numeric(a), Self::Numeric(b)) => a == b,
            (Self::Interval(a), Self::Interval(b)) => a == b,
            (Self::Jsonb(a), Self::Jsonb(b)) => a == b,
            (Self::Array(a), Self::Array(b)) => a == b,
            (Self::Record(a), Self::Record(b)) => a == b,
            _ => self.compare(other).is_eq(),
        }
    }
}

impl Eq for Value {}

macro_rules! conversions {
    ($($source:ty => $variant:ident,)*) => {$(
        impl From<$source> for Value {
            #[inline]
            fn from(source: $source) -> Self {
                Self::$variant(source.into())
            }
        }
    )*};
}

conversions! {
    bool => Bool,
    i32 => Int,
    u32 => Int,
    i64 => Int,
    f64 => Float,
    Numeric => Numeric,
    &str => Text,
    String => Text,
    Interval => Interval,
    Json => Jsonb,
    Vec<Value> => Array,
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(source: Option<T>) -> Self {
        source.map_or(Self::Null, Into::into)
    }
}
