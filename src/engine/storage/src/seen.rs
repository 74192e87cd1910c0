//! Holding back what was read until the hard writes in it are durable.
//!
//! A read notes the entries that it depends on. If one has a [pending write](crate::PendingWrites), the read waits for the
//! sync on its thread. A caller that can wait without a thread runs its reads within [`Seen::collect`] instead, and holds
//! back their result.

use std::cell::RefCell;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{LogPosition, TreeId};

use crate::cursor::Cursor;
use crate::engine::{Engine, Snapshot, WhenReached};
use crate::error::StorageError;
use crate::lookup::Lookup;
use crate::pending::Entries;
use crate::range::{Direction, KeyRange};
use crate::stub::Stubbed;

/// The last pending write that some reads have seen.
#[must_use]
pub struct Seen {
    engine: Arc<dyn Engine>,
    position: LogPosition,
}

/// What becomes of the pending writes that are seen on a thread.
enum Collector {
    /// Each read waits by itself.
    Absent,
    Empty,
    Filled(Seen),
}

thread_local! {
    // Queries read through many layers that know nothing of durability, as with `inline_budget`.
    static COLLECTOR: RefCell<Collector> = const { RefCell::new(Collector::Absent) };
}

impl Seen {
    /// Runs work whose reads do not wait for the log. Its result may only be revealed when what they have seen is durable.
    pub fn collect<T>(work: impl FnOnce() -> T) -> (T, Option<Self>) {
        /// Restores the collector of the caller, also after a panic.
        struct Restore(Collector);
        impl Drop for Restore {
            fn drop(&mut self) {
                COLLECTOR.set(std::mem::replace(&mut self.0, Collector::Absent));
            }
        }

        let _outer = Restore(COLLECTOR.replace(Collector::Empty));
        let result = work();
        match COLLECTOR.replace(Collector::Absent) {
            Collector::Filled(seen) if !seen.is_durable() => (result, Some(seen)),
            Collector::Filled(_) | Collector::Empty | Collector::Absent => (result, None),
        }
    }

    /// Notes that a result depends on some entries of the snapshot at a position. It must be called after that snapshot
    /// was taken. Outside of [`Seen::collect`], it waits until their hard writes are durable.
    #[inline]
    pub fn note(
        engine: &Arc<dyn Engine>,
        snapshot: LogPosition,
        entries: Entries<'_>,
    ) -> Result<(), StorageError> {
        let Some(pending) = engine.pending_writes() else { return Ok(()) };
        let durable = engine.durable();
        if snapshot <= durable {
            return Ok(());
        }

        // A later write of a key hides the position of the one that the snapshot has.
        let position = pending.last_of(entries).min(snapshot);
        if position <= durable || COLLECTOR.with_borrow_mut(|collector| collector.add(engine, position)) {
            return Ok(());
        }
        engine.wait_durable(position)
    }

    /// The same snapshot, which notes all that is read from it.
    pub fn watch(engine: &Arc<dyn Engine>, snapshot: Arc<dyn Snapshot>) -> Arc<dyn Snapshot> {
        if engine.pending_writes().is_none() {
            return snapshot;
        }
        let watcher = Watcher { engine: Arc::clone(engine), snapshot: snapshot.position() };
        Arc::new(Watched { snapshot, watcher })
    }

    /// The position up to which the log must be durable.
    pub fn position(&self) -> LogPosition {
        self.position
    }

    /// Whether the result may be revealed now.
    pub fn is_durable(&self) -> bool {
        self.engine.durable() >= self.position
    }

    /// Calls `done` when the result may be revealed, or with the error that prevents it.
    pub fn when_durable(&self, done: WhenReached) {
        self.engine.when_durable(self.position, done);
    }
}

impl Collector {
    /// Returns whether the caller of [`Seen::collect`] will wait for the position.
    fn add(&mut self, engine: &Arc<dyn Engine>, position: LogPosition) -> bool {
        match self {
            Self::Empty => *self = Self::Filled(Seen { engine: Arc::clone(engine), position }),
            Self::Filled(seen) if Arc::ptr_eq(&seen.engine, engine) => {
                seen.position = seen.position.max(position);
            }
            Self::Filled(_) | Self::Absent => return false,
        }
        true
    }
}

/// Notes the reads of one snapshot.
#[derive(Clone)]
pub(crate) struct Watcher {
    engine: Arc<dyn Engine>,
    snapshot: LogPosition,
}

impl Watcher {
    pub(crate) fn note(&self, entries: Entries<'_>) -> Result<(), StorageError> {
        Seen::note(&self.engine, self.snapshot, entries)
    }
}

struct Watched {
    snapshot: Arc<dyn Snapshot>,
    watcher: Watcher,
}

impl Snapshot for Watched {
    fn position(&self) -> LogPosition {
        self.snapshot.position()
    }

    fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        self.watcher.note(Entries::Key(tree, key))?;
        self.snapshot.get(tree, key)
    }

    fn lookup(&self, tree: TreeId) -> Lookup {
        self.snapshot.lookup(tree).watched_by(self.watcher.clone())
    }

    fn range(&self, tree: TreeId, range: KeyRange, direction: Direction) -> Cursor {
        self.snapshot.range(tree, range, direction).watched_by(tree, self.watcher.clone())
    }

    fn count(&self, tree: TreeId, range: &KeyRange) -> Result<u64, StorageError> {
        self.watcher.note(Entries::Range(tree, range))?;
        self.snapshot.count(tree, range)
    }

    fn nth_key(&self, tree: TreeId, range: &KeyRange, n: u64) -> Result<Option<Bytes>, StorageError> {
        self.watcher.note(Entries::Range(tree, range))?;
        self.snapshot.nth_key(tree, range, n)
    }

    /// Not noted: the parts are read, and where they meet does not matter.
    fn split(&self, tree: TreeId, range: &KeyRange, parts: usize) -> Result<Vec<Bytes>, StorageError> {
        self.snapshot.split(tree, range, parts)
    }

    fn trees(&self) -> Result<Vec<(TreeId, u64)>, StorageError> {
        self.watcher.note(Entries::All)?;
        self.snapshot.trees()
    }

    fn fetch(&self, tree: TreeId, stubs: &[Stubbed]) -> Result<Vec<Option<Bytes>>, StorageError> {
        self.snapshot.fetch(tree, stubs)
    }
}
