//! Reading the rows of Parquet files as documents, for [`photondb_files::enable_parquet`].
//!
//! Invariants: a value that ReQL cannot hold exactly gets a note. Memory is bounded by a batch of
//! rows. A damaged file is an error, also where the decoder panics.
//!
//! Does not know about: servers, tables, the cold tier.

mod values;

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Schema, TimeUnit};
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::{
    ArrowReaderMetadata, ArrowReaderOptions, ParquetRecordBatchReader, ParquetRecordBatchReaderBuilder,
};
use parquet::basic::{Compression, LogicalType, Type as PhysicalType};
use parquet::errors::ParquetError;
use parquet::file::reader::ChunkReader;
use photondb_datum::{Datum, Text};
use photondb_files::{Description, FileError, Message, ReadOptions, Row, RowReader, Seekable};

use values::Converter;

/// Number of rows that are decoded at once. It is small, because a row may have megabytes.
const BATCH_ROWS: usize = 64;

/// A column with the meaning that Arrow's type does not show, such as JSON or UUID.
struct Column {
    name: Text,
    logical_type: Option<LogicalType>,
}

struct ParquetRows {
    name: String,
    batches: ParquetRecordBatchReader,
    columns: Vec<Column>,
    /// The current batch and the number of its rows that were returned.
    batch: Option<(RecordBatch, usize)>,
    converter: Converter,
    description: Description,
}

/// Opens a file. `name` is its name for errors.
pub fn open(name: &str, file: Seekable, options: &ReadOptions) -> Result<Box<dyn RowReader>, FileError> {
    Ok(Box::new(match file {
        Seekable::File(file) => ParquetRows::open(name, file, options)?,
        Seekable::Memory(bytes) => ParquetRows::open(name, bytes.into_inner(), options)?,
    }))
}

impl ParquetRows {
    fn open(name: &str, file: impl ChunkReader + 'static, options: &ReadOptions) -> Result<Self, FileError> {
        let metadata = decode(name, || read_metadata(&file))?;
        let mut chunks = metadata.metadata().row_groups().iter().flat_map(|group| group.columns());
        if chunks.any(|chunk| matches!(chunk.compression(), Compression::BROTLI(_) | Compression::LZO)) {
            let text = "Brotli and LZO cannot be read: write the file with Snappy, Zstandard, gzip or LZ4";
            return Err(FileError::whole(name, text));
        }
        let mut description = Description { encoding: "UTF-8", ..Description::default() };
        let mut columns = Vec::new();
        let mut positions = Vec::new();
        let stored = metadata.parquet_schema().root_schema().get_fields();
        for (position, (field, stored)) in metadata.schema().fields().iter().zip(stored).enumerate() {
            if options.fields.is_empty() || options.fields.contains(field.name()) {
                let logical_type = stored.get_basic_info().logical_type_ref().cloned();
                description.columns.push((
                    field.name().clone(),
                    values::type_name(field.data_type(), logical_type.as_ref()),
                ));
                columns.push(Column { name: field.name().as_str().into(), logical_type });
                positions.push(position);
            }
        }
        let mut names = std::collections::HashSet::new();
        if let Some(column) = columns.iter().find(|column| !names.insert(column.name.as_str())) {
            return Err(FileError::whole(name, format!("two columns have the name `{}`", column.name)));
        }
        let projection = ProjectionMask::roots(metadata.parquet_schema(), positions);
        let builder = ParquetRecordBatchReaderBuilder::new_with_metadata(file, metadata);
        let batches =
            decode(name, || builder.with_projection(projection).with_batch_size(BATCH_ROWS).build())?;
        Ok(Self {
            name: name.to_owned(),
            batches,
            columns,
            batch: None,
            converter: Converter::default(),
            description,
        })
    }
}

/// Reads the footer. Spark's old timestamps are decoded as microseconds: nanoseconds end in 2262.
fn read_metadata(file: &impl ChunkReader) -> Result<ArrowReaderMetadata, ParquetError> {
    let metadata = ArrowReaderMetadata::load(file, ArrowReaderOptions::new())?;
    let mut fields = metadata.schema().fields().to_vec();
    let mut is_changed = false;
    for (field, stored) in fields.iter_mut().zip(metadata.parquet_schema().root_schema().get_fields()) {
        if stored.is_primitive() && stored.get_physical_type() == PhysicalType::INT96 {
            *field = Arc::new(
                field.as_ref().clone().with_data_type(DataType::Timestamp(TimeUnit::Microsecond, None)),
            );
            is_changed = true;
        }
    }
    if !is_changed {
        return Ok(metadata);
    }
    let options = ArrowReaderOptions::new().with_schema(Arc::new(Schema::new(fields)));
    ArrowReaderMetadata::try_new(Arc::clone(metadata.metadata()), options)
}

/// Runs a step of the decoder, which panics on some damaged files.
fn decode<T, E: Display>(name: &str, step: impl FnOnce() -> Result<T, E>) -> Result<T, FileError> {
    let cause = match catch_unwind(AssertUnwindSafe(step)) {
        Ok(Ok(value)) => return Ok(value),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "its data is invalid".to_owned(),
    };
    Err(FileError::whole(name, format!("the Parquet file is damaged or incomplete: {cause}")))
}

impl RowReader for ParquetRows {
    fn next_row(&mut self) -> Result<Option<Row>, FileError> {
        if self.batch.as_ref().is_none_or(|(batch, position)| *position == batch.num_rows()) {
            self.batch = decode(&self.name, || self.batches.next().transpose())?.map(|batch| (batch, 0));
        }
        let Some((batch, position)) = &mut self.batch else { return Ok(None) };
        let line = self.converter.begin_row();
        let mut fields = Vec::with_capacity(self.columns.len());
        for (Column { name, logical_type }, array) in self.columns.iter().zip(batch.columns()) {
            let value = self.converter.value(array, *position);
            let value = value.and_then(|value| values::with_logical_type(value, logical_type.as_ref()));
            let value =
                value.map_err(|text| FileError::line(&self.name, line, format!("`{name}`: {text}")))?;
            fields.push((name.clone(), value));
        }
        *position += 1;
        let document: Datum =
            values::object(fields).map_err(|text| FileError::line(&self.name, line, text))?;
        Ok(Some(Row { document, line }))
    }

    fn description(&self) -> &Description {
        &self.description
    }

    fn notes(&self) -> Vec<Message> {
        self.converter.notes()
    }
}
