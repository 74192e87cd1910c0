//! Waiting for work that has begun earlier, such as queries with the option `noreply`.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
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
}
