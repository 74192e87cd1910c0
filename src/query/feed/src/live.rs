//! Feeds of aggregates and joins.
//!
//! Equal feeds share a result. A change wakes one reader that waits for rows. It moves the result to the newest
//! snapshot, and adds the differences to a channel for all readers. While none of them waits, changes stay in the
//! queues of the inputs, and the next step combines them. A join cannot recover from losing them, so a background thread
//! makes its steps when many are waiting.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_plan::feed::{FeedIdentity, FeedRow, Squash, Wake};
use photondb_plan::live::{Difference, LivePlan, LiveQuery, LiveRows};
use photondb_plan::shared_values::SharedValues;
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadSnapshot};

use crate::channel::Channel;
use crate::context::FeedContext;
use crate::event::Event;
use crate::expression::Expression;
use crate::hub::Hubs;
use crate::interest::Interest;
use crate::limits::READING_CHANGES;
use crate::live_inputs::{Inputs, Progress, without_input};
use crate::member::Member;
use crate::readers::ReaderId;
use crate::reading::Reading;
use crate::row::RowFormat;

/// The results that new readers can join.
#[derive(Default)]
pub(crate) struct LiveResults {
    shared: SharedValues<FeedIdentity, SharedResult>,
}

/// A result with its readers.
struct SharedResult {
    /// The error after the result has failed.
    running: Mutex<Result<Running, ReqlError>>,
    /// Whether changes may have arrived since the last step began.
    stirred: AtomicBool,
    channel: Arc<Channel>,
}

struct Running {
    inputs: Inputs,
    query: Box<dyn LiveQuery>,
}

impl LiveResults {
    /// Opens a feed. Uses an existing result if possible.
    pub(crate) fn open(
        &self,
        hubs: &Hubs,
        context: &Arc<FeedContext>,
        format: &Arc<RowFormat>,
        plan: LivePlan,
    ) -> Result<LiveFeed, ReqlError> {
        let LivePlan { inputs, mut query, delivery, options, identity, .. } = plan;
        let hold_us = match options.squash {
            Squash::Seconds(seconds) => Some((seconds * 1e6) as u64),
            Squash::Off | Squash::Ready => None,
        };
        let join = |result| LiveFeed::join(result, options.queue_rows_max, options.include_initial, hold_us);
        // A reader that holds changes back has its own timer.
        let identity = identity.filter(|_| hold_us.is_none());
        let found = identity.as_ref().and_then(|identity| self.shared.get(identity));
        // If that result has failed, a new one may succeed, or fails with its own error.
        if let Some(feed) = found.and_then(|result| join(result).ok()) {
            return Ok(feed);
        }
        let table = inputs.first().ok_or_else(without_input)?.table;
        let limits = options.limits.clone();
        let expression =
            Expression { delivery, limits, ..Expression::plain(context, table, Interest::All, format) };
        let mut inputs = Inputs::open(hubs, &expression, &inputs, options.queue_rows_max)?;
        query.start(&inputs.advance()?.snapshot)?;
        let result = Arc::new_cyclic(|result: &Weak<SharedResult>| {
            if query.needs_every_change() {
                let result = result.clone();
                let consumer: Wake =
                    Arc::new(move || result.upgrade().iter().for_each(|result| result.catch_up()));
                inputs.on_backlog(&consumer);
            }

            let result = result.clone();
            let alarm: Wake = Arc::new(move || result.upgrade().iter().for_each(|result| result.stir()));
            inputs.on_ready(&alarm);
            let running = Mutex::new(Ok(Running { inputs, query }));
            SharedResult { running, stirred: AtomicBool::new(false), channel: hubs.channel(expression) }
        });
        if let Some(identity) = identity {
            self.shared.insert(identity, &result);
        }
        join(result)
    }
}

impl SharedResult {
    fn is_stirred(&self) -> bool {
        self.stirred.load(Ordering::SeqCst)
    }

    fn stir(&self) {
        self.stirred.store(true, Ordering::SeqCst);
        self.channel.call_waiting();
    }

    /// Finds a reader for the next step, if one is needed. A thread that is making a step does so afterwards.
    fn call_for_step(&self) {
        if self.is_stirred() && self.running.try_lock().is_some() {
            self.channel.call_waiting();
        }
    }

    /// Makes a step for readers that do not ask for one.
    fn catch_up(&self) {
        if let Some(mut state) = self.running.try_lock() {
            // An error reaches all readers through the channel.
            drop(self.step(&mut state));
        }
        self.call_for_step();
    }

    /// Moves the result to the newest snapshot, which it returns. An error ends all feeds of the result.
    fn step(&self, state: &mut Result<Running, ReqlError>) -> Result<ReadSnapshot, ReqlError> {
        self.stirred.store(false, Ordering::SeqCst);
        let running = state.as_mut().map_err(|error| error.clone())?;
        let mut rows = Vec::new();
        // The query that is opening another feed may be cancelled, but the step is for all of them.
        let stepped = Cancel::default().scope(|| running.step(&self.channel, &mut rows));
        match &stepped {
            Ok(_) if running.inputs.is_behind() => self.stirred.store(true, Ordering::SeqCst),
            Ok(_) => {}
            Err(error) => {
                *state = Err(error.clone());
                self.channel.send_rows(Err(error.clone()));
            }
        }
        if stepped.is_ok() && !rows.is_empty() {
            self.channel.send_rows(Ok(rows));
        }
        stepped
    }
}

