//! Writing documents as the rows of a Parquet file.

mod cells;

use std::io::Write;
use std::sync::Arc;

use parquet::basic::{Compression, LogicalType, Repetition};
use parquet::errors::ParquetError;
use parquet::file::metadata::KeyValue;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::Type;
use photondb_datum::{Datum, json};
use photondb_files::DeclaredColumn;

pub use cells::DECIMAL_DIGITS_MAX;
use cells::{Cells, element_type};

use crate::scales::ScaleWriter;

/// The key of the metadata that marks a file of this writer, and its list of columns in which null is a missing field.
pub(crate) const EXPORT_KEY: &str = "photondb.export";
pub(crate) const SPARSE_COLUMNS: &str = "sparse_columns";
/// A row group ends with this many rows, or bytes of documents.
const GROUP_ROWS_MAX: usize = 128 * 1024;
const GROUP_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A column of a file.
#[derive(Clone, Debug)]
pub struct FileColumn {
    /// Its name and its type.
    pub column: DeclaredColumn,
    /// The precision and the scale that all its decimals fit. Without them, decimals are written as text.
    pub digits: Option<(u32, u32)>,
    /// Whether null stands for a missing field.
    pub is_sparse: bool,
}

/// Writes a file. Memory is bounded by a row group. Errors are messages.
pub struct ParquetWriter<W: Write + Send> {
    file: SerializedFileWriter<W>,
    columns: Vec<(FileColumn, Cells)>,
    rows_total: u64,
    rows: usize,
    bytes: usize,
}

impl<W: Write + Send> ParquetWriter<W> {
    /// Begins a file with these columns.
    pub fn new(out: W, columns: Vec<FileColumn>) -> Result<Self, String> {
        let fields = columns.iter().map(|column| field(column).map(Arc::new)).collect::<Result<_, _>>();
        let schema = fields.and_then(|fields| Type::group_type_builder("schema").with_fields(fields).build());
        let sparse = columns.iter().filter(|column| column.is_sparse);
        let sparse = Datum::array(sparse.map(|column| Datum::String(column.column.name.clone())));
        let description = json::to_string(&Datum::object([(SPARSE_COLUMNS, sparse)])).ok();
        let properties = WriterProperties::builder()
            .set_compression(Compression::SNAPPY)
            .set_key_value_metadata(Some(vec![KeyValue::new(EXPORT_KEY.to_owned(), description)]));
        let file = schema.and_then(|schema| {
            SerializedFileWriter::new(out, Arc::new(schema), Arc::new(properties.build()))
        });
        Ok(Self {
            file: file.map_err(|error| error.to_string())?,
            columns: columns.into_iter().map(|column| (column, Cells::default())).collect(),
            rows_total: 0,
            rows: 0,
            bytes: 0,
        })
    }

    /// Adds a document with stored values. Fails if one does not fit its column.
    pub fn push(&mut self, document: &Datum) -> Result<(), String> {
        for (column, cells) in &mut self.columns {
            let name = &column.column.name;
            let value = document.get(name).unwrap_or(Datum::Null);
            cells.push(column, &value).map_err(|text| format!("`{name}`: {text}"))?;
        }
        self.rows_total += 1;
        self.rows += 1;
        self.bytes += document.packed_bytes() + self.columns.len() * size_of::<i16>();
        if self.rows >= GROUP_ROWS_MAX || self.bytes >= GROUP_BYTES_MAX {
            self.write_group().map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// For each column, the number of decimals whose trailing zeros the footer has no room for.
    pub fn omitted_scales(&self) -> impl Iterator<Item = (&str, u64)> {
        self.columns.iter().map(|(column, cells)| (column.column.name.as_str(), cells.scales.omitted))
    }

    /// Writes the remaining rows and the footer.
    pub fn finish(mut self) -> Result<(), String> {
        let scales = self.columns.iter().map(|(column, cells)| (&column.column.name, &cells.scales));
        if let Some(metadata) = ScaleWriter::metadata(scales, self.rows_total) {
            self.file.append_key_value_metadata(metadata);
        }
        self.write_group().and_then(|()| self.file.close()).map(drop).map_err(|error| error.to_string())
    }

    fn write_group(&mut self) -> Result<(), ParquetError> {
        if std::mem::take(&mut self.rows) == 0 {
            return Ok(());
        }
        self.bytes = 0;
        let mut group = self.file.next_row_group()?;
        for (_, cells) in &mut self.columns {
            let Some(mut writer) = group.next_column()? else { break };
            cells.take().write(writer.untyped())?;
            writer.close()?;
        }
        group.close().map(drop)
    }
}

/// The type of a column in the schema. An array is a list with the usual three levels.
fn field(column: &FileColumn) -> Result<Type, ParquetError> {
    let name = column.column.name.as_str();
    if !column.column.column_type.is_array {
        return element_type(name, column);
    }
    let items = Type::group_type_builder("list")
        .with_repetition(Repetition::REPEATED)
        .with_fields(vec![Arc::new(element_type("element", column)?)]);
    Type::group_type_builder(name)
        .with_repetition(Repetition::OPTIONAL)
        .with_logical_type(Some(LogicalType::List))
        .with_fields(vec![Arc::new(items.build()?)])
        .build()
}
