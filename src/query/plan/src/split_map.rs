//! A hash map for millions of feeds, which never moves all its entries at once.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash};

/// Up to 256 maps, each of which grows by itself. Growing a single one with a million keys would hold its lock for seconds.
pub struct SplitMap<K, V>(HashMap<u8, HashMap<K, V>>);

impl<K, V> Default for SplitMap<K, V> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<K, V> SplitMap<K, V> {
    /// The map to which a key belongs. It may be given in any form that has the same hash.
    pub fn part(&mut self, key: &impl Hash) -> &mut HashMap<K, V> {
        let part = self.0.hasher().hash_one(key) as u8;
        self.0.entry(part).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_found_in_small_parts() {
        let mut map = SplitMap::default();
        for key in 0..25_600 {
            map.part(&key).insert(key, key + 1);
        }
        for key in 0..25_600 {
            let part = map.part(&key);
            assert_eq!(part.get(&key), Some(&(key + 1)));
            assert!(part.len() < 256);
        }
    }
}
