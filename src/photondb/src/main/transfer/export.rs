//! `photondb export`: writes tables to files for other programs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::iter;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use clap::{Args, ValueEnum};
use photondb_archive::TableDescription;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_files::{ExportedCells, Source};
use photondb_reql::TermType;

use crate::admin::moment::{moment_name, now_ms};
use crate::command_error::{self, CommandError};
use crate::output::{CellStyle, OutputFormat, RowWriter, counted, number};
use crate::progress::Progress;
use crate::session::{Rows, Session, SessionPool};
use crate::transfer::dump::describe_tables;
use crate::transfer::exported_cells;
use crate::transfer::nameless_file::NamelessFile;
use crate::transfer::table_choice::{DatabaseOption, TableChoice};
use crate::transfer::table_reader::read_tables;
use crate::transfer::target::exact_times;
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb export
      Export all tables to photondb_export_DATE_TIME/DATABASE/TABLE.json.
  photondb export -d people -e shop.people --format csv --fields id,name,age
  photondb export -d people -e shop.people --format csv --spreadsheet
      Write CSV for Excel, with all characters and without formulas.
  photondb export -d all --format ndjson --data-dir photondb_data
      Export from a directory that no server uses.

For each table there is also TABLE.info with its primary key, indexes and write hook. `photondb
import` and RethinkDB's tool read both files. In CSV, strings are written unchanged, missing fields
as empty cells, and everything else as JSON. Without --fields, all fields of the documents are
columns. `photondb import` restores the same documents. Files get their names when they are complete.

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
}

impl FileFormat {
    /// Returns the file name extension.
    pub fn extension(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Ndjson => "ndjson",
            Self::Csv => "csv",
        }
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
    let tables = describe_tables(&mut session, &arguments.db.choices(&arguments.export)?, "--export")?;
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

/// A table with the columns and the style of its file.
struct TableFile<'a> {
    table: &'a TableDescription,
    columns: Vec<String>,
    style: CellStyle,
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
    let mut files = Vec::with_capacity(tables.len());
    for table in tables {
        if exact_times(table).is_some() {
            progress.note(&format!("note: the timestamps of {}.{} are rounded to milliseconds; `photondb dump` keeps microseconds", table.database, table.table));
        }
        let mut file = TableFile { table, columns: arguments.fields.clone(), style: CellStyle::default() };
        if arguments.format == FileFormat::Csv {
            let fields = fields_of(session, table)?;
            let exported = ExportedCells {
                text_columns: fields.texts(),
                mixed_columns: fields.mixed(),
                has_text_marks: arguments.spreadsheet,
                checksum: None,
            };
            file.style = CellStyle { exported: Some(exported), formulas: Arc::clone(&formulas) };
            if file.columns.is_empty() {
                file.columns = fields.names(&table.primary_key);
            }
        }
        files.push(file);
    }
    let queries: Vec<Vec<u8>> = tables.iter().map(|table| query(table, arguments)).collect();
    read_tables(
        pool,
        usize::from(arguments.clients),
        &queries,
        |position, rows| {
            let file = &files[position];
            progress.set_message(format!("{}.{}", file.table.database, file.table.table));
            write_table(rows, file, arguments, folder, progress)
        },
        |_, ()| Ok(()),
    )?;
    Ok(formulas.load(Ordering::Relaxed))
}

/// Returns the query for the documents of a table in the order of their keys.
fn query(table: &TableDescription, arguments: &ExportArguments) -> Vec<u8> {
    let documents = crate::transfer::dump::in_order(table, arguments.read_outdated);
    match arguments.fields.is_empty() {
        true => documents.start(),
        false => {
            let mut terms = vec![documents];
            terms.extend(arguments.fields.iter().map(|field| Term::from(field.as_str())));
            Term::call(TermType::Pluck, &terms, &[]).start()
        }
    }
}

/// The type of text.
const STRING: &str = "STRING";

/// The fields of a table's documents, each with the types of its values.
struct Fields(BTreeMap<String, BTreeSet<String>>);

impl Fields {
    /// Returns all fields, the primary key first.
    fn names(&self, primary_key: &str) -> Vec<String> {
        let others = self.0.keys().filter(|name| *name != primary_key).cloned();
        iter::once(primary_key.to_owned()).chain(others).collect()
    }

    /// Returns the fields that only contain strings or null.
    fn texts(&self) -> Vec<String> {
        let is_text = |kind: &String| matches!(kind.as_str(), STRING | "NULL");
        let texts = self.0.iter().filter(|(_, kinds)| kinds.iter().all(is_text));
        texts.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the fields that contain strings and other values.
    fn mixed(&self) -> Vec<String> {
        let texts = self.texts();
        let mixed = self.0.iter().filter(|(name, kinds)| kinds.contains(STRING) && !texts.contains(name));
        mixed.map(|(name, _)| name.clone()).collect()
    }
}

fn fields_of(session: &mut Session, table: &TableDescription) -> Result<Fields, CommandError> {
    let documents = Term::db(&table.database).table_of(&table.table);
    let fields = Term::function(|row| {
        let kind = |name: Term| Term::array(&[name.clone(), row.bracket(name).type_of()]);
        Term::call(TermType::Keys, std::slice::from_ref(&row), &[]).map(Term::function(kind))
    });
    let pairs = session.run(&documents.concat_map(fields).distinct())?;
    let mut fields: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for pair in pairs.as_array().into_iter().flatten() {
        let part = |position| pair.as_array()?.get(position)?.as_str().map(str::to_owned);
        if let (Some(name), Some(kind)) = (part(0), part(1)) {
            fields.entry(name).or_default().insert(kind);
        }
    }
    Ok(Fields(fields))
}

fn write_table(
    rows: Rows<'_>,
    file: &TableFile<'_>,
    arguments: &ExportArguments,
    folder: &Path,
    progress: &Progress,
) -> Result<(), CommandError> {
    let TableFile { table, columns, style } = file;
    let folder = folder.join(&table.database);
    std::fs::create_dir_all(&folder).map_err(CommandError::file("create", &folder))?;
    let path = folder.join(format!("{}.{}", table.table, arguments.format.extension()));
    let mut file = NamelessFile::create(&path)?;
    let format = match arguments.format {
        FileFormat::Json => OutputFormat::Json,
        FileFormat::Ndjson => OutputFormat::Ndjson,
        FileFormat::Csv => OutputFormat::Csv,
    };
    let delimiter = arguments.delimiter.unwrap_or(b',');
    let mut writer = RowWriter::new(file.file(), format)
        .with_columns(columns.clone())
        .with_delimiter(delimiter)
        .with_style(style.clone());
    for row in rows {
        writer.push(row?).map_err(|error| in_file(error, &path))?;
        progress.advance(1, 1);
    }
    writer.finish().map_err(|error| in_file(error, &path))?;
    file.keep(false)?;
    let mut text = table.write()?;
    if let Some(cells) = &style.exported {
        let checksum = Source::path(&path).and_then(|mut file| file.checksum());
        let checksum = Some(checksum.map_err(CommandError::file("read", &path))?);
        text = exported_cells::add(&text, &ExportedCells { checksum, ..cells.clone() }).unwrap_or(text);
    }
    let path = folder.join(format!("{}.info", table.table));
    let written = File::create_new(&path).and_then(|mut file| file.write_all(&text));
    written.map_err(CommandError::file("write", &path))
}

/// Converts an error of the output to one of the file.
fn in_file(error: CommandError, path: &Path) -> CommandError {
    match error {
        CommandError::Output(error) => CommandError::file("write", path)(error),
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
