//! Writes to the tables of the `rethinkdb` database, one row at a time.

use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_datum::Datum;
use photondb_reql::ErrorKind;
use photondb_reql::Reason;
use photondb_table::{
    ChangePair, Conflict, RefusedRow, ReturnChanges, RowError, Verb, WriteFunction, WriteSummary,
    check_replacement, duplicate_key, primary_key_of,
};

use super::{TABLE_CONFIG, row_error};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::rules;
use crate::tables::{TableHandle, Write};
use crate::transaction::system_table as transactions;
use crate::value::TableRef;

/// The fields of `storages` and `users` that can be written, but are only shown as `true`.
const SECRET_FIELDS: [&str; 2] = ["credentials", "password"];

/// A writable table of the `rethinkdb` database.
pub(super) struct SystemRows<'a> {
    env: &'a Environment,
    handle: TableHandle<'a, Write>,
    table: &'a Arc<TableRef>,
    return_changes: ReturnChanges,
}

impl<'a> SystemRows<'a> {
    pub(super) fn open(
        env: &'a Arc<Environment>,
        table: &'a Arc<TableRef>,
        return_changes: ReturnChanges,
    ) -> Result<Self> {
        inline_budget::before_waiting()?;
        env.check_cancelled()?;
        if env.transaction().is_some() {
            return Err(EvalError::logic(format!(
                "The system table `{}` cannot be written in a transaction.  Run this query without its `read_mode` or its idempotency key.",
                table.full_name()
            ))
            .because(Reason::NotTransactional));
        }
        Ok(Self { env, handle: env.query()?.open_table(table)?, table, return_changes })
    }

    pub(super) fn insert(
        &mut self,
        document: Datum,
        key_is_generated: bool,
        conflict: &Conflict,
        summary: &mut WriteSummary,
    ) -> Result<()> {
        let primary_key = self.table.primary_key.as_str();
        let key = match primary_key_of(&document, primary_key) {
            Ok(key) => key,
            Err(error) => {
                self.note_invalid(summary, error);
                return Ok(());
            }
        };
        let old = self.handle.system_row(&key)?;
        let new = match (&old, conflict) {
            (Datum::Null, _) | (_, Conflict::Replace) => Ok(document),
            (old, Conflict::Function(function)) if function.ignores_conflicts() => {
                self.note(summary, old, Ok(Written { asked: old.clone(), row: old.clone() }));
                return Ok(());
            }
            (old, Conflict::Function(function)) => function.resolve(old, &document),
            (old, Conflict::Error) => {
                Err(duplicate_key(primary_key, old, &without_credentials(&document)).into())
            }
        };
        self.write(&key, key_is_generated, &old, new, summary)
    }

    pub(super) fn replace(
        &mut self,
        key: &Datum,
        function: &dyn WriteFunction,
        verb: Verb,
        summary: &mut WriteSummary,
    ) -> Result<()> {
        let old = self.handle.system_row(key)?;
        if self.table.is_transactions() && verb != Verb::Delete {
            transactions::check_open(self.env.query()?, key)?;
        }
        let new = function.new_row(&old);
        self.write(key, false, &old, new, summary)
    }

    fn write(
        &self,
        key: &Datum,
        key_is_generated: bool,
        old: &Datum,
        new: std::result::Result<Datum, RowError>,
        summary: &mut WriteSummary,
    ) -> Result<()> {
        let new = new.and_then(|new| {
            check_replacement(old, &without_credentials(&new), key, &self.table.primary_key)?;
            Ok(new)
        });
        if self.table.is_transactions() {
            // A client that overlooks a refused row would take its transaction for committed.
            let new = new.map_err(|error| EvalError::logic(error.message))?;
            let row = transactions::write(self.env, key, key_is_generated, old, &new)?;
            self.note(summary, old, Ok(Written { asked: new, row }));
            return Ok(());
        }
        let new = match new {
            Ok(new) => new,
            Err(error) => {
                self.note(summary, old, Err(error));
                return Ok(());
            }
        };
        // Rows of configuration need the permission `config` instead.
        if new.is_null() && !old.is_null() && !self.table.configuration {
            self.handle.check_delete()?;
        }
        match self.handle.write_system_row(key, key_is_generated, old, &new) {
            Ok(row) => {
                if self.table.name.as_str() == TABLE_CONFIG {
                    summary.warnings.extend(rules::warnings(self.env.query()?, old, &new));
                }
                // A deleted row may still exist for a moment, for example a cancelled query.
                let row = if new.is_null() { Datum::Null } else { row };
                self.note(summary, old, Ok(Written { asked: new, row }));
            }
            // These are errors of the query. One of the row would mean that the row is unchanged.
            Err(error) if matches!(error.kind, ErrorKind::Permission | ErrorKind::OpIndeterminate) => {
                return Err(error.into());
            }
            Err(error) => self.note(summary, old, Err(row_error(error.into()))),
        }
        Ok(())
    }

    /// Counts a document that is invalid regardless of the existing row.
    fn note_invalid(&self, summary: &mut WriteSummary, error: RefusedRow) {
        summary.errors += 1;
        if self.return_changes != ReturnChanges::No {
            let error = Some(error.message.clone());
            summary.changes.push(ChangePair { old: Datum::Null, new: Datum::Null, error });
        }
        summary.first_error.get_or_insert(error.message);
    }

    fn note(&self, summary: &mut WriteSummary, old: &Datum, written: std::result::Result<Written, RowError>) {
        let always = self.return_changes == ReturnChanges::Always;
        match written {
            Ok(Written { asked, row }) => {
                let changed = asked != *old;
                match (old.is_null(), row.is_null()) {
                    (true, true) => summary.skipped += 1,
                    (true, false) => summary.inserted += 1,
                    (false, true) => summary.deleted += 1,
                    (false, false) if changed => summary.replaced += 1,
                    (false, false) => summary.unchanged += 1,
                }
                if always || (changed && self.return_changes == ReturnChanges::Yes) {
                    summary.changes.push(ChangePair { old: old.clone(), new: row, error: None });
                }
            }
            Err(error) => {
                summary.errors += 1;
                if always {
                    let error = Some(error.message.clone());
                    summary.changes.push(ChangePair { old: old.clone(), new: old.clone(), error });
                }
                summary.first_error.get_or_insert(error.message);
            }
        }
    }
}

/// A row as errors may quote it.
fn without_credentials(row: &Datum) -> Datum {
    let Datum::Object(fields) = row else { return row.clone() };
    let mut shown = fields.clone();
    for name in SECRET_FIELDS {
        if row.get(name).is_some_and(|value| value != Datum::Bool(false)) {
            shown = shown.with(name.into(), Datum::Bool(true));
        }
    }
    Datum::Object(shown)
}

/// The result of a successful write.
struct Written {
    /// The row that the query wrote, which may contain a password.
    asked: Datum,
    /// The row that is read after the write.
    row: Datum,
}
