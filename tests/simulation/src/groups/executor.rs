//! Runs tasks one at a time, in virtual time. Each task belongs to a server, with which it pauses and ends.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

pub(super) type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// The owner of the tasks that belong to no server.
pub(super) const OUTSIDE: u64 = 0;

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct TaskId {
    owner: u64,
    number: u64,
}

/// The tasks that wait for a change of something.
#[derive(Default)]
pub(super) struct Signal(RefCell<Vec<TaskId>>);

#[derive(Default)]
pub(super) struct Executor {
    now: Cell<Duration>,
    last_number: Cell<u64>,
    current: Cell<TaskId>,
    tasks: RefCell<BTreeMap<TaskId, Boxed<'static, ()>>>,
    ready: RefCell<VecDeque<TaskId>>,
    /// By time, and in the order in which they were set.
    timers: RefCell<BTreeMap<(Duration, u64), TaskId>>,
    /// For each paused server, the tasks that have become ready meanwhile.
    paused: RefCell<BTreeMap<u64, Vec<TaskId>>>,
}

impl Executor {
    pub(super) fn now(&self) -> Duration {
        self.now.get()
    }

    /// A number that is higher than all earlier ones.
    pub(super) fn next_number(&self) -> u64 {
        self.last_number.set(self.last_number.get() + 1);
        self.last_number.get()
    }

    pub(super) fn spawn_at(&self, owner: u64, at: Duration, task: Boxed<'static, ()>) {
        let id = TaskId { owner, number: self.next_number() };
        self.tasks.borrow_mut().insert(id, task);
        self.timers.borrow_mut().insert((at, id.number), id);
    }

    /// Runs the next task until it waits. Returns false if none will ever run again.
    pub(super) fn step(&self) -> bool {
        let ready = self.ready.borrow_mut().pop_front();
        let Some(id) = ready.or_else(|| self.advance_to_next_timer()) else { return false };
        if let Some(deferred) = self.paused.borrow_mut().get_mut(&id.owner) {
            deferred.push(id);
            return true;
        }

        let Some(mut task) = self.tasks.borrow_mut().remove(&id) else { return true };
        self.current.set(id);
        if task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            self.tasks.borrow_mut().insert(id, task);
        }
        true
    }

    fn advance_to_next_timer(&self) -> Option<TaskId> {
        let ((at, _), id) = self.timers.borrow_mut().pop_first()?;
        self.now.set(at);
        Some(id)
    }

    pub(super) fn pause(&self, owner: u64) {
        self.paused.borrow_mut().entry(owner).or_default();
    }

    pub(super) fn resume(&self, owner: u64) {
        self.ready.borrow_mut().extend(self.paused.borrow_mut().remove(&owner).unwrap_or_default());
    }

    pub(super) fn end_tasks(&self, owner: u64) {
        // Their destructors use the executor, so they run after the borrow.
        let ended: Vec<_> = self.tasks.borrow_mut().extract_if(.., |id, _| id.owner == owner).collect();
        drop(ended);
    }

    pub(super) fn notify(&self, signal: &Signal) {
        self.ready.borrow_mut().extend(signal.0.borrow_mut().drain(..));
    }

    pub(super) async fn sleep(&self, time: Duration) {
        let end = self.now() + time;
        self.set_timer(end);
        poll_fn(|_| if self.now() < end { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    /// Waits until a condition holds, which is tested after each notification.
    pub(super) async fn wait(&self, signal: &Signal, mut condition: impl FnMut() -> bool) {
        poll_fn(|_| {
            if condition() {
                return Poll::Ready(());
            }
            let mut waiting = signal.0.borrow_mut();
            if !waiting.contains(&self.current.get()) {
                waiting.push(self.current.get());
            }
            Poll::Pending
        })
        .await;
    }

    /// The same with a timeout. Returns whether the condition holds.
    pub(super) async fn wait_for(
        &self,
        signal: &Signal,
        timeout: Duration,
        condition: &mut dyn FnMut() -> bool,
    ) -> bool {
        let end = self.now() + timeout;
        let timer = self.set_timer(end);
        let mut holds = false;
        self.wait(signal, || {
            holds = condition();
            holds || self.now() >= end
        })
        .await;

        self.timers.borrow_mut().remove(&timer);
        holds
    }

    fn set_timer(&self, at: Duration) -> (Duration, u64) {
        let timer = (at, self.next_number());
        self.timers.borrow_mut().insert(timer, self.current.get());
        timer
    }
}

/// Runs futures at the same time, within one task.
pub(super) async fn join_all<F: Future>(futures: impl Iterator<Item = F>) -> Vec<F::Output> {
    let mut running: Vec<_> = futures.map(|future| (Box::pin(future), None)).collect();
    poll_fn(|context| {
        for (future, output) in &mut running {
            if output.is_none()
                && let Poll::Ready(value) = future.as_mut().poll(context)
            {
                *output = Some(value);
            }
        }
        if running.iter().all(|(_, output)| output.is_some()) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    running.into_iter().filter_map(|(_, output)| output).collect()
}
