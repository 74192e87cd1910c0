//! The rows of a table that has declarations: their defaults, and their validation.

use photondb_datum::{Datum, Object, Text, pseudo};
use photondb_storage::Engine;

use super::finished::keyed_tasks;
use super::triggered::Stage;
use super::{Refusal, Task, Writer, insert_key};
use crate::error::{RowError, TableError};
use crate::local::declared::{LoadedColumn, LoadedDefault, OpenDeclarations, Sequences};
use crate::local::effect::differ_in_json_texts;
use crate::local::table::{OpenTable, TableState};
use crate::local::transaction::Transaction;
use crate::write::Conflict;

/// A document to insert, with its primary key.
struct Keyed {
    document: Datum,
    /// Whether an identity has provided the key, or a part of it.
    is_numbered: bool,
}

impl Writer<'_> {
    #[inline(never)]
    pub(super) fn insert_declared(
        &mut self,
        state: &TableState,
        declared: &OpenDeclarations,
        documents: &[Datum],
        conflict: &Conflict,
    ) -> Result<(), TableError> {
        if matches!(conflict, Conflict::Error) && self.proposes_rows(state, declared) {
            return self.insert_proposed(state, documents);
        }
        if let Some(tasks) = keyed_tasks(state, documents, conflict) {
            return self.insert_tasks(&tasks);
        }

        let mut completed = Vec::with_capacity(documents.len());
        for document in documents {
            completed.push(match self.with_key(state, declared, document) {
                Ok(keyed) => Ok(keyed),
                Err(refusal) => Err(refusal.of_row()?),
            });
        }
        let tasks = completed.iter().zip(documents).map(|(completed, document)| match completed {
            Ok(Keyed { document, is_numbered }) => {
                // A document that has got this number by hand is not the one that the writer means.
                let conflict = if *is_numbered { &Conflict::Error } else { conflict };
                Task::insert(document, conflict, insert_key(document, state))
            }
            Err(error) => Task::insert(document, conflict, Err(error.clone())),
        });
        self.insert_tasks(&tasks.collect::<Vec<_>>())
    }

    /// Completes the primary key of a document to insert, and converts it to its stored form. Other defaults have to wait
    /// until it is known whether the document is new.
    fn with_key(
        &mut self,
        state: &TableState,
        declared: &OpenDeclarations,
        document: &Datum,
    ) -> Result<Keyed, Refusal> {
        let Some(mut row) = plain_object(document) else {
            return Ok(Keyed { document: document.clone(), is_numbered: false });
        };
        let primary_key = &state.layout.primary_key;
        let mut is_generated = false;
        let mut is_numbered = false;
        for validator in &declared.validators {
            for column in validator.columns.iter().filter(|column| column.is_key) {
                if let Some(value) = self.defaults().value(state, column, &row)? {
                    row = row.repacked(column.field.name(), Some(value));
                    is_generated |= !matches!(column.default, Some(LoadedDefault::Caller));
                    is_numbered |= matches!(column.default, Some(LoadedDefault::Identity { .. }));
                }
                row = column.store_in(row)?;
            }
            if !validator.key_columns.is_empty() && !row.contains_key(primary_key) {
                let key = validator.composite_key(&row)?;
                row = row.repacked(primary_key, Some(key));
            }
        }
        if is_generated {
            self.summary.generated_keys.extend(row.get(primary_key));
        }
        Ok(Keyed { document: Datum::Object(row), is_numbered })
    }

    /// Adds the defaults of the columns that a new row lacks.
    #[inline(never)]
    pub(super) fn with_defaults(
        &self,
        state: &TableState,
        declared: &OpenDeclarations,
        row: Datum,
    ) -> Result<Datum, Refusal> {
        let mut row = match row {
            Datum::Object(fields) if !fields.is_pseudo() => fields,
            other => return Ok(other),
        };
        let columns = declared.validators.iter().flat_map(|validator| &validator.columns);
        for column in columns.filter(|column| !column.is_key && column.default.is_some()) {
            if let Some(value) = self.defaults().value(state, column, &row)? {
                row = row.repacked(column.field.name(), Some(value));
            }
        }
        Ok(Datum::Object(row))
    }

    /// The row with its generated columns, and with all columns in their stored form, if it meets the declarations.
    #[inline(never)]
    pub(super) fn validated(&self, state: &TableState, old: &Datum, row: Datum) -> Result<Datum, Refusal> {
        let Some(declared) = &state.declarations else { return Ok(row) };
        let mut row = match row {
            Datum::Object(fields) if !fields.is_pseudo() => fields,
            other => return Ok(other),
        };
        let is_written = |name: &&Text| row.get(name).is_some_and(|value| Some(value) != old.get(name));
        if let Some(name) = declared.layout.leftovers.iter().find(is_written) {
            let message =
                format!("Field `{name}` cannot be written until it has been removed from all documents.");
            return Err(RowError::new(message).into());
        }
        if !declared.layout.former_columns.is_empty() && !self.op.skip.hook() {
            declared.layout.check_former_columns(old, &row)?;
        }

        // SQL has microseconds, so it means the times that it writes.
        if self.op.revision.is_none() && !old.is_null() {
            row =
                declared.validators.iter().fold(row, |row, validator| validator.keep_microseconds(old, row));
        }

        let constraints = self.constraints(state)?;
        if let Some(constraints) = constraints {
            row = constraints.generate(self.table.id, row)??;
        }
        let given = declared.digit_columns.as_ref().map(|columns| (columns, row.clone()));
        for validator in &declared.validators {
            row = validator.validate(row, self.op.now_seconds, self.op.own_checks.as_deref())?;
        }
        if let Some(constraints) = constraints {
            row = constraints.enforce(self.table.id, row)??;
        }
        Ok(match given {
            Some((columns, given)) => columns.noted(old, &given, row),
            None => Datum::Object(row),
        })
    }

    /// Whether the rows may have values for generated columns that are meant. SQL has refused those, and a restore brings
    /// the ones that were once computed.
    #[inline]
    pub(super) fn may_give_generated(&self, state: &TableState) -> bool {
        self.needs_constraints(state)
            && self.op.revision.is_none()
            && !self.op.skip.hook()
            && self.stage != Stage::PartOfMove
    }

    /// Fails if a writer has given a generated column a value that would be lost. A row that was read can be written back.
    #[inline(never)]
    pub(super) fn check_generated(
        &self,
        state: &TableState,
        old: &Datum,
        given: &Datum,
        new: &Datum,
    ) -> Result<(), Refusal> {
        let (Some(declared), Some(fields)) = (&state.declarations, plain_object(given)) else {
            return Ok(());
        };
        let declarations = &declared.layout.current;
        for column in declarations.columns.iter().filter(|column| declarations.is_generated(&column.name)) {
            let Some(value) = fields.get(&column.name).filter(|value| !value.is_null()) else { continue };
            let value = column.column_type.stored_form(&value).unwrap_or(value);
            let is_same =
                |known: Option<Datum>| known.is_some_and(|known| is_same_for_drivers(&known, &value));
            if is_same(old.get(&column.name)) || is_same(new.get(&column.name)) {
                continue;
            }

            // A trigger or the hook may have changed what it is computed from.
            if let Some(constraints) = self.constraints(state)?
                && let Ok(computed) = constraints.generate(self.table.id, fields.clone())?
                && is_same(computed.get(&column.name))
            {
                continue;
            }
            let name = &column.name;
            let message =
                format!("Column `{name}` is generated, so it cannot get another value. Leave it out.");
            return Err(RowError::new(message).into());
        }
        Ok(())
    }

    /// Whether SQL gives a `json` column another text for the same value. Other writers know no such text, and keep it.
    pub(super) fn respells_json(&self, old: &Datum, new: &Datum) -> bool {
        self.op.revision.is_some() && differ_in_json_texts(old, new)
    }

    pub(super) fn defaults(&self) -> DefaultSource<'_> {
        let Self { engine, transaction, table, op, .. } = *self;
        let caller = op.rules.as_ref().and_then(|rules| rules.caller());
        DefaultSource { engine, transaction, table, caller, now_seconds: op.now_seconds }
    }
}

