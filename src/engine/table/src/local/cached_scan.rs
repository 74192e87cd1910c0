//! Scanning documents of other servers in the cache, and adding those that a replica has sent.

use std::collections::VecDeque;

use bytes::Bytes;
use photondb_base::inline_budget;
use photondb_datum::{Datum, packed};
use photondb_storage::stub::{is_stub, is_value_of};
use photondb_storage::{CachedRun, KeyRange, Snapshot, StorageError};

use super::walk::RangeWalk;
use crate::error::TableError;
use crate::limits::{SCAN_BYTES_MAX, SCAN_ROWS_MAX};
use crate::read::Budget;

/// Appends the next documents of a walk, up to the first one that only another server has. Returns the key after them,
/// if there is one. Does not move the walk.
pub(super) fn read_cached(
    snapshot: &dyn Snapshot,
    walk: &RangeWalk,
    budget: Budget,
    run: &mut CachedRun,
    rows: &mut VecDeque<Datum>,
) -> Result<Option<Bytes>, TableError> {
    let (tree, cache) = (walk.tree(), snapshot.fetch_cache());
    let rows_max = budget.rows_max.clamp(1, SCAN_ROWS_MAX);
    let (mut bytes, bytes_max) = (0, budget.bytes_max.clamp(1, SCAN_BYTES_MAX));
    let mut cursor = snapshot.range(tree, walk.rest(), walk.direction());
    while let Some((key, stored)) = cursor.next()? {
        let document = match is_stub(&stored) {
            _ if rows.len() >= rows_max || bytes >= bytes_max => None,
            true => cache.and_then(|cache| cache.get_next(tree, &key, &stored, run)),
            false => Some(stored),
        };
        let Some(document) = document else { return Ok(Some(key)) };
        inline_budget::before_row(document.len()).map_err(StorageError::from)?;
        bytes += document.len();
        rows.push_back(packed::decode(document)?);
    }
    Ok(None)
}

/// Caches what a replica has sent as the next documents of a walk, if their whole table fits. Otherwise, they would be
/// evicted before the next scan reaches them.
pub(super) fn fill_cache(
    snapshot: &dyn Snapshot,
    walk: &RangeWalk,
    first_key: &[u8],
    rows: &[Datum],
    run: &mut CachedRun,
) -> Result<(), StorageError> {
    let (tree, Some(cache)) = (walk.tree(), snapshot.fetch_cache()) else { return Ok(()) };
    let mean_bytes = rows.iter().map(Datum::packed_bytes).sum::<usize>() / rows.len().max(1);
    if !cache.can_hold(snapshot.count(tree, &KeyRange::all())?, first_key.len() + mean_bytes) {
        return Ok(());
    }
    let mut cursor = snapshot.range(tree, walk.rest(), walk.direction());
    let mut verified = Vec::with_capacity(rows.len());
    for document in rows.iter().map(packed::encode) {
        let Some((key, stored)) = cursor.next()? else { break };
        // The replica may have changed or deleted documents that this snapshot still has.
        if is_stub(&stored) && is_value_of(&stored, &document) {
            verified.push([key, stored, document]);
        }
    }
    let scanned: Vec<_> = verified.iter().map(|parts| parts.each_ref().map(|part| &part[..])).collect();
    cache.insert_scanned(tree, &scanned, run);
    Ok(())
}
