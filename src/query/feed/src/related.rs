//! The keys by which a shape finds the rows that are related to those of its parent.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_datum::key::{encode_primary_in, encode_secondary};
use photondb_plan::live::Difference;
use photondb_plan::shapes::{KeyField, Relation};
use photondb_table::{DatumRange, Source};

/// The memory of a key besides its bytes.
const KEY_OVERHEAD_BYTES: usize = 64;

/// The keys in the rows of a parent.
pub(crate) struct RelatedKeys {
    field: KeyField,
    /// Where they are looked up. `None` for the primary key.
    pub(crate) index: Option<IndexId>,
    has_long_keys: bool,
    /// How often the rows have each of them.
    counts: BTreeMap<Datum, usize>,
    bytes: usize,
}

impl RelatedKeys {
    pub(crate) fn new(relation: &Relation) -> Self {
        Self {
            field: relation.keys.clone(),
            index: relation.index,
            has_long_keys: relation.has_long_keys,
            counts: BTreeMap::new(),
            bytes: 0,
        }
    }

    pub(crate) fn clear(&mut self) {
        self.counts.clear();
        self.bytes = 0;
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn contains(&self, key: &Datum) -> bool {
        self.counts.contains_key(key)
    }

    /// Finds all related rows.
    pub(crate) fn source(&self) -> Source {
        self.source_of(self.counts.keys())
    }

    /// Finds the rows of some keys.
    pub(crate) fn source_of<'a>(&self, keys: impl Iterator<Item = &'a Datum>) -> Source {
        match self.index {
            Some(index) => Source::Index { index, ranges: keys.cloned().map(DatumRange::point).collect() },
            None => Source::PrimaryKeys(keys.cloned().collect()),
        }
    }

    /// Counts a row of the parent.
    pub(crate) fn add(&mut self, row: &Datum) {
        for key in self.keys_of(row) {
            let bytes = key.packed_bytes() + KEY_OVERHEAD_BYTES;
            let count = self.counts.entry(key).or_default();
            if *count == 0 {
                self.bytes += bytes;
            }
            *count += 1;
        }
    }

    fn remove(&mut self, row: &Datum) {
        for key in self.keys_of(row) {
            let Some(count) = self.counts.get_mut(&key) else { continue };
            *count -= 1;
            if *count == 0 {
                self.counts.remove(&key);
                self.bytes = self.bytes.saturating_sub(key.packed_bytes() + KEY_OVERHEAD_BYTES);
            }
        }
    }

    /// Follows the changes of the parent. Returns the keys that have come or gone.
    pub(crate) fn apply(&mut self, changes: &[Difference]) -> BTreeSet<Datum> {
        let rows = changes.iter().flat_map(|change| change.old.iter().chain(&change.new));
        let touched: BTreeSet<Datum> = rows.flat_map(|row| self.keys_of(row)).collect();
        let present = |all: &Self| -> BTreeSet<Datum> {
            touched.iter().filter(|key| all.contains(key)).cloned().collect()
        };
        let before = present(self);

        for Difference { old, new } in changes {
            if let Some(old) = old {
                self.remove(old);
            }
            if let Some(new) = new {
                self.add(new);
            }
        }
        &before ^ &present(self)
    }

    /// Leaves out null and other values that cannot be keys, so that one such row does not stop the replica.
    fn keys_of(&self, row: &Datum) -> Vec<Datum> {
        let values: Vec<Datum> = match &self.field {
            KeyField::Value(name) => row.get(name).into_iter().collect(),
            KeyField::Elements(name) => match row.get(name) {
                Some(Datum::Array(elements)) => elements.iter().collect(),
                _ => Vec::new(),
            },
        };
        let is_key = |value: &&Datum| match self.index {
            Some(_) => !value.is_null() && encode_secondary(value).is_ok(),
            None => encode_primary_in(value, || self.has_long_keys).is_ok(),
        };

        // Copies, because parts of documents would keep their pages in memory.
        values.iter().filter(is_key).map(|key| key.view().to_datum()).collect()
    }
}
