//! Reads a table by the path that the optimizer chose, by another one that finds fewer rows, or by the keys of a join.

mod choice;
mod delivery;
mod parallel;
mod selection;

use std::sync::Arc;

use photondb_sql_plan::{Expr, Field, Scan, Table};
use photondb_sql_value::budget::check_time;
use photondb_sql_value::{Result, SqlState, Value};

use self::choice::Selections;
use self::delivery::{BatchReader, read_rows};
use self::parallel::{PART_ROWS, read_parts};
use self::selection::{Selection, Selector};
use super::limit::row_count;
use crate::FixedKey;
use crate::compiler::{Compiler, Demand};
use crate::expression::Scalar;
use crate::node::{Hints, JoinKeys, Node, Operator};
use crate::optimizer::{Candidates, Constraints, Path, Test, is_usable};
use crate::reader::{Access, Cursor};
use crate::scope::{Scope, require_worker};
use crate::stream::{Source, replay};

/// Looking up a key takes about as long as scanning this many rows.
const LOOKUP_COST: f64 = 8.0;
/// Reading a row through a secondary index takes about as long as scanning this many.
const FETCH_COST: f64 = 5.0;
/// The keys of a distant join are tested in the scan if they leave at most this share of the rows.
const EARLY_TEST_SELECTIVITY_MAX: f64 = 0.5;
/// A scan that is likely to be long asks for at least this many rows, as a hint for the reader.
const LONG_SCAN_ROWS_MIN: usize = 64;

struct TableScan {
    table: Arc<Table>,
    fields: Vec<Field>,
    path: Path,
    /// Whether the plan relies on this path, for its order or its search.
    is_path_required: bool,
    has_conditions: bool,
    is_single_row: bool,
    /// The other paths, and the values for all of them.
    candidates: Candidates<Scalar>,
    /// The words and the limit of a search, or the vector.
    arguments: Vec<Scalar>,
    table_rows: f64,
    path_cost: f64,
}

/// The keys of joins, by the position of their column in the table.
type ColumnKeys<'a> = [(usize, &'a JoinKeys)];

impl Compiler<'_> {
    /// A scan that returns at least the rows which meet the conditions.
    pub fn scan(&mut self, scan: &Scan, conditions: &[&Expr], demand: Demand) -> Result<Arc<Node>> {
        let (columns, fields) =
            scan.columns.iter().filter(|(column, _)| demand.needs(column)).copied().unzip();
        let constraints = Constraints::new(scan, conditions);
        let is_path_required = demand.path.is_some() || scan.search.is_some();
        let path = demand.path.unwrap_or_else(|| self.optimizer.best_path(scan, &constraints));
        let arguments = match (&scan.search, &path) {
            (Some(search), _) => self.scalars([&search.query].into_iter().chain(&search.best), &[])?,
            (_, Path::Nearest { vector, .. }) => self.scalars([&**vector], &[])?,
            _ => Vec::new(),
        };
        let table_rows = self.optimizer.known_rows(&scan.table);
        let operator = TableScan {
            table: Arc::clone(&scan.table),
            fields,
            is_path_required,
            has_conditions: !conditions.is_empty(),
            is_single_row: path.is_single_row(&scan.table, &constraints),
            path_cost: table_rows * (FETCH_COST * path.selectivity(&scan.table, &constraints)).min(1.0),
            candidates: self
                .optimizer
                .candidates(scan, conditions, constraints, &path)
                .try_map(&mut |expr| self.scalar(expr, &[]))?,
            path,
            arguments,
            table_rows,
        };
        Ok(self.finish(operator, columns, Vec::new()))
    }
}

