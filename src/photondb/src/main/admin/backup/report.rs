//! `photondb backup list` and `photondb backup verify`.

use std::collections::HashMap;
use std::time::Instant;

use photondb_backup::{BackupError, BackupFile, BackupSet, Moment, NeededKey, Stretch, time_text};
use photondb_datum::Datum;
use photondb_seal::KeyRing;

use super::trial::TrialArguments;
use super::{BAR_PARTS, megabytes};
use crate::command_error::CommandError;
use crate::output::{OutputArguments, counted, number};
use crate::progress::Progress;

const COLUMNS: [&str; 9] = ["file", "kind", "from", "to", "time", "items", "bytes", "history", "timeline"];
/// A further column if there is a key file.
const KEY: &str = "key";

/// Prints the files of a backup set.
pub fn list(set: &BackupSet, keys: Option<&KeyRing>, output: OutputArguments) -> Result<(), CommandError> {
    refuse_empty(set)?;
    let histories = set.histories();
    let mut history_numbers = HashMap::new();
    for (history_number, history) in (1..).zip(&histories) {
        for file in history.stretches.iter().flat_map(|stretch| &stretch.files) {
            history_numbers.insert(&file.path, history_number);
        }
    }

    let has_keys = keys.is_some();
    let mut rows = Vec::new();
    for file in set.files() {
        let mut fields = fields(file, history_numbers.get(&file.path).copied());
        if has_keys {
            fields.push((KEY, described_key(file.needed_key()?)));
        }
        rows.push(Datum::object(fields));
    }

    let columns: Vec<&str> = COLUMNS.into_iter().chain(has_keys.then_some(KEY)).collect();
    output.list(&columns, rows)?;
    warn_of_gaps(set);
    refuse_unreadable(set)
}

/// Says why the latest state cannot be restored, if all files can be read.
pub fn warn_of_gaps(set: &BackupSet) {
    if set.unreadable().is_empty()
        && !set.files().is_empty()
        && let Err(error) = set.plan(Moment::Latest)
    {
        eprintln!("warning: {error}");
    }
}

fn described_key(key: NeededKey) -> Datum {
    match key {
        NeededKey::Plain => Datum::Null,
        NeededKey::Number(key) => number(key as u64),
        _ => Datum::from("missing"),
    }
}

fn fields(file: &BackupFile, history_number: Option<u64>) -> Vec<(&'static str, Datum)> {
    let header = &file.header;
    vec![
        ("file", Datum::string(file.name())),
        ("kind", Datum::from(header.kind.name())),
        ("from", number(header.start.position.0)),
        ("to", number(header.end.position.0)),
        ("time", Datum::string(time_text(header.time_ms))),
        ("items", number(header.items)),
        ("bytes", number(file.bytes)),
        ("history", history_number.map_or(Datum::Null, number)),
        ("timeline", file.timeline.map_or(Datum::Null, |timeline| Datum::string(timeline.to_string()))),
    ]
}

/// Reads and verifies all files of a backup set.
pub fn verify(
    set: &BackupSet,
    keys: Option<&KeyRing>,
    trial: &TrialArguments,
    is_quiet: bool,
    output: OutputArguments,
) -> Result<(), CommandError> {
    refuse_empty(set)?;
    let directory = set.directory();
    let (mut bytes, mut problems) = (0, 0);
    let mut unchecked = 0;
    let began = Instant::now();
    let progress = Progress::start(BAR_PARTS, is_quiet);
    let stretches = set.verify(&mut |file, result| {
        if let Err(error) = result {
            problems += 1;
            unchecked += u64::from(matches!(error, BackupError::Io { .. }));
            eprintln!("photondb: {error}");
        }
        bytes += file.bytes;
        progress.set_share(bytes as f64 / set.bytes().max(1) as f64);
        progress.set_message(megabytes(bytes));
        true
    })?;
    progress.finish();
    let files = set.files().len() as u64;
    let can_restore = match stretches.is_empty() {
        true => "nothing can be restored".to_owned(),
        false => format!("can be restored: {}", described_stretches(&stretches)),
    };
    let unreadable = refuse_unreadable(set);
    // A missing key or a failed transfer says nothing about a file.
    if problems > 0 && problems == unchecked && unreadable.is_ok() {
        let count = counted(unchecked, "file");
        return Err(CommandError::Refused(format!(
            "{count} in {} could not be checked",
            directory.display()
        )));
    }
    if problems > 0 || unreadable.is_err() {
        let damaged = counted(problems + set.unreadable().len() as u64, "damaged file");
        return Err(CommandError::Refused(format!("{damaged} in {}; {can_restore}", directory.display())));
    }
    // All files can be intact while one between them is missing.
    let latest = set.plan(Moment::Latest)?;
    photondb_server::backups::check_single_database(set, Moment::Latest)?;
    let documents = trial.check(&stretches, keys, is_quiet)?;
    if is_quiet {
        return Ok(());
    }
    let histories = set.histories().len() as u64;
    let mut sentence = format!(
        "{} without errors in {}, {}; {can_restore}",
        counted(files, "backup"),
        directory.display(),
        megabytes(bytes)
    );
    if let Some(documents) = documents {
        let documents = counted(documents, "document");
        sentence.push_str(&format!(
            "\nEach full backup was restored and checked. The latest state has {documents}."
        ));
    } else {
        sentence.push_str("\nOnly the checksums were compared.");
    }
    if histories > 1 {
        let newest = described_stretches(&[Stretch { files: latest.files }]);
        sentence.push_str(&format!(
            "\nThere are {histories} histories. By default, `restore` uses the newest: {newest}"
        ));
    }
    let seconds = Datum::Number(began.elapsed().as_secs_f64());
    output.report(
        &sentence,
        &[
            ("files", number(files)),
            ("bytes", number(bytes)),
            ("histories", number(histories)),
            ("documents", documents.map_or(Datum::Null, number)),
            ("seconds", seconds),
        ],
    )
}

fn refuse_empty(set: &BackupSet) -> Result<(), CommandError> {
    if set.files().is_empty() && set.unreadable().is_empty() {
        return Err(BackupError::NoBackup { directory: set.directory().to_owned() }.into());
    }
    Ok(())
}

fn refuse_unreadable(set: &BackupSet) -> Result<(), CommandError> {
    for file in set.unreadable() {
        eprintln!("photondb: {}", file.error);
    }
    match set.unreadable().len() {
        0 => Ok(()),
        count => {
            let count = counted(count as u64, "file");
            Err(CommandError::Refused(format!("{count} cannot be read")))
        }
    }
}

/// The positions and times that some stretches cover.
pub fn described_stretches(stretches: &[Stretch]) -> String {
    let each = stretches.iter().map(|stretch| {
        let ((first, last), (first_ms, last_ms)) = (stretch.positions(), stretch.times_ms());
        format!("positions {first} to {last} ({} to {})", time_text(first_ms), time_text(last_ms))
    });
    each.collect::<Vec<_>>().join(", ")
}
