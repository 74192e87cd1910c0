//! The cells of one column in one row group, and their pages.

use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::Type as PhysicalType;
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::{
    BoolType, ByteArray, ByteArrayType, DataType, DoubleType, FixedLenByteArray, FixedLenByteArrayType,
    Int32Type, Int64Type,
};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use parquet::file::writer::SerializedColumnWriter;

/// The position of a cell that is null.
const NULL: u32 = u32::MAX;

/// A value of one of Parquet's physical types.
#[derive(Clone, Copy)]
pub(crate) enum Cell<'a> {
    Boolean(bool),
    Integer(i32),
    Long(i64),
    Double(f64),
    Decimal(i128),
    Bytes(&'a [u8]),
}

enum Values {
    Boolean(Vec<bool>),
    Integer(Vec<i32>),
    Long(Vec<i64>),
    Double(Vec<f64>),
    Decimal(Vec<FixedLenByteArray>),
    Bytes(Vec<ByteArray>),
}

/// A decoded column chunk.
pub(crate) struct Cells {
    /// The values that are not null.
    values: Values,
    /// For each row, its position in `values`.
    positions: Vec<u32>,
    /// The size of the pages that the values share.
    page_bytes: usize,
}

impl Cells {
    pub(crate) fn new(physical_type: PhysicalType) -> Self {
        let values = match physical_type {
            PhysicalType::BOOLEAN => Values::Boolean(Vec::new()),
            PhysicalType::INT32 => Values::Integer(Vec::new()),
            PhysicalType::INT64 => Values::Long(Vec::new()),
            PhysicalType::DOUBLE => Values::Double(Vec::new()),
            PhysicalType::FIXED_LEN_BYTE_ARRAY => Values::Decimal(Vec::new()),
            _ => Values::Bytes(Vec::new()),
        };
        Self { values, positions: Vec::new(), page_bytes: 0 }
    }

    /// Appends a cell of a fixed size, or null. Returns whether the row has a value.
    pub(crate) fn push(&mut self, cell: Option<Cell<'_>>) -> bool {
        let position = match (&mut self.values, cell) {
            (Values::Boolean(values), Some(Cell::Boolean(value))) => append(values, value),
            (Values::Integer(values), Some(Cell::Integer(value))) => append(values, value),
            (Values::Long(values), Some(Cell::Long(value))) => append(values, value),
            (Values::Double(values), Some(Cell::Double(value))) => append(values, value),
            (Values::Decimal(values), Some(Cell::Decimal(units))) => {
                append(values, units.to_be_bytes().to_vec().into())
            }
            _ => NULL,
        };
        self.positions.push(position);
        position != NULL
    }

    /// Appends bytes without copying them. Returns whether the row has a value.
    pub(crate) fn push_bytes(&mut self, bytes: Bytes) -> bool {
        let Values::Bytes(values) = &mut self.values else { return self.push(None) };
        self.positions.push(append(values, bytes.into()));
        true
    }

    /// Appends nulls until there are so many rows.
    pub(crate) fn pad(&mut self, rows: usize) {
        self.positions.resize(rows, NULL);
    }

