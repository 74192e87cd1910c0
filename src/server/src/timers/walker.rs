//! Walks the times of one table.
//!
//! Rows that become due are called in batches, the earliest first. One that fails or is slow leaves its batch, and is called
//! by itself beside the others, so it holds up none of them.

use std::ops::{Bound, Range};
use std::sync::{Arc, Weak};
use std::time::Duration;

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::{Budget, Change, CloseReason, ShardStream, Subscriber, Subscription, TableError};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::alarm::Alarm;
use super::calls::{Calls, Committed, Failed};
use super::job::{Job, Times};
use super::statement::{CALL_TIMEOUT, Timing, timeout_error, within};
use super::{OUTAGE_PAUSE, Progress, REVIEW_PERIOD, failed, schedules};
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::own_rows;

/// Maximum number of rows in one transaction.
const BATCH_ROWS_MAX: usize = 256;
/// A batch that takes longer is rolled back, and its running row counts as slow.
const BATCH_TIMEOUT: Duration = Duration::from_secs(1);
/// Each slow row halves that for the next ones, down to this.
const BATCH_TIMEOUT_MIN: Duration = Duration::from_millis(125);
/// Maximum number of rows that are called by themselves at the same time.
const SINGLE_CALLS_MAX: usize = 4;

pub(super) struct Walker {
    context: Arc<Context>,
    database: Arc<OpenDatabase>,
    job: Job,
    alarm: Arc<Alarm>,
    progress: Arc<Progress>,
    /// Signals an earlier end of a pause in the failures.
    has_failures: Notify,
}

/// The due rows that are not read yet. `None` at their end.
type Rest = Option<Box<dyn ShardStream>>;

/// How a transaction has ended.
enum Outcome {
    Committed(Committed),
    Failed(Failed),
    /// With the position of the key that it had reached.
    TimedOut(Option<usize>),
}

impl Walker {
    pub(super) fn new(
        context: Arc<Context>,
        database: Arc<OpenDatabase>,
        job: Job,
        progress: Arc<Progress>,
    ) -> Arc<Self> {
        Arc::new(Self { context, database, job, alarm: Alarm::new(), progress, has_failures: Notify::new() })
    }

