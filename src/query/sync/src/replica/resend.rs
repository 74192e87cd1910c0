//! The mutations that an application makes without a query: calls of functions, and rejected ones again.

use std::collections::BTreeMap;

use photondb_datum::{Datum, Object, packed, pseudo};
use photondb_storage::{Batch, Durability};
use photondb_table::{RemoteError, RemoteErrorKind, TableError};

use super::records::{STATE, damaged};
use super::rows::rejected_key;
use super::{Replica, Result, SyncError};
use crate::columns::{stored_row, with_field};
use crate::facts::TableFacts;
use crate::local::{RowId, RowUpdate};
use crate::mutation::{FunctionCall, Mutation, Rejection, RejectionKind, RowWrite};

/// The precision of times in JavaScript.
const MILLISECOND: f64 = 0.001;
const ROW_IS_MISSING: &str = "The replica no longer has a row that this write changes. Follow it first, or dismiss the write if the row was deleted.";

/// The database of a function whose name has none.
const DEFAULT_DATABASE: &str = "test";

impl Replica {
    /// Makes the changes of a rejected mutation again on today's rows, as the mutation `new_id`, and dismisses it in the
    /// same commit. Unless `rows` is null, it has a new row for each write, or null for a deletion.
    pub fn resend(&self, id: &str, rows: &Datum, new_id: u128) -> Result<()> {
        let (Mutation { id, mut writes, call, .. }, rejection) = self.find_rejected(id)?;
        if call.is_some() && !rows.is_null() {
            let message = "A call has no rows. To change its arguments, dismiss it and call again.";
            return Err(SyncError::Invalid(message.to_owned()));
        }
        if !rows.is_null() {
            let rows = rows.as_array().filter(|rows| rows.len() == writes.len()).ok_or_else(|| {
                SyncError::Invalid(format!(
                    "Expected a list with a row or null for each of the {} writes.",
                    writes.len()
                ))
            })?;
            for (write, row) in writes.iter_mut().zip(rows.iter()) {
                *write = mended(write, row, self.settings.tables.get(&write.table).ok_or_else(damaged)?)?;
            }
        }

        self.commit_own(&mut || {
            let mut update = match &call {
                Some(call) => self.enqueue_call(call, new_id)?,
                None => self.repeat(&writes, rejection.kind, new_id)?,
            };
            update.batch.delete(STATE, rejected_key(id));
            Ok(update)
        })
    }

    /// Puts the call of a stored function into the outbox, as the mutation `id`. A name may begin with its database.
    pub fn call(&self, name: &str, arguments: Datum, id: u128) -> Result<()> {
        if !arguments.is_plain_object() && arguments.as_array().is_none() {
            return Err(SyncError::Invalid("The arguments must be an object or a list.".to_owned()));
        }
        let (database, name) = name.split_once('.').unwrap_or((DEFAULT_DATABASE, name));
        let call = FunctionCall { database: database.into(), name: name.into(), arguments };
        self.commit_own(&mut || self.enqueue_call(&call, id))
    }

    fn enqueue_call(&self, call: &FunctionCall, id: u128) -> std::result::Result<RowUpdate, TableError> {
        let mut update = RowUpdate::default();
        let mutation = Mutation { call: Some(call.clone()), ..Mutation::new(id, Vec::new()) };
        mutation.enqueue(self.settings.limits, self.engine.snapshot().as_ref(), &mut update.batch)?;
        Ok(update)
    }

    /// Commits something that the application has asked for.
    fn commit_own(
        &self,
        prepare: &mut dyn FnMut() -> std::result::Result<RowUpdate, TableError>,
    ) -> Result<()> {
        self.tables.update(prepare).map_err(|error| match error {
            TableError::Remote(refusal) => SyncError::Invalid(refusal.message),
            other => other.into(),
        })?;

        // Updates are soft, but this one must be as durable as any write of the application.
        let mut batch = Batch::new();
        self.progress.store(&mut batch);
        Ok(self.engine.commit_with(batch, Durability::Hard).map(drop)?)
    }

