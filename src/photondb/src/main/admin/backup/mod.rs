//! `photondb backup`: full and incremental backups of a server into a directory.

mod commits;
pub mod points;
mod remote;
mod report;
mod serve;
mod trial;
pub mod trial_process;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, Subcommand};
use photondb::OpenError;
use photondb_backup::{
    BackupError, BackupFile, BackupKind, BackupMode, BackupProgress, BackupSet, BackupSource, EngineSource,
    Taken, take_with_keys, time_text,
};
use photondb_base::{Clock, SystemClock};
use photondb_datum::Datum;
use photondb_mesh::MemberFiles;
use photondb_server::backups::GuardedSource;
use photondb_storage::{DiskEngine, OpenOptions, RealDisk, StorageError};

use self::commits::LogArguments;
use self::remote::RemoteSource;
pub use self::report::described_stretches;
use self::serve::ServeBackupsArguments;
use self::trial::TrialArguments;
use crate::admin::backup_store::{StoreArguments, enclosing_data_directory, local_folder};
use crate::command_error::{self, CommandError};
use crate::data_directory;
use crate::output::{counted, number};
use crate::progress::Progress;
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb backup --into /backups
      Back up the whole server on localhost while it is running. Repeating the command adds only
      what was written since the last backup.
  photondb backup --into /backups --full --keep 3
      Make another full backup, and remove backups older than the newest three full ones.
  photondb backup list /backups
  photondb backup log /backups --table shop.orders --from 2026-01-31T11:00:00Z
      Print when the table was changed, and how many documents were written and deleted.
  photondb backup mark before-migration
      Make a restore point.
  photondb backup verify /backups
      Read every byte, and report damaged files and what can be restored without them. Then restore
      each full backup into a temporary folder, and compare its documents and indexes.
  photondb restore /backups --data-dir photondb_data --to 2026-01-31T12:00:00Z
      Create a data directory as of any time between the first backup and the last.

A backup contains everything: tables with their indexes, and users with their permissions and
passwords. Only the user `admin` may take one. Protect the directory like the data itself. It is on
this machine; the data is sent over the driver port.";

/// Number of bytes in a megabyte, as used for disks.
const MEGABYTE: f64 = 1e6;
/// Number of milliseconds in a day.
const DAY_MS: u64 = 24 * 3600 * 1000;
/// Number of steps of a progress bar that shows a percentage.
const BAR_PARTS: u64 = 1000;

/// Arguments of `photondb backup`.
#[derive(Debug, Args)]
#[command(subcommand_negates_reqs = true)]
pub struct BackupArguments {
    #[command(subcommand)]
    verb: Option<BackupVerb>,

    /// Directory for the backups of this database only, created if it does not exist
    #[arg(long, value_name = "DIR", required = true, value_parser = local_folder())]
    into: Option<PathBuf>,

    /// Take a full backup even if an incremental one is possible
    #[arg(long)]
    full: bool,

    /// Take a full backup if the newest one is this many days old
    #[arg(long, value_name = "DAYS", conflicts_with_all = ["full", "incremental_only"])]
    full_after: Option<u16>,

    /// Fail instead of taking a full backup if no incremental one is possible
    #[arg(long, conflicts_with = "full")]
    incremental_only: bool,

    /// Keep this many of the newest full backups with their increments, and delete older backups at
    /// the end
    #[arg(long, value_name = "NUM", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,

    /// Do not encrypt the backup, although the server is encrypted or there is a key file
    #[arg(long)]
    plaintext: bool,

    #[command(flatten)]
    tool: ToolArguments,
}

#[derive(Debug, Subcommand)]
enum BackupVerb {
    /// Print the backups of a directory, and the range that can be restored
    List {
        /// The directory, tar file or object store with the backups
        directory: PathBuf,

        #[command(flatten)]
        store: StoreArguments,
    },
    /// Print the commits in the backups with their times and tables, to find the position before an accident
    Log(LogArguments),
    /// Give the present state of a server a name, for `photondb restore --to-point`
    Mark {
        /// The name of the restore point
        name: String,
    },
    /// Offer backups over HTTP to `photondb restore URL`, which needs the same --user and --password-file
    Serve(ServeBackupsArguments),
    /// Read every byte of the backups of a directory, and check the documents and indexes in them
    Verify {
        /// The directory, tar file or object store with the backups
        directory: PathBuf,

        #[command(flatten)]
        trial: TrialArguments,

        #[command(flatten)]
        store: StoreArguments,
    },
}

