//! The types of columns, and how values become their cells.

use bytes::Bytes;
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as PhysicalType};
use parquet::errors::ParquetError;
use parquet::schema::types::Type;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::packed::Writer;
use photondb_datum::pseudo::TIME_ZONE_UTC;
use photondb_datum::{Datum, DatumRef};
use photondb_table::{ColumnType, ScalarType};
use serde::{Deserialize, Serialize};

use super::cells::{Cell, Cells};

/// Up to this magnitude, a `bigint` is stored as a number.
const EXACT_INTEGER_MAX: u64 = 1 << 53;
/// Up to this precision, a `numeric` is stored as a number.
const NUMBER_DIGITS_MAX: u32 = 15;
const DAY_SECONDS: f64 = 86_400.0;
const SECOND_MICROSECONDS: f64 = 1e6;

/// The type of a column in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Boolean,
    Integer,
    BigInt,
    Double,
    Decimal { precision: u32, scale: u32 },
    Text,
    Binary,
    Date,
    Timestamp { has_zone: bool },
    Json,
}

/// The value that a cell represents.
pub(crate) enum Value<'a> {
    Borrowed(DatumRef<'a>),
    Owned(Datum),
    /// Seconds since 1970, in UTC.
    Time(f64),
}

impl Value<'_> {
    pub(crate) fn write(&self, writer: &mut Writer) {
        match self {
            Self::Borrowed(value) => writer.value(*value),
            Self::Owned(value) => writer.value(value.view()),
            Self::Time(seconds) => writer.time(*seconds, b"+00:00"),
        }
    }

    /// Whether this is exactly the value, apart from the zone of a time.
    fn matches(&self, value: DatumRef<'_>) -> bool {
        match self {
            Self::Borrowed(own) => own.is_identical(value),
            Self::Owned(own) => own.view().is_identical(value),
            Self::Time(own) => seconds(value).is_some_and(|seconds| seconds.to_bits() == own.to_bits()),
        }
    }
}

impl Kind {
    pub(crate) fn declared(column_type: ColumnType) -> Self {
        match column_type.scalar {
            _ if column_type.is_array => Self::Json,
            ScalarType::Boolean => Self::Boolean,
            ScalarType::SmallInt | ScalarType::Integer => Self::Integer,
            ScalarType::BigInt => Self::BigInt,
            ScalarType::Real | ScalarType::Double => Self::Double,
            ScalarType::Numeric { .. } if column_type.is_wide_numeric() => Self::Text,
            ScalarType::Numeric { precision, scale } => Self::Decimal { precision, scale },
            // Longer values are kept beside the column, like any that do not fit.
            ScalarType::UnconstrainedNumeric => Self::Decimal { precision: 38, scale: 10 },
            ScalarType::Text
            | ScalarType::VarChar(_)
            | ScalarType::Char(_)
            | ScalarType::Time
            | ScalarType::Interval
            | ScalarType::TsVector
            | ScalarType::TsQuery
            | ScalarType::RegConfig
            | ScalarType::Uuid => Self::Text,
            ScalarType::Bytea => Self::Binary,
            ScalarType::Json | ScalarType::Jsonb | ScalarType::File => Self::Json,
            ScalarType::Date => Self::Date,
            ScalarType::Timestamp => Self::Timestamp { has_zone: false },
            ScalarType::TimestampTz => Self::Timestamp { has_zone: true },
        }
    }

    /// The kind for an undeclared value, unless it is null.
    ///
    /// Whole numbers are doubles, too. Other programs take the types of many files from the first one, and would round.
    pub(crate) fn inferred(value: DatumRef<'_>) -> Option<Self> {
        Some(match value {
            DatumRef::Null => return None,
            DatumRef::Bool(_) => Self::Boolean,
            DatumRef::Number(_) => Self::Double,
            DatumRef::String(_) => Self::Text,
            DatumRef::Binary(_) => Self::Binary,
            _ if seconds(value).is_some() => Self::Timestamp { has_zone: true },
            _ => Self::Json,
        })
    }

    pub(crate) fn physical_type(self) -> PhysicalType {
        match self {
            Self::Boolean => PhysicalType::BOOLEAN,
            Self::Integer | Self::Date => PhysicalType::INT32,
            Self::BigInt | Self::Timestamp { .. } => PhysicalType::INT64,
            Self::Double => PhysicalType::DOUBLE,
            Self::Decimal { .. } => PhysicalType::FIXED_LEN_BYTE_ARRAY,
            Self::Text | Self::Binary | Self::Json => PhysicalType::BYTE_ARRAY,
        }
    }

    pub(crate) fn parquet_type(self, name: &str) -> Result<Type, ParquetError> {
        let mut builder =
            Type::primitive_type_builder(name, self.physical_type()).with_repetition(Repetition::OPTIONAL);
        let logical_type = match self {
            Self::Decimal { precision, scale } => {
                builder = builder
                    .with_length(size_of::<i128>() as i32)
                    .with_precision(precision as i32)
                    .with_scale(scale as i32);
                Some(LogicalType::decimal(scale as i32, precision as i32))
            }
            Self::Text => Some(LogicalType::String),
            Self::Json => Some(LogicalType::Json),
            Self::Date => Some(LogicalType::Date),
            Self::Timestamp { has_zone } => Some(LogicalType::timestamp(has_zone, TimeUnit::MICROS)),
            Self::Boolean | Self::Integer | Self::BigInt | Self::Double | Self::Binary => None,
        };
        builder.with_logical_type(logical_type).build()
    }

