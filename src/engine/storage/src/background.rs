//! The engine's threads: checkpoints, log syncs that callers wait for, and scrubbing.

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use photondb_base::LogPosition;

use crate::compaction::compact;
use crate::engine::WhenReached;
use crate::error::StorageError;
use crate::scrub;
use crate::shared::Shared;

/// Pause after a failed checkpoint.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// After this long without a request, the log records which position is durable.
const IDLE_PAUSE: Duration = Duration::from_millis(200);
/// An overdue scrub waits this long after a start, because the disk is busy with other reads then.
const SCRUB_PAUSE_MIN: Duration = Duration::from_secs(60);

/// Requests to the background threads.
#[derive(Default)]
pub(crate) struct Control {
    requests: Mutex<Requests>,
    checkpoint_wanted: Condvar,
    sync_wanted: Condvar,
    scrub_wanted: Condvar,
}

#[derive(Default)]
struct Requests {
    stop: bool,
    checkpoint: bool,
    syncs: Vec<(LogPosition, WhenReached)>,
    spare: bool,
}

impl Control {
    pub(crate) fn request_checkpoint(&self) {
        let mut requests = self.requests.lock();
        if !requests.checkpoint {
            requests.checkpoint = true;
            self.checkpoint_wanted.notify_one();
        }
    }

    /// Returns `done` if the threads have been stopped.
    pub(crate) fn request_sync(&self, position: LogPosition, done: WhenReached) -> Option<WhenReached> {
        let mut requests = self.requests.lock();
        if requests.stop {
            return Some(done);
        }
        requests.syncs.push((position, done));
        drop(requests);
        self.sync_wanted.notify_one();
        None
    }

    /// Asks for a spare file for the log's next segment.
    pub(crate) fn request_spare(&self) {
        let mut requests = self.requests.lock();
        if !requests.spare {
            requests.spare = true;
            self.sync_wanted.notify_one();
        }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.requests.lock().stop
    }

    /// Sleeps for `time`, or until the engine stops. Returns whether it stops.
    pub(crate) fn pause(&self, time: Duration) -> bool {
        let mut requests = self.requests.lock();
        let end = Instant::now() + time;
        while !requests.stop {
            if self.scrub_wanted.wait_until(&mut requests, end).timed_out() {
                return false;
            }
        }
        true
    }
}

/// The running threads.
pub(crate) struct Background {
    threads: Vec<JoinHandle<()>>,
}

impl Background {
    pub(crate) fn start(shared: &Arc<Shared>) -> Result<Self, StorageError> {
        let mut background = Self { threads: Vec::new() };
        background.spawn("storage-checkpoint", shared, checkpoints)?;
        background.spawn("storage-sync", shared, syncs)?;
        if shared.options.scrub_bytes_per_second > 0 {
            background.spawn("storage-scrub", shared, scrubs)?;
        }
        Ok(background)
    }

    fn spawn(&mut self, name: &str, shared: &Arc<Shared>, run: fn(&Shared)) -> Result<(), StorageError> {
        let shared = shared.clone();
        let thread = thread::Builder::new().name(name.into()).spawn(move || run(&shared));
        self.threads.push(thread.map_err(|error| StorageError::io(name, "start the thread", error))?);
        Ok(())
    }

    pub(crate) fn stop(self, shared: &Shared) {
        shared.control.requests.lock().stop = true;
        shared.control.checkpoint_wanted.notify_all();
        shared.control.sync_wanted.notify_all();
        shared.control.scrub_wanted.notify_all();
        for thread in self.threads {
            if thread.join().is_err() {
                tracing::error!("a storage thread panicked");
            }
        }
    }
}

