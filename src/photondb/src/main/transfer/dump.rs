//! `photondb dump`: writes tables to an archive.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use photondb_archive::{ArchiveWriter, TableDescription};
use photondb_catalog::AUTH_DATABASE;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, TermType};

use crate::admin::moment::{moment_name, now_ms};
use crate::command_error::{self, CommandError};
use crate::output::{counted, number};
use crate::plugin;
use crate::progress::Progress;
use crate::session::{Session, SessionPool};
use crate::transfer::deleted_rows;
use crate::transfer::documents::{Reading, query};
use crate::transfer::nameless_file::{NamelessFile, exists_already, folder_of};
use crate::transfer::table_choice::{DatabaseOption, TableChoice, TableName, is_chosen, unmatched};
use crate::transfer::table_reader::read_tables;
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb dump
      Dump all tables of the server on localhost to photondb_dump_DATE_TIME.tar.gz.
  photondb dump -c db.example:28015 --password-file password.txt -f shop.tar.gz -e shop -e test.people
      Dump a whole database, and one table of another one.
  photondb dump --data-dir photondb_data -f - | ssh backup.example 'cat > shop.tar.gz'
      Dump a directory that no server uses to the standard output.

The archive has RethinkDB's format: its tools can restore it, and `photondb restore` reads theirs.
Only you can read the file. It gets its name when it is complete.";

/// The database that contains no documents of users.
const SYSTEM_DATABASE: &str = "rethinkdb";
/// Means the standard output.
const TO_OUTPUT: &str = "-";
const BUFFER_BYTES: usize = 256 * 1024;

/// Arguments of `photondb dump`.
#[derive(Debug, Args)]
pub struct DumpArguments {
    /// File to write, or `-` for the standard output; photondb_dump_DATE_TIME.tar.gz in this folder
    /// by default
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,

    /// Dump only this database or table; may be repeated
    #[arg(short, long, value_name = "DB|DB.TABLE")]
    export: Vec<TableChoice>,

    #[command(flatten)]
    db: DatabaseOption,

    /// Overwrite the file if it exists
    #[arg(long)]
    overwrite_file: bool,

    /// Folder for temporary files with the documents of tables; that of the archive by default
    #[arg(long, value_name = "DIR")]
    temp_dir: Option<PathBuf>,

    /// Number of tables that are read at the same time
    #[arg(long, value_name = "NUM", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,

    /// Include writes that may not be durable yet
    #[arg(long)]
    read_outdated: bool,

    #[command(flatten)]
    tool: ToolArguments,
}

/// The results of a dump.
#[derive(Default)]
struct Totals {
    indexes: u64,
    bytes: u64,
}

/// Runs the command.
pub fn run(arguments: &DumpArguments) -> ExitCode {
    command_error::run(|| dump(arguments))
}

fn dump(arguments: &DumpArguments) -> Result<(), CommandError> {
    let begun_ms = now_ms();
    let top = moment_name("photondb_dump", begun_ms);
    let path = arguments.file.clone().unwrap_or_else(|| PathBuf::from(format!("{top}.tar.gz")));
    let to_output = path.as_os_str() == TO_OUTPUT;
    if !to_output && !arguments.overwrite_file && path.exists() {
        return Err(exists_already(&path));
    }
    let pool = arguments.tool.session.pool()?;
    let mut session = pool.open()?;
    let choices = arguments.db.choices(&arguments.export)?;
    let mut tables = describe_tables(&mut session, &choices, "--export")?;
    deleted_rows::add(&mut session, &mut tables)?;
    drop(session);
    let estimate = tables.iter().filter_map(TableDescription::documents_estimate).sum();
    let progress = Progress::start(estimate, arguments.tool.quiet);
    let archive_to = |out: &mut dyn Write| {
        let out = BufWriter::with_capacity(BUFFER_BYTES, out);
        let mut archive = ArchiveWriter::new(out, &top, begun_ms / 1000);
        plugin::dump::add(&mut pool.open()?, &tables, choices.is_empty(), &mut archive)?;
        let indexes = add_tables(&pool, &tables, arguments, &path, &progress, &mut archive)?;
        archive.finish()?.flush().map_err(CommandError::file("write", &path))?;
        Ok::<u64, CommandError>(indexes)
    };
    let totals = if to_output {
        Totals { indexes: archive_to(&mut io::stdout().lock())?, bytes: 0 }
    } else {
        let mut file = NamelessFile::create(&path)?;
        let indexes = archive_to(file.file())?;
        Totals { indexes, bytes: file.keep(arguments.overwrite_file)? }
    };
    let (rows, elapsed) = progress.finish();
    if arguments.tool.quiet || to_output {
        return Ok(());
    }
    let (tables, seconds) = (tables.len() as u64, elapsed.as_secs_f64());
    let sentence = format!(
        "Dumped {} with {} and {} to {} ({}) in {seconds:.1} s",
        counted(tables, "table"),
        counted(rows, "document"),
        counted(totals.indexes, "index"),
        path.display(),
        counted(totals.bytes, "byte"),
    );
    arguments.tool.output.report(
        &sentence,
        &[
            ("tables", number(tables)),
            ("documents", number(rows)),
            ("indexes", number(totals.indexes)),
            ("file", path.display().to_string().into()),
            ("bytes", number(totals.bytes)),
            ("seconds", Datum::Number(seconds)),
        ],
    )
}

