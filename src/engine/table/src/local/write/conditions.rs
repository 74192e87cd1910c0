//! The rows that a write leaves alone: those that no longer satisfy its condition, and conflicts that it ignores.

use std::ops::Bound;

use bytes::Bytes;
use photondb_datum::Datum;

use super::pending::Pending;
use super::{Task, TaskKind, Writer};
use crate::local::table::TableState;
use crate::{Conflict, DatumRange, RowError, Source, TableError, WriteCondition};

impl Task<'_> {
    /// Whether its row may have to be left alone.
    #[inline]
    pub(super) fn is_conditional(&self) -> bool {
        match self.kind {
            TaskKind::Replace(function, _) => function.condition().is_some(),
            TaskKind::Insert(_, Conflict::Function(function)) => function.ignores_conflicts(),
            TaskKind::Insert(..) => false,
        }
    }
}

impl Writer<'_> {
    /// Counts the locked row of a conditional task if it must not be written. Returns whether that is so.
    #[inline(never)]
    pub(super) fn leave_alone(
        &mut self,
        pending: &mut Pending<'_>,
        task: &Task<'_>,
        key: &Bytes,
        stored: &Datum,
    ) -> Result<bool, TableError> {
        let old = self.disclosed(stored.clone());
        // A rule that was interrupted has hidden its row.
        TableError::check_cancelled()?;

        let TaskKind::Replace(function, _) = task.kind else {
            let is_conflict = !old.is_null() && !self.has_expired(pending.state, &old);
            if is_conflict {
                self.accepted(pending, key, old.clone(), old)?;
            }
            return Ok(is_conflict);
        };

        let Some(condition) = function.condition() else { return Ok(false) };
        match is_selected(condition, pending.state, &self.readable(old.clone())) {
            Ok(true) => return Ok(false),
            // As in RethinkDB, a row that was selected twice is written twice.
            _ if pending.effects.iter().any(|effect| effect.key == *key) => return Ok(false),
            // It counts as missing, so that no client takes the change of another one for its own.
            Ok(false) => self.accepted(pending, key, Datum::Null, Datum::Null)?,
            Err(error) => self.refused(&old, error.into())?,
        }
        Ok(true)
    }
}

fn is_selected(condition: &dyn WriteCondition, state: &TableState, row: &Datum) -> Result<bool, RowError> {
    if row.is_null() {
        return Ok(false);
    }
    for source in condition.sources() {
        let Source::Index { index, ranges } = source else { continue };
        let values = state.index(*index).and_then(|index| index.values(row));
        let values = values.map_err(|error| RowError::new(error.to_string()))?;
        if !values.iter().any(|value| is_within(ranges, value)) {
            return Ok(false);
        }
    }
    condition.holds(row)
}

fn is_within(ranges: &[DatumRange], value: &Datum) -> bool {
    let below = ranges.partition_point(|range| match &range.right {
        Bound::Included(end) => end < value,
        Bound::Excluded(end) => end <= value,
        Bound::Unbounded => false,
    });
    ranges.get(below).is_some_and(|range| range.contains(value))
}
