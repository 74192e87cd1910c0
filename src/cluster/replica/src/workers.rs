//! The jobs that wait for the disk of a replica's data: applying committed entries, and syncing them.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_storage::{Engine, LogPosition, StorageError};

use crate::apply::{Applied, Applier, Committed};
use crate::error::ReplicaError;
use crate::pool::{Job, Pool};
use crate::replica::{Finder, Input};
use crate::runner::{Runner, Work};

/// Pause before writing is tried again while the disk is full.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// An applied entry that may not be durable yet.
#[derive(Clone, Copy)]
pub(crate) struct Unsynced {
    /// Its position in the engine's log.
    pub(crate) position: LogPosition,
    pub(crate) index: u64,
}

/// The committed entries that a replica has yet to apply.
pub(crate) struct ApplyQueue {
    state: Mutex<ApplyState>,
}

struct ApplyState {
    entries: Vec<Committed>,
    /// `None` while a job has it, and after a failure.
    applier: Option<Applier>,
}

impl ApplyQueue {
    pub(crate) fn new(applier: Applier) -> Arc<Self> {
        Arc::new(Self { state: Mutex::new(ApplyState { entries: Vec::new(), applier: Some(applier) }) })
    }

    /// Adds entries. Returns a job for them, unless one is under way.
    pub(crate) fn push(self: &Arc<Self>, entries: Vec<Committed>, runner: &Arc<Runner>) -> Option<Job> {
        let mut state = self.state.lock();
        state.entries.extend(entries);
        let applier = state.applier.take()?;
        drop(state);
        Some(Arc::clone(self).job(applier, runner.begin_work()))
    }

    fn job(self: Arc<Self>, mut applier: Applier, work: Work) -> Job {
        Box::new(move || {
            let entries = std::mem::take(&mut self.state.lock().entries);
            let is_applied = apply_all(&mut applier, entries, &work.0).is_some();

            let mut state = self.state.lock();
            if !is_applied {
                drop(applier);
            } else if state.entries.is_empty() {
                state.applier = Some(applier);
            } else {
                drop(state);
                return Pool::shared().continue_with(self.job(applier, work));
            }

            // The end of the work allows others to open the engine again, so that comes last.
            drop(state);
            drop(self);
            drop(work);
        })
    }
}

/// Returns `None` if the replica cannot go on.
fn apply_all(applier: &mut Applier, entries: Vec<Committed>, runner: &Arc<Runner>) -> Option<()> {
    let mut all: Option<Applied> = None;
    for entry in entries {
        let applied = until_space(runner, Finder::Data, || applier.apply(&entry))?;
        if let Some(number) = applied.proposal {
            runner.shared.proposals.finish(number, Ok(applied.position));
        }
        all = Some(match all.take() {
            Some(earlier) => applied.after(earlier),
            None => applied,
        });
    }
    if let Some(all) = all {
        runner.report(Input::Applied(all));
    }
    Some(())
}

/// The job that makes applied entries durable. It runs beside the others, so that writers do not wait for it.
pub(crate) fn sync_job(engine: Arc<dyn Engine>, last: Unsynced, work: Work) -> Job {
    Box::new(move || {
        if until_space(&work.0, Finder::Sync, || Ok(engine.wait_durable(last.position)?)).is_some() {
            work.0.report(Input::AppliedDurably(last.index));
        }
        drop(engine);
        drop(work);
    })
}

/// Repeats work while the disk is full. Returns `None` if the replica has stopped meanwhile, or if the work fails for
/// another reason, which ends the replica.
fn until_space<T>(
    runner: &Arc<Runner>,
    finder: Finder,
    mut work: impl FnMut() -> Result<T, ReplicaError>,
) -> Option<T> {
    loop {
        match attempt(&mut work) {
            Ok(done) => {
                note_space(runner, finder, None);
                return Some(done);
            }
            Err(ReplicaError::Storage(error @ StorageError::Full { .. })) => {
                note_space(runner, finder, Some(error));
                if runner.has_ended() {
                    return None;
                }
                thread::sleep(RETRY_PAUSE);
            }
            Err(error) => {
                fail(runner, &error);
                return None;
            }
        }
    }
}

/// Runs work for an engine. After a panic, the engine counts as unusable.
pub(crate) fn attempt<T>(work: impl FnOnce() -> Result<T, ReplicaError>) -> Result<T, ReplicaError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or(Err(ReplicaError::Stopped))
}

/// Reports whether a job has found the disk full, if that has changed.
pub(crate) fn note_space(runner: &Arc<Runner>, finder: Finder, full: Option<StorageError>) {
    match (runner.shared.has_found_full(finder), &full) {
        (false, Some(error)) => tracing::error!(%error, "this server stores no changes until there is space"),
        (true, None) => tracing::info!("there is space on the disk again"),
        (false, None) | (true, Some(_)) => return,
    }
    runner.report(Input::Full(runner.shared.note_full(finder, full)));
}

/// Ends a replica whose engine has failed.
pub(crate) fn fail(runner: &Arc<Runner>, error: &ReplicaError) {
    tracing::error!(%error, "a replicated change cannot be stored");
    runner.report(Input::Failed);
}
