//! The clause `RETURNING`.

use std::cell::Cell;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_sql_exec::{Evaluator, PreparedExpressions, Statistics};
use photondb_sql_plan::{Column, ExprKind, Field, Write};
use photondb_sql_value::budget::check_room;
use photondb_sql_value::{Result, Value};
use photondb_table::ReturnChanges;

use super::{Execution, UsedColumns, Written};
use crate::read::Projection;

/// The prepared clause, which may be absent.
pub(super) struct Returning {
    fields: Vec<Field>,
    width: usize,
    expressions: Option<PreparedExpressions>,
    /// Whether it computes, repeats or infers anything, and so can fail after the row is written.
    pub(super) can_fail: bool,
}

/// Evaluates the clause for written rows.
#[derive(Default)]
pub(super) struct Reporter {
    clause: Option<(Arc<Projection>, Evaluator)>,
    /// The number of values, if they only copy the row. Such a write may be committed already, so no limit applies.
    copied_values: Option<usize>,
    /// The memory of the rows of the current part.
    part_bytes: Cell<usize>,
}

impl Returning {
    /// `input` are the columns that it can read besides those of the written row.
    pub(super) fn new(write: &Write, input: &[Column], statistics: &dyn Statistics) -> Result<Self> {
        let list = &write.returning;
        let (columns, fields) = UsedColumns::new(list).select(&write.written);
        let prepare = || PreparedExpressions::new(list.clone(), &[&columns, input].concat(), statistics);
        let copies = list.iter().filter(|item| matches!(item.kind, ExprKind::Column(_))).count();
        let may_misfit = fields.iter().any(
            |field| matches!(field, Field::Column(position) if write.table.columns[*position].is_inferred),
        );
        Ok(Self {
            fields,
            width: list.len(),
            expressions: (!list.is_empty()).then(prepare).transpose()?,
            can_fail: may_misfit
                || copies > columns.len() + input.len()
                || !list.iter().all(|item| matches!(item.kind, ExprKind::Column(_) | ExprKind::Literal(_))),
        })
    }

    pub(super) fn has_subqueries(&self) -> bool {
        self.expressions.as_ref().is_some_and(PreparedExpressions::has_subqueries)
    }

    pub(super) fn start(&self, execution: &Execution<'_>) -> Result<Reporter> {
        let Some(expressions) = &self.expressions else { return Ok(Reporter::default()) };
        let projection = execution.tables.projection(execution.table, &self.fields)?;
        Ok(Reporter {
            clause: Some((projection, expressions.start(execution.context))),
            copied_values: (!self.can_fail).then_some(self.width),
            part_bytes: Cell::new(0),
        })
    }
}

impl Reporter {
    /// What a write must return for it.
    pub(super) fn changes(&self) -> ReturnChanges {
        if self.clause.is_some() { ReturnChanges::Always } else { ReturnChanges::No }
    }

    /// Adds the row of a document to the result, unless it is null because row rules hide it.
    pub(super) fn report(&self, document: &Datum, input: &[Value], written: &mut Written) -> Result<()> {
        if let Some((projection, evaluator)) = self.clause.as_ref().filter(|_| !document.is_null()) {
            let mut row = projection.row(document)?;
            row.extend_from_slice(input);
            let values = match self.copied_values {
                Some(count) => {
                    (0..count).map(|index| evaluator.evaluate(index, &row)).collect::<Result<_>>()?
                }
                None => {
                    let values = evaluator.evaluate_all(&row)?;
                    let earlier_bytes = if written.rows.is_empty() { 0 } else { self.part_bytes.get() };
                    self.part_bytes.set(earlier_bytes + values.iter().map(Value::size_bytes).sum::<usize>());
                    check_room(self.part_bytes.get())?;
                    values
                }
            };
            written.rows.push(values);
        }
        Ok(())
    }
}
