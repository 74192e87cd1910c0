//! The last steps of a row that has passed its checks: its index entries, its unique values, and its count in the summary.

use bytes::Bytes;
use photondb_datum::Datum;

use super::pending::Pending;
use super::{Writer, present};
use crate::error::TableError;
use crate::local::effect::Effect;
use crate::local::row;
use crate::local::unique::Latched;
use crate::violation::RefusedRow;
use crate::write::{ChangePair, ReturnChanges};

impl Writer<'_> {
    /// Counts a changed row and adds its effect to the batch.
    pub(super) fn accepted(
        &mut self,
        pending: &mut Pending<'_>,
        key: &Bytes,
        old: Datum,
        new: Datum,
    ) -> Result<(), TableError> {
        let changed =
            if old.is_null() { !new.is_null() } else { old != new || self.respells_json(&old, &new) };
        let new = match changed {
            true if new.is_null() => new,
            true => match row::to_stored(new) {
                Ok(new) => new,
                Err(error) => return self.refused(&old, error),
            },
            false => old.clone(),
        };
        if self.triggers.is_some() && (changed || self.assignment().is_some()) {
            if self.is_overwritten(pending, key, &old)? {
                return self.refused(&old, RefusedRow::changed_by_trigger());
            }
            if !changed && !old.is_null() {
                self.note_for_triggers(pending.state, &old, &old);
            }
        }
        if changed && !(old.is_null() && self.discards_inserts(pending.state)?) {
            if let Some(error) = self.misnamed_file(pending.state, &old, &new)? {
                return self.refused(&old, error);
            }
            let before = present(old.clone());
            let after = present(new.clone());
            let effect = Effect { key: key.clone(), old: before, new: after, origin: None };
            if let Some(error) = self.add_effect(pending, effect)? {
                return self.refused(&old, error);
            }
        } else if !old.is_null()
            && let Some(transaction) = self.locking_transaction()
        {
            transaction.expect(self.table, key.clone(), old.clone());
        }
        let summary = &mut self.summary;
        *match (old.is_null(), new.is_null()) {
            (true, true) => &mut summary.skipped,
            (true, false) => &mut summary.inserted,
            (false, true) => &mut summary.deleted,
            (false, false) if changed => &mut summary.replaced,
            (false, false) => &mut summary.unchanged,
        } += 1;
        let is_reported = match self.op.return_changes {
            ReturnChanges::No => false,
            ReturnChanges::Yes => changed,
            ReturnChanges::Always => true,
        };
        if is_reported {
            self.report_change(ChangePair { old, new: self.disclosed(new), error: None })?;
        }
        Ok(())
    }

    /// The same for a new row that is [finished](super::finished).
    #[inline]
    pub(super) fn accepted_as_it_is(
        &mut self,
        pending: &mut Pending<'_>,
        key: &Bytes,
        row: &Datum,
    ) -> Result<(), TableError> {
        let effect = Effect { key: key.clone(), old: None, new: Some(row.clone()), origin: None };
        if let Some(error) = self.add_effect(pending, effect)? {
            return self.refused(&Datum::Null, error);
        }
        self.summary.inserted += 1;
        Ok(())
    }

    /// Adds an effect to the batch, unless an index refuses it.
    #[inline]
    fn add_effect(
        &mut self,
        pending: &mut Pending<'_>,
        effect: Effect,
    ) -> Result<Option<RefusedRow>, TableError> {
        if let Err(error) = effect.prepare(pending.state, &mut pending.scratch) {
            return Ok(Some(error.into()));
        }
        if let Some(error) = pending.scratch.unfit.take()
            && self.reshapes.is_none()
            && !self.was_unfit_before_move(pending.state, &effect)
        {
            return Ok(Some(error.into()));
        }

        let duplicate = self.duplicate(pending, &effect)?;
        if let Some(transaction) = self.locking_transaction() {
            transaction.note_locks_of(pending.state, &effect, duplicate.is_none())?;
        }
        if duplicate.is_none() {
            pending.add(effect, self.expires)?;
        }
        Ok(duplicate)
    }

    /// The error for a prepared effect that would duplicate a unique value. If there is none, the
    /// latches of the values are held.
    fn duplicate(
        &mut self,
        pending: &mut Pending<'_>,
        effect: &Effect,
    ) -> Result<Option<RefusedRow>, TableError> {
        if pending.values.is_none() || pending.scratch.claims.is_empty() {
            return Ok(None);
        }
        let latched = pending.latch_claims();
        if latched == Latched::Busy {
            self.commit(pending)?;
            pending.wait_for_claims()?;
        }
        if let Some(transaction) = self.transaction
            && pending.state.layout.partitions.is_some()
        {
            pending.forget_snapshot();
            transaction.fetch_rivals(self.table, pending.state, std::slice::from_ref(effect))?;
        }
        if latched != Latched::Before {
            pending.forget_snapshot();
        }
        let snapshot = pending.snapshot().clone();
        let found = effect.duplicate(pending.state, &pending.scratch, &snapshot)?;
        found.map(|(index, duplicate)| self.duplicate_refusal(pending, index, &duplicate)).transpose()
    }
}
