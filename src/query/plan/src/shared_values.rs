//! Finding what feeds share, for as long as one of them is open.

use std::fmt;
use std::hash::Hash;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::split_map::SplitMap;

/// Values by key, which are not kept alive.
pub struct SharedValues<K, V>(Mutex<SplitMap<K, Weak<V>>>);

impl<K, V> Default for SharedValues<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K, V> fmt::Debug for SharedValues<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SharedValues").finish_non_exhaustive()
    }
}

impl<K: Hash + Eq, V> SharedValues<K, V> {
    /// The value, unless it has been dropped.
    pub fn get(&self, key: &K) -> Option<Arc<V>> {
        self.0.lock().part(key).get(key)?.upgrade()
    }

    /// Adds or replaces a value.
    pub fn insert(&self, key: K, value: &Arc<V>) {
        let mut all = self.0.lock();
        let values = all.part(&key);
        // Remove ended values when the map is full, and leave room for as many as remain, so that the costs are amortised.
        if values.len() == values.capacity() {
            values.retain(|_, value| value.strong_count() > 0);
            let remaining = values.len();
            values.reserve(remaining);
        }
        values.insert(key, Arc::downgrade(value));
    }
}
