//! Turns subqueries into joins: `EXISTS` and `IN` in conditions, and correlated aggregates.

use photondb_sql_plan::{Comparison, Expr, ExprKind, Join, JoinKind, Plan, SubqueryKind};
use photondb_sql_value::{CastContext, Kind, Value, cast_context};

use super::Optimizer;
use super::analysis::{
    ColumnSet, column_set, depends_on, has_subquery, is_ordered, is_volatile, is_volatile_plan, reads,
    references,
};
use super::conditions::{EquiJoin, conjunction, equality, filtered, join_key, split, substitute};

/// Each join makes the plan deeper, so further subqueries of one node stay as they are.
const JOINS_MAX: usize = 16;

/// A subquery whose references to the enclosing query are all in its `WHERE`.
struct Correlation {
    plan: Plan,
    conditions: Vec<Expr>,
}

impl Correlation {
    fn new(plan: &Plan, outer: &ColumnSet) -> Option<Self> {
        let Plan::Filter(input, condition) = plan else { return None };
        let (conditions, own) = split(condition.clone()).into_iter().partition(|term| reads(term, outer));
        (!depends_on(input, outer)).then(|| Self { plan: filtered((**input).clone(), own), conditions })
    }
}

impl Optimizer<'_> {
    /// Filters an optimized plan.
    pub(super) fn apply(&mut self, plan: Plan, conditions: Vec<Expr>) -> Plan {
        let (nested, plain): (Vec<_>, _) = conditions.into_iter().partition(has_subquery);
        let mut plan = filtered(plan, plain);
        for (position, mut condition) in nested.into_iter().enumerate() {
            if position < JOINS_MAX {
                if let Some((kind, correlation)) = semi_join(&plan, &condition) {
                    plan = self.join_subquery(plan, kind, correlation);
                    continue;
                }
                plan = self.join_aggregates(plan, [&mut condition]);
            }
            plan = filtered(plan, vec![condition]);
        }
        plan
    }

    fn join_subquery(&mut self, left: Plan, kind: JoinKind, correlation: Correlation) -> Plan {
        let mut join = Join {
            kind,
            left,
            right: self.optimize(correlation.plan),
            condition: conjunction(correlation.conditions),
        };
        let left = self.estimate(&join.left);
        let right = self.estimate(&join.right);
        let parts = EquiJoin::new(&join);
        // A hash join visits all pairs with equal keys, although one partner would be enough.
        if parts.residual.is_empty()
            && !parts.keys.iter().any(|key| left.origin(key.0).is_key || right.origin(key.1).is_key)
        {
            let keys = parts.keys.iter().map(|key| key.1.clone()).collect();
            join.right = Plan::Distinct(Box::new(join.right), keys, Vec::new());
        }
        Plan::Join(Box::new(join))
    }

    /// Replaces correlated aggregates in expressions over a plan by the columns of grouped subqueries that it joins.
    pub(super) fn join_aggregates<'e>(
        &mut self,
        mut plan: Plan,
        expressions: impl IntoIterator<Item = &'e mut Expr>,
    ) -> Plan {
        let mut pending: Vec<_> = expressions.into_iter().filter(|expr| has_subquery(expr)).collect();
        if pending.is_empty() || is_ordered(&plan) || is_single_row(&plan) {
            return plan;
        }
        let mut joins = 0;
        while let Some(expr) = pending.pop().filter(|_| joins < JOINS_MAX) {
            if let ExprKind::Subquery(SubqueryKind::Scalar, subquery) = &expr.kind
                && let Some((grouped, result)) = self.grouped(subquery, &column_set(&plan))
            {
                *expr = result;
                joins += 1;
                plan = Plan::Join(Box::new(Join {
                    kind: JoinKind::Left,
                    left: plan,
                    right: self.optimize(grouped.plan),
                    condition: conjunction(grouped.conditions),
                }));
            } else {
                pending.extend(expr.operands_mut());
            }
        }
        plan
    }

    /// A scalar subquery that is computed for all values of its correlated columns, and its result after a left join.
    fn grouped(&mut self, subquery: &Plan, outer: &ColumnSet) -> Option<(Correlation, Expr)> {
        let (aggregate @ Plan::Aggregate(input, keys, calls), result) = below_projections(subquery)? else {
            return None;
        };
        // It is also computed for groups that no row asks for, so it must not fail for them.
        let mut can_fail = calls.iter().any(|(_, call)| {
            !matches!(call.function.name, "count" | "sum" | "avg" | "min" | "max" | "bool_and" | "bool_or")
        });
        aggregate.visit_expressions(&mut |expr| can_fail |= can_fail_for_a_row(expr));
        if !keys.is_empty()
            || can_fail
            || is_volatile_plan(subquery)
            || aggregate.expressions().into_iter().any(|expr| reads(expr, outer))
        {
            return None;
        }
        let mut correlation =
            Correlation::new(input, outer).filter(|correlation| !correlation.conditions.is_empty())?;
        let inner = column_set(&correlation.plan);
        let mut keys = Vec::new();
        for condition in &mut correlation.conditions {
            let (outer_value, inner_value, false) = join_key(condition, outer, &inner)? else { return None };
            let key = self.new_column(inner_value.ty);
            keys.push((key, inner_value.clone()));
            *condition = equality(outer_value.clone(), key.into());
        }
        let mut calls = calls.clone();
        let mut definitions = Vec::new();
        for (column, call) in &mut calls {
            let original = std::mem::replace(column, self.new_column(column.ty));
            let mut value = Expr::from(*column);
            if call.function.name == "count" {
                value.kind = ExprKind::Coalesce(vec![value.clone(), Expr::literal(Value::Int(0), column.ty)]);
            }
            definitions.push((original, value));
        }
        correlation.plan = Plan::Aggregate(Box::new(correlation.plan), keys, calls);
        Some((correlation, substitute(&result, &definitions)?))
    }
}

