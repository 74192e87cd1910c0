//! Reads that only need the documents of some [sets](crate::DocumentSet).
//!
//! Each set is a range of a tree whose entries are in the order of primary keys. So the sets are [merged](merge) for a
//! read in that order. A read in the order of another index may [sort](sorted) their documents instead.

mod merge;
mod sorted;

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{TreeId, inline_budget};
use photondb_datum::key::successor;
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError};

use super::keys;
use super::table::{OpenIndex, TableState};
use crate::error::TableError;
use crate::limits::NARROWED_KEYS_MAX;
use crate::read::DocumentSet;

pub(crate) use merge::{KeyMerge, SubsetWalk};
pub(crate) use sorted::SubsetByIndex;

/// The documents of some sets.
#[derive(Clone)]
pub(crate) struct Subset {
    documents: TreeId,
    parts: Vec<Part>,
}

/// One set.
#[derive(Clone)]
enum Part {
    Keys(KeyRange),
    /// The entries of an index that begin with an encoded value. If that is truncated, some belong to other values.
    Entries {
        index: Arc<OpenIndex>,
        value: Bytes,
        is_truncated: bool,
    },
}

impl Subset {
    pub(crate) fn new(state: &TableState, sets: &[DocumentSet]) -> Result<Self, TableError> {
        let part = |set: &DocumentSet| -> Result<Part, TableError> {
            Ok(match set {
                DocumentSet::Keys(range) => Part::Keys(keys::primary_range(range)?),
                DocumentSet::IndexValue { index, value } => {
                    let (index, key) = (state.readable_index(*index)?.clone(), keys::secondary(value)?);
                    Part::Entries { index, value: key.bytes, is_truncated: key.truncated }
                }
            })
        };
        Ok(Self { documents: state.layout.tree, parts: sets.iter().map(part).collect::<Result<_, _>>()? })
    }

    /// The primary keys, if they are a single range.
    pub(crate) fn as_range(&self) -> Option<&KeyRange> {
        match self.parts.as_slice() {
            [Part::Keys(keys)] => Some(keys),
            _ => None,
        }
    }

    /// Fails if one of the indexes has been removed.
    pub(crate) fn check_present(&self) -> Result<(), TableError> {
        self.parts.iter().try_for_each(|part| match part {
            Part::Keys(_) => Ok(()),
            Part::Entries { index, .. } => index.check_present(),
        })
    }

    /// Number of documents with primary keys in a range. Those in several sets count several times.
    pub(crate) fn estimate(&self, snapshot: &Arc<dyn Snapshot>, keys: &KeyRange) -> Result<u64, TableError> {
        let mut rows = 0;
        for part in &self.parts {
            inline_budget::before_row(0).map_err(StorageError::from)?;
            let (tree, range) = self.place(part, keys);
            rows += if range.is_empty() { 0 } else { snapshot.count(tree, &range)? };
        }
        Ok(rows)
    }

    /// The encoded primary keys in ascending order, unless there are more than `keys_max`, or too many to be kept.
    pub(crate) fn keys(
        &self,
        snapshot: &Arc<dyn Snapshot>,
        keys_max: u64,
    ) -> Result<Option<Vec<Bytes>>, TableError> {
        if self.estimate(snapshot, &KeyRange::all())? > keys_max.min(NARROWED_KEYS_MAX) {
            return Ok(None);
        }
        self.first_keys(snapshot, usize::MAX).map(Some)
    }

    /// The first encoded primary keys in ascending order.
    pub(crate) fn first_keys(
        &self,
        snapshot: &Arc<dyn Snapshot>,
        count: usize,
    ) -> Result<Vec<Bytes>, TableError> {
        let (mut merge, mut keys) =
            (KeyMerge::new(self.clone(), KeyRange::all(), Direction::Forward), Vec::new());
        while keys.len() < count
            && let Some(key) = merge.next(snapshot)?
        {
            inline_budget::before_row(0).map_err(StorageError::from)?;
            keys.push(key);
        }
        Ok(keys)
    }

    /// The entries of a set whose documents have primary keys in a range.
    fn place(&self, part: &Part, keys: &KeyRange) -> (TreeId, KeyRange) {
        let (index, value) = match part {
            Part::Keys(own) => return (self.documents, own.intersection(keys)),
            Part::Entries { index, value, .. } => (index, value),
        };
        let before = |key: &[u8]| Bytes::from([value, key].concat());
        // A number can follow the primary key.
        let after = |key: &[u8]| successor(&before(key)).map(Bytes::from);
        let start = match &keys.start {
            Bound::Unbounded => Some(value.clone()),
            Bound::Included(key) => Some(before(key)),
            Bound::Excluded(key) => after(key),
        };
        let end = match &keys.end {
            Bound::Unbounded => successor(value).map(Bytes::from),
            Bound::Included(key) => after(key),
            Bound::Excluded(key) => Some(before(key)),
        };
        // Successors exist, because values begin with a tag below `ff`.
        let start = start.map_or(Bound::Unbounded, Bound::Included);
        (index.tree, KeyRange::new(start, end.map_or(Bound::Unbounded, Bound::Excluded)))
    }
}

impl Part {
    /// Number of bytes before the primary key in the keys of its entries.
    fn prefix_bytes(&self) -> usize {
        match self {
            Self::Keys(_) => 0,
            Self::Entries { value, .. } => value.len(),
        }
    }
}
