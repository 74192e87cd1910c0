//! A lock with a queue, which separates the writes of a group from its joint commits and its changes of layouts.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// A request that has waited so long is declined.
const WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Turns {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<u64>,
    next_ticket: u64,
    holders: usize,
    is_exclusive: bool,
}

/// Holds the lock. Unlike a guard, it can outlive its request.
pub(crate) struct Turn(Arc<Turns>);

impl Turns {
    pub(crate) fn take(self: &Arc<Self>, is_exclusive: bool) -> Option<Turn> {
        let mut queue = self.queue.lock();
        let ticket = queue.next_ticket;
        queue.next_ticket += 1;
        queue.waiting.push_back(ticket);
        let must_wait = |queue: &mut Queue| {
            queue.waiting.front() != Some(&ticket)
                || queue.holders > 0 && (is_exclusive || queue.is_exclusive)
        };
        self.changed.wait_while_for(&mut queue, must_wait, WAIT_MAX);
        let is_granted = !must_wait(&mut queue);
        queue.waiting.retain(|other| *other != ticket);
        self.changed.notify_all();
        is_granted.then(|| {
            queue.holders += 1;
            queue.is_exclusive = is_exclusive;
            Turn(Arc::clone(self))
        })
    }

    pub(crate) fn has_granted(self: &Arc<Self>, turn: &Turn) -> bool {
        Arc::ptr_eq(self, &turn.0)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut queue = self.0.queue.lock();
        queue.holders -= 1;
        if queue.holders == 0 {
            self.0.changed.notify_all();
        }
    }
}
