//! The first pass over a file. It finds the columns with values that ReQL's numbers and times cannot hold, so that
//! all values of a column can get one type.

use std::collections::HashSet;

use arrow::array::{Array, AsArray};
use arrow::datatypes::{DataType, Field, Int64Type, TimeUnit};
use arrow::error::ArrowError;
use arrow::util::display::array_value_to_string;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use parquet::file::reader::ChunkReader;
use parquet::schema::types::{ColumnDescPtr, ColumnPath};
use photondb_datum::pseudo::exact_epoch_seconds;
use photondb_files::exact_number;
use photondb_sql_value::stored::MAX_EXACT_INTEGER;
use photondb_table::{ColumnType, ScalarType};

use crate::footer::{Footer, take_leaves};
use crate::values::timestamp_microseconds;
use crate::{BATCH_ROWS, Column};

/// Number of digits of the highest integer without a sign.
const UNSIGNED_DIGITS: u32 = 20;

/// The primitive columns that have such values.
#[derive(Default)]
pub struct Survey {
    long_numbers: HashSet<ColumnPath>,
    fine_times: HashSet<ColumnPath>,
    /// Those with times that not even a declared column can hold.
    unstorable_times: HashSet<ColumnPath>,
}

impl Survey {
    /// Reads those of the columns whose types allow such values.
    pub fn read<'a>(
        file: impl ChunkReader + 'static,
        footer: &Footer,
        columns: impl Iterator<Item = &'a Column>,
    ) -> Result<Self, ArrowError> {
        let mut survey = Self::default();
        let schema = footer.metadata.schema();
        let columns: Vec<&Column> =
            columns.filter(|column| may_be_inexact(schema.field(column.position).data_type())).collect();
        if columns.is_empty() {
            return Ok(survey);
        }
        let positions = columns.iter().map(|column| column.position);
        let projection = ProjectionMask::roots(footer.metadata.parquet_schema(), positions);
        let builder = ParquetRecordBatchReaderBuilder::new_with_metadata(file, footer.metadata.clone());
        for batch in builder.with_projection(projection).with_batch_size(BATCH_ROWS).build()? {
            for (column, array) in columns.iter().zip(batch?.columns()) {
                survey.add(array, &column.leaves)?;
            }
        }
        Ok(survey)
    }

    fn add(&mut self, array: &dyn Array, mut leaves: &[ColumnDescPtr]) -> Result<(), ArrowError> {
        let present = || (0..array.len()).filter(|at| array.is_valid(*at));
        match (array.data_type(), leaves) {
            (kind, _) if !may_be_inexact(kind) => {}
            (DataType::List(_), _) => self.add(array.as_list::<i32>().values(), leaves)?,
            (DataType::Map(..), _) => self.add(array.as_map().entries(), leaves)?,
            (DataType::Struct(_), _) => {
                for part in array.as_struct().columns() {
                    self.add(part, take_leaves(&mut leaves, part.data_type()))?;
                }
            }
            (DataType::Timestamp(unit, _), [leaf]) => {
                let times = present().filter_map(|at| timestamp_microseconds(array, at, *unit));
                for (microseconds, is_rounded) in times.filter(|time| time.1 || time.0 % 1000 != 0) {
                    let is_storable = !is_rounded && exact_epoch_seconds(microseconds).is_some();
                    let found = if is_storable { &mut self.fine_times } else { &mut self.unstorable_times };
                    if !found.contains(leaf.path()) {
                        found.insert(leaf.path().clone());
                    }
                }
            }
            (_, [leaf]) if !self.long_numbers.contains(leaf.path()) => {
                for at in present() {
                    let is_long = match array.as_primitive_opt::<Int64Type>() {
                        Some(integers) => integers.value(at).unsigned_abs() > MAX_EXACT_INTEGER,
                        None => exact_number(&array_value_to_string(array, at)?).is_none(),
                    };
                    if is_long {
                        self.long_numbers.insert(leaf.path().clone());
                        break;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether a primitive column has values that ReQL cannot hold.
    pub fn is_inexact(&self, path: &ColumnPath) -> bool {
        [&self.long_numbers, &self.fine_times, &self.unstorable_times]
            .iter()
            .any(|paths| paths.contains(path))
    }

    /// The type with which a table must declare a column to keep its values. `None` if it need not, or cannot.
    pub fn needed_type(&self, field: &Field, leaves: &[ColumnDescPtr]) -> Option<ColumnType> {
        let path = leaves.first()?.path();
        let has_fine_times = self.fine_times.contains(path) && !self.unstorable_times.contains(path);
        if !has_fine_times && !self.long_numbers.contains(path) {
            return None;
        }
        let (element, is_array) = match field.data_type() {
            DataType::List(item) => (item.data_type(), true),
            other => (other, false),
        };
        let scalar = match element {
            DataType::Int64 => ScalarType::BigInt,
            DataType::UInt64 => ScalarType::Numeric { precision: UNSIGNED_DIGITS, scale: 0 },
            DataType::Timestamp(_, None) => ScalarType::Timestamp,
            DataType::Timestamp(_, Some(_)) => ScalarType::TimestampTz,
            DataType::Decimal64(precision, scale)
            | DataType::Decimal128(precision, scale)
            | DataType::Decimal256(precision, scale) => {
                ScalarType::Numeric { precision: (*precision).into(), scale: u32::try_from(*scale).ok()? }
            }
            _ => return None,
        };
        Some(ColumnType { scalar, is_array })
    }
}

fn may_be_inexact(kind: &DataType) -> bool {
    match kind {
        DataType::Struct(fields) => fields.iter().any(|field| may_be_inexact(field.data_type())),
        DataType::List(item) | DataType::Map(item, _) => may_be_inexact(item.data_type()),
        DataType::Decimal64(precision, _)
        | DataType::Decimal128(precision, _)
        | DataType::Decimal256(precision, _) => u32::from(*precision) > f64::DIGITS,
        DataType::Timestamp(unit, _) => matches!(unit, TimeUnit::Microsecond | TimeUnit::Nanosecond),
        other => matches!(other, DataType::Int64 | DataType::UInt64),
    }
}
