//! `UPDATE` and `DELETE` of one row by its primary key. `WHERE` and `SET` are evaluated under the row's latch.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_exec::AccessError;
use photondb_sql_exec::{Evaluator, PreparedExpressions, Statistics, single_row};
use photondb_sql_plan::{Assignment, Change, Expr, ExprKind, Field, Targets, Write};
use photondb_sql_value::Result;
use photondb_table::{RowError, Verb, WriteFunction, WriteKind};

use super::assignments::{Assignments, values};
use super::modify::report;
use super::returning::Returning;
use super::{Execution, UsedColumns, Written};
use crate::read::{Projection, has_expired, has_one_stored_form, stored_key};

pub(super) struct SingleRowWrite {
    key_columns: Vec<usize>,
    key: PreparedExpressions,
    /// The fields that the assignments and the condition read.
    fields: Vec<Field>,
    assignments: Arc<Assignments>,
    returning: Returning,
}

struct RowChange {
    projection: Arc<Projection>,
    assignments: Arc<Assignments>,
    evaluator: Evaluator,
    horizon: Option<f64>,
    verb: Verb,
    /// The result of the statement if the last call has refused the row. The table only passes on a message.
    refusal: Mutex<Option<Result<Written>>>,
}

impl SingleRowWrite {
    /// `None` if the write may concern or read other rows, or changes the key.
    pub(super) fn new(
        write: &Write,
        targets: &Targets,
        assignments: &[Assignment],
        statistics: &dyn Statistics,
    ) -> Result<Option<Self>> {
        let table = &write.table;
        // Moving a row to or from the deleted ones takes a transaction.
        if targets.are_deleted || table.keeps_deleted_rows() && matches!(write.change, Change::Delete(_)) {
            return Ok(None);
        }
        let mut calls_routine = false;
        targets.plan.visit_expressions(&mut |expr| calls_routine |= is_stored_call(expr));
        values(assignments).for_each(|value| value.visit(&mut |expr| calls_routine |= is_stored_call(expr)));
        // Their statements cannot run under the latch of a row.
        if table.may_fire_triggers || calls_routine {
            return Ok(None);
        }
        let Some(single) = single_row(&targets.plan) else { return Ok(None) };
        let key_columns = table.indexes[single.index].columns.clone();
        let returns_old_values = !UsedColumns::new(&write.returning).select(&single.columns).0.is_empty();
        if returns_old_values
            || !key_columns.iter().all(|column| has_one_stored_form(&table.columns[*column]))
        {
            return Ok(None);
        }
        let (input, fields) =
            UsedColumns::new(values(assignments).chain([&single.condition])).select(&single.columns);
        let assignments = Assignments::new(table, assignments, Some(&single.condition), &input, statistics)?;
        let returning = Returning::new(write, &[], statistics)?;
        // A volatile function may sleep, which it must not do under a latch.
        let expressions = &assignments.expressions;
        if !assignments.is_plain
            || expressions.has_subqueries()
            || expressions.is_volatile()
            || returning.has_subqueries()
        {
            return Ok(None);
        }
        let key = PreparedExpressions::new(single.key, &[], statistics)?;
        Ok(Some(Self { key_columns, key, fields, assignments: Arc::new(assignments), returning }))
    }

    pub(super) fn needs_transaction(&self) -> bool {
        self.returning.can_fail
    }

    pub(super) fn run(&self, execution: &Execution<'_>, verb: Verb) -> Result<Written> {
        let Execution { destination, table, tables, context } = execution;
        let reporter = self.returning.start(execution)?;
        let projection = tables.projection(table, &self.fields)?;
        let change = Arc::new(RowChange {
            horizon: projection.horizon()?,
            projection,
            assignments: Arc::clone(&self.assignments),
            evaluator: self.assignments.expressions.start(context),
            verb,
            refusal: Mutex::default(),
        });
        let Some(key) = self.key(execution)? else { return Ok(Written::default()) };
        let kind = WriteKind::Replace { keys: vec![key], function: change.clone(), verb };
        let result = destination.stored.write(kind, reporter.changes());
        if let (Err(AccessError::Refused(_)), Some(refusal)) = (&result, change.refusal.lock().take()) {
            return refusal;
        }
        report(&destination.checked(result)?, verb, &[&[]], &reporter)
    }

    /// `None` if no row can have the key.
    fn key(&self, execution: &Execution<'_>) -> Result<Option<Datum>> {
        let values = self.key.start(execution.context).evaluate_all(&[])?;
        let columns = self.key_columns.iter().map(|column| &execution.table.columns[*column]);
        let mut parts = values.iter().zip(columns).map(|(value, column)| stored_key(value, column));
        let user =
            execution.table.is_per_user().then(|| execution.destination.stored.caller().map(Datum::String));
        let key = match values.len() {
            1 if user.is_none() => parts.next().flatten(),
            _ => user.into_iter().chain(parts).collect::<Option<Vec<_>>>().map(Datum::from),
        };
        Ok(key.filter(|key| execution.destination.stored.is_valid_key(key)))
    }
}

fn is_stored_call(expr: &Expr) -> bool {
    matches!(&expr.kind, ExprKind::Call(function, _) if function.is_stored_call())
}

impl RowChange {
    /// `None` if the row does not meet the condition.
    fn apply(&self, old: &Datum) -> Result<Option<Datum>> {
        let row = self.projection.row(old)?;
        if has_expired(old, self.horizon) || !self.assignments.applies(&self.evaluator, &row)? {
            return Ok(None);
        }
        Ok(Some(match self.verb {
            Verb::Delete => Datum::Null,
            _ => Datum::Object(self.assignments.evaluate(&self.evaluator, &row)?.apply(old)),
        }))
    }
}

impl WriteFunction for RowChange {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        let mut refusal = self.refusal.lock();
        *refusal = None;
        match self.apply(old) {
            Ok(Some(new)) => Ok(new),
            // Returning the old row would run the write hook and the rules.
            other => {
                *refusal = Some(other.map(|_| Written::default()));
                Err(RowError::new("The statement leaves the row unchanged."))
            }
        }
    }
}
