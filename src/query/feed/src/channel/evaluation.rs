//! Moving events from the inbox of a channel to its readers.
//!
//! A reader evaluates changes when it asks for rows, and a background thread does when many are waiting. Readers may run on
//! the threads of the network, so they leave a rule that needs many steps to a thread for costly rules.

use std::sync::Arc;

use photondb_base::inline_budget::{before_steps, run_with_steps};
use photondb_base::{Cancel, limits};
use photondb_plan::feed::Squash;
use photondb_reql::ReqlError;

use super::Channel;
use super::state::State;
use crate::background::Lane;
use crate::event::{Event, Rows};
use crate::expression::Product;
use crate::limits::{RECENT_BYTES_MAX, RECENT_EVENTS_MAX};
use crate::sending::Visibility;
use crate::shared_change::SharedChange;

/// How long the rules may take for a change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effort {
    /// The steps of one change.
    Brief,
    /// The time limit of a query.
    Full,
}

/// The result of evaluating an event.
enum Outcome {
    Ready(Event),
    /// The readers need not know about it.
    Silent,
    TooCostly,
}

/// What a round of evaluation has done.
#[derive(Default)]
struct Progress {
    events: usize,
    bytes: usize,
    published: usize,
}

impl Channel {
    /// Lets a background thread evaluate the inbox, and wake the waiting readers if it finds rows.
    pub(crate) fn continue_in_background(self: &Arc<Self>) {
        self.schedule(&mut self.state.lock());
    }

    pub(super) fn schedule(self: &Arc<Self>, state: &mut State) {
        if state.has_work() && !state.is_scheduled {
            state.is_scheduled = true;
            let lane = if self.expression.limits.is_some() { Lane::Restricted } else { Lane::Unrestricted };
            self.expression.context.background.schedule(self, lane);
        }
    }

    /// Does a limited amount of work on a background thread, and asks for more time if it needs it.
    pub(crate) fn work(self: &Arc<Self>, lane: Lane) {
        if lane == Lane::CostlyRules {
            let mut progress = Progress::default();
            let cancel = self.state.lock().costly_rule.insert(Cancel::default()).clone();
            cancel.scope(|| self.evaluate_next(Effort::Full, &mut progress));
            self.announce(&progress);
            return self.continue_in_background();
        }

        self.evaluate_round(RECENT_EVENTS_MAX);

        let mut state = self.state.lock();
        state.is_scheduled = false;
        self.schedule(&mut state);
        let is_long = state.outbox.is_long();
        drop(state);

        match self.consumer.get() {
            Some(consumer) if is_long => consumer(),
            Some(_) => {}
            // No reader is keeping up, so the rows will not be needed soon.
            None => self.state.lock().outbox.store_all(&self.expression),
        }
    }

    /// Ends the feeds, which would otherwise wait for ever.
    pub(crate) fn fail_after_panic(self: &Arc<Self>) {
        let mut state = self.state.lock();
        state.is_scheduled = false;
        state.clear_inbox();
        drop(state);

        self.send_rows(Err(ReqlError::internal("the evaluation of a changefeed has panicked")));
    }

    /// Evaluates all events that have arrived so far, on a thread that may block.
    pub(crate) fn evaluate_all(self: &Arc<Self>) {
        let end = self.state.lock().inbox.end();
        let is_done = || self.state.lock().inbox.first() >= end;
        while !is_done() {
            self.evaluate_next(Effort::Full, &mut Progress::default());
        }
    }

    /// Evaluates a limited number of events, or until `wanted` more are ready.
    pub(super) fn evaluate_round(self: &Arc<Self>, wanted: usize) {
        let mut progress = Progress::default();
        let lock = self.evaluating.lock();

        // The query on this thread may be cancelled, but the result is for all readers.
        Cancel::default().scope(|| {
            while progress.published < wanted
                && progress.events < RECENT_EVENTS_MAX
                && progress.bytes < RECENT_BYTES_MAX
                && self.evaluate_next(Effort::Brief, &mut progress)
            {}
        });

        drop(lock);
        self.announce(&progress);
    }

    /// Wakes the waiting readers if there are new events, or if they can now learn that the channel has ended.
    fn announce(&self, progress: &Progress) {
        if progress.published > 0 || self.state.lock().closed.is_some() {
            self.wake_waiting();
        }
    }

