//! `migrate --follow`: applies changes until a signal arrives, and then catches up.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use super::migration::Migration;
use super::status::Status;
use crate::command_error::CommandError;
use crate::printable::printable;
use crate::serve::Signals;

/// The time between two updates of the schema. With many tables it grows, up to the maximum.
const SCHEMA_PAUSE_MIN: Duration = Duration::from_secs(1);
const SCHEMA_PAUSE_MAX: Duration = Duration::from_secs(10);
/// The pause is this many times as long as the update.
const SCHEMA_PAUSE_FACTOR: u32 = 5;
const IDLE_PAUSE: Duration = Duration::from_millis(50);
const RECONNECT_PAUSE: Duration = Duration::from_secs(1);

pub(super) fn run(migration: &mut Migration<'_>) -> Result<(), CommandError> {
    let is_stopping = listen_for_signals().map_err(CommandError::Thread)?;
    let mut outcome = follow(migration, &is_stopping);
    let mut last_warning = String::new();

    while let Err(error) = outcome {
        if matches!(error, CommandError::Output(_) | CommandError::Refused(_)) {
            return Err(error);
        }
        let warning = format!("warning: {error}; connecting again");
        if warning != last_warning {
            eprintln!("{}", printable(&warning));
            last_warning = warning;
        }
        sleep(RECONNECT_PAUSE);

        let is_last_attempt = is_stopping.load(Ordering::Relaxed);
        outcome = migration.reconnect().and_then(|()| {
            last_warning.clear();
            follow(migration, &is_stopping)
        });
        if is_last_attempt {
            return outcome;
        }
    }
    Ok(())
}

/// Follows for as long as the connections last.
fn follow(migration: &mut Migration<'_>, is_stopping: &AtomicBool) -> Result<(), CommandError> {
    migration.open_feeds()?;
    let mut status = Status::default();
    let mut next_update = Instant::now();

    while !is_stopping.load(Ordering::Relaxed) {
        let started = Instant::now();
        if started >= next_update {
            migration.update_schema()?;
            migration.retry_mismatches()?;
            next_update = Instant::now()
                + (started.elapsed() * SCHEMA_PAUSE_FACTOR).clamp(SCHEMA_PAUSE_MIN, SCHEMA_PAUSE_MAX);
        }

        migration.compare()?;
        migration.apply_changes()?;
        status.update(migration)?;
        if !migration.is_comparing() {
            sleep(IDLE_PAUSE);
        }
    }
    catch_up(migration)
}

/// Applies all that the source has done before the signal.
fn catch_up(migration: &mut Migration<'_>) -> Result<(), CommandError> {
    migration.update_schema()?;
    migration.finish_comparisons()?;
    migration.wait_for_indexes()?;
    drain(migration)?;

    if !migration.differences().is_empty() {
        // A definition may have been refused because of documents that have changed since, or the reverse.
        migration.update_schema()?;
        migration.wait_for_indexes()?;
        drain(migration)?;
    }
    Ok(())
}

fn drain(migration: &mut Migration<'_>) -> Result<(), CommandError> {
    if migration.wait_for_silence()? {
        return Ok(());
    }
    let text = "the tables are still being written, so the copy is not final; stop the writers first";
    Err(CommandError::Refused(text.to_owned()))
}

/// The first signal sets the flag. The second one ends the process, which is safe at any moment.
fn listen_for_signals() -> std::io::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let mut signals = runtime.block_on(async { Signals::listen() })?;
    let is_stopping = Arc::new(AtomicBool::new(false));

    let flag = Arc::clone(&is_stopping);
    thread::Builder::new().name("signals".to_owned()).spawn(move || {
        runtime.block_on(signals.next());
        flag.store(true, Ordering::Relaxed);
        eprintln!("Catching up with the source. Press Ctrl-C again to leave the copy unfinished.");

        runtime.block_on(signals.next());
        eprintln!("photondb: the copy is unfinished; continue with --resume");
        std::process::exit(1);
    })?;
    Ok(is_stopping)
}
