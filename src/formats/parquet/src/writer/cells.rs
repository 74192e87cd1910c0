//! The type of Parquet for each declared type, and the cells of a column until they are written.

use arrow::datatypes::i256;
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as PhysicalType};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::{ByteArray, FixedLenByteArray};
use parquet::errors::ParquetError;
use parquet::schema::types::Type;
use photondb_datum::{Datum, json};
use photondb_sql_value::stored::is_json_null;
use photondb_sql_value::{Numeric, Value};
use photondb_table::ScalarType;

use super::FileColumn;
use crate::scales::ScaleWriter;

/// Maximum precision of a decimal that Arrow reads.
pub const DECIMAL_DIGITS_MAX: u32 = 76;
/// Maximum precision of a decimal of 16 bytes.
const SHORT_DECIMAL_DIGITS_MAX: u32 = 38;
const UUID_BYTES: i32 = 16;
/// The definition levels of a list: it is empty, it has a null, or it has a value.
const EMPTY_LIST: i16 = 1;
const NULL_ELEMENT: i16 = 2;
const ELEMENT: i16 = 3;

/// The type of a column's values, or of their elements.
pub fn element_type(name: &str, column: &FileColumn) -> Result<Type, ParquetError> {
    let builder =
        |physical| Type::primitive_type_builder(name, physical).with_repetition(Repetition::OPTIONAL);
    let fixed = |bytes| builder(PhysicalType::FIXED_LEN_BYTE_ARRAY).with_length(bytes);
    if let Some((precision, scale)) = column.digits {
        return fixed(decimal_bytes(precision) as i32)
            .with_precision(precision as i32)
            .with_scale(scale as i32)
            .with_logical_type(Some(LogicalType::decimal(scale as i32, precision as i32)))
            .build();
    }
    let (physical, logical) = match column.column.column_type.scalar {
        ScalarType::Uuid => return fixed(UUID_BYTES).with_logical_type(Some(LogicalType::Uuid)).build(),
        ScalarType::Boolean => (PhysicalType::BOOLEAN, None),
        ScalarType::SmallInt => (PhysicalType::INT32, Some(LogicalType::integer(16, true))),
        ScalarType::Integer => (PhysicalType::INT32, None),
        ScalarType::BigInt => (PhysicalType::INT64, None),
        ScalarType::Real => (PhysicalType::FLOAT, None),
        ScalarType::Double => (PhysicalType::DOUBLE, None),
        ScalarType::Bytea => (PhysicalType::BYTE_ARRAY, None),
        ScalarType::Json | ScalarType::Jsonb | ScalarType::File => {
            (PhysicalType::BYTE_ARRAY, Some(LogicalType::Json))
        }
        ScalarType::Date => (PhysicalType::INT32, Some(LogicalType::Date)),
        ScalarType::Time => (PhysicalType::INT64, Some(LogicalType::time(false, TimeUnit::MICROS))),
        ScalarType::Timestamp => (PhysicalType::INT64, Some(LogicalType::timestamp(false, TimeUnit::MICROS))),
        ScalarType::TimestampTz => {
            (PhysicalType::INT64, Some(LogicalType::timestamp(true, TimeUnit::MICROS)))
        }
        // Parquet's intervals have neither signs nor microseconds.
        ScalarType::Interval
        | ScalarType::TsVector
        | ScalarType::TsQuery
        | ScalarType::RegConfig
        | ScalarType::Numeric { .. }
        | ScalarType::UnconstrainedNumeric
        | ScalarType::Text
        | ScalarType::VarChar(_)
        | ScalarType::Char(_) => (PhysicalType::BYTE_ARRAY, Some(LogicalType::String)),
    };
    builder(physical).with_logical_type(logical).build()
}

fn decimal_bytes(precision: u32) -> usize {
    if precision <= SHORT_DECIMAL_DIGITS_MAX { size_of::<i128>() } else { size_of::<i256>() }
}

/// The cells of a column in a row group. Only the list for its physical type is used.
#[derive(Default)]
pub struct Cells {
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    booleans: Vec<bool>,
    integers: Vec<i64>,
    floats: Vec<f64>,
    bytes: Vec<ByteArray>,
    /// Those of all row groups so far.
    pub scales: ScaleWriter,
}

