//! The cache of values that were fetched from other servers.
//!
//! An entry is only returned for the [stub](crate::stub) that it was fetched for. So it is valid in every snapshot, and
//! writes need not invalidate it.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use photondb_base::TreeId;
use quick_cache::sync::Cache;
use quick_cache::{Equivalent, Weighter};

use crate::engine::Engine;
use crate::memory_loan::MemoryLoan;
use crate::store::allocated_bytes;
use crate::stub::STUB_BYTES;

/// It takes at most this fraction of the engine's cache. The rest remains for indexes and for the server's own values.
const CACHE_FRACTION: u64 = 4;
/// Memory is borrowed from the engine's cache in steps of this many bytes.
const LOAN_BYTES: u64 = 256 * 1024;
/// Memory of an entry in addition to its bytes.
const ENTRY_BYTES: u64 = 160;
/// The number of entries determines how many evicted keys are remembered, so that scans displace little.
const ESTIMATED_ENTRY_BYTES: u64 = 2048;
const ESTIMATED_ENTRIES_MAX: u64 = 1 << 20;

#[derive(PartialEq, Eq, Hash)]
struct Key(TreeId, Bytes);

/// A [`Key`] for lookups, with the same hash.
#[derive(Hash)]
struct BorrowedKey<'a>(TreeId, &'a [u8]);

impl Equivalent<Key> for BorrowedKey<'_> {
    fn equivalent(&self, key: &Key) -> bool {
        self.0 == key.0 && self.1 == key.1
    }
}

#[derive(Clone)]
struct EntryBytes;

impl Weighter<Key, Bytes> for EntryBytes {
    fn weight(&self, key: &Key, entry: &Bytes) -> u64 {
        memory_bytes(key.1.len() + entry.len())
    }
}

fn memory_bytes(bytes: usize) -> u64 {
    allocated_bytes(bytes) as u64 + ENTRY_BYTES
}

/// Fetched values. Their memory is taken from the cache of an engine.
pub struct FetchCache {
    engine: Arc<dyn Engine>,
    /// For each key, a stub followed by its value.
    entries: Cache<Key, Bytes, EntryBytes>,
    /// The size of the loan in bytes, and the loan.
    borrowed: Mutex<(u64, MemoryLoan)>,
}

impl FetchCache {
    /// An empty cache. It stays empty if the engine has none.
    pub fn new(engine: Arc<dyn Engine>) -> Self {
        let bytes_max = engine.statistics().cache_bytes_max / CACHE_FRACTION;
        let estimate = (bytes_max / ESTIMATED_ENTRY_BYTES).clamp(1, ESTIMATED_ENTRIES_MAX) as usize;
        let entries = Cache::with_weighter(estimate, bytes_max, EntryBytes);
        Self { engine, entries, borrowed: Mutex::default() }
    }

    /// The value of a stub, if it is cached.
    pub fn get(&self, tree: TreeId, key: &[u8], stub: &[u8]) -> Option<Bytes> {
        let mut entry = self.entries.get(&BorrowedKey(tree, key)).filter(|entry| entry.starts_with(stub))?;
        entry.advance(stub.len());
        Some(entry)
    }

    /// Adds the value of a stub, and replaces any other version.
    pub fn insert(&self, tree: TreeId, key: &[u8], stub: &[u8], value: &[u8]) {
        // A copy, because a slice would keep the whole message in memory.
        let mut entry = Bytes::from([key, stub, value].concat());
        self.entries.insert(Key(tree, entry.split_to(key.len())), entry);
    }

    /// Whether there is room for a number of values with this length in bytes, including their keys.
    pub fn can_hold(&self, count: u64, bytes: usize) -> bool {
        count.saturating_mul(memory_bytes(bytes + STUB_BYTES)) <= self.entries.capacity()
    }

    /// Removes the values of a tree.
    pub fn remove_tree(&self, tree: TreeId) {
        self.entries.retain(|key, _| key.0 != tree);
    }

    /// Its size in bytes.
    pub fn bytes(&self) -> u64 {
        self.entries.weight()
    }

    /// Adapts its limit to the cache of the engine, and the loan to its size. Must be called regularly.
    pub fn resize(&self) {
        let mut borrowed = self.borrowed.lock();
        let bytes_max = self.engine.statistics().cache_bytes_max / CACHE_FRACTION;
        if self.entries.capacity() != bytes_max {
            self.entries.set_capacity(bytes_max);
        }
        let bytes = self.bytes().next_multiple_of(LOAN_BYTES);
        if borrowed.0 != bytes {
            // With both loans at once, the engine would evict too many pages.
            borrowed.1 = MemoryLoan::default();
            *borrowed = (bytes, self.engine.borrow_memory(bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stub::stub_of;
    use crate::{Batch, DiskEngine, OpenOptions, SimulatedDisk};

    const TREE: TreeId = TreeId(20);
    const CACHE_BYTES: u64 = 16 << 20;

    fn open() -> (Arc<dyn Engine>, FetchCache) {
        let disk = Arc::new(SimulatedDisk::new());
        let options = OpenOptions { cache_bytes_max: CACHE_BYTES, ..OpenOptions::new(disk) };
        let engine: Arc<dyn Engine> = Arc::new(DiskEngine::open(options).unwrap());
        (Arc::clone(&engine), FetchCache::new(engine))
    }

    #[test]
    fn values_are_only_returned_for_their_stubs() {
        let (_, cache) = open();
        let (old, new) = (stub_of(b"old"), stub_of(b"new"));
        cache.insert(TREE, b"key", &old, b"old");
        assert_eq!(cache.get(TREE, b"key", &old).unwrap(), "old");
        assert_eq!(cache.get(TREE, b"key", &new), None);
        // The hash in a stub does not protect against collisions that a client has constructed.
        assert_eq!(cache.get(TREE, b"other", &old), None);
        assert_eq!(cache.get(TreeId(21), b"key", &old), None);

        cache.insert(TREE, b"key", &new, b"new");
        cache.insert(TreeId(21), b"key", &old, b"old");
        assert_eq!(cache.get(TREE, b"key", &old), None);
        assert_eq!(cache.get(TREE, b"key", &new).unwrap(), "new");
        cache.remove_tree(TREE);
        assert_eq!(cache.get(TREE, b"key", &new), None);
        assert_eq!(cache.get(TreeId(21), b"key", &old).unwrap(), "old");
    }

    #[test]
    fn both_caches_stay_within_one_limit() {
        let (engine, cache) = open();
        let (value, keys) = ([7; 1000], || (0..30_000_u32).map(u32::to_be_bytes));
        let mut batch = Batch::new();
        keys().for_each(|key| batch.put(TREE, key, value));
        engine.append(batch).unwrap();
        engine.checkpoint().unwrap();
        let stub = stub_of(&value);
        for bytes_max in [CACHE_BYTES, CACHE_BYTES / 2] {
            engine.set_cache_bytes_max(bytes_max);
            keys().for_each(|key| cache.insert(TREE, &key, &stub, &value));
            cache.resize();
            keys().for_each(|key| assert!(engine.snapshot().get(TREE, &key).unwrap().is_some()));
            let (fetched, own) = (cache.bytes(), engine.statistics().cache_bytes);
            assert!((bytes_max / 5..=bytes_max / 4).contains(&fetched), "{fetched}");
            assert!((bytes_max * 9 / 10..=bytes_max).contains(&(fetched + own)), "{fetched} and {own}");
        }
    }
}
