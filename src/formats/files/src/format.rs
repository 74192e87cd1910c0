//! The formats of files, and recognising those that cannot be read.

use std::str::FromStr;

use crate::error::FileError;
use crate::json::are_features;
use crate::message::{Advice, Message, OptionName};
use crate::source::Source;
use crate::text::Encoding;

/// The arrangement of documents in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// An array of documents, or a sequence of documents.
    Json,
    /// A document on each line.
    Ndjson,
    /// A table with separators between the cells.
    Csv,
    /// A GeoJSON collection. Its features are the documents.
    GeoJson,
    /// A workbook of Excel. The rows of one sheet are the documents.
    Xlsx,
    /// A Parquet file. See [`enable_parquet`](crate::enable_parquet).
    Parquet,
}

/// File name extensions and their formats. The first one of each format is its name.
const EXTENSIONS: [(&str, Format); 13] = [
    ("json", Format::Json),
    ("ndjson", Format::Ndjson),
    ("jsonl", Format::Ndjson),
    ("csv", Format::Csv),
    ("tsv", Format::Csv),
    ("tab", Format::Csv),
    ("geojson", Format::GeoJson),
    ("geojsonl", Format::GeoJson),
    ("geojsons", Format::GeoJson),
    ("ldjson", Format::Ndjson),
    ("xlsx", Format::Xlsx),
    ("xlsm", Format::Xlsx),
    ("parquet", Format::Parquet),
];
/// The additional extension of compressed files.
const PACKED: &str = ".gz";

/// The signature of ZIP archives, and so of workbooks.
pub(crate) const ZIP: &[u8] = b"PK\x03\x04";
/// The binary formats that can be read. In Parquet, a page or the footer follows the signature.
const SIGNATURES: [(&[u8], Format, &str); 2] = [
    (ZIP, Format::Xlsx, "this is a workbook or an archive, not text"),
    (b"PAR1\x15", Format::Parquet, "this is a Parquet file, not text"),
];

const COMPRESSED: &str = "this file is compressed, and only gzip can be read: extract it";
const UTF_32: &str = "the text is in UTF-32: save it as UTF-8";
/// The offsets and signatures of binary files, with advice for users.
const BINARY: [(usize, &[u8], &str); 12] = [
    (
        0,
        b"\xd0\xcf\x11\xe0",
        "this is an old Excel workbook, or one with a password: save it as .xlsx without a password, or as CSV",
    ),
    (0, b"ARROW1", "this is an Arrow file, not text: convert it to CSV or JSON"),
    (0, b"Obj\x01", "this is an Avro file, not text: convert it to CSV or JSON"),
    (0, b"SQLite format 3\0", "this is a SQLite database, not text: export its tables as CSV or JSON"),
    (0, b"PGDMP", "this is a dump of PostgreSQL, not text: export the tables as CSV or JSON"),
    (257, b"ustar", "this is a tar archive, not text: extract it, or restore it if it is a dump or a backup"),
    (0, b"BZh", COMPRESSED),
    (0, b"\xfd7zXZ\0", COMPRESSED),
    (0, b"\x28\xb5\x2f\xfd", COMPRESSED),
    (0, b"7z\xbc\xaf\x27\x1c", COMPRESSED),
    (0, b"\xff\xfe\0\0", UTF_32),
    (0, b"\0\0\xfe\xff", UTF_32),
];
/// A document of BSON begins with its length and the type of its first field.
const BSON_FIRST_NAME_OFFSET: usize = 5;
/// The first words of SQL scripts, in lower case.
const SQL_STATEMENTS: [&str; 13] = [
    "create table ",
    "create database ",
    "create schema ",
    "create or replace ",
    "drop table ",
    "drop database ",
    "alter table ",
    "insert into ",
    "begin;",
    "begin transaction",
    "start transaction",
    "lock tables ",
    "pragma ",
];
/// Number of lines in which a statement is looked for.
const SQL_LINES_MAX: usize = 200;

