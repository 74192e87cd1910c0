//! Stubs: short placeholders for values that other servers of a cluster store, or that are in [cold files](crate::cold).
//!
//! A stub consists of a tag, the length of its value (4 bytes, little endian) and a hash of it (16 bytes). To the engine,
//! it is a value like any other. Only trees whose other values never begin with the tag can contain stubs.

use std::collections::HashMap;
use std::ops::Bound;

use bytes::Bytes;
use photondb_base::{TreeId, inline_budget};
use twox_hash::XxHash3_128;

use crate::batch::{OperationRef, OperationRefs};
use crate::cold::{self, is_cold};
use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::range::{Direction, KeyRange};
use crate::view::View;

/// For each tree with stubs, the ranges of keys that can have them. Unlike all other trees, it differs between the servers
/// of a cluster.
pub const STUB_RANGES: TreeId = TreeId(3);
/// Maximum total size of the values that are fetched together, in bytes. A single one can be larger.
pub const FETCH_BYTES_MAX: usize = 4 * 1024 * 1024;

const TAG: u8 = 0xff;
pub(crate) const STUB_BYTES: usize = 21;
pub(crate) const COLD_STUB_BYTES: usize = STUB_BYTES + 8;
pub(crate) const RESHAPED_STUB_BYTES: usize = COLD_STUB_BYTES + 8;
/// Number of keys that a reader looks ahead at first, and at most. Many reads need only a few values.
const AHEAD_KEYS_MIN: usize = 16;
const AHEAD_KEYS_MAX: usize = 4096;

/// A key with its stub.
pub type Stubbed = (Bytes, Bytes);

/// Returns up to the given number of keys that a reader will probably need next.
pub type Upcoming<'a> = &'a dyn Fn(usize) -> Result<Vec<Bytes>, StorageError>;

/// The hash by which stubs identify their values.
pub fn hash_of(value: &[u8]) -> u128 {
    XxHash3_128::oneshot(value)
}

/// The stub that replaces a value.
pub fn stub_of(value: &[u8]) -> Bytes {
    let hash = hash_of(value);
    [&[TAG][..], &(value.len() as u32).to_le_bytes(), &hash.to_le_bytes()].concat().into()
}

/// Whether a stored value is the one that a stub replaces.
pub fn is_value_of(stub: &[u8], stored: &[u8]) -> bool {
    stub.len() != RESHAPED_STUB_BYTES && has_hash_of(stub, stored)
}

/// Whether a value is the one from which a stub was made, before any [reshaping](cold::reshapings).
pub fn has_hash_of(stub: &[u8], stored: &[u8]) -> bool {
    is_stub(stub)
        && !is_stub(stored)
        && stored.len() == value_bytes(stub)
        && stub.get(..STUB_BYTES).is_some_and(|head| head.ends_with(&hash_of(stored).to_le_bytes()))
}

/// Whether a stored value is the one that a stub replaces, or another stub of it.
pub fn is_same_value(stub: &[u8], stored: &[u8]) -> bool {
    if is_stub(stored) {
        stub.get(..STUB_BYTES) == stored.get(..STUB_BYTES)
            && cold::reshapings(stub) == cold::reshapings(stored)
    } else {
        is_value_of(stub, stored)
    }
}

/// Whether a stored value is a stub of either kind.
#[inline]
pub fn is_stub(stored: &[u8]) -> bool {
    stored.first() == Some(&TAG) && matches!(stored.len(), STUB_BYTES | COLD_STUB_BYTES | RESHAPED_STUB_BYTES)
}

/// Whether a stored value is a stub whose value other servers store.
pub fn is_shard_stub(stored: &[u8]) -> bool {
    stored.len() == STUB_BYTES && is_stub(stored)
}

/// The length of a value in bytes, even if only its stub is stored.
pub fn value_bytes(stored: &[u8]) -> usize {
    let length = stored.get(1..).and_then(<[u8]>::first_chunk).filter(|_| is_stub(stored));
    length.map_or(stored.len(), |length| u32::from_le_bytes(*length) as usize)
}

/// The key of a tree in [`STUB_RANGES`].
pub fn ranges_key(tree: TreeId) -> [u8; 8] {
    tree.0.to_be_bytes()
}

/// Whether a tree can contain stubs of shards.
pub fn has_stubs(snapshot: &dyn Snapshot, tree: TreeId) -> Result<bool, StorageError> {
    Ok(snapshot.get(STUB_RANGES, &ranges_key(tree))?.is_some())
}

/// Up to `count` keys of a tree whose values are stubs of shards, in order and beginning at `start`.
pub fn stub_keys(
    snapshot: &dyn Snapshot,
    tree: TreeId,
    start: Bound<Bytes>,
    count: usize,
) -> Result<Vec<Bytes>, StorageError> {
    let mut keys = Vec::new();
    if has_stubs(snapshot, tree)? {
        let mut cursor = snapshot.range(tree, KeyRange::new(start, Bound::Unbounded), Direction::Forward);
        while keys.len() < count
            && let Some((key, stored)) = cursor.next()?
        {
            // A copy, because a slice would keep the whole page in memory.
            keys.extend(is_shard_stub(&stored).then(|| Bytes::copy_from_slice(&key)));
        }
    }
    Ok(keys)
}

