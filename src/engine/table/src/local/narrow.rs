//! Reducing the documents to read, with the most selective of several indexes.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::inline_budget;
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
    candidate: usize,
    index: Arc<OpenIndex>,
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
    let mut best: Option<Counted> = None;
    for (candidate, bounds) in op.candidates.iter().enumerate() {
        let counted = count(state, candidate, bounds, rows_total, counts)?;
        let counted = counted.filter(|counted| is_usable(&counted.index, bounds.is_covered));
        let fewest = best.as_ref().map_or(u64::MAX, |best| best.entries);
        best = counted.filter(|counted| counted.entries < fewest).or(best);
    }
    let keys_max = (rows_total / op.rows_per_key_min.max(1)).min(NARROWED_KEYS_MAX);
    let Some(best) = best.filter(|best| best.entries <= keys_max) else { return Ok(None) };
    let mut walk = RangeWalk::new(best.index.tree, best.keys, Direction::Forward);
    let mut keys: Vec<Bytes> = Vec::with_capacity(best.entries as usize);
    while let Some((key, value)) = walk.next(snapshot)? {
        inline_budget::before_row(0).map_err(StorageError::from)?;
        keys.push(FoundEntry::parse(key, &value).ok_or_else(malformed)?.primary());
    }
    keys.sort_unstable();
    Ok(Some(Narrowed { candidate: best.candidate, keys, rows_total }))
}

/// Counts the entries of a candidate. Returns `None` if the index cannot be used.
fn count(
    state: &TableState,
    candidate: usize,
    bounds: &IndexBounds,
    rows_total: u64,
    snapshot: &Arc<dyn Snapshot>,
) -> Result<Option<Counted>, TableError> {
    let Ok(index) = state.readable_index(bounds.index) else { return Ok(None) };
    if !bounds.is_covered && snapshot.count(index.tree, &KeyRange::all())? != rows_total {
        return Ok(None);
    }
    let Ok(range) = keys::secondary_range(&bounds.range) else { return Ok(None) };
    let entries = if range.keys.is_empty() { 0 } else { snapshot.count(index.tree, &range.keys)? };
    Ok(Some(Counted { candidate, index: index.clone(), keys: range.keys, entries }))
}