    /// Appends the cell for a value within `document`, or null if it does not fit. Returns whether the cell has all of it.
    pub(crate) fn encode(self, value: DatumRef<'_>, document: &Bytes, cells: &mut Cells) -> bool {
        match (self, value) {
            (Self::Text, DatumRef::String(bytes)) if value.as_str().is_some() => {
                cells.push_bytes(document.slice_ref(bytes))
            }
            (Self::Binary, DatumRef::Binary(bytes)) => cells.push_bytes(document.slice_ref(bytes)),
            (Self::Json, _) if !value.is_null() => {
                let mut text = Vec::new();
                match json::write_ref(value, &mut text) {
                    Ok(()) => cells.push_bytes(text.into()),
                    Err(_) => cells.push(None),
                }
            }
            _ => {
                let is_exact =
                    |cell: &Cell<'_>| self.decode(*cell).is_some_and(|decoded| decoded.matches(value));
                cells.push(self.nearest_cell(value).filter(is_exact))
                    && value.get("timezone").is_none_or(|zone| zone.as_str() == Some(TIME_ZONE_UTC))
            }
        }
    }

    fn nearest_cell(self, value: DatumRef<'_>) -> Option<Cell<'static>> {
        Some(match (self, value) {
            (Self::Boolean, DatumRef::Bool(value)) => Cell::Boolean(value),
            (Self::Double, DatumRef::Number(number)) => Cell::Double(number),
            (Self::Integer, DatumRef::Number(number)) => Cell::Integer(number as i32),
            (Self::BigInt, DatumRef::Number(number)) => Cell::Long(number as i64),
            (Self::BigInt, _) => Cell::Long(value.as_str()?.parse().ok()?),
            (Self::Date, _) => Cell::Integer((seconds(value)? / DAY_SECONDS) as i32),
            (Self::Timestamp { .. }, _) => {
                // Multiplying all seconds at once can miss the nearest microsecond.
                let seconds = seconds(value)?;
                let whole = (seconds.trunc() as i64).checked_mul(SECOND_MICROSECONDS as i64)?;
                Cell::Long(whole.checked_add((seconds.fract() * SECOND_MICROSECONDS).round() as i64)?)
            }
            (Self::Decimal { precision, scale }, _) => {
                let units = match value {
                    DatumRef::Number(number) => (number * 10_u128.pow(scale) as f64).round() as i128,
                    _ => value.as_str()?.replace('.', "").parse().ok()?,
                };
                (units.unsigned_abs() < 10_u128.pow(precision)).then_some(Cell::Decimal(units))?
            }
            _ => return None,
        })
    }

    /// The value of a cell. `None` if it is invalid.
    #[inline]
    pub(crate) fn decode(self, cell: Cell<'_>) -> Option<Value<'_>> {
        let number = |number| Value::Borrowed(DatumRef::Number(number));
        Some(match (self, cell) {
            (_, Cell::Boolean(value)) => Value::Borrowed(DatumRef::Bool(value)),
            (_, Cell::Double(value)) => number(value),
            (Self::Date, Cell::Integer(days)) => Value::Time(f64::from(days) * DAY_SECONDS),
            (_, Cell::Integer(integer)) => number(integer.into()),
            (Self::BigInt, Cell::Long(integer)) => match integer.unsigned_abs() {
                ..=EXACT_INTEGER_MAX => number(integer as f64),
                magnitude => Value::Owned(format!("{}{magnitude:019}", sign(integer < 0)).into()),
            },
            (_, Cell::Long(microseconds)) if microseconds.unsigned_abs() > EXACT_INTEGER_MAX => {
                Value::Time((microseconds / 1000) as f64 / 1000.0)
            }
            (_, Cell::Long(microseconds)) => Value::Time(microseconds as f64 / SECOND_MICROSECONDS),
            (Self::Decimal { precision: ..=NUMBER_DIGITS_MAX, scale }, Cell::Decimal(units)) => {
                number(units as i64 as f64 / 10_u64.pow(scale) as f64)
            }
            (Self::Decimal { scale, .. }, Cell::Decimal(units)) => {
                Value::Owned(decimal_text(units, scale).into())
            }
            (_, Cell::Decimal(_)) => return None,
            (Self::Text, Cell::Bytes(bytes)) => Value::Borrowed(DatumRef::String(bytes)),
            (Self::Json, Cell::Bytes(text)) => Value::Owned(parse_json(text)?),
            (_, Cell::Bytes(bytes)) => Value::Borrowed(DatumRef::Binary(bytes)),
        })
    }
}

pub(crate) fn parse_json(text: &[u8]) -> Option<Datum> {
    json::parse(text, ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() }).ok()
}

fn seconds(value: DatumRef<'_>) -> Option<f64> {
    let time = value.as_object().filter(|object| object.pseudo_type().is_some())?;
    Some(time.usual_time()?.0)
}

fn sign(is_negative: bool) -> &'static str {
    if is_negative { "-" } else { "" }
}

fn decimal_text(units: i128, scale: u32) -> String {
    let one = 10_u128.pow(scale);
    let magnitude = units.unsigned_abs();
    match scale as usize {
        0 => units.to_string(),
        width => format!("{}{}.{:0width$}", sign(units < 0), magnitude / one, magnitude % one),
    }
}
