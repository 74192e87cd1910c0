//! Recognizes the expressions and the conditions of indexes in a query.

use photondb_sql_plan::{ColumnId, Expr, ExprKind, FIRST_COMPUTED_PART, Field, Scan};
use photondb_sql_value::Kind;

use super::analysis::{as_column, has_subquery, keeps_values};
use super::conditions::{conjunction, conjuncts};
use super::constraints::{Constraints, Test};

/// The part of an index that computes the same as an expression.
pub(super) fn computed_part(expr: &Expr, scan: &Scan) -> Option<usize> {
    let position = scan.table.computed_parts.iter().position(|part| is_same(expr, &part.expr, scan))?;
    Some(FIRST_COMPUTED_PART + position)
}

/// The index that lists the lexemes of a vector.
pub(super) fn index_of_lexemes(vector: &Expr, scan: &Scan) -> Option<usize> {
    scan.table
        .indexes
        .iter()
        .position(|index| index.vectors.iter().any(|listed| is_same(vector, listed, scan)))
}

/// The partial indexes whose conditions follow from those of a scan, with the guards under which they do.
pub(super) fn implied_indexes(
    scan: &Scan,
    conditions: &[&Expr],
    constraints: &Constraints<Expr>,
) -> Vec<(usize, Option<Expr>)> {
    let is_certain = |term: &Expr| {
        non_null_column(term).is_some_and(|column| constraints.excludes_null(column))
            || conditions.iter().any(|condition| is_same(condition, term, scan))
    };
    let implied = scan.table.indexes.iter().enumerate().filter_map(|(position, index)| {
        let terms = conjuncts(index.formula.as_ref()?.condition.as_ref()?).into_iter();
        let guards = terms.filter(|term| !is_certain(term)).map(|term| with_known_values(term, constraints));
        let guards: Vec<Expr> = guards.collect::<Option<_>>()?;
        Some((position, (!guards.is_empty()).then(|| conjunction(guards))))
    });
    implied.collect()
}

fn non_null_column(term: &Expr) -> Option<usize> {
    let ExprKind::Not(negated) = &term.kind else { return None };
    let ExprKind::IsNull(column) = &negated.kind else { return None };
    as_column(column).map(|id| id.0 as usize)
}

/// Replaces all columns in the condition of an index by the values that they equal.
fn with_known_values(term: &Expr, constraints: &Constraints<Expr>) -> Option<Expr> {
    let mut result = term.clone();
    let mut pending = vec![&mut result];
    while let Some(expr) = pending.pop() {
        if let ExprKind::Column(id) = expr.kind {
            // Equal values of other types can differ, such as 1.0 and 1.00.
            let has_one_form = expr.ty.kind.is_integer()
                || matches!(expr.ty.kind, Kind::Bool | Kind::Text | Kind::Varchar | Kind::Enum);
            *expr = constraints.get(id.0 as usize, Test::Equal).filter(|_| has_one_form)?.clone();
        } else {
            pending.extend(expr.operands_mut());
        }
    }
    Some(result)
}

/// Whether an expression over a scan computes the same as one of an index.
fn is_same(expr: &Expr, indexed: &Expr, scan: &Scan) -> bool {
    let position = |id| match scan.columns.iter().find(|(column, _)| column.id == id)? {
        (_, Field::Column(position)) => Some(ColumnId(*position as u32)),
        _ => None,
    };
    std::mem::discriminant(&without_casts(expr).kind) == std::mem::discriminant(&without_casts(indexed).kind)
        && !has_subquery(expr)
        && normalized(expr, position) == normalized(indexed, Some)
}

fn without_casts(expr: &Expr) -> &Expr {
    match &expr.kind {
        ExprKind::Cast(operand, _) if keeps_values(operand.ty, expr.ty) => without_casts(operand),
        _ => expr,
    }
}

/// A copy with other ids of columns, and without the casts that change no value.
fn normalized(expr: &Expr, rename: impl Fn(ColumnId) -> Option<ColumnId>) -> Option<Expr> {
    let mut result = expr.clone();
    let mut pending = vec![&mut result];
    while let Some(expr) = pending.pop() {
        if matches!(expr.kind, ExprKind::Cast(..)) {
            *expr = without_casts(expr).clone();
        }
        if let ExprKind::Column(id) = &mut expr.kind {
            *id = rename(*id)?;
        }
        pending.extend(expr.operands_mut());
    }
    Some(result)
}
