//! Converting the values of Arrow to those of ReQL.

use std::collections::HashSet;

use arrow::array::{Array, AsArray, StructArray};
use arrow::datatypes::{
    DataType, Date32Type, Date64Type, Float32Type, Float64Type, Int32Type, Int64Type, Time64MicrosecondType,
    TimeUnit, TimestampMicrosecondType, TimestampMillisecondType, TimestampNanosecondType,
    TimestampSecondType,
};
use arrow::util::display::array_value_to_string;
use parquet::basic::{ConvertedType, LogicalType};
use parquet::schema::types::{ColumnDescPtr, ColumnPath};
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::{TIME_ZONE_UTC, time};
use photondb_datum::{Datum, NonFinite, ObjectBuilder, Text};
use photondb_files::{Message, Occurrences, exact_number, quote_long_integers, rounded_time};
use photondb_sql_value::datetime::DAY_US;
use photondb_sql_value::stored::{MAX_EXACT_INTEGER, to_datum};
use photondb_sql_value::{FixedEnvironment, Json, Kind, Value, to_text};
use uuid::Uuid;

use crate::footer::take_leaves;

const DAY_SECONDS: f64 = 86_400.0;

/// What the table does with the values of a column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Receiver {
    /// It stores them as they are, so they must be values of ReQL.
    #[default]
    Field,
    /// It gets a column with their type, which takes long numbers as strings, and microseconds.
    NeededColumn,
    /// It has such a column already. A value that cannot be stored is an error, as in SQL.
    DeclaredColumn,
    /// It has a column of JSON, in which the JSON value `null` differs from a missing one.
    JsonColumn,
}

impl Receiver {
    /// Whether it takes long numbers as strings, and times with microseconds.
    pub fn is_exact(self) -> bool {
        matches!(self, Self::NeededColumn | Self::DeclaredColumn)
    }
}

/// Converts values, and counts those that change.
#[derive(Default)]
pub struct Converter {
    /// Whether `bigint` and `numeric` get the forms in which declared columns store them.
    has_declared_numbers: bool,
    /// Whether the JSON in the file was written from values of ReQL.
    has_own_json: bool,
    /// The primitive columns of which all values become strings.
    text_leaves: HashSet<ColumnPath>,
    /// The receiver of the column that is being converted.
    pub receiver: Receiver,
    line: u64,
    long_numbers: Occurrences,
    non_finite: Occurrences,
    infinite_times: Occurrences,
    fine_times: Occurrences,
    nanoseconds: Occurrences,
}

impl Converter {
    /// Creates a converter for one file.
    pub fn new(has_declared_numbers: bool, has_own_json: bool, text_leaves: HashSet<ColumnPath>) -> Self {
        Self { has_declared_numbers, has_own_json, text_leaves, ..Self::default() }
    }

    /// Returns the number of the next row, from 1.
    pub fn begin_row(&mut self) -> u64 {
        self.line += 1;
        self.line
    }

