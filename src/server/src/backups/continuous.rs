//! The threads of a continuous backup, and what they report. Only a single server or the leader of a cluster has them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use photondb_backup::{
    BackupError, BackupSet, ContinuousOptions, Coverage, Job, JobResult, LogShipper, Moment, Origin,
    RemoteDirectory, Timeline,
};
use photondb_base::{Clock, LogPosition, Random, SystemRandom, TreeId};
use photondb_datum::Datum;
use photondb_storage::{Batch, Engine, StorageError};

use super::{Backups, check_has_all_rows};
use crate::issues::Issue;
use crate::system::Sources;

/// Maximum time between two looks for a job that is due.
const JOB_PERIOD: Duration = Duration::from_secs(1);
/// Time between two attempts to open a store.
const OPEN_PAUSE: Duration = Duration::from_secs(2);
/// How long a server that stops waits for its last increment.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a restore point waits for its increment.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);
/// Lost files are an issue for so long. The backup mends itself sooner than an alert would be sent.
const LOSS_REPORTED_FOR: Duration = Duration::from_secs(3600);
/// A lag that exceeds the interval by more than this is an issue.
const DELAY_MS_MAX: u64 = 9000;
/// The tree in which replication keeps the id of the cluster. Backups contain it.
pub(super) const IDS: TreeId = TreeId(1);
pub(super) const CLUSTER_ID: &[u8] = b"cluster";
pub(super) const DATABASE_ID: &[u8] = b"database";

/// The state of a continuous backup.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ContinuousStatus {
    /// The directory or URL.
    pub destination: String,
    /// The timeline, once the destination was listed.
    pub timeline: Option<Timeline>,
    /// The latest state that is known to be restorable.
    pub coverage: Option<Coverage>,
    /// For how long writes have not reached the destination. Without a coverage, the time since the start.
    pub lag_ms: u64,
    /// The time between two increments.
    pub interval_ms: u64,
    /// Why the last attempt has failed.
    pub error: Option<String>,
    /// The timelines that other servers have written to the destination since this one began.
    pub rivals: BTreeSet<Timeline>,
    /// When files that the latest state needed were last found missing or damaged.
    pub(super) lost_at: Option<Instant>,
}

pub(super) struct ContinuousBackup {
    shared: Arc<Shared>,
    store: Arc<dyn RemoteDirectory>,
    started_ms: u64,
    events: Sender<Event>,
    /// Disconnects when the thread has ended.
    ended: Mutex<Option<Receiver<()>>>,
}

struct Shared {
    status: Mutex<ContinuousStatus>,
    reported: Condvar,
    is_stopping: AtomicBool,
}

enum Event {
    /// The error is the message of a panic.
    Finished(Result<JobResult, String>),
    /// Someone waits for the next increment.
    Flush,
    Stop,
}

/// The thread that sends increments, and starts one more for each job.
struct Worker {
    engine: Arc<dyn Engine>,
    clock: Arc<dyn Clock>,
    options: ContinuousOptions,
    shared: Arc<Shared>,
    sender: Sender<Event>,
    events: Receiver<Event>,
}

/// Starts the continuous backup of a database, which lasts until it is closed. A follower only keeps its log, from which it
/// continues the backup if it becomes the leader.
pub fn back_up_continuously(sources: &Sources, options: &ContinuousOptions) {
    if let Err(error) = sources.engine.keep_history() {
        tracing::warn!(%error, "the log cannot be kept for the continuous backup");
    }
    if let Some(backups) = &sources.backups {
        backups.continuous.get_or_init(|| ContinuousBackup::start(backups, options.clone()));
    }
}

impl ContinuousStatus {
    /// Whether more would be lost with the server than its interval allows.
    pub fn is_behind(&self) -> bool {
        self.lag_ms > self.interval_ms + DELAY_MS_MAX
    }

    pub(crate) fn issue(&self) -> Option<Issue> {
        let Self { destination, lag_ms, .. } = self;
        let Some(description) = self.describe_lag().or_else(|| self.describe_rivals()) else {
            return self.issue_of_loss();
        };
        let info = vec![
            ("destination", Datum::from(destination.as_str())),
            ("lag_seconds", Datum::Number((lag_ms / 1000) as f64)),
            ("reason", self.error.as_deref().map_or(Datum::Null, Datum::from)),
        ];
        Some(Issue { kind: "continuous_backup_behind", is_critical: false, description, info })
    }

    fn issue_of_loss(&self) -> Option<Issue> {
        if self.lost_at?.elapsed() > LOSS_REPORTED_FOR {
            return None;
        }
        let info = vec![("destination", Datum::from(self.destination.as_str()))];
        Some(Issue { kind: "backup_files_lost", is_critical: false, description: self.describe_loss(), info })
    }

    fn describe_loss(&self) -> String {
        format!(
            "Files of the continuous backup in {} were removed or damaged. It begins again with a full backup, but earlier moments may be lost. `photondb backup verify` shows what can be restored.",
            self.destination
        )
    }

