//! Converting the values of Arrow to those of ReQL.

use arrow::array::{Array, AsArray, StructArray, downcast_dictionary_array};
use arrow::datatypes::{
    DataType, Date32Type, Date64Type, Float64Type, Int32Type, TimeUnit, TimestampMicrosecondType,
    TimestampMillisecondType, TimestampNanosecondType, TimestampSecondType,
};
use arrow::util::display::array_value_to_string;
use parquet::basic::LogicalType;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::{TIME_ZONE_UTC, time};
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_files::{Message, Occurrences, exact_number};
use uuid::Uuid;

const DAY_SECONDS: f64 = 86_400.0;

/// Converts values, and counts those that change.
#[derive(Default)]
pub struct Converter {
    line: u64,
    long_numbers: Occurrences,
    non_finite: Occurrences,
    fine_times: Occurrences,
}

impl Converter {
    /// Returns the number of the next row, from 1.
    pub fn begin_row(&mut self) -> u64 {
        self.line += 1;
        self.line
    }

    /// The value at a position of an array. Returns a message if it cannot be converted.
    pub fn value(&mut self, array: &dyn Array, at: usize) -> Result<Datum, String> {
        let text = || array_value_to_string(array, at).map_err(|error| error.to_string());
        let binary = |bytes: &[u8]| Datum::Binary(bytes.to_vec().into());
        Ok(match array.data_type() {
            _ if array.is_null(at) => Datum::Null,
            DataType::Null => Datum::Null,
            DataType::Boolean => Datum::Bool(array.as_boolean().value(at)),
            DataType::Int32 => Datum::Number(array.as_primitive::<Int32Type>().value(at).into()),
            DataType::Float64 => self.float(array.as_primitive::<Float64Type>().value(at)),
            // By way of the text, 0.1 does not become 0.10000000149.
            DataType::Float16 | DataType::Float32 => self.float(text()?.parse().unwrap_or(f64::NAN)),
            kind if kind.is_numeric() => self.exact(text()?),
            DataType::Utf8 => Datum::string(array.as_string::<i32>().value(at)),
            DataType::Binary => binary(array.as_binary::<i32>().value(at)),
            DataType::LargeBinary => binary(array.as_binary::<i64>().value(at)),
            DataType::BinaryView => binary(array.as_binary_view().value(at)),
            DataType::FixedSizeBinary(_) => binary(array.as_fixed_size_binary().value(at)),
            DataType::Date32 => {
                time(f64::from(array.as_primitive::<Date32Type>().value(at)) * DAY_SECONDS, TIME_ZONE_UTC)
            }
            DataType::Date64 => {
                time(array.as_primitive::<Date64Type>().value(at) as f64 / 1000.0, TIME_ZONE_UTC)
            }
            DataType::Timestamp(unit, _) => self.timestamp(array, at, *unit),
            DataType::List(_) => self.items(&array.as_list::<i32>().value(at))?,
            DataType::LargeList(_) => self.items(&array.as_list::<i64>().value(at))?,
            DataType::ListView(_) => self.items(&array.as_list_view::<i32>().value(at))?,
            DataType::LargeListView(_) => self.items(&array.as_list_view::<i64>().value(at))?,
            DataType::FixedSizeList(..) => self.items(&array.as_fixed_size_list().value(at))?,
            DataType::Struct(_) => self.fields(array.as_struct(), at)?,
            DataType::Map(..) => self.entries(&array.as_map().value(at))?,
            _ => downcast_dictionary_array!(
                array => self.value(array.values(), array.key(at).unwrap_or_default())?,
                // Other strings, times of day and durations.
                _ => Datum::string(text()?)
            ),
        })
    }

    fn float(&mut self, number: f64) -> Datum {
        Datum::number(number).unwrap_or_else(|_| {
            self.non_finite.add(self.line, || number.to_string());
            Datum::Null
        })
    }

    fn exact(&mut self, text: String) -> Datum {
        exact_number(&text).unwrap_or_else(|| {
            self.long_numbers.add(self.line, || text.clone());
            Datum::string(text)
        })
    }

    fn timestamp(&mut self, array: &dyn Array, at: usize, unit: TimeUnit) -> Datum {
        let (ticks, per_second) = match unit {
            TimeUnit::Second => (array.as_primitive::<TimestampSecondType>().value(at), 1),
            TimeUnit::Millisecond => (array.as_primitive::<TimestampMillisecondType>().value(at), 1000),
            TimeUnit::Microsecond => (array.as_primitive::<TimestampMicrosecondType>().value(at), 1_000_000),
            TimeUnit::Nanosecond => {
                (array.as_primitive::<TimestampNanosecondType>().value(at), 1_000_000_000)
            }
        };
        if ticks % per_second * 1000 % per_second != 0 {
            self.fine_times.add(self.line, || array_value_to_string(array, at).unwrap_or_default());
        }
        time(ticks as f64 / per_second as f64, TIME_ZONE_UTC)
    }

    fn items(&mut self, items: &dyn Array) -> Result<Datum, String> {
        (0..items.len()).map(|at| self.value(items, at)).collect::<Result<Vec<_>, _>>().map(Datum::array)
    }

    fn fields(&mut self, array: &StructArray, at: usize) -> Result<Datum, String> {
        let columns = array.fields().iter().zip(array.columns());
        let fields =
            columns.map(|(field, column)| Ok((field.name().as_str().into(), self.value(column, at)?)));
        object(fields.collect::<Result<_, String>>()?)
    }

    fn entries(&mut self, entries: &StructArray) -> Result<Datum, String> {
        let fields = (0..entries.len()).map(|at| {
            let key = array_value_to_string(entries.column(0), at).map_err(|error| error.to_string())?;
            Ok((key.into(), self.value(entries.column(1), at)?))
        });
        object(fields.collect::<Result<_, String>>()?)
    }

    /// Messages about the rows so far.
    pub fn notes(&self) -> Vec<Message> {
        let notes = [
            self.long_numbers
                .note("numbers with more digits than ReQL holds", "these are imported as strings"),
            self.non_finite.note("numbers that are not finite", "these are imported as null"),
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

/// Parses the JSON or the UUID that a column stores as text or as bytes.
pub fn with_logical_type(value: Datum, logical_type: Option<&LogicalType>) -> Result<Datum, String> {
    match (logical_type, &value) {
        (Some(LogicalType::Json), Datum::String(text)) => {
            json::parse(text.as_bytes(), ParseLimits::default()).map_err(|error| error.to_string())
        }
        (Some(LogicalType::Uuid), Datum::Binary(bytes)) => Uuid::from_slice(bytes)
            .map(|uuid| Datum::string(uuid.to_string()))
            .map_err(|error| error.to_string()),
        _ => Ok(value),
    }
}

/// The name of the type that the values of a column get.
pub fn type_name(kind: &DataType, logical_type: Option<&LogicalType>) -> &'static str {
    match (logical_type, kind) {
        (Some(LogicalType::Json), _) => "json",
        (Some(LogicalType::Uuid), _) => "string",
        (_, DataType::Dictionary(_, values)) => type_name(values, None),
        (_, DataType::Boolean) => "bool",
        (_, DataType::Date32 | DataType::Date64 | DataType::Timestamp(..)) => "time",
        (
            _,
            DataType::Binary | DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_),
        ) => "binary",
        _ if kind.is_numeric() => "number",
        _ if kind.is_nested() => "json",
        _ => "string",
    }
}
