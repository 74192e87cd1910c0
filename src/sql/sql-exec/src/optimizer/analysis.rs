//! Properties of expressions and plans.

use photondb_sql_functions::Volatility;
use photondb_sql_plan::{Column, ColumnId, CommonTableId, Comparison, Expr, ExprKind, Join, Plan};
use photondb_sql_value::{Kind, Type};

pub(crate) type ColumnSet = rustc_hash::FxHashSet<ColumnId>;

pub(super) fn column_set(plan: &Plan) -> ColumnSet {
    plan.columns().iter().map(|column| column.id).collect()
}

/// Whether a cast changes only the type.
pub(crate) fn keeps_values(from: Type, to: Type) -> bool {
    let is_wider = matches!(
        (from.kind, to.kind),
        (Kind::Int2 | Kind::Int4, Kind::Int4 | Kind::Int8)
            | (Kind::Text | Kind::Varchar | Kind::Bpchar | Kind::Name, Kind::Text | Kind::Varchar)
    );
    (from.kind == to.kind || is_wider) && from.is_array == to.is_array && to == to.without_modifier()
}

/// The column whose values an expression has.
pub(crate) fn as_column(expr: &Expr) -> Option<ColumnId> {
    match &expr.kind {
        ExprKind::Column(id) => Some(*id),
        ExprKind::Cast(operand, _) if keeps_values(operand.ty, expr.ty) => as_column(operand),
        _ => None,
    }
}

pub(super) fn contains(expr: &Expr, test: impl Fn(&Expr) -> bool) -> bool {
    let mut is_found = false;
    expr.visit(&mut |part| is_found = is_found || test(part));
    is_found
}

fn is_volatile_call(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Call(function, _) if function.volatility == Volatility::Volatile)
}

pub(crate) fn is_volatile(expr: &Expr) -> bool {
    contains(expr, is_volatile_call)
}

/// Whether it calls a stored function that may write, or read what its statement has written.
pub(crate) fn calls_volatile_routine(expr: &Expr) -> bool {
    contains(expr, |part| {
        is_volatile_call(part)
            && matches!(part.kind, ExprKind::Call(function, _) if function.is_stored_call())
    })
}

pub(crate) fn is_volatile_plan(plan: &Plan) -> bool {
    let mut is_found = false;
    plan.visit_expressions(&mut |part| is_found |= is_volatile_call(part));
    is_found
}

pub(crate) fn has_subquery(expr: &Expr) -> bool {
    contains(expr, |part| matches!(part.kind, ExprKind::Subquery(..)))
}

/// The plans of the outermost subqueries in an expression.
pub(super) fn subqueries(expr: &Expr) -> Vec<&Plan> {
    let mut plans: Vec<_> = expr.operands().into_iter().flat_map(subqueries).collect();
    if let ExprKind::Subquery(_, plan) = &expr.kind {
        plans.push(plan);
    }
    plans
}

fn list_references(expr: &Expr, columns: &mut Vec<Column>) {
    match &expr.kind {
        ExprKind::Column(id) => columns.push(Column { id: *id, ty: expr.ty }),
        ExprKind::Subquery(_, plan) => columns.extend(outer_columns(plan)),
        _ => {}
    }
    expr.operands().into_iter().for_each(|operand| list_references(operand, columns));
}

/// The columns that an expression reads, without those that its subqueries define.
pub(crate) fn references(expr: &Expr) -> ColumnSet {
    let mut columns = Vec::new();
    list_references(expr, &mut columns);
    columns.iter().map(|column| column.id).collect()
}

pub(super) fn reads(expr: &Expr, columns: &ColumnSet) -> bool {
    !references(expr).is_disjoint(columns)
}

/// The columns that a plan reads but does not define, in the order of their ids.
pub(crate) fn outer_columns(plan: &Plan) -> Vec<Column> {
    let mut columns = Vec::new();
    plan.expressions().into_iter().for_each(|expr| list_references(expr, &mut columns));
    // The right side of a join can read the left side.
    for input in plan.inputs().into_iter().rev() {
        if !columns.is_empty() {
            let defined = column_set(input);
            columns.retain(|column| !defined.contains(&column.id));
        }
        columns.extend(outer_columns(input));
    }
    columns.sort_by_key(|column| column.id);
    columns.dedup_by_key(|column| column.id);
    columns
}

pub(super) fn depends_on(plan: &Plan, columns: &ColumnSet) -> bool {
    outer_columns(plan).iter().any(|column| columns.contains(&column.id))
}

pub(crate) fn is_lateral(join: &Join) -> bool {
    depends_on(&join.right, &column_set(&join.left))
}

/// The common tables that a plan reads but does not define, once for each reference.
pub(crate) fn outer_tables(plan: &Plan) -> Vec<CommonTableId> {
    let parts = plan.inputs().into_iter().chain(plan.expressions().into_iter().flat_map(subqueries));
    let mut tables: Vec<_> = parts.flat_map(outer_tables).collect();
    match plan {
        Plan::CommonTable(id, _) => tables.push(*id),
        Plan::With(defined, ..) => tables.retain(|id| id != defined),
        Plan::Recursive(union) => tables.retain(|id| *id != union.id),
        _ => {}
    }
    tables
}

/// Whether an expression is null when all of these columns are.
fn propagates_null(expr: &Expr, columns: &ColumnSet) -> bool {
    let is_strict = match &expr.kind {
        ExprKind::Column(id) => return columns.contains(id),
        ExprKind::Call(function, _) => function.is_strict,
        ExprKind::Compare(comparison, ..) => {
            !matches!(comparison, Comparison::Distinct | Comparison::NotDistinct)
        }
        ExprKind::Cast(..) | ExprKind::Not(_) => true,
        _ => false,
    };
    is_strict && expr.operands().into_iter().any(|operand| propagates_null(operand, columns))
}

/// Whether a condition cannot be true when all of these columns are null.
pub(super) fn rejects_null(condition: &Expr, columns: &ColumnSet) -> bool {
    match &condition.kind {
        ExprKind::And(terms) => terms.iter().any(|term| rejects_null(term, columns)),
        ExprKind::Or(terms) => terms.iter().all(|term| rejects_null(term, columns)),
        ExprKind::Not(negated) if let ExprKind::IsNull(value) = &negated.kind => {
            propagates_null(value, columns)
        }
        ExprKind::Any(Comparison::Equal, value, _) => propagates_null(value, columns),
        _ => propagates_null(condition, columns),
    }
}

/// Whether the order of a plan's rows may matter to the query. A join would lose it.
pub(crate) fn is_ordered(plan: &Plan) -> bool {
    match plan {
        Plan::Sort(..) => true,
        Plan::Filter(input, _)
        | Plan::Project(input, _)
        | Plan::Expand(input, ..)
        | Plan::Limit(input, _)
        | Plan::Lock(input, _)
        | Plan::With(_, _, input) => is_ordered(input),
        _ => false,
    }
}