    /// The value at a position of an array, which is stored in `leaves`. Returns a message if it is invalid.
    pub fn value(&mut self, array: &dyn Array, at: usize, leaves: &[ColumnDescPtr]) -> Result<Datum, String> {
        let text = || array_value_to_string(array, at).map_err(|error| error.to_string());
        let binary = |bytes: &[u8]| Datum::Binary(bytes.to_vec().into());
        let value = match array.data_type() {
            _ if array.is_null(at) => Datum::Null,
            DataType::Null => Datum::Null,
            DataType::Boolean => Datum::Bool(array.as_boolean().value(at)),
            DataType::Int32 => Datum::Number(array.as_primitive::<Int32Type>().value(at).into()),
            DataType::Float64 => self.float(array.as_primitive::<Float64Type>().value(at)),
            DataType::Float32 if array.as_primitive::<Float32Type>().value(at).fract() == 0.0 => {
                self.float(array.as_primitive::<Float32Type>().value(at).into())
            }
            // By way of the text, 0.1 does not become 0.10000000149.
            DataType::Float16 | DataType::Float32 => self.float(text()?.parse().unwrap_or(f64::NAN)),
            DataType::Int64 if self.has_declared_numbers => {
                bigint(array.as_primitive::<Int64Type>().value(at))
            }
            DataType::Decimal128(precision, _)
                if self.has_declared_numbers && u32::from(*precision) > f64::DIGITS =>
            {
                Datum::string(text()?)
            }
            kind if kind.is_numeric() && self.is_text(leaves) => Datum::string(text()?),
            DataType::Int64
                if array.as_primitive::<Int64Type>().value(at).unsigned_abs() <= MAX_EXACT_INTEGER =>
            {
                Datum::Number(array.as_primitive::<Int64Type>().value(at) as f64)
            }
            kind if kind.is_numeric() => self.exact(text()?),
            DataType::Utf8 => Datum::string(array.as_string::<i32>().value(at)),
            DataType::Binary => binary(array.as_binary::<i32>().value(at)),
            DataType::LargeBinary => binary(array.as_binary::<i64>().value(at)),
            DataType::BinaryView => binary(array.as_binary_view().value(at)),
            DataType::FixedSizeBinary(_) => binary(array.as_fixed_size_binary().value(at)),
            DataType::Date32 => match array.as_primitive::<Date32Type>().value(at) {
                days if days.saturating_abs() == i32::MAX => self.infinite_time(days.into()),
                days => time(f64::from(days) * DAY_SECONDS, TIME_ZONE_UTC),
            },
            DataType::Date64 => {
                time(array.as_primitive::<Date64Type>().value(at) as f64 / 1000.0, TIME_ZONE_UTC)
            }
            DataType::Timestamp(unit, _) => self.timestamp(array, at, *unit, leaves)?,
            // Arrow cannot print the end of the day, which SQL allows.
            DataType::Time64(TimeUnit::Microsecond)
                if array.as_primitive::<Time64MicrosecondType>().value(at) == DAY_US =>
            {
                Datum::from("24:00:00")
            }
            DataType::List(_) => self.items(&array.as_list::<i32>().value(at), leaves)?,
            DataType::Struct(_) => self.fields(array.as_struct(), at, leaves)?,
            DataType::Map(..) => self.entries(&array.as_map().value(at), leaves)?,
            // Other strings, times of day and durations.
            _ => Datum::string(text()?),
        };
        match (leaves, &value) {
            ([leaf], Datum::String(text)) if leaf.converted_type() == ConvertedType::JSON => self.json(text),
            ([leaf], _) => with_logical_type(value, leaf),
            _ => Ok(value),
        }
    }

    fn is_text(&self, leaves: &[ColumnDescPtr]) -> bool {
        !self.text_leaves.is_empty() && matches!(leaves, [leaf] if self.text_leaves.contains(leaf.path()))
    }

    /// Parses JSON. Returns a message if it is invalid.
    pub fn json(&mut self, text: &str) -> Result<Datum, String> {
        if self.receiver == Receiver::JsonColumn && text.trim() == "null" {
            return to_datum(&Value::Jsonb(Json::Null), Kind::Jsonb.into())
                .map_err(|error| error.message().to_owned());
        }
        if self.has_own_json {
            return parse_exact_json(text);
        }
        let quoted = quote_long_integers(text.as_bytes(), |integer| {
            self.long_numbers.add(self.line, || integer.to_owned());
            true
        });
        parse_json(&String::from_utf8_lossy(&quoted))
    }

    /// DuckDB writes `infinity` as the highest number of days or ticks, and `-infinity` as its negative.
    fn infinite_time(&mut self, ticks: i64) -> Datum {
        let infinity = if ticks < 0 { NonFinite::NegativeInfinity } else { NonFinite::Infinity };
        if !self.receiver.is_exact() {
            self.infinite_times.add(self.line, || infinity.name().to_owned());
        }
        Datum::from(infinity.name())
    }

    fn float(&mut self, number: f64) -> Datum {
        let Some(special) = NonFinite::from_number(number) else { return Datum::Number(number) };

        // The column converts the name, or refuses it if its type has no such value.
        if self.receiver == Receiver::DeclaredColumn {
            return Datum::from(special.name());
        }
        self.non_finite.add(self.line, || number.to_string());
        if number.is_nan() { Datum::Null } else { Datum::from(special.name()) }
    }

    fn exact(&mut self, text: String) -> Datum {
        exact_number(&text).unwrap_or_else(|| {
            if !self.receiver.is_exact() {
                self.long_numbers.add(self.line, || text.clone());
            }
            Datum::string(text)
        })
    }