    fn describe_lag(&self) -> Option<String> {
        let cause = match (&self.error, self.coverage) {
            (Some(error), _) => format!("The last attempt failed: {}.", error.trim_end_matches('.')),
            (None, _) if !self.is_behind() => return None,
            (None, None) => "It waits for a full backup, or for the destination to answer.".to_owned(),
            (None, Some(_)) => "It waits for the destination, or for a new full backup.".to_owned(),
        };
        Some(format!(
            "The continuous backup to {} is {} seconds behind. {cause} Writes go on, and the backup catches up by itself when the cause is gone.",
            self.destination,
            self.lag_ms / 1000
        ))
    }

    fn describe_rivals(&self) -> Option<String> {
        let rival = self.rivals.first()?;
        let own = self.timeline?;
        Some(format!(
            "Another server, such as a restored copy, has also sent its continuous backup to {}. Restoring this one needs \
             `--timeline {own}`. Give one of them another destination, and move its files away: those of the other server \
             are `*-{rival}.backup`.",
            self.destination
        ))
    }
}

impl ContinuousBackup {
    fn start(backups: &Backups, options: ContinuousOptions) -> Self {
        let destination = options.store.address().to_owned();
        let store = Arc::clone(&options.store) as _;
        let status = ContinuousStatus {
            destination,
            timeline: None,
            coverage: None,
            lag_ms: 0,
            interval_ms: options.interval_ms,
            error: None,
            rivals: BTreeSet::new(),
            lost_at: None,
        };
        let shared = Arc::new(Shared {
            status: Mutex::new(status),
            reported: Condvar::new(),
            is_stopping: AtomicBool::new(false),
        });
        let (sender, events) = mpsc::channel();
        let worker = Worker {
            engine: Arc::clone(&backups.engine),
            clock: Arc::clone(&backups.clock),
            options,
            shared: Arc::clone(&shared),
            sender: sender.clone(),
            events,
        };
        let (running, ended) = mpsc::channel();
        let spawned = thread::Builder::new().name("log-shipper".to_owned()).spawn(move || {
            worker.run();
            drop((worker, running));
        });
        if let Err(error) = spawned {
            shared.report_error(Some(format!("cannot start a thread: {error}")));
        }
        Self { shared, store, started_ms: backups.now_ms(), events: sender, ended: Mutex::new(Some(ended)) }
    }

    pub(super) fn status(&self, engine: &dyn Engine, now_ms: u64) -> ContinuousStatus {
        let status = self.shared.status.lock().clone();
        let is_newest = |position| match engine.external_trees() {
            Some(partitions) => partitions.is_unchanged_since(engine, position),
            None => position == engine.applied(),
        };
        let lag_ms = match status.coverage {
            Some(coverage) if is_newest(coverage.local_position) => 0,
            Some(coverage) => now_ms.saturating_sub(coverage.checked_ms),
            None => now_ms.saturating_sub(self.started_ms),
        };
        ContinuousStatus { lag_ms, ..status }
    }

    pub(super) fn flush(&self, position: LogPosition) -> Result<Timeline, String> {
        let deadline = Instant::now() + FLUSH_TIMEOUT;
        let mut status = self.shared.status.lock();
        drop(self.events.send(Event::Flush));
        loop {
            if let (Some(timeline), Some(coverage)) = (status.timeline, status.coverage)
                && coverage.local_position >= position
            {
                drop(status);
                self.check_files(timeline, coverage.position).map_err(|error| error.to_string())?;
                return Ok(timeline);
            }
            if self.shared.reported.wait_until(&mut status, deadline).timed_out() {
                let reason =
                    status.error.as_deref().unwrap_or("it waits for its destination, or for a full backup");
                return Err(reason.trim_end_matches('.').to_owned());
            }
        }
    }

    /// Sends the writes before a time without waiting for the next interval, and waits briefly until they have arrived.
    pub(super) fn send_before(&self, time_ms: u64, patience: Duration) {
        let deadline = Instant::now() + patience;
        let mut status = self.shared.status.lock();
        drop(self.events.send(Event::Flush));
        while status.coverage.is_some_and(|coverage| coverage.checked_ms < time_ms) {
            if self.shared.reported.wait_until(&mut status, deadline).timed_out() {
                return;
            }
        }
    }

    /// Fails unless the destination has the files for a position. The shipper only looks for lost ones every minute.
    fn check_files(&self, timeline: Timeline, position: u64) -> Result<(), BackupError> {
        let moment = Moment::Position(position);
        BackupSet::open_remote_for(&self.store, moment, Some(timeline))?.plan(moment).map(drop)
    }

    /// Sends the last writes. A store that does not answer cannot keep the server from stopping.
    pub(super) fn stop(&self) {
        // A second caller waits, too, so that the process does not end during the last upload.
        let mut stopping = self.ended.lock();
        let Some(ended) = stopping.take() else { return };

        self.shared.is_stopping.store(true, Ordering::Relaxed);
        drop(self.events.send(Event::Stop));
        if ended.recv_timeout(STOP_TIMEOUT) == Err(mpsc::RecvTimeoutError::Timeout) {
            warn_of_missing_writes();
        }
    }
}