/// Reads all tables and adds each one to the archive when it is complete. Returns the number of
/// indexes.
fn add_tables<W: Write>(
    pool: &SessionPool,
    tables: &[TableDescription],
    arguments: &DumpArguments,
    path: &Path,
    progress: &Progress,
    archive: &mut ArchiveWriter<W>,
) -> Result<u64, CommandError> {
    let folder = arguments.temp_dir.as_deref().unwrap_or_else(|| folder_of(path));
    let queries: Vec<Vec<u8>> = tables.iter().map(|table| query(table, arguments.read_outdated)).collect();
    let reading = Reading { pool, folder, read_outdated: arguments.read_outdated, progress };
    let mut indexes = 0;
    read_tables(
        pool,
        usize::from(arguments.clients),
        &queries,
        |number, rows| reading.table(&tables[number], rows),
        |number, (changed, spool)| {
            let table = changed.as_ref().unwrap_or(&tables[number]);
            archive.add(table, spool)?;
            indexes += table.indexes.len() as u64;
            Ok(())
        },
    )?;
    Ok(indexes)
}

/// Returns the selected tables, sorted by name.
pub fn chosen_tables(
    session: &mut Session,
    choices: &[TableChoice],
    flag: &str,
) -> Result<Vec<TableName>, CommandError> {
    let mut names = Vec::new();
    for database in session.databases()? {
        if database != SYSTEM_DATABASE {
            let tables = session.names(&Term::db(&database).table_list())?;
            names.extend(tables.into_iter().map(|table| TableName { database: database.clone(), table }));
        }
    }
    let all: Vec<(&str, &str)> = names.iter().map(|name| (&*name.database, &*name.table)).collect();
    if let Some(choice) = unmatched(choices, &all) {
        return Err(CommandError::Refused(format!("no table matches `{flag} {choice}`")));
    }
    if names.is_empty() {
        return Err(CommandError::Refused("there are no tables".to_owned()));
    }
    names.retain(|name| is_chosen(choices, &name.database, &name.table));
    Ok(names)
}

/// Returns the descriptions of the selected tables. A write hook that the user cannot read is left
/// out, with a warning on stderr.
pub fn describe_tables(
    session: &mut Session,
    choices: &[TableChoice],
    flag: &str,
) -> Result<Vec<TableDescription>, CommandError> {
    let names = chosen_tables(session, choices, flag)?;
    let mut tables = Vec::with_capacity(names.len());
    for name in names {
        let (description, hidden) = describe(session, &name.term()).map_err(|error| match name.database == AUTH_DATABASE {
            true => CommandError::Refused(format!(
                "cannot read {name}, which has credentials: {error}\nLog in as admin or with the role `system`, or choose other databases with {flag}"
            )),
            false => error,
        })?;
        if let Some(error) = hidden {
            eprintln!("photondb: the write hook of table {name} is not included: {error}");
        }
        tables.push(description);
    }
    Ok(tables)
}

/// Describes a table. Also returns the error if the user cannot read its write hook.
pub fn describe(
    session: &mut Session,
    table: &Term,
) -> Result<(TableDescription, Option<CommandError>), CommandError> {
    let info = session.run(&table.info())?;
    let indexes = session.run(&table.index_status())?;
    let write_hook = session.run(&Term::call(TermType::GetWriteHook, std::slice::from_ref(table), &[]));
    let (write_hook, hidden) = match write_hook {
        Ok(write_hook) => (write_hook, None),
        Err(error) if error.query().is_some_and(|error| error.kind == ErrorKind::Permission) => {
            (Datum::Null, Some(error))
        }
        Err(error) => return Err(error),
    };
    Ok((TableDescription::new(&info, indexes, write_hook)?, hidden))
}