    fn timestamp(
        &mut self,
        array: &dyn Array,
        at: usize,
        unit: TimeUnit,
        leaves: &[ColumnDescPtr],
    ) -> Result<Datum, String> {
        let Some((microseconds, is_rounded)) = timestamp_microseconds(array, at, unit) else {
            let (ticks, _) = ticks_and_factor(array, at, unit);
            if ticks.saturating_abs() < i64::MAX {
                return Err("the time is out of range".to_owned());
            }
            return Ok(self.infinite_time(ticks));
        };
        if self.is_text(leaves) {
            return timestamp_text(array, at, unit, microseconds);
        }
        let example = || format!("{} seconds since 1970", microseconds as f64 / 1e6);
        if !self.receiver.is_exact() {
            if is_rounded || microseconds % 1000 != 0 {
                self.fine_times.add(self.line, example);
            }
            return Ok(rounded_time(microseconds));
        }
        if is_rounded {
            self.nanoseconds.add(self.line, example);
        }
        to_datum(&Value::Timestamp(microseconds), Kind::Timestamptz.into())
            .map_err(|error| error.message().to_owned())
    }

    fn items(&mut self, items: &dyn Array, leaves: &[ColumnDescPtr]) -> Result<Datum, String> {
        (0..items.len())
            .map(|at| self.value(items, at, leaves))
            .collect::<Result<Vec<_>, _>>()
            .map(Datum::array)
    }

    fn fields(
        &mut self,
        array: &StructArray,
        at: usize,
        mut leaves: &[ColumnDescPtr],
    ) -> Result<Datum, String> {
        let columns = array.fields().iter().zip(array.columns());
        let fields = columns.map(|(field, column)| {
            let value = self.value(column, at, take_leaves(&mut leaves, field.data_type()))?;
            Ok((field.name().as_str().into(), value))
        });
        object(fields.collect::<Result<_, String>>()?)
    }

    fn entries(&mut self, entries: &StructArray, mut leaves: &[ColumnDescPtr]) -> Result<Datum, String> {
        take_leaves(&mut leaves, entries.column(0).data_type());
        let fields = (0..entries.len()).map(|at| {
            let key = array_value_to_string(entries.column(0), at).map_err(|error| error.to_string())?;
            Ok((key.into(), self.value(entries.column(1), at, leaves)?))
        });
        object(fields.collect::<Result<_, String>>()?)
    }

    /// Messages about the rows so far.
    pub fn notes(&self) -> Vec<Message> {
        let notes = [
            self.long_numbers
                .note("numbers with more digits than ReQL holds", "these are imported as strings"),
            self.non_finite.note(
                "numbers that are not finite",
                "NaN is imported as null, and the infinities as strings",
            ),
            self.infinite_times.note("times that are not finite", "these are imported as strings"),
            self.nanoseconds.note("times with digits below a microsecond", "these are rounded"),
            self.fine_times.note("times with digits below a millisecond", "these are rounded"),
        ];
        notes.into_iter().flatten().collect()
    }
}

/// An object with these fields. Returns a message if they form an invalid pseudo-type.
pub fn object(mut fields: Vec<(Text, Datum)>) -> Result<Datum, String> {
    // Fields that are added in the order of their names need not be moved.
    fields.sort_by(|left, right| left.0.cmp(&right.0));
    let mut object = ObjectBuilder::with_capacity(fields.len());
    object.extend(fields);
    object.into_datum().map_err(|error| error.to_string())
}

/// Parses JSON with arrays of any length. Returns a message if it is invalid.
pub fn parse_json(text: &str) -> Result<Datum, String> {
    let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
    json::parse(text.as_bytes(), limits).map_err(|error| error.to_string())
}

/// The same for JSON that this program has written, in which times may have microseconds.
pub fn parse_exact_json(text: &str) -> Result<Datum, String> {
    let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
    json::parse_exact(text.as_bytes(), limits).map_err(|error| error.to_string())
}

