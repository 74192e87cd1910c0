//! Reading the rows of Parquet files as documents, for [`photondb_files::enable_parquet`].
//!
//! Invariants: a value that ReQL cannot hold exactly gets a note. Memory is bounded by a batch of
//! rows. A damaged file is an error, also where the decoder panics.
//!
//! Does not know about: servers, tables, storages.

mod cold;
mod footer;
mod implied;
mod values;

use std::collections::HashSet;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use arrow::array::RecordBatch;
use arrow::datatypes::FieldRef;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::{ParquetRecordBatchReader, ParquetRecordBatchReaderBuilder};
use parquet::basic::Compression;
use parquet::file::reader::ChunkReader;
use parquet::schema::types::ColumnDescPtr;
use photondb_datum::Text;
use photondb_files::{Description, FileError, Message, ReadOptions, Row, RowReader, Seekable};

use cold::ColdLayout;
use footer::{Footer, take_leaves};
use implied::ImpliedColumn;
use values::Converter;

/// Number of rows that are decoded at once. It is small, because a row may have megabytes.
const BATCH_ROWS: usize = 64;

/// A stored column that is read.
struct Column {
    name: Text,
    leaves: Vec<ColumnDescPtr>,
}

struct ParquetRows {
    name: String,
    batches: ParquetRecordBatchReader,
    columns: Vec<Column>,
    implied: Vec<ImpliedColumn>,
    cold: Option<ColdLayout>,
    /// The current batch and the number of its rows that were returned.
    batch: Option<(RecordBatch, usize)>,
    converter: Converter,
    description: Description,
    column_notes: Vec<Message>,
}

/// Opens a file. `name` is its path, for errors and for the keys of its partition.
pub fn open(name: &str, file: Seekable, options: &ReadOptions) -> Result<Box<dyn RowReader>, FileError> {
    Ok(Box::new(match file {
        Seekable::File(file) => ParquetRows::open(name, file, options)?,
        Seekable::Memory(bytes) => ParquetRows::open(name, bytes.into_inner(), options)?,
    }))
}

impl ParquetRows {
    fn open(name: &str, file: impl ChunkReader + 'static, options: &ReadOptions) -> Result<Self, FileError> {
        let footer = decode(name, || Footer::read(&file))?;
        let mut chunks = footer.metadata.metadata().row_groups().iter().flat_map(|group| group.columns());
        if chunks.any(|chunk| matches!(chunk.compression(), Compression::BROTLI(_) | Compression::LZO)) {
            let text = "Brotli and LZO cannot be read: write the file with Snappy, Zstandard, gzip or LZ4";
            return Err(FileError::whole(name, text));
        }
        let mut description = Description { encoding: "UTF-8", ..Description::default() };
        let mut columns = Vec::new();
        let mut positions = Vec::new();
        let mut column_notes = Vec::new();
        let cold = ColdLayout::from_footer(&footer);
        let is_wanted =
            |name: &str| options.fields.is_empty() || options.fields.iter().any(|field| field == name);
        let mut remaining_leaves = footer.leaves.as_slice();
        for (position, field) in footer.metadata.schema().fields().iter().enumerate() {
            let leaves = take_leaves(&mut remaining_leaves, field.data_type());
            let is_reserved = cold.is_some() && ColdLayout::RESERVED.contains(&field.name().as_str());
            if !is_reserved {
                if !is_wanted(field.name()) {
                    continue;
                }
                description
                    .columns
                    .push((field.name().clone(), values::type_name(field.data_type(), leaves)));
                column_notes.extend(period_note(field));
            }
            columns.push(Column { name: field.name().as_str().into(), leaves: leaves.to_vec() });
            positions.push(position);
        }
        let mut names = HashSet::new();
        if let Some(column) = columns.iter().find(|column| !names.insert(column.name.clone())) {
            return Err(FileError::whole(name, format!("two columns have the name `{}`", column.name)));
        }
        let mut implied = ImpliedColumn::find_all(name, &footer, options);
        implied
            .retain(|column| cold.is_none() && is_wanted(&column.name) && names.insert(column.name.clone()));
        description
            .columns
            .extend(implied.iter().map(|column| (column.name.to_string(), column.type_name())));
        column_notes.extend(implied.iter().filter_map(ImpliedColumn::note));
        let projection = ProjectionMask::roots(footer.metadata.parquet_schema(), positions);
        let builder = ParquetRecordBatchReaderBuilder::new_with_metadata(file, footer.metadata);
        let batches =
            decode(name, || builder.with_projection(projection).with_batch_size(BATCH_ROWS).build())?;
        Ok(Self {
            name: name.to_owned(),
            batches,
            columns,
            batch: None,
            converter: Converter::new(cold.is_some()),
            implied,
            cold,
            column_notes,
            description,
        })
    }
}

fn period_note(field: &FieldRef) -> Option<Message> {
    (field.extension_type_name()? == "pandas.period").then(|| {
        Message::new(format!(
            "`{}` counts periods since 1970; to import times, convert it with `to_timestamp()` in pandas",
            field.name()
        ))
    })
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
        for (Column { name, leaves }, array) in self.columns.iter().zip(batch.columns()) {
            let value = self.converter.value(array, *position, leaves);
            let value =
                value.map_err(|text| FileError::line(&self.name, line, format!("`{name}`: {text}")))?;
            fields.push((name.clone(), value));
        }
        *position += 1;
        fields.extend(self.implied.iter().map(|column| (column.name.clone(), column.value(line - 1))));
        let document = match &self.cold {
            Some(layout) => layout.document(fields),
            None => values::object(fields),
        };
        let document = document.map_err(|text| FileError::line(&self.name, line, text))?;
        Ok(Some(Row { document, line }))
    }

    fn description(&self) -> &Description {
        &self.description
    }

    fn notes(&self) -> Vec<Message> {
        [self.column_notes.clone(), self.converter.notes()].concat()
    }
}