impl Running {
    /// Appends the rows for the changes up to the newest snapshot, and returns that.
    fn step(&mut self, channel: &Arc<Channel>, out: &mut Vec<Datum>) -> Result<ReadSnapshot, ReqlError> {
        let expression = &channel.expression;
        let Progress { snapshot, changes } = self.inputs.advance()?;
        let differences = match changes {
            Ok(changes) if changes.iter().all(Vec::is_empty) => Vec::new(),
            Ok(changes) => {
                let count = READING_CHANGES + changes.iter().map(Vec::len).sum::<usize>();
                expression.within_steps(count, || self.query.step(&snapshot, &changes))?
            }
            Err(lost) => match expression.within_steps(READING_CHANGES, || self.query.restart(&snapshot))? {
                Some(differences) => differences,
                None => {
                    channel.send_finished(Event::Lost(lost));
                    Vec::new()
                }
            },
        };
        for Difference { old, new } in differences {
            expression.deliver(expression.format.change(old.as_ref(), new.as_ref()), out)?;
        }
        Ok(snapshot)
    }
}

/// A feed of an aggregate or a join.
pub(crate) struct LiveFeed {
    result: Arc<SharedResult>,
    id: ReaderId,
    initial: Option<Box<dyn LiveRows>>,
    reading: Reading,
    /// For how long changes are held back, in microseconds.
    hold_us: Option<u64>,
    /// When the changes that are being held back can be read.
    due_us: Option<u64>,
    /// Whether `may_block` has promised with its last answer that reading does not block.
    has_promised: Cell<bool>,
}

impl LiveFeed {
    /// Adds a feed that begins with everything that was written so far.
    fn join(
        result: Arc<SharedResult>,
        rows_max: usize,
        include_initial: bool,
        hold_us: Option<u64>,
    ) -> Result<Self, ReqlError> {
        let joined = {
            let mut state = result.running.lock();
            result.step(&mut state).and_then(|snapshot| {
                let running = state.as_ref().map_err(ReqlError::clone)?;
                let initial = include_initial.then(|| running.query.rows(&snapshot)).transpose()?;
                Ok((initial, result.channel.join(rows_max)))
            })
        };
        result.call_for_step();
        let (initial, id) = joined?;
        let (reading, has_promised) = (Reading::default(), Cell::new(false));
        Ok(Self { result, id, initial, reading, hold_us, due_us: None, has_promised })
    }

    fn now_us(&self) -> u64 {
        self.result.channel.expression.context.clock.monotonic_us()
    }

    /// Whether there are changes that are not held back.
    fn is_due(&self) -> bool {
        self.result.is_stirred()
            && (self.hold_us.is_none() || self.due_us.is_some_and(|due_us| due_us <= self.now_us()))
    }

    fn read(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        self.reading.next_rows(&self.result.channel, self.id, budget, out)
    }

    /// Makes a step, unless another thread does. Returns whether it has.
    fn try_step(&mut self) -> bool {
        let Some(mut state) = self.result.running.try_lock() else { return false };
        self.due_us = None;
        // An error reaches all readers through the channel.
        drop(self.result.step(&mut state));
        true
    }
}

impl Member for LiveFeed {
    fn initial(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let mut rows = Vec::new();
        let more = self.initial.as_mut().map_or(Ok(false), |initial| {
            self.result
                .channel
                .expression
                .within_steps(READING_CHANGES, || initial.next_batch(budget, &mut rows))
        })?;
        if !more {
            self.initial = None;
        }
        let format = &self.result.channel.expression.format;
        out.extend(rows.into_iter().map(|row| FeedRow::Own(format.initial(row, None))));
        Ok(more)
    }

    fn changes(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let (start, may_block) = (out.len(), !self.has_promised.get());
        self.read(budget, out)?;
        if out.len() == start && may_block && self.is_due() && self.try_step() {
            self.read(budget, out)?;
        }
        match self.hold_us {
            None => self.result.call_for_step(),
            Some(hold_us) if self.due_us.is_none() && self.result.is_stirred() => {
                self.due_us = Some(self.now_us().saturating_add(hold_us));
            }
            Some(_) => {}
        }
        Ok(())
    }

    fn on_ready(&mut self, wake: Wake) {
        self.result.channel.on_ready(self.id, wake);
    }

    fn due_in_us(&self) -> Option<u64> {
        self.due_us.map(|due_us| due_us.saturating_sub(self.now_us()))
    }

    fn prepare(&mut self) {
        self.result.channel.pass_call(self.id);
    }

    fn prepares_by_reading(&self) -> bool {
        false
    }

    fn may_block(&self) -> bool {
        // A step waits for commits, which the threads of the network must not do.
        let is_due = self.is_due();
        self.has_promised.set(!is_due);
        is_due || self.result.channel.is_far_behind(self.id)
    }
}

impl Drop for LiveFeed {
    fn drop(&mut self) {
        let (_, wake) = self.result.channel.leave(self.id);
        wake.into_iter().for_each(|wake| wake());
        // This reader may have been the next to make a step.
        self.result.call_for_step();
    }
}
