//! `photondb restore`: restores tables from an archive, or a data directory from backups.

use std::io::Read;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use photondb_archive::{Archive, ArchivedTable, Documents};
use photondb_datum::Datum;

use crate::admin::restore_backup::{self, RestoreBackupArguments};
use crate::command_error::{self, CommandError};
use crate::output::{counted, number};
use crate::plugin;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::loader::{Conflict, LoadOptions, Loader};
use crate::transfer::table_choice::{DatabaseOption, TableChoice, TableName, is_chosen, unmatched};
use crate::transfer::target::{self, Placement, Target};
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

Missing databases and tables are created. If a table already exists, nothing is restored, unless
--force is set. Archives can be created by `photondb dump` or RethinkDB's tools.";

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

    /// Do not create secondary indexes
    #[arg(long)]
    no_secondary_indexes: bool,

    /// Maximum number of inserts at the same time
    #[arg(long, value_name = "NUM", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,

    /// Wait for the disk after each insert, not only at the end of each table
    #[arg(long)]
    hard_durability: bool,

    /// Ignored; accepted for compatibility with RethinkDB's tool
    #[arg(long, value_name = "DIR", hide = true)]
    temp_dir: Option<PathBuf>,

    #[command(flatten)]
    placement: Placement,

    #[command(flatten)]
    tool: ToolArguments,
}

/// Runs the command.
pub fn run(arguments: &RestoreArguments) -> ExitCode {
    command_error::run(|| match restore_backup::applies(&arguments.file, &arguments.backup) {
        true if !arguments.db.choices(&[])?.is_empty() => Err(CommandError::Usage(
            "--db selects tables of an archive; a backup is restored whole".to_owned(),
        )),
        true => restore_backup::restore(
            &arguments.file,
            &arguments.backup,
            &arguments.tool.session,
            arguments.tool.quiet,
            arguments.tool.output,
        ),
        false => restore(arguments),
    })
}

fn restore(arguments: &RestoreArguments) -> Result<(), CommandError> {
    let archive = Archive::open(&arguments.file)?;
    let choices = arguments.db.choices(&arguments.import)?;
    let mut targets = choose(&archive, &choices)?;
    let mut session = arguments.tool.session.open()?;
    target::look(&mut session, &mut targets)?;
    target::check(&mut session, &targets, arguments.force)?;
    let descriptions = targets.iter().filter_map(|target| target.description.as_ref());
    plugin::dump::restore(&mut session, &archive, descriptions, choices.is_empty())?;
    target::create(&mut session, &targets, &arguments.placement)?;
    let bytes = archive.tables().iter().filter(|archived| find(&targets, archived).is_some());
    let progress =
        Progress::start(bytes.map(|archived| archived.documents_bytes).sum(), arguments.tool.quiet);
    archive.each(|archived, documents| match find(&targets, archived) {
        Some(target) => load(&mut session, target, documents, arguments, &progress),
        None => Ok(()),
    })?;
    let indexes = target::finish(&mut session, &targets, !arguments.no_secondary_indexes, &progress)?;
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

fn choose(archive: &Archive, choices: &[TableChoice]) -> Result<Vec<Target>, CommandError> {
    let tables = archive.tables();
    let names: Vec<(&str, &str)> =
        tables.iter().map(|table| (table.database.as_str(), table.table.as_str())).collect();
    if let Some(choice) = unmatched(choices, &names) {
        let text = format!("the archive contains no table that matches `--import {choice}`");
        return Err(CommandError::Refused(text));
    }
    let chosen = tables.iter().filter(|table| is_chosen(choices, &table.database, &table.table));
    Ok(chosen.map(|table| Target::described(name_of(table), table.description.clone())).collect())
}

fn find<'a>(targets: &'a [Target], archived: &ArchivedTable) -> Option<&'a Target> {
    targets.iter().find(|target| target.name == name_of(archived))
}

fn name_of(archived: &ArchivedTable) -> TableName {
    TableName { database: archived.database.clone(), table: archived.table.clone() }
}

fn load(
    session: &mut Session,
    target: &Target,
    mut documents: Documents<impl Read>,
    arguments: &RestoreArguments,
    progress: &Progress,
) -> Result<(), CommandError> {
    let options = LoadOptions {
        conflict: if arguments.force { Conflict::Replace } else { Conflict::Error },
        hard_durability: arguments.hard_durability,
        ignore_write_hook: true,
        inserts_unanswered_max: usize::from(arguments.clients),
    };
    progress.set_message(target.name.to_string());
    let name = format!("{} of {}, line", target.name, arguments.file.display());
    let mut loader = Loader::new(session, &target.term, name, options);
    let mut bytes_before = 0;
    while let Some(document) = documents.next_document()? {
        loader.push(document, documents.line())?;
        progress.advance(1, documents.bytes_read() - bytes_before);
        bytes_before = documents.bytes_read();
    }
    loader.finish()
}
