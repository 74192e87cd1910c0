//! The readers of a channel and their positions.

use std::sync::Arc;

use photondb_base::{Clock, LogPositions};
use photondb_plan::feed::Wake;
use photondb_reql::ReqlError;
use photondb_table::Budget;

use crate::backlog::Backlog;
use crate::channel::PendingChanges;
use crate::event::Event;
use crate::expression::Expression;
use crate::queue::{SquashQueue, Waiting};

/// Identifies a reader of a channel. Numbers are reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReaderId(u32);

/// The position of a reader.
pub(crate) struct Place {
    /// Number of its next event in the outbox.
    pub(crate) next: u64,
    /// The size of the events from there on, in bytes.
    pub(crate) lag_bytes: u64,
    /// Number of the first event in the inbox that has arrived after it has joined.
    pub(crate) first_arrival: u64,
    /// Changes up to these log positions are skipped. `None` until they are known.
    pub(crate) after: Option<LogPositions>,
    /// Maximum number of changes that are kept for it.
    pub(crate) rows_max: usize,
    /// Number of changes that were dropped before its next one.
    pub(crate) skipped: u64,
    /// The error that ends its feed. It is also among its events, unless those were dropped.
    pub(crate) failure: Option<Arc<ReqlError>>,
    /// With `squash`, its events are here instead of in the outbox. Never empty.
    pub(crate) queue: Option<Box<SquashQueue>>,
    pub(crate) wake: Option<Wake>,
    /// Its index in the list of waiting readers.
    waiting_at: Option<usize>,
    /// Whether it has requested changes and received none.
    pub(crate) waits: bool,
    /// Number of the arrival at which too many changes may be held back for it. See [`SquashQueue::room`].
    pub(crate) full_at: Option<u64>,
}

impl Place {
    pub(crate) fn new(first_arrival: u64, next: u64, rows_max: usize) -> Self {
        Self {
            next,
            lag_bytes: 0,
            first_arrival,
            after: None,
            rows_max: rows_max.max(1),
            skipped: 0,
            failure: None,
            queue: None,
            wake: None,
            waiting_at: None,
            waits: false,
            full_at: None,
        }
    }

    /// Whether the event that has arrived with some number is for this reader.
    pub(crate) fn wants(&self, event: &Event, arrival: u64) -> bool {
        arrival >= self.first_arrival && !self.after.as_ref().is_some_and(|after| event.is_included(after))
    }

    /// Number of events that are ready for it.
    pub(crate) fn lag(&self, outbox: &Backlog) -> usize {
        self.queue.as_ref().map_or((outbox.end() - self.next) as usize, |queue| queue.len())
    }

    /// Whether it has more events than it may. A single one may have any size, or it could never be delivered.
    pub(crate) fn is_over_limit(&self, outbox: &Backlog, expression: &Expression) -> bool {
        let events = self.lag(outbox);
        let bytes = self.queue.as_ref().map_or(self.lag_bytes, |queue| queue.bytes());
        events > self.rows_max || (events > 1 && bytes > expression.queue_bytes_max())
    }

    /// Replaces all its events by their number, as RethinkDB does.
    pub(crate) fn drop_events(&mut self, outbox: &mut Backlog, expression: &Expression) {
        let queued = self.queue.take().map_or(0, |queue| queue.change_count());
        let dropped = queued + outbox.pass(self.next, outbox.end());
        self.next = outbox.end();
        self.lag_bytes = 0;

        self.skipped += dropped;
        expression.count_dropped(dropped);
    }

    /// Takes its oldest events, within the budget.
    pub(crate) fn take(&mut self, outbox: &mut Backlog, budget: Budget, pending: &mut PendingChanges) {
        pending.skipped = std::mem::take(&mut self.skipped);
        if pending.skipped > 0 {
            pending.waiting.extend(self.failure.clone().map(Event::Failed).map(Waiting::one));
        }

        let from = self.next;
        while pending.waiting.len() < budget.rows_max
            && pending.bytes <= budget.bytes_max
            && let Some((waiting, bytes)) = self.pop(outbox)
        {
            pending.waiting.push(waiting);
            pending.bytes += bytes;
        }

        outbox.pass(from, self.next);
        self.queue.take_if(|queue| queue.len() == 0);
    }

