//! `INSERT`, and the rows of `COPY`.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_exec::StatementWriter;
use photondb_sql_exec::{Context, Evaluator, PreparedExpressions, PreparedQuery, Row, Statistics};
use photondb_sql_plan::{Field, Insert, InsertSource, Table, Write};
use photondb_sql_value::budget::collect;
use photondb_sql_value::{Environment, Error, Result, Value};
use photondb_table::{BulkLoad, ReturnChanges, Verb, WriteSummary};

use super::assignments::{Patch, Slot};
use super::conflict::ConflictClause;
use super::destination::{Destination, insertion};
use super::packing::RowPacker;
use super::returning::{Reporter, Returning};
use super::triggered::LoadChecks;
use super::zoned_checks::zoned_checks;
use super::{Execution, Written};
use crate::Tables;

/// From this number of rows, preparing to pack them pays.
const PACKED_ROWS_MIN: usize = 8;

pub(super) struct PreparedInsert {
    slots: Vec<Slot>,
    source: Source,
    on_conflict: Option<ConflictClause>,
    returning: Returning,
}

enum Source {
    /// For each row and slot, the position of its expression, or `None` for `DEFAULT`.
    Values(Vec<Vec<Option<usize>>>, PreparedExpressions),
    Query(Box<PreparedQuery>),
}

/// Who can see the table that gets the rows of `COPY`.
#[derive(Clone)]
pub enum Visibility {
    /// Other sessions can. The rows go to the transaction, or are committed in parts without one.
    Shared,
    /// Only the caller, who drops the table after an error. The rows are stored without any transaction, as parts of
    /// the load if there is one.
    Private(Option<Arc<BulkLoad>>),
}

/// Inserts rows whose values have the types of `fields`, and returns their number. The values of `defaults` complete each row.
pub fn insert_rows(
    tables: &Tables,
    table: &Table,
    fields: &[Field],
    rows: &[Row],
    defaults: Option<&Evaluator>,
    visibility: &Visibility,
    environment: &dyn Environment,
) -> Result<u64> {
    let destination = Destination::open(tables, table, Verb::Insert, environment)?;
    let slots = slots(table, fields)?;
    let batches = rows.chunks(destination.inserted_rows_max()).map(|rows| {
        let Some(defaults) = defaults else { return documents(&destination, &slots, rows) };
        let complete = |row: &Row| Ok(row.iter().cloned().chain(defaults.evaluate_all(&[])?).collect());
        documents(&destination, &slots, &rows.iter().map(complete).collect::<Result<Vec<Row>>>()?)
    });
    if let Visibility::Private(load) = visibility {
        let mut stored = destination.stored.clone().with_load(load.clone());
        if let Some(statement) = destination.triggers.clone() {
            let checks = LoadChecks { zoned: zoned_checks(table, environment)?, statement };
            stored = stored.with_own_checks(Some(Arc::new(checks)));
        }
        let store = |documents| destination.checked(stored.write(insertion(documents), ReturnChanges::No));
        return batches.map(|documents| Ok(inserted(&store(documents?)?))).sum();
    }

    destination.begin_triggers(Verb::Insert, &[])?;
    let written = destination.write_parts(batches, |writer, documents, part| {
        part.written = insert_all(&destination, writer, documents, &Reporter::default())?;
        Ok(())
    })?;
    Ok(written.count)
}

fn insert_all(
    destination: &Destination<'_>,
    writer: &StatementWriter<'_>,
    documents: &[Datum],
    reporter: &Reporter,
) -> Result<Written> {
    if !destination.runs_functions() {
        return report(
            &destination.checked(writer.write(insertion(documents.to_vec()), reporter.changes()))?,
            reporter,
        );
    }

    let mut written = Written::default();
    for document in documents {
        // The first refused row ends the statement, before the triggers of the next one run.
        if let Some(stored) = destination.write_one(writer, insertion(vec![document.clone()]))? {
            written.count += 1;
            reporter.report(&stored, &[], &mut written)?;
        }
    }
    Ok(written)
}

impl PreparedInsert {
    pub(super) fn new(write: &Write, insert: &Insert, statistics: &dyn Statistics) -> Result<Self> {
        let source = match &insert.source {
            InsertSource::Query(plan) => {
                Source::Query(Box::new(PreparedQuery::new(plan.clone(), statistics)?))
            }
            InsertSource::Values(rows) => {
                let mut numbers = 0..;
                let positions = rows
                    .iter()
                    .map(|row| row.iter().map(|value| value.as_ref().and_then(|_| numbers.next())).collect());
                let expressions = rows.iter().flatten().flatten().cloned().collect();
                Source::Values(positions.collect(), PreparedExpressions::new(expressions, &[], statistics)?)
            }
        };
        let on_conflict =
            insert.on_conflict.as_ref().map(|clause| ConflictClause::new(&write.table, clause, statistics));
        Ok(Self {
            slots: slots(&write.table, &insert.fields)?,
            source,
            on_conflict: on_conflict.transpose()?,
            returning: Returning::new(write, &[], statistics)?,
        })
    }

    pub(super) fn needs_transaction(&self) -> bool {
        let is_one_row = matches!(&self.source, Source::Values(rows, values) if rows.len() == 1 && !values.has_subqueries());
        !is_one_row || self.on_conflict.is_some() || self.returning.can_fail
    }

