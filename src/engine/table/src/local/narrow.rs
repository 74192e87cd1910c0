//! Reducing the documents to read, with the most selective of several indexes.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, TreeId, inline_budget};
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError};

use super::entry::FoundEntry;
use super::index_walk::malformed;
use super::keys;
use super::table::{OpenIndex, TableState};
use super::walk::RangeWalk;
use crate::error::TableError;
use crate::limits::NARROWED_KEYS_MAX;
use crate::read::{IndexBounds, NarrowOp, Narrowed};

/// A candidate with its number of entries.
struct Counted {
    index: Option<IndexId>,
    tree: TreeId,
    keys: KeyRange,
    entries: u64,
}

/// Collects the keys of the best candidate, if there are few enough. Counting and reading use the
/// same snapshot, so that no document can be missing from both an index and its count.
pub(crate) fn narrow(
    state: &TableState,
    op: &NarrowOp,
    snapshot: &Arc<dyn Snapshot>,
) -> Result<Option<Narrowed>, TableError> {
    narrow_among(state, op, snapshot, snapshot, |_, _| true)
}

/// Like [`narrow`], but counts in one snapshot and reads another. `is_usable` chooses among the indexes, given whether
/// their range is covered.
pub(crate) fn narrow_among(
    state: &TableState,
    op: &NarrowOp,
    counts: &Arc<dyn Snapshot>,
    snapshot: &Arc<dyn Snapshot>,
    is_usable: impl Fn(&OpenIndex, bool) -> bool,
) -> Result<Option<Narrowed>, TableError> {
    let rows_total = counts.count(state.layout.tree, &KeyRange::all())?;
    let fewest = |candidates: &[IndexBounds]| {
        let counted = candidates.iter().map(|bounds| count(state, bounds, rows_total, counts, &is_usable));
        let counted = counted.collect::<Result<Vec<_>, _>>()?;
        Ok::<_, TableError>(counted.into_iter().flatten().min_by_key(|counted| counted.entries))
    };
    let single = fewest(&op.candidates)?.map(|only| vec![only]);
    let union: Option<Vec<Counted>> =
        op.branches.iter().map(|branch| fewest(branch)).collect::<Result<_, _>>()?;
    let entries = |ranges: &Vec<Counted>| ranges.iter().map(|range| range.entries).sum::<u64>();
    let best = single.into_iter().chain(union.filter(|union| !union.is_empty())).min_by_key(entries);
    let keys_max = (rows_total / op.rows_per_key_min.max(1)).min(NARROWED_KEYS_MAX);
    let Some(best) = best.filter(|best| entries(best) <= keys_max) else { return Ok(None) };
    let index = best.iter().find_map(|range| range.index);
    let mut keys: Vec<Bytes> = Vec::with_capacity(entries(&best) as usize);
    for range in best.into_iter().filter(|range| !range.keys.is_empty()) {
        let mut walk = RangeWalk::new(range.tree, range.keys, Direction::Forward);
        while let Some((key, value)) = walk.next(snapshot)? {
            inline_budget::before_row(0).map_err(StorageError::from)?;
            keys.push(match range.index {
                Some(_) => FoundEntry::parse(key, &value).ok_or_else(malformed)?.primary(),
                // A slice would keep a whole page of documents in memory.
                None => Bytes::copy_from_slice(&key),
            });
        }
    }
    keys.sort_unstable();
    keys.dedup();
    Ok(Some(Narrowed { index, keys, rows_total }))
}

/// Counts the entries of a candidate. Returns `None` if the index cannot be used.
fn count(
    state: &TableState,
    bounds: &IndexBounds,
    rows_total: u64,
    snapshot: &Arc<dyn Snapshot>,
    is_usable: impl Fn(&OpenIndex, bool) -> bool,
) -> Result<Option<Counted>, TableError> {
    let (tree, keys) = match bounds.index {
        None => (state.layout.tree, keys::primary_range(&bounds.range)),
        Some(id) => {
            let Ok(index) = state.readable_index(id) else { return Ok(None) };
            if !is_usable(index, bounds.is_covered)
                || !bounds.is_covered && snapshot.count(index.tree, &KeyRange::all())? != rows_total
            {
                return Ok(None);
            }
            (index.tree, keys::secondary_range(&bounds.range).map(|range| range.keys))
        }
    };
    let Ok(keys) = keys else { return Ok(None) };
    let entries = if keys.is_empty() { 0 } else { snapshot.count(tree, &keys)? };
    Ok(Some(Counted { index: bounds.index, tree, keys, entries }))
}
