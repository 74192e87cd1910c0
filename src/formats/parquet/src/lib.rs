//! Reading the rows of Parquet files as documents, for [`photondb_files::enable_parquet`], and writing them
//! with a [`ParquetWriter`].
//!
//! Invariants: a value that the table cannot hold exactly becomes a string, and all numbers or times of a column get one
//! type. Memory is bounded by a batch of rows. A damaged file is an error, also where the decoder panics.
//!
//! Does not know about: servers, how tables are read and written, storages.

mod cold;
mod footer;
mod implied;
mod scales;
mod spooled;
mod survey;
mod values;
mod writer;

use std::collections::HashSet;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use arrow::array::RecordBatch;
use arrow::datatypes::Field;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::{ParquetRecordBatchReader, ParquetRecordBatchReaderBuilder};
use parquet::basic::{Compression, ConvertedType};
use parquet::file::reader::ChunkReader;
use parquet::schema::types::{ColumnDescPtr, ColumnPath};
use photondb_datum::{Datum, Text};
use photondb_files::{
    DeclaredColumn, Description, Destination, FileError, Message, ReadOptions, Row, RowReader, Seekable,
};

use cold::ColdLayout;
use footer::{Footer, take_leaves};
use implied::ImpliedColumn;
use scales::ScaleReader;
use spooled::Spooled;
use survey::Survey;
use values::{Converter, Receiver};
pub use writer::{DECIMAL_DIGITS_MAX, FileColumn, ParquetWriter};

/// Number of rows that are decoded at once. It is small, because a row may have megabytes.
const BATCH_ROWS: usize = 64;

/// A stored column that is read.
struct Column {
    name: Text,
    /// Its position among all columns of the file.
    position: usize,
    leaves: Vec<ColumnDescPtr>,
    receiver: Receiver,
    /// Whether its strings are parsed, because the table declares it as JSON.
    is_json_text: bool,
    /// Whether null is a missing field.
    is_sparse: bool,
    /// For decimals whose trailing zeros the table keeps.
    scales: Option<ScaleReader>,
}

struct ParquetRows {
    name: String,
    batches: ParquetRecordBatchReader,
    columns: Vec<Column>,
    implied: Vec<ImpliedColumn>,
    cold: Option<ColdLayout>,
    /// The current batch and the number of its rows that were returned.
    batch: Option<(RecordBatch, usize)>,
    /// Number of rows that the footer announces, and that were not read yet.
    rows_left: i64,
    converter: Converter,
    description: Description,
    column_notes: Vec<Message>,
}

/// Opens a file. `name` is its path, for errors and for the keys of its partition.
pub fn open(name: &str, file: Seekable, options: &ReadOptions) -> Result<Box<dyn RowReader>, FileError> {
    Ok(Box::new(match file {
        Seekable::File(file) => {
            let copy = file.try_clone().map_err(|source| FileError::Io { name: name.to_owned(), source })?;
            ParquetRows::open(name, [file, copy], options)?
        }
        Seekable::Spool(file) => ParquetRows::open(name, [file.clone(), file].map(Spooled), options)?,
        Seekable::Memory(bytes) => {
            ParquetRows::open(name, [bytes.get_ref().clone(), bytes.into_inner()], options)?
        }
    }))
}

