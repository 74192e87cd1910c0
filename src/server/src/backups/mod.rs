//! Backups that the server stores itself: one directory of backup sets, and at most one task that
//! creates or verifies them, or restores a table.
//!
//! A set is a subdirectory with a base backup and its increments, in the same format as `photondb
//! backup` writes. `photondb restore` can read it. A continuous backup runs beside the tasks, and has a destination of its own.

mod continuous;
mod error;
mod identity;
mod members;
mod report;
mod table;
mod task;
mod timers;
mod trials;
mod verifications;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use parking_lot::Mutex;
use photondb_backup::{
    BackupError, BackupProgress, BackupSet, EngineSource, Moment, Taken, Timeline, take, time_name,
};
use photondb_base::Clock;
use photondb_catalog::{gather_partitions, may_have_partitions};
use photondb_seal::KeyRing;
use photondb_storage::{Engine, encryption_keys};

pub use crate::system::restore_point_name;
pub use continuous::{ContinuousStatus, back_up_continuously};
pub use error::BackupsError;
pub use identity::{GuardedSource, check_single_database};
pub(crate) use members::answer_leader;
pub use members::{MemberSets, SetsElsewhere, sets_elsewhere};
pub use photondb_backup::BackupMode;
pub use report::{FileReport, SetReport};
pub use table::{RestoreNote, RestoredTable, TablePlace, TableRestore, TableRestorer};
pub use task::{BackupCounts, Finished, LastBackup, Outcome, TaskKind, TaskReport};
pub use timers::pause_timers;
pub use trials::{TrialRunner, TrialStatus};
pub use verifications::Verification;

use continuous::ContinuousBackup;
use task::{Done, Task};
use trials::Trials;

/// Maximum length of a set's name in characters.
const NAME_CHARACTERS_MAX: usize = 64;
/// The folder into which a backup is restored in order to copy a table. This is not a name of a set.
const RESTORED: &str = ".restored";

/// The server's own backups.
pub struct Backups {
    directory: PathBuf,
    engine: Arc<dyn Engine>,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    restorer: OnceLock<Box<dyn TableRestorer>>,
    continuous: OnceLock<ContinuousBackup>,
    trials: OnceLock<Trials>,
}

#[derive(Default)]
struct State {
    running: Option<Arc<Task>>,
    /// The thread of the last task.
    thread: Option<JoinHandle<()>>,
    is_stopping: bool,
    last: Option<Finished>,
    /// The backup or verification that has failed, until one succeeds.
    failure: Option<Finished>,
    counts: BackupCounts,
    /// The stored results, and those that a failing disk has not taken.
    verified: BTreeMap<String, Verification>,
}

impl Backups {
    /// Creates the backups of an engine in a directory. The directory is created with the first
    /// backup.
    pub fn new(directory: PathBuf, engine: Arc<dyn Engine>, clock: Arc<dyn Clock>) -> Arc<Self> {
        let backups = Self {
            directory,
            engine,
            clock,
            state: Mutex::default(),
            restorer: OnceLock::new(),
            continuous: OnceLock::new(),
            trials: OnceLock::new(),
        };
        let stored =
            |name: String| Verification::read(&backups.directory.join(&name)).map(|found| (name, found));
        let verified =
            set_names(&backups.directory).unwrap_or_default().into_iter().filter_map(stored).collect();
        let counts = BackupCounts { last: backups.newest_backup(), ..BackupCounts::default() };
        *backups.state.lock() = State { counts, verified, ..State::default() };
        Arc::new(backups)
    }

    /// The directory of all sets.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The keys with which backups are encrypted: those of the server.
    pub fn keys(&self) -> Option<KeyRing> {
        encryption_keys(self.engine.snapshot().as_ref())
    }

    /// Sets what copies tables of backups. Only the first call has an effect.
    pub fn set_restorer(&self, restorer: Box<dyn TableRestorer>) {
        drop(self.restorer.set(restorer));
    }

    /// Starts a task on its own thread. Returns an error if another one is running.
    pub fn start(self: &Arc<Self>, kind: TaskKind) -> Result<TaskReport, BackupsError> {
        match &kind {
            TaskKind::Verify(name) => drop(self.find(name)?),
            TaskKind::Backup(BackupMode::IncrementalOnly) if self.newest()?.is_none() => {
                return Err(BackupsError::NothingToContinue);
            }
            TaskKind::Backup(_) => {}
            TaskKind::Restore(restore) => {
                self.find(&restore.set)?;
                self.restorer()?.check(restore).map_err(BackupsError::Table)?;
            }
        }
        let task = Arc::new(Task::new(kind, self.now_ms()));
        let mut state = self.state.lock();
        if state.running.is_some() || state.is_stopping {
            return Err(BackupsError::Busy);
        }
        state.running = Some(Arc::clone(&task));
        let (backups, running) = (Arc::clone(self), Arc::clone(&task));
        match std::thread::Builder::new().name("backup".to_owned()).spawn(move || backups.run(&running)) {
            Ok(thread) => state.thread = Some(thread),
            Err(error) => {
                drop(state);
                self.finish(&task, Err(BackupError::Source(format!("cannot start a thread: {error}"))));
            }
        }
        Ok(task.report())
    }

