//! Deliveries: each committed row of a table is sent to a destination, and deleted once that has accepted it.
//!
//! The rows with the same value in the field `order` form a *lane*. Only its first row by primary key is ever sent, so a lane
//! keeps its order, and waits for no other. A request may be sent again, as after an election, but the transaction that
//! deletes it takes its answer exactly once.

mod agenda;
mod destinations;
mod request;
mod route;
mod sending;

use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::{Change, CloseReason, Subscriber, Subscription};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use self::agenda::{Agenda, Lane, Next, Turn};
pub(crate) use self::destinations::DestinationsTable;
use self::request::Request;
pub(super) use self::route::Route;
use self::sending::{Refusal, Sender};
use super::statement::{CALL_TIMEOUT, Timing, timeout_error, within};
use super::{OUTAGE_PAUSE, Progress, REVIEW_PERIOD, failed};
use crate::context::Context;
use crate::database::OpenDatabase;

/// Number of lanes that one step of a scan finds.
const SCAN_LANES_MAX: usize = 256;

/// Delivers the rows of one table.
pub(super) struct Courier {
    context: Arc<Context>,
    database: Arc<OpenDatabase>,
    route: Route,
    sender: Sender,
    agenda: Mutex<Agenda>,
    has_work: Notify,
    /// Whether the changes of the table no longer arrive.
    is_cut_off: AtomicBool,
    progress: Arc<Progress>,
}

impl Courier {
    pub(super) fn new(
        context: Arc<Context>,
        database: Arc<OpenDatabase>,
        route: Route,
        progress: Arc<Progress>,
    ) -> Arc<Self> {
        Arc::new(Self {
            context,
            database,
            route,
            sender: Sender::new(),
            agenda: Mutex::default(),
            has_work: Notify::new(),
            is_cut_off: AtomicBool::new(false),
            progress,
        })
    }

