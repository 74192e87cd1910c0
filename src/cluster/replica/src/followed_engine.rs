//! The engine of a member, which passes the leader's changes to the read replica.

use std::sync::Arc;

use parking_lot::RwLock;
use photondb_storage::{
    Batch, Engine, Headroom, Health, LogHistory, LogMark, LogPosition, LogRecords, MemoryLoan, Poison,
    ScrubReport, Snapshot, Statistics, StorageError, WhenReached,
};

/// Applies the batches of a [`FollowedEngine`], and reports their changes to its readers.
pub trait BatchFollower: Send + Sync {
    /// Appends a batch of the leader to the engine.
    fn apply(&self, engine: &dyn Engine, batch: Batch) -> Result<LogPosition, StorageError>;
}

/// An engine whose changes also reach the changefeeds of a read replica.
pub struct FollowedEngine {
    inner: Arc<dyn Engine>,
    read_replica: RwLock<Option<Arc<dyn BatchFollower>>>,
}

impl FollowedEngine {
    /// Wraps an engine, at first without a read replica.
    pub fn new(inner: Arc<dyn Engine>) -> Self {
        Self { inner, read_replica: RwLock::default() }
    }

    /// Sets the database that applies all further changes.
    pub fn set_read_replica(&self, replica: Option<Arc<dyn BatchFollower>>) {
        *self.read_replica.write() = replica;
    }
}

impl Engine for FollowedEngine {
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        // While the lock is held, a read replica cannot start and miss this batch.
        match self.read_replica.read().as_deref() {
            Some(replica) => replica.apply(self.inner.as_ref(), batch),
            None => self.inner.append(batch),
        }
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError> {
        self.inner.wait_written(position)
    }

    fn when_written(&self, position: LogPosition, done: WhenReached) {
        self.inner.when_written(position, done);
    }

    fn written(&self) -> LogPosition {
        self.inner.written()
    }

    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError> {
        self.inner.wait_durable(position)
    }

    fn when_durable(&self, position: LogPosition, done: WhenReached) {
        self.inner.when_durable(position, done);
    }

    fn durable(&self) -> LogPosition {
        self.inner.durable()
    }

    fn applied(&self) -> LogPosition {
        self.inner.applied()
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        self.inner.snapshot()
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.inner.checkpoint()
    }

    fn compact(&self, should_continue: &dyn Fn() -> bool) -> Result<(), StorageError> {
        self.inner.compact(should_continue)
    }

    fn borrow_memory(&self, bytes: u64) -> MemoryLoan {
        self.inner.borrow_memory(bytes)
    }

    fn set_cache_bytes_max(&self, bytes: u64) {
        self.inner.set_cache_bytes_max(bytes);
    }

    fn statistics(&self) -> Statistics {
        self.inner.statistics()
    }

    fn headroom(&self) -> Headroom {
        self.inner.headroom()
    }

    fn poison(&self) -> &Poison {
        self.inner.poison()
    }

    fn health(&self) -> Health {
        self.inner.health()
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        self.inner.scrub()
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.inner.log_since(position)
    }

    fn keep_history(&self) -> Result<(), StorageError> {
        self.inner.keep_history()
    }

    fn history_bytes(&self) -> u64 {
        self.inner.history_bytes()
    }

    fn log_mark(&self, position: LogPosition) -> Result<LogMark, StorageError> {
        self.inner.log_mark(position)
    }

    fn log_after(&self, mark: LogMark) -> Result<LogHistory, StorageError> {
        self.inner.log_after(mark)
    }
}
