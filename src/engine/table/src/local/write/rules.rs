//! The rows of a write that has [`WriteRules`].

use std::collections::BTreeSet;

use bytes::Bytes;
use photondb_datum::Datum;

use super::pending::Pending;
use super::{NewRow, Stage, Task, TaskKind, Writer, insert_key};
use crate::error::{RowError, TableError};
use crate::local::scan::Scan;
use crate::local::table::{OpenIndex, TableState};
use crate::local::unique::Duplicate;
use crate::read::{ReadOp, Source};
use crate::violation::{DuplicateKey, RefusedRow, Violation};
use crate::write::{Conflict, Verb, WriteKind};
use crate::write_rules::{Quota, WriteRules};

impl<'a> Writer<'a> {
    /// The quota of the write, if it can add rows.
    pub(super) fn quota(&self) -> Option<&'a dyn Quota> {
        let quota = self.op.rules.as_ref()?.quota()?;
        (!matches!(self.op.kind, WriteKind::Replace { verb: Verb::Delete, .. })).then_some(quota)
    }

    /// Writes one row, whose stored version is `stored`. `added_max` is the number of rows that are written under the
    /// same latches.
    #[inline(never)]
    pub(super) fn row_under_rules(
        &mut self,
        rules: &dyn WriteRules,
        pending: &mut Pending<'_>,
        (task, key): (&Task<'_>, &Bytes),
        stored: Datum,
        added_max: usize,
    ) -> Result<(), TableError> {
        let is_hidden = !stored.is_null() && !rules.is_visible(&stored);
        if is_hidden {
            // A rule that was interrupted has hidden its row.
            TableError::check_cancelled()?;
        }
        let old = if is_hidden { Datum::Null } else { stored };
        let new = match self.new_row(pending.state, task, &old) {
            Ok(NewRow::InPlace(new)) => Ok(new),
            Ok(NewRow::Moved(new)) => return self.move_row(pending, (task, key), old, new),
            Err(refusal) => Err(refusal),
        };
        let checked = new.and_then(|new| {
            if !(old.is_null() && new.is_null()) {
                rules.check(&old, &new).map_err(denied)?;
            }
            // Follows the rule, so that only those who may insert the row learn that its key is taken.
            let is_insert = old.is_null() && !new.is_null();
            if is_insert && (is_hidden || rules.is_key_reserved(&new)?) {
                Err(key_taken(pending.state).into())
            } else {
                Ok(new)
            }
        });
        let new = match checked {
            Ok(new) => new,
            Err(refusal) => return self.not_written(task, &old, refusal),
        };
        let Some(quota) = self.quota() else { return self.accepted(pending, key, old, new) };
        let counts = |row: &Datum| !row.is_null() && quota.counts(row);
        let (before, after) = (counts(&old), counts(&new));
        if after && !before && self.owned_rows(quota, pending, added_max)? >= quota.rows_max() {
            return self.refused(&old, denied(quota.refusal()));
        }
        let errors = self.summary.errors;
        self.accepted(pending, key, old, new)?;
        if let Some(rows) = pending.owned_rows.as_mut().filter(|_| self.summary.errors == errors) {
            *rows = (*rows + u64::from(after)).saturating_sub(u64::from(before));
        }
        Ok(())
    }

    /// Number of rows of the quota's owner. It may be too high if `added_max` more rows fit anyway.
    fn owned_rows(
        &mut self,
        quota: &dyn Quota,
        pending: &mut Pending<'_>,
        added_max: usize,
    ) -> Result<u64, TableError> {
        if let Some(rows) = pending.owned_rows {
            return Ok(rows);
        }
        // The snapshot must contain the earlier rows of this write.
        self.commit(pending)?;
        if let Some(transaction) = self.transaction {
            transaction.note_quota(self.table.id, quota.owner());
        }
        let (state, snapshot) = (pending.state, pending.snapshot().clone());
        let op = match quota.source() {
            Source::Index { index, .. }
                if !state.readable_index(index).is_ok_and(|index| self.has_entries(index)) =>
            {
                ReadOp::all(self.table.id)
            }
            source => ReadOp::new(self.table.id, source),
        };
        if let Some(transaction) = self.transaction.filter(|_| state.layout.partitions.is_some()) {
            return Ok(*pending.owned_rows.insert(super::partitioned::owned_rows(
                transaction,
                state,
                op,
                quota,
                added_max,
            )?));
        }
        let mut rows = Scan::new(state, &op)?.count(&snapshot)?;
        if rows.saturating_add(added_max as u64) > quota.rows_max() {
            let mut scan = Scan::new(state, &op)?;
            scan.fetch_from_now_on();
            // An index can list a row more than once.
            let mut keys = BTreeSet::new();
            while let Some(row) = scan.next(&snapshot)? {
                let row = row.to_datum();
                if quota.counts(&row) {
                    keys.insert(insert_key(&row, state).map(|(_, key)| key).ok());
                }
            }
            rows = keys.len() as u64;
        }
        pending.owned_rows = Some(rows);
        Ok(rows)
    }

    fn has_entries(&self, index: &OpenIndex) -> bool {
        self.transaction.is_none_or(|transaction| transaction.has_entries(index))
    }

    /// See [`WriteRules::guard_fields`]. A row that has passed them before has got further fields since.
    pub(super) fn guarded(&self, stored: &Datum, given: Datum) -> Result<Datum, RefusedRow> {
        let is_proposal =
            || stored.is_null() && self.transaction.is_some_and(|it| it.is_last_proposal(&given));
        match &self.op.rules {
            Some(rules) if self.stage == Stage::Whole && !is_proposal() => {
                rules.guard_fields(stored, given).map_err(denied)
            }
            _ => Ok(given),
        }
    }

    /// A visible row without the fields that are hidden from the writer.
    pub(super) fn readable(&self, row: Datum) -> Datum {
        self.op.rules.as_ref().and_then(|rules| rules.masked(&row)).unwrap_or(row)
    }

    pub(super) fn hides_fields(&self) -> bool {
        self.op.rules.as_ref().is_some_and(|rules| rules.hides_fields())
    }

    /// The row as the writer may see it: null if it is hidden.
    pub(super) fn disclosed(&self, row: Datum) -> Datum {
        match &self.op.rules {
            Some(rules) if !row.is_null() && !rules.is_visible(&row) => Datum::Null,
            _ => row,
        }
    }

    /// The error for a duplicate value. It names the other document only if the writer may see it.
    pub(super) fn duplicate_refusal(
        &self,
        pending: &mut Pending<'_>,
        index: &OpenIndex,
        duplicate: &Duplicate,
    ) -> Result<RefusedRow, TableError> {
        if self.op.rules.is_none()
            || !self.hides_fields() && !self.disclosed(pending.newest(duplicate.other_key())?).is_null()
        {
            return Ok(duplicate.refusal(index));
        }
        let name = index.name.read();
        let message = format!("Duplicate value of unique index `{name}`: the value is taken.");
        Ok(RefusedRow::new(Violation::Unique(DuplicateKey { index: Some(name.clone()), key: None }), message))
    }
}

impl Task<'_> {
    /// Whether the result is a new row, which owes nothing to `old`.
    pub(super) fn is_new_row(&self, old: &Datum) -> bool {
        old.is_null() || matches!(self.kind, TaskKind::Insert(_, Conflict::Replace))
    }
}

fn key_taken(state: &TableState) -> RefusedRow {
    let message = format!("Duplicate primary key `{}`: the key is taken.", state.layout.primary_key);
    RefusedRow::new(Violation::Unique(DuplicateKey { index: None, key: None }), message)
}

fn denied(error: RowError) -> RefusedRow {
    RefusedRow::new(Violation::Rule, error.message)
}