/// Runs the command.
pub fn run(arguments: &BackupArguments) -> ExitCode {
    let keys = arguments.tool.session.keys.get();
    command_error::run(|| match &arguments.verb {
        Some(BackupVerb::List { directory, store }) => {
            report::list(&store.open_set(directory, keys)?, keys, arguments.tool.output)
        }
        Some(BackupVerb::Verify { directory, trial, store }) => {
            let set = store.open_set(directory, keys)?;
            report::verify(&set, keys, trial, arguments.tool.quiet, arguments.tool.output)
        }
        Some(BackupVerb::Log(log)) => commits::print(log, keys, arguments.tool.output),
        Some(BackupVerb::Mark { name }) => points::mark(name, &arguments.tool),
        Some(BackupVerb::Serve(backups)) => serve::run(backups, &arguments.tool.session),
        None => back_up(arguments),
    })
}

fn back_up(arguments: &BackupArguments) -> Result<(), CommandError> {
    let missing = || CommandError::Usage("set the destination of the backup with --into DIR".to_owned());
    let directory = arguments.into.as_deref().ok_or_else(missing)?;
    if let Some(data) = enclosing_data_directory(directory) {
        return Err(CommandError::Refused(format!(
            "--into is inside the data directory {}, so the backups would be lost together with its data. Move them to another disk",
            data.display()
        )));
    }

    let keys = arguments.tool.session.keys.get();
    let progress = Progress::start(BAR_PARTS, arguments.tool.quiet);
    let taken = match &arguments.tool.session.data_dir {
        Some(data) => take_of_directory(arguments, directory, data, &progress)?,
        None => {
            let mut source = RemoteSource::new(arguments.tool.session.connect()?, keys);
            if !arguments.plaintext && keys.is_none() {
                source.check_plain()?;
            }
            let taken = take_into(arguments, directory, &mut source, &progress);
            taken.map_err(|error| source.failure().unwrap_or(error))?
        }
    };
    let (_, elapsed) = progress.finish();
    let removed = match arguments.keep {
        Some(bases) => BackupSet::open(directory)?.with_keys(keys).retain(usize::from(bases))?,
        None => Vec::new(),
    };
    if arguments.tool.quiet {
        return Ok(());
    }
    print_result(arguments, directory, &taken, &removed, elapsed.as_secs_f64())
}

/// Backs up a data directory that no server has opened.
fn take_of_directory(
    arguments: &BackupArguments,
    directory: &Path,
    data: &Path,
    progress: &Progress,
) -> Result<Taken, CommandError> {
    // The last acknowledged writes of a member are only in its Raft logs, or only on other servers.
    if MemberFiles::folder(data).exists() {
        return Err(CommandError::Refused(format!(
            "{} belongs to a cluster, so its backup could lack acknowledged writes. Start the servers, and run `photondb backup --connect HOST:PORT --into {}`",
            data.display(),
            directory.display()
        )));
    }
    // Opening it would create an empty database, for example in the place of a disk that is not mounted.
    if data.is_dir() && !data.join("data").exists() {
        return Err(CommandError::Refused(format!("{} is not a data directory", data.display())));
    }

    let fail = |source: StorageError| CommandError::Open {
        directory: data.to_owned(),
        source: OpenError::Storage(source),
    };
    let keys = arguments.tool.session.keys.get();
    let disk = Arc::new(RealDisk::open_existing(data, keys).map_err(fail)?);
    // Keep the whole log, because the server's own limit is unknown here.
    let options = OpenOptions { log_keep_bytes: u64::MAX, ..OpenOptions::new(disk) };
    let engine = Arc::new(DiskEngine::open(options).map_err(fail)?);
    photondb_server::backups::check_has_all_rows(engine.as_ref())?;
    photondb_server::cold::attach(engine.as_ref(), &data_directory::options(data, keys)).map_err(fail)?;
    let mut source = EngineSource::new(engine, Arc::new(SystemClock::default()));
    take_into(arguments, directory, &mut source, progress)
}

/// Whether the full backup that would be continued is at least this many days old.
fn is_full_due(mut set: BackupSet, days: u16) -> bool {
    set.select_timeline(None);
    let newest = set.stretches().last().map(|stretch| stretch.times_ms().0);
    newest.is_some_and(|newest| {
        let now_ms = (SystemClock::default().now_seconds() * 1000.0) as u64;
        now_ms.saturating_sub(newest) >= u64::from(days) * DAY_MS
    })
}

