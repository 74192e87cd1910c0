//! Finds the items of an array by their hashes, so that sets can grow item by item.

use std::hash::BuildHasher;

use hashbrown::{DefaultHashBuilder, HashTable};

use crate::datum::Datum;

/// Number of items up to which a set is searched linearly.
const FEW_MAX: usize = 8;
/// Memory for the position of an item, including free entries.
pub(crate) const ENTRY_BYTES: usize = 2 * size_of::<Place>();

/// The position of an item, and its hash.
struct Place {
    hash: u64,
    position: usize,
}

/// The positions of the items of a set. The array may only grow.
#[derive(Default)]
pub(crate) struct SetIndex {
    hasher: DefaultHashBuilder,
    /// Empty while there are few items.
    places: HashTable<Place>,
}

impl SetIndex {
    /// Removes repeated items, and creates the index of the others.
    pub(crate) fn of(items: &mut Vec<Datum>) -> Self {
        let mut set = Self::default();
        let mut kept = Vec::with_capacity(items.len());
        for item in items.drain(..) {
            if set.insert(&kept, &item) {
                kept.push(item);
            }
        }
        *items = kept;
        set
    }

    /// Returns whether an item is new. The caller must append it to the others in this case.
    pub(crate) fn insert(&mut self, items: &[Datum], item: &Datum) -> bool {
        if items.len() < FEW_MAX {
            return !items.contains(item);
        }
        if self.places.is_empty() {
            for (position, item) in items.iter().enumerate() {
                self.add(self.hasher.hash_one(item), position);
            }
        }
        let hash = self.hasher.hash_one(item);
        let is_equal = |place: &Place| place.hash == hash && items.get(place.position) == Some(item);
        if self.places.find(hash, is_equal).is_some() {
            return false;
        }
        self.add(hash, items.len());
        true
    }

    fn add(&mut self, hash: u64, position: usize) {
        self.places.insert_unique(hash, Place { hash, position }, |place| place.hash);
    }
}
