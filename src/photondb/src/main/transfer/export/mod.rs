//! `photondb export`: writes tables to files for other programs.

mod fields;
mod losses;
#[cfg(feature = "sql")]
mod parquet;
mod table_file;
mod workbook;

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use clap::{Args, ValueEnum};
use photondb_archive::TableDescription;
use photondb_catalog::describes_plain_view;
use photondb_datum::Datum;
use photondb_files::{ExportedCells, Source};
use photondb_restore::Denials;
use photondb_seal::private;

use self::losses::Losses;
use self::table_file::TableFile;
use self::workbook::WorkbookFile;
use crate::admin::moment::{moment_name, now_ms};
use crate::command_error::{self, CommandError};
use crate::output::{CellStyle, OutputFormat, RowWriter, counted, number, plain_text};
use crate::progress::Progress;
use crate::session::{Rows, Session, SessionPool};
use crate::transfer::dump::describe_tables;
use crate::transfer::exported_cells;
use crate::transfer::nameless_file::NamelessFile;
use crate::transfer::table_choice::{DatabaseOption, TableChoice, is_chosen};
use crate::transfer::table_reader::read_tables;
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb export
      Export all tables to photondb_export_DATE_TIME/DATABASE/TABLE.json.
  photondb export -d people -e shop.people --format csv --fields id,name,age
  photondb export -d people -e shop.people --format csv --spreadsheet
      Write CSV for Excel, with all characters and without formulas.
  photondb export -d out -e shop --format parquet
      Write files for pandas and DuckDB. With xlsx, each table becomes a workbook.
  photondb export -d all --format ndjson --data-dir photondb_data
      Export from a directory that no server uses.

For each table there is also TABLE.info with its primary key, indexes and write hook. `photondb
import` and RethinkDB's tool read both files. In CSV, declared columns are written as SQL's COPY writes
them. In other columns, strings are written unchanged, missing fields as empty cells, and everything else
as JSON. Without --fields, all fields of the documents are columns. `photondb import` restores the same
documents; a warning names what a format cannot hold. Files get their names when they are complete.

Excel and other programs interpret texts such as =1+1 or +49 171 as formulas. --spreadsheet prevents
that with an apostrophe before these texts, which `photondb import` removes. It writes times as ISO
8601. The file can be edited and imported again.";

/// Arguments of `photondb export`.
#[derive(Debug, Args)]
pub struct ExportArguments {
    /// Folder to write, which must be new or empty; photondb_export_DATE_TIME by default
    #[arg(short, long, value_name = "DIR")]
    directory: Option<PathBuf>,

    /// Export only this database or table; may be repeated
    #[arg(short, long, value_name = "DB|DB.TABLE")]
    export: Vec<TableChoice>,

    #[command(flatten)]
    db: DatabaseOption,

    /// Export only these fields of a single table
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    fields: Vec<String>,

    /// Format of the files
    #[arg(long, value_name = "FORMAT", default_value = "json")]
    format: FileFormat,

    /// Separator of the fields in CSV; `\t` is a tab
    #[arg(long, value_name = "CHARACTER", value_parser = delimiter)]
    delimiter: Option<u8>,

    /// Write CSV for Excel and other spreadsheets: with a byte-order mark and readable times, and so
    /// that text is not treated as a formula
    #[arg(long)]
    spreadsheet: bool,

    /// Number of tables that are read at the same time
    #[arg(long, value_name = "NUM", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,

    /// Include writes that may not be durable yet
    #[arg(long)]
    read_outdated: bool,

    #[command(flatten)]
    tool: ToolArguments,
}

/// The format of the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum FileFormat {
    /// An array of documents
    Json,
    /// One document per line
    Ndjson,
    /// Comma-separated values with a header line
    Csv,
    /// A workbook for Excel and other spreadsheets
    Xlsx,
    /// Columns with types, for pandas and DuckDB; only in builds with SQL
    Parquet,
}

impl FileFormat {
    /// Returns the file name extension.
    pub fn extension(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Ndjson => "ndjson",
            Self::Csv => "csv",
            Self::Xlsx => "xlsx",
            Self::Parquet => "parquet",
        }
    }

    /// Whether all rows have the same columns, which must be known before the first one.
    fn has_columns(self) -> bool {
        !matches!(self, Self::Json | Self::Ndjson)
    }
}

/// Writes the documents of a table in one format.
trait FileWriter {
    /// Adds a document with stored values.
    fn push(&mut self, document: Datum) -> Result<(), CommandError>;

    /// Completes the file. Returns what it does not hold as it was.
    fn finish(self: Box<Self>) -> Result<Losses, CommandError>;
}

impl FileWriter for RowWriter<&mut File> {
    fn push(&mut self, document: Datum) -> Result<(), CommandError> {
        RowWriter::push(self, document)
    }

    fn finish(self: Box<Self>) -> Result<Losses, CommandError> {
        RowWriter::finish(*self).map(|()| Losses::default())
    }
}

