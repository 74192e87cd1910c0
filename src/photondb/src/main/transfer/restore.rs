//! `photondb restore`: restores tables from an archive or from backups, or a data directory from backups.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use photondb::Database;
use photondb_archive::{Archive, ArchivedTable, Documents};
use photondb_datum::{Datum, Object};
use photondb_restore::{
    Cause, EmptyDatabase, Identities, JsonTexts, Load, PERMISSIONS, RestoreOptions, RowOwners, SavedGrants,
    Server, Target, files, items, plugins,
};

use crate::admin::restore_backup::{self, RestoreBackupArguments};
use crate::command_error::{self, CommandError};
use crate::data_directory;
use crate::output::{counted, number};
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::access::{self, Access};
use crate::transfer::backup_in_parts::BackupInParts;
use crate::transfer::destination::{self, Incomplete, NamesakeOption, Placement};
use crate::transfer::loader::{Conflict, LoadOptions, Loader, Refused};
use crate::transfer::table_choice::{
    DatabaseOption, NO_TABLE, TableChoice, TableName, add_schema, is_chosen, unmatched, with_saved_schemas,
};
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb restore photondb_dump_2026-01-31T12-00-00.tar.gz
      Restore all tables of an archive to the server on localhost.
  photondb restore shop.tar.gz -i shop.orders --force
      Restore one table, and replace existing documents with the same key.
  photondb restore /backups --data-dir photondb_data --to 2026-01-31T12:00:00Z
      Create a data directory from the backups of `photondb backup --into /backups`, as of a given
      time. Without --to or --to-position, the latest state is restored.
  photondb restore photondb-2026-01-31T12-00-00Z.tar --data-dir photondb_data
      The same from a download of the page Backups.
  photondb restore http://files.example/backups --data-dir photondb_data
      The same from a directory of a web server. Only the necessary files are downloaded.
  photondb restore /backups --connect db.example:28015
      Restore the tables and users of backups into a running cluster, as if they were a dump. No
      single disk needs room for the partitioned tables.

Missing databases and tables are created. If a table already exists, nothing is restored, unless
--force is set. That also completes a restore that was interrupted. Archives can be created by
`photondb dump` or RethinkDB's tools.

A new server also gets the users of the dump. Elsewhere, the names of missing owners are kept taken.
The documents of a dump do not expire until you run the query that is printed for their table.";

/// Maximum number of times that documents are offered to existing tables, whose foreign keys may need other ones first.
const PASSES_MAX: usize = 50;

/// Arguments of `photondb restore`.
#[derive(Debug, Args)]
pub struct RestoreArguments {
    /// The archive of a dump, or a directory, a tar file or a URL with backups
    file: PathBuf,

    #[command(flatten)]
    backup: RestoreBackupArguments,

    /// Restore only this database or table; may be repeated
    #[arg(short, long, value_name = "DB|DB.TABLE")]
    import: Vec<TableChoice>,

    #[command(flatten)]
    db: DatabaseOption,

    /// Write to existing tables, and replace documents with the same key
    #[arg(long)]
    force: bool,

    /// Create the missing users and their grants also on a server that is in use, and the storages
    #[arg(long)]
    users: bool,

    /// Create no users even on a new server; the names of owners are kept taken instead
    #[arg(long, conflicts_with = "users")]
    without_users: bool,

    #[command(flatten)]
    namesakes: NamesakeOption,

    /// Leave out the `ttl` of all tables, also in a whole backup, so that documents stay which have expired since they were saved
    #[arg(long)]
    pause_expiry: bool,

    /// Give the tables of a dump their `ttl` at once, which deletes the documents that have expired since they were saved
    #[arg(long, conflicts_with = "pause_expiry")]
    resume_expiry: bool,

    /// Do not create secondary indexes
    #[arg(long)]
    no_secondary_indexes: bool,

    /// Maximum number of inserts at the same time
    #[arg(long, value_name = "NUM", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,

    /// Wait for the disk after each insert, not only at the end of each table
    #[arg(long)]
    hard_durability: bool,

    /// Folder for the unpartitioned tables of a backup on their way into a running cluster; the system's by default
    #[arg(long, value_name = "DIR")]
    temp_dir: Option<PathBuf>,

    #[command(flatten)]
    placement: Placement,

    #[command(flatten)]
    tool: ToolArguments,
}

