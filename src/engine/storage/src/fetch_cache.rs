//! The cache of values that were fetched from other servers.
//!
//! A value is only returned for a [stub](crate::stub) that has its hash. So it is valid in every snapshot, and writes need
//! not invalidate it. Reshaped values are not cached, because their stubs have the hashes of their former shapes.
//!
//! Scans store *runs* of consecutive values under the first key, because a lookup for each value would add a fifth to their
//! time. The hashes in the stubs determine where runs begin, so scans of different ranges and versions agree on that.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use photondb_base::TreeId;
use quick_cache::sync::Cache;
use quick_cache::{Equivalent, Weighter};

use crate::cold::reshapings;
use crate::engine::Engine;
use crate::memory_loan::MemoryLoan;
use crate::store::allocated_bytes;
use crate::stub::{STUB_BYTES, is_value_of, value_bytes};

/// It takes at most this fraction of the engine's cache. The rest remains for indexes and for the server's own values.
const CACHE_FRACTION: u64 = 4;
/// Memory is borrowed from the engine's cache in steps of this many bytes.
const LOAN_BYTES: u64 = 256 * 1024;
/// Memory of an entry in addition to its bytes.
const ENTRY_BYTES: u64 = 160;
/// The number of entries determines how many evicted keys are remembered, so that scans displace little.
const ESTIMATED_ENTRY_BYTES: u64 = 2048;
const ESTIMATED_ENTRIES_MAX: u64 = 1 << 20;
/// The mean number of values in a run, and the maximum size in bytes of those after the first.
const RUN_VALUES: u8 = 32;
const RUN_BYTES_MAX: usize = 64 * 1024;

/// The rest of the run that a scan is reading: keys, each followed by the identity of its stub and its value.
#[derive(Default)]
pub struct CachedRun(Bytes);

impl CachedRun {
    /// Removes the next value, if it is that of a stub.
    fn take(&mut self, key: &[u8], stub: &[u8]) -> Option<Bytes> {
        let length = value_bytes(stub);
        let value = self.0.strip_prefix(key)?.strip_prefix(identity(stub))?.get(..length)?;
        if !is_value_of(stub, value) {
            return None;
        }

        self.0.advance(key.len() + STUB_BYTES);
        Some(self.0.split_to(length))
    }
}

/// What all stubs of a value have in common, wherever it is stored. Unlike a whole stub, it has a fixed length.
fn identity(stub: &[u8]) -> &[u8] {
    stub.get(..STUB_BYTES).unwrap_or(stub)
}

fn begins_run(stub: &[u8]) -> bool {
    stub.last().is_some_and(|byte| byte.is_multiple_of(RUN_VALUES))
}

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
    fn weight(&self, _key: &Key, run: &Bytes) -> u64 {
        memory_bytes(run.len())
    }
}

fn memory_bytes(bytes: usize) -> u64 {
    allocated_bytes(bytes) as u64 + ENTRY_BYTES
}