    /// Evaluates the oldest event of the inbox. Returns whether another one can be evaluated.
    fn evaluate_next(self: &Arc<Self>, effort: Effort, progress: &mut Progress) -> bool {
        let mut state = self.state.lock();
        if effort == Effort::Brief && state.is_postponed() {
            return false;
        }
        let arrival = state.inbox.first();
        let Some(entry) = state.inbox.get(arrival) else { return false };
        let event = entry.event.clone();
        progress.events += 1;
        progress.bytes += entry.bytes as usize;
        let has_reader = state.has_reader_for(arrival);
        drop(state);

        let outcome = if has_reader { self.evaluate(event, effort) } else { Outcome::Silent };

        let mut state = self.state.lock();
        match outcome {
            // Another thread was faster, or the inbox has run out of room and has counted the event as lost.
            _ if state.inbox.first() != arrival => return state.has_work(),
            Outcome::TooCostly => {
                state.postponed = Some(arrival);
                self.expression.context.background.schedule(self, Lane::CostlyRules);
                return false;
            }
            Outcome::Ready(event) => {
                state.publish(event, arrival, self);
                progress.published += 1;
            }
            Outcome::Silent => {}
        }
        state.inbox.pass(arrival, arrival + 1);
        state.has_work()
    }

    fn evaluate(&self, mut event: Event, effort: Effort) -> Outcome {
        event.load(self.gauge());
        let Event::Change(change) = event else { return Outcome::Ready(event) };
        self.evaluate_change(change, effort)
            .unwrap_or_else(|error| Outcome::Ready(Event::Failed(Arc::new(error))))
    }

    fn evaluate_change(&self, change: Arc<SharedChange>, effort: Effort) -> Result<Outcome, ReqlError> {
        let expression = &self.expression;
        let visible = match self.visibility(&change, effort).transpose()? {
            None => return Ok(Outcome::TooCostly),
            Some(Visibility::Hidden) => return Ok(Outcome::Silent),
            Some(Visibility::Whole) => change,
            Some(Visibility::Only(version)) => {
                let part = version.of(&change.change);
                if !expression.concerns(&part) {
                    return Ok(Outcome::Silent);
                }
                SharedChange::new(Arc::new(part), self.gauge())
            }
        };
        let Some(visible) = self.readable(visible) else { return Ok(Outcome::Silent) };
        if expression.product != Product::Rows {
            return Ok(Outcome::Ready(Event::Change(visible)));
        }

        let Some(rows) = expression.rows_between(&visible.change, &visible.change)? else {
            return Ok(Outcome::Silent);
        };
        let rows = match self.squash {
            Squash::Off if rows.is_empty() => return Ok(Outcome::Silent),
            Squash::Off => Rows::new(rows, self.gauge()).with_source(visible).without_large_source(),
            // The stages after `changes()` may drop this change, and keep its combination with another.
            Squash::Ready | Squash::Seconds(_) => Rows::new(rows, self.gauge()).with_source(visible),
        };
        Ok(Outcome::Ready(Event::Rows(Arc::new(rows))))
    }

    /// A change without the fields that rules hide. `None` if nothing else has changed.
    fn readable(&self, shared: Arc<SharedChange>) -> Option<Arc<SharedChange>> {
        let Some(view) = self.expression.restriction().filter(|view| view.hides_fields()) else {
            return Some(shared);
        };
        let mut change = photondb_table::Change::clone(&shared.change);
        change.old = change.old.map(|document| view.readable(document));
        change.new = change.new.map(|document| view.readable(document));
        (change.old != change.new).then(|| SharedChange::new(Arc::new(change), self.gauge()))
    }

    /// Calls the functions of the row rules, which the writer has left out. `None` if they need more effort.
    fn visibility(&self, shared: &SharedChange, effort: Effort) -> Option<Result<Visibility, ReqlError>> {
        let Some(view) = self.expression.restriction().filter(|view| view.has_functions()) else {
            return Some(Ok(Visibility::Whole));
        };
        if effort == Effort::Full {
            return Some(Visibility::of(&shared.change, |document| view.shows_in_time(document)));
        }

        let limits = self.expression.limits.as_ref();
        let steps_max = limits.map_or(limits::INLINE_STEPS_MAX as u64, |limits| limits.steps_max);
        let decide = || {
            let visibility = Visibility::of(&shared.change, |document| view.shows(document));
            // Within other limited work, only this shows that the steps have run out.
            before_steps(1).map(|()| visibility)
        };
        run_with_steps(steps_max, decide).flatten().ok()
    }
}