impl Operator for TableScan {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let mut keys = Vec::new();
        let mut early_tests = Vec::new();
        for hint in &hints.keys {
            let position = node.position(hint.column)?;
            if let Field::Column(column) = self.fields[position] {
                keys.push((column, &*hint.keys));
            }
            if hint.is_distant && hint.keys.selectivity() <= EARLY_TEST_SELECTIVITY_MAX {
                early_tests.push((position, Arc::clone(&hint.keys)));
            }
        }
        keys.sort_by_cached_key(|(_, keys)| keys.count());
        let reader = &scope.context().reader;
        let mut is_filtered = false;
        let cursor = match (&self.path, &hints.trial) {
            (Path::Search { index }, _) => self.search(*index, scope)?,
            (Path::Nearest { index, .. }, _) => Some(self.nearest(*index, hints.nearest, scope)?),
            (_, Some(trial)) => match self.try_in_order(trial, scope) {
                Some((ordered, rows_max)) => Some(trial.limit(self.read(ordered.access(), scope)?, rows_max)),
                None => {
                    trial.fail();
                    None
                }
            },
            _ => Some(match &self.selections(&keys, &hints, scope)?[..] {
                [Selection::All] => {
                    require_worker()?;
                    is_filtered = self.has_conditions;
                    let is_long = is_filtered && scope.outer.is_none() || hints.reads_all();
                    if is_long && let Some(parts) = reader.open_parts(&self.table, &self.fields, PART_ROWS)? {
                        let read = |part| BatchReader::new(part, node.layouts(), early_tests.clone());
                        return Ok(read_parts(parts.into_iter().map(read), scope));
                    }
                    self.read(Access::All, scope)?
                }
                [only] => self.read(only.access(), scope)?,
                several => {
                    let accesses: Vec<_> = several.iter().map(Selection::access).collect();
                    reader.open_union(&self.table, &self.fields, &accesses)?
                }
            }),
        };
        // Estimates ignore errors, also that of work which is too long for its thread.
        check_time(1)?;
        let is_long = is_filtered || (hints.reads_all() && !self.is_path_required);
        Ok(match cursor {
            None => replay(Vec::new()),
            // Rejecting most rows is faster in batches.
            Some(cursor) if hints.prefers_batches || is_filtered || !scope.context().uses_fast_path => {
                BatchReader::new(cursor, node.layouts(), early_tests).into_source(if is_long {
                    LONG_SCAN_ROWS_MIN
                } else {
                    1
                })
            }
            Some(cursor) => read_rows(cursor, self.fields.len()),
        })
    }

    fn may_be_cheap(&self, _: &[Arc<Node>]) -> bool {
        matches!(self.path, Path::Keys { .. } | Path::Range { .. }) || !self.candidates.is_empty()
    }

    fn describe(&self) -> String {
        let mut indexes: Vec<_> = self.path.index().into_iter().collect();
        if !self.is_path_required {
            indexes.extend(self.candidates.indexes());
        }
        indexes.sort_unstable();
        indexes.dedup();
        let method = match self.path {
            _ if indexes.is_empty() => return format!("Seq Scan on {}", self.table.name),
            Path::Range { is_reverse: true, .. } => "Index Scan Backward",
            Path::Search { .. } | Path::Lexemes { .. } => "Text Index Scan",
            Path::Nearest { .. } => "Vector Index Scan",
            _ => "Index Scan",
        };
        let names: Vec<_> = indexes.into_iter().map(|index| &*self.table.indexes[index].name).collect();
        format!("{method} using {} on {}", names.join(" or "), self.table.name)
    }

    fn fixed_key(&self) -> Option<FixedKey> {
        let primary = self.table.indexes.iter().find(|index| index.stored_name.is_none());
        let columns = primary.map_or(&[][..], |index| &index.columns[..]);
        let is_fixed =
            |column: &&usize| primary.is_some_and(|index| self.candidates.constraints.fixes(index, **column));
        Some(match columns.iter().take_while(is_fixed).count() {
            0 => FixedKey::Nothing,
            count if count == columns.len() => FixedKey::Whole,
            _ => FixedKey::FirstColumn,
        })
    }

    fn is_cheap(&self) -> bool {
        self.is_single_row
    }
}

fn keys_for<'a>(keys: &ColumnKeys<'a>, column: usize) -> Option<&'a JoinKeys> {
    keys.iter().find(|(other, _)| *other == column).map(|(_, keys)| *keys)
}