    /// Works until it is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        tokio::join!(self.walk(), self.retry());
    }

    async fn walk(self: &Arc<Self>) {
        loop {
            if let Err(error) = self.follow().await {
                tracing::debug!(detail = error.message, "timers wait for their table");
                *self.progress.outage.lock() = Some(error.message);
            }
            sleep(OUTAGE_PAUSE).await;
        }
    }

    /// Calls the rows as they become due, until the changes of their table no longer arrive.
    async fn follow(self: &Arc<Self>) -> Result<(), ReqlError> {
        let rows = self.on_worker(Self::table_of_rows).await?;
        let _subscription = self.on_worker(move |walker| walker.subscribe(rows).map_err(failed)).await?;

        // The subscription has begun, so this reading misses nothing that it does not report.
        self.alarm.ring();
        let mut reviewed_at = Instant::now();
        while !self.alarm.was_cut_off() {
            if reviewed_at.elapsed() >= REVIEW_PERIOD {
                reviewed_at = Instant::now();
                if self.on_worker(Self::table_of_rows).await? != rows {
                    break;
                }
                self.alarm.ring();
            }

            let now = self.database.clock.now_seconds();
            match self.alarm.take(now) {
                Some(start) => self.call_due(rows, start, now).await?,
                None => self.alarm.wait(now).await,
            }
        }
        Ok(())
    }

    fn table_of_rows(self: &Arc<Self>) -> Result<TableId, ReqlError> {
        match self.job.times {
            Times::Rows { .. } => Ok(self.job.table),
            Times::Schedule { .. } => schedules::prepare(&self.database, &self.job),
        }
    }

    fn subscribe(self: &Arc<Self>, rows: TableId) -> Result<Subscription, TableError> {
        let subscriber = Arc::new(Changes(Arc::downgrade(self)));
        let mut subscription = self.database.sources.shards.subscribe(rows, subscriber)?;
        // It would keep the space of deleted rows.
        subscription.take_snapshot();
        Ok(subscription)
    }

    /// Calls the rows with times from `start` to `now`, and sets the alarm for the next one.
    async fn call_due(self: &Arc<Self>, rows: TableId, start: f64, now: f64) -> Result<(), ReqlError> {
        let start = if start.is_finite() { Bound::Included(start) } else { Bound::Unbounded };
        let due = self.job.read(rows, start, Bound::Included(now));
        let first =
            move |walker: &Arc<Self>| walker.next_keys(walker.database.sources.shards.read(due)?, now);
        let (mut keys, mut rest) = self.on_worker(move |walker| first(walker).map_err(failed)).await?;
        *self.progress.outage.lock() = None;
        loop {
            self.call_in_batches(rows, keys.into()).await;
            let Some(stream) = rest else { break };
            (keys, rest) =
                self.on_worker(move |walker| walker.next_keys(stream, now).map_err(failed)).await?;
        }

        let later = self.job.read(rows, Bound::Excluded(now), Bound::Unbounded);
        let read =
            move |walker: &Arc<Self>| own_rows::first(walker.database.sources.shards.as_ref(), later, 1);
        let next = self.on_worker(move |walker| read(walker).map_err(failed)).await?;
        let next = next.first().and_then(|row| self.job.time_of(row)).filter(|time| *time > now);
        *self.progress.next_time.lock() = next;
        self.alarm.lower_to(next.unwrap_or(f64::INFINITY));
        Ok(())
    }

    /// The keys of some due rows that are not among the failures.
    fn next_keys(
        &self,
        mut stream: Box<dyn ShardStream>,
        now: f64,
    ) -> Result<(Vec<Datum>, Rest), TableError> {
        let mut rows = Vec::new();
        let has_more =
            stream.next_batch(Budget { rows_max: BATCH_ROWS_MAX, ..Budget::default() }, &mut rows)?;
        rows.retain(|row| self.job.time_of(row).is_some_and(|time| time <= now));

        let failures = self.progress.failures.lock();
        let keys = rows.iter().filter_map(|row| row.get(&self.job.primary_key));
        Ok((keys.filter(|key| !failures.contains(key)).collect(), has_more.then_some(stream)))
    }

    async fn call_in_batches(self: &Arc<Self>, rows: TableId, keys: Arc<[Datum]>) {
        // A schedule has no other row that could wait.
        let mut limit =
            if matches!(self.job.times, Times::Rows { .. }) { BATCH_TIMEOUT } else { CALL_TIMEOUT };

        // The last range comes first.
        let mut waiting = Vec::new();
        waiting.push(0..keys.len());
        while let Some(range @ Range { start, end }) = waiting.pop() {
            if range.is_empty() {
                continue;
            }

            let (position, error) = match self.call(rows, Arc::clone(&keys), range, limit).await {
                Outcome::Committed(committed) => {
                    waiting.push(start + committed.keys..end);
                    continue;
                }
                Outcome::Failed(Failed { position, error }) => (position, error.map(|error| error.message)),
                Outcome::TimedOut(position) if limit == CALL_TIMEOUT => (position, Some(timeout_error())),
                Outcome::TimedOut(position) => {
                    limit = (limit / 2).max(BATCH_TIMEOUT_MIN);
                    (position, None)
                }
            };
            let culprit = match position {
                Some(position) => start + position,
                None if end - start == 1 => start,
                // A constraint may have refused the commit. The halves show which row it was.
                None => {
                    waiting.extend([start.midpoint(end)..end, start..start.midpoint(end)]);
                    continue;
                }
            };
            self.note_failure(&keys[culprit], error.as_deref());
            waiting.extend([culprit + 1..end, start..culprit]);
        }
    }

    /// Calls the failures when their pauses end.
    async fn retry(self: &Arc<Self>) {
        let mut running = JoinSet::new();
        loop {
            let next =
                if running.len() < SINGLE_CALLS_MAX { self.progress.failures.lock().next() } else { None };
            let pause_end = next.as_ref().map_or_else(Instant::now, |(end, _)| *end);
            tokio::select! {
                () = sleep_until(pause_end), if next.is_some() => {
                    let Some((_, key)) = next else { continue };
                    self.progress.failures.lock().start(&key);
                    running.spawn(Arc::clone(self).call_alone(key));
                }
                Some(_) = running.join_next() => {}
                () = self.has_failures.notified() => {}
            }
        }
    }

    async fn call_alone(self: Arc<Self>, key: Datum) {
        let outcome = match self.on_worker(Self::table_of_rows).await {
            Ok(rows) => self.call(rows, Arc::new([key.clone()]), 0..1, CALL_TIMEOUT).await,
            Err(error) => Outcome::Failed(error.into()),
        };
        match outcome {
            Outcome::Committed(_) => {
                self.progress.failures.lock().remove(&key);
                // The batches have skipped this row so far, and it may be due again.
                self.alarm.ring();
            }
            Outcome::Failed(failed) => {
                self.note_failure(&key, failed.error.as_ref().map(|error| error.message.as_str()))
            }
            Outcome::TimedOut(_) => self.note_failure(&key, Some(&timeout_error())),
        }
    }

    /// Runs one transaction. It is cancelled after `limit`, or when this is dropped.
    async fn call(
        self: &Arc<Self>,
        rows: TableId,
        keys: Arc<[Datum]>,
        range: Range<usize>,
        limit: Duration,
    ) -> Outcome {
        let walker = Arc::clone(self);
        let (result, timing) = within(&self.context, limit, move |cancel| {
            Calls { database: &walker.database, job: &walker.job, rows, keys: &keys[range] }.run(cancel)
        })
        .await;

        match result.unwrap_or_else(|error| Err(error.into())) {
            Ok(committed) => {
                self.context.process.timers.runs.add(committed.runs as usize);
                Outcome::Committed(committed)
            }
            Err(failed) if timing == Timing::Cancelled => Outcome::TimedOut(failed.position),
            Err(failed) => Outcome::Failed(failed),
        }
    }

    fn note_failure(&self, key: &Datum, error: Option<&str>) {
        if let Some(detail) = error {
            tracing::debug!(table = %self.job.table, detail, "a timer will be tried again");
            self.context.process.timers.failures.add(1);
        }
        self.progress.failures.lock().note(key, error);
        self.has_failures.notify_one();
    }

    async fn on_worker<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> Result<T, ReqlError> + Send + 'static,
    ) -> Result<T, ReqlError> {
        let walker = Arc::clone(self);
        self.context.workers.run(move || work(&walker)).await?
    }
}

/// Passes the changes of a table to its walker.
struct Changes(Weak<Walker>);

impl Subscriber for Changes {
    fn change(&self, change: &Arc<Change>) {
        let Some(walker) = self.0.upgrade() else { return };
        let job = &walker.job;
        let Some(row) = change.new.as_ref().or(change.old.as_ref()) else { return };
        let key = row.get(&job.primary_key).unwrap_or(Datum::Null);
        if matches!(job.times, Times::Schedule { .. }) && key != schedules::key_of(job.table) {
            return;
        }

        if let Some(time) = change.new.as_ref().and_then(|row| job.time_of(row)) {
            walker.alarm.lower_to(time);
            let mut next = walker.progress.next_time.lock();
            *next = Some(next.map_or(time, |next| next.min(time)));
        }
        if walker.progress.failures.lock().hasten(&key) {
            walker.has_failures.notify_one();
        }
    }

    fn closed(&self, _why: CloseReason) {
        if let Some(walker) = self.0.upgrade() {
            walker.alarm.cut_off();
        }
    }
}