/// Computes the defaults of a table's columns.
pub(crate) struct DefaultSource<'a> {
    pub(crate) engine: &'a dyn Engine,
    pub(crate) transaction: Option<&'a Transaction>,
    pub(crate) table: &'a OpenTable,
    pub(crate) caller: Option<&'a Text>,
    pub(crate) now_seconds: f64,
}

impl DefaultSource<'_> {
    /// Adds the defaults, in their stored form, of those columns that a row lacks and `is_wanted` accepts.
    pub(crate) fn complete(
        &self,
        state: &TableState,
        row: Object,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> Result<Object, Refusal> {
        let validators = state.declarations.iter().flat_map(|declared| &declared.validators);
        let columns = validators.flat_map(|validator| &validator.columns);
        columns.filter(|column| is_wanted(column.field.name())).try_fold(row, |row, column| {
            Ok(match self.value(state, column, &row)? {
                // A trigger may still provide the value.
                Some(Datum::Null) => row.with(column.field.name().clone(), Datum::Null),
                Some(value) => column.store_in(row.with(column.field.name().clone(), value))?,
                None => row,
            })
        })
    }

    /// The default of a column, if a row lacks it.
    pub(crate) fn value(
        &self,
        state: &TableState,
        column: &LoadedColumn,
        row: &Object,
    ) -> Result<Option<Datum>, Refusal> {
        let name = column.field.name();
        let Some(default) = column.default.as_ref().filter(|_| column.field.of(row.view()).is_none()) else {
            return Ok(None);
        };
        let compute = || match default {
            LoadedDefault::Value(value) => Ok(value.clone()),
            LoadedDefault::Caller => Ok(self.caller.cloned().map_or(Datum::Null, Datum::String)),
            LoadedDefault::Id(kind) => {
                let failed =
                    |error| RowError::new(format!("Error in the default of column `{name}`: {error}"));
                Ok(kind.generate().map_err(failed)?.into())
            }
            LoadedDefault::Function(function) => {
                let value =
                    function.as_ref().map_err(Clone::clone).and_then(|loaded| loaded.value(self.now_seconds));
                Ok(value.map_err(|error| {
                    RowError::new(format!("Error in the default of column `{name}`: {error}"))
                })?)
            }
            LoadedDefault::Identity { start } => {
                let restarted = self
                    .transaction
                    .and_then(|own| own.update_identity(self.table.id, name, |next| next + 1));
                let number = match restarted {
                    Some(number) => number,
                    None => self.table.sequences.next(self.engine, state.layout.tree, name, *start)?,
                };
                Ok::<_, Refusal>(Datum::Number(number as f64))
            }
        };
        let value = match self
            .transaction
            .filter(|_| !matches!(default, LoadedDefault::Value(_) | LoadedDefault::Caller))
        {
            Some(transaction) => transaction.defaults.repeat_or((self.table.id, name), compute),
            None => compute(),
        }?;
        if let (LoadedDefault::Identity { .. }, Some(number)) = (default, value.as_number()) {
            Sequences::note_drawn(self.table.id, name, number as u64);
        }
        Ok(Some(value))
    }
}

/// Whether two values are equal, apart from the microseconds that many drivers lose.
fn is_same_for_drivers(one: &Datum, other: &Datum) -> bool {
    let seconds = |value: &Datum| value.as_object().filter(|_| value.is_time()).map(pseudo::epoch_time);
    one == other || seconds(one).zip(seconds(other)).is_some_and(|(one, other)| (one - other).abs() < 0.001)
}

/// The fields of a row. Other values are refused later, with RethinkDB's errors.
pub(super) fn plain_object(row: &Datum) -> Option<Object> {
    row.as_object().filter(|_| row.is_plain_object()).cloned()
}