    /// The cell of a row, unless it is null.
    #[inline]
    pub(crate) fn get(&self, row: usize) -> Option<Cell<'_>> {
        let position = *self.positions.get(row)? as usize;
        Some(match &self.values {
            Values::Boolean(values) => Cell::Boolean(*values.get(position)?),
            Values::Integer(values) => Cell::Integer(*values.get(position)?),
            Values::Long(values) => Cell::Long(*values.get(position)?),
            Values::Double(values) => Cell::Double(*values.get(position)?),
            Values::Decimal(values) => {
                Cell::Decimal(i128::from_be_bytes(values.get(position)?.data().try_into().ok()?))
            }
            Values::Bytes(values) => Cell::Bytes(values.get(position)?.data()),
        })
    }

    pub(crate) fn bytes(&self, row: usize) -> Option<&[u8]> {
        if let Cell::Bytes(bytes) = self.get(row)? { Some(bytes) } else { None }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let values = match &self.values {
            Values::Boolean(values) => size_of_val(&**values),
            Values::Integer(values) => size_of_val(&**values),
            Values::Long(values) => size_of_val(&**values),
            Values::Double(values) => size_of_val(&**values),
            Values::Decimal(values) => size_of_val(&**values) + self.page_bytes,
            Values::Bytes(values) => size_of_val(&**values) + self.page_bytes,
        };
        size_of::<Self>() + size_of_val(&*self.positions) + values
    }

    pub(crate) fn write(&self, mut writer: SerializedColumnWriter<'_>) -> Result<()> {
        let levels: Vec<i16> = self.positions.iter().map(|position| (*position != NULL).into()).collect();
        let levels = Some(&levels[..]);
        match &self.values {
            Values::Boolean(values) => writer.typed::<BoolType>().write_batch(values, levels, None),
            Values::Integer(values) => writer.typed::<Int32Type>().write_batch(values, levels, None),
            Values::Long(values) => writer.typed::<Int64Type>().write_batch(values, levels, None),
            Values::Double(values) => writer.typed::<DoubleType>().write_batch(values, levels, None),
            Values::Decimal(values) => {
                writer.typed::<FixedLenByteArrayType>().write_batch(values, levels, None)
            }
            Values::Bytes(values) => writer.typed::<ByteArrayType>().write_batch(values, levels, None),
        }?;
        writer.close()
    }

    /// Decodes the bytes of a column chunk.
    pub(crate) fn read(chunk: &ColumnChunkMetaData, bytes: Bytes) -> Result<Self> {
        let mut cells = Self::new(chunk.column_type());
        let levels = match &mut cells.values {
            Values::Boolean(values) => read_pages::<BoolType>(chunk, bytes, values),
            Values::Integer(values) => read_pages::<Int32Type>(chunk, bytes, values),
            Values::Long(values) => read_pages::<Int64Type>(chunk, bytes, values),
            Values::Double(values) => read_pages::<DoubleType>(chunk, bytes, values),
            Values::Decimal(values) => read_pages::<FixedLenByteArrayType>(chunk, bytes, values),
            Values::Bytes(values) => read_pages::<ByteArrayType>(chunk, bytes, values),
        }?;
        let mut count = 0;
        let position = |level: &i16| {
            count += *level as u32;
            if *level == 0 { NULL } else { count - 1 }
        };
        cells.positions = levels.iter().map(position).collect();
        cells.page_bytes = chunk.uncompressed_size() as usize;
        Ok(cells)
    }
}

fn append<T>(values: &mut Vec<T>, value: T) -> u32 {
    values.push(value);
    values.len() as u32 - 1
}

/// Returns the definition level of each row.
fn read_pages<T: DataType>(
    chunk: &ColumnChunkMetaData,
    bytes: Bytes,
    values: &mut Vec<T::T>,
) -> Result<Vec<i16>> {
    let rows = chunk.num_values() as usize;
    let window = Arc::new(Window { start: chunk.byte_range().0, bytes });
    let pages = Box::new(SerializedPageReader::new(window, chunk, rows, None)?);
    let mut levels = Vec::with_capacity(rows);
    ColumnReaderImpl::<T>::new(chunk.column_descr_ptr(), pages).read_records(
        rows,
        Some(&mut levels),
        None,
        values,
    )?;
    if levels.len() == rows { Ok(levels) } else { Err(ParquetError::EOF("a column lacks rows".to_owned())) }
}

/// A part of a file, addressed by the offsets of the whole.
struct Window {
    start: u64,
    bytes: Bytes,
}

impl Length for Window {
    fn len(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }
}

impl ChunkReader for Window {
    type T = <Bytes as ChunkReader>::T;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        self.bytes.get_read(start.saturating_sub(self.start))
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        self.bytes.get_bytes(start.saturating_sub(self.start), length)
    }
}
