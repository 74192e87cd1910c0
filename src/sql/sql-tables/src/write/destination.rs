//! The table that a statement writes to, and the documents that it stores there.

use std::sync::Arc;

use photondb_datum::{Datum, Object, Text};
use photondb_exec::{AccessError, StatementTable, StatementTables, StatementWriter};
use photondb_sql_plan::Table;
use photondb_sql_schema::refused_write;
use photondb_sql_value::budget::collect;
use photondb_sql_value::{Environment, Result};
use photondb_table::{
    Assignment, Conflict, ReturnChanges, RowError, Source, Triggers, UPDATED_COLUMN, Verb, WriteFunction,
    WriteKind,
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
    /// Set if the table itself has triggers, or constraints that only SQL can evaluate.
    pub(super) triggers: Option<Arc<dyn Triggers>>,
    /// Whether each row is stored before the next one is computed.
    pub(super) writes_singly: bool,
}

struct Deletion;

impl WriteFunction for Deletion {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

/// The update of one row, whose new version is computed already.
struct Update {
    new: Datum,
    columns: Arc<[Text]>,
    leftovers: Vec<Text>,
}

impl WriteFunction for Update {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(self.new.clone())
    }

    fn assignment(&self) -> Option<&dyn Assignment> {
        Some(self)
    }
}

impl Assignment for Update {
    fn columns(&self) -> &[Text] {
        &self.columns
    }

    fn leftovers(&self) -> &[Text] {
        &self.leftovers
    }
}

pub(super) fn deletion(keys: Vec<Datum>) -> WriteKind {
    WriteKind::Replace { keys, function: Arc::new(Deletion), verb: Verb::Delete }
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
    fn with_composite_key(&self, document: Object) -> Object {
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
        writer: &StatementWriter<'_>,
        old: &Datum,
        patch: Patch,
        assignments: &Assignments,
    ) -> Result<Option<(Datum, Datum)>> {
        let new = Datum::Object(self.patched(writer, old, patch, &assignments.defaults)?);
        let given_key = new.get(self.key_field());
        let leftovers = self.stored.config().leftovers().to_vec();
        let function = Arc::new(Update { new, columns: Arc::clone(&assignments.columns), leftovers });

        let keys = vec![old.get(self.key_field()).unwrap_or(Datum::Null)];
        let stored = self.write_one(writer, WriteKind::Replace { keys, function, verb: Verb::Update })?;
        Ok(stored.map(|stored| (stored.get(self.key_field()).or(given_key).unwrap_or(Datum::Null), stored)))
    }

    /// Inserts a deleted row again. It only gets the defaults of columns that cannot be null.
    pub(super) fn recover(&self, writer: &StatementWriter<'_>, row: Object) -> Result<Datum> {
        let columns = self.stored.config().declarations().columns.iter();
        let nullable =
            columns.filter(|column| column.is_nullable && !column.is_identity()).map(|column| &column.name);
        let row = with_nulls(row, nullable);
        Ok(self.write_one(writer, insertion(vec![Datum::Object(row)]))?.unwrap_or(Datum::Null))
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

    /// Writes one row. Returns the stored document, or null if there is no visible one. `None` if a trigger skips it.
    pub(super) fn write_one(&self, writer: &StatementWriter<'_>, kind: WriteKind) -> Result<Option<Datum>> {
        let mut summary = self.checked(writer.write(kind, ReturnChanges::Always))?;
        let stored = summary.changes.pop().map_or(Datum::Null, |change| change.new);
        Ok(summary.skipped_keys.is_empty().then_some(stored))
    }
}

/// Adds a null for each of some fields that a document lacks.
fn with_nulls<'a>(document: Object, names: impl Iterator<Item = &'a Text>) -> Object {
    let nulls: Vec<_> =
        names.filter(|name| !document.contains_key(name)).map(|name| (name.clone(), Datum::Null)).collect();
    if nulls.is_empty() { document } else { document.merged_shallow(&nulls.into_iter().collect()) }
}
