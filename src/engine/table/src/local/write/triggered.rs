//! The rows of a table that has [`Triggers`] or [`Constraints`].

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Text};

use super::pending::Pending;
use super::{Outcome, Refusal, Task, Writer};
use crate::constraints::Constraints;
use crate::error::TableError;
use crate::function::Assignment;
use crate::local::effect::Effect;
use crate::local::table::TableState;
use crate::local::transaction::Transaction;
use crate::triggers::{RowChange, Triggers, not_fired};
use crate::write::{Verb, WriteKind};

/// Which of its triggers a row has yet to pass.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Whole,
    /// A new row after the triggers before it.
    Proposed,
    /// The deletion or the insert that gives a row another key. Triggers see one update instead.
    PartOfMove,
}

impl<'a> Writer<'a> {
    pub(super) fn assignment(&self) -> Option<&'a dyn Assignment> {
        match &self.op.kind {
            WriteKind::Replace { function, .. } => function.assignment(),
            WriteKind::Insert { .. } => None,
        }
    }

    /// Expiry only deletes, and a change of columns brings its computed values. An application's replica leaves SQL to
    /// the server, which gets each of its writes.
    fn runs_sql(&self, state: &TableState) -> bool {
        !self.expires && self.reshapes.is_none() && !state.layout.is_replica
    }

    pub(super) fn fires_triggers(&self, state: &TableState) -> bool {
        state.declarations.as_ref().is_some_and(|declared| declared.has_triggers)
            && self.runs_sql(state)
            && !self.op.skip.triggers()
            && self.stage != Stage::PartOfMove
    }

    #[inline]
    pub(super) fn needs_constraints(&self, state: &TableState) -> bool {
        state.declarations.as_ref().is_some_and(|declared| declared.has_sql_constraints)
            && self.runs_sql(state)
            && !matches!(self.op.kind, WriteKind::Replace { verb: Verb::Delete, .. })
    }

    pub(super) fn own_constraints(&self) -> Option<&'a dyn Constraints> {
        self.op.own_checks.as_deref()?.constraints()
    }

    /// What evaluates the constraints of SQL, if the rows need them.
    #[inline]
    pub(super) fn constraints(&self, state: &TableState) -> Result<Option<&dyn Constraints>, TableError> {
        if !self.needs_constraints(state) {
            return Ok(None);
        }
        match (self.own_constraints(), &self.triggers) {
            (Some(own), _) => Ok(Some(own)),
            (None, Some(triggers)) => Ok(Some(triggers.constraints())),
            (None, None) => Err(not_fired()),
        }
    }

    /// The triggers of the statement, if this writer needs them and has yet to take them up. Fails if there are none.
    #[inline(never)]
    pub(super) fn triggers_to_fire(
        &self,
        state: &TableState,
    ) -> Result<Option<Arc<dyn Triggers>>, TableError> {
        let lacks_constraints = self.needs_constraints(state) && self.own_constraints().is_none();
        if self.triggers.is_some() || !(self.fires_triggers(state) || lacks_constraints) {
            return Ok(None);
        }
        self.transaction.and_then(Transaction::triggers).map(Some).ok_or_else(not_fired)
    }

    /// Writes rows one by one, because the functions that run for each must see the earlier ones.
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

    fn assigned(&self) -> Option<&'a [Text]> {
        self.assignment().map(Assignment::columns).filter(|columns| !columns.is_empty())
    }

    /// The row that the triggers before a change want to store.
    pub(super) fn before_triggers(
        &self,
        state: &TableState,
        old: &Datum,
        new: Datum,
    ) -> Result<Datum, Refusal> {
        let Some(triggers) = &self.triggers else { return Ok(new) };

        // A hook may change a row that its writer has left as it was.
        let has_hook = state.hook.is_some() && !self.op.skip.hook();
        let is_change = *old != new || !old.is_null() && (has_hook || self.assignment().is_some());
        if !is_change || self.stage != Stage::Whole || !self.fires_triggers(state) {
            return Ok(new);
        }

        let change = RowChange { table: self.table.id, old, new: &new, assigned: self.assigned() };
        triggers.before(change)??.ok_or(Refusal::Skipped)
    }

    /// Lets the triggers after a change wait for the end of the statement.
    pub(super) fn note_for_triggers(&self, state: &TableState, old: &Datum, new: &Datum) {
        if let Some(triggers) = &self.triggers
            && self.fires_triggers(state)
        {
            // A new row may have taken the key of an expired one.
            let old = if self.stage == Stage::Proposed { &Datum::Null } else { old };
            triggers.after(RowChange { table: self.table.id, old, new, assigned: self.assigned() });
        }
    }

    pub(super) fn note_effects_for_triggers(&self, state: &TableState, effects: &[Effect]) {
        if self.triggers.is_none() {
            return;
        }
        for effect in effects {
            let [old, new] = [&effect.old, &effect.new].map(|row| row.as_ref().unwrap_or(&Datum::Null));
            self.note_for_triggers(state, old, new);
        }
    }

    /// Whether the functions that have run for a row have written it. Their other writes are visible afterwards, too.
    pub(super) fn is_overwritten(
        &self,
        pending: &mut Pending<'_>,
        key: &Bytes,
        old: &Datum,
    ) -> Result<bool, TableError> {
        if self.triggers.is_none() {
            return Ok(false);
        }
        pending.forget_snapshot();
        Ok(pending.current(key, &[])? != *old)
    }
}
