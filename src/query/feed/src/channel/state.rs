//! The lists and the readers of a channel. Writers need their lock, so nothing here calls a function of a query or a rule.

use std::sync::Arc;

use photondb_base::{Cancel, Clock};
use photondb_plan::feed::{Squash, Wake};
use photondb_table::{Budget, CloseReason};

use super::{Channel, PendingChanges};
use crate::backlog::Backlog;
use crate::event::Event;
use crate::expression::Expression;
use crate::limits::{BACKLOG_MEMORY_BYTES_MIN, RECENT_EVENTS_MAX};
use crate::queue::SquashQueue;
use crate::readers::{ReaderId, Readers};
use crate::routes::Wakes;

#[derive(Default)]
pub(super) struct State {
    /// Events that have not been evaluated. The first one stays here until it has been.
    pub(super) inbox: Backlog,
    /// Evaluated events that a reader has not taken.
    pub(super) outbox: Backlog,
    pub(super) readers: Readers,
    pub(super) closed: Option<CloseReason>,
    /// The number of an event in the inbox whose rules are too costly for readers to evaluate.
    pub(super) postponed: Option<u64>,
    /// Stops their evaluation.
    pub(super) costly_rule: Option<Cancel>,
    /// Whether the channel waits for a background thread.
    pub(super) is_scheduled: bool,
    /// When the inbox last stopped being empty. Only set if changes are held back.
    pub(super) oldest_arrival_us: u64,
    /// The lowest `full_at` of all readers.
    full_at: Option<u64>,
}

impl State {
    pub(super) fn is_postponed(&self) -> bool {
        self.postponed == Some(self.inbox.first())
    }

    /// Whether a reader could evaluate the next event.
    pub(super) fn has_work(&self) -> bool {
        !self.inbox.is_empty() && !self.is_postponed()
    }

    /// Returns the number of the removed changes.
    pub(super) fn clear_inbox(&mut self) -> u64 {
        self.inbox.pass(self.inbox.first(), self.inbox.end())
    }

    /// Whether any reader may want an arrival.
    pub(super) fn has_reader_for(&mut self, arrival: u64) -> bool {
        self.readers.iter_mut().any(|place| place.failure.is_none() && place.first_arrival <= arrival)
    }

    /// How many more events should be ready before a reader takes up to `events_max`.
    pub(super) fn events_wanted(&mut self, id: ReaderId, events_max: usize, channel: &Channel) -> usize {
        if !self.has_work() {
            return 0;
        }
        let Some(place) = self.readers.get_mut(id) else { return 0 };
        let lag = place.lag(&self.outbox);

        // Which changes are combined or dropped should not depend on the size of the reader's batches.
        let may_overflow = lag + self.inbox.len() > place.rows_max || channel.expression.limits.is_some();
        if may_overflow || channel.squash != Squash::Off {
            RECENT_EVENTS_MAX
        } else {
            events_max.saturating_sub(lag)
        }
    }

    /// Ends the evaluation of a reader. Returns another one that continues it, if needed.
    pub(super) fn hand_over(&mut self, id: ReaderId) -> Option<Wake> {
        self.readers.end_call(id);
        if self.has_work() { self.readers.call_one() } else { None }
    }

    /// Makes the result of the event that has arrived with some number ready for the readers.
    pub(super) fn publish(&mut self, event: Event, arrival: u64, channel: &Channel) {
        if let Event::Failed(error) = &event {
            for place in self.readers.iter_mut().filter(|place| place.wants(&event, arrival)) {
                place.failure = Some(Arc::clone(error));
            }
        }
        match channel.squash {
            Squash::Off => self.add_to_outbox(event, arrival, &channel.expression),
            Squash::Ready | Squash::Seconds(_) => self.add_to_queues(event, arrival, channel),
        }
    }

