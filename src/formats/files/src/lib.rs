//! Reading documents from CSV, JSON, NDJSON, GeoJSON and `.xlsx` files, and text files.
//!
//! * [`Rows`] reads the documents of a file, each with its line. The command line, HTTP and the
//!   admin interface all use it.
//! * [`Source`] provides the bytes of a file, a stream, a [`Pipe`] or memory. It decompresses gzip.
//! * [`Message`] is a note or an error. Each interface writes its advice in its own [`Syntax`].
//! * [`decode`] turns bytes into text. [`Transcoder`] and [`TextReader`] do so in parts.
//! * [`DeclaredColumns`] converts the values of columns that a table declares, for imports and exports.
//! * [`write_record`] writes a row of CSV.
//!
//! Invariants: nothing is guessed silently. If the content of a file is ambiguous, the error names
//! the line and the option that resolves it. [`Description`] and [`Rows::notes`] report what was
//! detected. No digit is dropped, and different cells never become the same number, unless an option or a declared
//! column says so. Text in another encoding is refused before the first document, unless it is in a pipe. Time is linear
//! in the length of the file. Memory is bounded by a few rows, however long the file is, and by the
//! distinct texts of a workbook.
//!
//! Does not know about: servers, how tables are read and written, command lines, URLs.

mod declared;
mod destination;
mod error;
mod exact;
mod format;
mod given_numbers;
mod json;
mod message;
mod parquet;
mod partition;
mod pipe;
mod source;
mod table;
mod text;
mod value;
mod workbook;

use std::collections::{BTreeSet, HashSet};

use photondb_datum::Datum;

pub use declared::{DeclaredColumn, DeclaredColumns, rounded_time};
pub use destination::Destination;
pub use error::FileError;
pub use exact::exact_number;
pub use format::Format;
pub use given_numbers::GivenNumbers;
pub use json::{
    DocumentPath, has_more_values, may_lose_digits, notes_on_json, parse_json, quote_long_integers,
    with_exact_values,
};
pub use message::{Advice, Message, Occurrences, OptionName, Setting, SettingValue, Syntax};
pub use parquet::{OpenParquet, enable_parquet};
pub use partition::{partition_keys, text_partition_keys};
pub use pipe::Pipe;
pub use source::{Seekable, Source};
pub use table::{DateOrder, DecimalMark, Delimiter, is_formula, write_record};
pub use text::{
    Encoding, EncodingError, TextReader, Transcoder, decode, open_unicode, read_text, read_text_of,
};
pub use value::{ColumnType, TypeList, TypedColumn};
pub use workbook::{FINE_TIME_FORMAT, scaled_format, serial_of_time};

use declared::Conversion;
use json::JsonRows;
use table::TableRows;

/// Options for reading a file. Everything that is not set is detected.
#[derive(Clone, Debug, Default)]
pub struct ReadOptions {
    /// The encoding of a text without a byte order mark. By default, it is UTF-8.
    pub encoding: Option<Encoding>,
    /// The separator between the cells of a table.
    pub delimiter: Option<Delimiter>,
    /// Whether quotes in a table are ordinary characters, so that each line is a row.
    pub no_quotes: bool,
    /// The line with the names of a table's columns, from 1. The lines above it are skipped.
    pub header_line: Option<u64>,
    /// Whether the first row of a table contains values instead of names.
    pub no_header: bool,
    /// The names of a table's columns. They replace those in its header.
    pub custom_header: Vec<String>,
    /// The types of columns. If there are any, all other columns are text.
    pub types: Vec<TypedColumn>,
    /// The decimal mark of numbers.
    pub decimal: Option<DecimalMark>,
    /// Whether the day or the month is first in dates such as 12/11/2024.
    pub dates: Option<DateOrder>,
    /// Whether rows with units, totals, comments and repeated headers are documents, too.
    pub all_rows: bool,
    /// Whether the apostrophe before a text that a spreadsheet would treat as a formula is also removed in declared columns.
    pub text_marks: bool,
    /// The name of the sheet of a workbook, or its number from 1.
    pub sheet: Option<String>,
    /// The array or the map of a JSON file that contains the documents.
    pub documents: Option<DocumentPath>,
    /// The field that receives the keys of a map. By default, it is the primary key.
    pub key_field: Option<String>,
    /// Whether JSON is imported without converting MongoDB's types, looking into wrappers, or fitting
    /// names and values to declared columns.
    pub as_written: bool,
    /// Whether MongoDB's types are converted, even in documents without `_id`.
    pub extended_json: bool,
    /// Columns that are text, because of the other files that are imported into the same table.
    pub text_columns: BTreeSet<String>,
    /// Whether JSON without any text has no documents, instead of being an error.
    pub may_be_empty: bool,
    /// The [`text_partition_keys`] of all Parquet files that are imported together.
    pub text_partition_keys: BTreeSet<String>,
    /// Whether the file was created by an export, in which `null` is a value.
    pub is_export: bool,
    /// How an export of this program has written the cells. They are then read exactly.
    pub exported: Option<ExportedCells>,
    /// The fields to read; empty for all.
    pub fields: Vec<String>,
    /// Documents that begin before this line are skipped.
    pub from_line: Option<u64>,
    /// The table that receives the documents.
    pub destination: Option<Destination>,
    /// Whether `NaN` and `Infinity` in JSON are errors, instead of becoming null and strings.
    pub refuses_non_finite: bool,
    /// Maximum length of a JSON document or a row in bytes.
    pub document_bytes_max: Option<usize>,
    /// Maximum number of values in a JSON document.
    pub document_values_max: Option<usize>,
    /// Maximum nesting depth of a document.
    pub nesting_depth_max: Option<usize>,
}

