//! The positions of streams, and releasing the snapshots of idle ones.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{Clock, Scheduler, Task};
use photondb_storage::Snapshot;

use super::scan::Scan;
use super::stream::StreamContext;
use crate::limits::SNAPSHOT_SWEEP_MS;

/// The position of a stream.
pub(crate) struct Position {
    pub(crate) scan: Scan,
    /// `None` after it was released. The next batch takes a newer one.
    snapshot: Option<Arc<dyn Snapshot>>,
    snapshot_since_us: u64,
    /// Whether the query specified the snapshot, which is then never released early.
    pinned: bool,
    pub(crate) ended: bool,
}

impl Position {
    pub(crate) fn new(scan: Scan, snapshot: Arc<dyn Snapshot>, pinned: bool, now_us: u64) -> Self {
        Self { scan, snapshot: Some(snapshot), snapshot_since_us: now_us, pinned, ended: false }
    }

    /// The snapshot for the next batch. A newer one if the previous one has been held for too long.
    pub(crate) fn snapshot(&mut self, context: &StreamContext) -> Arc<dyn Snapshot> {
        let now_us = context.clock.monotonic_us();
        self.release_old(now_us, context.snapshot_us_max);
        if let Some(snapshot) = &self.snapshot {
            return snapshot.clone();
        }
        let snapshot = context.snapshot();
        self.snapshot_since_us = now_us;
        self.snapshot = Some(snapshot.clone());
        snapshot
    }

    /// Ends the stream and releases everything that it holds.
    pub(crate) fn end(&mut self) {
        self.ended = true;
        self.scan.release();
        self.snapshot = None;
    }

    fn release_old(&mut self, now_us: u64, us_max: u64) {
        if now_us.saturating_sub(self.snapshot_since_us) > us_max {
            self.release();
        }
    }

    /// Lets the next batch take a newer snapshot, unless the query has specified this one.
    fn release(&mut self) {
        if !self.pinned {
            self.scan.release();
            self.snapshot = None;
        }
    }
}

/// The positions of streams that are not finished. While there are any, a thread releases their old
/// snapshots.
pub(crate) struct Sweeper {
    clock: Arc<dyn Clock>,
    snapshot_us_max: u64,
    watched: Mutex<Watched>,
}

#[derive(Default)]
struct Watched {
    positions: Vec<Weak<Mutex<Position>>>,
    running: bool,
    thread: Option<Task>,
}

impl Sweeper {
    pub(crate) fn new(clock: Arc<dyn Clock>, snapshot_us_max: u64) -> Self {
        Self { clock, snapshot_us_max, watched: Mutex::default() }
    }

    pub(crate) fn watch(self: &Arc<Self>, position: &Arc<Mutex<Position>>) {
        let mut watched = self.watched.lock();
        watched.positions.push(Arc::downgrade(position));
        if watched.running {
            return;
        }
        let sweeper = Arc::downgrade(self);
        let pause = Duration::from_millis(SNAPSHOT_SWEEP_MS);
        match Scheduler::current()
            .repeat("snapshot-sweep", pause, move || sweeper.upgrade()?.sweep().then_some(pause))
        {
            Ok(thread) => {
                watched.running = true;
                watched.thread = Some(thread);
            }
            Err(error) => tracing::error!(%error, "could not start the thread that frees old snapshots"),
        }
    }

    /// Ends the thread, and waits for it.
    pub(crate) fn stop(&self) {
        let thread = self.watched.lock().thread.take();
        if thread.is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("a background thread panicked");
        }
    }

    /// Releases the snapshots of all streams that are between two batches.
    pub(crate) fn release_all(&self) {
        for position in self.watched.lock().positions.iter().filter_map(Weak::upgrade) {
            if let Some(mut position) = position.try_lock() {
                position.release();
            }
        }
    }

    /// Releases old snapshots. Returns `false` when no stream is left.
    pub(crate) fn sweep(&self) -> bool {
        let now_us = self.clock.monotonic_us();
        let mut watched = self.watched.lock();
        watched.positions.retain(|position| {
            let Some(position) = position.upgrade() else { return false };
            // A stream in use releases its own snapshot.
            let Some(mut position) = position.try_lock() else { return true };
            position.release_old(now_us, self.snapshot_us_max);
            !position.ended
        });
        watched.running = !watched.positions.is_empty();
        watched.running
    }
}
