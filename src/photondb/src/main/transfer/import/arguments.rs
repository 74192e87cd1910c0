//! The command line of `photondb import`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::OnceLock;

use clap::Args;
use photondb_files::{
    DateOrder, DecimalMark, Delimiter, DocumentPath, Encoding, Format, ReadOptions, TypeList,
    text_partition_keys,
};

use super::Origin;
use crate::command_error::CommandError;
use crate::transfer::destination::Placement;
use crate::transfer::loader::Conflict;
use crate::transfer::table_choice::{DatabaseOption, TableArgument, TableChoice};
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb import -f people.csv --table shop.people
      Import a file, and print its separator and the types of its columns.
  photondb import -f people.csv --dry-run
      Print this and the first documents without importing anything.
  photondb import -f people.csv --table shop.people --pkey mail --types auto,zip:string,born:time
  photondb import -f people.json orders.parquet --db shop
      Import each file into a table with its name. With --table, all go into that table.
  photondb import -f report.xlsx --sheet Orders --table shop.orders
  photondb import -f answer.json --documents result.items --table shop.items
  photondb import -d photondb_export_2026-01-31T12-00-00
      Import an export of `photondb export` or RethinkDB's tool, with indexes and write hooks.
  photondb import -f events.ndjson --table test.events --conflict keep
  photondb import --redis redis://localhost:6379
  curl https://example.org/films.json | photondb import -f - --format json --table test.films

The database and the table are created if they do not exist. Use --force or --conflict to write to
an existing table. Values are read as the types of its declared columns, and CSV as SQL's COPY reads it.

CSV files can be separated by commas, semicolons, tabs or `|`. A column
has the type number, bool, time or json if all of its cells fit, and otherwise string. Codes stay
strings, as do columns in which different cells would be the same number. Empty cells are omitted.
Columns that --types does not mention are strings; `--types auto,...` detects their types instead.
If a value is ambiguous, such as 12/11/2024, nothing is imported, and the error message
names the line and the option to set. Text that is not UTF-8 needs a byte order mark or --encoding.

The cells of .xlsx workbooks, the values in exports of MongoDB and the columns of Parquet files keep
their types. Each feature of a GeoJSON collection becomes a document.
Files can be compressed with gzip.

Error messages contain the file and the line. Use --from-line to continue from there.";

/// Arguments of `photondb import`.
#[derive(Debug, Args)]
pub struct ImportArguments {
    /// Folder written by an export
    #[arg(short, long, value_name = "DIR", required_unless_present_any = ["file", "redis"])]
    pub(super) directory: Option<PathBuf>,

    /// Copy the keys of a running Redis into the database `keys`: those of all its databases, unless the URL names one
    #[arg(long, value_name = "URL", conflicts_with_all = ["directory", "file", "import", "db", "conflict", "Placement"])]
    pub(super) redis: Option<String>,

    /// Import only this database or table of the folder; may be repeated
    #[arg(short, long, value_name = "DB|DB.TABLE", conflicts_with = "file")]
    pub(super) import: Vec<TableChoice>,

    #[command(flatten)]
    pub(super) db: DatabaseOption,

    /// Do not create secondary indexes
    #[arg(long)]
    pub(super) no_secondary_indexes: bool,

    #[command(flatten)]
    pub(super) namesakes: crate::transfer::destination::NamesakeOption,

    /// One or more files; `-` is the standard input
    #[arg(short, long, value_name = "FILE", num_args = 1.., conflicts_with = "directory")]
    pub(super) file: Vec<PathBuf>,

    // Only for its error.
    #[arg(hide = true, value_name = "FILE", value_parser = refuse_bare_file)]
    _bare_file: Option<String>,

    /// The table for the files; its database is that of --db, or else `test`. With --db or several files,
    /// tables are named after the files by default
    #[arg(long, value_name = "[DB.]TABLE", requires = "file")]
    pub(super) table: Option<TableArgument>,

    /// Print the first documents and the detected format of the file without writing anything
    #[arg(long, requires = "file")]
    pub(super) dry_run: bool,

    /// Import only these fields
    #[arg(long, value_name = "FIELD", value_delimiter = ',', requires = "file")]
    fields: Vec<String>,

    /// Format of the file: csv, json, ndjson, geojson, xlsx or parquet; detected by its name or contents by
    /// default
    #[arg(long, value_name = "FORMAT", requires = "file")]
    pub(super) format: Option<Format>,

    /// Encoding of the text, such as windows-1252 or shift_jis; by default that of a byte order mark, or else UTF-8
    #[arg(long, value_name = "NAME", requires = "file")]
    pub(super) encoding: Option<Encoding>,

    /// Primary key of the table, if it is created; by default that in TABLE.info next to the file, `_id` for an
    /// export of MongoDB, or `id`
    #[arg(long, value_name = "FIELD", requires = "file")]
    pub(super) pkey: Option<String>,

    /// Name or number of the sheet of a workbook; needed if several have values
    #[arg(long, value_name = "NAME", requires = "file")]
    sheet: Option<String>,

    /// The array or the map of a JSON file that contains the documents, such as `data.items`; `.` is the
    /// outermost value
    #[arg(long, value_name = "PATH", requires = "file")]
    documents: Option<DocumentPath>,

    /// Field that receives the keys of a map of documents; the primary key by default
    #[arg(long, value_name = "FIELD", requires = "file")]
    key_field: Option<String>,

    /// Import JSON as it is written: keep objects such as {"$oid": ...}, and a wrapper around the documents
    #[arg(long, requires = "file")]
    as_written: bool,

