//! Reads a table by the path that the optimizer chose, or by the keys of a join if those are few.

use std::ops::Bound;
use std::sync::Arc;

use photondb_sql_plan::{Expr, Field, Scan, Table};
use photondb_sql_value::{Result, SqlState, Value};
use smallvec::SmallVec;

use super::limit::row_count;
use crate::Row;
use crate::columnar::{Batch, Builder, Layout};
use crate::compiler::{Compiler, Demand};
use crate::expression::{Scalar, sorted_set};
use crate::node::{Hints, JoinKeys, Node, Operator};
use crate::optimizer::{Constraints, Path, Test, is_usable};
use crate::reader::{Access, Cursor, Sink};
use crate::scope::Scope;
use crate::stream::{Chunk, Source, replay};

/// Looking up a key takes about as long as scanning this many rows.
const LOOKUP_COST: f64 = 8.0;
/// Reading a row through a secondary index takes about as long as scanning this many.
const FETCH_COST: f64 = 5.0;
/// Lists of values for several columns are combined into at most this many keys.
const COMBINED_KEYS_MAX: usize = 10_000;
/// The keys of a distant join are tested in the scan if they leave at most this share of the rows.
const EARLY_TEST_SELECTIVITY_MAX: f64 = 0.5;
/// The first batch of a scan has room for so many rows, and later ones for as many as the previous one had.
const FIRST_CAPACITY: usize = 16;
/// A scan that is likely to be long asks for at least this many rows, as a hint for the reader.
const LONG_SCAN_ROWS_MIN: usize = 64;

struct TableScan {
    table: Arc<Table>,
    fields: Vec<Field>,
    path: Path,
    /// Whether the plan relies on this path, for its order or its search.
    is_path_required: bool,
    /// Whether most rows are likely to be rejected, which is faster in batches.
    is_filtered: bool,
    constraints: Constraints<Scalar>,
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
            is_filtered: matches!(path, Path::All) && !conditions.is_empty(),
            path_cost: table_rows * (FETCH_COST * path.selectivity(&scan.table, &constraints)).min(1.0),
            constraints: constraints.try_map(|expr| self.scalar(expr, &[]))?,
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
        let cursor = match self.join_index(&keys) {
            Some((index, length)) => self.look_up(index, length, &keys, scope)?,
            None => self.follow_path(hints.nearest, scope)?,
        };
        let is_long = self.is_filtered
            || (hints.prefers_batches && !self.is_path_required && hints.row_limit.is_none());
        Ok(match cursor {
            None => replay(Vec::new()),
            Some(cursor) if hints.prefers_batches || self.is_filtered || !scope.context().uses_fast_path => {
                read_batches(
                    cursor,
                    node.layouts(),
                    early_tests,
                    if is_long { LONG_SCAN_ROWS_MIN } else { 1 },
                )
            }
            Some(cursor) => read_rows(cursor, self.fields.len()),
        })
    }

    fn describe(&self) -> String {
        let (method, index) = match self.path {
            Path::All => return format!("Seq Scan on {}", self.table.name),
            Path::Range { index, is_reverse: true, .. } => ("Index Scan Backward", index),
            Path::Keys { index, .. } | Path::Range { index, .. } => ("Index Scan", index),
            Path::Search { index } => ("Text Index Scan", index),
            Path::Nearest { index, .. } => ("Vector Index Scan", index),
        };
        format!("{method} using {} on {}", self.table.indexes[index].name, self.table.name)
    }

    fn is_cheap(&self) -> bool {
        self.path.is_single_row(&self.table, &self.constraints)
    }
}

fn keys_for<'a>(keys: &ColumnKeys<'a>, column: usize) -> Option<&'a JoinKeys> {
    keys.iter().find(|(other, _)| *other == column).map(|(_, keys)| *keys)
}

