//! The gate of a table, through which writes and index builds pass.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use photondb_base::progress;

use super::in_flight::InFlight;
use crate::error::TableError;

/// Interval at which a statement that waits for the end of a pause checks whether it was cancelled.
const CANCEL_CHECK_PERIOD: Duration = Duration::from_millis(50);

/// Separates writes from changes of the table's state. A write thus sees the same state from its
/// first read to its commit.
#[derive(Default)]
pub(crate) struct Gate {
    /// Held in shared mode by each part of a write, and exclusively to change the state.
    lock: RwLock<()>,
    /// Whether writes are held back, without the lock.
    is_paused: AtomicBool,
    paused: Mutex<()>,
    resumed: Condvar,
    /// Writes that have left the gate, but count as running until they are applied.
    pub(crate) in_flight: InFlight,
}

impl Gate {
    /// Enters the gate for background work. Waits while writes are held back.
    pub(crate) fn enter(&self) -> RwLockReadGuard<'_, ()> {
        loop {
            let shared = self.lock.read();
            if !self.is_paused() {
                return shared;
            }
            drop(shared);
            self.sit_out_pause();
        }
    }

    /// Like [`Gate::enter`] for a statement, which may be cancelled meanwhile.
    pub(crate) fn enter_unless_cancelled(&self) -> Result<RwLockReadGuard<'_, ()>, TableError> {
        loop {
            if let Some(shared) = self.enter_unless_paused() {
                return Ok(shared);
            }
            self.wait_until_resumed()?;
        }
    }

    /// Enters the gate to write, if that is possible without waiting.
    pub(crate) fn try_enter(&self) -> Option<RwLockReadGuard<'_, ()>> {
        self.lock.try_read().filter(|_| !self.is_paused())
    }

    /// Enters the gate to write, unless writes are held back.
    pub(crate) fn enter_unless_paused(&self) -> Option<RwLockReadGuard<'_, ()>> {
        let shared = self.lock.try_read().unwrap_or_else(|| {
            let _waiting = progress::waiting_for("other work that needs the table for itself");
            self.lock.read()
        });
        if self.is_paused() { None } else { Some(shared) }
    }

    /// Like [`Gate::close`], unless writes are held back.
    pub(crate) fn close_unless_paused(&self) -> Option<RwLockWriteGuard<'_, ()>> {
        Some(self.close()).filter(|_| !self.is_paused())
    }

    /// Whether writes are held back, because trees are being dropped.
    pub(crate) fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Acquire)
    }

    /// Waits while writes are held back, unless the statement of this thread is cancelled.
    pub(crate) fn wait_until_resumed(&self) -> Result<(), TableError> {
        let _waiting = progress::waiting_for("a definition that has paused the table");
        let mut paused = self.paused.lock();
        while self.is_paused() {
            TableError::check_cancelled()?;
            self.resumed.wait_for(&mut paused, CANCEL_CHECK_PERIOD);
        }
        Ok(())
    }

    fn sit_out_pause(&self) {
        let mut paused = self.paused.lock();
        self.resumed.wait_while(&mut paused, |()| self.is_paused());
    }

    /// Waits until no write is running. No write starts until the returned guard is dropped.
    pub(crate) fn close(&self) -> RwLockWriteGuard<'_, ()> {
        let _waiting = progress::waiting_for("the running writes of the table");
        let alone = self.lock.write();
        self.in_flight.wait_for_all();
        alone
    }

    /// Like [`Gate::close`], in order to write. Waits while writes are held back.
    pub(crate) fn enter_alone(&self) -> RwLockWriteGuard<'_, ()> {
        loop {
            let alone = self.close();
            if !self.is_paused() {
                return alone;
            }
            drop(alone);
            self.sit_out_pause();
        }
    }

    /// Waits until no write is running, and holds back further ones until [`Gate::resume`].
    pub(crate) fn pause(&self) {
        self.is_paused.store(true, Ordering::Release);
        // Writes that are already running may not have seen the flag, so wait for them.
        drop(self.close());
    }

    pub(crate) fn resume(&self) {
        let _paused = self.paused.lock();
        self.is_paused.store(false, Ordering::Release);
        self.resumed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::thread;

    use super::*;

    #[test]
    fn writes_wait_during_a_pause() {
        let (gate, inside, entered) = (Gate::default(), AtomicUsize::new(0), AtomicUsize::new(0));
        thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for _ in 0..2000 {
                        let _shared = gate.enter();
                        inside.fetch_add(1, Ordering::SeqCst);
                        entered.fetch_add(1, Ordering::SeqCst);
                        inside.fetch_sub(1, Ordering::SeqCst);
                    }
                });
            }
            for _ in 0..200 {
                gate.pause();
                let before = entered.load(Ordering::SeqCst);
                // The state can be changed meanwhile.
                drop(gate.close());
                thread::yield_now();
                assert_eq!((inside.load(Ordering::SeqCst), entered.load(Ordering::SeqCst)), (0, before));
                gate.resume();
            }
        });
        assert_eq!(entered.load(Ordering::SeqCst), 8000);
    }
}
