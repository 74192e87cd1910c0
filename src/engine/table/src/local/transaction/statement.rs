//! Several writes as one statement, whose foreign keys are enforced at its end.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::TableId;
use photondb_datum::{Datum, Object, Text};

use super::Transaction;
use crate::declarations::TableType;
use crate::deleted_rows::Deleter;
use crate::local::declared::{Cause, enforce_foreign_keys};
use crate::local::table::TableState;
use crate::local::write::{DefaultSource, Keeper, Refusal, propose};
use crate::triggers::{Checked, Proposal, Triggers};
use crate::write::WriteOp;

/// While it exists, the writes of a transaction do not enforce foreign keys. Unless [`StatementWrites::finish`] accepts
/// them, the caller must roll them back.
pub struct StatementWrites<'a> {
    transaction: &'a Transaction,
    table: TableId,
    now_seconds: f64,
    first_write: usize,
    skips_triggers: bool,
}

/// The triggers of a statement.
pub(super) struct Firing {
    triggers: Arc<dyn Triggers>,
    /// The row of the last [`Proposal`], until it is inserted.
    proposed: Option<Datum>,
}

/// While it exists, the statement that is writing waits for another one, such as that of a trigger.
pub struct NestedStatement<'a> {
    transaction: &'a Transaction,
    first_write: usize,
    outer_defers: bool,
    outer_firing: Option<Firing>,
}

impl Transaction {
    /// Begins a statement that writes to one table.
    pub fn begin_statement(&self, table: TableId, now_seconds: f64) -> StatementWrites<'_> {
        self.defers_foreign_keys.store(true, Ordering::Relaxed);
        let first_write = self.write_count();
        StatementWrites { transaction: self, table, now_seconds, first_write, skips_triggers: false }
    }

    /// Makes room for a statement within the current one.
    pub fn nest_statement(&self) -> NestedStatement<'_> {
        NestedStatement {
            transaction: self,
            first_write: self.write_count(),
            outer_defers: self.defers_foreign_keys.swap(false, Ordering::Relaxed),
            outer_firing: self.firing.lock().take(),
        }
    }

    /// The rows that the batches from number `first` on have deleted from tables that can keep them. A nested statement
    /// has kept its own, and rows that have moved to another key are not deleted.
    pub(crate) fn deletions(&self, first: usize) -> Vec<(Arc<TableState>, Vec<Datum>)> {
        let progress = self.progress.lock();
        let mut deleted = Vec::new();
        for write in progress.writes.iter().skip(first) {
            if write.state.table_type().is_some_and(TableType::keeps_deleted_rows)
                && !write.is_nested
                && write.moved_to.is_none()
            {
                let deletions = write.effects.iter().filter(|effect| effect.new.is_none());
                let rows: Vec<_> = deletions.filter_map(|effect| effect.old.clone()).collect();
                deleted.extend((!rows.is_empty()).then(|| (Arc::clone(&write.state), rows)));
            }
        }
        deleted
    }

    /// The triggers of the statement that is writing.
    pub(crate) fn triggers(&self) -> Option<Arc<dyn Triggers>> {
        self.firing.lock().as_ref().map(|firing| Arc::clone(&firing.triggers))
    }

    /// Whether [`StatementWrites::propose`] has last returned this row.
    pub(crate) fn is_last_proposal(&self, row: &Datum) -> bool {
        self.progress.lock().last_proposal.as_ref() == Some(row)
    }

    /// Whether a row is that of the last proposal, which is then used up.
    pub(crate) fn take_proposal(&self, row: &Datum) -> bool {
        self.firing.lock().as_mut().and_then(|firing| firing.proposed.take()).as_ref() == Some(row)
    }

    /// Declares that a batch has deleted a row, and that the last one has inserted it under another key. Returns that row.
    pub(crate) fn note_move(&self, deletion: usize) -> Option<Datum> {
        let mut progress = self.progress.lock();
        let [deleted, .., inserted] = progress.writes.get_mut(deletion..)? else { return None };
        if !inserted.is_nested {
            deleted.moved_to = inserted.effects.last().and_then(|effect| effect.new.clone());
        }
        deleted.moved_to.clone()
    }

    /// What has become of the row that a batch has deleted, if it has only got another key.
    pub(crate) fn moved_to(&self, number: usize) -> Option<Datum> {
        self.progress.lock().writes.get(number)?.moved_to.clone()
    }

    pub(crate) fn defers_foreign_keys(&self) -> bool {
        self.defers_foreign_keys.load(Ordering::Relaxed)
    }
}

