//! Several writes as one statement, whose foreign keys are enforced at its end.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::TableId;
use photondb_datum::{Datum, Object, Text};

use super::Transaction;
use crate::declarations::TableType;
use crate::local::declared::{Cause, enforce_foreign_keys};
use crate::local::write::{DefaultSource, Refusal};
use crate::triggers::{Checked, Fired, Triggers};

/// While it exists, the writes of a transaction do not enforce foreign keys. Unless [`StatementWrites::finish`] accepts
/// them, the caller must roll them back.
pub struct StatementWrites<'a> {
    transaction: &'a Transaction,
    table: TableId,
    now_seconds: f64,
    first_write: usize,
    moved: BTreeMap<usize, Datum>,
    skips_triggers: bool,
}

/// The triggers of a statement, and who passes them the rows that it writes itself.
#[derive(Clone)]
pub(crate) struct Firing {
    pub(crate) triggers: Arc<dyn Triggers>,
    pub(crate) fired: Fired,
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
        StatementWrites {
            transaction: self,
            table,
            now_seconds,
            first_write,
            moved: BTreeMap::new(),
            skips_triggers: false,
        }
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

    pub(crate) fn firing(&self) -> Option<Firing> {
        self.firing.lock().clone()
    }

    pub(crate) fn defers_foreign_keys(&self) -> bool {
        self.defers_foreign_keys.load(Ordering::Relaxed)
    }
}

impl StatementWrites<'_> {
    /// Lets it write to tables with triggers. The actions of foreign keys always fire theirs by themselves.
    pub fn fire(&self, triggers: Arc<dyn Triggers>, fired: Fired) {
        *self.transaction.firing.lock() = Some(Firing { triggers, fired });
    }

    /// Lets the actions of foreign keys ignore triggers, for maintenance whose own writes ignore them.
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
        let validators = state.declarations.iter().flat_map(|declared| &declared.validators);
        let columns = validators.flat_map(|validator| &validator.columns);
        checked(columns.filter(|column| is_wanted(column.field.name())).try_fold(row, |row, column| {
            Ok(match source.value(&state, column, &row)? {
                // A trigger may still provide the value.
                Some(Datum::Null) => row.with(column.field.name().clone(), Datum::Null),
                Some(value) => column.store_in(row.with(column.field.name().clone(), value))?,
                None => row,
            })
        }))
    }

    /// Checks a row against the columns and checks without writing it, unless a write hook may still change it.
    pub fn validated(&self, row: Object, own_checks: Option<&dyn crate::OwnChecks>) -> Checked<Object> {
        let state = self.transaction.table(self.table)?.state();
        let declared = state.declarations.iter().filter(|_| state.hook.is_none());
        let mut validators = declared.flat_map(|declared| &declared.validators);
        Ok(validators.try_fold(row, |row, validator| validator.validate(row, self.now_seconds, own_checks)))
    }

    /// Declares that the last two writes have deleted one document and inserted it under another key. Foreign keys treat
    /// this as an update.
    pub fn note_move(&mut self) {
        let Some(deletion) = self.transaction.write_count().checked_sub(2) else { return };
        let inserted =
            self.transaction.write_number(deletion + 1).and_then(|(_, mut effects)| effects.pop()?.new);
        self.moved.extend(inserted.map(|document| (deletion, document)));
    }

    /// Carries out the actions of foreign keys, checks the references, and runs the triggers that have waited. Returns the
    /// documents that the statement and these actions have deleted from the tables that can keep them. `reads_all` says
    /// whether the writer may read every document.
    pub fn finish(mut self, reads_all: bool) -> Checked<Vec<(TableId, Vec<Datum>)>> {
        let moved = std::mem::take(&mut self.moved).into();
        let Self { transaction, now_seconds, skips_triggers, .. } = self;
        let cause = Cause { durability: None, now_seconds, moved, reads_all, skips_triggers };
        let finish = || {
            let triggers = transaction.firing().map(|firing| firing.triggers);
            if let Some(triggers) = &triggers {
                triggers.begin_actions();
            }
            enforce_foreign_keys(transaction, self.first_write, &cause)?;
            if let Some(triggers) = &triggers {
                triggers.finish()??;
            }
            Ok(self.deleted(&cause))
        };
        checked(finish())
    }

    fn deleted(&self, cause: &Cause) -> Vec<(TableId, Vec<Datum>)> {
        let progress = self.transaction.progress.lock();
        let mut deleted = Vec::new();
        for (number, write) in progress.writes.iter().enumerate().skip(self.first_write) {
            if write.state.table_type().is_some_and(TableType::keeps_deleted_rows)
                && !write.is_nested
                && !cause.moved.borrow().contains_key(&number)
            {
                let deletions = write.effects.iter().filter(|effect| effect.new.is_none());
                let rows: Vec<_> = deletions.filter_map(|effect| effect.old.clone()).collect();
                deleted.extend((!rows.is_empty()).then_some((write.state.layout.id, rows)));
            }
        }
        deleted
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
