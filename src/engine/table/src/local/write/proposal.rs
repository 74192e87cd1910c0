//! New rows whose primary key is only known after their triggers or their generated columns.

use photondb_datum::{Datum, Object, Text};

use super::declared::plain_object;
use super::{Refusal, Stage, Task, Writer, insert_key};
use crate::error::{RowError, TableError};
use crate::local::declared::{LoadedColumn, LoadedDefault, OpenDeclarations};
use crate::local::table::TableState;
use crate::local::transaction::Transaction;
use crate::triggers::Proposal;
use crate::write::{Conflict, WriteOp};

/// See [`StatementWrites::propose`](crate::StatementWrites::propose). `op` has the settings of the insert, and the row has
/// its defaults.
pub(crate) fn propose(transaction: &Transaction, op: &WriteOp, row: Object) -> Result<Proposal, Refusal> {
    let table = transaction.table(op.table)?;
    let state = table.state();
    let mut writer =
        Writer { transaction: Some(transaction), ..Writer::new(transaction.engine(), &table, op) };
    writer.triggers = writer.triggers_to_fire(&state)?;

    let row = writer.keyed_after_triggers(&state, row)?;
    let Some(hook) = &state.hook else {
        let row = writer.validated(&state, &Datum::Null, row)?;
        return Ok(Proposal { excluded: row.clone(), stored: row.clone(), row });
    };

    let excluded = match (writer.constraints(&state)?, plain_object(&row)) {
        (Some(constraints), Some(fields)) => Datum::Object(constraints.generate(op.table, fields)??),
        _ => row.clone(),
    };
    let hooked = writer.hooked(hook.as_ref(), &state.layout.primary_key, &Datum::Null, &row);
    let stored =
        match hooked.map_err(Refusal::Row).and_then(|new| writer.validated(&state, &Datum::Null, new)) {
            // The insert will be refused for the same reason, but the hook may accept an update.
            Err(Refusal::Row(_)) => excluded.clone(),
            stored => stored?,
        };
    Ok(Proposal { row, excluded, stored })
}

impl Writer<'_> {
    /// Whether the rows of an insert take their first steps before their keys are looked up.
    pub(super) fn proposes_rows(&self, state: &TableState, declared: &OpenDeclarations) -> bool {
        let decides_key =
            self.fires_triggers(state) || declared.has_generated_key && self.needs_constraints(state);

        // Any other write is refused, or sent to the leader, when it reaches its rows.
        let can_run_sql =
            || self.own_constraints().is_some() || self.transaction.and_then(Transaction::triggers).is_some();
        decides_key && self.stage == Stage::Whole && can_run_sql()
    }

    /// Inserts documents one by one. A key that is taken is an error.
    pub(super) fn insert_proposed(
        &mut self,
        state: &TableState,
        documents: &[Datum],
    ) -> Result<(), TableError> {
        self.triggers = self.triggers_to_fire(state)?;
        for document in documents {
            self.stage = Stage::Whole;
            let row = match self.proposed(state, document) {
                Ok(row) => row,
                Err(refusal) => {
                    let task = Task::insert(document, &Conflict::Error, insert_key(document, state));
                    self.not_written(&task, &Datum::Null, refusal)?;
                    continue;
                }
            };

            self.stage = Stage::Proposed;
            match insert_key(&row, state) {
                Ok(key) => self.chunk(&[Task::insert(&row, &Conflict::Error, Ok(key))])?,
                Err(error) => {
                    self.summary.note_refusal(&error);
                    self.invalid(error)?;
                }
            }
        }
        Ok(())
    }

    /// A document with its defaults and its key, after its triggers.
    fn proposed(&mut self, state: &TableState, document: &Datum) -> Result<Datum, Refusal> {
        if self.transaction.is_some_and(|transaction| transaction.take_proposal(document)) {
            return Ok(document.clone());
        }
        let document = match &self.op.rules {
            Some(rules) => self.guarded(&Datum::Null, rules.complete(document.clone()))?,
            None => document.clone(),
        };
        let Some(given) = plain_object(&document) else { return Ok(document) };

        let gets_generated_key = |column: &LoadedColumn| {
            column.is_key
                && !given.contains_key(column.field.name())
                && column.default.as_ref().is_some_and(|default| !matches!(default, LoadedDefault::Caller))
        };
        let validators = state.declarations.iter().flat_map(|declared| &declared.validators);
        let is_key_generated = validators.flat_map(|validator| &validator.columns).any(gets_generated_key);

        let row = self.defaults().complete(state, given, &|_| true)?;
        let row = self.keyed_after_triggers(state, row)?;
        if is_key_generated {
            self.summary.generated_keys.extend(row.get(&state.layout.primary_key));
        }
        Ok(row)
    }

    fn keyed_after_triggers(&self, state: &TableState, row: Object) -> Result<Datum, Refusal> {
        let new = self.before_triggers(state, &Datum::Null, Datum::Object(row.clone()))?;
        let Some(fields) = plain_object(&new) else { return Ok(new) };
        if self.triggers.as_ref().is_some_and(|triggers| triggers.may_change_keys()) {
            return self.with_own_key(state, without_composite_key(state, fields)).map(Datum::Object);
        }

        // A trigger may still provide a missing key.
        let is_changed = |column: &&Text| {
            row.get(column).is_some_and(|given| !given.is_null() && Some(given) != fields.get(column))
        };
        let primary_key = &state.layout.primary_key;
        let declared = state.declarations.iter();
        let mut columns = declared.flat_map(|declared| declared.layout.current.primary_columns(primary_key));
        match columns.find(is_changed) {
            Some(column) => {
                Err(RowError::new(format!("Primary key `{column}` cannot be changed by a trigger.")).into())
            }
            None => self.with_own_key(state, fields).map(Datum::Object),
        }
    }

    /// The row with the columns of its primary key in their stored form, and with the key that they form if it lacks that.
    pub(super) fn with_own_key(&self, state: &TableState, mut row: Object) -> Result<Object, Refusal> {
        let Some(declared) = &state.declarations else { return Ok(row) };
        if declared.has_generated_key
            && let Some(constraints) = self.constraints(state)?
        {
            row = constraints.generate(self.table.id, row)??;
        }

        let primary_key = &state.layout.primary_key;
        for validator in &declared.validators {
            for column in validator.columns.iter().filter(|column| column.is_key) {
                row = column.store_in(row)?;
            }
            if !validator.key_columns.is_empty() && !row.contains_key(primary_key) {
                let key = validator.composite_key(&row)?;
                row = row.repacked(primary_key, Some(key));
            }
        }
        Ok(row)
    }
}

/// The row without a primary key that is formed from several columns, which may have changed.
pub(super) fn without_composite_key(state: &TableState, row: Object) -> Object {
    match &state.declarations {
        Some(declared) if !declared.layout.current.key_columns.is_empty() => {
            row.without(&state.layout.primary_key)
        }
        _ => row,
    }
}
