//! A channel: the events of a feed, shared by all readers that opened the same feed.
//!
//! Writers append changes to its *inbox*. Each is [evaluated](evaluation) once, and moves to the *outbox* only if it
//! results in rows. A reader has a position there, so only rows count against its queue size, and a slow reader affects
//! no others. An event is removed when all readers have passed it.

mod evaluation;
mod state;

use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, MutexGuard};
use photondb_base::{Cancel, Clock, LogPositions};
use photondb_datum::Datum;
use photondb_plan::feed::{Squash, Wake};
use photondb_reql::ReqlError;
use photondb_table::{Budget, CloseReason, Seen};

use self::state::State;
use crate::event::{Event, Rows};
use crate::expression::{Audience, Expression};
use crate::gauge::Gauge;
use crate::limits::{RECENT_BYTES_MAX, RECENT_EVENTS_MAX};
use crate::queue::Waiting;
use crate::readers::{Place, ReaderId};
use crate::routes::Wakes;

/// Number of waiting readers from which it pays to wake them only once for a write.
const CROWD_READERS_MIN: usize = 4;

/// The events of a feed, shared by all its readers.
pub(crate) struct Channel {
    pub(crate) expression: Expression,
    squash: Squash,
    state: Mutex<State>,
    /// Keeps several threads from evaluating the same change. Writers never take it.
    evaluating: Mutex<()>,
    /// Takes events from a long outbox, on a background thread.
    consumer: OnceLock<Wake>,
}

/// The changes that a reader takes from its channel at once.
#[derive(Default)]
pub(crate) struct PendingChanges {
    /// Number of earlier changes that were dropped because the reader was too slow.
    pub(crate) skipped: u64,
    /// Oldest first. None is spilled.
    pub(crate) waiting: Vec<Waiting>,
    /// Their size in bytes.
    pub(crate) bytes: usize,
    /// Whether the reader has to ask again, even if it has got nothing. It will not be woken for the rest.
    pub(crate) has_more: bool,
    /// Set if nothing follows after `waiting`.
    pub(crate) closed: Option<CloseReason>,
}

impl Channel {
    pub(crate) fn new(expression: Expression, squash: Squash) -> Arc<Self> {
        Arc::new(Self {
            expression,
            squash,
            state: Mutex::default(),
            evaluating: Mutex::default(),
            consumer: OnceLock::new(),
        })
    }

    fn clock(&self) -> &dyn Clock {
        self.expression.context.clock.as_ref()
    }

    pub(crate) fn gauge(&self) -> &Arc<Gauge> {
        &self.expression.context.gauge
    }

    /// Adds a reader, which receives all later events. At most `rows_max` changes are kept for it.
    pub(crate) fn join(&self, rows_max: usize) -> ReaderId {
        let mut state = self.state.lock();
        let place = Place::new(state.inbox.end(), state.outbox.end(), rows_max);
        state.readers.add(place)
    }

    /// Removes a reader. Returns the number of remaining readers, and one of them to wake.
    pub(crate) fn leave(&self, id: ReaderId) -> (usize, Option<Wake>) {
        let state = &mut *self.state.lock();
        if let Some(place) = state.readers.remove(id) {
            state.outbox.pass(place.next, state.outbox.end());
        }
        if state.readers.len() == 0 {
            state.clear_inbox();
            state.costly_rule.iter().for_each(Cancel::cancel);
        }

        // If the reader was to evaluate an event for the others, another one has to do it.
        let wake = if state.readers.end_call(id) { state.readers.call_one() } else { None };
        (state.readers.len(), wake)
    }

    /// Skips changes up to some log positions, because the reader's initial values include them.
    pub(crate) fn start_after(&self, id: ReaderId, positions: LogPositions) {
        if let Some(place) = self.state.lock().readers.get_mut(id) {
            place.after = Some(positions);
        }
    }

    /// Sets the callback that wakes a reader.
    pub(crate) fn on_ready(&self, id: ReaderId, wake: Wake) {
        if let Some(place) = self.state.lock().readers.get_mut(id) {
            place.wake = Some(wake);
        }
    }

    /// Sets the callback that takes events when many are waiting. It may block.
    pub(crate) fn on_backlog(&self, consumer: Wake) {
        self.consumer.get_or_init(|| consumer);
    }

    /// Adds an event to the inbox. Writers call this in the order of the log. Adds the readers to wake to `wakes`.
    pub(crate) fn send(self: &Arc<Self>, event: Event, wakes: &mut Wakes) {
        let holds_back = matches!(self.squash, Squash::Seconds(_));
        let mut state = self.state.lock();
        if holds_back && state.inbox.is_empty() {
            state.oldest_arrival_us = self.clock().monotonic_us();
        }

        state.inbox.push(event, 1);
        if state.inbox.enforce_limits(&self.expression).is_err() {
            let lost = state.clear_inbox();
            state.inbox.push(Event::Lost(lost), 1);
        }
        if state.inbox.is_long() {
            self.schedule(&mut state);
        }

        if holds_back {
            // Each reader learns when to return.
            wakes.extend(state.readers.call_all());
            state.call_full(wakes);
        } else {
            wakes.extend(state.readers.call_one());
        }
    }

    /// Adds finished rows, or the error that ends the channel.
    pub(crate) fn send_rows(self: &Arc<Self>, rows: Result<Vec<Datum>, ReqlError>) {
        self.send_finished(match rows {
            Ok(rows) => Event::Rows(Arc::new(Rows::new(rows, self.gauge()))),
            Err(error) => Event::Failed(Arc::new(error)),
        });
    }

