//! `photondb dump`: writes tables to an archive.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::mpsc::channel;
use std::time::Duration;

use clap::Args;
use photondb_archive::{ArchiveWriter, TableDescription};
use photondb_catalog::{AUTH_DATABASE, FILES_DATABASE, is_temporary_database};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_restore::{Cause, Denials, EmptyDatabase, Server, deleted_rows_of, describe, plugins};

use crate::admin::moment::{moment_name, now_ms};
use crate::command_error::{self, CommandError};
use crate::output::{OutputArguments, counted, number};
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::{Session, SessionArguments};
use crate::transfer::completeness::Completeness;
use crate::transfer::nameless_file::{NamelessFile, exists_already, folder_of};
use crate::transfer::saved_access::{self, Contents, UserChoice};
use crate::transfer::snapshot::Reading;
use crate::transfer::table_choice::{
    DATABASE_DEFAULT, DatabaseOption, NO_TABLE, TableChoice, TableName, add_schema, is_chosen, unmatched,
};
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb dump
      Dump all tables of the server on localhost to photondb_dump_DATE_TIME.tar.gz.
  photondb dump -c db.example:28015 --password-file password.txt -f shop.tar.gz -e shop -e test.people
      Dump a whole database, and one table of another one.
  photondb dump --data-dir photondb_data -f - | ssh backup.example 'cat > shop.tar.gz'
      Dump a directory that no server uses to the standard output.

All tables show one moment. A dump that would lack anything fails. It has the users that its tables
concern, with the hashes of their passwords and their grants.

The archive has RethinkDB's format: its tools can restore it, and
`photondb restore` reads theirs. Only you can read the file. It gets its name when it is complete.";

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

    /// Dump all users even with --export, and also the storages with their credentials
    #[arg(long)]
    users: bool,

    /// Leave out the passwords and grants of users; a restore then only keeps their names taken
    #[arg(long, conflicts_with = "users")]
    without_users: bool,

    /// Succeed although the dump lacks denials, hooks, settings, users or tables, or shows several moments
    #[arg(long)]
    allow_incomplete: bool,

    /// Overwrite the file if it exists
    #[arg(long)]
    overwrite_file: bool,

    /// Folder for temporary files with the documents of tables; that of the archive by default
    #[arg(long, value_name = "DIR")]
    temp_dir: Option<PathBuf>,

    /// Number of tables that are read at the same time from RethinkDB, or with --read-outdated
    #[arg(long, value_name = "NUM", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,

    /// Include writes that may not be durable yet; tables may then show different moments
    #[arg(long)]
    read_outdated: bool,

    #[command(flatten)]
    tool: ToolArguments,
}

impl DumpArguments {
    fn completeness(&self) -> Completeness {
        if self.allow_incomplete { Completeness::Waived } else { Completeness::Required }
    }

    fn user_choice(&self) -> UserChoice {
        match (self.users, self.without_users) {
            (true, _) => UserChoice::AllWithStorages,
            (_, true) => UserChoice::OnlyNames,
            _ => UserChoice::Concerned,
        }
    }
}

/// The results of a dump.
#[derive(Default)]
struct Totals {
    tables: u64,
    documents: u64,
    indexes: u64,
    bytes: u64,
}

/// Runs the command.
pub fn run(arguments: &DumpArguments) -> ExitCode {
    command_error::run(|| dump(arguments))
}

