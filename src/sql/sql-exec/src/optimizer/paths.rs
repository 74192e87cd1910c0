//! Chooses the index by which a table is read.

use photondb_sql_plan::{
    AggregateCall, Column, Expr, ExprKind, Index, IndexKind, Join, JoinKind, Limit, Plan, Scan, SetOperator,
    SortKey, Table,
};
use photondb_sql_value::{Kind, Type, Value};

use super::Optimizer;
use super::analysis::{is_volatile, is_volatile_plan, reads};
use super::conditions::{conjuncts, filtered, substitute};
use super::constraints::{Constraints, LOWER_BOUNDS, Test, UPPER_BOUNDS, indexed_column, lexeme_part};
use super::ordered_plan::{Lookups, filtered_scan};
use crate::reader::Nulls;

/// The share of the rows that an equality on a column of an index is assumed to leave.
pub(super) const KEY_SELECTIVITY: f64 = 0.01;
/// The same for a `tsquery`. It is low enough to beat an order with a limit, which may read all rows in vain.
const MATCH_SELECTIVITY: f64 = 0.01;
/// The share of the rows that one bound is assumed to leave.
const BOUND_SELECTIVITY: f64 = 0.3;
/// The share of the rows that a list of unique keys is assumed to leave.
const UNIQUE_SELECTIVITY: f64 = 1e-5;
/// Testing all rows of a smaller table is faster than a lookup.
pub(super) const LOOKUP_ROWS_MIN: f64 = 200.0;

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
        nulls: Nulls,
    },
    /// The rows that an index lacks, because its only column is null.
    Nulls {
        index: usize,
    },
    /// The rows whose vectors may match a `tsquery`.
    Lexemes {
        index: usize,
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
    pub fn index(&self) -> Option<usize> {
        match *self {
            Self::All => None,
            Self::Keys { index, .. }
            | Self::Range { index, .. }
            | Self::Nulls { index }
            | Self::Lexemes { index }
            | Self::Search { index }
            | Self::Nearest { index, .. } => Some(index),
        }
    }

    pub fn is_guarded<T>(&self, constraints: &Constraints<T>) -> bool {
        self.index().is_some_and(|index| constraints.guard(index).is_some())
    }

    pub fn is_partial(&self, table: &Table) -> bool {
        self.index().is_some_and(|index| table.indexes[index].predicate.is_some())
    }

    pub fn is_single_row<T>(&self, table: &Table, constraints: &Constraints<T>) -> bool {
        let Self::Keys { index, .. } = self else { return false };
        let index = &table.indexes[*index];
        index.is_unique
            && index.formula.is_none()
            && index.columns.iter().all(|column| constraints.has_any(*column, &[Test::Equal]))
    }

    /// A guess of the share of the rows that it reads.
    pub fn selectivity<T>(&self, table: &Table, constraints: &Constraints<T>) -> f64 {
        match *self {
            _ if self.is_single_row(table, constraints) => 0.0,
            Self::Keys { index, length }
                if table.indexes[index].is_unique && length == table.indexes[index].parts().len() =>
            {
                UNIQUE_SELECTIVITY
            }
            Self::Keys { length, .. } => KEY_SELECTIVITY.powi(length as i32),
            Self::Range { index, length, .. } => {
                let bounds = [LOWER_BOUNDS, UPPER_BOUNDS]
                    .iter()
                    .filter(|tests| constraints.has_any(table.indexes[index].parts()[length], *tests))
                    .count();
                KEY_SELECTIVITY.powi(length as i32) * BOUND_SELECTIVITY.powi(bounds as i32)
            }
            Self::Lexemes { .. } => MATCH_SELECTIVITY,
            Self::All | Self::Nulls { .. } | Self::Search { .. } | Self::Nearest { .. } => 1.0,
        }
    }
}

/// How many of the first parts of an index have one value in all matching rows.
fn fixed_length<T>(index: &Index, constraints: &Constraints<T>) -> usize {
    index.parts().iter().take_while(|column| constraints.fixes(index, **column)).count()
}

fn is_required(table: &Table, column: usize) -> bool {
    table.part(column).is_required && !table.part(column).is_inferred
}

/// Whether an index is ordered, and lacks no row that can match because of a null.
pub(crate) fn is_usable(table: &Table, index: &Index, excludes_null: impl Fn(usize) -> bool) -> bool {
    let is_complete = |column: &usize| {
        is_required(table, *column) || index.wrapped_columns.contains(column) || excludes_null(*column)
    };
    !index.parts().is_empty() && index.parts().iter().all(is_complete)
}

/// The indexes that have all matching rows if their guards are true, or whose missing rows the reader can find.
fn usable_indexes<'a>(
    table: &'a Table,
    constraints: &Constraints<Expr>,
) -> impl Iterator<Item = (usize, &'a Index)> {
    table.indexes.iter().enumerate().filter(move |(position, index)| {
        (index.predicate.is_none() || constraints.implies_condition_of(*position))
            && is_usable(table, index, |column| {
                constraints.excludes_null(column) || omits_only_nulls(table, index)
            })
    })
}