/// Parses an ASCII character or `\t`.
pub fn delimiter(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        b"\\t" => Ok(b'\t'),
        [byte] if byte.is_ascii() && !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err(format!("`{text}` should be one character, or \\t")),
    }
}

/// Runs the command.
pub fn run(arguments: &ExportArguments) -> ExitCode {
    command_error::run(|| export(arguments))
}

fn export(arguments: &ExportArguments) -> Result<(), CommandError> {
    check(arguments)?;
    let folder = arguments.directory.clone();
    let folder = folder.unwrap_or_else(|| moment_name("photondb_export", now_ms()).into());
    if std::fs::read_dir(&folder).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(CommandError::Refused(format!("{} already exists and is not empty", folder.display())));
    }
    let pool = arguments.tool.session.pool()?;
    let mut session = pool.open()?;
    let choices = arguments.db.choices(&arguments.export)?;
    let denials = Denials::read(&mut session)?.unwrap_or_default();
    let tables = without_views(describe_tables(&mut session, &choices, "--export", &denials)?, &choices)?;
    if !arguments.fields.is_empty() && tables.len() != 1 {
        return Err(CommandError::Usage(
            "--fields can only be used when exporting a single table".to_owned(),
        ));
    }
    let estimate = tables.iter().filter_map(TableDescription::documents_estimate).sum();
    let progress = Progress::start(estimate, arguments.tool.quiet);
    let formulas = write_tables(&pool, &mut session, &tables, arguments, &folder, &progress)?;
    if formulas > 0 && !arguments.spreadsheet {
        progress.note(&format!(
            "note: {} that a spreadsheet would interpret as a formula; --spreadsheet prevents that",
            counted(formulas, "text")
        ));
    }
    let (rows, elapsed) = progress.finish();
    if arguments.tool.quiet {
        return Ok(());
    }
    let (tables, seconds) = (tables.len() as u64, elapsed.as_secs_f64());
    let sentence = format!(
        "Exported {} with {} to {} in {seconds:.1} s",
        counted(tables, "table"),
        counted(rows, "document"),
        folder.display()
    );
    arguments.tool.output.report(
        &sentence,
        &[
            ("tables", number(tables)),
            ("documents", number(rows)),
            ("directory", folder.display().to_string().into()),
            ("seconds", Datum::Number(seconds)),
        ],
    )
}

fn check(arguments: &ExportArguments) -> Result<(), CommandError> {
    let is_csv = arguments.format == FileFormat::Csv;
    match arguments {
        _ if arguments.format == FileFormat::Parquet && !cfg!(feature = "sql") => Err(without_parquet()),
        _ if !is_csv && arguments.delimiter.is_some() => {
            Err(CommandError::Usage("--delimiter can only be used with --format csv".to_owned()))
        }
        _ if !is_csv && arguments.spreadsheet => {
            Err(CommandError::Usage("--spreadsheet can only be used with --format csv".to_owned()))
        }
        _ if !arguments.fields.is_empty()
            && !matches!(&*arguments.db.choices(&arguments.export)?, [one] if one.is_table()) =>
        {
            Err(CommandError::Usage("--fields needs a single table: --export DB.TABLE".to_owned()))
        }
        _ => Ok(()),
    }
}

fn without_parquet() -> CommandError {
    CommandError::Usage("only a build with SQL writes Parquet: build with `--features sql`".to_owned())
}

/// Leaves out the views of SQL, which have no stored rows. Fails for one that was chosen by its name.
fn without_views(
    tables: Vec<TableDescription>,
    choices: &[TableChoice],
) -> Result<Vec<TableDescription>, CommandError> {
    let named: Vec<TableChoice> = choices.iter().filter(|choice| choice.is_table()).cloned().collect();
    let (views, tables): (Vec<_>, Vec<_>) = tables
        .into_iter()
        .partition(|table| table.settings(&["sql"]).as_ref().is_some_and(describes_plain_view));
    for TableDescription { database, table, .. } in &views {
        let text = format!(
            "{database}.{table} is a view, whose rows only SQL can read: use `COPY (SELECT * FROM {table}) TO STDOUT (FORMAT csv, HEADER)`"
        );
        if !named.is_empty() && is_chosen(&named, database, table) {
            return Err(CommandError::Refused(text));
        }
        eprintln!("photondb: not exported: {text}");
    }
    Ok(tables)
}