    /// Convert MongoDB's types, such as {"$date": ...}, also in documents without `_id`
    #[arg(long, requires = "file")]
    extended_json: bool,

    /// Types of the columns of CSV and workbooks: string, number, bool, time or json. Other columns are strings, or with
    /// `auto` in the list, their types are detected
    #[arg(long, value_name = "FIELD:TYPE", requires = "file")]
    types: Vec<TypeList>,

    /// Decimal separator of numbers in CSV: `point` or `comma`
    #[arg(long, value_name = "MARK", requires = "file")]
    decimal: Option<DecimalMark>,

    /// Whether dates such as 12/11/2024 in CSV are `day-first` or `month-first`
    #[arg(long, value_name = "ORDER", requires = "file")]
    dates: Option<DateOrder>,

    /// Also import the rows of a CSV file or a sheet that contain units, totals or comments, and a last row that is cut off
    #[arg(long, requires = "file")]
    all_rows: bool,

    /// Remove the apostrophe that an export for spreadsheets has put before each text in CSV that looks like a formula
    #[arg(long, requires = "file")]
    text_marks: bool,

    /// Start at this line of the file; documents that begin before it are skipped
    #[arg(long, value_name = "LINE", requires = "file")]
    pub(super) from_line: Option<u64>,

    /// Separator of the fields in CSV, detected by default; `\t` is a tab, and with `none` each line is
    /// one value
    #[arg(long, value_name = "CHARACTER", requires = "file")]
    delimiter: Option<Delimiter>,

    /// Read quotes in CSV as ordinary characters, so that each line is a row
    #[arg(long, requires = "file")]
    no_quotes: bool,

    /// Line of CSV or row of a sheet with the names of the columns, detected by default; the lines above it are skipped
    #[arg(long, value_name = "LINE", requires = "file", conflicts_with = "no_header")]
    header_line: Option<u64>,

    /// The first line of CSV is not a header
    #[arg(long, requires = "custom_header")]
    no_header: bool,

    /// Names of the CSV columns, instead of those in the header
    #[arg(long, value_name = "FIELD", value_delimiter = ',', requires = "file")]
    custom_header: Vec<String>,

    /// Maximum size of a JSON document in bytes
    #[arg(long, value_name = "BYTES")]
    max_document_size: Option<usize>,

    /// Maximum nesting depth of a JSON document
    #[arg(long, value_name = "DEPTH")]
    max_nesting_depth: Option<usize>,

    /// Write to existing tables, and replace documents with the same key
    #[arg(long)]
    force: bool,

    /// Write to existing tables; what to do with documents with the same key
    #[arg(long, value_name = "WHAT")]
    conflict: Option<Conflict>,

    /// Maximum number of inserts at the same time
    #[arg(long, value_name = "NUM", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) clients: u16,

    /// Wait for the disk after each insert, not only at the end of each table
    #[arg(long)]
    pub(super) hard_durability: bool,

    #[command(flatten)]
    pub(super) placement: Placement,

    #[command(flatten)]
    pub(super) tool: ToolArguments,

    /// Follows from all paths, so it is not computed again for each file.
    #[arg(skip)]
    text_partition_keys: OnceLock<BTreeSet<String>>,
}

impl ImportArguments {
    pub(super) fn conflict(&self) -> Conflict {
        match self.conflict {
            Some(conflict) => conflict,
            None if self.force => Conflict::Replace,
            None => Conflict::Error,
        }
    }

    /// Whether the tables may exist already.
    pub(super) fn may_exist(&self) -> bool {
        self.force || self.conflict.is_some() || self.from_line.is_some()
    }

    /// Whether `TABLE.info` says how a file is read. Options on the command line override it.
    pub(super) fn follows_descriptions(&self) -> bool {
        self.types.is_empty() && self.custom_header.is_empty() && !self.as_written
    }

    pub(super) fn read_options(&self, origin: &Origin) -> ReadOptions {
        let mut options = ReadOptions {
            encoding: self.encoding,
            delimiter: self.delimiter,
            no_quotes: self.no_quotes,
            header_line: self.header_line,
            no_header: self.no_header,
            custom_header: self.custom_header.clone(),
            types: self.types.iter().flat_map(|TypeList(types)| types.clone()).collect(),
            decimal: self.decimal,
            dates: self.dates,
            all_rows: self.all_rows,
            text_marks: self.text_marks,
            sheet: self.sheet.clone(),
            documents: self.documents.clone(),
            key_field: self.key_field.clone(),
            as_written: self.as_written,
            extended_json: self.extended_json,
            text_partition_keys: self
                .text_partition_keys
                .get_or_init(|| text_partition_keys(&self.file))
                .clone(),
            fields: self.fields.clone(),
            from_line: self.from_line,
            document_bytes_max: self.max_document_size,
            nesting_depth_max: self.max_nesting_depth,
            ..ReadOptions::default()
        };
        if self.follows_descriptions() {
            options.is_export = matches!(origin, Origin::Export { .. });
            options.exported = origin.cells().cloned();
        }
        options
    }

    pub(super) fn check(&self, format: Format) -> Result<(), CommandError> {
        if format == Format::Csv && self.max_document_size.is_some() {
            let text = "--max-document-size can only be used with the format json";
            return Err(CommandError::Usage(text.to_owned()));
        }
        Ok(self.read_options(&Origin::Unknown).check(format)?)
    }
}

fn refuse_bare_file(path: &str) -> Result<String, String> {
    Err(format!("a file needs -f, as in `photondb import -f {path} --table NAME`, and a folder needs -d"))
}
