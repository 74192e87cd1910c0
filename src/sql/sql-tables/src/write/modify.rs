//! `UPDATE` and `DELETE` of the rows that a query finds.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_exec::StatementWriter;
use photondb_sql_exec::{PreparedQuery, Row, Statistics};
use photondb_sql_plan::{Assignment, Plan, Targets, Write};
use photondb_sql_value::budget::collect;
use photondb_sql_value::{Result, Value};
use photondb_table::{RowError, TableError, Verb, WriteFunction, WriteKind, WriteSummary};

use super::assignments::{Assignments, Patch, values};
use super::destination::{Destination, deletion};
use super::parts::Part;
use super::returning::{Reporter, Returning};
use super::{Execution, UsedColumns, Written};
use crate::error::access_error;
use crate::read::decode_key;

pub(super) struct Modification {
    /// Returns the key of each row, and then the columns that expressions read.
    pub(super) targets: PreparedQuery,
    /// Whether it can return a row several times.
    has_join: bool,
    /// Whether it returns deleted rows.
    finds_deleted: bool,
    assignments: Assignments,
    returning: Returning,
}

/// Applies to each document the patch for its key.
struct Patches {
    key_field: Text,
    by_key: BTreeMap<Datum, Patch>,
}

impl WriteFunction for Patches {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        let patch = old.get(&self.key_field).and_then(|key| self.by_key.get(&key));
        Ok(patch.map_or_else(|| old.clone(), |patch| Datum::Object(patch.clone().apply(old))))
    }
}

impl Modification {
    pub(super) fn new(
        write: &Write,
        targets: &Targets,
        assignments: &[Assignment],
        statistics: &dyn Statistics,
    ) -> Result<Self> {
        let used = UsedColumns::new(values(assignments).chain(&write.returning));
        let others = targets.plan.columns().into_iter();
        let others = others.filter(|column| used.contains(column) && column.id != targets.key.id);
        let input: Vec<_> = [targets.key].into_iter().chain(others).collect();
        let columns = input.iter().map(|column| (*column, (*column).into())).collect();
        Ok(Self {
            targets: PreparedQuery::new(Plan::Project(Box::new(targets.plan.clone()), columns), statistics)?,
            has_join: has_join(&targets.plan),
            finds_deleted: targets.are_deleted,
            assignments: Assignments::new(&write.table, assignments, None, &input, statistics)?,
            returning: Returning::new(write, &input, statistics)?,
        })
    }

    pub(super) fn run(&self, execution: &Execution<'_>, verb: Verb) -> Result<Written> {
        let destination = &execution.destination;
        let reporter = self.returning.start(execution)?;
        let evaluator = self.assignments.expressions.start(execution.context);
        let patch = |row: &[Value]| self.assignments.evaluate(&evaluator, row);
        if destination.runs_functions() && !self.finds_deleted {
            // The statement does not see what its triggers write.
            destination.checked(destination.handle.take_snapshot(destination.stored.config().id))?;
            destination.begin_triggers(verb, &self.assignments.columns)?;
        }
        let mut rows = self.targets.run(execution.context)?;
        let rows_max = destination.modified_rows_max();
        destination.write_parts(
            std::iter::from_fn(|| rows.next_rows(rows_max).transpose()),
            |writer, rows, part| {
                let (keys, rows) = self.select(destination, writer, rows, part)?;
                if self.finds_deleted {
                    let taken = destination.checked(writer.take_deleted(keys))?.into_iter().zip(rows);
                    for (mut document, row) in taken.filter(|(document, _)| !document.is_null()) {
                        if verb == Verb::Update {
                            let recovered = destination.patched(
                                writer,
                                &document,
                                patch(row)?,
                                &self.assignments.defaults,
                            )?;
                            document = destination.recover(writer, recovered)?;
                        }
                        part.written.count += 1;
                        reporter.report(&document, row, &mut part.written)?;
                    }
                    return Ok(());
                }
                if destination.runs_functions() || destination.writes_singly {
                    for (key, row) in keys.iter().zip(rows) {
                        // Its new values are computed from this version, by functions that may write it themselves.
                        let Some(old) = destination.checked(destination.stored.get(key))? else { continue };
                        let patch = (verb != Verb::Delete).then(|| patch(row)).transpose()?;
                        destination.check_unchanged(writer, key, &old)?;

                        let reported = match patch {
                            None => destination.write_one(writer, deletion(vec![key.clone()]))?.map(|_| old),
                            Some(patch) => destination
                                .update(writer, &old, patch, &self.assignments)?
                                .map(|(_, stored)| stored),
                        };
                        if let Some(document) = reported {
                            part.written.count += 1;
                            reporter.report(&document, row, &mut part.written)?;
                        }
                    }
                    return Ok(());
                }
                let kind = if verb == Verb::Delete {
                    deletion(keys)
                } else if self.assignments.is_plain {
                    let patches = keys.iter().zip(&rows).map(|(key, row)| Ok((key.clone(), patch(row)?)));
                    let patches = Patches {
                        key_field: destination.key_field().clone(),
                        by_key: collect(patches, |(_, patch)| patch.size_bytes)?,
                    };
                    WriteKind::Replace { keys, function: Arc::new(patches), verb }
                } else {
                    for (key, row) in keys.iter().zip(rows) {
                        let Some(old) = destination.current(writer, key)? else { continue };
                        let Some((_, stored)) =
                            destination.update(writer, &old, patch(row)?, &self.assignments)?
                        else {
                            continue;
                        };
                        part.written.count += 1;
                        reporter.report(&stored, row, &mut part.written)?;
                    }
                    return Ok(());
                };
                part.written = report(
                    &destination.checked(writer.write(kind, reporter.changes()))?,
                    verb,
                    &rows,
                    &reporter,
                )?;
                Ok(())
            },
        )
    }

    /// The rows that are to be written, and their keys.
    fn select<'a>(
        &self,
        destination: &Destination<'_>,
        writer: &StatementWriter<'_>,
        rows: &'a [Row],
        part: &mut Part<'_>,
    ) -> Result<(Vec<Datum>, Vec<&'a [Value]>)> {
        let mut keys = Vec::with_capacity(rows.len());
        let mut selected = Vec::with_capacity(rows.len());
        for row in rows {
            let key = decode_key(&row[0])?;
            if self.has_join && !part.mark(&key) {
                continue;
            }
            // A part with a transaction of its own is newer than the statement's snapshot.
            if !destination.handle.is_in_transaction()
                && let Some(current) = destination.current(writer, &key)?
                && destination.checked(destination.stored.get(&key))? != Some(current)
            {
                return Err(access_error(TableError::Conflict)
                    .with_detail("Earlier parts of the statement are committed.")
                    .with_hint("Run it again only for the rows that it has not changed yet."));
            }
            keys.push(key);
            selected.push(row.as_slice());
        }
        Ok((keys, selected))
    }
}

/// The result of an update or a deletion. `rows` has the input of `RETURNING` for each of its keys.
pub(super) fn report(
    summary: &WriteSummary,
    verb: Verb,
    rows: &[&[Value]],
    reporter: &Reporter,
) -> Result<Written> {
    let mut written =
        Written { count: summary.replaced + summary.unchanged + summary.deleted, rows: Vec::new() };
    for (change, row) in summary.changes.iter().zip(rows) {
        reporter.report(if verb == Verb::Delete { &change.old } else { &change.new }, row, &mut written)?;
    }
    Ok(written)
}

fn has_join(plan: &Plan) -> bool {
    matches!(plan, Plan::Join(_) | Plan::Expand(..)) || plan.inputs().into_iter().any(has_join)
}