    /// The running task.
    pub fn running(&self) -> Option<TaskReport> {
        self.state.lock().running.as_ref().map(|task| task.report())
    }

    /// The last task that finished since the start.
    pub fn last(&self) -> Option<Finished> {
        self.state.lock().last.clone()
    }

    /// Returns the running task and the last finished one, read at the same time.
    pub fn tasks(&self) -> (Option<TaskReport>, Option<Finished>) {
        let state = self.state.lock();
        (state.running.as_ref().map(|task| task.report()), state.last.clone())
    }

    /// Number of successful and failed backups since the start, and the newest backup.
    pub fn counts(&self) -> BackupCounts {
        self.state.lock().counts.clone()
    }

    /// The state of the continuous backup, if there is one.
    pub fn continuous(&self) -> Option<ContinuousStatus> {
        Some(self.continuous.get()?.status(self.engine.as_ref(), self.now_ms()))
    }

    /// Sends all writes so far to the continuous backup, and returns the timeline that has them, if there is such a backup.
    /// The error is the reason why they have not arrived. Blocks.
    pub(crate) fn flush_continuous(&self) -> Result<Option<Timeline>, String> {
        // Also without such a backup: the cut puts the earlier writes to partitions before a restore point.
        let position = match self.engine.external_trees() {
            Some(partitions) => partitions.cut(self.engine.as_ref()).map_err(|error| error.to_string())??,
            None => self.engine.applied(),
        };
        self.continuous.get().map(|continuous| continuous.flush(position)).transpose()
    }

    /// Asks the running task to stop. Returns false if there is none.
    pub fn cancel(&self) -> bool {
        let state = self.state.lock();
        state.running.as_ref().inspect(|task| task.cancel()).is_some()
    }

    /// Sends the writes so far to the continuous backup, if there is one. Blocks for at most `patience`.
    pub fn send_continuous(&self, patience: std::time::Duration) {
        if let Some(continuous) = self.continuous.get() {
            continuous.send_before(self.now_ms(), patience);
        }
    }

    /// Sends the last writes to the continuous backup, and ends it. Blocks for a few seconds at most.
    pub fn stop_continuous(&self) {
        if let Some(trials) = self.trials.get() {
            trials.stop();
        }
        if let Some(continuous) = self.continuous.get() {
            continuous.stop();
        }
    }

