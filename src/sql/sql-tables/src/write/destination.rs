//! The table that a statement writes to, and the documents that it stores there.

use std::sync::Arc;

use photondb_datum::{Datum, Object, Text};
use photondb_exec::{AccessError, StatementTable, StatementTables, StatementWriter};
use photondb_sql_plan::Table;
use photondb_sql_schema::refused_write;
use photondb_sql_value::budget::collect;
use photondb_sql_value::{Environment, Result};
use photondb_table::{
    Conflict, ReturnChanges, RowError, Source, Triggers, UPDATED_COLUMN, Verb, WriteFunction, WriteKind,
};

use super::assignments::{Assignments, Patch};
use super::zoned_checks::zoned_checks;
use crate::Tables;
use crate::error::write_error;
use crate::read::has_expired;

/// A table that the user may write to.
pub(super) struct Destination<'a> {
    pub(super) handle: &'a StatementTables,
    pub(super) stored: StatementTable,
    pub(super) table: &'a Table,
    environment: &'a dyn Environment,
    /// Set if the table itself has some.
    pub(super) triggers: Option<Arc<dyn Triggers>>,
    /// Whether each row is stored before the next one is computed.
    pub(super) writes_singly: bool,
}

/// Stores the same document whatever was there. Null deletes.
struct Replacement(Datum);

impl WriteFunction for Replacement {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(self.0.clone())
    }
}

pub(super) fn deletion(keys: Vec<Datum>) -> WriteKind {
    WriteKind::Replace { keys, function: Arc::new(Replacement(Datum::Null)), verb: Verb::Delete }
}

pub(super) fn insertion(documents: Vec<Datum>) -> WriteKind {
    WriteKind::Insert { documents, conflict: Conflict::Error }
}

impl<'a> Destination<'a> {
    pub(super) fn open(
        tables: &'a Tables,
        table: &'a Table,
        verb: Verb,
        environment: &'a dyn Environment,
    ) -> Result<Self> {
        let triggers = table.runs_on_writes.then(|| tables.handle.triggers()).flatten();
        let stored = tables.stored(table)?.with_own_checks(zoned_checks(table, environment)?);
        let writes_singly = tables.writes_singly();
        let destination =
            Self { handle: &tables.handle, stored, table, environment, triggers, writes_singly };
        destination.checked(destination.stored.check_write(verb))?;
        if verb == Verb::Delete {
            destination.checked(destination.stored.sweep_displaced())?;
        }
        Ok(destination)
    }

    /// Gives the error of a write its SQLSTATE.
    pub(super) fn checked<T>(&self, result: Result<T, AccessError>) -> Result<T> {
        result.map_err(|error| match error {
            AccessError::Refused(row) => refused_write(&self.stored, self.table, self.environment, &row),
            other => write_error(other),
        })
    }

    pub(super) fn key_field(&self) -> &Text {
        &self.stored.config().primary_key
    }

    /// The documents for new rows. They still lack the columns that have defaults.
    pub(super) fn new_documents(&self, rows: impl Iterator<Item = Result<Patch>>) -> Result<Vec<Datum>> {
        let columns = &self.stored.config().declarations().columns;
        let without_default = || columns.iter().filter(|column| column.default.is_none());
        // A key that is declared NOT NULL gets no generated UUID. Row rules can provide it.
        let required_key = without_default().find(|column| {
            column.name == *self.key_field() && !column.is_nullable && !self.stored.has_row_rules()
        });
        let document =
            |patch: Patch| with_nulls(patch.apply(&Datum::Null), required_key.iter().map(|key| &key.name));
        let mut documents: Vec<_> =
            collect(rows.map(|patch| patch.map(document).map(Datum::Object)), Datum::memory_bytes)?;
        self.checked(self.stored.complete(&mut documents))?;
        for document in &mut documents {
            if let Datum::Object(fields) = std::mem::replace(document, Datum::Null) {
                *document = Datum::Object(with_nulls(fields, without_default().map(|column| &column.name)));
            }
        }
        Ok(documents)
    }

    /// The document with the primary key that its columns form, if the key is composite.
    pub(super) fn with_composite_key(&self, document: Object) -> Object {
        let columns = &self.stored.config().declarations().key_columns;
        if columns.is_empty() {
            return document;
        }
        let key = Datum::array(columns.iter().map(|name| document.get(name).unwrap_or(Datum::Null)));
        document.with(self.key_field().clone(), key)
    }

    /// The visible document with a primary key, after the writes so far.
    pub(super) fn current(&self, writer: &StatementWriter<'_>, key: &Datum) -> Result<Option<Datum>> {
        if !self.stored.is_valid_key(key) {
            return Ok(None);
        }
        self.find(writer, Source::PrimaryKeys(vec![key.clone()]))
    }