/// Writes all tables. Returns the number of texts that a spreadsheet would treat as formulas.
fn write_tables(
    pool: &SessionPool,
    session: &mut Session,
    tables: &[TableDescription],
    arguments: &ExportArguments,
    folder: &Path,
    progress: &Progress,
) -> Result<u64, CommandError> {
    let formulas = Arc::new(AtomicU64::new(0));
    let files = tables.iter().map(|table| TableFile::new(session, table, arguments));
    let files = files.collect::<Result<Vec<_>, _>>()?;
    let queries: Vec<Vec<u8>> = files.iter().map(|file| file.query(arguments)).collect();
    read_tables(
        pool,
        usize::from(arguments.clients),
        &queries,
        |position, rows| {
            let file = &files[position];
            progress.set_message(format!("{}.{}", file.table.database, file.table.table));
            let style = CellStyle {
                exported: file.cells(arguments),
                declared: file.declared.clone(),
                formulas: Arc::clone(&formulas),
            };
            write_table(rows, file, &style, arguments, &folder.join(&file.table.database), progress)
        },
        |position, losses| {
            let TableDescription { database, table, .. } = &tables[position];
            for sentence in losses.sentences() {
                progress.warn(&format!("warning: {database}.{table}: {sentence}"));
            }
            Ok(())
        },
    )?;
    Ok(formulas.load(Ordering::Relaxed))
}

fn write_table(
    rows: Rows<'_>,
    file: &TableFile<'_>,
    style: &CellStyle,
    arguments: &ExportArguments,
    folder: &Path,
    progress: &Progress,
) -> Result<Losses, CommandError> {
    private::create_directories(folder).map_err(CommandError::file("create", folder))?;
    let path = folder.join(format!("{}.{}", file.table.table, arguments.format.extension()));
    let in_file = |error| in_file(error, &path);
    let mut out = NamelessFile::create(&path)?;
    let mut writer = file_writer(out.file(), file, style, arguments, folder).map_err(in_file)?;
    for row in rows {
        let row = row?;
        let key = row.get(&file.table.primary_key);
        let written = writer.push(file.without_hidden_key(row));
        written.map_err(|error| in_file(in_document(error, key)))?;
        progress.advance(1, 1);
    }
    let losses = writer.finish().map_err(in_file)?;
    out.keep(false)?;
    write_description(file.table, style.exported.as_ref(), arguments.format, &path)?;
    Ok(losses)
}

fn file_writer<'a>(
    out: &'a mut File,
    file: &'a TableFile<'a>,
    style: &CellStyle,
    arguments: &ExportArguments,
    folder: &Path,
) -> Result<Box<dyn FileWriter + 'a>, CommandError> {
    let format = match arguments.format {
        FileFormat::Json => OutputFormat::Json,
        FileFormat::Ndjson => OutputFormat::Ndjson,
        FileFormat::Csv => OutputFormat::Csv,
        FileFormat::Xlsx => {
            let json_columns = style.exported.as_ref().map_or(&[][..], |cells| &cells.json_columns);
            return Ok(Box::new(WorkbookFile::new(out, file, json_columns, folder)?));
        }
        #[cfg(feature = "sql")]
        FileFormat::Parquet => return Ok(Box::new(parquet::ParquetFile::new(out, file)?)),
        #[cfg(not(feature = "sql"))]
        FileFormat::Parquet => return Err(without_parquet()),
    };
    let writer = RowWriter::new(out, format)
        .with_columns(file.columns.clone())
        .with_delimiter(arguments.delimiter.unwrap_or(b','))
        .with_style(style.clone());
    Ok(Box::new(writer))
}

/// Writes `TABLE.info` next to the file at a path.
fn write_description(
    table: &TableDescription,
    cells: Option<&ExportedCells>,
    format: FileFormat,
    path: &Path,
) -> Result<(), CommandError> {
    let mut text = table.write()?;
    if let Some(cells) = cells {
        let checksum = Source::path(path).and_then(|mut file| file.checksum());
        let checksum = Some(checksum.map_err(CommandError::file("read", path))?);
        text = exported_cells::add(&text, &ExportedCells { checksum, ..cells.clone() }).unwrap_or(text);
    }
    if matches!(format, FileFormat::Xlsx | FileFormat::Parquet) {
        text = exported_cells::add_binary_format(&text, format.extension()).unwrap_or(text);
    }
    let path = path.with_extension("info");
    let written = private::file_options(path.parent().unwrap_or(&path))
        .create_new(true)
        .open(&path)
        .and_then(|mut file| file.write_all(&text));
    written.map_err(CommandError::file("write", &path))
}

/// Adds the primary key of a document to the reason why it cannot be written.
fn in_document(error: CommandError, key: Option<Datum>) -> CommandError {
    match (error, key) {
        (CommandError::Refused(reason), Some(key)) => {
            CommandError::Refused(format!("at the document with the key {}: {reason}", plain_text(&key)))
        }
        (other, _) => other,
    }
}

/// Converts an error of the output to one of the file.
fn in_file(error: CommandError, path: &Path) -> CommandError {
    match error {
        CommandError::Output(error) => CommandError::file("write", path)(error),
        CommandError::Refused(reason) => {
            CommandError::Refused(format!("cannot write {}: {reason}", path.display()))
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delimiters_are_one_character() {
        assert_eq!(delimiter(";"), Ok(b';'));
        assert_eq!(delimiter("\\t"), Ok(b'\t'));
        for text in ["", ";;", "\n", "\"", "é"] {
            assert!(delimiter(text).is_err(), "{text}");
        }
    }
}
