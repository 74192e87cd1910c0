//! Reducing the documents to read, with the most selective of several indexes or with their intersection.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::limits::INLINE_ROWS_MAX;
use photondb_base::{IndexId, TreeId, inline_budget};
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError};
use rustc_hash::FxHashSet;

use super::entry::FoundEntry;
use super::index_walk::malformed;
use super::keys;
use super::table::{OpenIndex, TableState};
use super::walk::RangeWalk;
use crate::error::TableError;
use crate::limits::NARROWED_KEYS_MAX;
use crate::read::{IndexBounds, NarrowOp, Narrowed};

/// Fewer keys are not worth reading a second index.
const INTERSECTED_KEYS_MIN: usize = 64;
/// Number of index entries that are read in less time than one document.
const ENTRIES_PER_DOCUMENT: u64 = 2;

/// A candidate with its number of entries.
struct Counted {
    index: Option<IndexId>,
    tree: TreeId,
    keys: KeyRange,
    entries: u64,
}

/// Collects the keys of the best candidate, if there are few enough. It counts in one snapshot and reads another.
/// `is_usable` chooses among the indexes, given whether their range is covered. An index that is not covered needs the same
/// entries in both, so that no document can be missing from both the index and its count.
pub(crate) fn narrow_among(
    state: &TableState,
    op: &NarrowOp,
    counts: &Arc<dyn Snapshot>,
    snapshot: &Arc<dyn Snapshot>,
    is_usable: impl Fn(&OpenIndex, bool) -> bool,
) -> Result<Option<Narrowed>, TableError> {
    let rows_total = counts.count(state.layout.tree, &KeyRange::all())?;
    let fewest_first = |candidates: &[IndexBounds]| {
        let mut usable = Vec::new();
        for bounds in candidates {
            usable.extend(count(state, bounds, rows_total, counts, &is_usable)?);
        }
        usable.sort_by_key(|counted| counted.entries);
        Ok::<_, TableError>(usable.into_iter())
    };

    // Each choice is a union of ranges that contains all relevant documents.
    let mut choices: Vec<Vec<Counted>> = fewest_first(&op.candidates)?.map(|only| vec![only]).collect();
    if !op.branches.is_empty() {
        let union = op.branches.iter().map(|branch| fewest_first(branch).map(|mut ranges| ranges.next()));
        choices.extend(union.collect::<Result<Option<Vec<_>>, _>>()?);
    }
    choices.sort_by_key(|ranges| entries(ranges));
    let mut choices = choices.into_iter();

    let keys_max = (rows_total / op.rows_per_key_min.max(1)).min(NARROWED_KEYS_MAX);
    let Some(best) = choices.next().filter(|best| entries(best) <= keys_max) else { return Ok(None) };
    if entries(&best) > INLINE_ROWS_MAX as u64 {
        // The documents would exceed the budget of a short query only after much work.
        inline_budget::before_waiting().map_err(StorageError::from)?;
    }

    let index = best.iter().find_map(|range| range.index);
    let mut keys = Vec::with_capacity(entries(&best) as usize);
    visit_keys(best, snapshot, |key| keys.push(key))?;
    keys.sort_unstable();
    keys.dedup();

    for other in choices {
        let entries_max =
            (keys.len() as u64 * ENTRIES_PER_DOCUMENT).min(rows_total / 2).min(NARROWED_KEYS_MAX);
        if keys.len() < INTERSECTED_KEYS_MIN || entries(&other) > entries_max {
            break;
        }
        let mut unconfirmed: FxHashSet<Bytes> = keys.drain(..).collect();
        visit_keys(other, snapshot, |key| keys.extend(unconfirmed.take(&key)))?;
        keys.sort_unstable();
    }
    Ok(Some(Narrowed { index, keys, rows_total }))
}

fn entries(ranges: &[Counted]) -> u64 {
    ranges.iter().map(|range| range.entries).sum()
}

/// Visits the primary keys of the documents in some ranges.
fn visit_keys(
    ranges: Vec<Counted>,
    snapshot: &Arc<dyn Snapshot>,
    mut visit: impl FnMut(Bytes),
) -> Result<(), TableError> {
    for range in ranges.into_iter().filter(|range| !range.keys.is_empty()) {
        let mut walk = RangeWalk::new(range.tree, range.keys, Direction::Forward);
        while let Some((key, value)) = walk.next(snapshot)? {
            inline_budget::before_steps(1).map_err(StorageError::from)?;
            visit(match range.index {
                Some(_) => FoundEntry::parse(key, &value).ok_or_else(malformed)?.primary(),
                // A slice would keep a whole page of documents in memory.
                None => Bytes::copy_from_slice(&key),
            });
        }
    }
    Ok(())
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
