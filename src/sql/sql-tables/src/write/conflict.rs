//! The clause `ON CONFLICT`.

use std::sync::Arc;

use photondb_base::IndexId;
use photondb_datum::{Datum, Object};
use photondb_exec::StatementWriter;
use photondb_sql_exec::{Evaluator, Statistics};
use photondb_sql_plan::{Field, OnConflict, Table};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{DatumRange, Source, Verb};

use super::assignments::{Assignments, values};
use super::destination::insertion;
use super::parts::Part;
use super::{Execution, UsedColumns};
use crate::read::{Projection, index_id};

pub(super) struct ConflictClause {
    indexes: Vec<usize>,
    existing: Vec<Field>,
    excluded: Vec<Field>,
    assignments: Assignments,
    does_nothing: bool,
}

/// Writes rows one by one, because each can conflict with an earlier one.
pub(super) struct Upsert<'a> {
    clause: &'a ConflictClause,
    execution: &'a Execution<'a>,
    /// The unique keys. `None` is the primary one.
    indexes: Vec<Option<IndexId>>,
    existing: Arc<Projection>,
    excluded: Arc<Projection>,
    evaluator: Evaluator,
}

impl ConflictClause {
    pub(super) fn new(table: &Table, clause: &OnConflict, statistics: &dyn Statistics) -> Result<Self> {
        let condition = clause.condition.as_ref();
        let used = UsedColumns::new(values(&clause.assignments).chain(condition));
        let (existing_columns, existing) = used.select(&clause.existing);
        let (excluded_columns, excluded) = used.select(&clause.excluded);
        let input = [existing_columns, excluded_columns].concat();
        Ok(Self {
            indexes: clause.indexes.clone(),
            existing,
            excluded,
            assignments: Assignments::new(table, &clause.assignments, condition, &input, statistics)?,
            does_nothing: clause.assignments.is_empty(),
        })
    }

    pub(super) fn start<'a>(&'a self, execution: &'a Execution<'a>) -> Result<Upsert<'a>> {
        let Execution { destination, table, tables, context } = execution;
        if !self.does_nothing {
            destination.begin_triggers(Verb::Update, &self.assignments.columns)?;
        }
        let indexes = self.indexes.iter().map(|position| {
            let index = &table.indexes[*position];
            index.stored_name.is_some().then(|| index_id(&destination.stored, index)).transpose()
        });
        Ok(Upsert {
            clause: self,
            execution,
            indexes: indexes.collect::<Result<_>>()?,
            existing: tables.projection(table, &self.existing)?,
            excluded: tables.projection(table, &self.excluded)?,
            evaluator: self.assignments.expressions.start(context),
        })
    }
}

impl Upsert<'_> {
    /// Inserts a document, or resolves its conflict. Returns what was stored, if anything.
    pub(super) fn write(
        &self,
        writer: &StatementWriter<'_>,
        document: Object,
        part: &mut Part<'_>,
    ) -> Result<Option<Datum>> {
        let Self { clause, execution, evaluator, .. } = self;
        let destination = &execution.destination;
        let key_of = |document: &Datum| document.get(destination.key_field()).unwrap_or(Datum::Null);
        let Some(proposal) = destination.checked(writer.propose(document))? else { return Ok(None) };
        let Some(existing) = self.find_conflict(writer, &proposal.stored)? else {
            if !clause.does_nothing {
                part.mark(&key_of(&proposal.stored));
            }
            return destination.write_one(writer, insertion(vec![proposal.row]));
        };
        if clause.does_nothing {
            destination.checked(writer.depend_on_row(&key_of(&existing)))?;
            return Ok(None);
        }
        if part.is_marked(&key_of(&existing)) {
            let message = "ON CONFLICT DO UPDATE cannot change a row that the same statement has written";
            let error = Error::new(SqlState::CARDINALITY_VIOLATION, message);
            return Err(error.with_hint("Remove the rows with equal keys from the statement."));
        }
        let mut row = self.existing.row(&existing)?;
        row.extend(self.excluded.row(&proposal.excluded)?);
        if !clause.assignments.applies(evaluator, &row)? {
            execution.tables.lock_unchanged(execution.table, &key_of(&existing))?;
            return Ok(None);
        }
        let patch = clause.assignments.evaluate(evaluator, &row)?;
        let Some((key, stored)) = destination.update(writer, &existing, patch, &clause.assignments)? else {
            return Ok(None);
        };
        part.mark(&key);
        Ok(Some(stored))
    }

    /// A visible document that has one of the keys. A hidden one makes the insert fail.
    fn find_conflict(&self, writer: &StatementWriter<'_>, proposed: &Datum) -> Result<Option<Datum>> {
        let destination = &self.execution.destination;
        for index in &self.indexes {
            let found = match *index {
                None => destination
                    .current(writer, &proposed.get(destination.key_field()).unwrap_or(Datum::Null))?,
                Some(index) => {
                    let values = destination.checked(writer.index_values(index, proposed))?;
                    let ranges = values.into_iter().map(DatumRange::point).collect();
                    destination.find(writer, Source::Index { index, ranges })?
                }
            };
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }
}
