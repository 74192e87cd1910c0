//! Chooses the index by which a table is read.

use photondb_sql_plan::{
    AggregateCall, Column, Expr, ExprKind, Index, IndexKind, Join, JoinKind, Limit, Plan, Scan, SetOperator,
    SortKey, Table,
};
use photondb_sql_value::{Kind, Type, Value};

use super::Optimizer;
use super::analysis::{is_volatile, is_volatile_plan, reads};
use super::conditions::{conjuncts, filtered, substitute};
use super::constraints::{Constraints, Test, indexed_column};

/// The share of the rows that an equality on a column of an index is assumed to leave.
const KEY_SELECTIVITY: f64 = 0.01;
/// The share of the rows that one bound is assumed to leave.
const BOUND_SELECTIVITY: f64 = 0.3;
/// The share of the rows that a list of unique keys is assumed to leave.
const UNIQUE_SELECTIVITY: f64 = 1e-5;
/// Testing all rows of a smaller table is faster than a lookup.
const LOOKUP_ROWS_MIN: f64 = 200.0;
const LOWER_BOUNDS: [Test; 2] = [Test::Above, Test::AtLeast];
const UPPER_BOUNDS: [Test; 2] = [Test::Below, Test::AtMost];

/// How a table is read. The values come from the scan's [`Constraints`].
#[derive(Clone)]
pub(crate) enum Path {
    All,
    /// Values or lists of values for the first `length` columns.
    Keys {
        index: usize,
        length: usize,
    },
    /// Values for the first `length` columns, and perhaps bounds for the next one.
    Range {
        index: usize,
        length: usize,
        is_reverse: bool,
    },
    Search {
        index: usize,
    },
    Nearest {
        index: usize,
        vector: Box<Expr>,
    },
}

impl Path {
    pub fn is_single_row<T>(&self, table: &Table, constraints: &Constraints<T>) -> bool {
        let Self::Keys { index, .. } = self else { return false };
        let index = &table.indexes[*index];
        index.is_unique && prefix_length(index, constraints, &[Test::Equal]) == index.columns.len()
    }

    /// A guess of the share of the rows that it reads.
    pub fn selectivity<T>(&self, table: &Table, constraints: &Constraints<T>) -> f64 {
        match *self {
            _ if self.is_single_row(table, constraints) => 0.0,
            Self::Keys { index, length }
                if table.indexes[index].is_unique && length == table.indexes[index].columns.len() =>
            {
                UNIQUE_SELECTIVITY
            }
            Self::Keys { length, .. } => KEY_SELECTIVITY.powi(length as i32),
            Self::Range { index, length, .. } => {
                let bounds = [LOWER_BOUNDS, UPPER_BOUNDS]
                    .iter()
                    .filter(|tests| constraints.has_any(table.indexes[index].columns[length], *tests))
                    .count();
                KEY_SELECTIVITY.powi(length as i32) * BOUND_SELECTIVITY.powi(bounds as i32)
            }
            Self::All | Self::Search { .. } | Self::Nearest { .. } => 1.0,
        }
    }
}

fn prefix_length<T>(index: &Index, constraints: &Constraints<T>, tests: &[Test]) -> usize {
    index.columns.iter().take_while(|column| constraints.has_any(**column, tests)).count()
}

fn is_required(table: &Table, column: usize) -> bool {
    table.columns[column].is_required && !table.columns[column].is_inferred
}

/// Whether an index is ordered by plain columns, and has all rows that can match.
pub(crate) fn is_usable(table: &Table, index: &Index, excludes_null: impl Fn(usize) -> bool) -> bool {
    let is_complete = |column: &usize| {
        is_required(table, *column) || index.wrapped_columns.contains(column) || excludes_null(*column)
    };
    index.kind == IndexKind::Ordered
        && index.predicate.is_none()
        && !index.columns.is_empty()
        && index.columns.iter().all(is_complete)
}

fn usable_indexes<'a>(
    table: &'a Table,
    constraints: &Constraints<Expr>,
) -> impl Iterator<Item = (usize, &'a Index)> {
    table
        .indexes
        .iter()
        .enumerate()
        .filter(move |(_, index)| is_usable(table, index, |column| constraints.excludes_null(column)))
}

/// The first of the paths that read the fewest rows.
fn narrowest(
    paths: impl IntoIterator<Item = Path>,
    table: &Table,
    constraints: &Constraints<Expr>,
) -> Option<Path> {
    paths.into_iter().min_by(|left, right| {
        left.selectivity(table, constraints).total_cmp(&right.selectivity(table, constraints))
    })
}