    fn add_to_outbox(&mut self, event: Event, arrival: u64, expression: &Expression) {
        let number = self.outbox.end();
        let mut readers = 0;
        for place in self.readers.iter_mut() {
            // A position can only skip an event if the reader has nothing before it.
            if place.next == number && !place.wants(&event, arrival) {
                place.next += 1;
            } else {
                place.lag_bytes += event.bytes() as u64;
                readers += 1;
            }
        }

        self.outbox.push(event, readers);
        if readers == 0 {
            self.outbox.pass(number, number);
        }
        let has_room = self.outbox.enforce_limits(expression).is_ok();
        let first_recent = self.outbox.first_recent();

        for place in self.readers.iter_mut() {
            let needs_room = !has_room && place.next <= first_recent;
            if needs_room || place.is_over_limit(&self.outbox, expression) {
                place.drop_events(&mut self.outbox, expression);
            }
        }
    }

    fn add_to_queues(&mut self, event: Event, arrival: u64, channel: &Channel) {
        let expression = &channel.expression;
        let context = &expression.context;
        // Slow readers share one stored form.
        let mut stored = None;

        for place in self.readers.iter_mut().filter(|place| place.wants(&event, arrival)) {
            // A waiting reader gets the first change as it is. And one that the initial values turn out to include must
            // not become the start of a later one.
            let is_awaited = std::mem::take(&mut place.waits) && channel.squash == Squash::Ready;
            let may_combine = !is_awaited && place.after.is_some();
            let key = if may_combine { event.change().map(|change| &change.key) } else { None };

            let queue = place.queue.get_or_insert_with(|| Box::new(SquashQueue::new(&context.list_gauge)));
            let kept = if queue.bytes() > BACKLOG_MEMORY_BYTES_MIN as u64 {
                stored.get_or_insert_with(|| event.stored(context, queue.bytes())).clone()
            } else {
                Some(event.clone())
            };
            let has_room = kept.is_some() && expression.check_list_room(queue.len()).is_ok();

            queue.push(kept.unwrap_or(Event::Lost(1)), event.bytes(), key);
            if let Squash::Seconds(seconds) = channel.squash {
                queue.hold_back(self.oldest_arrival_us, seconds, place.rows_max);
            }
            if !has_room || place.is_over_limit(&self.outbox, expression) {
                place.drop_events(&mut self.outbox, expression);
            }
        }
    }

    /// Takes the events that are ready for a reader. One that has everything learns whether the channel has ended. One that
    /// gets nothing begins to wait.
    pub(super) fn take(&mut self, id: ReaderId, budget: Budget, clock: &dyn Clock) -> PendingChanges {
        let mut pending = PendingChanges { has_more: self.has_work(), ..PendingChanges::default() };
        let Some(place) = self.readers.get_mut(id) else { return pending };

        if self.closed.is_none() && place.held_back_us(clock).is_some() {
            let room = place.queue.as_ref().map_or(0, |queue| queue.room(place.rows_max));
            place.full_at = Some(self.inbox.first() + room as u64);
            self.full_at = earlier(self.full_at, place.full_at);
            return pending;
        }

        place.take(&mut self.outbox, budget, &mut pending);
        pending.has_more |= place.lag(&self.outbox) > 0;
        if !pending.has_more && self.inbox.is_empty() {
            pending.closed = self.closed;
        }

        place.waits = pending.is_empty();
        if place.waits {
            self.readers.start_waiting(id);
        }
        pending
    }

    /// Adds the callbacks of readers for which too many changes may be held back.
    pub(super) fn call_full(&mut self, wakes: &mut Wakes) {
        let end = self.inbox.end();
        if self.full_at.is_none_or(|full_at| full_at > end) {
            return;
        }
        self.full_at = None;
        for place in self.readers.iter_mut() {
            if place.full_at.is_some_and(|full_at| full_at <= end) {
                place.full_at = None;
                wakes.extend(place.wake.clone());
            }
            self.full_at = earlier(self.full_at, place.full_at);
        }
    }
}

/// The lower of two numbers, if present.
fn earlier(first: Option<u64>, second: Option<u64>) -> Option<u64> {
    first.into_iter().chain(second).min()
}