    fn find_rejected(&self, id: &str) -> Result<(Mutation, Rejection)> {
        let unknown = || SyncError::Invalid("No rejected write has this id.".to_owned());
        let key = rejected_key(u128::from_str_radix(id, 16).map_err(|_| unknown())?);
        let stored = self.engine.snapshot().get(STATE, &key)?.ok_or_else(unknown)?;
        let read = |record: Datum| {
            let parts = record.as_array()?;
            Mutation::read(&parts.get(1)?).zip(Rejection::read(&parts.get(2)?))
        };
        Ok(packed::decode(stored).ok().and_then(read).ok_or_else(damaged)?)
    }

    /// Merges writes into the local rows, and enqueues what that changes.
    fn repeat(
        &self,
        writes: &[RowWrite],
        cause: RejectionKind,
        id: u128,
    ) -> std::result::Result<RowUpdate, TableError> {
        let mut rows = BTreeMap::new();
        let mut repeated = Vec::new();
        for write in writes.iter().filter(|write| write.old.is_some() || write.new.is_some()) {
            let facts = self.settings.tables.get(&write.table).ok_or_else(damaged)?;
            let row = RowId::new(&write.table, &write.key)?;
            let old = match rows.remove(&row) {
                Some(written) => written,
                None => self.tables.row(&write.table, &write.key)?,
            };

            // A missing row may only have left the shapes. Its deletion would then be dropped, and its update become an insert.
            let restores_row = cause == RejectionKind::Conflict && write.new.is_some();
            if old.is_none() && write.old.is_some() && !restores_row {
                return Err(
                    RemoteError { kind: RemoteErrorKind::Logic, message: ROW_IS_MISSING.to_owned() }.into()
                );
            }

            // The application has seen the conflict, so its value wins, and a deleted row comes back.
            let write = &RowWrite { derivations: write.derivations.clone().without_reads(), ..write.clone() };
            let merged = match &old {
                Some(current) => {
                    write.apply(Some(current), &facts.merge.clone().without_strict(), &facts.columns)
                }
                None => Ok(write.new.clone()),
            };
            let merged = merged
                .map_err(|error| RemoteError { kind: RemoteErrorKind::Logic, message: error.message })?;
            let columns = facts.columns.iter().filter(|column| column.name != facts.primary_key);
            let new = merged.map(|row| stored_row(&row, columns));

            rows.insert(row, new.clone().map(|row| write.with_estimates(row)));
            if old != new {
                repeated.push(RowWrite { old, new, ..write.clone() });
            }
        }

        let mut batch = Batch::new();
        if !repeated.is_empty() {
            Mutation::new(id, repeated).enqueue(
                self.settings.limits,
                self.engine.snapshot().as_ref(),
                &mut batch,
            )?;
        }
        Ok(RowUpdate { rows: rows.into_iter().collect(), batch })
    }
}

/// A write with another new row.
fn mended(write: &RowWrite, mut row: Datum, facts: &TableFacts) -> Result<RowWrite> {
    if row.is_null() {
        return Ok(RowWrite { new: None, ..write.clone() });
    }

    // A time that has only passed through the application keeps its microseconds.
    let seconds =
        |value: &Datum| if value.is_time() { value.as_object().map(pseudo::epoch_time) } else { None };
    for (name, exact) in write.new.iter().filter_map(Datum::as_object).flat_map(Object::iter) {
        if let Some(exact_seconds) = seconds(&exact)
            && let Some(given_seconds) = row.get(&name).as_ref().and_then(seconds)
            && (exact_seconds / MILLISECOND).round() == (given_seconds / MILLISECOND).round()
        {
            row = with_field(row, &name, exact);
        }
    }

    let name = &facts.primary_key;
    let key = row.get(name).filter(|key| write.old.is_none() || *key == write.key).ok_or_else(|| {
        SyncError::Invalid(format!(
            "A mended row needs its primary key `{name}`, which only an insert can change."
        ))
    })?;
    Ok(RowWrite { key, new: Some(row), ..write.clone() }.in_stored_form(name, &facts.declarations()))
}
