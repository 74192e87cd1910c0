//! Guesses how many rows a plan returns.

use photondb_sql_plan::{
    ColumnId, Comparison, Expr, ExprKind, Field, Join, JoinKind, Limit, Plan, Scan, SetCall,
};
use rustc_hash::FxHashMap;

use super::Optimizer;
use super::analysis::as_column;
use super::conditions::EquiJoin;

const EQUALITY_SELECTIVITY: f64 = 0.1;
const PATTERN_SELECTIVITY: f64 = 0.1;
pub(super) const DEFAULT_SELECTIVITY: f64 = 0.35;
/// The rows of a function, a search, a step of a recursion, a limit or a list of which nothing is known.
const UNKNOWN_ROWS: f64 = 20.0;
const ROWS_PER_GROUP: f64 = 5.0;
/// Keeps products finite.
const ROWS_MAX: f64 = 1e100;

/// What is known about a column from where it comes.
#[derive(Clone, Copy)]
pub(crate) struct Origin {
    /// The rows of its table, which bound the number of its values.
    pub domain: f64,
    /// Whether it is unique there.
    pub is_key: bool,
}

impl Origin {
    /// The values that two equal columns are drawn from. One probably refers to the other, if that is a key.
    pub fn shared(self, other: Self) -> Self {
        match (self.is_key, other.is_key) {
            (true, false) => self,
            (false, true) => other,
            (true, true) => Self { domain: self.domain.max(other.domain), is_key: true },
            (false, false) => Self { domain: self.domain.min(other.domain), is_key: false },
        }
    }
}

#[derive(Clone)]
pub(crate) struct Estimate {
    pub rows: f64,
    pub origins: FxHashMap<ColumnId, Origin>,
}

impl Estimate {
    fn new(rows: f64) -> Self {
        Self { rows, origins: FxHashMap::default() }
    }

    /// A computed value is taken to be one of many, so that an index looks worthwhile for a few of them.
    pub fn origin(&self, expr: &Expr) -> Origin {
        as_column(expr)
            .and_then(|id| self.origins.get(&id).copied())
            .unwrap_or(Origin { domain: self.rows * UNKNOWN_ROWS, is_key: false })
    }

    fn selectivity(&self, condition: &Expr) -> f64 {
        let equal = |value: &Expr| match self.origin(value) {
            Origin { domain, is_key: true } => 1.0 / domain,
            Origin { domain, .. } => EQUALITY_SELECTIVITY.max(1.0 / domain),
        };
        match &condition.kind {
            ExprKind::And(terms) => terms.iter().map(|term| self.selectivity(term)).product(),
            ExprKind::Or(terms) => {
                1.0 - terms.iter().map(|term| 1.0 - self.selectivity(term)).product::<f64>()
            }
            ExprKind::Not(term) => 1.0 - self.selectivity(term),
            ExprKind::Compare(Comparison::Equal | Comparison::NotDistinct, left, right) => {
                equal(left).min(equal(right))
            }
            ExprKind::Compare(Comparison::NotEqual | Comparison::Distinct, ..) => 1.0 - EQUALITY_SELECTIVITY,
            ExprKind::Any(Comparison::Equal, value, list) => {
                let count = if let ExprKind::Array(elements) = &list.kind {
                    elements.len() as f64
                } else {
                    UNKNOWN_ROWS
                };
                DEFAULT_SELECTIVITY.min(count * equal(value))
            }
            ExprKind::Call(function, _) if function.name.starts_with('~') => PATTERN_SELECTIVITY,
            ExprKind::Call(function, _) if function.name.starts_with("!~") => 1.0 - PATTERN_SELECTIVITY,
            _ => DEFAULT_SELECTIVITY,
        }
    }
}

/// The share of pairs with equal keys, from the origins of each key's two sides and of its values. Several keys
/// together have no more values than the smaller table has rows.
pub(super) fn key_selectivity(keys: impl Iterator<Item = [Origin; 3]>) -> f64 {
    let mut combinations = 1.0_f64;
    let mut bound = 1.0_f64;
    for [left, right, shared] in keys {
        combinations *= shared.domain;
        bound = bound.max(shared.domain).max(left.domain.min(right.domain));
    }
    1.0 / combinations.min(bound)
}