impl Cells {
    /// Adds a stored value. Returns a message if it does not fit.
    pub fn push(&mut self, column: &FileColumn, stored: &Datum) -> Result<(), String> {
        let declared = &column.column;
        if !declared.column_type.is_array {
            self.definitions.push(i16::from(!stored.is_null()));
            return match stored {
                Datum::Null => Ok(()),
                _ if declared.has_json() => self.push_json(stored),
                _ => self.push_value(column, &declared.value(stored)?),
            };
        }
        let values = declared.value(stored)?;
        let values = values.as_array().unwrap_or_default();
        if values.is_empty() {
            self.definitions.push(if stored.is_null() { 0 } else { EMPTY_LIST });
            self.repetitions.push(0);
        }
        for (position, (value, item)) in
            values.iter().zip(stored.as_array().into_iter().flatten()).enumerate()
        {
            self.definitions.push(if item.is_null() { NULL_ELEMENT } else { ELEMENT });
            self.repetitions.push(i16::from(position > 0));
            match item {
                Datum::Null => {}
                _ if declared.has_json() => self.push_json(&item)?,
                _ => self.push_value(column, value)?,
            }
        }
        Ok(())
    }

    fn push_json(&mut self, stored: &Datum) -> Result<(), String> {
        let stored = if is_json_null(stored.view()) { &Datum::Null } else { stored };
        self.bytes.push(json::to_string(stored).map_err(|error| error.to_string())?.into_bytes().into());
        Ok(())
    }

    fn push_value(&mut self, column: &FileColumn, value: &Value) -> Result<(), String> {
        match value {
            Value::Bool(flag) => self.booleans.push(*flag),
            Value::Int(integer) | Value::Time(integer) => self.integers.push(*integer),
            // For DuckDB, `-infinity` is one more than the lowest number.
            Value::Timestamp(microseconds) => self.integers.push((*microseconds).max(-i64::MAX)),
            Value::Date(days) => self.integers.push((*days).max(-i32::MAX).into()),
            Value::Float(number) => self.floats.push(*number),
            Value::Text(text) => self.bytes.push(text.as_bytes().to_vec().into()),
            Value::Bytes(bytes) => self.bytes.push(bytes.to_vec().into()),
            Value::Uuid(bytes) => self.bytes.push(bytes.to_vec().into()),
            Value::Interval(interval) => self.bytes.push(interval.to_string().into_bytes().into()),
            Value::Numeric(number) => {
                if column.digits.is_some() && column.column.keeps_digits() {
                    self.scales.push(number);
                }
                self.bytes.push(decimal(number, column.digits)?.into());
            }
            _ => return Err("Parquet has no type for the value".to_owned()),
        }
        Ok(())
    }

    /// Removes the cells, but not their scales.
    pub fn take(&mut self) -> Self {
        let mut taken = std::mem::take(self);
        self.scales = std::mem::take(&mut taken.scales);
        taken
    }

    /// Writes all cells.
    pub fn write(self, writer: &mut ColumnWriter<'_>) -> Result<usize, ParquetError> {
        let definitions = Some(self.definitions.as_slice());
        let repetitions = Some(self.repetitions.as_slice()).filter(|levels| !levels.is_empty());
        match writer {
            ColumnWriter::BoolColumnWriter(writer) => {
                writer.write_batch(&self.booleans, definitions, repetitions)
            }
            ColumnWriter::Int32ColumnWriter(writer) => {
                let integers: Vec<i32> = self.integers.iter().map(|integer| *integer as i32).collect();
                writer.write_batch(&integers, definitions, repetitions)
            }
            ColumnWriter::Int64ColumnWriter(writer) => {
                writer.write_batch(&self.integers, definitions, repetitions)
            }
            ColumnWriter::FloatColumnWriter(writer) => {
                let floats: Vec<f32> = self.floats.iter().map(|number| *number as f32).collect();
                writer.write_batch(&floats, definitions, repetitions)
            }
            ColumnWriter::DoubleColumnWriter(writer) => {
                writer.write_batch(&self.floats, definitions, repetitions)
            }
            ColumnWriter::ByteArrayColumnWriter(writer) => {
                writer.write_batch(&self.bytes, definitions, repetitions)
            }
            ColumnWriter::FixedLenByteArrayColumnWriter(writer) => {
                let bytes: Vec<FixedLenByteArray> = self.bytes.into_iter().map(Into::into).collect();
                writer.write_batch(&bytes, definitions, repetitions)
            }
            ColumnWriter::Int96ColumnWriter(_) => {
                Err(ParquetError::General("no column has 96 bits".to_owned()))
            }
        }
    }
}

/// The bytes of a decimal with a precision and a scale, or else of its text.
fn decimal(number: &Numeric, digits: Option<(u32, u32)>) -> Result<Vec<u8>, String> {
    let Some((precision, scale)) = digits else { return Ok(number.to_string().into_bytes()) };
    let fitted = number.with_precision(precision, scale).ok().filter(|fitted| fitted.compare(number).is_eq());
    let units = fitted.and_then(|fitted| i256::from_string(&fitted.to_string().replace('.', "")));
    let units = units.ok_or_else(|| format!("a number does not fit decimal({precision}, {scale})"))?;
    Ok(units.to_be_bytes()[size_of::<i256>() - decimal_bytes(precision)..].to_vec())
}
