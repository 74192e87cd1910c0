//! Collecting rows without duplicates.

use std::hash::BuildHasher;

use hashbrown::{DefaultHashBuilder, HashTable};
use photondb_datum::{Datum, DatumRef};

/// Different rows. Each is hashed only once, because hashing reads the whole row.
#[derive(Default)]
pub(crate) struct DistinctRows {
    hasher: DefaultHashBuilder,
    rows: HashTable<(u64, Datum)>,
}

impl DistinctRows {
    /// Rows that are known to be different.
    pub(crate) fn of(rows: Vec<Datum>) -> Self {
        let mut all = Self::default();
        all.rows.reserve(rows.len(), |(hash, _)| *hash);
        for row in rows {
            all.insert(all.hasher.hash_one(&row), row);
        }
        all
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// The hash of a row that is not among the others yet, for [`insert`](Self::insert).
    pub(crate) fn hash_of_new(&self, row: DatumRef<'_>) -> Option<u64> {
        let hash = self.hasher.hash_one(row);
        let is_equal = |(known, other): &(u64, Datum)| *known == hash && other.view() == row;
        self.rows.find(hash, is_equal).is_none().then_some(hash)
    }

    pub(crate) fn insert(&mut self, hash: u64, row: Datum) {
        self.rows.insert_unique(hash, (hash, row), |(hash, _)| *hash);
    }

    /// Adds rows unless they are equal to others.
    pub(crate) fn extend(&mut self, rows: impl IntoIterator<Item = Datum>) {
        for row in rows {
            if let Some(hash) = self.hash_of_new(row.view()) {
                self.insert(hash, row);
            }
        }
    }

    /// The rows in any order.
    pub(crate) fn into_rows(self) -> impl Iterator<Item = Datum> {
        self.rows.into_iter().map(|(_, row)| row)
    }
}
