//! Rows that concern foreign keys. They are written in a transaction: that of their query, or one of their own.

use std::sync::Arc;

use photondb_datum::Datum;

use super::{Task, Writer, run};
use crate::error::TableError;
use crate::local::declared::{Cause, enforce_foreign_keys};
use crate::local::transaction::{Precedence, Transaction};
use crate::write::{WriteOp, WriteSummary};

/// Executes the action of a foreign key. The caller enforces the foreign keys that this concerns in turn.
pub(crate) fn write_for_foreign_key(
    transaction: &Transaction,
    op: &WriteOp,
) -> Result<WriteSummary, TableError> {
    let table = transaction.table(op.table)?;
    let writer = Writer::new(transaction.engine(), &table, op);
    run(Writer { transaction: Some(transaction), are_foreign_keys_enforced: true, ..writer })
        .map_err(|(error, _)| error)
}

impl Writer<'_> {
    #[inline(never)]
    pub(super) fn chunk_with_foreign_keys(&mut self, tasks: &[Task<'_>]) -> Result<(), TableError> {
        let written = match self.transaction {
            Some(transaction) => self.enforced_rows(transaction, tasks),
            None => self.in_own_transaction(tasks),
        };
        match written {
            Err(TableError::Limit { .. }) if self.transaction.is_none() && tasks.len() > 1 => {
                halves(tasks).into_iter().try_for_each(|half| self.chunk_with_foreign_keys(half))
            }
            written => written.map(|summary| self.summary.absorb(summary)),
        }
    }

    /// Writes some rows in a transaction, and repeats it after a conflict.
    fn in_own_transaction(&self, tasks: &[Task<'_>]) -> Result<WriteSummary, TableError> {
        let attempt = |transaction: &Transaction| -> Result<WriteSummary, TableError> {
            transaction.table(self.table.id)?;
            let mut summary = self.enforced_rows(transaction, tasks)?;
            if transaction.changes() > 0 {
                summary.acknowledgement = transaction.commit()?;
            }
            Ok(summary)
        };
        let first = Transaction::begin(Arc::new(self.shards.ok_or(TableError::ReadOnly)?.share()));
        Arc::new(first).repeat(Precedence::AfterConflicts, |transaction, _| attempt(transaction).into())?
    }

    /// Writes some rows on a fork. If they violate a foreign key, each half is tried alone, until the rows are found that
    /// have to be refused.
    pub(super) fn enforced_rows(
        &self,
        transaction: &Transaction,
        tasks: &[Task<'_>],
    ) -> Result<WriteSummary, TableError> {
        let on_fork = || Writer {
            transaction: Some(transaction),
            reshapes: self.reshapes,
            are_foreign_keys_enforced: true,
            ..Writer::new(self.engine, self.table, self.op)
        };
        let (savepoint, first) = (transaction.savepoint(), transaction.write_count());
        let mut writer = on_fork();
        writer.chunk(tasks)?;
        let cause = Cause::from(self.op);
        let finished = enforce_foreign_keys(transaction, first, &cause)
            .and_then(|()| self.keep_deleted(transaction, first));
        let error = match finished {
            Ok(warnings) => {
                writer.summary.warn(warnings);
                return Ok(writer.summary);
            }
            Err(refusal) => refusal.of_row()?,
        };
        let old = transaction.write_number(first).and_then(|(_, effects)| effects.into_iter().next()?.old);
        transaction.roll_back_to(savepoint);
        let mut writer = on_fork();
        if tasks.len() == 1 {
            writer.refused(&old.unwrap_or(Datum::Null), error)?;
        } else {
            for half in halves(tasks) {
                writer.summary.absorb(self.enforced_rows(transaction, half)?);
            }
        }
        Ok(writer.summary)
    }
}

pub(super) fn halves<T>(items: &[T]) -> [&[T]; 2] {
    items.split_at(items.len() / 2).into()
}