fn take_into(
    arguments: &BackupArguments,
    directory: &Path,
    source: &mut dyn BackupSource,
    progress: &Progress,
) -> Result<Taken, CommandError> {
    let is_due = match arguments.full_after {
        Some(days) if directory.exists() => is_full_due(BackupSet::open(directory)?, days),
        _ => false,
    };
    let mode = match (arguments.full || is_due, arguments.incremental_only) {
        (true, _) => BackupMode::Full,
        (false, true) => BackupMode::IncrementalOnly,
        (false, false) => BackupMode::Automatic,
    };
    let mut items = 0;
    let on_progress = &mut |now: BackupProgress| {
        progress.advance(now.items - items, 0);
        items = now.items;
        progress.set_share(now.items as f64 / now.items_total.max(1) as f64);
        progress.set_message(megabytes(now.bytes));
        true
    };
    let keys = source.keys().filter(|_| !arguments.plaintext);
    let source = &mut GuardedSource::new(source, directory);
    if is_due {
        // Otherwise, no file would have the moments since the last run. The full backup does not depend on it.
        match take_with_keys(directory, source, BackupMode::IncrementalOnly, keys.as_ref(), &mut |_| true) {
            Ok(_) => {}
            Err(error @ BackupError::OtherDatabase { .. }) => return Err(error.into()),
            Err(error) => eprintln!("warning: the moments since the last backup cannot be restored: {error}"),
        }
    }
    Ok(take_with_keys(directory, source, mode, keys.as_ref(), on_progress)?)
}

fn print_result(
    arguments: &BackupArguments,
    directory: &Path,
    taken: &Taken,
    removed: &[BackupFile],
    seconds: f64,
) -> Result<(), CommandError> {
    if let Some(reason) = &taken.discontinued {
        eprintln!("photondb: an increment is not possible, so this is a full backup: {reason}");
    }
    let mut sentence = match &taken.file {
        Some(file) => described(file, directory, seconds),
        None => "Nothing was written since the last backup.".to_owned(),
    };
    if !removed.is_empty() {
        let bytes = removed.iter().map(|file| file.bytes).sum();
        let count = counted(removed.len() as u64, "file");
        sentence.push_str(&format!("\nRemoved {count} of old backups, {}.", megabytes(bytes)));
    }
    let file = |fact: fn(&BackupFile) -> Datum| taken.file.as_ref().map_or(Datum::Null, fact);
    arguments.tool.output.report(
        &sentence,
        &[
            ("file", file(|file| Datum::string(file.name()))),
            ("kind", file(|file| Datum::from(file.header.kind.name()))),
            ("position", file(|file| number(file.header.end.position.0))),
            ("time", file(|file| Datum::string(time_text(file.header.time_ms)))),
            ("items", file(|file| number(file.totals.items))),
            ("bytes", file(|file| number(file.bytes))),
            ("discontinued", taken.discontinued.clone().map_or(Datum::Null, Datum::string)),
            ("files_removed", number(removed.len() as u64)),
            ("seconds", Datum::Number(seconds)),
        ],
    )
}

fn described(file: &BackupFile, directory: &Path, seconds: f64) -> String {
    let (header, totals) = (&file.header, &file.totals);
    let what = match header.kind {
        BackupKind::Base => format!(
            "Backed up everything as of {} (position {}): {} in {}",
            time_text(header.time_ms),
            header.end.position,
            counted(totals.items, "entry"),
            counted(totals.trees, "tree"),
        ),
        BackupKind::Increment => format!(
            "Backed up all changes up to {} (positions {} to {}): {}",
            time_text(header.time_ms),
            header.start.position.0 + 1,
            header.end.position,
            counted(totals.items, "record"),
        ),
    };
    let rate = megabytes((totals.content_bytes as f64 / seconds.max(1e-3)) as u64);
    let path = directory.join(file.name());
    format!(
        "{what}\n{}: {} for {}, in {seconds:.1} s ({rate}/s)",
        path.display(),
        megabytes(file.bytes),
        megabytes(totals.content_bytes)
    )
}

/// Formats a size with its unit.
pub fn megabytes(bytes: u64) -> String {
    match bytes as f64 / MEGABYTE {
        megabytes if megabytes >= 1000.0 => format!("{:.2} GB", megabytes / 1000.0),
        megabytes if megabytes >= 0.1 => format!("{megabytes:.1} MB"),
        _ => format!("{bytes} bytes"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_printed_with_units() {
        assert_eq!(megabytes(99), "99 bytes");
        assert_eq!(megabytes(1_250_000), "1.2 MB");
        assert_eq!(megabytes(2_000_000_000), "2.00 GB");
    }
}
