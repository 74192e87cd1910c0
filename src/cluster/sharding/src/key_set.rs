//! Sets of keys that consist of ranges.

use std::ops::Bound;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::{Datum, packed};
use photondb_storage::stub::{STUB_RANGES, ranges_key};
use photondb_storage::{Batch, Direction, KeyRange, Snapshot, StorageError};
use photondb_table::ShardMap;

/// A set of keys, as the ascending keys at which its ranges start and end in turn. The last range may have no end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeySet(Vec<Bytes>);

impl KeySet {
    /// The keys from `start` to before `end`.
    pub(crate) fn range(start: Bytes, end: Option<Bytes>) -> Self {
        match end {
            Some(end) if end <= start => Self::default(),
            end => Self([start].into_iter().chain(end).collect()),
        }
    }

    /// The keys of a shard.
    pub(crate) fn of_shard(map: &ShardMap, shard: usize) -> Self {
        Self::range(map.shards[shard].start.clone(), map.end_of(shard))
    }

    /// Returns `None` unless the keys ascend.
    pub(crate) fn from_bounds(bounds: Vec<Bytes>) -> Option<Self> {
        bounds.is_sorted_by(|a, b| a < b).then_some(Self(bounds))
    }

    pub(crate) fn bounds(&self) -> &[Bytes] {
        &self.0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The start and the end of each range.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = (Bytes, Option<Bytes>)> {
        self.0.chunks(2).map(|range| (range[0].clone(), range.get(1).cloned()))
    }

    pub(crate) fn or(&self, other: &Self) -> Self {
        self.combine(other, |own, other| own || other)
    }

    pub(crate) fn and(&self, other: &Self) -> Self {
        self.combine(other, |own, other| own && other)
    }

    pub(crate) fn without(&self, other: &Self) -> Self {
        self.combine(other, |own, other| own && !other)
    }

    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        !self.and(other).is_empty()
    }

    fn contains(&self, key: &[u8]) -> bool {
        self.0.partition_point(|bound| bound.as_ref() <= key) % 2 == 1
    }

    fn combine(&self, other: &Self, is_included: fn(bool, bool) -> bool) -> Self {
        let mut candidates: Vec<&Bytes> = self.0.iter().chain(&other.0).collect();
        candidates.sort();
        let mut bounds = Vec::new();
        for key in candidates {
            if is_included(self.contains(key), other.contains(key)) != (bounds.len() % 2 == 1) {
                bounds.push(key.clone());
            }
        }
        Self(bounds)
    }

    /// The keys of a tree that can have stubs.
    pub(crate) fn stubs(snapshot: &dyn Snapshot, tree: TreeId) -> Result<Self, StorageError> {
        let record = snapshot.get(STUB_RANGES, &ranges_key(tree))?;
        record.map_or(Ok(Self::default()), |record| Self::decode(&record).ok_or_else(malformed))
    }

    /// The same for all trees that have any.
    pub(crate) fn all_stubs(snapshot: &dyn Snapshot) -> Result<Vec<(TreeId, Self)>, StorageError> {
        let mut cursor = snapshot.range(STUB_RANGES, KeyRange::all(), Direction::Forward);
        let mut all = Vec::new();
        while let Some((key, record)) = cursor.next()? {
            let tree = key.first_chunk().map(|tree| TreeId(u64::from_be_bytes(*tree)));
            all.push(tree.zip(Self::decode(&record)).ok_or_else(malformed)?);
        }
        Ok(all)
    }

    /// Begins a batch that exchanges documents and stubs in a tree. Afterwards, only these keys can have stubs.
    pub(crate) fn begin_exchange(&self, tree: TreeId) -> Batch {
        let mut batch = Batch::new();
        if self.is_empty() {
            batch.delete(STUB_RANGES, ranges_key(tree));
        } else {
            let record = Datum::array(self.0.iter().cloned().map(Datum::Binary));
            batch.put(STUB_RANGES, ranges_key(tree), packed::encode(&record));
        }
        batch
    }

    fn decode(record: &[u8]) -> Option<Self> {
        let binary = |bound| match bound {
            Datum::Binary(bytes) => Some(bytes),
            _ => None,
        };
        let record = packed::decode(Bytes::copy_from_slice(record)).ok()?;
        Self::from_bounds(record.as_array()?.iter().map(binary).collect::<Option<_>>()?)
    }
}

/// The keys from `start` to before `end`.
pub(crate) fn key_range(start: Bytes, end: Option<Bytes>) -> KeyRange {
    KeyRange::new(Bound::Included(start), end.map_or(Bound::Unbounded, Bound::Excluded))
}

fn malformed() -> StorageError {
    StorageError::Corrupt {
        file: "the data".to_owned(),
        offset: 0,
        detail: "a list of key ranges is malformed",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: [&str; 5] = ["", "a", "ab", "b", "c"];

    /// The set that contains the keys whose bits are set, and all keys up to the next one.
    fn set(bits: usize) -> KeySet {
        let part = |at: usize| KeySet::range(KEYS[at].into(), KEYS.get(at + 1).map(|end| (*end).into()));
        (0..KEYS.len()).filter(|at| bits >> at & 1 == 1).fold(KeySet::default(), |set, at| set.or(&part(at)))
    }

    #[test]
    fn sets_are_combined_like_their_members() {
        let all = 0..1 << KEYS.len();
        for (left, right) in all.clone().flat_map(|left| all.clone().map(move |right| (left, right))) {
            assert_eq!(set(left).or(&set(right)), set(left | right));
            assert_eq!(set(left).and(&set(right)), set(left & right));
            assert_eq!(set(left).without(&set(right)), set(left & !right));
            assert_eq!(set(left).overlaps(&set(right)), left & right != 0);
        }
        assert_eq!(set(0b11011).bounds(), ["", "ab", "b"]);
        assert!(KeySet::range("b".into(), Some("b".into())).is_empty());
    }
}