pub(super) fn literal_count(limit: &Limit) -> Option<i64> {
    let mut count = limit.count.as_ref()?;
    while let ExprKind::Cast(operand, _) = &count.kind {
        count = operand;
    }
    if let ExprKind::Literal(value) = &count.kind { value.as_int() } else { None }
}

impl Optimizer<'_> {
    pub fn estimate(&mut self, plan: &Plan) -> Estimate {
        let mut inputs: Vec<_> = plan.inputs().into_iter().map(|input| self.estimate(input)).collect();
        let mut estimate = inputs.pop().unwrap_or_else(|| Estimate::new(UNKNOWN_ROWS));
        match plan {
            Plan::Scan(scan) => estimate = self.estimate_scan(scan),
            Plan::Values(_, rows) => estimate.rows = rows.len() as f64,
            Plan::CommonTable(id, _) => {
                estimate.rows = self.common_table_rows.get(id).copied().unwrap_or(UNKNOWN_ROWS)
            }
            Plan::Filter(_, condition) => estimate.rows *= estimate.selectivity(condition),
            Plan::Project(_, columns) => {
                estimate.origins =
                    columns.iter().map(|(column, expr)| (column.id, estimate.origin(expr))).collect()
            }
            Plan::Aggregate(_, keys, _) => {
                estimate.origins =
                    keys.iter().map(|(column, expr)| (column.id, estimate.origin(expr))).collect();
                estimate.rows = if keys.is_empty() { 1.0 } else { estimate.rows / ROWS_PER_GROUP };
            }
            Plan::Join(join) => estimate = estimate_join(join, inputs.remove(0), estimate),
            Plan::Expand(_, calls, _) => estimate.rows *= calls.iter().map(function_rows).fold(1.0, f64::max),
            Plan::Recursive(_) => estimate.rows *= UNKNOWN_ROWS,
            Plan::Limit(_, limit) if limit.count.is_some() => {
                estimate.rows =
                    estimate.rows.min(literal_count(limit).map_or(UNKNOWN_ROWS, |count| count as f64))
            }
            Plan::Set(..) => estimate.rows += inputs.iter().map(|input| input.rows).sum::<f64>(),
            Plan::Limit(..)
            | Plan::Lock(..)
            | Plan::Window(..)
            | Plan::Sort(..)
            | Plan::Distinct(..)
            | Plan::With(..) => {}
        }
        estimate.rows = estimate.rows.clamp(1.0, ROWS_MAX);
        estimate
    }

    fn estimate_scan(&mut self, scan: &Scan) -> Estimate {
        let domain = self.table_rows(&scan.table);
        let is_key = |field: Field| {
            scan.table.indexes.iter().any(|index| {
                index.is_unique && matches!(index.columns[..], [only] if field == Field::Column(only))
            })
        };
        let origins = scan
            .columns
            .iter()
            .map(|(column, field)| (column.id, Origin { domain, is_key: is_key(*field) }))
            .collect();
        Estimate { rows: if scan.search.is_some() { domain.min(UNKNOWN_ROWS) } else { domain }, origins }
    }
}

fn function_rows(call: &SetCall) -> f64 {
    let number = |expr: &Expr| {
        if let ExprKind::Literal(value) = &expr.kind {
            value.as_int().map(|number| number as f64)
        } else {
            None
        }
    };
    match &call.arguments[..] {
        [first, last] if call.function.name == "generate_series" => {
            number(first).zip(number(last)).map_or(UNKNOWN_ROWS, |(first, last)| last - first + 1.0)
        }
        _ => UNKNOWN_ROWS,
    }
}

fn estimate_join(join: &Join, mut left: Estimate, right: Estimate) -> Estimate {
    let parts = EquiJoin::new(join);
    let keys = parts
        .keys
        .iter()
        .map(|key| (left.origin(key.0), right.origin(key.1)))
        .map(|(left, right)| [left, right, left.shared(right)]);
    let pairs = left.rows
        * right.rows
        * key_selectivity(keys)
        * if parts.residual.is_empty() { 1.0 } else { DEFAULT_SELECTIVITY };
    left.rows = match join.kind {
        JoinKind::Inner => pairs,
        JoinKind::Left => pairs.max(left.rows),
        JoinKind::Full => pairs.max(left.rows).max(right.rows),
        JoinKind::Semi => pairs.min(left.rows * DEFAULT_SELECTIVITY),
        JoinKind::Anti => left.rows * DEFAULT_SELECTIVITY,
    };
    left.origins.extend(right.origins);
    left
}
