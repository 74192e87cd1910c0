//! Terminates queries that run for too long.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{Cancel, Clock, Scheduler, Task};
use photondb_reql::ReqlError;
use rustc_hash::FxHashMap;

/// Interval at which deadlines are checked.
const TICK: Duration = Duration::from_millis(25);
/// Number of checks without any deadline after which the thread ends.
const IDLE_TICKS_MAX: u32 = 200;

/// The deadlines of running queries. A thread checks them while there are any.
pub(crate) struct Deadlines {
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The running work by its number, with the time at which it is terminated.
    running: FxHashMap<u64, (u64, Cancel)>,
    next_number: u64,
    idle_ticks: u32,
    is_watched: bool,
    watchdog: Option<Task>,
}

/// The result of work with a deadline.
pub(crate) struct Timed<T> {
    pub(crate) result: T,
    pub(crate) elapsed: Duration,
    /// Whether the work was terminated at its deadline.
    pub(crate) is_late: bool,
}

/// Removes a deadline, also after a panic.
struct Registration<'a> {
    deadlines: &'a Deadlines,
    number: u64,
}

impl Deadlines {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { clock, state: Mutex::default() })
    }

    /// Runs `work`, and terminates `cancel` if that takes longer than `limit`.
    pub(crate) fn run<T>(
        self: &Arc<Self>,
        cancel: &Cancel,
        limit: Duration,
        work: impl FnOnce() -> T,
    ) -> Result<Timed<T>, ReqlError> {
        let began_us = self.clock.monotonic_us();
        let deadline_us = began_us.saturating_add(limit.as_micros().try_into().unwrap_or(u64::MAX));
        let registration = self.register(deadline_us, cancel)?;
        let result = work();
        let is_late = registration.end();
        let elapsed = Duration::from_micros(self.clock.monotonic_us().saturating_sub(began_us));
        Ok(Timed { result, elapsed, is_late })
    }

    /// Runs `work` without a deadline.
    pub(crate) fn measure<T>(&self, work: impl FnOnce() -> T) -> Timed<T> {
        let began_us = self.clock.monotonic_us();
        let result = work();
        let elapsed = Duration::from_micros(self.clock.monotonic_us().saturating_sub(began_us));
        Timed { result, elapsed, is_late: false }
    }

    fn register(self: &Arc<Self>, deadline_us: u64, cancel: &Cancel) -> Result<Registration<'_>, ReqlError> {
        let mut state = self.state.lock();
        if !state.is_watched {
            state.watchdog = Some(self.watch()?);
            state.is_watched = true;
        }
        let number = state.next_number;
        state.next_number += 1;
        state.idle_ticks = 0;
        state.running.insert(number, (deadline_us, cancel.clone()));
        Ok(Registration { deadlines: self, number })
    }

    fn watch(self: &Arc<Self>) -> Result<Task, ReqlError> {
        let this = Arc::downgrade(self);
        let step = move || this.upgrade()?.terminate_late_work().then_some(TICK);
        let started = Scheduler::current().watchdog("deadlines", TICK, step);
        started.map_err(|error| ReqlError::op_failed(format!("Cannot start the query: {error}.")))
    }

    /// Returns whether the thread is still needed.
    fn terminate_late_work(&self) -> bool {
        let now_us = self.clock.monotonic_us();
        let mut state = self.state.lock();
        let late = state.running.extract_if(|_, (deadline_us, _)| *deadline_us < now_us);
        late.for_each(|(_, (_, cancel))| cancel.terminate());
        state.idle_ticks += u32::from(state.running.is_empty());
        state.is_watched = state.idle_ticks < IDLE_TICKS_MAX;
        state.is_watched
    }
}

impl Registration<'_> {
    /// Returns whether the deadline has passed.
    fn end(self) -> bool {
        std::mem::ManuallyDrop::new(self).remove()
    }

    fn remove(&self) -> bool {
        self.deadlines.state.lock().running.remove(&self.number).is_none()
    }
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.remove();
    }
}
