//! Tasks that create, verify or restore backups.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use photondb_backup::{BackupError, BackupMode, BackupProgress};

use super::table::{RestoredTable, TableRestore};

/// The kind of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskKind {
    /// Add a backup to the newest set, or create a new set.
    Backup(BackupMode),
    /// Verify every byte of the set with this name.
    Verify(String),
    /// Copy a table of a backup into a new table.
    Restore(TableRestore),
}

impl TaskKind {
    /// The name of the kind in responses.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Backup(_) => "backup",
            Self::Verify(_) => "verify",
            Self::Restore(_) => "restore",
        }
    }
}

/// The progress of a task.
#[derive(Clone, Debug)]
pub struct TaskReport {
    /// The kind of the task.
    pub kind: TaskKind,
    /// The set, once it has been chosen.
    pub set: Option<String>,
    /// When the task started, in milliseconds since 1970.
    pub started_at_ms: u64,
    /// The number of finished and of all items (entries, records or files), and of bytes written or
    /// read.
    pub progress: BackupProgress,
}

/// The result of a task.
#[derive(Clone, Debug)]
pub struct Finished {
    /// The kind of the task.
    pub kind: TaskKind,
    /// The set.
    pub set: Option<String>,
    /// When the task started, in milliseconds since 1970.
    pub started_at_ms: u64,
    /// When the task ended, in milliseconds since 1970.
    pub ended_at_ms: u64,
    /// Number of bytes written or read.
    pub bytes: u64,
    /// How the task ended.
    pub outcome: Outcome,
    /// The error, or a note about the result.
    pub message: Option<String>,
    /// The problems that a verification found.
    pub problems: Vec<String>,
    /// The table that a restore has created.
    pub restored: Option<RestoredTable>,
}

/// How a task ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Successfully.
    Done,
    /// A verification found problems.
    Damaged,
    /// The task was cancelled.
    Cancelled,
    /// An error occurred.
    Failed,
}

impl Outcome {
    /// The name of the outcome in responses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Damaged => "damaged",
            Self::Cancelled => "cancelled",
            Self::Failed => "failed",
        }
    }
}

/// Statistics of backups.
#[derive(Clone, Debug, Default)]
pub struct BackupCounts {
    /// Number of successful backups since the start.
    pub taken: u64,
    /// Number of failed backups since the start.
    pub failed: u64,
    /// The newest backup.
    pub last: Option<LastBackup>,
}

/// The newest backup.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LastBackup {
    /// When it was taken, in milliseconds since 1970.
    pub at_ms: u64,
    /// Size of its file in bytes.
    pub bytes: u64,
    /// Duration in seconds; `None` if it was taken before the start of the server.
    pub seconds: Option<f64>,
}

impl BackupCounts {
    pub(super) fn add(&mut self, finished: &Finished) {
        match (&finished.kind, finished.outcome) {
            (TaskKind::Backup(_), Outcome::Done) => {
                self.taken += 1;
                let seconds = finished.ended_at_ms.saturating_sub(finished.started_at_ms) as f64 / 1000.0;
                let (at_ms, bytes) = (finished.ended_at_ms, finished.bytes);
                self.last = Some(LastBackup { at_ms, bytes, seconds: Some(seconds) });
            }
            (TaskKind::Backup(_), Outcome::Failed) => self.failed += 1,
            _ => {}
        }
    }
}

/// A running task.
pub(super) struct Task {
    kind: TaskKind,
    started_at_ms: u64,
    is_cancelled: AtomicBool,
    place: Mutex<(Option<String>, BackupProgress)>,
}

/// The result of a successful task.
#[derive(Default)]
pub(super) struct Done {
    pub bytes: u64,
    pub note: Option<String>,
    pub problems: Vec<String>,
    pub restored: Option<RestoredTable>,
}

impl Task {
    pub(super) fn new(kind: TaskKind, started_at_ms: u64) -> Self {
        let set = match &kind {
            TaskKind::Verify(name) => Some(name.clone()),
            TaskKind::Restore(restore) => Some(restore.set.clone()),
            TaskKind::Backup(_) => None,
        };
        let place = Mutex::new((set, BackupProgress::default()));
        Self { kind, started_at_ms, is_cancelled: AtomicBool::new(false), place }
    }