    pub(super) fn query(&self) -> Option<&PreparedQuery> {
        match &self.source {
            Source::Query(query) => Some(query),
            Source::Values(..) => None,
        }
    }

    pub(super) fn run(&self, execution: &Execution<'_>) -> Result<Written> {
        let destination = &execution.destination;
        let reporter = self.returning.start(execution)?;
        let rows_max = destination.inserted_rows_max();
        destination.begin_triggers(Verb::Insert, &[])?;
        match &self.source {
            Source::Values(rows, expressions) => {
                let evaluator = expressions.start(execution.context);
                let documents = |rows: &[Vec<_>]| {
                    destination.new_documents(rows.iter().map(|row| self.evaluate(&evaluator, row)))
                };
                if self.needs_transaction() || execution.table.may_fire_triggers {
                    return self.write(execution, &reporter, rows.chunks(rows_max).map(documents));
                }
                let summary = destination.stored.write(insertion(documents(rows)?), reporter.changes());
                report(&destination.checked(summary)?, &reporter)
            }
            Source::Query(query) => {
                let mut rows = query.run(execution.context)?;
                let batches = std::iter::from_fn(|| rows.next_rows(rows_max).transpose());
                self.write(
                    execution,
                    &reporter,
                    batches.map(|rows| documents(destination, &self.slots, &rows?)),
                )
            }
        }
    }

    /// See [`PreparedWrite::run_for_rows`](super::PreparedWrite::run_for_rows).
    pub(super) fn run_for_rows(&self, execution: &Execution<'_>, width: usize) -> Result<Written> {
        let Source::Values(positions, expressions) = &self.source else {
            return Err(Error::internal("rows of parameters need VALUES"));
        };
        let evaluate = |parameters: &[Value]| -> Result<Row> {
            let evaluator =
                expressions.start(&Context { parameters: parameters.into(), ..execution.context.clone() });
            positions[0].iter().flatten().map(|position| evaluator.evaluate(*position, &[])).collect()
        };
        let slots = self
            .slots
            .iter()
            .zip(&positions[0])
            .filter_map(|(slot, position)| position.and(Some(slot.clone())));
        let slots: Vec<_> = slots.collect();

        let destination = &execution.destination;
        let reporter = self.returning.start(execution)?;
        destination.begin_triggers(Verb::Insert, &[])?;
        let batch_values = width.saturating_mul(destination.inserted_rows_max());
        let batches = execution.context.parameters.chunks(batch_values).map(|batch| {
            let row_bytes = |row: &Row| row.iter().map(Value::size_bytes).sum();
            let rows: Vec<_> = collect(batch.chunks(width).map(evaluate), row_bytes)?;
            documents(destination, &slots, &rows)
        });
        self.write(execution, &reporter, batches)
    }

    fn evaluate(&self, evaluator: &Evaluator, positions: &[Option<usize>]) -> Result<Patch> {
        let mut patch = Patch::default();
        for (slot, position) in self.slots.iter().zip(positions) {
            if let Some(position) = position {
                patch.set(slot, &evaluator.evaluate(*position, &[])?)?;
            }
        }
        Ok(patch)
    }

    fn write(
        &self,
        execution: &Execution<'_>,
        reporter: &Reporter,
        batches: impl Iterator<Item = Result<Vec<Datum>>>,
    ) -> Result<Written> {
        let destination = &execution.destination;
        let upsert = self.on_conflict.as_ref().map(|clause| clause.start(execution)).transpose()?;
        destination.write_parts(batches, |writer, documents, part| {
            let Some(upsert) = &upsert else {
                part.written = insert_all(destination, writer, documents, reporter)?;
                return Ok(());
            };
            for document in documents.iter().filter_map(Datum::as_object) {
                if let Some(stored) = upsert.write(writer, document.clone(), part)? {
                    part.written.count += 1;
                    reporter.report(&stored, &[], &mut part.written)?;
                }
            }
            Ok(())
        })
    }
}

fn slots(table: &Table, fields: &[Field]) -> Result<Vec<Slot>> {
    fields.iter().map(|field| Slot::new(table, *field)).collect()
}

fn documents(destination: &Destination<'_>, slots: &[Slot], rows: &[Row]) -> Result<Vec<Datum>> {
    if rows.len() >= PACKED_ROWS_MIN
        && let Some(packer) = RowPacker::new(&destination.stored, slots, rows.len())
    {
        return packer.pack(rows, destination.checked(destination.stored.key_generator())?);
    }
    destination.new_documents(rows.iter().map(|row| {
        let mut patch = Patch::default();
        slots.iter().zip(row).try_for_each(|(slot, value)| patch.set(slot, value))?;
        Ok(patch)
    }))
}

/// An insert into a stream replaces an expired row with the same key.
fn inserted(summary: &WriteSummary) -> u64 {
    summary.inserted + summary.replaced
}

fn report(summary: &WriteSummary, reporter: &Reporter) -> Result<Written> {
    let mut written = Written { count: inserted(summary), rows: Vec::new() };
    summary.changes.iter().try_for_each(|change| reporter.report(&change.new, &[], &mut written))?;
    Ok(written)
}