/// Runs the command.
pub fn run(arguments: &RestoreArguments) -> ExitCode {
    command_error::run(|| {
        let session = &arguments.tool.session;
        if !restore_backup::applies(&arguments.file, &arguments.backup) {
            restore(arguments, &Archive::open(&arguments.file, session.keys.get())?, None)
        } else if let Some(directory) = &session.data_dir {
            restore_directory(arguments, directory)
        } else {
            restore_backup_into_server(arguments)
        }
    })
}

fn restore_backup_into_server(arguments: &RestoreArguments) -> Result<(), CommandError> {
    let session = &arguments.tool.session;
    let (set, moment) = restore_backup::choose(&arguments.file, &arguments.backup, session)?;
    if set.histories().is_empty() && set.unreadable().is_empty() {
        let text = "it has no backups; exports and extracted dumps are imported with `photondb import -d`";
        return Err(CommandError::Usage(format!("{} cannot be restored: {text}", arguments.file.display())));
    }
    let plan = set.plan(moment)?;
    photondb_server::backups::check_single_database(&set, moment)?;
    restore_backup::print_alternatives(&set, &set.histories(), &plan);

    let temporary = arguments.temp_dir.clone().unwrap_or_else(std::env::temp_dir);
    let (parts, outline) = BackupInParts::begin(plan, &temporary, session)?;
    restore(arguments, &outline, Some(&parts))
}

fn restore_directory(arguments: &RestoreArguments, directory: &Path) -> Result<(), CommandError> {
    let RestoreArguments { file, backup, tool, .. } = arguments;
    if !arguments.db.choices(&arguments.import)?.is_empty() {
        let text = "--import and --db select tables of an archive; a backup is restored whole";
        return Err(CommandError::Usage(text.to_owned()));
    }
    restore_backup::restore(file, directory, backup, &tool.session, tool.quiet, tool.output)?;
    if !arguments.pause_expiry {
        return Ok(());
    }
    let database = Database::open(&data_directory::copy_options(directory, tool.session.keys.get()))
        .map_err(|source| CommandError::Open { directory: directory.to_owned(), source })?;
    for sentence in photondb_restore::pause_expiry(&mut Session::Embedded(Arc::new(database)))? {
        eprintln!("warning: {}", printable(&sentence));
    }
    Ok(())
}

/// Restores an archive. If it is the outline of a backup, the `parts` have further rows.
fn restore(
    arguments: &RestoreArguments,
    archive: &Archive,
    parts: Option<&BackupInParts>,
) -> Result<(), CommandError> {
    let saved = archive.tables().iter().filter_map(|table| table.description.as_ref());
    let mut choices = with_saved_schemas(&arguments.db.choices(&arguments.import)?, saved);
    let empty_databases = choose_empty_databases(archive, &mut choices);
    let mut targets = choose(archive, &empty_databases, &choices)?;
    let mut session = arguments.tool.session.open()?;
    photondb_restore::look(&mut session, &mut targets)?;
    photondb_restore::check(&mut session, &targets, arguments.force)?;
    let has_chosen_expiry = arguments.pause_expiry || arguments.resume_expiry;
    let mut options = RestoreOptions {
        empty_databases,
        pauses_expiry: has_chosen_expiry.then_some(arguments.pause_expiry),
        plugins: plugins_of(archive, &targets, choices.is_empty())?,
        ..arguments.placement.options(arguments.no_secondary_indexes)
    };
    let is_chosen = |archived: &&ArchivedTable| is_chosen(&choices, &archived.database, &archived.table);
    let bytes = archive.tables().iter().filter(is_chosen).map(|archived| archived.documents_bytes).sum();
    let progress = Progress::start(bytes, arguments.tool.quiet);
    let access = restore_users(&mut session, arguments, archive, &choices, &progress)?;
    options.grants = saved_grants(&mut session, arguments, archive)?;
    let source = Source { archive, arguments, progress: &progress };
    let restored =
        destination::restore(&mut session, &mut targets, &options, access, &progress, |session, tables| {
            let mut incomplete = source.load(session, tables)?;
            if let Some(parts) = parts {
                incomplete.extend(source.load_parts(session, tables, parts)?);
            }
            Ok(incomplete)
        })?;
    let indexes = restored.into_result().map_err(|error| {
        error.unfinished("all else was restored; after removing the cause, --force completes the tables that lack documents or rules")
    })?;
    let (rows, elapsed) = progress.finish();
    if arguments.tool.quiet {
        return Ok(());
    }
    let (tables, seconds) = (targets.len() as u64, elapsed.as_secs_f64());
    let sentence = format!(
        "Restored {} with {} and {} from {} in {seconds:.1} s",
        counted(tables, "table"),
        counted(rows, "document"),
        counted(indexes, "index"),
        arguments.file.display(),
    );
    arguments.tool.output.report(
        &sentence,
        &[
            ("tables", number(tables)),
            ("documents", number(rows)),
            ("indexes", number(indexes)),
            ("seconds", Datum::Number(seconds)),
        ],
    )
}