/// Whether a record of the log only replaces values by their stubs, or stubs by their values. Such records begin with a
/// change of [`STUB_RANGES`].
pub fn is_exchange(record: &[u8]) -> bool {
    matches!(
        OperationRefs::new(record).next(),
        Some(OperationRef::Put { tree: STUB_RANGES, .. } | OperationRef::Delete { tree: STUB_RANGES, .. })
    )
}

/// The first keys of a range.
pub fn first_keys(
    snapshot: &dyn Snapshot,
    tree: TreeId,
    range: KeyRange,
    direction: Direction,
    count: usize,
) -> Result<Vec<Bytes>, StorageError> {
    let mut cursor = snapshot.range(tree, range, direction);
    std::iter::from_fn(|| cursor.next_key().transpose()).take(count).collect()
}

/// Fetches the values of stubs, together with those that its reader will need next. It can be used with several snapshots,
/// because a stub identifies its value.
#[derive(Default)]
pub struct Fetcher {
    ahead: Option<Box<Ahead>>,
}

struct Ahead {
    /// Stubs and their values by their keys.
    values: HashMap<Bytes, (Bytes, Bytes)>,
    keys_max: usize,
}

impl Ahead {
    fn get(&self, key: &[u8], stub: &[u8]) -> Option<Bytes> {
        self.values.get(key).filter(|(known, _)| known == stub).map(|(_, value)| value.clone())
    }
}

impl Fetcher {
    /// The value that a key has in a snapshot, given what is stored there.
    #[inline]
    pub fn resolve(
        &mut self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        key: &[u8],
        stored: Bytes,
        upcoming: Upcoming<'_>,
    ) -> Result<Bytes, StorageError> {
        if is_stub(&stored) { self.fetch(snapshot, tree, key, stored, upcoming) } else { Ok(stored) }
    }

    #[cold]
    fn fetch(
        &mut self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        key: &[u8],
        stub: Bytes,
        upcoming: Upcoming<'_>,
    ) -> Result<Bytes, StorageError> {
        if let Some(value) = self.ahead.as_ref().and_then(|ahead| ahead.get(key, &stub)) {
            return Ok(value);
        }
        let new = || Box::new(Ahead { values: HashMap::new(), keys_max: AHEAD_KEYS_MIN });
        let ahead = self.ahead.get_or_insert_with(new);
        inline_budget::before_waiting()?;
        ahead.values.clear();
        let mut bytes = value_bytes(&stub);
        let mut wanted = vec![(Bytes::copy_from_slice(key), stub.clone())];
        let mut lookup = snapshot.lookup(tree);
        for other in upcoming(ahead.keys_max)?.into_iter().filter(|other| other != key) {
            let Some(stub) = lookup.get(&other)?.filter(|stored| is_stub(stored)) else { continue };
            bytes += value_bytes(&stub);
            if bytes > FETCH_BYTES_MAX {
                break;
            }
            wanted.push((other, stub));
        }
        ahead.keys_max = (ahead.keys_max * 4).min(AHEAD_KEYS_MAX);
        let values = fetch_all(snapshot, tree, &mut wanted)?;
        for ((key, stub), value) in wanted.into_iter().zip(values) {
            let Some(value) = value else { continue };
            ahead.values.insert(key, (stub, value));
        }
        ahead.get(key, &stub).ok_or(StorageError::Unreachable)
    }
}

/// The values of stubs of both kinds, which it reorders. Only the first one is needed.
fn fetch_all(
    snapshot: &dyn Snapshot,
    tree: TreeId,
    wanted: &mut Vec<Stubbed>,
) -> Result<Vec<Option<Bytes>>, StorageError> {
    let needs_cold = wanted.first().is_some_and(|(_, stub)| is_cold(stub));
    let of_shards: Vec<Stubbed> = wanted.extract_if(.., |(_, stub)| !is_cold(stub)).collect();
    // Waiting for a storage is only worth it if one of its values is needed.
    wanted.retain(|_| needs_cold);
    let stubs: Vec<&[u8]> = wanted.iter().map(|(_, stub)| &stub[..]).collect();
    let mut values = if needs_cold { cold::fetch(View::behind(snapshot), tree, &stubs)? } else { Vec::new() };
    if !of_shards.is_empty() {
        values.extend(snapshot.fetch(tree, &of_shards)?);
    }
    wanted.extend(of_shards);
    Ok(values)
}

/// The value of a key, fetched from another server or a file if necessary.
#[inline]
pub fn get(snapshot: &dyn Snapshot, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
    match snapshot.get(tree, key)? {
        Some(stored) if is_stub(&stored) => get_elsewhere(snapshot, tree, key, stored).map(Some),
        stored => Ok(stored),
    }
}

#[cold]
fn get_elsewhere(
    snapshot: &dyn Snapshot,
    tree: TreeId,
    key: &[u8],
    stub: Bytes,
) -> Result<Bytes, StorageError> {
    Fetcher::default().fetch(snapshot, tree, key, stub, &|_| Ok(Vec::new()))
}
