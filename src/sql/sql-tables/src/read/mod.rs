//! Reading rows.

mod column_cache;
mod cursor;
mod decoder;
mod key_forms;
mod letter_case;
mod nulls;
mod projection;
mod ranges;
mod search;
mod segment;

use std::sync::Arc;

use photondb_base::IndexId;
use photondb_exec::{StatementTable, StatementTables};
use photondb_sql_exec::{Access, Cursor, Nulls};
use photondb_sql_plan::{Index, Table};
use photondb_sql_value::{Entity, Error, Reason, Result, SqlState};

use self::cursor::DocumentCursor;
pub(crate) use self::cursor::{CursorChain, next_batch, open_parts};
pub(crate) use self::key_forms::{has_one_stored_form, is_stored_in_order, stored_bound, stored_key};
pub(crate) use self::projection::{ExactCursor, Projection, decode_key, has_expired};
use self::ranges::OrderedIndex;
use self::segment::Segment;

/// Starts a read of a stored table.
pub(crate) fn open(
    handle: &StatementTables,
    projection: Arc<Projection>,
    access: Access<'_>,
) -> Result<Box<dyn Cursor>> {
    let segments = match access {
        Access::Search { index, query, best: None } => vec![search::matches(&projection, index, query)?],
        Access::Search { index, query, best: Some(count) } => {
            return search::best_matches(handle, projection, index, query, count);
        }
        Access::Nearest { index, vector, count } => {
            return search::nearest(handle, projection, index, vector, count);
        }
        _ => complete_segments(&projection, search::readable(handle, &projection, access))?,
    };
    Ok(Box::new(DocumentCursor::new(projection, segments, handle.row_memory())))
}

/// Starts a read of several keys or ranges, which returns no row twice.
pub(crate) fn open_union(
    handle: &StatementTables,
    projection: Arc<Projection>,
    accesses: &[Access<'_>],
) -> Result<Box<dyn Cursor>> {
    let mut segments = Vec::new();
    for access in accesses {
        let access = search::readable(handle, &projection, *access);
        segments.extend(complete_segments(&projection, access)?.into_iter().map(Segment::overlapping));
    }
    Ok(Box::new(DocumentCursor::new(projection, segments, handle.row_memory())))
}

/// About how many rows a read of keys or of a range visits.
pub(crate) fn estimate(table: &Table, stored: &StatementTable, mut access: Access<'_>) -> Option<u64> {
    if let Some(index) = inexact_index(table, access)
        && nulls::estimate_omitted(stored, index_id(stored, index).ok()?)? > 0
    {
        access = Access::All;
    }
    segments(table, stored, access).ok()?.iter().map(|segment| segment.estimate(stored)).sum()
}

/// The index of a read, if it may lack matching rows.
fn inexact_index<'a>(table: &'a Table, access: Access<'_>) -> Option<&'a Index> {
    let (Access::Keys { index, .. } | Access::Range { index, .. }) = access else { return None };
    Some(&table.indexes[index]).filter(|index| index.may_omit_rows())
}

fn complete_segments(
    Projection { table, stored, .. }: &Projection,
    access: Access<'_>,
) -> Result<Vec<Segment>> {
    if let Some(index) = inexact_index(table, access)
        && nulls::omitted_rows(stored, index_id(stored, index)?)? != Some(0)
    {
        return Ok(vec![Segment::all()]);
    }
    segments(table, stored, access)
}

fn segments(table: &Table, stored: &StatementTable, access: Access<'_>) -> Result<Vec<Segment>> {
    match access {
        Access::Keys { index, keys } => Ok(OrderedIndex::new(table, stored, index)?.keys(keys)),
        Access::Range { index, prefix, lower, upper, is_reverse, nulls, within } => {
            let ascending_nulls = match (nulls, is_reverse) {
                (Nulls::First, true) => Nulls::Last,
                (Nulls::Last, true) => Nulls::First,
                _ => nulls,
            };
            let mut segments =
                OrderedIndex::new(table, stored, index)?.range(prefix, lower, upper, ascending_nulls);
            if is_reverse {
                segments.reverse();
                segments.iter_mut().for_each(Segment::reverse);
            }
            // Row rules restrict the read to sets of their own.
            if let Some((index, key)) = within.filter(|_| !stored.has_row_rules())
                && let Some(set) = OrderedIndex::new(table, stored, index)?.set(key)
            {
                segments = segments.into_iter().map(|segment| segment.within(set.clone())).collect();
            }
            Ok(segments)
        }
        Access::Lexemes { index, query } => search::candidates(table, stored, index, query),
        Access::All | Access::Search { .. } | Access::Nearest { .. } => Ok(vec![Segment::all()]),
    }
}

/// The id of a secondary index.
pub(crate) fn index_id(table: &StatementTable, index: &Index) -> Result<IndexId> {
    let stored = index.stored_name.as_deref().and_then(|name| table.config().indexes.get(name));
    stored.filter(|stored| stored.ready).map(|stored| stored.id).ok_or_else(|| {
        let message =
            format!("index \"{}\" was dropped or is being built; run the statement again", index.name);
        Error::new(SqlState::SERIALIZATION_FAILURE, message).because(Reason::Dropped(Entity::Index))
    })
}