impl Optimizer<'_> {
    pub fn best_path(&self, scan: &Scan, constraints: &Constraints<Expr>) -> Path {
        if let Some(search) = &scan.search {
            return Path::Search { index: search.index };
        }
        let mut paths = vec![Path::All];
        for (position, index) in usable_indexes(&scan.table, constraints) {
            paths.push(Path::Keys {
                index: position,
                length: prefix_length(index, constraints, &[Test::Equal, Test::Member]),
            });
            let length = prefix_length(index, constraints, &[Test::Equal]);
            if index
                .columns
                .get(length)
                .is_some_and(|column| self.statistics.is_stored_in_order(&scan.table, *column))
            {
                paths.push(Path::Range { index: position, length, is_reverse: false });
            }
        }
        narrowest(paths, &scan.table, constraints).unwrap_or(Path::All)
    }

    /// A lateral form of a join, if an index finds the partners of a row by all of its keys, and by a list or two bounds.
    pub fn index_join(&self, join: &Join, key_count: usize) -> Option<Join> {
        let look_up = |outer: &Plan, inner: &Plan| {
            let (scan, mut conditions) = match inner {
                Plan::Scan(scan) => (scan, Vec::new()),
                Plan::Filter(input, condition) if let Plan::Scan(scan) = &**input => {
                    (scan, conjuncts(condition))
                }
                _ => return None,
            };
            let rate = |conditions: &[&Expr]| {
                let constraints = Constraints::new(scan, conditions);
                let path = self.best_path(scan, &constraints);
                (path.selectivity(&scan.table, &constraints), matches!(path, Path::Range { .. }))
            };
            let (before, had_range) = rate(&conditions);
            conditions.extend(conjuncts(&join.condition));
            let (after, has_range) = rate(&conditions);
            // The table's own bounds would take the place of those from the join.
            let is_narrow = !(had_range && has_range)
                && match key_count {
                    0 => after < before.min(BOUND_SELECTIVITY),
                    // A hash join would test all pairs with equal keys.
                    _ => {
                        has_range
                            && after
                                < before * KEY_SELECTIVITY.powi(key_count as i32) * BOUND_SELECTIVITY / 2.0
                    }
                };
            (is_narrow && self.known_rows(&scan.table) >= LOOKUP_ROWS_MIN && !is_volatile_plan(inner)).then(
                || Join {
                    kind: join.kind,
                    left: outer.clone(),
                    right: filtered(inner.clone(), vec![join.condition.clone()]),
                    condition: Expr::boolean(true),
                },
            )
        };
        match join.kind {
            JoinKind::Inner => look_up(&join.right, &join.left).or_else(|| look_up(&join.left, &join.right)),
            JoinKind::Left => look_up(&join.left, &join.right),
            _ => None,
        }
    }

    /// A path for the scan below filters and projections that gives an order, or the candidates for its first rows.
    pub fn ordered_path(&self, plan: &Plan, keys: &[SortKey], is_limited: bool) -> Option<Path> {
        match plan {
            Plan::Scan(scan) => self.ordered_scan(scan, &[], keys, is_limited),
            Plan::Filter(input, condition) if let Plan::Scan(scan) = &**input => {
                self.ordered_scan(scan, &conjuncts(condition), keys, is_limited)
            }
            Plan::Filter(input, _) => self.ordered_path(input, keys, is_limited),
            Plan::Project(input, columns) => {
                let keys: Option<Vec<_>> = keys
                    .iter()
                    .map(|key| Some(SortKey { expr: substitute(&key.expr, columns)?, ..*key }))
                    .collect();
                self.ordered_path(input, &keys?, is_limited)
            }
            _ => None,
        }
    }

    fn ordered_scan(
        &self,
        scan: &Scan,
        conditions: &[&Expr],
        keys: &[SortKey],
        is_limited: bool,
    ) -> Option<Path> {
        let table = &scan.table;
        let constraints = Constraints::new(scan, conditions);
        let best = self.best_path(scan, &constraints);
        let selectivity = best.selectivity(table, &constraints);
        // With a limit, stopping early beats a range of another index, but not an equality.
        let stops_early = is_limited && selectivity > KEY_SELECTIVITY;
        match best {
            Path::Search { .. } => return None,
            _ if best.is_single_row(table, &constraints) => return Some(best),
            _ if stops_early && let Some(path) = nearest(scan, keys.first()?) => return Some(path),
            _ => {}
        }
        let is_worthwhile = |index: &Index| is_limited || selectivity < 1.0 || index.stored_name.is_none();
        let indexes = usable_indexes(table, &constraints).filter(|(_, index)| is_worthwhile(index));
        let ordered = narrowest(
            indexes.filter_map(|(position, _)| self.ordered_range(scan, position, keys, &constraints)),
            table,
            &constraints,
        )?;
        (stops_early || ordered.selectivity(table, &constraints) <= selectivity).then_some(ordered)
    }

    fn ordered_range(
        &self,
        scan: &Scan,
        position: usize,
        keys: &[SortKey],
        constraints: &Constraints<Expr>,
    ) -> Option<Path> {
        let table = &scan.table;
        let index = &table.indexes[position];
        let length = prefix_length(index, constraints, &[Test::Equal]);
        let is_fixed = |key: &SortKey| {
            indexed_column(&key.expr, scan).is_some_and(|column| index.columns[..length].contains(&column))
        };
        let keys: Vec<_> = keys.iter().filter(|key| !is_fixed(key)).collect();
        let is_reverse = keys.first()?.is_descending;
        for (offset, key) in keys.into_iter().enumerate() {
            let column = *index.columns.get(length + offset)?;
            let has_no_null = is_required(table, column) || constraints.excludes_null(column);
            // The reader corrects the order of very large negative integers only in the column of the range.
            let is_in_order = if table.columns[column].is_inferred {
                offset == 0 && has_no_null
            } else {
                offset == 0 || table.columns[column].ty.kind != Kind::Int8
            };
            let is_same_order = indexed_column(&key.expr, scan) == Some(column)
                && key.is_descending == is_reverse
                && (has_no_null || key.nulls_first == is_reverse);
            if !(is_same_order && is_in_order && self.statistics.is_stored_in_order(table, column)) {
                return None;
            }
        }
        Some(Path::Range { index: position, length, is_reverse })
    }

    /// If all aggregates are `min` or `max` of indexed columns, a plan with only the rows that have those values.
    pub fn extreme_rows(&self, input: &Plan, calls: &[&(Column, AggregateCall)]) -> Option<Plan> {
        let first_row = |(_, call): &&(Column, AggregateCall)| {
            let (name @ ("min" | "max"), [value], None) =
                (call.function.name, &call.arguments[..], &call.filter)
            else {
                return None;
            };
            let is_null = Expr::predicate(ExprKind::IsNull(Box::new(value.clone())));
            let rows = filtered(input.clone(), vec![Expr::predicate(ExprKind::Not(Box::new(is_null)))]);
            let keys =
                vec![SortKey { expr: value.clone(), is_descending: name == "max", nulls_first: false }];
            let Path::Range { .. } = self.ordered_path(&rows, &keys, true)? else { return None };
            let limit =
                Limit { offset: None, count: Some(Expr::literal(Value::Int(1), Type::new(Kind::Int8))) };
            Some(Plan::Limit(Box::new(Plan::Sort(Box::new(rows), keys)), Box::new(limit)))
        };
        let parts =
            calls.iter().map(first_row).collect::<Option<_>>().filter(|_| !is_volatile_plan(input))?;
        Some(Plan::Set(SetOperator::UnionAll, input.columns(), parts))
    }
}

/// The vector index for an order by the distance from a vector that is known before the scan.
fn nearest(scan: &Scan, key: &SortKey) -> Option<Path> {
    let (ExprKind::Call(function, arguments), false, false) =
        (&key.expr.kind, key.is_descending, key.nulls_first)
    else {
        return None;
    };
    let [first, second] = &arguments[..] else { return None };
    let own = scan.columns.iter().map(|(column, _)| column.id).collect();
    let (mut column, vector) = if reads(first, &own) { (first, second) } else { (second, first) };
    // The arrays of documents without a schema are converted to vectors.
    if let ExprKind::Cast(operand, _) = &column.kind {
        column = operand;
    }
    let column = indexed_column(column, scan)?;
    let index = scan.table.indexes.iter().position(|index| {
        index.kind == IndexKind::Vector(function.name)
            && index.columns == [column]
            && index.predicate.is_none()
    })?;
    (!reads(vector, &own) && !is_volatile(vector))
        .then(|| Path::Nearest { index, vector: Box::new(vector.clone()) })
}