/// Whether this node of an expression can fail for some rows.
pub(super) fn can_fail_for_a_row(expr: &Expr) -> bool {
    let can_fail = match &expr.kind {
        ExprKind::Call(function, _) => !matches!(
            (function.name, expr.ty.kind),
            ("+" | "-" | "*", Kind::Numeric) | ("~~" | "!~~" | "->" | "->>" | "lower", _)
        ),
        ExprKind::Cast(operand, _) => {
            cast_context(operand.ty, expr.ty) != Some(CastContext::Implicit)
                || expr.ty != expr.ty.without_modifier()
        }
        ExprKind::Subquery(kind, _) => *kind == SubqueryKind::Scalar,
        _ => false,
    };
    can_fail && !references(expr).is_empty()
}

/// Skips the nodes that do not change whether there is a row.
fn existence(plan: &Plan) -> &Plan {
    match plan {
        Plan::Project(input, _) | Plan::Sort(input, _) | Plan::Distinct(input, ..) => existence(input),
        Plan::Limit(input, limit)
            if limit.offset.is_none()
                && super::estimate::literal_count(limit).is_some_and(|count| count > 0) =>
        {
            existence(input)
        }
        _ => plan,
    }
}

/// The node below the projections of a subquery, and the subquery's result in terms of its columns.
fn below_projections(mut plan: &Plan) -> Option<(&Plan, Expr)> {
    let mut result = Expr::from(*plan.columns().first()?);
    while let Plan::Project(input, columns) = plan {
        result = substitute(&result, columns)?;
        plan = input;
    }
    Some((plan, result))
}

/// The join that has the effect of a condition with `EXISTS`, `NOT EXISTS` or `IN`.
fn semi_join(left: &Plan, condition: &Expr) -> Option<(JoinKind, Correlation)> {
    let (kind, test) = match &condition.kind {
        ExprKind::Not(test) => (JoinKind::Anti, &**test),
        _ => (JoinKind::Semi, condition),
    };
    let ExprKind::Subquery(form, subquery) = &test.kind else { return None };
    let outer = column_set(left);
    let correlation = match form {
        _ if is_volatile(condition) || is_ordered(left) => return None,
        SubqueryKind::Exists if !is_single_row(left) => Correlation::new(existence(subquery), &outer)?,
        SubqueryKind::Any(Comparison::Equal, value) if kind == JoinKind::Semi => {
            let (mut correlation, result) = match &**subquery {
                plan if !depends_on(plan, &outer) => (
                    Correlation { plan: plan.clone(), conditions: Vec::new() },
                    (*plan.columns().first()?).into(),
                ),
                plan => {
                    let (input, result) = below_projections(plan)?;
                    (Correlation::new(input, &outer)?, result)
                }
            };
            correlation.conditions.push(equality((**value).clone(), result));
            correlation
        }
        _ => return None,
    };
    let inner = column_set(&correlation.plan);
    let has_key = correlation.conditions.iter().any(|term| join_key(term, &outer, &inner).is_some());
    (has_key && inner.is_disjoint(&outer)).then_some((kind, correlation))
}

/// For one row, running a subquery is faster than a join.
fn is_single_row(plan: &Plan) -> bool {
    match plan {
        Plan::Values(_, rows) => rows.len() == 1,
        Plan::Project(input, _) | Plan::Limit(input, _) => is_single_row(input),
        _ => super::single_row(plan).is_some(),
    }
}