impl ReadOptions {
    /// Fails if an option does not apply to the format, or contradicts another one.
    pub fn check(&self, format: Format) -> Result<(), FileError> {
        const TEXTS: &[Format] = &[Format::Csv, Format::Json, Format::Ndjson, Format::GeoJson];
        const TABLES: &[Format] = &[Format::Csv, Format::Xlsx];
        const JSON: &[Format] = &[Format::Json, Format::Ndjson];
        let options = [
            (OptionName::Encoding, self.encoding.is_some(), TEXTS),
            (OptionName::Delimiter, self.delimiter.is_some(), &[Format::Csv]),
            (OptionName::NoQuotes, self.no_quotes, &[Format::Csv]),
            (OptionName::HeaderLine, self.header_line.is_some(), TABLES),
            (OptionName::CustomHeader, !self.custom_header.is_empty(), TABLES),
            (OptionName::NoHeader, self.no_header, TABLES),
            (OptionName::Types, !self.types.is_empty(), TABLES),
            (OptionName::Decimal, self.decimal.is_some(), TABLES),
            (OptionName::Dates, self.dates.is_some(), TABLES),
            (OptionName::AllRows, self.all_rows, TABLES),
            (OptionName::TextMarks, self.text_marks, &[Format::Csv]),
            (OptionName::Sheet, self.sheet.is_some(), &[Format::Xlsx]),
            (OptionName::Documents, self.documents.is_some(), JSON),
            (OptionName::KeyField, self.key_field.is_some(), JSON),
            (OptionName::AsWritten, self.as_written, &[Format::Json, Format::Ndjson, Format::GeoJson]),
            (OptionName::ExtendedJson, self.extended_json, JSON),
        ];
        let refused = |option, text: &str| Err(FileError::Option { option, message: Message::new(text) });
        match options.into_iter().find(|(_, is_set, formats)| *is_set && !formats.contains(&format)) {
            Some((option, _, formats)) => {
                let names: Vec<&str> = formats.iter().map(|format| format.name()).collect();
                refused(option, &format!("can only be used with the format {}", names.join(" or ")))
            }
            _ if self.no_header && self.header_line.is_some() => {
                refused(OptionName::HeaderLine, "cannot be used for a file without a header")
            }
            _ if self.as_written && self.extended_json => {
                refused(OptionName::ExtendedJson, "cannot be used for JSON that is imported as it is written")
            }
            _ => Ok(()),
        }
    }

    /// Whether a field is read.
    pub fn wants(&self, field: &str) -> bool {
        self.fields.is_empty() || self.fields.iter().any(|wanted| wanted == field)
    }

    /// The declared column that receives a field. See [`DeclaredColumns::for_field`].
    pub fn declared_column(&self, field: &str, has_field: impl Fn(&str) -> bool) -> Option<&DeclaredColumn> {
        self.destination.as_ref()?.columns().for_field(field, has_field)
    }
}

/// How an export of this program has written the cells of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExportedCells {
    /// Columns that only contain text. In other columns, text has quotes.
    pub text_columns: Vec<String>,
    /// Columns that contain text and other values.
    pub mixed_columns: Vec<String>,
    /// Declared columns, whose values are written as SQL prints them.
    pub declared_columns: Vec<String>,
    /// Columns of a workbook whose values are written as JSON.
    pub json_columns: Vec<String>,
    /// Whether text that a spreadsheet would treat as a formula begins with an apostrophe.
    pub has_text_marks: bool,
    /// The checksum of the file. A file with another one was edited, so its cells are read like those
    /// of any other table.
    pub checksum: Option<u32>,
}