impl TableScan {
    /// An index and a number of its columns, if looking up the keys of joins there beats the planned path.
    fn join_index(&self, keys: &ColumnKeys<'_>) -> Option<(usize, usize)> {
        if keys.is_empty() || self.is_path_required {
            return None;
        }
        let mut best = None;
        let mut best_cost = self.path_cost;
        let excludes_null =
            |column| keys_for(keys, column).is_some() || self.constraints.excludes_null(column);
        for (position, index) in self
            .table
            .indexes
            .iter()
            .enumerate()
            .filter(|(_, index)| is_usable(&self.table, index, excludes_null))
        {
            let row_cost = if index.stored_name.is_some() { FETCH_COST } else { 1.0 };
            let mut lookups = 1.0;
            let mut rows = self.table_rows;
            for (length, column) in (1..).zip(&index.columns) {
                if self.constraints.get(*column, Test::Equal).is_none() {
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

    fn read(&self, access: Access<'_>, scope: &Scope) -> Result<Option<Box<dyn Cursor>>> {
        scope.context().reader.open(&self.table, &self.fields, access).map(Some)
    }

    fn operand(&self, column: usize, test: Test, scope: &Scope) -> Result<Option<Value>> {
        self.constraints.get(column, test).map(|scalar| scope.frame(&[]).value(scalar)).transpose()
    }

    /// Opens a cursor, unless no row can match.
    fn follow_path(&self, nearest: Option<usize>, scope: &Scope) -> Result<Option<Box<dyn Cursor>>> {
        match self.path {
            Path::All => self.read(Access::All, scope),
            Path::Keys { index, length } => self.look_up(index, length, &[], scope),
            Path::Range { index, length, is_reverse } => self.range(index, length, is_reverse, scope),
            Path::Search { index } => {
                let Value::Text(query) = scope.frame(&[]).value(&self.arguments[0])? else { return Ok(None) };
                match row_count(
                    self.arguments.get(1),
                    "the number of matches",
                    SqlState::INVALID_PARAMETER_VALUE,
                    scope,
                )? {
                    None | Some(0) if self.arguments.len() > 1 => Ok(None),
                    best => self.read(Access::Search { index, query: &query, best }, scope),
                }
            }
            Path::Nearest { index, .. } => match (scope.frame(&[]).value(&self.arguments[0])?, nearest) {
                (Value::Vector(vector), Some(count)) => {
                    self.read(Access::Nearest { index, vector: &vector, count }, scope)
                }
                _ => self.read(Access::All, scope),
            },
        }
    }

    fn look_up(
        &self,
        index: usize,
        length: usize,
        join_keys: &ColumnKeys<'_>,
        scope: &Scope,
    ) -> Result<Option<Box<dyn Cursor>>> {
        let mut keys: SmallVec<[Row; 1]> = [Vec::new()].into();
        for &column in &self.table.indexes[index].columns[..length] {
            if let Some(value) = self.operand(column, Test::Equal, scope)? {
                keys.iter_mut().for_each(|key| key.push(value.clone()));
                continue;
            }
            let values = match keys_for(join_keys, column) {
                Some(keys) => keys.values()?,
                None => sorted_set(
                    self.operand(column, Test::Member, scope)?
                        .unwrap_or_default()
                        .as_array()
                        .unwrap_or_default()
                        .to_vec(),
                ),
            };
            if keys.len() > 1 && keys.len() * values.len() > COMBINED_KEYS_MAX {
                break;
            }
            keys = keys
                .iter()
                .flat_map(|key| values.iter().map(move |value| key.iter().chain([value]).cloned().collect()))
                .collect();
        }
        keys.retain(|key| !key.iter().any(Value::is_null));
        self.read(Access::Keys { index, keys: &keys }, scope)
    }

    fn range(
        &self,
        index: usize,
        length: usize,
        is_reverse: bool,
        scope: &Scope,
    ) -> Result<Option<Box<dyn Cursor>>> {
        let columns = &self.table.indexes[index].columns;
        let prefix: Row = columns[..length]
            .iter()
            .map(|column| self.operand(*column, Test::Equal, scope).map(Value::from))
            .collect::<Result<_>>()?;
        let bound = |excluded, included| -> Result<Bound<Value>> {
            match self.operand(columns[length], excluded, scope)? {
                Some(value) => Ok(Bound::Excluded(value)),
                None => Ok(self
                    .operand(columns[length], included, scope)?
                    .map_or(Bound::Unbounded, Bound::Included)),
            }
        };
        let lower = bound(Test::Above, Test::AtLeast)?;
        let upper = bound(Test::Below, Test::AtMost)?;
        let is_null = |bound: &Bound<Value>| {
            matches!(bound, Bound::Included(Value::Null) | Bound::Excluded(Value::Null))
        };
        if prefix.iter().any(Value::is_null) || is_null(&lower) || is_null(&upper) {
            return Ok(None);
        }
        self.read(
            Access::Range {
                index,
                prefix: &prefix,
                lower: lower.as_ref(),
                upper: upper.as_ref(),
                is_reverse,
            },
            scope,
        )
    }
}

fn read_batches(
    mut cursor: Box<dyn Cursor>,
    layouts: Vec<Layout>,
    tests: Vec<(usize, Arc<JoinKeys>)>,
    rows_min: usize,
) -> Source {
    let mut len = FIRST_CAPACITY;
    Box::new(move |wanted| {
        let mut builders: Vec<_> = layouts.iter().map(|layout| Builder::new(*layout, len)).collect();
        len = cursor.read(wanted.max(rows_min), &mut builders)?;
        if len == 0 {
            return Ok(None);
        }
        let mut batch =
            Batch { vectors: builders.into_iter().map(Builder::finish).collect::<Result<_>>()?, len };
        for (position, keys) in &tests {
            if let Some(mask) = keys.contains(&batch.vectors[*position]) {
                batch = batch.filter(&mask)?;
            }
        }
        Ok(Some(Chunk::Batch(batch)))
    })
}

fn read_rows(mut cursor: Box<dyn Cursor>, width: usize) -> Source {
    Box::new(move |wanted| {
        let mut sink = RowSink { rows: Vec::new(), lengths: SmallVec::from_elem(0, width) };
        let count = cursor.read(wanted, &mut sink)?;
        sink.rows.resize_with(count, || vec![Value::Null; width]);
        Ok((count > 0).then_some(Chunk::Rows(sink.rows)))
    })
}

struct RowSink {
    rows: Vec<Row>,
    /// How many values each column has.
    lengths: SmallVec<[usize; 16]>,
}

impl Sink for RowSink {
    fn push(&mut self, column: usize, value: Value) {
        let row = self.lengths[column];
        if row == self.rows.len() {
            self.rows.push(vec![Value::Null; self.lengths.len()]);
        }
        self.rows[row][column] = value;
        self.lengths[column] += 1;
    }
}
