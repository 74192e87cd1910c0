//! The engine of a server that stores only some documents.

use std::sync::Arc;

use bytes::Bytes;
use photondb_storage::stub::Stubbed;
use photondb_storage::{
    Batch, Cursor, Direction, Engine, Headroom, Health, KeyRange, LogHistory, LogMark, LogPosition,
    LogRecords, Lookup, MemoryLoan, Poison, ScrubReport, Snapshot, Statistics, StorageError, TreeId,
    WhenReached,
};

use crate::fetch::Silent;
use crate::retention::Epoch;
use crate::sharding::Sharding;

/// The engine to which a server applies replicated changes. Its snapshots can fetch the documents of their stubs.
pub struct ShardedEngine(pub Arc<Sharding>);

struct ShardedSnapshot {
    inner: Arc<dyn Snapshot>,
    sharding: Arc<Sharding>,
    /// Makes the other servers keep the documents of this snapshot's stubs.
    _epoch: Arc<Epoch>,
}

impl Snapshot for ShardedSnapshot {
    fn position(&self) -> LogPosition {
        self.inner.position()
    }

    fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        self.inner.get(tree, key)
    }

    fn lookup(&self, tree: TreeId) -> Lookup {
        self.inner.lookup(tree)
    }

    fn range(&self, tree: TreeId, range: KeyRange, direction: Direction) -> Cursor {
        self.inner.range(tree, range, direction)
    }

    fn count(&self, tree: TreeId, range: &KeyRange) -> Result<u64, StorageError> {
        self.inner.count(tree, range)
    }

    fn nth_key(&self, tree: TreeId, range: &KeyRange, n: u64) -> Result<Option<Bytes>, StorageError> {
        self.inner.nth_key(tree, range, n)
    }

    fn split(&self, tree: TreeId, range: &KeyRange, parts: usize) -> Result<Vec<Bytes>, StorageError> {
        self.inner.split(tree, range, parts)
    }

    fn trees(&self) -> Result<Vec<(TreeId, u64)>, StorageError> {
        self.inner.trees()
    }

    fn fetch(&self, tree: TreeId, stubs: &[Stubbed]) -> Result<Vec<Option<Bytes>>, StorageError> {
        self.sharding.fetch(tree, stubs, Silent::Asked)
    }
}

impl Engine for ShardedEngine {
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.0.apply(batch)
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError> {
        self.0.engine.wait_written(position)
    }

    fn when_written(&self, position: LogPosition, done: WhenReached) {
        self.0.engine.when_written(position, done);
    }

    fn written(&self) -> LogPosition {
        self.0.engine.written()
    }

    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError> {
        self.0.engine.wait_durable(position)
    }

    fn when_durable(&self, position: LogPosition, done: WhenReached) {
        self.0.engine.when_durable(position, done);
    }

    fn durable(&self) -> LogPosition {
        self.0.engine.durable()
    }

    fn applied(&self) -> LogPosition {
        self.0.engine.applied()
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        if !self.0.is_used() {
            return self.0.engine.snapshot();
        }
        // While the lock is held, the epoch cannot end before the snapshot.
        let epochs = self.0.epochs.read();
        let (inner, sharding) = (self.0.engine.snapshot(), Arc::clone(&self.0));
        Arc::new(ShardedSnapshot { inner, sharding, _epoch: Arc::clone(&epochs.current) })
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.0.engine.checkpoint()
    }

    fn compact(&self, should_continue: &dyn Fn() -> bool) -> Result<(), StorageError> {
        self.0.engine.compact(should_continue)
    }

    fn borrow_memory(&self, bytes: u64) -> MemoryLoan {
        self.0.engine.borrow_memory(bytes)
    }

    fn set_cache_bytes_max(&self, bytes: u64) {
        self.0.engine.set_cache_bytes_max(bytes);
    }

    fn statistics(&self) -> Statistics {
        self.0.engine.statistics()
    }

    fn headroom(&self) -> Headroom {
        self.0.engine.headroom()
    }

    fn poison(&self) -> &Poison {
        self.0.engine.poison()
    }

    fn health(&self) -> Health {
        self.0.engine.health()
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        self.0.engine.scrub()
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.0.engine.log_since(position)
    }

    fn keep_history(&self) -> Result<(), StorageError> {
        self.0.engine.keep_history()
    }

    fn history_bytes(&self) -> u64 {
        self.0.engine.history_bytes()
    }

    fn log_mark(&self, position: LogPosition) -> Result<LogMark, StorageError> {
        self.0.engine.log_mark(position)
    }

    fn log_after(&self, mark: LogMark) -> Result<LogHistory, StorageError> {
        self.0.engine.log_after(mark)
    }
}
