//! Runs the driver of a replica on the threads that have something for it.
//!
//! The driver never waits, so it needs no thread of its own. A thread that finds it in use leaves its input for the thread
//! that is using it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Condvar, Mutex};

use crate::driver::{Driver, End};
use crate::error::ReplicaError;
use crate::pool::{Pool, Timed};
use crate::replica::{Input, Shared};

/// After so many rounds for the inputs of other threads, a thread passes the driver on to a worker.
const ROUNDS_MAX: usize = 8;

/// The thread that runs a driver.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Caller {
    /// A worker of the pool, which looks after the alarms at the end of its job.
    Worker,
    Other,
}

/// Idle <-> InUse -> Ended
enum Slot {
    Idle(Box<Driver>),
    InUse,
    Ended,
}

struct State {
    slot: Slot,
    inputs: Vec<Input>,
    /// The number of [`Work`] that exists.
    open_work: usize,
}

/// One node, from its opening to its end.
pub(crate) struct Runner {
    pub(crate) shared: Arc<Shared>,
    state: Mutex<State>,
    work_ended: Condvar,
    /// Set when a change of the log was given up. Later ones would leave a gap.
    has_lost_save: AtomicBool,
}

/// Something that a worker still has to do for a node. [`Runner::wait_for_end`] waits until it is dropped.
pub(crate) struct Work(pub(crate) Arc<Runner>);

impl Drop for Work {
    fn drop(&mut self) {
        self.0.state.lock().open_work -= 1;
        self.0.work_ended.notify_all();
    }
}

impl Runner {
    pub(crate) fn start(driver: Driver, shared: Arc<Shared>) -> Result<Arc<Self>, ReplicaError> {
        let runner = Arc::new(Self {
            shared,
            state: Mutex::new(State { slot: Slot::Idle(Box::new(driver)), inputs: Vec::new(), open_work: 0 }),
            work_ended: Condvar::new(),
            has_lost_save: AtomicBool::new(false),
        });
        Pool::shared().keep_ticking(Arc::downgrade(&runner) as _)?;
        Ok(runner)
    }

    /// Passes an input to the driver. Returns it if the node has ended.
    pub(crate) fn send(self: &Arc<Self>, input: Input, caller: Caller) -> Option<Input> {
        let mut state = self.state.lock();
        if matches!(state.slot, Slot::Ended) {
            return Some(input);
        }
        state.inputs.push(input);

        if let Slot::Idle(driver) = std::mem::replace(&mut state.slot, Slot::InUse) {
            drop(state);
            self.drive(driver, caller);
        }
        None
    }

    /// [`Runner::send`] for the result of a job.
    pub(crate) fn report(self: &Arc<Self>, input: Input) {
        self.send(input, Caller::Worker);
    }

    fn drive(self: &Arc<Self>, mut driver: Box<Driver>, caller: Caller) {
        for _ in 0..ROUNDS_MAX {
            let mut state = self.state.lock();
            if state.inputs.is_empty() {
                state.slot = Slot::Idle(driver);
                return;
            }
            let mut inputs = std::mem::take(&mut state.inputs).into_iter();
            drop(state);

            // The Raft library panics when it finds a contradiction.
            let round = catch_unwind(AssertUnwindSafe(|| driver.round(&mut inputs, self, caller)));
            if let Err(end) = round.unwrap_or(Err(End::Failed(ReplicaError::Contradiction))) {
                return self.end(driver, &end, inputs);
            }
        }

        let runner = Arc::clone(self);
        Pool::shared().run(Box::new(move || runner.drive(driver, Caller::Worker)));
    }

    fn end(self: &Arc<Self>, driver: Box<Driver>, end: &End, unhandled: impl Iterator<Item = Input>) {
        let _ending = self.begin_work();
        let mut state = self.state.lock();
        state.slot = Slot::Ended;
        let later = std::mem::take(&mut state.inputs);
        drop(state);

        driver.end(end, unhandled.chain(later), self);
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state.lock().slot, Slot::Ended)
    }

    pub(crate) fn begin_work(self: &Arc<Self>) -> Work {
        self.state.lock().open_work += 1;
        Work(Arc::clone(self))
    }

    /// Waits until the node has ended, and nothing uses the engines for it any more.
    pub(crate) fn wait_for_end(&self) {
        let is_running = |state: &mut State| !matches!(state.slot, Slot::Ended) || state.open_work > 0;
        self.work_ended.wait_while(&mut self.state.lock(), is_running);
    }

    pub(crate) fn note_lost_save(&self) {
        self.has_lost_save.store(true, Ordering::Release);
    }

    pub(crate) fn has_lost_save(&self) -> bool {
        self.has_lost_save.load(Ordering::Acquire)
    }
}

impl Timed for Runner {
    fn tick(self: Arc<Self>) -> bool {
        self.send(Input::Tick, Caller::Other).is_none()
    }

    fn ring(self: Arc<Self>) {
        self.report(Input::Alarm);
    }
}
