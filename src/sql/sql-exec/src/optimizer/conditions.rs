//! Takes conditions apart, and puts them together.

use photondb_sql_plan::{Column, Comparison, Expr, ExprKind, Join, Plan};
use photondb_sql_value::Value;

use super::analysis::{ColumnSet, as_column, column_set, has_subquery, is_volatile, reads};

/// Replacing columns by their definitions may add this many nodes. Nested views could otherwise grow exponentially.
const SUBSTITUTED_NODES_MAX: usize = 200;

/// The terms that must all be true.
pub(crate) fn conjuncts(condition: &Expr) -> Vec<&Expr> {
    match &condition.kind {
        ExprKind::And(terms) => terms.iter().flat_map(conjuncts).collect(),
        ExprKind::Literal(Value::Bool(true)) => Vec::new(),
        _ => vec![condition],
    }
}

pub(super) fn disjuncts(condition: &Expr) -> Vec<&Expr> {
    match &condition.kind {
        ExprKind::Or(terms) => terms.iter().flat_map(disjuncts).collect(),
        _ => vec![condition],
    }
}

pub(crate) fn conjunction(mut terms: Vec<Expr>) -> Expr {
    if terms.len() > 1 {
        Expr::predicate(ExprKind::And(terms))
    } else {
        terms.pop().unwrap_or_else(|| Expr::boolean(true))
    }
}

pub(super) fn equality(left: Expr, right: Expr) -> Expr {
    Expr::predicate(ExprKind::Compare(Comparison::Equal, Box::new(left), Box::new(right)))
}

pub(super) fn filtered(plan: Plan, mut conditions: Vec<Expr>) -> Plan {
    match plan {
        _ if conditions.is_empty() => plan,
        Plan::Filter(input, first) => {
            conditions.insert(0, first);
            Plan::Filter(input, conjunction(conditions))
        }
        _ => Plan::Filter(Box::new(plan), conjunction(conditions)),
    }
}

/// The conjuncts of a condition, including those that all branches of an `OR` have in common.
pub(super) fn split(condition: Expr) -> Vec<Expr> {
    match condition.kind {
        ExprKind::And(terms) => terms.into_iter().flat_map(split).collect(),
        ExprKind::Literal(Value::Bool(true)) => Vec::new(),
        ExprKind::Or(_) if !is_volatile(&condition) => {
            let branches: Vec<_> = disjuncts(&condition).into_iter().map(conjuncts).collect();
            let common: Vec<&Expr> = branches
                .iter()
                .take(1)
                .flatten()
                .copied()
                .filter(|term| branches[1..].iter().all(|branch| branch.contains(term)))
                .collect();
            let rest = branches.iter().map(|branch| {
                conjunction(branch.iter().copied().filter(|term| !common.contains(term)).cloned().collect())
            });
            common.iter().copied().cloned().chain([Expr::predicate(ExprKind::Or(rest.collect()))]).collect()
        }
        _ => vec![condition],
    }
}

/// What an `OR` implies without reading the `excluded` columns. Only terms that cannot fail are used.
pub(super) fn implied(condition: &Expr, excluded: &ColumnSet) -> Option<Expr> {
    let ExprKind::Or(branches) = &condition.kind else { return None };
    let is_plain = |operand: &Expr| as_column(operand).is_some() || super::references(operand).is_empty();
    let restrict = |branch| {
        let mut terms = conjuncts(branch);
        terms.retain(|term| matches!(&term.kind, ExprKind::Compare(_, left, right) | ExprKind::Any(_, left, right) if is_plain(left) && is_plain(right)));
        terms.retain(|term| !reads(term, excluded) && !has_subquery(term));
        (!terms.is_empty()).then(|| conjunction(terms.into_iter().cloned().collect()))
    };
    Some(Expr::predicate(ExprKind::Or(branches.iter().map(restrict).collect::<Option<_>>()?)))
}

/// Replaces columns by their definitions, unless that would repeat volatile or expensive work.
pub(super) fn substitute(expr: &Expr, definitions: &[(Column, Expr)]) -> Option<Expr> {
    let mut result = expr.clone();
    let mut added_nodes = 0;
    let mut is_possible = true;
    result.rewrite(&mut |part| {
        if let ExprKind::Column(id) = part.kind
            && let Some((_, definition)) = definitions.iter().find(|(column, _)| column.id == id)
            && is_possible
        {
            definition.operands().into_iter().for_each(|operand| operand.visit(&mut |_| added_nodes += 1));
            let is_correlated = super::analysis::subqueries(definition)
                .into_iter()
                .any(|plan| !super::outer_columns(plan).is_empty());
            is_possible = added_nodes <= SUBSTITUTED_NODES_MAX && !is_volatile(definition) && !is_correlated;
            *part = definition.clone();
        }
    });
    is_possible.then_some(result)
}

/// An equality between two sides: the left value, the right value, and whether null equals null.
pub(super) type JoinKey<'a> = (&'a Expr, &'a Expr, bool);

pub(crate) fn join_key<'a>(condition: &'a Expr, left: &ColumnSet, right: &ColumnSet) -> Option<JoinKey<'a>> {
    let ExprKind::Compare(comparison @ (Comparison::Equal | Comparison::NotDistinct), first, second) =
        &condition.kind
    else {
        return None;
    };
    let matches_null = *comparison == Comparison::NotDistinct;
    match [first, second].map(|operand| (reads(operand, left), reads(operand, right))) {
        _ if is_volatile(condition) => None,
        [(true, false), (false, true)] => Some((first, second, matches_null)),
        [(false, true), (true, false)] => Some((second, first, matches_null)),
        _ => None,
    }
}

/// The condition of a join, as keys and the rest.
#[derive(Default)]
pub(crate) struct EquiJoin<'a> {
    pub keys: Vec<JoinKey<'a>>,
    pub residual: Vec<&'a Expr>,
}

impl<'a> EquiJoin<'a> {
    pub fn new(join: &'a Join) -> Self {
        let left = column_set(&join.left);
        let right = column_set(&join.right);
        let mut parts = Self::default();
        for term in conjuncts(&join.condition) {
            match join_key(term, &left, &right) {
                Some(key) => parts.keys.push(key),
                None => parts.residual.push(term),
            }
        }
        parts
    }
}
