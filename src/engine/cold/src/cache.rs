//! A cache that is bounded by the memory of its values.

use std::hash::Hash;
use std::sync::Arc;

use parking_lot::Mutex;
use quick_cache::{Weighter, unsync};

/// The memory of an entry besides its value.
const ENTRY_BYTES: usize = 256;
const ENTRIES_EXPECTED: usize = 4096;

struct Entry<V> {
    value: Arc<V>,
    bytes: usize,
}

struct ByBytes;

impl<K, V> Weighter<K, Entry<V>> for ByBytes {
    fn weight(&self, _: &K, entry: &Entry<V>) -> u64 {
        (ENTRY_BYTES + entry.bytes) as u64
    }
}

/// It is not divided into shards, because one value can be larger than a shard would be.
pub(crate) struct Cache<K, V>(Mutex<unsync::Cache<K, Entry<V>, ByBytes>>);

impl<K: Eq + Hash, V> Cache<K, V> {
    pub(crate) fn new(bytes_max: u64) -> Self {
        Self(Mutex::new(unsync::Cache::with_weighter(ENTRIES_EXPECTED, bytes_max, ByBytes)))
    }

    /// Changes the limit, and returns the memory of the entries that remain.
    pub(crate) fn limit(&self, bytes_max: u64) -> u64 {
        let mut entries = self.0.lock();
        if entries.capacity() != bytes_max {
            entries.set_capacity(bytes_max);
        }
        entries.weight()
    }

    pub(crate) fn get(&self, key: &K) -> Option<Arc<V>> {
        self.0.lock().get(key).map(|entry| Arc::clone(&entry.value))
    }

    pub(crate) fn insert(&self, key: K, bytes: usize, value: V) -> Arc<V> {
        let value = Arc::new(value);
        self.0.lock().insert(key, Entry { value: Arc::clone(&value), bytes });
        value
    }
}