/// Whether a secondary index lacks exactly the rows that have null in its only column.
fn omits_only_nulls(table: &Table, index: &Index) -> bool {
    index.stored_name.is_some()
        && index.formula.is_none()
        && index.wrapped_columns.is_empty()
        && matches!(index.parts(), [only] if !table.part(*only).is_inferred)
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
        let paths = self.index_paths(&scan.table, constraints).into_iter();
        let certain = paths.filter(|path| !path.is_guarded(constraints));
        narrowest([Path::All].into_iter().chain(certain), &scan.table, constraints).unwrap_or(Path::All)
    }

    /// All paths that may read fewer rows than the table has.
    pub(super) fn index_paths(&self, table: &Table, constraints: &Constraints<Expr>) -> Vec<Path> {
        let mut paths = Vec::new();
        for (position, index) in usable_indexes(table, constraints) {
            let is_listed = |column: &&usize| {
                constraints.fixes(index, **column) || constraints.has_any(**column, &[Test::Member])
            };
            let listed = index.parts().iter().take_while(is_listed).count();
            if listed > 0 || index.predicate.is_some() {
                paths.push(Path::Keys { index: position, length: listed });
            }
            let length = fixed_length(index, constraints);
            let Some(&next) = index.parts().get(length) else { continue };
            let is_bounded = constraints.has_any(next, &LOWER_BOUNDS)
                || constraints.has_any(next, &UPPER_BOUNDS)
                || constraints.has_any(next, &[Test::NotNull]) && !is_required(table, next);
            if is_bounded && self.statistics.is_stored_in_order(table, next) {
                paths.push(Path::Range { index: position, length, is_reverse: false, nulls: Nulls::Omitted });
            }
            if constraints.has_any(next, &[Test::Null]) && omits_only_nulls(table, index) {
                paths.push(Path::Nulls { index: position });
            }
        }

        let is_searched = |index: &usize| constraints.has_any(lexeme_part(*index), &[Test::Matches]);
        paths.extend((0..table.indexes.len()).filter(is_searched).map(|index| Path::Lexemes { index }));
        paths
    }

    /// A lateral form of a join, if an index finds the partners of a row by all of its keys, and by a list or two bounds.
    pub fn index_join(&self, join: &Join, key_count: usize) -> Option<Join> {
        let look_up = |outer: &Plan, inner: &Plan| {
            let (scan, mut conditions) = filtered_scan(inner)?;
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
        let indexes = usable_indexes(table, &constraints)
            .filter(|(position, index)| is_worthwhile(index) && constraints.guard(*position).is_none());
        let ordered = narrowest(
            indexes.filter_map(|(position, _)| self.ordered_range(scan, position, keys, &constraints)),
            table,
            &constraints,
        )?;
        (stops_early || ordered.selectivity(table, &constraints) <= selectivity).then_some(ordered)
    }

    /// The narrowest path that gives an order, even if it is guarded or others read fewer rows.
    pub(super) fn any_ordered_path(
        &self,
        scan: &Scan,
        keys: &[SortKey],
        constraints: &Constraints<Expr>,
    ) -> Option<Path> {
        let paths = usable_indexes(&scan.table, constraints)
            .filter_map(|(position, _)| self.ordered_range(scan, position, keys, constraints));
        let mut paths: Vec<_> = paths.collect();
        // Of equal paths, one that is certain beats one with a guard, and then a partial index beats a whole one.
        paths.sort_by_key(|path| (path.is_guarded(constraints), !path.is_partial(&scan.table)));
        narrowest(paths, &scan.table, constraints)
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
        let parts = index.parts();
        let is_all_in_order = parts.iter().all(|part| self.statistics.is_stored_in_order(table, *part));
        // Where an index has another order, the reader sorts. It cannot do that by expressions.
        let has_expressions = parts.iter().any(|part| table.computed_part(*part).is_some());
        if index.may_omit_rows() || has_expressions && !is_all_in_order {
            return None;
        }
        let length = fixed_length(index, constraints);
        let is_fixed = |key: &SortKey| {
            indexed_column(&key.expr, scan).is_some_and(|column| parts[..length].contains(&column))
        };
        let keys: Vec<_> = keys.iter().filter(|key| !is_fixed(key)).collect();
        let is_reverse = keys.first()?.is_descending;
        let mut nulls = Nulls::Omitted;
        for (offset, key) in keys.into_iter().enumerate() {
            let column = *parts.get(length + offset)?;
            let has_no_null = is_required(table, column) || constraints.excludes_null(column);
            // The reader corrects the order of very large negative integers only in the column of the range.
            let is_in_order = match table.part(column) {
                part if part.is_inferred => offset == 0 && has_no_null,
                part if part.ty.kind == Kind::Int8 => {
                    offset == 0 && !(has_expressions && length + 1 < parts.len())
                }
                _ => true,
            };
            let is_same_order = indexed_column(&key.expr, scan) == Some(column)
                && key.is_descending == is_reverse
                && (has_no_null || key.nulls_first == is_reverse || offset == 0 && is_all_in_order);
            if !(is_same_order && is_in_order && self.statistics.is_stored_in_order(table, column)) {
                return None;
            }
            if offset == 0 && !has_no_null {
                nulls = if key.nulls_first { Nulls::First } else { Nulls::Last };
            }
        }
        Some(Path::Range { index: position, length, is_reverse, nulls })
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
            let is_indexed = matches!(self.ordered_path(&rows, &keys, true), Some(Path::Range { .. }))
                || self.ordered_plan(&rows, &keys).is_some_and(|ordered| ordered.lookups == Lookups::None);
            if !is_indexed {
                return None;
            }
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