impl StatementWrites<'_> {
    /// Lets it write to tables with triggers, or with constraints of SQL.
    pub fn fire(&self, triggers: Arc<dyn Triggers>) {
        *self.transaction.firing.lock() = Some(Firing { triggers, proposed: None });
    }

    /// Lets the actions of foreign keys skip triggers, as the statement's own writes do.
    pub fn skip_triggers(&mut self) {
        self.skips_triggers = true;
    }

    /// Adds the defaults of those columns that a row lacks and `is_wanted` accepts.
    pub fn with_defaults(
        &self,
        row: Object,
        caller: Option<&Text>,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> Checked<Object> {
        let table = self.transaction.table(self.table)?;
        let state = table.state();
        let source = DefaultSource {
            engine: self.transaction.engine(),
            transaction: Some(self.transaction),
            table: &table,
            caller,
            now_seconds: self.now_seconds,
        };
        checked(source.complete(&state, row, is_wanted))
    }

    /// Takes a new row with its defaults through the steps before its keys are looked up, without writing it. `insert` has
    /// the settings of its insert. `None` if a trigger skips the row.
    pub fn propose(&self, insert: &WriteOp, row: Object) -> Checked<Option<Proposal>> {
        let proposal = match propose(self.transaction, insert, row) {
            Err(Refusal::Skipped) => Ok(None),
            result => result.map(Some),
        };
        if let (Ok(Some(proposal)), Some(firing)) = (&proposal, self.transaction.firing.lock().as_mut()) {
            firing.proposed = Some(proposal.row.clone());
        }
        if let Ok(Some(proposal)) = &proposal {
            self.transaction.progress.lock().last_proposal = Some(proposal.row.clone());
        }
        checked(proposal)
    }

    /// Carries out the actions of foreign keys, checks the references, and runs the triggers that have waited. Then keeps
    /// the deleted rows, and returns warnings about those that cannot be recovered. `reads_all` says whether the writer may
    /// read every document.
    pub fn finish(self, reads_all: bool, deleter: Deleter<'_>) -> Checked<Vec<String>> {
        let Self { transaction, now_seconds, skips_triggers, .. } = self;
        let cause = Cause { durability: None, now_seconds, reads_all, skips_triggers };
        let finish = || {
            let triggers = transaction.triggers();
            if let Some(triggers) = &triggers {
                triggers.begin_actions();
            }
            enforce_foreign_keys(transaction, self.first_write, &cause)?;
            if let Some(triggers) = &triggers {
                triggers.finish()??;
            }
            let keeper = Keeper { transaction, target: self.table, deleter, now_seconds };
            keeper.keep(self.first_write)
        };
        checked(finish())
    }
}

impl Drop for StatementWrites<'_> {
    fn drop(&mut self) {
        self.transaction.defers_foreign_keys.store(false, Ordering::Relaxed);
        *self.transaction.firing.lock() = None;
    }
}

impl Drop for NestedStatement<'_> {
    fn drop(&mut self) {
        let transaction = self.transaction;
        transaction
            .progress
            .lock()
            .writes
            .iter_mut()
            .skip(self.first_write)
            .for_each(|write| write.is_nested = true);
        transaction.defers_foreign_keys.store(self.outer_defers, Ordering::Relaxed);
        *transaction.firing.lock() = self.outer_firing.take();
    }
}

fn checked<T>(result: Result<T, Refusal>) -> Checked<T> {
    result.map(Ok).or_else(|refusal| refusal.of_row().map(Err))
}
