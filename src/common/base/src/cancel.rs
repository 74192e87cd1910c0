//! Cancellation: a flag that long work checks between batches.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

const RUNNING: u8 = 0;
const CANCELLED: u8 = 1;
const TERMINATED: u8 = 2;

/// A flag shared by the work and the code that may end it early.
#[derive(Clone, Debug, Default)]
pub struct Cancel(Arc<AtomicU8>);

impl Cancel {
    /// Asks the work to stop at its next batch, because its result is no longer needed.
    pub fn cancel(&self) {
        self.0.fetch_max(CANCELLED, Ordering::AcqRel);
    }

    /// Asks the work to stop at its next batch. The caller that waits for the result gets an error
    /// with the reason.
    pub fn terminate(&self) {
        self.0.fetch_max(TERMINATED, Ordering::AcqRel);
    }

    /// Whether the work should stop.
    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::Acquire) != RUNNING
    }

    /// Whether the work was stopped by [`Cancel::terminate`].
    pub fn is_terminated(&self) -> bool {
        self.0.load(Ordering::Acquire) == TERMINATED
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_termination_is_visible_after_a_cancellation() {
        let cancel = Cancel::default();
        assert!(!cancel.is_cancelled() && !cancel.is_terminated());
        cancel.cancel();
        assert!(cancel.is_cancelled() && !cancel.is_terminated());
        cancel.terminate();
        cancel.cancel();
        assert!(cancel.is_cancelled() && cancel.is_terminated());
    }
}
