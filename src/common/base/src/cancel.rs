//! Cancellation: a flag that long work checks between batches.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use crate::platform::IS_WASM;
use crate::scheduler::Scheduler;

const RUNNING: u8 = 0;
const CANCELLED: u8 = 1;
const TERMINATED: u8 = 2;
/// The highest state, so that nothing replaces it.
const FOLLOWING: u8 = 3;

thread_local! {
    /// The flag of the work that this thread is doing.
    static CURRENT: RefCell<Option<Cancel>> = const { RefCell::new(None) };
}

/// A flag shared by the work and the code that may end it early.
#[derive(Clone, Debug, Default)]
pub struct Cancel(Arc<AtomicU8>);

impl Cancel {
    /// A flag that always reads as the one of the innermost [`Cancel::scope`], for functions that many queries share.
    /// It cannot be set itself.
    pub fn following_current() -> Self {
        Self(Arc::new(AtomicU8::new(FOLLOWING)))
    }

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
    #[inline]
    pub fn is_cancelled(&self) -> bool {
        if IS_WASM {
            Scheduler::poll_watchdogs();
        }
        self.0.load(Ordering::Acquire) != RUNNING && self.state() != RUNNING
    }

    /// Whether the work was stopped by [`Cancel::terminate`].
    pub fn is_terminated(&self) -> bool {
        self.state() == TERMINATED
    }

    #[inline(never)]
    fn state(&self) -> u8 {
        match self.0.load(Ordering::Acquire) {
            FOLLOWING => CURRENT.with_borrow(|current| current.as_ref().map_or(RUNNING, Self::state)),
            own => own,
        }
    }

    /// Does some work with this as the current flag of the thread, for long loops in code that is not given one.
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Restores the previous flag, also after a panic.
        struct Restore(Option<Cancel>);
        impl Drop for Restore {
            fn drop(&mut self) {
                CURRENT.set(self.0.take());
            }
        }
        let is_following = self.0.load(Ordering::Relaxed) == FOLLOWING;
        let _restore = (!is_following).then(|| Restore(CURRENT.replace(Some(self.clone()))));
        work()
    }

    /// The flag of the innermost [`Cancel::scope`].
    pub fn current() -> Option<Self> {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Whether the work of the innermost [`Cancel::scope`] should stop.
    #[inline]
    pub fn is_current_cancelled() -> bool {
        CURRENT.with_borrow(|current| current.as_ref().is_some_and(Self::is_cancelled))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_scope_counts() {
        let cancelled = Cancel::default();
        cancelled.cancel();
        cancelled.scope(|| {
            assert!(!Cancel::default().scope(Cancel::is_current_cancelled));
            assert!(Cancel::is_current_cancelled());
        });
        assert!(!Cancel::is_current_cancelled() && Cancel::current().is_none());
    }

    #[test]
    fn a_following_flag_is_that_of_the_scope() {
        let (following, terminated) = (Cancel::following_current(), Cancel::default());
        terminated.terminate();
        terminated.scope(|| {
            assert!(following.is_cancelled() && following.is_terminated());
            assert!(following.scope(Cancel::is_current_cancelled));
            assert!(!Cancel::default().scope(|| following.is_cancelled()));
        });
        following.terminate();
        assert!(!following.is_cancelled() && !following.scope(Cancel::is_current_cancelled));
    }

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