/// Also adds the empty schemas to the choices of their databases.
fn choose_empty_databases(archive: &Archive, choices: &mut [TableChoice]) -> Vec<EmptyDatabase> {
    let mut chosen = Vec::new();
    for (name, description) in archive.empty_databases().into_iter().flat_map(|saved| saved.iter()) {
        let database = EmptyDatabase::new(&name, description);
        if let Some(parent) = database.parent() {
            add_schema(choices, &parent, &name);
        }
        if is_chosen(choices, &name, NO_TABLE) {
            chosen.push(database);
        }
    }
    chosen
}

fn choose(
    archive: &Archive,
    empty_databases: &[EmptyDatabase],
    choices: &[TableChoice],
) -> Result<Vec<Target>, CommandError> {
    let tables = archive.tables();
    let mut names: Vec<(&str, &str)> =
        tables.iter().map(|table| (table.database.as_str(), table.table.as_str())).collect();
    names.extend(empty_databases.iter().map(|database| (database.name.as_str(), NO_TABLE)));
    if let Some(choice) = unmatched(choices, &names) {
        let text = format!("the archive contains no table that matches `--import {choice}`");
        return Err(CommandError::Refused(text));
    }
    let chosen = tables.iter().filter(|table| is_chosen(choices, &table.database, &table.table));
    Ok(chosen.map(|table| Target::described(name_of(table), table.description.clone())).collect())
}

fn name_of(archived: &ArchivedTable) -> TableName {
    TableName::new(&archived.database, &archived.table)
}

/// The plugins that the tables use, or all if the restore `is_whole`.
fn plugins_of(archive: &Archive, targets: &[Target], is_whole: bool) -> Result<Vec<Object>, CommandError> {
    let used = plugins::used_by(targets.iter().filter_map(|target| target.description.as_ref()));
    Ok(archive.plugins(|source| is_whole || used.contains(&plugins::label(source)))?)
}

/// Creates the users that the server is to get, and reserves the names of all other owners. Nothing is written before it is
/// certain that no namesake gets anything.
fn restore_users(
    session: &mut Session,
    arguments: &RestoreArguments,
    archive: &Archive,
    choices: &[TableChoice],
    progress: &Progress,
) -> Result<Option<Access>, CommandError> {
    let saved = archive.access()?;
    let present = Identities::read(session)?;
    let mut owners =
        RowOwners::new(Identities::saved(saved.as_ref()), present.clone(), arguments.namesakes.policy());
    owners.add_archive(archive, |table| is_chosen(choices, &table.database, &table.table))?;
    owners.check().map_err(CommandError::Refused)?;

    let access = match saved.filter(|saved| saved.contains_key(access::SECRETS)) {
        Some(saved) if arguments.users => Some(Access::begin(session, &saved, progress)?),
        Some(saved) if !arguments.without_users && access::is_new_server(session, &saved, &present)? => {
            Some(Access::begin(session, &access::without_storages(saved), progress)?)
        }
        None if arguments.users => return Err(CommandError::Refused("the archive has no users".to_owned())),
        _ => None,
    };

    for warning in owners.protect(session)? {
        progress.warn(&format!("warning: {warning}"));
    }
    Ok(access)
}

/// Must follow the creation of users, so that these are recognized.
fn saved_grants(
    session: &mut Session,
    arguments: &RestoreArguments,
    archive: &Archive,
) -> Result<SavedGrants, CommandError> {
    let Some(access) = archive.access()? else { return Ok(SavedGrants::default()) };
    let (saved, present) = (Identities::saved(Some(&access)), Identities::read(session)?);
    Ok(SavedGrants::new(items(access.get(PERMISSIONS)), saved, present, arguments.namesakes.policy()))
}

/// The documents of an archive.
struct Source<'a> {
    archive: &'a Archive,
    arguments: &'a RestoreArguments,
    progress: &'a Progress,
}