    /// Stops the running task and waits for its end. No task can start afterwards.
    pub fn shut_down(&self) {
        self.stop_continuous();
        let mut state = self.state.lock();
        state.is_stopping = true;
        if let Some(task) = &state.running {
            task.cancel();
        }
        let thread = state.thread.take();
        drop(state);
        if thread.is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the thread for backups panicked");
        }
    }

    /// Returns all sets, the newest first. Blocks.
    pub fn sets(&self) -> Result<Vec<SetReport>, BackupsError> {
        let names = set_names(&self.directory)?;
        names.iter().rev().map(|name| self.describe(name)).collect()
    }

    /// Returns a set. Blocks.
    pub fn set(&self, name: &str) -> Result<SetReport, BackupsError> {
        self.find(name)?;
        self.describe(name)
    }

    /// Deletes a set unless a task uses it. Blocks.
    pub fn delete(&self, name: &str) -> Result<(), BackupsError> {
        let directory = self.find(name)?;
        // The lock prevents a new task from starting meanwhile.
        let mut state = self.state.lock();
        if state.running.as_ref().is_some_and(|task| task.works_on(name)) {
            return Err(BackupsError::Busy);
        }
        fs::remove_dir_all(&directory).map_err(BackupsError::io("remove", &directory))?;
        state.verified.remove(name);
        drop(state);
        tracing::info!("Backup {name} was deleted.");
        Ok(())
    }

    fn run(&self, task: &Task) {
        let done = match crate::guarded(|| self.work(task)) {
            Ok(done) => done,
            Err(crash) => Err(BackupError::Source(crash.message)),
        };
        self.finish(task, done);
    }

    fn work(&self, task: &Task) -> Result<Done, BackupError> {
        match task.kind() {
            TaskKind::Verify(name) => self.verify(task, name),
            TaskKind::Backup(mode) => self.back_up(task, *mode),
            TaskKind::Restore(restore) => {
                let data = self.directory.join(RESTORED);
                let done = self.restore_table(task, restore, &data);
                // If this fails, the next restore removes the remains.
                drop(fs::remove_dir_all(&data));
                done
            }
        }
    }

    fn restorer(&self) -> Result<&dyn TableRestorer, BackupsError> {
        let restorer = self.restorer.get().map(Box::as_ref);
        restorer.ok_or_else(|| BackupsError::Table("This server cannot restore single tables.".to_owned()))
    }

    /// Restores a backup into `data`, and copies a table from there.
    fn restore_table(&self, task: &Task, restore: &TableRestore, data: &Path) -> Result<Done, BackupError> {
        let failed = |error: String| BackupError::Source(error);
        let restorer = self.restorer().map_err(|error| failed(error.to_string()))?;
        let moment = restore.time_ms.map_or(Moment::Latest, Moment::Time);
        let mut set = BackupSet::open(self.directory.join(&restore.set))?.with_keys(self.keys().as_ref());
        let mut bytes = 0;
        set.restore_into(moment, data, &mut |progress| {
            bytes = progress.bytes;
            task.advance(BackupProgress { bytes, ..BackupProgress::default() })
        })?;
        let advance = &mut |items, items_total| task.advance(BackupProgress { items, items_total, bytes });
        let table = restorer.copy(data, restore, advance).map_err(failed)?.ok_or(BackupError::Cancelled)?;
        let documents = match table.documents {
            1 => "1 document is".to_owned(),
            documents => format!("{documents} documents are"),
        };
        let note = Some(format!("{documents} in {} now.", restore.target));
        Ok(Done { bytes, note, restored: Some(table), ..Done::default() })
    }

    /// Adds a backup to the newest set, or creates a new set.
    fn back_up(&self, task: &Task, mode: BackupMode) -> Result<Done, BackupError> {
        check_has_all_rows(self.engine.as_ref())?;

        let newest = match mode {
            BackupMode::Full => None,
            _ => self.newest().map_err(|error| BackupError::Source(error.to_string()))?,
        };
        let Some(name) = newest else { return self.take(task, self.new_name(task), BackupMode::Full, None) };

        // An increment is useless without the files before it.
        let is_damaged = self.state.lock().verified.get(&name).is_some_and(Verification::is_damaged);
        let continued = if is_damaged {
            Err(BackupError::Discontinued { reason: "a verification has found it damaged".into() })
        } else {
            self.take(task, name, BackupMode::IncrementalOnly, None)
        };
        match continued {
            Err(BackupError::Discontinued { reason }) if mode == BackupMode::Automatic => {
                let note =
                    format!("This is a full backup, because the previous one cannot be continued: {reason}.");
                self.take(task, self.new_name(task), BackupMode::Full, Some(note))
            }
            outcome => outcome,
        }
    }

    fn take(
        &self,
        task: &Task,
        name: String,
        mode: BackupMode,
        note: Option<String>,
    ) -> Result<Done, BackupError> {
        let directory = self.directory.join(&name);
        task.work_on(&name);
        let mut source = EngineSource::new(Arc::clone(&self.engine), Arc::clone(&self.clock));
        let taken = take(&directory, &mut source, mode, &mut |progress| task.advance(progress));
        let done = |bytes, note| Done { bytes, note, ..Done::default() };
        match taken {
            Ok(Taken { file: Some(file), .. }) => Ok(done(file.bytes, note)),
            Ok(Taken { file: None, .. }) => {
                Ok(done(0, Some("Nothing was written since the last backup.".to_owned())))
            }
            Err(error) => {
                if mode == BackupMode::Full {
                    // The set is empty. If removing it fails, it is still not listed as a set.
                    drop(fs::remove_dir_all(&directory));
                }
                Err(error)
            }
        }
    }

    fn verify(&self, task: &Task, name: &str) -> Result<Done, BackupError> {
        let set = BackupSet::open(self.directory.join(name))?.with_keys(self.keys().as_ref());
        let mut problems = report::problems(&set);
        let items_total = set.files().len() as u64;
        task.advance(BackupProgress { items_total, ..BackupProgress::default() });
        let (mut bytes, mut items) = (0, 0);
        set.verify(&mut |file, outcome| {
            items += 1;
            bytes += file.bytes;
            problems.extend(outcome.err().map(|error| error.to_string()));
            task.advance(BackupProgress { items, items_total, bytes })
        })?;
        Ok(Done { bytes, problems, ..Done::default() })
    }

    fn finish(&self, task: &Task, done: Result<Done, BackupError>) {
        let mut finished = task.finish(done, self.now_ms());
        if let (TaskKind::Verify(name), Outcome::Done | Outcome::Damaged) = (task.kind(), finished.outcome)
            && let Err(error) = self.keep_verification(name, &finished)
        {
            // Damage is the more urgent news, and the next verification finds it again.
            match finished.outcome {
                Outcome::Done => finished = task.finish(Err(error), finished.ended_at_ms),
                _ => tracing::warn!(%error, "A restart will forget the damage of backup {name}."),
            }
        }
        finished.log();

        let mut state = self.state.lock();
        state.failure = verifications::standing_failure(state.failure.take(), &finished);
        state.counts.add(&finished);
        state.last = Some(finished);
        state.running = None;
    }

    fn keep_verification(&self, name: &str, finished: &Finished) -> Result<(), BackupError> {
        let verification = Verification {
            at_ms: finished.ended_at_ms,
            problems: finished.problems.clone(),
            newest_set: self.newest().ok().flatten().unwrap_or_else(|| name.to_owned()),
        };
        let path = self.directory.join(name);
        let written = verification.write(&path);
        if written.is_ok() || finished.outcome == Outcome::Damaged {
            self.state.lock().verified.insert(name.to_owned(), verification);
        }
        written.map_err(|source| BackupError::Io { operation: "record the verification in", path, source })
    }

    fn describe(&self, name: &str) -> Result<SetReport, BackupsError> {
        let set = BackupSet::open(self.directory.join(name))?;
        let verification = self.state.lock().verified.get(name).cloned();
        Ok(SetReport::new(name, &set, verification))
    }

    /// Returns the directory of a set.
    fn find(&self, name: &str) -> Result<PathBuf, BackupsError> {
        let directory = self.directory.join(name);
        if is_name(name) && directory.is_dir() {
            Ok(directory)
        } else {
            Err(BackupsError::NoSuchSet(name.to_owned()))
        }
    }

    fn newest(&self) -> Result<Option<String>, BackupsError> {
        Ok(set_names(&self.directory)?.pop())
    }

    /// Reads the properties of the newest backup after a start of the server.
    fn newest_backup(&self) -> Option<LastBackup> {
        let set = BackupSet::open(self.directory.join(self.newest().ok()??)).ok()?;
        let file = set.files().last()?;
        Some(LastBackup { at_ms: file.header.time_ms, bytes: file.bytes, seconds: None })
    }

    /// Returns an unused name, made from the current time.
    fn new_name(&self, task: &Task) -> String {
        let moment = time_name(task.started_at_ms());
        let mut name = format!("{moment}Z");
        let mut number = 2;
        while self.directory.join(&name).exists() {
            name = format!("{moment}Z-{number}");
            number += 1;
        }
        name
    }

    pub(crate) fn now_ms(&self) -> u64 {
        (self.clock.now_seconds() * 1000.0) as u64
    }
}