/// Dumps some tables of a data directory in silence, or all of it if none are chosen. `session` names the directory.
pub(super) fn dump_directory(
    session: SessionArguments,
    export: Vec<TableChoice>,
    file: &Path,
) -> Result<(), CommandError> {
    dump(&DumpArguments {
        file: Some(file.to_owned()),
        users: export.is_empty(),
        without_users: !export.is_empty(),
        export,
        db: DatabaseOption::default(),
        allow_incomplete: false,
        overwrite_file: true,
        temp_dir: None,
        clients: 1,
        read_outdated: false,
        tool: ToolArguments { quiet: true, output: OutputArguments::default(), session },
    })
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
    let completeness = arguments.completeness();
    let (empty_databases, tables) = describe_chosen(&mut session, &choices, completeness)?;
    let contents =
        Contents { tables: &tables, empty_databases: &empty_databases, is_whole: choices.is_empty() };
    let access = saved_access::read(&mut session, &contents, arguments.user_choice(), completeness)?;
    let estimate = tables.iter().filter_map(TableDescription::documents_estimate).sum();
    let progress = Progress::start(estimate, arguments.tool.quiet);
    let (omissions, omitted) = channel();
    let reading = Reading {
        pool: &pool,
        choices: &choices,
        completeness,
        folder: arguments.temp_dir.as_deref().unwrap_or_else(|| folder_of(&path)),
        read_outdated: arguments.read_outdated,
        has_json_texts: std::sync::OnceLock::new(),
        accepts_incomplete: std::sync::OnceLock::new(),
        clients: usize::from(arguments.clients),
        progress: &progress,
        omissions,
    };
    let archive_to = |out: &mut dyn Write| {
        let out = BufWriter::with_capacity(BUFFER_BYTES, out);
        let mut archive = ArchiveWriter::new(out, &top, begun_ms / 1000);
        access.iter().try_for_each(|access| archive.add_access(access))?;
        add_empty_databases(&empty_databases, &mut archive)?;
        add_plugins(session, &tables, choices.is_empty(), completeness, &mut archive)?;
        let mut totals = Totals::default();
        reading.all(tables, |table, contents| {
            totals.tables += 1;
            totals.documents += contents.documents.documents();
            totals.indexes += table.indexes.len() as u64;
            archive.add(table, contents.documents)?;
            Ok(contents.files.map_or(Ok(()), |files| archive.add_files(table, files))?)
        })?;
        archive.finish()?.flush().map_err(CommandError::file("write", &path))?;
        Ok::<_, CommandError>(totals)
    };
    let totals = if to_output {
        archive_to(&mut io::stdout().lock())?
    } else {
        let mut file = NamelessFile::create(&path)?;
        let totals = archive_to(file.file())?;
        Totals { bytes: file.keep(arguments.overwrite_file)?, ..totals }
    };
    let (_, elapsed) = progress.finish();

    let omitted: Vec<String> = omitted.try_iter().collect();
    if !omitted.is_empty() {
        let list = printable(&omitted.join("\n  ")).into_owned();
        completeness.excuse(format!("the dump was written with all documents except these:\n  {list}"))?;
    }
    if arguments.tool.quiet || to_output {
        return Ok(());
    }
    report(arguments, &path, &totals, elapsed)
}

