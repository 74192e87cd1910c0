//! Regular trial restores of a continuous backup: when they are due, and what they have proven.
//!
//! The result is a replicated record, so a restart or a failover neither forgets it nor repeats the trial. It only counts for its
//! timeline, because a restored copy has the record, too.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_backup::{Timeline, time_text};
use photondb_datum::Datum;
use photondb_storage::{Engine, StorageError};
use serde::{Deserialize, Serialize};

use super::Backups;
use crate::issues::Issue;
use crate::records::{self, RECORDS, RecordChange, RecordKind};

/// Time between two looks for a trial that is due, and before the repetition of one that has failed.
const PERIOD: Duration = Duration::from_secs(1);
/// How long a server that stops waits for the removal of the restored copy.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time between a failure and the next trial.
const RETRY_PAUSE_MS_MAX: u64 = 3_600_000;
/// A proof is overdue this long after two intervals, so that a short interval leaves time for the trial itself.
const GRACE_MS: u64 = 3_600_000;

/// Restores a backup into a temporary place, and checks its documents and indexes.
pub trait TrialRunner: Send + Sync {
    /// Tries the latest state of a timeline, which must reach a position. Returns the number of its documents, or a reason that
    /// quotes none of them. Blocks until it is done or cancelled.
    fn run(
        &self,
        timeline: Timeline,
        position_min: u64,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<u64, String>;
}

/// What the trial restores of a continuous backup have shown.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TrialStatus {
    /// When the last successful one ended, in milliseconds since 1970.
    pub proven_ms: Option<u64>,
    /// Why the last one has failed.
    pub error: Option<String>,
    /// Whether none has succeeded for much longer than the interval.
    pub is_overdue: bool,
}

/// Times are in milliseconds since 1970.
#[derive(Default, Deserialize, Serialize)]
struct TrialRecord {
    timeline: String,
    first_due_ms: u64,
    tried_ms: Option<u64>,
    proven_ms: Option<u64>,
    error: Option<String>,
}

pub(super) struct Trials {
    interval_ms: u64,
    started_ms: u64,
    thread: Mutex<Option<TrialThread>>,
}

/// Both channels signal by disconnecting.
struct TrialThread {
    keep_running: Sender<()>,
    ended: Receiver<()>,
}

struct Worker {
    backups: Arc<Backups>,
    runner: Arc<dyn TrialRunner>,
    interval_ms: u64,
    stopped: Receiver<()>,
}

impl Backups {
    /// Tries to restore the continuous backup at an interval, until that is stopped. Only the first call has an effect.
    pub fn start_trials(self: &Arc<Self>, runner: Arc<dyn TrialRunner>, interval_ms: u64) {
        self.trials.get_or_init(|| {
            let (keep_running, stopped) = mpsc::channel();
            let (running, ended) = mpsc::channel();
            let worker = Worker { backups: Arc::clone(self), runner, interval_ms, stopped };
            let spawned = thread::Builder::new().name("trial-restore".to_owned()).spawn(move || {
                worker.run();
                drop((worker, running));
            });
            if let Err(error) = spawned {
                tracing::error!(%error, "cannot start the thread for trial restores");
            }

            let thread = Mutex::new(Some(TrialThread { keep_running, ended }));
            Trials { interval_ms, started_ms: self.now_ms(), thread }
        });
    }

    /// The state of the trial restores, if they are turned on.
    pub fn trial_status(&self) -> Option<TrialStatus> {
        let trials = self.trials.get()?;
        let stored = TrialRecord::read(self.engine.as_ref(), self.continuous()?.timeline).ok()?;
        let record =
            stored.unwrap_or(TrialRecord { first_due_ms: trials.started_ms, ..TrialRecord::default() });
        Some(record.status(self.now_ms(), trials.interval_ms))
    }
}

impl Trials {
    pub(super) fn stop(&self) {
        let Some(thread) = self.thread.lock().take() else { return };
        drop(thread.keep_running);
        if thread.ended.recv_timeout(STOP_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
            tracing::info!("The files of a trial restore may stay until the next start.");
        }
    }
}

impl TrialStatus {
    pub(crate) fn issue(&self) -> Option<Issue> {
        let (kind, problem) = match &self.error {
            Some(error) => ("trial_restore_failed", format!("has failed: {}", error.trim_end_matches('.'))),
            None if self.is_overdue => ("trial_restore_overdue", "is overdue".to_owned()),
            None => return None,
        };
        let last = self.proven_ms.map(time_text);
        let description = format!(
            "The trial restore of the continuous backup {problem}. Last proven restore: {}. Run `photondb backup verify` on its destination. If a file is damaged, move it away, and the server takes a full backup.",
            last.as_deref().unwrap_or("none")
        );
        let info = vec![
            ("last_proven", last.map_or(Datum::Null, Datum::string)),
            ("reason", self.error.as_deref().map_or(Datum::Null, Datum::from)),
        ];
        Some(Issue { kind, is_critical: false, description, info })
    }
}

