//! The rows of a table that has [`Triggers`].

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Datum;

use super::pending::Pending;
use super::{Outcome, Refusal, Task, Writer};
use crate::error::TableError;
use crate::local::effect::Effect;
use crate::local::table::TableState;
use crate::local::transaction::Transaction;
use crate::triggers::{Fired, RowChange, Triggers, not_fired};

impl Writer<'_> {
    /// The triggers that this writer has yet to take up. Fails if they would not be fired.
    #[inline(never)]
    pub(super) fn triggers_to_fire(
        &self,
        state: &TableState,
    ) -> Result<Option<Arc<dyn Triggers>>, TableError> {
        // An application's replica leaves them to the server, which gets each of its writes.
        let is_exempt =
            self.op.ignore_write_hook || self.expires || self.reshapes.is_some() || state.layout.is_replica;
        if is_exempt || self.triggers.is_some() {
            return Ok(None);
        }

        let firing = self.transaction.and_then(Transaction::firing).ok_or_else(not_fired)?;
        Ok((self.fired.unwrap_or(firing.fired) == Fired::ByTable).then_some(firing.triggers))
    }

    /// Writes rows one by one, because the triggers of each must see the earlier ones.
    pub(super) fn rows_with_triggers(
        &mut self,
        triggers: Arc<dyn Triggers>,
        tasks: &[Task<'_>],
    ) -> Result<Outcome, TableError> {
        self.triggers = Some(triggers);
        let written = tasks.chunks(1).try_for_each(|task| self.chunk(task));
        self.triggers = None;
        written.map(|()| Outcome::Written)
    }

    /// The row that the triggers before a change want to store. `None` if they skip the change.
    pub(super) fn after_triggers(&self, old: &Datum, new: Datum) -> Result<Option<Datum>, Refusal> {
        match &self.triggers {
            Some(triggers) if *old != new => {
                Ok(triggers.before(RowChange { table: self.table.id, old, new: &new, assigned: None })??)
            }
            _ => Ok(Some(new)),
        }
    }

    pub(super) fn note_for_triggers(&self, effects: &[Effect]) {
        let Some(triggers) = &self.triggers else { return };
        for effect in effects {
            let [old, new] = [&effect.old, &effect.new].map(|row| row.as_ref().unwrap_or(&Datum::Null));
            triggers.after(RowChange { table: self.table.id, old, new, assigned: None });
        }
    }
}

/// Whether the triggers before a change have written its row. Their other writes are visible afterwards, too.
pub(super) fn is_overwritten(
    pending: &mut Pending<'_>,
    key: &Bytes,
    old: &Datum,
) -> Result<bool, TableError> {
    pending.forget_snapshot();
    Ok(pending.current(key, &[])? != *old)
}