fn report(
    arguments: &DumpArguments,
    path: &Path,
    totals: &Totals,
    elapsed: Duration,
) -> Result<(), CommandError> {
    let Totals { tables, documents: rows, .. } = *totals;
    let seconds = elapsed.as_secs_f64();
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

fn add_empty_databases<W: Write>(
    databases: &[EmptyDatabase],
    archive: &mut ArchiveWriter<W>,
) -> Result<(), CommandError> {
    if databases.is_empty() {
        return Ok(());
    }
    let described = databases.iter().map(|database| (database.name.as_str(), database.description.clone()));
    Ok(archive.add_empty_databases(&Datum::object(described))?)
}

/// Adds the plugins that the tables use, or all if the dump `is_whole`.
fn add_plugins<W: Write>(
    mut session: Session,
    tables: &[TableDescription],
    is_whole: bool,
    completeness: Completeness,
    archive: &mut ArchiveWriter<W>,
) -> Result<(), CommandError> {
    let mut labels = plugins::used_by(tables);
    if is_whole {
        labels.extend(plugins::installed(&mut session)?);
    }
    for label in labels {
        match plugins::source(&mut session, &label)? {
            Some(source) => archive.add_plugin(&label, &Datum::Object(source))?,
            None => completeness.excuse(format!(
                "plugin {label} is not included, because it cannot be read from rethinkdb.plugin_code"
            ))?,
        }
    }
    Ok(())
}

/// Adds the tables with the rows that SQL has deleted from some tables.
pub fn add_deleted_rows(
    session: &mut Session,
    tables: &mut Vec<TableDescription>,
    denials: &Denials,
) -> Result<(), CommandError> {
    for position in 0..tables.len() {
        if let Some(name) = deleted_rows_of(session, &tables[position])?
            && !tables.iter().any(|known| known.database == name.database && known.table == name.table)
        {
            tables.push(describe(session, &name, denials)?.description);
        }
    }
    Ok(())
}

/// Reads all that a dump has besides documents, plugins and users.
fn describe_chosen(
    session: &mut Session,
    choices: &[TableChoice],
    completeness: Completeness,
) -> Result<(Vec<EmptyDatabase>, Vec<TableDescription>), CommandError> {
    let denials = Denials::read(session)?;
    let has_denials = denials.is_some();
    let denials = denials.unwrap_or_default();

    let chosen = Chosen::find(session, choices, "--export", &denials)?;
    let mut tables = describe_all(session, chosen.tables, "--export", &denials, completeness)?;
    add_deleted_rows(session, &mut tables, &denials)?;
    if !has_denials {
        completeness
            .excuse("denials are not included, because rethinkdb.permissions cannot be read".to_owned())?;
    }
    Ok((chosen.empty_databases, tables))
}

/// What a dump or a migration copies.
pub struct Chosen {
    /// Sorted by name.
    pub tables: Vec<TableName>,
    pub empty_databases: Vec<EmptyDatabase>,
}

impl Chosen {
    /// Fails if a choice, which `flag` has made, matches nothing.
    pub fn find(
        session: &mut Session,
        choices: &[TableChoice],
        flag: &str,
        denials: &Denials,
    ) -> Result<Self, CommandError> {
        let mut choices = choices.to_vec();
        let names = list_tables(session, &mut choices)?;

        let mut chosen = Self { tables: Vec::new(), empty_databases: Vec::new() };
        for name in select(names, &choices, flag)? {
            if name.table == NO_TABLE {
                chosen.empty_databases.push(EmptyDatabase::describe(session, &name.database, denials)?);
            } else {
                chosen.tables.push(name);
            }
        }
        Ok(chosen)
    }
}

/// Returns the selected tables, sorted by name.
pub fn chosen_tables(
    session: &mut Session,
    choices: &[TableChoice],
    flag: &str,
) -> Result<Vec<TableName>, CommandError> {
    let mut choices = choices.to_vec();
    let mut names = list_tables(session, &mut choices)?;
    names.retain(|name| name.table != NO_TABLE);
    select(names, &choices, flag)
}

/// All tables, and [`NO_TABLE`] for each empty database that a user has created. Adds their schemas to the chosen databases.
pub fn list_tables(
    session: &mut Session,
    choices: &mut [TableChoice],
) -> Result<Vec<TableName>, CommandError> {
    let mut names = Vec::new();
    // Files travel with the tables whose rows name them.
    let is_copied = |database: &String| ![SYSTEM_DATABASE, FILES_DATABASE].contains(&database.as_str());
    for database in session.databases()?.into_iter().filter(is_copied) {
        if !choices.iter().all(TableChoice::is_table)
            && let Some(parent) = photondb_restore::parent_database(session, &database)?
        {
            add_schema(choices, &parent, &database);
        }

        let tables = session.names(&Term::db(&database).table_list())?;
        let is_of_server = [DATABASE_DEFAULT, AUTH_DATABASE].contains(&database.as_str())
            || is_temporary_database(&database);
        if tables.is_empty() && !is_of_server {
            names.push(TableName::new(&database, NO_TABLE));
        }
        names.extend(tables.into_iter().map(|table| TableName { database: database.clone(), table }));
    }
    Ok(names)
}

fn select(
    mut names: Vec<TableName>,
    choices: &[TableChoice],
    flag: &str,
) -> Result<Vec<TableName>, CommandError> {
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

/// Returns the descriptions of the selected tables. What the user cannot read is left out, with a warning on stderr.
pub fn describe_tables(
    session: &mut Session,
    choices: &[TableChoice],
    flag: &str,
    denials: &Denials,
) -> Result<Vec<TableDescription>, CommandError> {
    let names = chosen_tables(session, choices, flag)?;
    describe_all(session, names, flag, denials, Completeness::Waived)
}

fn describe_all(
    session: &mut Session,
    names: Vec<TableName>,
    flag: &str,
    denials: &Denials,
    completeness: Completeness,
) -> Result<Vec<TableDescription>, CommandError> {
    let mut tables = Vec::with_capacity(names.len());
    let mut omissions = Vec::new();
    for name in names {
        let described = describe(session, &name, denials).map_err(|error| match name.database == AUTH_DATABASE {
            true => CommandError::Refused(format!(
                "cannot read {name}, which has credentials: {error}\nLog in as admin or with the role `system`, or choose other databases with {flag}"
            )),
            false if Session::cause(&error) == Cause::Denied => {
                CommandError::Refused(format!("cannot read {name}: {error}\nChoose other tables with {flag}"))
            }
            false => error,
        })?;
        omissions.extend(described.omissions);
        tables.push(described.description);
    }

    // A table that cannot be read at all is the more useful error.
    omissions.into_iter().try_for_each(|omission| completeness.excuse(omission))?;
    Ok(tables)
}