    fn pop(&mut self, outbox: &Backlog) -> Option<(Waiting, usize)> {
        if let Some(queue) = &mut self.queue {
            return queue.pop();
        }

        let entry = outbox.get(self.next)?;
        self.next += 1;
        self.lag_bytes -= u64::from(entry.bytes);
        Some((Waiting::one(entry.event.clone()), entry.bytes as usize))
    }

    /// Time in microseconds for which the queue is still held back. `None` if it is not.
    pub(crate) fn held_back_us(&self, clock: &dyn Clock) -> Option<u64> {
        let due_us = self.queue.as_ref()?.due_us()?;
        let now_us = clock.monotonic_us();
        (due_us > now_us).then(|| due_us - now_us)
    }
}

/// The readers of a channel.
#[derive(Default)]
pub(crate) struct Readers {
    places: Vec<Option<Place>>,
    free: Vec<u32>,
    /// Readers to wake when the next event results in rows.
    waiting: Vec<ReaderId>,
    /// The reader that was woken to determine whether an event results in rows.
    called: Option<ReaderId>,
}

impl Readers {
    pub(crate) fn len(&self) -> usize {
        self.places.len() - self.free.len()
    }

    pub(crate) fn add(&mut self, place: Place) -> ReaderId {
        if let Some(id) = self.free.pop()
            && let Some(slot) = self.places.get_mut(id as usize)
        {
            *slot = Some(place);
            return ReaderId(id);
        }
        if self.places.is_empty() {
            // Most channels never have more than one reader.
            self.places.reserve_exact(1);
        }
        self.places.push(Some(place));
        // The number of feeds of a table is far below the limit of this type.
        ReaderId(self.places.len() as u32 - 1)
    }

    pub(crate) fn remove(&mut self, id: ReaderId) -> Option<Place> {
        self.stop_waiting(id);
        let place = self.places.get_mut(id.0 as usize)?.take()?;
        self.free.push(id.0);
        Some(place)
    }

    pub(crate) fn get_mut(&mut self, id: ReaderId) -> Option<&mut Place> {
        self.places.get_mut(id.0 as usize)?.as_mut()
    }

    pub(crate) fn is_called(&self, id: ReaderId) -> bool {
        self.called == Some(id)
    }

    /// Notes that a reader will not evaluate events for the others. Returns whether they have relied on it.
    pub(crate) fn end_call(&mut self, id: ReaderId) -> bool {
        self.called.take_if(|called| *called == id).is_some()
    }

    /// Selects a waiting reader to evaluate new events, unless one has been selected.
    pub(crate) fn call_one(&mut self) -> Option<Wake> {
        while self.called.is_none() {
            let id = self.waiting.pop()?;
            if let Some(wake) = self.wake_of(id) {
                self.called = Some(id);
                return Some(wake);
            }
        }
        None
    }

    /// The same, but also selects a reader that is not waiting.
    pub(crate) fn call_any(&mut self) -> Option<Wake> {
        let waiting = self.call_one();
        if self.called.is_some() {
            return waiting;
        }

        let mut places = self.places.iter().enumerate();
        let (id, wake) =
            places.find_map(|(id, place)| Some((ReaderId(id as u32), place.as_ref()?.wake.clone()?)))?;
        self.called = Some(id);
        Some(wake)
    }

    /// The callbacks of all waiting readers.
    pub(crate) fn call_all(&mut self) -> Vec<Wake> {
        let waiting = std::mem::take(&mut self.waiting);
        waiting.into_iter().filter_map(|id| self.wake_of(id)).collect()
    }

    /// The callback of a reader that stops waiting.
    fn wake_of(&mut self, id: ReaderId) -> Option<Wake> {
        let place = self.get_mut(id)?;
        place.waiting_at = None;
        place.wake.clone()
    }

    pub(crate) fn start_waiting(&mut self, id: ReaderId) {
        let at = self.waiting.len();
        if let Some(place) = self.get_mut(id).filter(|place| place.waiting_at.is_none()) {
            place.waiting_at = Some(at);
            self.waiting.push(id);
        }
    }

    pub(crate) fn stop_waiting(&mut self, id: ReaderId) {
        let Some(at) = self.get_mut(id).and_then(|place| place.waiting_at.take()) else { return };
        self.waiting.swap_remove(at);
        if let Some(moved) = self.waiting.get(at).copied()
            && let Some(place) = self.get_mut(moved)
        {
            place.waiting_at = Some(at);
        }
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Place> {
        self.places.iter_mut().flatten()
    }
}