impl TableScan {
    fn selector<'a>(&'a self, scope: &'a Scope) -> Selector<'a> {
        Selector { table: &self.table, constraints: &self.candidates.constraints, scope }
    }

    fn selections(&self, keys: &ColumnKeys<'_>, hints: &Hints, scope: &Scope) -> Result<Selections> {
        if hints.ignores_conditions {
            return Ok([Selection::All].into());
        }
        let is_secondary =
            || self.path.index().is_some_and(|index| self.table.indexes[index].stored_name.is_some());
        // Partitions send each row that is scanned, so asking them whether a scan is cheaper only costs a round trip.
        let may_scan =
            || hints.reads_all() && is_secondary() && !scope.context().reader.is_partitioned(&self.table);
        let has_rival = || !self.candidates.is_empty() || !keys.is_empty() || may_scan();
        let has_choice = !self.is_single_row && !self.is_path_required && has_rival();
        let counted = if has_choice { self.cheapest(hints.reads_all(), scope)? } else { None };
        let cost = counted.as_ref().map_or(self.path_cost, |counted| counted.cost);
        Ok(match (self.join_index(keys, cost), counted) {
            (Some((index, length)), _) => [self.selector(scope).keys(index, length, keys)?].into(),
            (None, Some(counted)) => counted.selections,
            (None, None) => [self.selector(scope).select(&self.path)?].into(),
        })
    }

    /// An index and a number of its columns, if looking up the keys of joins there costs less than another path.
    fn join_index(&self, keys: &ColumnKeys<'_>, mut best_cost: f64) -> Option<(usize, usize)> {
        if keys.is_empty() || self.is_path_required {
            return None;
        }
        let mut best = None;
        let excludes_null =
            |column| keys_for(keys, column).is_some() || self.candidates.constraints.excludes_null(column);
        for (position, index) in self
            .table
            .indexes
            .iter()
            .enumerate()
            .filter(|(_, index)| index.formula.is_none() && is_usable(&self.table, index, excludes_null))
        {
            let row_cost = if index.stored_name.is_some() { FETCH_COST } else { 1.0 };
            let mut lookups = 1.0;
            let mut rows = self.table_rows;
            for (length, column) in (1..).zip(&index.columns) {
                if self.candidates.constraints.get(*column, Test::Equal).is_none() {
                    let Some(keys) = keys_for(keys, *column) else { break };
                    lookups *= keys.count() as f64;
                    rows *= keys.selectivity();
                }
                if index.is_unique && length == index.columns.len() {
                    rows = rows.min(lookups);
                }
                let cost = lookups * LOOKUP_COST + rows * row_cost;
                if cost < best_cost {
                    best_cost = cost;
                    best = Some((position, length));
                }
            }
        }
        best
    }

    fn read(&self, access: Access<'_>, scope: &Scope) -> Result<Box<dyn Cursor>> {
        scope.context().reader.open(&self.table, &self.fields, access)
    }

    /// Opens a text search, unless no row can match.
    fn search(&self, index: usize, scope: &Scope) -> Result<Option<Box<dyn Cursor>>> {
        let Value::Text(query) = scope.frame(&[]).value(&self.arguments[0])? else { return Ok(None) };
        match row_count(
            self.arguments.get(1),
            "the number of matches",
            SqlState::INVALID_PARAMETER_VALUE,
            scope,
        )? {
            None | Some(0) if self.arguments.len() > 1 => Ok(None),
            best => self.read(Access::Search { index, query: &query, best }, scope).map(Some),
        }
    }

    fn nearest(&self, index: usize, count: Option<usize>, scope: &Scope) -> Result<Box<dyn Cursor>> {
        match (scope.frame(&[]).value(&self.arguments[0])?, count) {
            (Value::Vector(vector), Some(count)) => {
                self.read(Access::Nearest { index, vector: &vector, count }, scope)
            }
            _ => self.read(Access::All, scope),
        }
    }
}
