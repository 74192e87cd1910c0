//! Accounts for nodes that are on disk already but that snapshots keep in memory.
//!
//! A snapshot keeps the nodes that no checkpoint had written when it was taken. A checkpoint
//! releases them, but their memory stays in use until the snapshot ends. It is counted here, and
//! the page cache shrinks accordingly.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// Shared by all snapshots that are taken between two sweeps. Its reference count shows whether any
/// of them still exists.
#[derive(Debug, Default)]
pub(crate) struct SweepGuard;

/// Written nodes that snapshots still keep in memory.
#[derive(Debug, Default)]
pub(crate) struct HeldNodes {
    written: Mutex<Vec<Written>>,
    /// Total at the last count.
    bytes: AtomicU64,
}

/// The nodes that one checkpoint has written.
#[derive(Debug)]
struct Written {
    bytes: u64,
    /// The guards of the snapshots that may contain these nodes: those taken before the sweep that
    /// ended this checkpoint, and those taken before the sweep of the previous one.
    guards: [Weak<SweepGuard>; 2],
}

impl Written {
    fn is_held(&self) -> bool {
        self.guards.iter().any(|guard| guard.strong_count() > 0)
    }
}

impl HeldNodes {
    /// Records that a checkpoint has written nodes of so many bytes and ended with a sweep.
    pub(crate) fn note_written(&self, bytes: u64, guard: Weak<SweepGuard>) {
        let mut written = self.written.lock();
        let before = written.last().map_or_else(Weak::new, |last| Weak::clone(&last.guards[0]));
        written.push(Written { bytes, guards: [guard, before] });
        self.count(&mut written);
    }

    /// Bytes that snapshots keep in memory. May be too high until the next count.
    pub(crate) fn bytes(&self) -> u64 {
        if self.bytes.load(Ordering::Relaxed) > 0
            && let Some(mut written) = self.written.try_lock()
        {
            self.count(&mut written);
        }
        self.bytes.load(Ordering::Relaxed)
    }

    fn count(&self, written: &mut Vec<Written>) {
        // The last entry is always kept, because the next checkpoint needs its guard.
        let last = written.len().saturating_sub(1);
        let mut index = 0;
        written.retain(|nodes| {
            index += 1;
            index > last || nodes.is_held()
        });
        let held = written.iter().filter(|nodes| nodes.is_held());
        self.bytes.store(held.map(|nodes| nodes.bytes).sum(), Ordering::Relaxed);
    }
}

/// Starts a new guard for the snapshots taken from now on. The returned reference shows whether
/// snapshots with the old one still exist.
pub(crate) fn next_guard(guard: &mut Arc<SweepGuard>) -> Weak<SweepGuard> {
    Arc::downgrade(&std::mem::take(guard))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_held_for_open_snapshots() {
        let held = HeldNodes::default();
        let mut guard = Arc::<SweepGuard>::default();
        let early = Arc::clone(&guard);
        held.note_written(100, next_guard(&mut guard));
        assert_eq!(held.bytes(), 100);
        // This checkpoint began when the early snapshot already existed.
        held.note_written(10, next_guard(&mut guard));
        assert_eq!(held.bytes(), 110);
        let late = Arc::clone(&guard);
        held.note_written(1, next_guard(&mut guard));
        assert_eq!(held.bytes(), 111);
        drop(early);
        assert_eq!(held.bytes(), 1);
        drop(late);
        assert_eq!(held.bytes(), 0);
        for _ in 0..5 {
            held.note_written(7, next_guard(&mut guard));
        }
        assert_eq!((held.bytes(), held.written.lock().len()), (0, 1));
    }
}
