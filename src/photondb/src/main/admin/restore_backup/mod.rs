//! `photondb restore` with backups: creates a new data directory.

mod web_directory;

use std::path::Path;
use std::sync::Arc;

use clap::Args;
use photondb::{Database, KeyRing};
use photondb_backup::{
    BackupError, BackupSet, History, Moment, RemoteDirectory, RestorePlan, RestoreProgress, Timeline,
    time_text,
};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use self::web_directory::{WebDirectory, url};
use crate::admin::backup::{described_stretches, megabytes, points};
use crate::admin::backup_store::{StoreArguments, is_url};
use crate::admin::check::{partitions_without_indexes, tables_in_partitions};
use crate::admin::moment::parse_time_ms;
use crate::command_error::CommandError;
use crate::data_directory;
use crate::output::{OutputArguments, counted, number};
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::SessionArguments;

/// The point in time to restore.
#[derive(Debug, Args)]
#[command(next_help_heading = "For backups")]
pub struct RestoreBackupArguments {
    /// Restore the state at this time, to the millisecond; that of the last backup by
    /// default
    #[arg(long, value_name = "TIME", value_parser = parse_time_ms, conflicts_with = "to_position")]
    to: Option<u64>,

    /// Restore the state at this position of the log
    #[arg(long, value_name = "NUM")]
    to_position: Option<u64>,

    /// Restore the state that `photondb backup mark` has given this name
    #[arg(long, value_name = "NAME", conflicts_with_all = ["to", "to_position"])]
    to_point: Option<String>,

    /// Use only this timeline of a continuous backup; `photondb backup list` shows them
    #[arg(long, value_name = "ID")]
    timeline: Option<Timeline>,

    #[command(flatten)]
    store: StoreArguments,
}

/// Whether the arguments refer to backups rather than an archive.
pub fn applies(path: &Path, arguments: &RestoreBackupArguments) -> bool {
    let has_moment =
        arguments.to.is_some() || arguments.to_position.is_some() || arguments.to_point.is_some();
    has_moment || arguments.timeline.is_some() || is_url(path) || path.is_dir() || BackupSet::is_set(path)
}

/// Opens the backups, and finds the state that the arguments name.
pub fn choose(
    source: &Path,
    arguments: &RestoreBackupArguments,
    session: &SessionArguments,
) -> Result<(BackupSet, Moment), CommandError> {
    let mut moment = match (arguments.to, arguments.to_position) {
        (Some(time_ms), _) => Moment::Time(time_ms),
        (None, Some(position)) => Moment::Position(position),
        (None, None) => Moment::Latest,
    };
    let set = open_set(source, moment, arguments, session)?.with_keys(session.keys.get());
    if let Some(name) = &arguments.to_point {
        moment = Moment::Position(points::position_of(&set, name)?);
    }
    Ok((set, moment))
}

/// Restores a data directory and prints the result.
pub fn restore(
    directory: &Path,
    data: &Path,
    arguments: &RestoreBackupArguments,
    session: &SessionArguments,
    is_quiet: bool,
    output: OutputArguments,
) -> Result<(), CommandError> {
    let keys = session.keys.get();
    let (mut set, moment) = choose(directory, arguments, session)?;

    let bytes = set.plan(moment)?.files.iter().map(|file| file.bytes).sum();
    photondb_server::backups::check_single_database(&set, moment)?;

    let progress = Progress::start(bytes, is_quiet);
    let mut bytes_before = 0;
    let on_progress = &mut |now: RestoreProgress| {
        progress.advance(0, now.bytes.saturating_sub(bytes_before));
        bytes_before = now.bytes;
        progress.set_message(megabytes(now.bytes));
        true
    };
    let (plan, restored) =
        set.restore_into(moment, data, on_progress).map_err(|error| with_advice(error, &set))?;
    let (_, elapsed) = progress.finish();
    let histories = set.histories();
    print_alternatives(&set, &histories, &plan);
    for (database, table) in photondb_server::backups::pause_timers(data, keys)? {
        eprintln!("warning: {}", printable(&photondb_restore::paused_timers(&database, &table)));
    }
    if restored.records > 0 {
        check_has_partitions(data, keys)?;
    }
    build_indexes(data, keys)?;
    if is_quiet {
        return Ok(());
    }
    let seconds = elapsed.as_secs_f64();
    let time = time_text(restored.time_ms);
    let sentence = format!(
        "Restored {} as of {time} (position {}) out of {}: {} and {} of the log, in {seconds:.1} s",
        data.display(),
        restored.position,
        counted(plan.files.len() as u64, "backup"),
        counted(restored.entries, "entry"),
        counted(restored.records, "record"),
    );
    output.report(
        &sentence,
        &[
            ("position", number(restored.position.0)),
            ("time", Datum::string(time)),
            ("entries", number(restored.entries)),
            ("records", number(restored.records)),
            ("histories", number(histories.len() as u64)),
            ("seconds", Datum::Number(seconds)),
        ],
    )
}