impl ParquetRows {
    /// The file is read twice, so it is passed twice.
    fn open(
        name: &str,
        files: [impl ChunkReader + 'static; 2],
        options: &ReadOptions,
    ) -> Result<Self, FileError> {
        let [surveyed, file] = files;
        let footer = decode(name, || Footer::read(&file))?;
        let mut chunks = footer.metadata.metadata().row_groups().iter().flat_map(|group| group.columns());
        if chunks.any(|chunk| matches!(chunk.compression(), Compression::BROTLI(_) | Compression::LZO)) {
            let text = "Brotli and LZO cannot be read: write the file with Snappy, Zstandard, gzip or LZ4";
            return Err(FileError::whole(name, text));
        }
        let cold = ColdLayout::from_footer(&footer);
        let is_reserved = |name: &str| cold.is_some() && ColdLayout::RESERVED.contains(&name);
        let sparse = footer.annotations(writer::EXPORT_KEY, writer::SPARSE_COLUMNS);
        let mut columns = stored_columns(&footer, options, sparse.as_deref());
        columns.retain(|column| is_reserved(&column.name) || options.wants(&column.name));
        let mut names = HashSet::new();
        if let Some(column) = columns.iter().find(|column| !names.insert(column.name.clone())) {
            return Err(FileError::whole(name, format!("two columns have the name `{}`", column.name)));
        }
        // The values of the cold tier have their stored forms already.
        let free = columns.iter().filter(|column| cold.is_none() && column.receiver == Receiver::Field);
        let survey = decode(name, || Survey::read(surveyed, &footer, free))?;
        let mut findings = Findings::default();
        for column in columns.iter_mut().filter(|column| !is_reserved(&column.name)) {
            findings.add(column, footer.metadata.schema().field(column.position), &survey, options);
        }
        let Findings { mut description, notes: mut column_notes, text_leaves } = findings;
        description.encoding = "UTF-8";
        let mut implied = ImpliedColumn::find_all(name, &footer, options);
        implied.retain(|column| {
            cold.is_none() && options.wants(&column.name) && names.insert(column.name.clone())
        });
        description
            .columns
            .extend(implied.iter().map(|column| (column.name.to_string(), column.type_name())));
        column_notes.extend(implied.iter().filter_map(ImpliedColumn::note));
        let rows_left = footer.metadata.metadata().file_metadata().num_rows();
        let positions = columns.iter().map(|column| column.position);
        let projection = ProjectionMask::roots(footer.metadata.parquet_schema(), positions);
        let builder = ParquetRecordBatchReaderBuilder::new_with_metadata(file, footer.metadata);
        let batches =
            decode(name, || builder.with_projection(projection).with_batch_size(BATCH_ROWS).build())?;
        Ok(Self {
            name: name.to_owned(),
            batches,
            columns,
            batch: None,
            rows_left,
            converter: Converter::new(cold.is_some(), cold.is_some() || sparse.is_some(), text_leaves),
            implied,
            cold,
            column_notes,
            description,
        })
    }
}

/// All columns of a file. `sparse` are the names of those in which null is a missing field, if it is an export.
fn stored_columns(footer: &Footer, options: &ReadOptions, sparse: Option<&[Datum]>) -> Vec<Column> {
    let schema = footer.metadata.schema();
    let mut remaining_leaves = footer.leaves.as_slice();
    let columns = schema.fields().iter().enumerate().map(|(position, field)| {
        let leaves = take_leaves(&mut remaining_leaves, field.data_type());
        let declared = options.declared_column(field.name(), |other| schema.index_of(other).is_ok());
        let is_json = declared.is_some_and(|column| column.has_json() && !column.column_type.is_array);
        let keeps_digits = declared.is_some_and(DeclaredColumn::keeps_digits);
        let scales = match leaves {
            [leaf] if keeps_digits && leaf.converted_type() == ConvertedType::DECIMAL => Some(match sparse {
                Some(_) => ScaleReader::exported(footer, field.name()),
                None => ScaleReader::uniform(leaf.type_scale().try_into().unwrap_or_default()),
            }),
            _ => None,
        };
        Column {
            scales,
            name: field.name().as_str().into(),
            position,
            leaves: leaves.to_vec(),
            receiver: match declared {
                Some(column) if column.has_json() => Receiver::JsonColumn,
                Some(_) => Receiver::DeclaredColumn,
                None => Receiver::Field,
            },
            is_json_text: is_json && matches!(leaves, [leaf] if leaf.converted_type() == ConvertedType::UTF8),
            is_sparse: sparse.into_iter().flatten().any(|name| name.as_str() == Some(field.name())),
        }
    });
    columns.collect()
}

/// What follows for the columns from the survey.
#[derive(Default)]
struct Findings {
    description: Description,
    notes: Vec<Message>,
    /// The primitive columns of which all values become strings.
    text_leaves: HashSet<ColumnPath>,
}

impl Findings {
    fn add(&mut self, column: &mut Column, field: &Field, survey: &Survey, options: &ReadOptions) {
        let name = field.name();
        let mut kind = values::type_name(field.data_type(), &column.leaves);
        let is_declared = options.declared_column(name, |_| false).is_some();
        let needed = survey.needed_type(field, &column.leaves).filter(|_| !is_declared);
        self.description.needed_columns.extend(needed.map(|needed| DeclaredColumn::new(name, needed)));
        if let Some(needed) =
            needed.filter(|_| options.destination.as_ref().is_some_and(Destination::is_planned))
        {
            column.receiver = Receiver::NeededColumn;
            self.notes.push(DeclaredColumn::new(name, needed).needed_note());
        } else if column.receiver == Receiver::Field {
            let paths = column.leaves.iter().map(|leaf| leaf.path());
            let is_text = options.text_columns.contains(name);
            let long: Vec<ColumnPath> =
                paths.filter(|path| is_text || survey.is_inexact(path)).cloned().collect();
            if !long.is_empty() {
                let remedy = needed.map(|needed| format!("; declare it as {needed} to calculate with them"));
                self.notes.push(Message::new(format!(
                    "`{name}` has values with more digits than ReQL holds, so all of them are imported as strings{}",
                    remedy.unwrap_or_default()
                )));
                kind = if matches!(kind, "number" | "time") { "string" } else { kind };
            }
            self.text_leaves.extend(long);
        }
        self.description.columns.push((name.clone(), kind));
        self.notes.extend(period_note(field));
    }
}

fn period_note(field: &Field) -> Option<Message> {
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
    Err(damaged(name, &cause))
}

fn damaged(name: &str, cause: &str) -> FileError {
    FileError::whole(name, format!("the Parquet file is damaged or incomplete: {cause}"))
}

impl RowReader for ParquetRows {
    fn next_row(&mut self) -> Result<Option<Row>, FileError> {
        if self.batch.as_ref().is_none_or(|(batch, position)| *position == batch.num_rows()) {
            self.batch = decode(&self.name, || self.batches.next().transpose())?.map(|batch| (batch, 0));
        }
        let (batch, position) = match (&mut self.batch, self.rows_left) {
            (None, 0) => return Ok(None),
            (Some(batch), 1..) => batch,
            _ => return Err(damaged(&self.name, "its pages have another number of rows than its footer")),
        };
        self.rows_left -= 1;
        let line = self.converter.begin_row();
        let mut fields = Vec::with_capacity(self.columns.len());
        for (column, array) in self.columns.iter_mut().zip(batch.columns()) {
            self.converter.receiver = column.receiver;
            let value = match self.converter.value(array, *position, &column.leaves) {
                Ok(Datum::Null) if column.is_sparse => continue,
                Ok(Datum::String(text)) if column.is_json_text && self.cold.is_none() => {
                    self.converter.json(&text)
                }
                Ok(value) => Ok(match &mut column.scales {
                    Some(scales) => scales.written(value),
                    None => value,
                }),
                Err(text) => Err(text),
            };
            let name = &column.name;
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
