//! Waiting for work that has begun earlier, such as queries with the option `noreply`.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_reql::{ReqlError, is_fault_of_server};
use tokio::sync::Notify;

/// The running tasks of a connection, in the order of their arrival.
#[derive(Debug, Default)]
pub(crate) struct Fence {
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    next: u64,
    running: BTreeSet<u64>,
    lost: Option<Lost>,
}

/// The tasks that the server has failed to carry out, and that no wait has reported yet.
#[derive(Debug)]
struct Lost {
    /// The lowest and the highest of their numbers.
    first: u64,
    last: u64,
    /// The error of one of them.
    reason: String,
}

/// A running task; dropped at its end.
#[derive(Debug)]
pub(crate) struct FenceGuard {
    fence: Arc<Fence>,
    number: u64,
}

impl Fence {
    /// Registers a new task.
    pub(crate) fn enter(self: &Arc<Self>) -> FenceGuard {
        let mut state = self.state.lock();
        let number = state.next;
        state.next += 1;
        state.running.insert(number);
        FenceGuard { fence: Arc::clone(self), number }
    }

    /// Number of tasks that have arrived, for [`Fence::wait`].
    pub(crate) fn arrived(&self) -> u64 {
        self.state.lock().next
    }

    /// Waits until the first `arrived` tasks have ended.
    pub(crate) async fn wait(&self, arrived: u64) {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            let done = self.state.lock().running.first().is_none_or(|first| *first >= arrived);
            if done {
                return;
            }
            changed.await;
        }
    }

    /// Returns an error if any of the first `arrived` tasks is lost, unless an earlier call has reported it.
    pub(crate) fn report(&self, arrived: u64) -> Result<(), ReqlError> {
        let mut state = self.state.lock();
        let Some(lost) = state.lost.take_if(|lost| lost.first < arrived) else { return Ok(()) };
        let error = ReqlError::op_indeterminate(format!(
            "The changes of some queries with `noreply` may or may not have taken effect. One has failed with this error: {}",
            lost.reason
        ));
        state.lost = (lost.last >= arrived).then_some(Lost { first: arrived, ..lost });
        Err(error)
    }
}

impl FenceGuard {
    /// Ends the task. Its error is kept for [`Fence::report`], unless the query itself has caused it.
    pub(crate) fn finish(self, error: Option<&ReqlError>) {
        let Some(error) = error.filter(|error| is_fault_of_server(error)) else { return };
        let number = self.number;
        let new = || Lost { first: number, last: number, reason: error.message.clone() };
        let mut state = self.fence.state.lock();
        let lost = state.lost.get_or_insert_with(new);
        (lost.first, lost.last) = (lost.first.min(number), lost.last.max(number));
    }
}

impl Drop for FenceGuard {
    fn drop(&mut self) {
        self.fence.state.lock().running.remove(&self.number);
        self.fence.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn only_earlier_queries_are_awaited() {
        let fence = Arc::new(Fence::default());
        let first = fence.enter();
        let arrived = fence.arrived();
        let second = fence.enter();
        assert!(tokio::time::timeout(Duration::from_millis(20), fence.wait(arrived)).await.is_err());
        drop(first);
        fence.wait(arrived).await;
        drop(second);
    }

    #[test]
    fn each_wait_reports_the_lost_queries_since_the_one_before() {
        let fence = Arc::new(Fence::default());
        let lost = ReqlError::op_indeterminate("No leader.");
        for error in [None, Some(&ReqlError::user("No.")), Some(&lost), Some(&lost), Some(&lost)] {
            fence.enter().finish(error);
        }
        let reported = [2, 3, 3, 5, 5].map(|arrived| fence.report(arrived).is_err());
        assert_eq!(reported, [false, true, false, true, false]);
    }
}
