//! The clause `RETURNING`.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_sql_exec::{Evaluator, PreparedExpressions, Statistics};
use photondb_sql_plan::{Column, ExprKind, Field, Write};
use photondb_sql_value::{Result, Value};
use photondb_table::ReturnChanges;

use super::{Execution, UsedColumns, Written};
use crate::read::Projection;

/// The prepared clause, which may be absent.
pub(super) struct Returning {
    fields: Vec<Field>,
    expressions: Option<PreparedExpressions>,
    /// Whether it computes anything, and so can fail after the row is written.
    pub(super) can_fail: bool,
}

/// Evaluates the clause for written rows.
pub(super) struct Reporter(Option<(Arc<Projection>, Evaluator)>);

impl Returning {
    /// `input` are the columns that it can read besides those of the written row.
    pub(super) fn new(write: &Write, input: &[Column], statistics: &dyn Statistics) -> Result<Self> {
        let list = &write.returning;
        let (columns, fields) = UsedColumns::new(list).select(&write.written);
        let prepare = || PreparedExpressions::new(list.clone(), &[&columns, input].concat(), statistics);
        Ok(Self {
            fields,
            expressions: (!list.is_empty()).then(prepare).transpose()?,
            can_fail: !list
                .iter()
                .all(|item| matches!(item.kind, ExprKind::Column(_) | ExprKind::Literal(_))),
        })
    }

    pub(super) fn has_subqueries(&self) -> bool {
        self.expressions.as_ref().is_some_and(PreparedExpressions::has_subqueries)
    }

    pub(super) fn start(&self, execution: &Execution<'_>) -> Result<Reporter> {
        let Some(expressions) = &self.expressions else { return Ok(Reporter(None)) };
        let projection = execution.tables.projection(execution.table, &self.fields)?;
        Ok(Reporter(Some((projection, expressions.start(execution.context)))))
    }
}

impl Reporter {
    /// What a write must return for it.
    pub(super) fn changes(&self) -> ReturnChanges {
        if self.0.is_some() { ReturnChanges::Always } else { ReturnChanges::No }
    }

    /// Adds the row of a document to the result, unless it is null because row rules hide it.
    pub(super) fn report(&self, document: &Datum, input: &[Value], written: &mut Written) -> Result<()> {
        if let Some((projection, evaluator)) = self.0.as_ref().filter(|_| !document.is_null()) {
            let mut row = projection.row(document);
            row.extend_from_slice(input);
            written.rows.push(evaluator.evaluate_all(&row)?);
        }
        Ok(())
    }
}