impl Source<'_> {
    /// Loads some tables. Those that have refused documents get them again, as long as they then refuse fewer.
    fn load(&self, session: &mut Session, tables: &[Load<'_>]) -> Result<Incomplete, CommandError> {
        let mut incomplete = Incomplete::new();
        let mut pending: BTreeMap<_, _> = tables.iter().map(|table| (&table.target.name, table)).collect();
        self.archive.each_with_files(|archived, rows| {
            let name = name_of(archived);
            if !pending.contains_key(&name) {
                return Ok(());
            }
            self.progress.set_message(format!("files of {name}"));
            match files::load(session, rows.map(|row| Ok(row?))) {
                Err(error) if Session::cause(&error) == Cause::Fatal => return Err(error),
                Err(error) => {
                    pending.remove(&name);
                    incomplete.push((name, format!("its files could not be stored: {error}")));
                }
                Ok(()) => {}
            }
            Ok(())
        })?;

        let mut refused_before = u64::MAX;
        for pass in 1..=PASSES_MAX {
            let mut refusals = BTreeMap::new();
            self.archive.each(|archived, documents| {
                let name = name_of(archived);
                let Some(table) = pending.get(&name) else { return Ok(()) };
                match self.load_table(session, table, documents, pass == 1) {
                    Ok(refused) if refused.documents == 0 => {}
                    Ok(refused) => drop(refusals.insert(name, refused)),
                    Err(error) if Session::cause(&error) == Cause::Fatal => return Err(error),
                    Err(error) => incomplete.push((name, error.to_string())),
                }
                Ok(())
            })?;
            let refused = refusals.values().map(|refused| refused.documents).sum();
            if refused == 0 || refused >= refused_before || pass == PASSES_MAX {
                incomplete.extend(refusals.into_iter().map(|(name, Refused { documents, reason })| {
                    (name, format!("it has refused {}: {reason}", counted(documents, "document")))
                }));
                break;
            }
            refused_before = refused;
            pending.retain(|name, _| refusals.contains_key(*name));
        }
        Ok(incomplete)
    }

    /// Loads the rows of some tables that the outline of a backup lacks.
    fn load_parts(
        &self,
        session: &mut Session,
        tables: &[Load<'_>],
        parts: &BackupInParts,
    ) -> Result<Incomplete, CommandError> {
        let is_wanted = |name: &TableName| tables.iter().any(|table| table.target.name == *name);
        let saved = Identities::saved(self.archive.access()?.as_ref());
        let mut incomplete = Incomplete::new();
        parts.each(is_wanted, |archive| {
            // Only the rows show all their owners, whose names must not pass to anybody else.
            let mut owners =
                RowOwners::new(saved.clone(), Identities::read(session)?, self.arguments.namesakes.policy());
            owners.add_archive(archive, |table| is_wanted(&name_of(table)))?;
            for warning in owners.protect(session)? {
                self.progress.warn(&format!("warning: {warning}"));
            }

            incomplete.extend(Source { archive, ..*self }.load(session, tables)?);
            Ok(())
        })?;
        Ok(incomplete)
    }

    /// Only an existing table may refuse documents. For a new one, that is an error with the line.
    fn load_table(
        &self,
        session: &mut Session,
        &Load { target, keeps_existing }: &Load<'_>,
        mut documents: Documents<impl Read>,
        is_first_pass: bool,
    ) -> Result<Refused, CommandError> {
        let Self { arguments, progress, .. } = self;
        // A signing key that the server has made in the meantime must give way to the saved one.
        let replaces = arguments.force || target.is_set_up_by_server();
        let conflict = match (keeps_existing, replaces) {
            (true, _) => Conflict::Keep,
            (false, true) => Conflict::Replace,
            (false, false) => Conflict::Error,
        };
        let options = LoadOptions {
            conflict,
            hard_durability: arguments.hard_durability,
            ignore_write_hook: true,
            keeps_microseconds: true,
            inserts_unanswered_max: usize::from(arguments.clients),
        };
        progress.set_message(target.name.to_string());
        let name = format!("{} of {}, line", target.name, arguments.file.display());
        let mut loader = Loader::new(session, target.term(), name, options);
        loader = loader.with_json_texts(target.description.as_ref().and_then(JsonTexts::saved));
        if target.existed {
            loader = loader.counting_refused();
        }
        let mut bytes_before = 0;
        while let Some(document) = documents.next_document()? {
            loader.push(document, documents.line())?;
            if is_first_pass {
                progress.advance(1, documents.bytes_read() - bytes_before);
            }
            bytes_before = documents.bytes_read();
        }
        loader.finish_counted()
    }
}
