//! Updates that give a row another primary key. The row is deleted and inserted, but triggers and foreign keys see an update.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Object};

use super::pending::Pending;
use super::{Refusal, Stage, Task, Writer, run};
use crate::declarations::UPDATED_COLUMN;
use crate::error::{RowError, TableError};
use crate::function::{Assignment, WriteFunction};
use crate::local::effect::{Effect, Scratch};
use crate::local::table::TableState;
use crate::violation::{RefusedRow, Violation};
use crate::write::{ChangePair, Conflict, ReturnChanges, Verb, WriteKind, WriteOp};

struct Deletion;

impl WriteFunction for Deletion {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

impl Writer<'_> {
    /// Stores `new` in place of the row of a task, and counts that as one change.
    #[cold]
    pub(super) fn move_row(
        &mut self,
        pending: &mut Pending<'_>,
        (task, key): (&Task<'_>, &Bytes),
        old: Datum,
        new: Object,
    ) -> Result<(), TableError> {
        self.commit(pending)?;
        if self.is_overwritten(pending, key, &old)? {
            return self.refused(&old, RefusedRow::changed_by_trigger());
        }

        pending.forget_snapshot();
        pending.owned_rows = None;
        let stored = match self.delete_and_insert(pending.state, &task.key_datum, &old, new) {
            Ok(stored) => stored,
            Err(refusal) => return self.not_written(task, &old, refusal),
        };

        self.note_for_triggers(pending.state, &old, &stored);
        self.summary.replaced += 1;
        if self.op.return_changes == ReturnChanges::No {
            return Ok(());
        }
        self.report_change(ChangePair { old, new: self.disclosed(stored), error: None })
    }

    /// Returns the stored row. The rules must allow the update, the deletion and the insert.
    fn delete_and_insert(
        &self,
        state: &TableState,
        key: &Datum,
        old: &Datum,
        new: Object,
    ) -> Result<Datum, Refusal> {
        let transaction = self
            .transaction
            .ok_or_else(|| RowError::new("A primary key can only change in a transaction."))?;
        let new = Datum::Object(self.for_new_key(state, new));
        if let Some(rules) = &self.op.rules {
            rules.check(old, &new).map_err(|denial| RefusedRow::new(Violation::Rule, denial.message))?;
        }

        let deletion = transaction.write_count();
        let function = Arc::new(Deletion);
        self.write_part(old, WriteKind::Replace { keys: vec![key.clone()], function, verb: Verb::Delete })?;
        self.write_part(old, WriteKind::Insert { documents: vec![new], conflict: Conflict::Error })?;

        // A stream without subscribers drops the row.
        Ok(transaction.note_move(deletion).unwrap_or(Datum::Null))
    }

    fn write_part(&self, old: &Datum, kind: WriteKind) -> Result<(), Refusal> {
        let op = WriteOp {
            kind,
            return_changes: ReturnChanges::No,
            rules: self.op.rules.clone(),
            own_checks: self.op.own_checks.clone(),
            load: None,
            ..*self.op
        };
        let writer = Writer {
            transaction: self.transaction,
            are_foreign_keys_enforced: true,
            stage: Stage::PartOfMove,
            moved: Some(old),
            ..Writer::new(self.engine, self.table, &op)
        };
        let summary = run(writer).map_err(|(error, _)| error)?;
        summary.refusal().map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    /// Whether the insert of a move only keeps values that an index could not hold before. An update may keep those.
    #[cold]
    pub(super) fn was_unfit_before_move(&self, state: &TableState, insert: &Effect) -> bool {
        let Some(old) = self.moved else { return false };
        let update = Effect { old: Some(old.clone()), ..insert.clone() };
        let mut scratch = Scratch::default();
        update.prepare(state, &mut scratch).is_ok() && scratch.unfit.is_none()
    }

    /// Prepares a stored row for its insert.
    fn for_new_key(&self, state: &TableState, row: Object) -> Object {
        let mut row = row.into_builder();
        for name in self.assignment().map(Assignment::leftovers).unwrap_or_default() {
            row.remove(name);
        }
        let Some(declared) = &state.declarations else { return row.build() };

        for name in &declared.layout.leftovers {
            row.remove(name);
        }
        if declared.layout.current.table_type.is_some() {
            row.remove(UPDATED_COLUMN);
        }

        // A missing field is null, and must not get the default now.
        for column in declared.layout.current.columns.iter().filter(|column| column.default.is_some()) {
            if row.get(&column.name).is_none() {
                row.insert(column.name.clone(), Datum::Null);
            }
        }
        row.build()
    }
}