    /// The visible document with a unique value, after the writes so far.
    pub(super) fn find(&self, writer: &StatementWriter<'_>, source: Source) -> Result<Option<Datum>> {
        let Some(found) = self.checked(writer.find(source))? else { return Ok(None) };
        let horizon = self.checked(self.stored.horizon())?;
        Ok(Some(found).filter(|document| !has_expired(document, horizon)))
    }

    /// Updates one document, whose key may change. Returns its new key, and the document unless row rules hide it. `None` if
    /// triggers skip the change.
    pub(super) fn update(
        &self,
        writer: &mut StatementWriter<'_>,
        old: &Datum,
        patch: Patch,
        assignments: &Assignments,
    ) -> Result<Option<(Datum, Datum)>> {
        let new = Datum::Object(self.patched(writer, old, patch, &assignments.defaults)?);
        let Some(Datum::Object(new)) = self.before(writer, old, new, &assignments.columns)? else {
            return Ok(None);
        };
        let (key, stored) = self.replace(writer, old, new)?;
        self.after(writer, old, Some(&key), &assignments.columns).map(|()| Some((key, stored)))
    }

    fn replace(&self, writer: &mut StatementWriter<'_>, old: &Datum, new: Object) -> Result<(Datum, Datum)> {
        let old_key = old.get(self.key_field()).unwrap_or(Datum::Null);
        let key = new.get(self.key_field()).unwrap_or(Datum::Null);
        if key == old_key {
            let function = Arc::new(Replacement(Datum::Object(new)));
            let kind = WriteKind::Replace { keys: vec![old_key], function, verb: Verb::Update };
            return Ok((key, self.write_one(writer, kind)?));
        }
        // The insert must not add defaults.
        let new =
            with_nulls(new, self.stored.config().declarations().columns.iter().map(|column| &column.name));
        // The row may still have the fields of columns that its transaction has dropped or renamed.
        let new = self.stored.config().leftovers().iter().fold(new, |new, name| new.without(name));
        let new = Datum::Object(new);
        self.checked(self.stored.check_move(old, &new))?;
        self.write_one(writer, deletion(vec![old_key]))?;
        let stored = self.write_one(writer, insertion(vec![new]))?;
        writer.note_move();
        Ok((key, stored))
    }

    /// Inserts a deleted row again. It only gets the defaults of columns that cannot be null.
    pub(super) fn recover(&self, writer: &StatementWriter<'_>, row: Object) -> Result<Datum> {
        let columns = self.stored.config().declarations().columns.iter();
        let nullable =
            columns.filter(|column| column.is_nullable && !column.is_identity()).map(|column| &column.name);
        let row = with_nulls(row, nullable);
        if self.has_triggers() {
            return Ok(self.insert_one(writer, row)?.unwrap_or(Datum::Null));
        }
        self.write_one(writer, insertion(vec![Datum::Object(row)]))
    }

    /// The new version of a document, with the key that its columns form.
    pub(super) fn patched(
        &self,
        writer: &StatementWriter<'_>,
        old: &Datum,
        patch: Patch,
        defaults: &[Text],
    ) -> Result<Object> {
        let mut new = patch.apply(old);
        let key_columns =
            self.stored.config().declarations().key_columns.iter().filter(|_| self.table.is_per_user());
        for name in key_columns.chain([self.key_field()]) {
            if !new.contains_key(name) {
                new = new.with(name.clone(), old.get(name).unwrap_or(Datum::Null));
            }
        }
        if self.table.hidden.is_some() {
            new = new.without(UPDATED_COLUMN);
        }
        if !defaults.is_empty() {
            new = defaults.iter().fold(new, |new, name| new.without(name));
            new = self
                .checked(writer.with_defaults(new, &|name| defaults.iter().any(|wanted| *wanted == *name)))?;
            new = with_nulls(new, defaults.iter());
        }
        Ok(self.with_composite_key(new))
    }

    /// Writes one row. Returns the stored document, or null if there is no visible one.
    pub(super) fn write_one(&self, writer: &StatementWriter<'_>, kind: WriteKind) -> Result<Datum> {
        let mut summary = self.checked(writer.write(kind, ReturnChanges::Always))?;
        Ok(summary.changes.pop().map_or(Datum::Null, |change| change.new))
    }
}

/// Adds a null for each of some fields that a document lacks.
fn with_nulls<'a>(document: Object, names: impl Iterator<Item = &'a Text>) -> Object {
    let nulls: Vec<_> =
        names.filter(|name| !document.contains_key(name)).map(|name| (name.clone(), Datum::Null)).collect();
    if nulls.is_empty() { document } else { document.merged_shallow(&nulls.into_iter().collect()) }
}