/// The microseconds since 1970 of a timestamp, and whether they are rounded. They stay within its second. `None` if
/// it is infinite or has no such number.
pub fn timestamp_microseconds(array: &dyn Array, at: usize, unit: TimeUnit) -> Option<(i64, bool)> {
    let (ticks, factor) = ticks_and_factor(array, at, unit);
    if ticks.saturating_abs() == i64::MAX {
        return None;
    }
    if unit != TimeUnit::Nanosecond {
        return Some((ticks.checked_mul(factor)?, false));
    }
    let fraction = ((ticks.rem_euclid(1_000_000_000) + 500) / 1000).min(999_999);
    Some((ticks.div_euclid(1_000_000_000) * 1_000_000 + fraction, ticks % 1000 != 0))
}

/// A timestamp in ISO 8601, with all decimals of its unit.
fn timestamp_text(array: &dyn Array, at: usize, unit: TimeUnit, microseconds: i64) -> Result<Datum, String> {
    let fraction = microseconds.rem_euclid(1_000_000);
    let second = Value::Timestamp(microseconds.saturating_sub(fraction));
    let second = to_text(&second, Kind::Timestamp.into(), &FixedEnvironment::default());
    let second = second.map_err(|error| error.message().to_owned())?.replacen(' ', "T", 1);
    Ok(Datum::string(match unit {
        TimeUnit::Nanosecond => {
            format!("{second}.{:09}Z", ticks_and_factor(array, at, unit).0.rem_euclid(1_000_000_000))
        }
        _ => format!("{second}.{fraction:06}Z"),
    }))
}

/// A timestamp in its own unit, and the microseconds of that unit, or 1 if it is finer.
fn ticks_and_factor(array: &dyn Array, at: usize, unit: TimeUnit) -> (i64, i64) {
    match unit {
        TimeUnit::Second => (array.as_primitive::<TimestampSecondType>().value(at), 1_000_000),
        TimeUnit::Millisecond => (array.as_primitive::<TimestampMillisecondType>().value(at), 1000),
        TimeUnit::Microsecond => (array.as_primitive::<TimestampMicrosecondType>().value(at), 1),
        TimeUnit::Nanosecond => (array.as_primitive::<TimestampNanosecondType>().value(at), 1),
    }
}

/// A number, or beyond 2^53 a string of 19 digits.
fn bigint(integer: i64) -> Datum {
    let sign = if integer < 0 { "-" } else { "" };
    exact_number(&integer.to_string())
        .unwrap_or_else(|| Datum::string(format!("{sign}{:019}", integer.unsigned_abs())))
}

/// An interval in ISO 8601, in which Arrow writes durations, too.
fn interval(bytes: &[u8]) -> Option<Datum> {
    let &[months, days, milliseconds] = bytes.as_chunks().0 else { return None };
    let [months, days, milliseconds] = [months, days, milliseconds].map(u32::from_le_bytes);
    Some(Datum::string(format!("P{months}M{days}DT{}S", f64::from(milliseconds) / 1000.0)))
}

/// Parses the UUID or interval that a column stores as bytes.
fn with_logical_type(value: Datum, leaf: &ColumnDescPtr) -> Result<Datum, String> {
    match (leaf.logical_type_ref(), &value) {
        (_, Datum::Binary(bytes)) if leaf.converted_type() == ConvertedType::INTERVAL => {
            Ok(interval(bytes).unwrap_or(value))
        }
        (Some(LogicalType::Uuid), Datum::Binary(bytes)) => Uuid::from_slice(bytes)
            .map(|uuid| Datum::string(uuid.to_string()))
            .map_err(|error| error.to_string()),
        _ => Ok(value),
    }
}

/// The name of the type that the values of a column get.
pub fn type_name(kind: &DataType, leaves: &[ColumnDescPtr]) -> &'static str {
    match (leaves, kind) {
        _ if kind.is_nested() => "json",
        ([leaf], _) if leaf.converted_type() == ConvertedType::JSON => "json",
        ([leaf], _) if leaf.converted_type() == ConvertedType::INTERVAL => "string",
        ([leaf], _) if leaf.logical_type_ref() == Some(&LogicalType::Uuid) => "string",
        (_, DataType::Boolean) => "bool",
        (_, DataType::Date32 | DataType::Date64 | DataType::Timestamp(..)) => "time",
        (
            _,
            DataType::Binary | DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_),
        ) => "binary",
        _ if kind.is_numeric() => "number",
        _ => "string",
    }
}