impl Format {
    /// The name, as the option for the format takes it.
    pub fn name(self) -> &'static str {
        EXTENSIONS.iter().find(|(_, format)| *format == self).map_or("", |(name, _)| name)
    }

    /// Whether documents can be read before the end of the file has arrived.
    pub fn is_streamed(self) -> bool {
        matches!(self, Self::Json | Self::Ndjson | Self::GeoJson)
    }

    /// The format for a file name. Ignores case.
    pub fn of_name(name: &str) -> Option<Self> {
        Self::split_name(name).map(|(_, format)| format)
    }

    /// Splits a file name such as `people.csv.gz` into its stem and its format.
    pub fn split_name(name: &str) -> Option<(&str, Self)> {
        let unpacked = name.to_ascii_lowercase().strip_suffix(PACKED).map_or(name.len(), str::len);
        let (stem, extension) = name.get(..unpacked)?.rsplit_once('.')?;
        Some((stem, extension.parse().ok()?))
    }

    /// Detects the format from the start of the content. `name` is the name of the source for errors.
    pub fn detect(name: &str, source: &mut Source, encoding: Option<Encoding>) -> Result<Self, FileError> {
        let (head, _) = source.head().map_err(|error| FileError::reading(name, error))?;
        if let Some((_, format, _)) = SIGNATURES.iter().find(|(signature, ..)| head.starts_with(signature)) {
            return Ok(*format);
        }
        let text = Encoding::for_file(name, &head, encoding)?.sample(&head);
        let text = text.trim_start();
        if text.is_empty() {
            return Err(FileError::whole(name, "the file is empty"));
        }
        if text.starts_with(['{', '[']) {
            return Ok(if are_features(text.as_bytes()) { Self::GeoJson } else { Self::Json });
        }
        refuse_other_language(name, text)?;
        if text.contains('\0') {
            return Err(FileError::whole(name, "this is a binary file, not text: convert it to CSV or JSON"));
        }
        if text.split(['\n', '\r']).next().is_some_and(|line| line.contains([',', ';', '\t', '|'])) {
            return Ok(Self::Csv);
        }
        let message =
            Message::new("is needed: neither the name of the file nor its content shows the format")
                .with(Advice::set(OptionName::Format, Self::Csv.name(), ""))
                .with(Advice::set(OptionName::Format, Self::Json.name(), ""));
        Err(FileError::Option { option: OptionName::Format, message })
    }
}

impl FromStr for Format {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = EXTENSIONS.iter().find(|(name, _)| name.eq_ignore_ascii_case(text));
        found.map(|(_, format)| *format).ok_or_else(|| {
            format!("`{text}` is not a format; formats are csv, json, ndjson, geojson, xlsx and parquet")
        })
    }
}

/// Fails if a file begins with the signature of a binary format.
pub(crate) fn refuse_binary(name: &str, head: &[u8]) -> Result<(), FileError> {
    let has =
        |offset: usize, signature: &[u8]| head.get(offset..).is_some_and(|rest| rest.starts_with(signature));
    if let Some((_, format, text)) = SIGNATURES.iter().find(|(signature, ..)| has(0, signature)) {
        let message = Message::new(*text).with(Advice::set(OptionName::Format, format.name(), ""));
        return Err(FileError::Whole { name: name.to_owned(), message });
    }
    // A table may begin with a column named `PGDMP`, but it contains no control characters.
    let is_control = |byte: &u8| byte.is_ascii_control() && !byte.is_ascii_whitespace();
    match BINARY.iter().find(|(offset, signature, _)| has(*offset, signature)) {
        Some((.., advice)) if head.iter().any(is_control) => Err(FileError::whole(name, *advice)),
        _ if has(BSON_FIRST_NAME_OFFSET, b"_id\0") => Err(FileError::whole(
            name,
            "this is BSON of mongodump: convert it with bsondump, or use mongoexport",
        )),
        _ if has(0, b"%PDF-") => Err(FileError::whole(name, "this is a PDF document: save its table as CSV")),
        _ => Ok(()),
    }
}

/// Fails if a text is in a language that would be misread as a table.
pub(crate) fn refuse_other_language(name: &str, text: &str) -> Result<(), FileError> {
    let text = text.trim_start();
    let first_line = text.split(['\n', '\r']).next().unwrap_or_default().trim_end();
    let is_tag = first_line.starts_with('<') && first_line.ends_with('>');
    if text.starts_with("<?xml") || is_tag && text.contains("</") {
        return Err(FileError::whole(name, "this is XML or HTML, not a table: convert it to CSV or JSON"));
    }
    if is_sql(text) {
        let text = "this is a SQL script, not a table: export the tables of its database as CSV or JSON";
        return Err(FileError::whole(name, text));
    }
    let inside = text.strip_prefix('[').unwrap_or(text).trim_start().strip_prefix('{');
    if inside.is_some_and(|inside| inside.trim_start().starts_with('"')) {
        let advice = Advice::set(OptionName::Format, Format::Json.name(), "read it as JSON");
        let message = Message::new("this is JSON, not a table").with(advice);
        return Err(FileError::Whole { name: name.to_owned(), message });
    }
    Ok(())
}

/// Whether the first statement after comments and settings is SQL.
fn is_sql(text: &str) -> bool {
    let starts_with = |line: &str, start: &str| {
        line.get(..start.len()).is_some_and(|found| found.eq_ignore_ascii_case(start))
    };
    let is_preamble = |line: &&str| {
        line.is_empty()
            || ["--", "/*", "*", "#", "\\", "set ", "use ", "select "]
                .iter()
                .any(|start| starts_with(line, start))
    };
    let first = text.lines().take(SQL_LINES_MAX).map(str::trim).find(|line| !is_preamble(line));
    first.is_some_and(|line| SQL_STATEMENTS.iter().any(|start| starts_with(line, start)))
        && text.contains(['(', ';'])
}
