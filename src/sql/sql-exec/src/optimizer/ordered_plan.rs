//! Plans that return rows in the order of an index, so that a limit stops them early.
//!
//! Their joins look up the partners of one row after the other. Whether that beats sorting all rows is decided when they run.

use photondb_sql_plan::{Expr, Join, JoinKind, Plan, Scan, SortKey};

use super::Optimizer;
use super::analysis::{column_set, is_lateral, is_volatile_plan, reads};
use super::conditions::{conjuncts, filtered, substitute};
use super::constraints::Constraints;
use super::paths::{KEY_SELECTIVITY, LOOKUP_ROWS_MIN, Path};

/// Inner joins of more tables are not turned into lookups.
const TABLES_MAX: usize = 16;

/// Another plan for the input of a sort.
pub(crate) struct OrderedPlan {
    pub plan: Plan,
    /// How its leftmost scan reads.
    pub path: Path,
    /// Its rows are in the order of so many of the first keys.
    pub key_count: usize,
    pub lookups: Lookups,
}

/// What a plan does for each row of its leftmost scan.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lookups {
    None,
    /// Most rows are likely to pass its joins.
    Plain,
    /// Conditions on the partners may leave so few that it is better to begin with those.
    Filtered,
}

impl Optimizer<'_> {
    /// `None` if no index has the order, or if the choice of one needs no trial.
    pub fn ordered_plan(&self, plan: &Plan, keys: &[SortKey]) -> Option<OrderedPlan> {
        self.in_order(plan, keys, false).filter(|_| !is_volatile_plan(plan))
    }

    fn in_order(&self, plan: &Plan, keys: &[SortKey], is_joined: bool) -> Option<OrderedPlan> {
        if let Some((scan, conditions)) = filtered_scan(plan) {
            let (path, key_count) = self.scan_in_order(scan, &conditions, keys, is_joined)?;
            return Some(OrderedPlan { plan: plan.clone(), path, key_count, lookups: Lookups::None });
        }
        match plan {
            Plan::Filter(input, condition) => {
                let ordered = self.in_order(input, keys, is_joined)?;
                Some(OrderedPlan { plan: Plan::Filter(Box::new(ordered.plan), condition.clone()), ..ordered })
            }
            Plan::Project(input, columns) => {
                let below = |key: &SortKey| Some(SortKey { expr: substitute(&key.expr, columns)?, ..*key });
                let ordered =
                    self.in_order(input, &keys.iter().map_while(below).collect::<Vec<_>>(), is_joined)?;
                Some(OrderedPlan { plan: Plan::Project(Box::new(ordered.plan), columns.clone()), ..ordered })
            }
            Plan::Join(join) if join.kind == JoinKind::Full => None,
            Plan::Join(join) if is_lateral(join) => {
                let left = self.in_order(&join.left, keys, true)?;
                Some(left.joined(join.kind, join.right.clone(), join.condition.clone(), Lookups::Plain))
            }
            Plan::Join(join) if join.kind == JoinKind::Inner => self.inner_joins_in_order(plan, keys),
            Plan::Join(join) => {
                let left = self.in_order(&join.left, keys, true)?;
                let right = match &join.right {
                    Plan::Distinct(input, _, order)
                        if join.kind != JoinKind::Left
                            && order.is_empty()
                            && filtered_scan(input).is_some() =>
                    {
                        input
                    }
                    right => right,
                };
                let (right, _) =
                    self.lookup(right, conjuncts(&join.condition).into_iter().cloned().collect())?;
                let lookups = if join.kind == JoinKind::Semi { Lookups::Filtered } else { Lookups::Plain };
                Some(left.joined(join.kind, right, Expr::boolean(true), lookups))
            }
            _ => None,
        }
    }

    fn scan_in_order(
        &self,
        scan: &Scan,
        conditions: &[&Expr],
        keys: &[SortKey],
        is_joined: bool,
    ) -> Option<(Path, usize)> {
        let constraints = Constraints::new(scan, conditions);
        let is_small = is_joined && (1.0..LOOKUP_ROWS_MIN).contains(&self.known_rows(&scan.table));
        if is_small
            || scan.search.is_some()
            || self.best_path(scan, &constraints).is_single_row(&scan.table, &constraints)
        {
            return None;
        }
        let (path, key_count) = (1..=keys.len())
            .rev()
            .find_map(|count| Some((self.any_ordered_path(scan, &keys[..count], &constraints)?, count)))?;
        let needs_trial = is_joined
            || path.is_guarded(&constraints)
            || !self.candidates(scan, conditions, constraints, &path).is_empty();
        needs_trial.then_some((path, key_count))
    }

    /// Begins with the input that the first key reads, and adds the others as soon as an index finds their rows.
    fn inner_joins_in_order(&self, plan: &Plan, keys: &[SortKey]) -> Option<OrderedPlan> {
        let mut inputs = Vec::new();
        let mut conditions = Vec::new();
        flatten(plan, &mut inputs, &mut conditions);
        let key = keys.first().filter(|_| inputs.len() <= TABLES_MAX)?;
        let first = inputs.iter().position(|input| reads(&key.expr, &column_set(input)))?;
        let mut ordered = self.in_order(inputs.remove(first), keys, true)?;
        while !inputs.is_empty() {
            let (position, (right, lookups), later) = (0..inputs.len()).find_map(|position| {
                let others = inputs.iter().enumerate().filter(|(other, _)| *other != position);
                let missing = others.flat_map(|(_, input)| column_set(input)).collect();
                let (later, now): (Vec<&Expr>, Vec<&Expr>) =
                    conditions.iter().partition(|term| reads(term, &missing));
                Some((position, self.lookup(inputs[position], now.into_iter().cloned().collect())?, later))
            })?;
            inputs.remove(position);
            conditions = later;
            ordered = ordered.joined(JoinKind::Inner, right, Expr::boolean(true), lookups);
        }
        Some(ordered)
    }

    /// The rows of a plan that meet the conditions of a join, if an index finds them by those.
    fn lookup(&self, plan: &Plan, conditions: Vec<Expr>) -> Option<(Plan, Lookups)> {
        if let Plan::Project(input, columns) = plan {
            let below = conditions.iter().map(|condition| substitute(condition, columns));
            let (input, lookups) = self.lookup(input, below.collect::<Option<_>>()?)?;
            return Some((Plan::Project(Box::new(input), columns.clone()), lookups));
        }
        let (scan, own) = filtered_scan(plan)?;
        let selectivity = |conditions: &[&Expr]| {
            let constraints = Constraints::new(scan, conditions);
            self.best_path(scan, &constraints).selectivity(&scan.table, &constraints)
        };
        let joining: Vec<_> = conditions.iter().collect();
        let before = selectivity(&own);
        let is_found = selectivity(&joining) <= KEY_SELECTIVITY
            || selectivity(&[&own[..], &joining].concat()) <= before * KEY_SELECTIVITY;
        let lookups = if own.is_empty() { Lookups::Plain } else { Lookups::Filtered };
        (before > 0.0 && is_found).then(|| (filtered(plan.clone(), conditions), lookups))
    }
}

impl OrderedPlan {
    fn joined(self, kind: JoinKind, right: Plan, condition: Expr, lookups: Lookups) -> Self {
        let plan = Plan::Join(Box::new(Join { kind, left: self.plan, right, condition }));
        Self { plan, lookups: self.lookups.max(lookups), ..self }
    }
}

pub(super) fn filtered_scan(plan: &Plan) -> Option<(&Scan, Vec<&Expr>)> {
    match plan {
        Plan::Scan(scan) => Some((scan, Vec::new())),
        Plan::Filter(input, condition) if let Plan::Scan(scan) = &**input => {
            Some((scan, conjuncts(condition)))
        }
        _ => None,
    }
}

/// Lists the inputs and the conditions of a tree of inner joins.
fn flatten<'a>(plan: &'a Plan, inputs: &mut Vec<&'a Plan>, conditions: &mut Vec<&'a Expr>) {
    match plan {
        Plan::Join(join) if join.kind == JoinKind::Inner && !is_lateral(join) => {
            flatten(&join.left, inputs, conditions);
            flatten(&join.right, inputs, conditions);
            conditions.extend(conjuncts(&join.condition));
        }
        _ => inputs.push(plan),
    }
}
