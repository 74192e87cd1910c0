//! The changes that are relevant for a feed, as far as writers can quickly determine them: by
//! primary key or by the values of an index.

use std::collections::HashMap;
use std::ops::Bound;

use bytes::Bytes;
use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_datum::key::{KeyError, encode_long_primary, encode_primary_bound};
use photondb_plan::feed::FeedScope;
use photondb_reql::ReqlError;
use photondb_table::{Change, DatumRange, KeyRange};

/// The changes that are relevant for a feed.
#[derive(Clone, Debug)]
pub(crate) enum Interest {
    /// All changes.
    All,
    /// Changes of one key.
    Point(Bytes),
    /// Changes of a key range. Boxed, because it is much larger than the other variants.
    Range(Box<KeyRange>),
    /// Changes of some keys, with the number of times that each appears in the query.
    Keys(HashMap<Bytes, usize>),
    /// Changes of documents that have one of these index values, before or after the change.
    Index { index: IndexId, ranges: Vec<DatumRange> },
}

impl Interest {
    /// The changes of the documents in a scope.
    pub(crate) fn of(scope: &FeedScope) -> Result<Self, ReqlError> {
        match scope {
            FeedScope::Point { key } => Self::point(key),
            FeedScope::Primary { range } | FeedScope::OrderLimit { index: None, range, .. } => {
                Self::range(range)
            }
            FeedScope::PrimaryKeys { keys } => Self::keys(keys),
            FeedScope::Index { index, ranges } => Ok(Self::Index { index: *index, ranges: ranges.clone() }),
            FeedScope::OrderLimit { index: Some(index), range, .. } => {
                Ok(Self::Index { index: *index, ranges: vec![range.clone()] })
            }
        }
    }

    /// Whether a change is relevant. One without the values of the index is, so that the feed reports why it cannot use
    /// the index.
    pub(crate) fn includes(&self, change: &Change) -> bool {
        let Self::Index { index, ranges } = self else { return self.may_include(&change.key) };
        change.index_values(*index).is_none_or(|values| {
            values.old.iter().chain(&values.new).any(|value| ranges.iter().any(|range| range.contains(value)))
        })
    }

    /// Whether changes of a primary key can be relevant.
    pub(crate) fn may_include(&self, key: &Bytes) -> bool {
        match self {
            Self::All | Self::Index { .. } => true,
            Self::Point(wanted) => wanted == key,
            Self::Range(range) => range.contains(key),
            Self::Keys(keys) => keys.contains_key(key),
        }
    }

    pub(crate) fn point(key: &Datum) -> Result<Self, ReqlError> {
        Ok(Self::Point(encode_long_primary(key).map_err(wrong_key)?))
    }

    pub(crate) fn range(range: &DatumRange) -> Result<Self, ReqlError> {
        if matches!((&range.left, &range.right), (Bound::Unbounded, Bound::Unbounded)) {
            return Ok(Self::All);
        }
        Ok(Self::Range(Box::new(KeyRange::new(bound(&range.left)?, bound(&range.right)?))))
    }

    /// Counts how often each key appears in the query.
    pub(crate) fn keys(keys: &[Datum]) -> Result<Self, ReqlError> {
        let mut counts = HashMap::with_capacity(keys.len());
        for key in keys {
            *counts.entry(encode_long_primary(key).map_err(wrong_key)?).or_insert(0) += 1;
        }
        Ok(Self::Keys(counts))
    }
}

fn bound(bound: &Bound<Datum>) -> Result<Bound<Bytes>, ReqlError> {
    let encode = |value| encode_primary_bound(value).map_err(wrong_key);
    Ok(match bound {
        Bound::Unbounded => Bound::Unbounded,
        Bound::Included(value) => Bound::Included(encode(value)?),
        Bound::Excluded(value) => Bound::Excluded(encode(value)?),
    })
}

fn wrong_key(error: KeyError) -> ReqlError {
    ReqlError::logic(error.to_string())
}
