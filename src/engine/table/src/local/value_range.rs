//! Reading a large part of an index whose rows can have any order.
//!
//! The entries of an index lead to documents in many places of the table. If a read needs a large part of them,
//! it is cheaper to read the whole table in its own order, and to leave out the documents with other values.

use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use photondb_base::{IndexKind, TreeId, inline_budget};
use photondb_datum::column::{Column, Tag};
use photondb_datum::{Datum, DatumRef, FieldLookup, PseudoType};
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError, cold, stub};

use super::entry::FoundEntry;
use super::keys;
use super::table::TableState;
use crate::cold::Ledger;
use crate::columns::FieldPath;
use crate::error::TableError;
use crate::function::RowOrder;
use crate::read::{DatumRange, ReadOp, Source};

/// In smaller tables, counting the entries costs more than it saves.
const TABLE_ROWS_MIN: u64 = 1000;
/// The whole table is read if the index leads to at least one of so many documents.
const ROWS_PER_ENTRY_MAX: u64 = 3;
/// The field of a time with its instant.
const EPOCH_TIME: &str = "epoch_time";

/// The documents that have a number or a time in some range in a field.
#[derive(Clone)]
pub(crate) struct ValueRange {
    field: FieldLookup,
    /// For times, the field with the number.
    instant: Option<FieldLookup>,
    range: (Bound<f64>, Bound<f64>),
}

/// Whether a table has cold files, but all documents in a range of an index are hot. Such a read must work while the storage
/// fails.
fn avoids_cold_files(
    snapshot: &dyn Snapshot,
    documents: TreeId,
    index: TreeId,
    range: &DatumRange,
) -> Result<bool, TableError> {
    if !Ledger(documents).has_files(snapshot)? {
        return Ok(false);
    }
    let mut entries = snapshot.range(index, keys::secondary_range(range)?.keys, Direction::Forward);
    let mut lookup = snapshot.lookup(documents);
    while let Some((key, value)) = entries.next()? {
        inline_budget::before_row(0).map_err(StorageError::from)?;
        let Some(entry) = FoundEntry::parse(key, &value) else { continue };
        if lookup.get(&entry.primary())?.is_some_and(|stored| cold::is_cold(&stored)) {
            return Ok(false);
        }
    }
    Ok(true)
}

impl ValueRange {
    /// The documents of a read, if they should be found by reading the whole table.
    pub(crate) fn of_read(
        state: &TableState,
        op: &ReadOp,
        snapshot: &Arc<dyn Snapshot>,
    ) -> Result<Option<Self>, TableError> {
        let Source::Index { index, ranges } = &op.source else { return Ok(None) };
        let has_any_order =
            op.program.as_ref().is_some_and(|program| program.row_order() == RowOrder::Irrelevant);
        let [range] = ranges.as_slice() else { return Ok(None) };
        if !has_any_order || op.index_values {
            return Ok(None);
        }
        let index = state.readable_index(*index)?;
        let field = index.definition().ok().and_then(|definition| definition.function.field());
        let Some(field) = field.filter(|_| matches!(index.kind, IndexKind::Ordered { multi: false, .. }))
        else {
            return Ok(None);
        };
        // Documents with such values are always in the index.
        let Some((is_time, left)) = number_of(&range.left) else { return Ok(None) };
        let Some(right) = number_of(&range.right).filter(|right| right.0 == is_time) else { return Ok(None) };
        let rows = snapshot.count(state.layout.tree, &KeyRange::all())?;
        if rows < TABLE_ROWS_MIN
            || snapshot.count(index.tree, &keys::secondary_range(range)?.keys)? * ROWS_PER_ENTRY_MAX < rows
        {
            return Ok(None);
        }
        if stub::has_stubs(snapshot.as_ref(), state.layout.tree)?
            || avoids_cold_files(snapshot.as_ref(), state.layout.tree, index.tree, range)?
        {
            // All documents would have to be fetched from other servers or files.
            return Ok(None);
        }
        let instant = is_time.then(|| FieldLookup::new(EPOCH_TIME.into()));
        Ok(Some(Self { field: field.clone(), instant, range: (left, right.1) }))
    }

    pub(crate) fn path(&self) -> FieldPath {
        vec![self.field.name().clone()]
    }

    /// [`ValueRange::contains`] for each row of the column of its field.
    pub(crate) fn select(&self, column: &Column<'_>) -> Vec<Tag> {
        let wanted = if self.instant.is_some() { Tag::Time } else { Tag::Number };
        let rows = column.tags().iter().zip(column.payloads());
        rows.map(|(tag, number)| Tag::from(*tag == wanted && self.range.contains(number))).collect()
    }

    #[inline]
    pub(crate) fn contains(&self, document: DatumRef<'_>) -> bool {
        let Some(document) = document.as_object() else { return false };
        let number = match &self.instant {
            None => self.field.number_of(document),
            Some(instant) => self
                .field
                .of(document)
                .and_then(DatumRef::as_object)
                .filter(|time| time.pseudo_type() == Some(PseudoType::Time))
                .and_then(|time| {
                    time.usual_time().map(|(seconds, _)| seconds).or_else(|| instant.number_of(time))
                }),
        };
        number.is_some_and(|number| self.range.contains(&number))
    }
}

/// A bound as a number, and whether it is a time. `None` for other values.
fn number_of(bound: &Bound<Datum>) -> Option<(bool, Bound<f64>)> {
    let (Bound::Included(value) | Bound::Excluded(value)) = bound else { return None };
    let (is_time, number) = match value {
        Datum::Number(number) => (false, *number),
        Datum::Object(time) if value.is_time() => (true, time.get(EPOCH_TIME)?.as_number()?),
        _ => return None,
    };
    Some((
        is_time,
        if matches!(bound, Bound::Included(_)) { Bound::Included(number) } else { Bound::Excluded(number) },
    ))
}