/// Fetched values. Their memory is taken from the cache of an engine.
pub struct FetchCache {
    engine: Arc<dyn Engine>,
    /// Runs by their first keys.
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
        self.get_next(tree, key, stub, &mut CachedRun::default())
    }

    /// The same for a scan, which keeps its place in `run`.
    pub fn get_next(&self, tree: TreeId, key: &[u8], stub: &[u8], run: &mut CachedRun) -> Option<Bytes> {
        run.take(key, stub).or_else(|| {
            let mut found = CachedRun(self.entries.get(&BorrowedKey(tree, key))?);
            let value = found.take(key, stub)?;
            *run = found;
            Some(value)
        })
    }

    /// Adds the value of a stub, and replaces any other version.
    pub fn insert(&self, tree: TreeId, key: &[u8], stub: &[u8], value: &[u8]) {
        if reshapings(stub).is_none() {
            self.insert_run(tree, &[[key, stub, value]]);
        }
    }

    /// Adds consecutive values of a scan, each as its key, its stub and the value. Moves `run` behind them, so that the
    /// scan can continue in a run that was already cached.
    pub fn insert_scanned(&self, tree: TreeId, mut scanned: &[[&[u8]; 3]], run: &mut CachedRun) {
        // The beginning of their run is missing, so the next scan must find the first values by their own keys.
        let mut is_aligned = false;
        while let Some(([key, stub, _], later)) = scanned.split_first() {
            is_aligned |= begins_run(stub);
            let mut bytes = 0;
            let ends_run = |[_, stub, value]: &[&[u8]; 3]| {
                bytes += value.len();
                !is_aligned || begins_run(stub) || bytes > RUN_BYTES_MAX
            };
            let length = later.iter().position(ends_run).map_or(scanned.len(), |others| others + 1);
            let values;
            (values, scanned) = scanned.split_at(length);
            *run = CachedRun(self.entries.get(&BorrowedKey(tree, key)).unwrap_or_default());
            if !values.iter().all(|[key, stub, _]| run.take(key, stub).is_some()) {
                self.insert_run(tree, values);
            }
        }
    }

    fn insert_run(&self, tree: TreeId, run: &[[&[u8]; 3]]) {
        let Some([key, ..]) = run.first() else { return };
        let parts: Vec<&[u8]> =
            run.iter().flat_map(|&[key, stub, value]| [key, identity(stub), value]).collect();

        // A copy, because a slice would keep the whole message in memory.
        let entry = Bytes::from(parts.concat());
        self.entries.insert(Key(tree, entry.slice(..key.len())), entry);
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
    use crate::cold::{ColdPlace, reshaped};
    use crate::stub::stub_of;
    use crate::{Batch, DiskEngine, OpenOptions, SimulatedDisk};

    const TREE: TreeId = TreeId(20);
    const CACHE_BYTES: u64 = 64 << 20;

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
    fn a_value_is_the_same_for_each_kind_of_its_stubs() {
        let (_, cache) = open();
        let value = b"a document";
        let cold = ColdPlace { file: 1, row: 2 }.stub(value);
        let stubs = [stub_of(value), cold.clone()];
        for inserted in &stubs {
            cache.insert(TREE, b"key", inserted, value);
            cache.insert(TREE, b"key", &reshaped(&cold, 1), b"A DOCUMENT");
            for wanted in &stubs {
                assert_eq!(cache.get(TREE, b"key", wanted).unwrap(), "a document");
            }
            assert_eq!(cache.get(TREE, b"key", &reshaped(&cold, 1)), None);
        }
    }

    #[test]
    fn a_value_without_its_hash_is_not_returned() {
        let (_, cache) = open();
        cache.insert(TREE, b"key", &stub_of(b"right"), b"wrong");
        assert_eq!(cache.get(TREE, b"key", &stub_of(b"right")), None);
    }

    #[test]
    fn scans_find_their_runs_after_changes() {
        let (_, cache) = open();
        let entry = |number: u32, version: u32| {
            let value = Bytes::from(format!("{number} in version {version}"));
            [Bytes::from(number.to_be_bytes().to_vec()), stub_of(&value), value]
        };
        let mut table: Vec<[Bytes; 3]> = (0..2000).map(|number| entry(number, 0)).collect();
        // Returns how often it has fetched a hundred values.
        let scan = |mut rest: &[[Bytes; 3]]| {
            let (mut run, mut fetches) = (CachedRun::default(), 0);
            while let Some([key, stub, value]) = rest.first() {
                let found = cache.get_next(TREE, key, stub, &mut run);
                assert!(found.iter().all(|found| found == value));
                let count = if found.is_some() { 1 } else { rest.len().min(100) };
                if found.is_none() {
                    let fetched = rest[..count].iter().map(|entry| entry.each_ref().map(|part| &part[..]));
                    cache.insert_scanned(TREE, &fetched.collect::<Vec<_>>(), &mut run);
                    fetches += 1;
                }
                rest = &rest[count..];
            }
            fetches
        };
        assert_eq!([scan(&table), scan(&table)], [20, 0]);
        assert!(cache.entries.len() < table.len() / 2);
        table[777] = entry(777, 1);
        table.remove(1500);
        assert!((1..=4).contains(&scan(&table)));
        assert_eq!(scan(&table), 0);
    }

    #[test]
    fn both_caches_stay_within_one_limit() {
        let (engine, cache) = open();
        let (value, keys) = ([7; 1000], || (0..80_000_u32).map(u32::to_be_bytes));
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