    /// Works until it is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        let mut turns = JoinSet::new();
        let mut subscription = None;
        let mut reviewed_at = Instant::now();
        loop {
            if reviewed_at.elapsed() >= REVIEW_PERIOD {
                reviewed_at = Instant::now();
                self.agenda.lock().want_scan();
            }
            let outage = self.find_lanes(&mut subscription).await.err().map(|error| error.message);
            let has_outage = outage.is_some();
            *self.progress.outage.lock() = outage;

            while turns.try_join_next().is_some() {}
            let now = self.database.clock.now_seconds();
            // During a pause, the running requests end as usual.
            let is_paused = self.route.setting(&self.database).map_or(true, |setting| setting.is_paused);
            let pause = {
                let mut agenda = self.agenda.lock();
                while !is_paused && let Some((lane, turn)) = agenda.start_next(now) {
                    turns.spawn(Arc::clone(&self).take_turn(lane, turn));
                }
                if has_outage || is_paused { OUTAGE_PAUSE } else { agenda.pause(now) }
            };
            drop(timeout(pause, self.has_work.notified()).await);
        }
    }

    /// Follows the changes of the table, and takes a step through its index if the agenda lacks lanes.
    async fn find_lanes(self: &Arc<Self>, subscription: &mut Option<Subscription>) -> Result<(), ReqlError> {
        if self.is_cut_off.swap(false, Ordering::AcqRel) || subscription.is_none() {
            *subscription = None;
            *subscription = Some(self.on_worker(Self::subscribe).await?);
            self.agenda.lock().want_scan();
        }

        let Some(start) = self.agenda.lock().scan_position() else { return Ok(()) };
        let lanes = self.on_worker(move |courier| courier.lanes_from(start)).await?;
        let is_last = lanes.len() < SCAN_LANES_MAX;
        self.agenda.lock().add_scanned(&lanes, is_last);
        Ok(())
    }

    fn subscribe(self: &Arc<Self>) -> Result<Subscription, ReqlError> {
        let subscriber = Arc::new(Changes(Arc::downgrade(self)));
        let mut subscription =
            self.database.sources.shards.subscribe(self.route.table, subscriber).map_err(failed)?;
        // It would keep the space of deleted rows.
        subscription.take_snapshot();
        Ok(subscription)
    }

    /// Reads one row of each lane, however many wait behind it.
    fn lanes_from(&self, mut start: Bound<Lane>) -> Result<Vec<Lane>, ReqlError> {
        let mut lanes = Vec::new();
        while lanes.len() < SCAN_LANES_MAX
            && let Some(row) = self.route.first_row(&self.database, start, Bound::Unbounded)?
        {
            let lane = self.route.lane_of(&row);
            lanes.push(lane);
            start = Bound::Excluded(lane);
        }
        Ok(lanes)
    }

    async fn take_turn(self: Arc<Self>, lane: Lane, turn: Turn) {
        let next = self.serve(lane, turn).await.unwrap_or_else(|error| {
            tracing::debug!(table = %self.route.table, detail = error.message, "a lane of requests cannot be read");
            Next::At(self.database.clock.now_seconds() + OUTAGE_PAUSE.as_secs_f64())
        });
        self.agenda.lock().finish(lane, next);
        self.has_work.notify_one();
    }

    /// Sends the first row of a lane, if that is due.
    async fn serve(self: &Arc<Self>, lane: Lane, turn: Turn) -> Result<Next, ReqlError> {
        // A worker returns what it has read only when that is durable.
        let read = move |courier: &Arc<Self>| {
            courier.route.first_row(&courier.database, Bound::Included(lane), Bound::Included(lane))
        };
        let Some(row) = self.on_worker(read).await? else { return Ok(Next::Nothing) };

        // The row may have been written after a pause.
        let setting = self.route.setting(&self.database)?;
        if setting.is_paused {
            return Ok(Next::Now);
        }
        let request = Arc::new(Request::new(&self.route, setting.name, row));

        let now = self.database.clock.now_seconds();
        let retry_at = request.retry_at().unwrap_or(now);
        if retry_at > now || request.attempts() > 0 && turn == Turn::First {
            self.show_failure(&request.key, request.attempts(), &request.last_error(), retry_at - now);
            return Ok(Next::At(retry_at));
        }

        let outcome = match self.sender.send(&self.context, &self.database, &setting.to, &request).await {
            Ok(answer) => self.complete(&request, answer).await.map_err(Refusal::of_function),
            Err(refusal) => Err(refusal),
        };
        match outcome {
            Ok(()) => {
                self.context.process.timers.deliveries.add(1);
                self.progress.failures.lock().remove(&request.key);
                Ok(Next::Now)
            }
            Err(refusal) => Ok(self.defer(&request, refusal).await),
        }
    }

    async fn complete(self: &Arc<Self>, request: &Arc<Request>, answer: String) -> Result<(), String> {
        let courier = Arc::clone(self);
        let request = Arc::clone(request);
        let work = move |cancel: &_| courier.route.complete(&courier.database, &request, &answer, cancel);
        let (result, timing) = within(&self.context, CALL_TIMEOUT, work).await;
        result
            .flatten()
            .map_err(|error| if timing == Timing::Cancelled { timeout_error() } else { error.message })
    }

    /// Stores a failure in its row.
    async fn defer(self: &Arc<Self>, request: &Arc<Request>, refusal: Refusal) -> Next {
        self.context.process.timers.failed_deliveries.add(1);
        let mut error = refusal.detail.clone().unwrap_or_else(|| refusal.reason.clone());
        let failure = request.failure(refusal, self.database.clock.now_seconds());
        let attempts = failure.attempts;
        let mut retry_at = failure.retry_at;

        let courier = Arc::clone(self);
        let failing = Arc::clone(request);
        let work = move |cancel: &_| courier.route.defer(&courier.database, &failing, &failure, cancel);
        let stored = within(&self.context, CALL_TIMEOUT, work).await.0.flatten();

        let now = self.database.clock.now_seconds();
        if let Err(cause) = &stored {
            // The row cannot count its attempts, so the pause is long at once.
            error = format!("{error} That could not be stored in the row: {}", cause.message);
            retry_at = retry_at.max(now + REVIEW_PERIOD.as_secs_f64());
        }
        self.show_failure(&request.key, attempts + u32::from(stored.is_err()), &error, retry_at - now);
        Next::At(retry_at)
    }

    fn show_failure(&self, key: &Datum, attempts: u32, error: &str, pause_seconds: f64) {
        if attempts > 0 {
            let pause = Duration::from_secs_f64(pause_seconds.clamp(0.0, request::RETRY_AFTER_SECONDS_MAX));
            self.progress.failures.lock().show(key, attempts, error, pause);
        }
    }

    async fn on_worker<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> Result<T, ReqlError> + Send + 'static,
    ) -> Result<T, ReqlError> {
        let courier = Arc::clone(self);
        self.context.workers.run(move || work(&courier)).await?
    }
}

/// Passes the changes of a table to its courier.
struct Changes(Weak<Courier>);

impl Subscriber for Changes {
    fn change(&self, change: &Arc<Change>) {
        let Some(courier) = self.0.upgrade() else { return };
        let route = &courier.route;
        if change.new.is_none()
            && let Some(key) = change.old.as_ref().and_then(|row| row.get(&route.primary_key))
        {
            courier.progress.failures.lock().remove(&key);
        }

        for row in change.old.iter().chain(&change.new) {
            let lane = route.lane_of(row);
            courier.agenda.lock().add(lane);
        }
        courier.has_work.notify_one();
    }

    fn closed(&self, _why: CloseReason) {
        if let Some(courier) = self.0.upgrade() {
            courier.is_cut_off.store(true, Ordering::Release);
            courier.has_work.notify_one();
        }
    }
}