impl TrialRecord {
    /// The timeline is unknown until the destination has answered. The last result stands meanwhile.
    fn read(engine: &dyn Engine, timeline: Option<Timeline>) -> Result<Option<Self>, StorageError> {
        let bytes = engine.snapshot().get(RECORDS, &RecordKind::Trial.key(0, &[]))?;
        let record: Option<Self> = bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Ok(record.filter(|record| timeline.is_none_or(|timeline| timeline.to_string() == record.timeline)))
    }

    fn store(&self, engine: &dyn Engine) -> Result<(), StorageError> {
        let value = serde_json::json!(self).to_string();
        records::store(engine, &[RecordChange::Insert(RecordKind::Trial.key(0, &[]), value.into())])
    }

    fn is_due(&self, now_ms: u64, interval_ms: u64) -> bool {
        let pause_ms = if self.error.is_some() { interval_ms.min(RETRY_PAUSE_MS_MAX) } else { interval_ms };

        // A clock that was far ahead must not suspend the trials.
        self.tried_ms.is_none_or(|tried_ms| now_ms.abs_diff(tried_ms) >= pause_ms)
    }

    fn status(&self, now_ms: u64, interval_ms: u64) -> TrialStatus {
        let age_ms = now_ms.saturating_sub(self.proven_ms.unwrap_or(self.first_due_ms));
        let is_overdue = age_ms > interval_ms.saturating_mul(2).saturating_add(GRACE_MS);
        TrialStatus { proven_ms: self.proven_ms, error: self.error.clone(), is_overdue }
    }
}

impl Worker {
    fn run(&self) {
        while !self.stops_within(PERIOD) {
            if let Err(error) = self.try_if_due() {
                tracing::debug!(%error, "the record of trial restores cannot be read or stored");
            }
        }
    }

    fn stops_within(&self, pause: Duration) -> bool {
        self.stopped.recv_timeout(pause) != Err(RecvTimeoutError::Timeout)
    }

    /// What the backup claims to have. Without a full backup, it has an issue of its own.
    fn claim(&self) -> Option<(Timeline, u64)> {
        let status = self.backups.continuous()?;
        Some((status.timeline?, status.coverage?.position))
    }

    fn try_if_due(&self) -> Result<(), StorageError> {
        let engine = self.backups.engine.as_ref();
        let Some((timeline, position)) = self.claim() else { return Ok(()) };
        let Some(mut record) = TrialRecord::read(engine, Some(timeline))? else {
            // With this record, trials become overdue even if a restart interrupts each of them.
            let first_due_ms = self.backups.now_ms();
            return TrialRecord { timeline: timeline.to_string(), first_due_ms, ..TrialRecord::default() }
                .store(engine);
        };

        // The last trial says nothing about the files that have replaced lost ones.
        let now_ms = self.backups.now_ms();
        let lost_at = self.backups.continuous().and_then(|status| status.lost_at);
        let lost_ms = lost_at.map(|lost_at| now_ms.saturating_sub(lost_at.elapsed().as_millis() as u64));
        if lost_ms <= record.tried_ms && !record.is_due(now_ms, self.interval_ms) {
            return Ok(());
        }

        let is_cancelled = || self.stops_within(Duration::ZERO);
        let mut result = self.runner.run(timeline, position, &is_cancelled);

        // The signal that stops a service also reaches its trial, and a single transfer can fail.
        if result.is_err() && !self.stops_within(PERIOD) {
            result = self.runner.run(timeline, position, &is_cancelled);
        }
        if is_cancelled() {
            return Ok(());
        }

        record.tried_ms = Some(self.backups.now_ms());
        match &result {
            Ok(documents) => {
                tracing::info!(documents, "The continuous backup was restored and checked.");
                record.proven_ms = record.tried_ms;
            }
            Err(error) => tracing::error!(%error, "The trial restore of the continuous backup has failed."),
        }
        record.error = result.err();

        // Giving up, as on a full disk, would start the next trial at once.
        while let Err(error) = record.store(engine) {
            if self.stops_within(PERIOD) {
                return Err(error);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn trials_become_due_and_overdue() {
        let time_ms = 10 * DAY_MS;
        let issue =
            |record: &TrialRecord, days| record.status(days * DAY_MS, DAY_MS).issue().map(|issue| issue.kind);
        let mut record = TrialRecord::default();
        assert_eq!([2, 3].map(|days| issue(&record, days)), [None, Some("trial_restore_overdue")]);

        record.tried_ms = Some(time_ms);
        record.proven_ms = Some(time_ms);
        assert_eq!([12, 13].map(|days| issue(&record, days)), [None, Some("trial_restore_overdue")]);
        assert!(!record.is_due(time_ms + DAY_MS - 1, DAY_MS));
        assert!(record.is_due(time_ms + DAY_MS, DAY_MS) && record.is_due(0, DAY_MS));

        record.error = Some("damaged".to_owned());
        assert_eq!(issue(&record, 10), Some("trial_restore_failed"));
        assert!(record.is_due(time_ms + RETRY_PAUSE_MS_MAX, DAY_MS));
    }
}
