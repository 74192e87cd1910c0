//! The comparisons of columns with constants in the filters of a subscription. Writers find its feed by them.

use photondb_sql_exec::{Context, PreparedExpressions, Statistics};
use photondb_sql_plan::{Comparison, Expr, ExprKind, Field, Plan, Scan};
use photondb_sql_tables::ColumnBound;
use photondb_sql_value::budget::Tally;
use photondb_sql_value::{Result, Value};

use super::pipeline::split;

/// Lists of bounds. For each row of the result, at least one bound of every list holds.
pub(super) fn conditions(
    plan: &Plan,
    statistics: &dyn Statistics,
    context: &Context,
) -> Result<Vec<Vec<ColumnBound>>> {
    let (scan, operators) = split(plan)?;
    let mut search = Search { scan, statistics, context, memory: Tally::default() };

    let filters = operators.into_iter().filter(|operator| matches!(operator, Plan::Filter(..)));
    let mut left: Vec<_> = filters.flat_map(Plan::expressions).collect();
    let mut found = Vec::new();
    while let Some(condition) = left.pop() {
        match &condition.kind {
            ExprKind::And(parts) => left.extend(parts.iter().rev()),
            _ => found.extend(search.alternatives(condition)?),
        }
    }
    Ok(found)
}

struct Search<'a> {
    scan: &'a Scan,
    statistics: &'a dyn Statistics,
    context: &'a Context,
    memory: Tally,
}

impl Search<'_> {
    /// Bounds of which at least one holds if a condition does.
    fn alternatives(&mut self, condition: &Expr) -> Result<Option<Vec<ColumnBound>>> {
        let mut left = vec![condition];
        let mut found = Vec::new();
        while let Some(alternative) = left.pop() {
            let bounds = match &alternative.kind {
                ExprKind::Or(parts) => {
                    left.extend(parts.iter());
                    continue;
                }
                ExprKind::Compare(comparison, first, second) => self
                    .bounds(first, *comparison, second)
                    .or_else(|| self.bounds(second, comparison.swapped(), first)),
                ExprKind::Any(comparison, column, values) => self.bounds(column, *comparison, values),
                _ => None,
            };

            let Some(bounds) = bounds else { return Ok(None) };
            self.memory.add(bounds.iter().map(|bound| bound.value.size_bytes()).sum())?;
            found.extend(bounds);
        }
        Ok(Some(found))
    }

    /// One bound for a constant, or for each element of a constant array.
    fn bounds(&self, column: &Expr, comparison: Comparison, constant: &Expr) -> Option<Vec<ColumnBound>> {
        let (_, field) =
            self.scan.columns.iter().find(|(known, _)| column.kind == ExprKind::Column(known.id))?;
        let Field::Column(column) = *field else { return None };
        if self.scan.table.columns[column].ty.is_array {
            return None;
        }

        let mut reads_row = false;
        constant.visit(&mut |part| reads_row |= matches!(part.kind, ExprKind::Column(_)));
        if reads_row {
            return None;
        }

        // The filter reports an error when a row reaches it.
        let prepared = PreparedExpressions::new(vec![constant.clone()], &[], self.statistics).ok()?;
        let values = match prepared.start(self.context).evaluate(0, &[]).ok()? {
            Value::Array(values) => values.to_vec(),
            value => vec![value],
        };
        Some(values.into_iter().map(|value| ColumnBound { column, comparison, value }).collect())
    }
}
