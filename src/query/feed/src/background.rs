//! Evaluates the changes of channels whose readers do not, so that only their rows have to be kept.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_base::Scheduler;

use crate::channel::Channel;

/// A kind of work. Each has at most one thread, so the functions of restricted users delay no other user's feeds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    Unrestricted,
    Restricted,
    /// Row rules that need more steps than a reader may take.
    CostlyRules,
}

#[derive(Default)]
pub(crate) struct Background {
    queues: [Arc<Mutex<WorkQueue>>; 3],
}

#[derive(Default)]
struct WorkQueue {
    channels: VecDeque<Weak<Channel>>,
    has_worker: bool,
}

impl Background {
    /// Calls [`Channel::work`] once, after the channels that are waiting for it.
    pub(crate) fn schedule(&self, channel: &Arc<Channel>, lane: Lane) {
        let shared = &self.queues[lane as usize];
        let mut queue = shared.lock();
        queue.channels.push_back(Arc::downgrade(channel));

        // If no thread can be started, the next call tries again.
        if !queue.has_worker {
            let shared = Arc::clone(shared);
            queue.has_worker = Scheduler::current().spawn("feeds", move || run(&shared, lane)).is_ok();
        }
    }
}

fn run(queue: &Mutex<WorkQueue>, lane: Lane) {
    let next = || {
        let mut queue = queue.lock();
        queue.has_worker = !queue.channels.is_empty();
        queue.channels.pop_front()
    };
    for channel in std::iter::from_fn(next).filter_map(|channel| channel.upgrade()) {
        if catch_unwind(AssertUnwindSafe(|| channel.work(lane))).is_err() {
            channel.fail_after_panic();
        }
    }
}