/// What was detected in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Description {
    /// The name of the encoding.
    pub encoding: &'static str,
    /// The separator between the cells of a table, unless each line is one cell.
    pub separator: Option<char>,
    /// The columns of a table with the names of their types.
    pub columns: Vec<(String, &'static str)>,
    /// The columns of a table that have no values, so that their type says nothing.
    pub empty_columns: Vec<String>,
    /// The columns whose values only stay exact if the table declares them like this. They are read that way if it
    /// [is new](Destination::planned).
    pub needed_columns: Vec<DeclaredColumn>,
    /// The sheet of a workbook.
    pub sheet: Option<String>,
    /// The field that was the primary key where the file comes from. It is known after the first document.
    pub primary_key: Option<&'static str>,
}

/// A document and the line on which it begins.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The document.
    pub document: Datum,
    /// The line, from 1.
    pub line: u64,
}

/// The documents of a file.
pub struct Rows {
    name: String,
    reader: Box<dyn RowReader>,
    format: Format,
    fields: HashSet<String>,
    from_line: u64,
    nesting_depth_max: Option<usize>,
    conversion: Option<Conversion>,
}

/// Reads the documents of one format.
pub trait RowReader: Send {
    /// The next document.
    fn next_row(&mut self) -> Result<Option<Row>, FileError>;

    /// What was detected.
    fn description(&self) -> &Description;

    /// Messages about results that users may not expect.
    fn notes(&self) -> Vec<Message>;
}

impl Rows {
    /// Opens a source. `name` is its name for errors. This reads the whole file if it is a table,
    /// because the type of a column depends on all its cells.
    pub fn open(
        name: &str,
        source: &mut Source,
        format: Format,
        options: &ReadOptions,
    ) -> Result<Self, FileError> {
        options.check(format)?;
        let reader: Box<dyn RowReader> = match format {
            Format::Csv => Box::new(TableRows::open(name, source, options)?),
            Format::Xlsx => Box::new(workbook::open(name, source, options)?),
            Format::Parquet => parquet::open(name, source, options)?,
            Format::Json | Format::Ndjson | Format::GeoJson => {
                Box::new(JsonRows::open(name, source, format, options)?)
            }
        };
        let destination = options.destination.as_ref().filter(|_| !options.as_written);
        let columns =
            destination.map(|destination| destination.columns_with(&reader.description().needed_columns));
        Ok(Self {
            name: name.to_owned(),
            conversion: columns.filter(|columns| !columns.is_empty()).map(Conversion::new),
            reader,
            format,
            fields: options.fields.iter().cloned().collect(),
            from_line: options.from_line.unwrap_or_default(),
            nesting_depth_max: options.nesting_depth_max,
        })
    }

    /// The next document.
    pub fn next_row(&mut self) -> Result<Option<Row>, FileError> {
        loop {
            match self.reader.next_row()? {
                Some(row) if row.line < self.from_line => {}
                Some(row) => return self.selected(row).map(Some),
                None => return Ok(None),
            }
        }
    }

    /// Checks the depth of a document, removes the fields that are not wanted, and converts the declared ones.
    fn selected(&mut self, mut row: Row) -> Result<Row, FileError> {
        if let Some(depth_max) = self.nesting_depth_max.filter(|depth_max| row.document.depth() > *depth_max)
        {
            let text = format!("the document has more than {depth_max} levels");
            return Err(FileError::line(&self.name, row.line, text));
        }
        if let Some(object) = row.document.as_object().filter(|_| !self.fields.is_empty()) {
            row.document =
                Datum::object(object.iter().filter(|(name, _)| self.fields.contains(name.as_str())));
        }
        if let Some(conversion) = &mut self.conversion {
            let converted = conversion.document(row.document, row.line);
            row.document = converted.map_err(|text| FileError::line(&self.name, row.line, text))?;
        }
        Ok(row)
    }

    /// The format of the file.
    pub fn format(&self) -> Format {
        self.format
    }

    /// What was detected when the file was opened.
    pub fn description(&self) -> &Description {
        self.reader.description()
    }

    /// Messages about results that users may not expect. Those about a table are known at once.
    /// Those about JSON cover the documents that were read so far.
    pub fn notes(&self) -> Vec<Message> {
        let mut notes = self.reader.notes();
        if let Some(conversion) = &self.conversion {
            let names = self.description().columns.iter().map(|(name, _)| name.as_str());
            let names: Vec<&str> =
                names.filter(|name| self.fields.is_empty() || self.fields.contains(*name)).collect();
            notes.extend(conversion.notes(&names));
        }
        notes
    }
}
