//! Physical plans: trees of operators that can be run many times, also at once.

use std::sync::{Arc, OnceLock};

use arrow::array::BooleanArray;
use photondb_sql_plan::{Column, ColumnId};
use photondb_sql_value::{Error, Result, Value};
use rustc_hash::FxHashSet;

use crate::columnar::{Layout, Vector};
use crate::expression::sorted_set;
use crate::operators::Trial;
use crate::scope::Scope;
use crate::stream::{Source, Stream};

/// An operator with its inputs.
pub(crate) struct Node {
    pub operator: Arc<dyn Operator>,
    pub columns: Vec<Column>,
    pub inputs: Vec<Arc<Node>>,
    /// The plans inside the operator's expressions.
    pub subqueries: Vec<Arc<Node>>,
}

/// One step of a physical plan.
pub(crate) trait Operator: Send + Sync {
    /// Starts a run. An operator passes on only those hints that also hold for its inputs.
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source>;

    /// Its line in `EXPLAIN`.
    fn describe(&self) -> String;

    /// Whether it returns a few rows quickly, if its inputs do.
    fn is_cheap(&self) -> bool {
        false
    }

    /// Whether it is often quick, because an index finds few rows.
    fn may_be_cheap(&self, inputs: &[Arc<Node>]) -> bool {
        self.is_cheap() && Node::may_all_be_cheap(inputs)
    }

    /// What all its rows have in common, if it scans a table.
    fn fixed_key(&self) -> Option<crate::FixedKey> {
        None
    }

    /// Whether it only rearranges the columns of its input, which `EXPLAIN` does not show.
    fn only_copies(&self) -> bool {
        false
    }
}

impl Node {
    pub fn open(self: &Arc<Self>, scope: &Scope, mut hints: Hints) -> Result<Stream> {
        hints.keys.retain(|hint| self.columns.iter().any(|column| column.id == hint.column));
        Ok(Stream::new(self, scope, Arc::clone(&self.operator).open(self, scope, hints)?))
    }

    pub fn position(&self, id: ColumnId) -> Result<usize> {
        self.columns
            .iter()
            .position(|column| column.id == id)
            .ok_or_else(|| Error::internal("a column is not defined"))
    }

    pub fn layouts(&self) -> Vec<Layout> {
        self.columns.iter().map(|column| Layout::new(column.ty)).collect()
    }

    pub fn is_cheap(&self) -> bool {
        self.operator.is_cheap() && self.inputs.iter().chain(&self.subqueries).all(|input| input.is_cheap())
    }

    /// See [`PreparedQuery::single_scan`](crate::PreparedQuery::single_scan).
    pub fn single_scan(&self) -> Option<crate::FixedKey> {
        match (&self.inputs[..], &self.subqueries[..]) {
            ([], []) => self.operator.fixed_key(),
            ([input], []) => input.single_scan(),
            _ => None,
        }
    }

    pub fn may_be_cheap(&self) -> bool {
        self.operator.may_be_cheap(&self.inputs) && Self::may_all_be_cheap(&self.subqueries)
    }

    pub fn may_all_be_cheap(nodes: &[Arc<Self>]) -> bool {
        nodes.iter().all(|node| node.may_be_cheap())
    }

    pub fn explain(&self, depth: usize, label: &str, lines: &mut Vec<String>) {
        if self.operator.only_copies() {
            return self.inputs[0].explain(depth, label, lines);
        }
        let arrow = if depth == 0 { String::new() } else { format!("{}  ->  ", "    ".repeat(depth - 1)) };
        lines.push(format!("{arrow}{label}{}", self.operator.describe()));
        self.inputs.iter().for_each(|input| input.explain(depth + 1, "", lines));
        self.subqueries.iter().for_each(|subquery| subquery.explain(depth + 1, "Subquery: ", lines));
    }
}

/// What a consumer knows when it starts its input. An operator may ignore it, except where noted.
#[derive(Clone, Default)]
pub(crate) struct Hints {
    pub prefers_batches: bool,
    /// No more rows than this will be read.
    pub row_limit: Option<usize>,
    /// A scan with a vector index may return only this many rows near its vector.
    pub nearest: Option<usize>,
    pub keys: Vec<KeyHint>,
    /// For the scan that gives a plan its order. The operators above that must pass it on.
    pub trial: Option<Arc<Trial>>,
    /// A scan that is the input itself must return all rows, because they are kept for other outer values.
    pub ignores_conditions: bool,
}

impl Hints {
    /// Whether all rows are likely to be read.
    pub fn reads_all(&self) -> bool {
        self.prefers_batches && self.row_limit.is_none()
    }

    /// For a consumer that reads all rows as arrays.
    pub fn batches(keys: Vec<KeyHint>) -> Self {
        Self { prefers_batches: true, keys, ..Self::default() }
    }
}

/// Rows whose value in a column is not among the keys will find no partner in a join, and may be left out.
#[derive(Clone)]
pub(crate) struct KeyHint {
    pub column: ColumnId,
    pub keys: Arc<JoinKeys>,
    /// Whether other joins or an aggregation come before that join, so that testing rows early saves work.
    pub is_distant: bool,
}

impl KeyHint {
    /// Translates hints for the columns of an operator's output into those of its input.
    pub fn renamed(hints: &[Self], sources: &[(ColumnId, ColumnId)]) -> Vec<Self> {
        let rename = |hint: &Self| {
            sources
                .iter()
                .find(|(output, _)| *output == hint.column)
                .map(|(_, input)| Self { column: *input, ..hint.clone() })
        };
        hints.iter().filter_map(rename).collect()
    }

    pub fn distant(hints: Vec<Self>) -> Vec<Self> {
        hints.into_iter().map(|hint| Self { is_distant: true, ..hint }).collect()
    }
}

/// The values of one key in the build side of a join.
pub(crate) struct JoinKeys {
    vectors: Vec<Vector>,
    /// An estimate of how many values the key could have without any filter.
    domain: f64,
    integers: OnceLock<Option<FxHashSet<i64>>>,
}

impl JoinKeys {
    pub fn new(vectors: Vec<Vector>, domain: f64) -> Self {
        Self { vectors, domain, integers: OnceLock::new() }
    }

    /// An upper bound for the number of distinct keys.
    pub fn count(&self) -> usize {
        self.integers().map_or_else(|| self.vectors.iter().map(Vector::len).sum(), FxHashSet::len)
    }

    /// An estimate of the share of rows that have one of the keys.
    pub fn selectivity(&self) -> f64 {
        (self.count() as f64 / self.domain).min(1.0)
    }

    /// The distinct keys in their order.
    pub fn values(&self) -> Result<Vec<Value>> {
        let values = self.vectors.iter().flat_map(|vector| (0..vector.len()).map(|row| vector.value(row)));
        values.collect::<Result<_>>().map(sorted_set)
    }

    /// Which values are among the keys, if that is cheap to check.
    pub fn contains(&self, values: &Vector) -> Option<BooleanArray> {
        let Vector::Int(values, _) = values else { return None };
        let keys = self.integers()?;
        Some(BooleanArray::from_unary(values, |value| keys.contains(&value)))
    }

    fn integers(&self) -> Option<&FxHashSet<i64>> {
        let collect = || {
            let mut keys = FxHashSet::default();
            for vector in &self.vectors {
                let Vector::Int(values, _) = vector else { return None };
                keys.extend(values.iter().flatten());
            }
            Some(keys)
        };
        self.integers.get_or_init(collect).as_ref()
    }
}