    /// Adds an event that needs no evaluation, after those that do.
    pub(crate) fn send_finished(self: &Arc<Self>, event: Event) {
        let mut state = self.state.lock();
        if state.inbox.is_empty() {
            let arrival = state.inbox.end();
            state.publish(event, arrival, self);
            let wakes = state.readers.call_all();
            drop(state);
            self.wake_when_durable(wakes);
        } else {
            drop(state);
            let mut wakes = Wakes::new();
            self.send(event, &mut wakes);
            wake_all(wakes);
        }
    }

    /// Wakes a single reader to determine whether there are rows, preferably one that waits for
    /// them.
    pub(crate) fn call(&self) {
        let wake = self.state.lock().readers.call_any();
        wake_all(wake);
    }

    /// Wakes a single reader that waits for rows, if there is one.
    pub(crate) fn call_waiting(&self) {
        let wake = self.state.lock().readers.call_one();
        wake_all(wake);
    }

    /// Wakes another waiting reader instead of one that was woken but cannot read now.
    pub(crate) fn pass_call(&self, id: ReaderId) {
        let was_called = self.state.lock().readers.end_call(id);
        if was_called {
            self.call_waiting();
        }
    }

    /// Wakes all waiting readers.
    pub(crate) fn wake_waiting(&self) {
        let wakes = self.state.lock().readers.call_all();
        self.wake_when_durable(wakes);
    }

    /// Wakes readers, after the hard writes of the table if they are many. Each would hold its rows back until then, and
    /// be woken a second time.
    fn wake_when_durable(&self, wakes: Vec<Wake>) {
        let Expression { context, table, .. } = &self.expression;
        let has_crowd = wakes.len() >= CROWD_READERS_MIN;
        // A reader meets the error itself.
        let pending = if has_crowd { Seen::collect(|| context.note_changes([*table])).1 } else { None };
        match pending {
            Some(seen) => seen.when_durable(Box::new(move |_| wake_all(wakes))),
            None => wake_all(wakes),
        }
    }

    /// Ends the channel.
    pub(crate) fn close(&self, why: CloseReason) {
        if let Audience::Watcher(watcher) = &self.expression.audience {
            return wake_all(watcher.closed());
        }
        let mut state = self.state.lock();
        state.closed.get_or_insert(why);
        drop(state.readers.call_all());
        let wakes: Vec<Wake> = state.readers.iter_mut().filter_map(|place| place.wake.clone()).collect();
        drop(state);
        wake_all(wakes);
    }

    /// Whether the next changes of a reader may have to be read from disk, or be searched among many others.
    pub(crate) fn is_far_behind(&self, id: ReaderId) -> bool {
        let state = &mut *self.state.lock();
        let Some(place) = state.readers.get_mut(id) else { return false };
        let has_long_queue =
            place.queue.as_ref().is_some_and(|queue| queue.bytes() > RECENT_BYTES_MAX as u64);
        has_long_queue || state.inbox.is_long() || state.outbox.is_spilled(place.next)
    }

    /// Takes changes within a budget. A reader that gets none is woken when there may be some, unless changes are held
    /// back for a known time.
    pub(crate) fn take(self: &Arc<Self>, id: ReaderId, budget: Budget) -> PendingChanges {
        let mut state = self.state.lock();
        state.readers.stop_waiting(id);
        let wanted = state.events_wanted(id, budget.rows_max, self);
        if wanted > 0 {
            MutexGuard::unlocked(&mut state, || self.evaluate_round(wanted));
        }

        let wake = state.hand_over(id);
        let mut pending = state.take(id, budget, self.clock());
        let after = state.readers.get_mut(id).and_then(|place| place.after.clone()).unwrap_or_default();
        drop(state);
        wake_all(wake);

        pending.waiting.iter_mut().for_each(|waiting| waiting.load(self.gauge()));

        // Some may have been evaluated before the positions of the reader's snapshot were known.
        let taken = pending.waiting.len();
        pending.waiting.retain(|waiting| !waiting.last.is_included(&after));
        pending.has_more |= pending.waiting.len() < taken;
        pending
    }

    /// Time in microseconds until held-back changes of a reader can be read.
    pub(crate) fn due_in_us(&self, id: ReaderId) -> Option<u64> {
        if !matches!(self.squash, Squash::Seconds(_)) {
            return None;
        }
        let due_us = self.state.lock().readers.get_mut(id)?.queue.as_ref()?.due_us()?;
        Some(due_us.saturating_sub(self.clock().monotonic_us()))
    }

    /// Evaluates the events for which a reader was woken, without taking them.
    pub(crate) fn prepare(self: &Arc<Self>, id: ReaderId) {
        if !self.state.lock().readers.is_called(id) {
            return;
        }

        self.evaluate_round(RECENT_EVENTS_MAX);
        let wake = self.state.lock().hand_over(id);
        wake_all(wake);
    }
}

impl PendingChanges {
    pub(crate) fn is_empty(&self) -> bool {
        self.skipped == 0 && self.waiting.is_empty() && self.closed.is_none()
    }

    /// Number of changes that are missing before or among these. Fails if a rule could not be evaluated for one.
    pub(crate) fn lost(&self) -> Result<u64, ReqlError> {
        self.waiting.iter().try_fold(self.skipped, |lost, waiting| match &waiting.last {
            Event::Lost(count) => Ok(lost + count),
            Event::Failed(error) => Err(ReqlError::clone(error)),
            Event::Change(_) | Event::Rows(_) | Event::Spilled(_) => Ok(lost),
        })
    }
}

/// Must be called without holding a lock, because a callback may do anything.
fn wake_all(wakes: impl IntoIterator<Item = Wake>) {
    for wake in wakes {
        wake();
    }
}
