//! The rows of a table with triggers. They are written one by one, because the triggers of each see the earlier ones.

use photondb_base::TableId;
use photondb_datum::{Datum, Object, Text};
use photondb_exec::{AccessError, StatementWriter};
use photondb_sql_value::Result;
use photondb_table::{Checked, RefusedRow, RowChange, Verb};

use super::destination::{Destination, deletion, insertion};

impl Destination<'_> {
    pub(super) fn has_triggers(&self) -> bool {
        self.triggers.is_some()
    }

    fn fired<T>(&self, result: Checked<T>) -> Result<T> {
        self.checked(result.map_err(AccessError::from).and_then(|result| Ok(result?)))
    }

    fn change<'a>(&self, old: &'a Datum, new: &'a Datum, assigned: &'a [Text]) -> RowChange<'a> {
        // A whole new document sets the fields that it changes.
        let assigned = Some(assigned).filter(|assigned| !assigned.is_empty());
        RowChange { table: self.stored.config().id, old, new, assigned }
    }

    /// Runs the triggers before the statement, which also fire if it finds no row.
    pub(super) fn begin_triggers(&self, verb: Verb, assigned: &[Text]) -> Result<()> {
        let Some(triggers) = &self.triggers else { return Ok(()) };
        self.fired(triggers.begin(
            TableId(self.table.id),
            verb,
            Some(assigned).filter(|assigned| !assigned.is_empty()),
        ))
    }

    /// The row that the triggers before a change want to store, which is null for a deletion. `None` if they skip the change.
    pub(super) fn before(
        &self,
        writer: &StatementWriter<'_>,
        old: &Datum,
        new: Datum,
        assigned: &[Text],
    ) -> Result<Option<Datum>> {
        let Some(triggers) = &self.triggers else { return Ok(Some(new)) };
        let new = self.fired(triggers.before(self.change(old, &new, assigned)))?;
        if let Some(key) = old.get(self.key_field()).filter(|_| new.is_some()) {
            self.check_unchanged(writer, &key, old)?;
        }
        Ok(new.map(|new| match new {
            Datum::Object(fields) => Datum::Object(self.with_composite_key(fields)),
            other => other,
        }))
    }

    /// Fails if a trigger or a function of the statement has written a row that the statement has yet to change.
    pub(super) fn check_unchanged(
        &self,
        writer: &StatementWriter<'_>,
        key: &Datum,
        expected: &Datum,
    ) -> Result<()> {
        if self.checked(writer.stored_row(key))?.as_ref() == Some(expected) {
            return Ok(());
        }
        self.checked(Err(RefusedRow::changed_by_trigger().into()))
    }

    /// Notes a change that is written. The row has `key` now, unless it was deleted.
    pub(super) fn after(
        &self,
        writer: &StatementWriter<'_>,
        old: &Datum,
        key: Option<&Datum>,
        assigned: &[Text],
    ) -> Result<()> {
        let Some(triggers) = &self.triggers else { return Ok(()) };
        let new =
            key.map(|key| self.checked(writer.stored_row(key))).transpose()?.flatten().unwrap_or(Datum::Null);
        // A stream without subscribers has dropped the row.
        if !old.is_null() || !new.is_null() {
            triggers.after(self.change(old, &new, assigned));
        }
        Ok(())
    }

    /// A new row with its defaults and its key, after its triggers. `None` if they skip it.
    pub(super) fn proposed(&self, writer: &StatementWriter<'_>, document: Object) -> Result<Option<Object>> {
        let document = self.with_composite_key(self.checked(writer.with_defaults(document, &|_| true))?);
        let proposed = self.before(writer, &Datum::Null, Datum::Object(document), &[])?;
        Ok(proposed.as_ref().and_then(Datum::as_object).cloned())
    }

    /// Inserts what [`Destination::proposed`] has returned. Returns the stored document, or null if it is not visible.
    pub(super) fn insert_proposed(&self, writer: &StatementWriter<'_>, proposed: Object) -> Result<Datum> {
        let proposed = if self.has_triggers() {
            self.with_composite_key(self.checked(writer.validated(proposed))?)
        } else {
            proposed
        };
        let key = proposed.get(self.key_field());
        let stored = self.write_one(writer, insertion(vec![Datum::Object(proposed)]))?;
        self.after(writer, &Datum::Null, stored.get(self.key_field()).or(key).as_ref(), &[]).map(|()| stored)
    }

    /// Inserts a document. `None` if its triggers skip it.
    pub(super) fn insert_one(&self, writer: &StatementWriter<'_>, document: Object) -> Result<Option<Datum>> {
        self.proposed(writer, document)?.map(|proposed| self.insert_proposed(writer, proposed)).transpose()
    }

    /// Deletes a document. Returns false if its triggers keep it.
    pub(super) fn delete_one(&self, writer: &StatementWriter<'_>, key: &Datum, old: &Datum) -> Result<bool> {
        if self.before(writer, old, Datum::Null, &[])?.is_none() {
            return Ok(false);
        }
        self.write_one(writer, deletion(vec![key.clone()]))?;
        self.after(writer, old, None, &[]).map(|()| true)
    }
}