impl Shared {
    /// Logs only changes, because a failure repeats every second.
    fn report_error(&self, error: Option<String>) {
        let before = std::mem::replace(&mut self.status.lock().error, error.clone());
        match (before, error) {
            (Some(_), None) => tracing::info!("The continuous backup works again."),
            (None, Some(error)) => {
                tracing::error!(%error, "The continuous backup has failed, and is retried.")
            }
            _ => {}
        }
    }

    fn report(&self, shipper: &LogShipper) {
        let mut status = self.status.lock();
        if status.timeline.replace(shipper.timeline()) != Some(shipper.timeline()) {
            let timeline = shipper.timeline();
            tracing::info!("The continuous backup to {} has the timeline {timeline}.", status.destination);
        }
        if status.coverage.is_some() && shipper.coverage().is_none() {
            tracing::error!("{}", status.describe_loss());
            status.lost_at = Some(Instant::now());
        }
        status.coverage = shipper.coverage();
        status.rivals.clone_from(shipper.rivals());
        drop(status);
        self.reported.notify_all();
        self.report_error(shipper.error().map(str::to_owned));
    }
}

impl Worker {
    fn run(&self) {
        loop {
            match crate::guarded(|| self.ship_until_stopped()) {
                Ok(Ok(())) => return,
                Ok(Err(error)) => self.shared.report_error(Some(error.to_string())),
                Err(crash) => self.shared.report_error(Some(crash.message)),
            }
            if self.shared.is_stopping.load(Ordering::Relaxed)
                || matches!(self.events.recv_timeout(OPEN_PAUSE), Ok(Event::Stop))
            {
                return warn_of_missing_writes();
            }
        }
    }

    fn ship_until_stopped(&self) -> Result<(), BackupError> {
        check_has_all_rows(self.engine.as_ref())?;
        let origin = origin(self.engine.as_ref())?;
        let database = origin.database;
        let mut shipper = LogShipper::open(
            Arc::clone(&self.engine),
            Arc::clone(&self.clock),
            self.options.clone(),
            origin,
        )?;
        let mut has_job = false;
        let mut next_increment = Instant::now();
        loop {
            if Instant::now() >= next_increment {
                next_increment = Instant::now() + Duration::from_millis(self.options.interval_ms);
                shipper.ship();
            }
            if !has_job && let Some(job) = shipper.next_job() {
                self.start_job(job)?;
                has_job = true;
            }

            // An idle server adds no files, so a restore would take it for lost, and silently choose its rival.
            let has_new_rival = !shipper.rivals().is_subset(&self.shared.status.lock().rivals);
            if has_new_rival && store_id(self.engine.as_ref(), database).is_ok() {
                shipper.ship();
            }

            self.shared.report(&shipper);
            let pause = next_increment.saturating_duration_since(Instant::now()).min(JOB_PERIOD);
            match self.events.recv_timeout(pause) {
                Ok(Event::Finished(result)) => {
                    let result = result.map_err(BackupError::Source)?;
                    // A job that was cancelled has not failed.
                    if !self.shared.is_stopping.load(Ordering::Relaxed) {
                        shipper.finish(result);
                        has_job = false;
                    }
                }
                Ok(Event::Flush) => next_increment = Instant::now(),
                Ok(Event::Stop) => break,
                Err(_) => {}
            }
        }

        // Their groups can no longer be reached, and other servers may still be writing to them.
        let has_partitions = self.engine.external_trees().is_some_and(|trees| trees.exist());
        if has_partitions || !shipper.ship_last() {
            warn_of_missing_writes();
        }
        self.shared.report(&shipper);
        Ok(())
    }

    fn start_job(&self, job: Job) -> Result<(), BackupError> {
        let shared = Arc::clone(&self.shared);
        let sender = self.sender.clone();
        let run = move || {
            let result = crate::guarded(|| job.run(&|| shared.is_stopping.load(Ordering::Relaxed)));
            drop(sender.send(Event::Finished(result.map_err(|crash| crash.message))));
        };
        let spawned = thread::Builder::new().name("backup-job".to_owned()).spawn(run);
        spawned.map(drop).map_err(|error| BackupError::Source(format!("cannot start a thread: {error}")))
    }
}

/// Reads the ids of a database. Gives it one when it is backed up for the first time.
fn origin(engine: &dyn Engine) -> Result<Origin, StorageError> {
    let snapshot = engine.snapshot();
    let cluster = snapshot.get(IDS, CLUSTER_ID)?.unwrap_or_default().to_vec();
    if let Some(id) = snapshot.get(IDS, DATABASE_ID)?.and_then(|id| id.first_chunk().copied()) {
        return Ok(Origin { database: u32::from_be_bytes(id), cluster });
    }
    let database = SystemRandom::default().next_u64() as u32;
    store_id(engine, database)?;
    Ok(Origin { database, cluster })
}

fn store_id(engine: &dyn Engine, database: u32) -> Result<(), StorageError> {
    let mut batch = Batch::new();
    batch.put(IDS, DATABASE_ID, database.to_be_bytes());
    engine.wait_durable(engine.commit(batch)?)
}

fn warn_of_missing_writes() {
    tracing::warn!("the continuous backup may lack the last writes until a server continues it");
}
