//! An engine that evicts every document as soon as it is written, like a server that holds no replica of any table.
//!
//! In a real cluster, short and new documents stay on all servers, so most tests would never meet a stub.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::packed;
use photondb_storage::stub::{STUB_RANGES, Stubbed, ranges_key, stub_of};
use photondb_storage::{
    Batch, Cursor, Direction, Engine, Health, KeyRange, LogPosition, LogRecords, Lookup, MemoryEngine,
    Operation, Poison, ScrubReport, Snapshot, Statistics, StorageError, TreeId, WhenReached,
};

/// How often a server has asked the replica.
#[derive(Debug, Default)]
pub struct Calls {
    /// For documents.
    pub fetches: AtomicU64,
}

pub(crate) struct EvictingEngine {
    /// Has stubs instead of documents.
    own: MemoryEngine,
    /// Has the documents. Locked while both engines change.
    replica: Mutex<MemoryEngine>,
    calls: Arc<Calls>,
}

struct EvictedSnapshot {
    own: Arc<dyn Snapshot>,
    replica: Arc<dyn Snapshot>,
    calls: Arc<Calls>,
}

impl EvictingEngine {
    pub(crate) fn new(calls: Arc<Calls>) -> Self {
        Self { own: MemoryEngine::new(), replica: Mutex::default(), calls }
    }
}

/// Whether a value is a packed object. The entries of indexes are not.
fn is_document(value: &[u8]) -> bool {
    packed::view(value)
        .is_ok_and(|view| view.as_object().is_some() && view.packed_length() == Some(value.len()))
}

impl Engine for EvictingEngine {
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        let mut evicted = Batch::new();
        for operation in batch.operations() {
            match operation {
                Operation::Put { tree, key, value } if is_document(&value) => {
                    evicted.put(STUB_RANGES, ranges_key(tree), []);
                    evicted.put(tree, key, stub_of(&value));
                }
                Operation::Put { tree, key, value } => evicted.put(tree, key, value),
                Operation::Delete { tree, key } => evicted.delete(tree, key),
                Operation::DropTree { tree } => evicted.drop_tree(tree),
            }
        }
        let replica = self.replica.lock();
        replica.append(batch)?;
        self.own.append(evicted)
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError> {
        self.own.wait_written(position)
    }

    fn when_written(&self, position: LogPosition, done: WhenReached) {
        self.own.when_written(position, done);
    }

    fn written(&self) -> LogPosition {
        self.own.written()
    }

    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError> {
        self.own.wait_durable(position)
    }

    fn when_durable(&self, position: LogPosition, done: WhenReached) {
        self.own.when_durable(position, done);
    }

    fn durable(&self) -> LogPosition {
        self.own.durable()
    }

    fn applied(&self) -> LogPosition {
        self.own.applied()
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        let replica = self.replica.lock();
        Arc::new(EvictedSnapshot {
            own: self.own.snapshot(),
            replica: replica.snapshot(),
            calls: Arc::clone(&self.calls),
        })
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.own.checkpoint()
    }

    fn statistics(&self) -> Statistics {
        self.own.statistics()
    }

    fn poison(&self) -> &Poison {
        self.own.poison()
    }

    fn health(&self) -> Health {
        self.own.health()
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        self.own.scrub()
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.replica.lock().log_since(position)
    }
}

impl Snapshot for EvictedSnapshot {
    fn position(&self) -> LogPosition {
        self.own.position()
    }

    fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        self.own.get(tree, key)
    }

    fn lookup(&self, tree: TreeId) -> Lookup {
        self.own.lookup(tree)
    }

    fn range(&self, tree: TreeId, range: KeyRange, direction: Direction) -> Cursor {
        self.own.range(tree, range, direction)
    }

    fn count(&self, tree: TreeId, range: &KeyRange) -> Result<u64, StorageError> {
        self.own.count(tree, range)
    }

    fn nth_key(&self, tree: TreeId, range: &KeyRange, n: u64) -> Result<Option<Bytes>, StorageError> {
        self.own.nth_key(tree, range, n)
    }

    fn split(&self, tree: TreeId, range: &KeyRange, parts: usize) -> Result<Vec<Bytes>, StorageError> {
        self.own.split(tree, range, parts)
    }

    fn trees(&self) -> Result<Vec<(TreeId, u64)>, StorageError> {
        self.own.trees()
    }

    fn fetch(&self, tree: TreeId, stubs: &[Stubbed]) -> Result<Vec<Option<Bytes>>, StorageError> {
        self.calls.fetches.fetch_add(1, Ordering::Relaxed);
        let find =
            |(key, stub): &Stubbed| Ok(self.replica.get(tree, key)?.filter(|found| stub_of(found) == *stub));
        stubs.iter().map(find).collect()
    }
}