fn checkpoints(shared: &Shared) {
    let control = &shared.control;
    let pause = Duration::from_millis(shared.options.checkpoint_idle_ms);
    let mut idle = Idle::default();
    loop {
        let is_requested = {
            let mut requests = control.requests.lock();
            while !requests.checkpoint && !requests.stop {
                if pause.is_zero() {
                    control.checkpoint_wanted.wait(&mut requests);
                } else if control.checkpoint_wanted.wait_for(&mut requests, pause).timed_out() {
                    break;
                }
            }
            if requests.stop {
                return;
            }
            std::mem::take(&mut requests.checkpoint)
        };
        let result = if shared.is_checkpoint_due() {
            shared.paced_checkpoint()
        } else if is_requested {
            continue;
        } else if shared.reserve.is_full() {
            // Notices when deletions or others have freed space.
            shared.reserve.relieve(shared, true)
        } else {
            idle.pass(shared)
        };
        if let Err(error) = result {
            tracing::warn!(%error, "a checkpoint failed");
            if control.pause(RETRY_PAUSE) {
                return;
            }
        }
    }
}

/// Maintenance that runs while nothing is written.
#[derive(Default)]
struct Idle {
    /// The last log position at the previous check.
    seen: LogPosition,
    /// The last log position when this work was last done. Work that failed or gained nothing is
    /// tried again only after further writes.
    checkpointed: LogPosition,
    compacted: LogPosition,
}

impl Idle {
    /// Does the work that is due, if nothing was written since the previous check.
    fn pass(&mut self, shared: &Shared) -> Result<(), StorageError> {
        let applied = shared.applied();
        if std::mem::replace(&mut self.seen, applied) != applied {
            return Ok(());
        }
        // Snapshots that held memory of the cache may have ended.
        shared.resize_page_cache();
        shared.log.remove_excess_spares();
        if self.checkpointed != applied && shared.is_idle_checkpoint_due() {
            self.checkpointed = applied;
            shared.checkpoint()?;
            // Only after a checkpoint, not in every short pause: cutting makes the next writes grow
            // the file again.
            return shared.log.cut_newest();
        }
        if self.compacted != applied && shared.is_compaction_due() {
            self.compacted = applied;
            return compact(shared, || shared.applied() == applied && !shared.control.is_stopping());
        }
        Ok(())
    }
}

fn syncs(shared: &Shared) {
    let control = &shared.control;
    let mut appended = 0;
    loop {
        let (waiting, spare, stop) = {
            let mut requests = control.requests.lock();
            while requests.syncs.is_empty() && !requests.spare && !requests.stop {
                if control.sync_wanted.wait_for(&mut requests, IDLE_PAUSE).timed_out() {
                    break;
                }
            }
            let spare = std::mem::take(&mut requests.spare);
            (std::mem::take(&mut requests.syncs), spare, requests.stop)
        };
        if spare && let Err(error) = shared.log.prepare() {
            tracing::debug!(%error, "could not prepare the next log segment");
        }
        if waiting.is_empty() && !spare {
            if stop {
                return;
            }
            if let Err(error) = shared.log.state_durable() {
                tracing::debug!(%error, "could not record the durable position");
            }
            if let Err(error) = shared.log.sync_names_when_idle(appended) {
                tracing::debug!(%error, "the newest file of the log could not be made durable");
            }
            appended = shared.log.appended().0;
            continue;
        }
        let Some(highest) = waiting.iter().map(|(position, _)| position.0).max() else { continue };
        let result = shared.log.sync_to(highest);
        for (_, done) in waiting {
            done(result.clone());
        }
    }
}

fn scrubs(shared: &Shared) {
    let period = Duration::from_millis(shared.options.scrub_pause_ms);
    let mut pause = shared.until_scrub().clamp(period.min(SCRUB_PAUSE_MIN), period);
    while !shared.control.pause(pause) {
        pause = period;
        match scrub::scrub_slowly(shared) {
            Ok(Some(report)) => {
                tracing::info!(?report, "scrub found no damage");
                shared.note_scrub(&Ok(()));
                // Records the time of the scrub, in case the server restarts before the next
                // checkpoint.
                if let Err(error) = shared.checkpoint() {
                    tracing::warn!(%error, "could not record the time of the scrub");
                }
            }
            Ok(None) => return,
            Err(error) => shared.note_scrub(&Err::<(), _>(error)),
        }
    }
}