/// Refuses the backup of an engine that cannot reach the rows of its partitioned tables, such as a member's data outside its cluster.
pub fn check_has_all_rows(engine: &dyn Engine) -> Result<(), BackupError> {
    let snapshot = engine.snapshot();
    if engine.external_trees().is_some() || !may_have_partitions(snapshot.as_ref()) {
        return Ok(());
    }

    let (_, tables) =
        gather_partitions(snapshot.as_ref()).map_err(|error| BackupError::Source(error.to_string()))?;
    if tables.is_empty() {
        return Ok(());
    }
    Err(BackupError::Source(
        "this backup would lack the rows of partitioned tables, which only the running cluster can read. Start its \
         servers, and use `photondb backup --connect`".to_owned(),
    ))
}

/// Returns the names of the sets in a directory, the oldest first.
fn set_names(directory: &Path) -> Result<Vec<String>, BackupsError> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(BackupsError::io("list", directory)(error)),
    };
    let mut names = Vec::new();
    for entry in entries {
        let entry = entry.map_err(BackupsError::io("list", directory))?;
        let name = entry.file_name().into_string().ok().filter(|name| is_name(name));
        names.extend(name.filter(|_| BackupSet::is_set(&entry.path())));
    }
    names.sort();
    Ok(names)
}

/// Whether this is a valid name of a set. Only valid names are used in paths.
fn is_name(name: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    (1..=NAME_CHARACTERS_MAX).contains(&name.len()) && name.bytes().all(fits)
}