    pub(super) fn kind(&self) -> &TaskKind {
        &self.kind
    }

    pub(super) fn started_at_ms(&self) -> u64 {
        self.started_at_ms
    }

    pub(super) fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }

    pub(super) fn work_on(&self, set: &str) {
        self.place.lock().0 = Some(set.to_owned());
    }

    /// Whether the task uses a set. A task that has not chosen its set yet may use any.
    pub(super) fn works_on(&self, name: &str) -> bool {
        self.place.lock().0.as_deref().is_none_or(|set| set == name)
    }

    /// Records the progress. Returns false if the task must stop.
    pub(super) fn advance(&self, progress: BackupProgress) -> bool {
        self.place.lock().1 = progress;
        !self.is_cancelled.load(Ordering::Relaxed)
    }

    pub(super) fn report(&self) -> TaskReport {
        let (set, progress) = self.place.lock().clone();
        TaskReport { kind: self.kind.clone(), set, started_at_ms: self.started_at_ms, progress }
    }

    pub(super) fn finish(&self, done: Result<Done, BackupError>, ended_at_ms: u64) -> Finished {
        let (outcome, done) = match done {
            Ok(done) if !done.problems.is_empty() => (Outcome::Damaged, done),
            Ok(done) => (Outcome::Done, done),
            Err(BackupError::Cancelled) => (Outcome::Cancelled, Done::default()),
            Err(error) => (Outcome::Failed, Done { note: Some(error.to_string()), ..Done::default() }),
        };
        let Done { bytes, note: message, problems, restored } = done;
        let set = self.place.lock().0.clone();
        let (kind, started_at_ms) = (self.kind.clone(), self.started_at_ms);
        Finished { kind, set, started_at_ms, ended_at_ms, bytes, outcome, message, problems, restored }
    }
}

impl Finished {
    /// Writes the result to the server's log.
    pub(super) fn log(&self) {
        let set = self.set.as_deref().unwrap_or("without a name");
        let message = self.message.as_deref().unwrap_or_default();
        match (&self.kind, self.outcome) {
            (TaskKind::Backup(_), Outcome::Done) if self.bytes == 0 => {
                tracing::info!("Backup {set} is already up to date.");
            }
            (TaskKind::Backup(_), Outcome::Done) => {
                let text = format!("Backup {set} was taken, {} bytes. {message}", self.bytes);
                tracing::info!("{}", text.trim_end());
            }
            (TaskKind::Backup(_), Outcome::Cancelled) => tracing::info!("Backup {set} was cancelled."),
            (TaskKind::Backup(_), _) => tracing::error!("Backup {set} failed: {message}"),
            (TaskKind::Verify(_), Outcome::Done) => tracing::info!("Backup {set} has no damage."),
            (TaskKind::Verify(_), Outcome::Cancelled) => {
                tracing::info!("The verification of backup {set} was cancelled.");
            }
            (TaskKind::Verify(_), Outcome::Damaged) => {
                tracing::error!("Backup {set} is damaged: {}", self.problems.join("; "));
            }
            (TaskKind::Verify(_), Outcome::Failed) => {
                tracing::error!("Backup {set} could not be verified: {message}");
            }
            (TaskKind::Restore(TableRestore { source, target, .. }), outcome) => match outcome {
                Outcome::Done => {
                    let notes =
                        self.restored.iter().flat_map(|table| &table.notes).map(|note| note.text.as_str());
                    let sentences: Vec<&str> = [message].into_iter().chain(notes).collect();
                    tracing::info!(
                        detail = sentences.join(" "),
                        "Table {source} of backup {set} was restored as {target}."
                    );
                }
                Outcome::Cancelled => tracing::info!("The restore of {target} was cancelled."),
                _ => {
                    tracing::error!(detail = message, "Table {source} of backup {set} could not be restored.")
                }
            },
        }
    }
}
