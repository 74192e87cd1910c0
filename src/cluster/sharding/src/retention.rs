//! Keeping earlier versions of documents while snapshots of other servers have stubs for them.
//!
//! A version is only evicted after a replica has reported a state that contains it. So it is enough for the replica to keep
//! snapshots of reported states. A reader needs the last of them that is not newer than its own snapshot.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use photondb_storage::Snapshot;

/// Snapshots are kept at least this long, because reports take time.
const AGE_MIN_US: u64 = 2_000_000;
/// Snapshots are kept for a server that is at most so far behind. They keep memory and disk space from being reused, so
/// otherwise one full disk would fill all others.
const LAG_MAX_US: u64 = 30_000_000;
/// Maximum number of snapshots. It is enough for the cursors of a minute, and for backups.
const SNAPSHOTS_MAX: usize = 256;

/// The first and the last of some indexes.
pub(crate) type Span = (u64, u64);

/// The time between two reports. The snapshots that are taken in it hold it.
pub(crate) struct Epoch {
    first: u64,
    last: AtomicU64,
}

/// The epochs in which this server has taken snapshots.
pub(crate) struct Epochs {
    pub(crate) current: Arc<Epoch>,
    earlier: Vec<Weak<Epoch>>,
}

impl Epochs {
    pub(crate) fn new(index: u64) -> Self {
        Self {
            current: Arc::new(Epoch { first: index, last: AtomicU64::new(u64::MAX) }),
            earlier: Vec::new(),
        }
    }

    /// Begins a new epoch at an index. Returns the indexes of the earlier ones that still have snapshots.
    pub(crate) fn advance(&mut self, index: u64) -> Vec<Span> {
        if index != self.current.first {
            self.current.last.store(index, Ordering::Relaxed);
            self.earlier.push(Arc::downgrade(&self.current));
            self.current = Self::new(index).current;
        }
        self.earlier.retain(|epoch| epoch.strong_count() > 0);
        let used = self.earlier.iter().filter_map(Weak::upgrade);
        used.map(|epoch| (epoch.first, epoch.last.load(Ordering::Relaxed))).collect()
    }
}

/// The reported states that this server keeps for others.
#[derive(Default)]
pub(crate) struct Retained {
    /// The oldest first.
    states: Vec<State>,
    /// The index of the last report, if nothing has changed since. An idle server holds no snapshot, so that it can return
    /// free space to the file system.
    current: Option<u64>,
}

struct State {
    index: u64,
    /// The index of the next report, or the highest number before it.
    next_index: u64,
    snapshot: Arc<dyn Snapshot>,
    replaced_us: u64,
}

impl Retained {
    /// Notes that the current state is reported.
    pub(crate) fn note_report(&mut self, index: u64) {
        if let Some(last) = self.states.last_mut() {
            last.next_index = last.next_index.min(index);
        }
        self.current = Some(index);
    }

    /// Must be called before a replicated change is applied.
    pub(crate) fn before_change(
        &mut self,
        now_us: impl FnOnce() -> u64,
        snapshot: impl FnOnce() -> Arc<dyn Snapshot>,
    ) {
        if let Some(index) = self.current.take() {
            self.states.push(State {
                index,
                next_index: u64::MAX,
                snapshot: snapshot(),
                replaced_us: now_us(),
            });
        }
    }

    /// Releases the states that are not needed. `reading` are the indexes of older snapshots, and `slowest` is the lowest
    /// index at which another server can take new ones.
    pub(crate) fn release(&mut self, now_us: u64, reading: &[Span], slowest: u64) {
        let newest_us = self.states.last().map_or(0, |state| state.replaced_us);
        self.states.retain(|state| {
            let is_read =
                reading.iter().any(|(first, last)| *first < state.next_index && state.index <= *last);
            let is_ahead = slowest < state.next_index && newest_us - state.replaced_us < LAG_MAX_US;
            is_read || is_ahead || now_us.saturating_sub(state.replaced_us) < AGE_MIN_US
        });
        while self.states.len() > SNAPSHOTS_MAX {
            // Backups need the oldest ones, and most queries the newest.
            self.states.remove(SNAPSHOTS_MAX / 2);
        }
    }

    /// The snapshots, the newest first.
    pub(crate) fn snapshots(&self) -> Vec<Arc<dyn Snapshot>> {
        self.states.iter().rev().map(|state| Arc::clone(&state.snapshot)).collect()
    }
}

#[cfg(test)]
mod tests {
    use photondb_storage::{Engine, MemoryEngine};

    use super::*;

    const SECOND_US: u64 = 1_000_000;

    #[test]
    fn states_are_kept_while_they_are_needed() {
        let (engine, mut retained) = (MemoryEngine::new(), Retained::default());
        for second in 0..100 {
            retained.note_report(second * 10);
            retained.before_change(|| second * SECOND_US, || engine.snapshot());
        }
        retained.note_report(1000);
        let mut kept = |reading: &[Span], slowest| {
            retained.release(500 * SECOND_US, reading, slowest);
            retained.states.iter().map(|state| state.index).collect::<Vec<_>>()
        };
        let recent = (700..1000).step_by(10);
        assert_eq!(
            kept(&[(25, 31)], 0),
            [20, 30].into_iter().chain(recent).collect::<Vec<_>>(),
            "a server is stuck"
        );
        assert_eq!(kept(&[(25, 29)], 985), [20, 980, 990]);
        assert_eq!(kept(&[], 1000), [], "an idle server holds no snapshot");
    }
}