/// Fails if an increment of an earlier release has left a table in partitions, whose rows it does not contain.
pub fn check_has_partitions(data: &Path, keys: Option<&KeyRing>) -> Result<(), CommandError> {
    let lacking =
        tables_in_partitions(data, keys).map_err(|error| CommandError::Refused(error.to_string()))?;
    if lacking.is_empty() {
        return Ok(());
    }
    Err(CommandError::Refused(format!(
        "{} lacks the rows of {}, because these increments do not contain partitions. All other tables were restored. For \
         these rows, restore a full backup, or a moment at which they were not partitioned",
        data.display(),
        lacking.join(", ")
    )))
}

/// Increments have the documents of partitions without their index entries. Until an index is built, it enforces nothing.
fn build_indexes(data: &Path, keys: Option<&KeyRing>) -> Result<(), CommandError> {
    let tables =
        partitions_without_indexes(data, keys).map_err(|error| CommandError::Refused(error.to_string()))?;
    if tables.is_empty() {
        return Ok(());
    }

    let database = Database::open(&data_directory::copy_options(data, keys))
        .map_err(|source| CommandError::Open { directory: data.to_owned(), source })?;
    for (database_name, name) in tables {
        let wait = Term::call(TermType::IndexWait, &[Term::db(&database_name).table_of(&name)], &[]);
        if let Err(error) = database.run_term(&wait) {
            // It may have been under construction at that moment, or need an extension of another program.
            let text = format!("an index of {database_name}.{name} cannot be built: {error}");
            eprintln!("warning: {}", printable(&text));
        }
    }
    database.close().map_err(|error| CommandError::Refused(error.to_string()))
}

/// Opens the backups from which a moment is restored.
fn open_set(
    source: &Path,
    moment: Moment,
    arguments: &RestoreBackupArguments,
    session: &SessionArguments,
) -> Result<BackupSet, CommandError> {
    let selected = |mut set: BackupSet| {
        if arguments.timeline.is_some() {
            set.select_timeline(arguments.timeline);
        }
        set
    };
    let remote: Arc<dyn RemoteDirectory> = match url(source) {
        Some(url) => Arc::new(WebDirectory::new(url, session)?),
        None if is_url(source) => arguments.store.open(source, session.keys.get())? as _,
        None => return Ok(selected(BackupSet::open(source)?)),
    };

    // A restore point can be in any file.
    if arguments.to_point.is_some() {
        return Ok(selected(BackupSet::open_remote(&remote)?));
    }
    Ok(BackupSet::open_remote_for(&remote, moment, arguments.timeline)?)
}

/// Adds to the error about a damaged file what remains without it.
fn with_advice(error: BackupError, set: &BackupSet) -> CommandError {
    let stretches = set.stretches();
    if !matches!(error, BackupError::Damaged { .. }) || stretches.is_empty() {
        return error.into();
    }
    CommandError::Refused(format!(
        "{error}; with --to-position or --to, choose a state that the other files have: {}",
        described_stretches(&stretches)
    ))
}

/// Warns if the backups contain other states that the user may have expected.
pub fn print_alternatives(set: &BackupSet, histories: &[History], plan: &RestorePlan) {
    for file in set.unreadable() {
        eprintln!("photondb: not used: {}", file.error);
    }
    if histories.len() < 2 {
        return;
    }
    eprintln!(
        "photondb: {} contains {} histories, as after a recovery. The newest one that covers the requested state was restored; --to TIME selects another.",
        set.directory().display(),
        histories.len()
    );
    if set.is_partial() {
        return eprintln!("  `photondb backup list` shows them.");
    }

    let chosen = histories.iter().rposition(|history| plan.files.iter().all(|file| history.contains(file)));
    for (index, history) in histories.iter().enumerate() {
        let mark = if chosen == Some(index) { " (restored)" } else { "" };
        eprintln!("  history {}{mark}: {}", index + 1, described_stretches(&history.stretches));
    }
}
