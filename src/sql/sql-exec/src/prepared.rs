//! Queries and expressions that are compiled once and run many times.

use std::sync::Arc;

use photondb_sql_plan::{Column, Expr, Plan, Table};
use photondb_sql_value::{Environment, Result, Value};

use crate::Row;
use crate::compiler::Compiler;
use crate::context::Context;
use crate::expression::{Frame, Scalar};
use crate::memory::row_bytes;
use crate::node::{Hints, Node};
use crate::optimizer;
use crate::reader::Statistics;
use crate::scope::Scope;
use crate::stream::{CHUNK_ROWS, Stream};

/// A plan is stale when a table has grown or shrunk by this factor.
const STALE_FACTOR: u64 = 4;
/// Smaller changes in the size of a table never make a plan stale.
const STALE_ROWS_MIN: u64 = 100;

/// An optimized query. It is valid for as long as the definitions of its tables are.
pub struct PreparedQuery {
    root: Arc<Node>,
    columns: Vec<Column>,
    constant_count: usize,
    is_point_read: bool,
    is_indexed: bool,
    /// The sizes of tables that the optimizer relied on.
    row_counts: Vec<(Arc<Table>, u64)>,
}

/// The part of the primary key for which the conditions of a scan allow only one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FixedKey {
    /// Not even its first column.
    Nothing,
    /// At least its first column.
    FirstColumn,
    /// All its columns.
    Whole,
}

impl PreparedQuery {
    /// Optimizes and compiles a plan. No expression is evaluated.
    pub fn new(plan: Plan, statistics: &dyn Statistics) -> Result<Self> {
        let columns = plan.columns();
        let mut compiler = Compiler::new(statistics);
        let plan = compiler.optimizer.optimize(plan);
        let root = compiler.exact_node(&plan, &columns)?;
        let is_indexed = root.may_be_cheap() && !optimizer::is_volatile_plan(&plan);
        let is_point_read = is_indexed && root.is_cheap();
        Ok(Self {
            root,
            columns,
            constant_count: compiler.constant_count,
            is_point_read,
            is_indexed,
            row_counts: compiler.optimizer.row_counts,
        })
    }

    /// The columns of its rows.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Whether it reads at most a few rows by a unique key, and calls nothing volatile such as `pg_sleep`.
    pub fn is_point_read(&self) -> bool {
        self.is_point_read
    }

    /// The same for any index, which may also find many rows.
    pub fn is_indexed(&self) -> bool {
        self.is_indexed
    }

    /// What its rows have in common, if they come from one run of one scan.
    pub fn single_scan(&self) -> Option<FixedKey> {
        self.root.single_scan()
    }

    /// Whether the sizes of tables have changed so much that another plan may be better. It still gives correct rows.
    pub fn is_stale(&self, statistics: &dyn Statistics) -> bool {
        self.row_counts.iter().any(|(table, before)| {
            let now = statistics.estimated_rows(table);
            now.abs_diff(*before) >= STALE_ROWS_MIN && now.max(*before) / STALE_FACTOR >= now.min(*before)
        })
    }

    /// The lines of `EXPLAIN`.
    pub fn explain(&self) -> Vec<String> {
        let mut lines = Vec::new();
        self.root.explain(0, "", &mut lines);
        lines
    }

    /// Starts an execution. Like reading its rows, this works on the calling thread and may take long.
    pub fn run(&self, context: &Context) -> Result<Rows> {
        Ok(Rows(self.root.open(&Scope::new(context, self.constant_count), Hints::default())?))
    }
}

/// The result of a query, which is computed while it is read. It must not be read after an error.
pub struct Rows(Stream);

impl Rows {
    /// At least one more row, or `None` at the end.
    pub fn next_batch(&mut self) -> Result<Option<Vec<Row>>> {
        self.next_rows(CHUNK_ROWS)
    }

    /// The same with at most `rows_max` rows.
    pub fn next_rows(&mut self, rows_max: usize) -> Result<Option<Vec<Row>>> {
        self.0.next_rows(rows_max.clamp(1, CHUNK_ROWS))
    }

    /// All remaining rows, if they fit into the memory budget. They no longer count once they are returned.
    pub fn collect(mut self) -> Result<Vec<Row>> {
        let mut memory = self.0.scope.reservation();
        let mut all = Vec::new();
        while let Some(rows) = self.next_batch()? {
            memory.grow(rows.iter().map(|row| row_bytes(row)).sum())?;
            all.extend(rows);
        }
        Ok(all)
    }
}

/// Expressions over the columns of a row that the caller supplies.
pub struct PreparedExpressions {
    scalars: Arc<[Scalar]>,
    constant_count: usize,
    has_subqueries: bool,
    is_volatile: bool,
}

impl PreparedExpressions {
    /// Compiles expressions for rows with the columns `input`.
    pub fn new(expressions: Vec<Expr>, input: &[Column], statistics: &dyn Statistics) -> Result<Self> {
        let mut compiler = Compiler::new(statistics);
        let scalars = compiler.scalars(&expressions, input)?.into();
        Ok(Self {
            scalars,
            constant_count: compiler.constant_count,
            has_subqueries: !compiler.subqueries.is_empty(),
            is_volatile: expressions.iter().any(optimizer::is_volatile),
        })
    }

    /// Whether evaluating them may read tables.
    pub fn has_subqueries(&self) -> bool {
        self.has_subqueries
    }

    /// Whether they may give different values for the same row.
    pub fn is_volatile(&self) -> bool {
        self.is_volatile
    }

    /// Starts an execution, in which constants and uncorrelated subqueries are computed at most once.
    pub fn start(&self, context: &Context) -> Evaluator {
        Evaluator { scalars: Arc::clone(&self.scalars), scope: Scope::new(context, self.constant_count) }
    }
}

/// Evaluates [`PreparedExpressions`] within one execution.
#[derive(Clone)]
pub struct Evaluator {
    scalars: Arc<[Scalar]>,
    scope: Scope,
}

impl Evaluator {
    /// The value of the expression at `index`.
    pub fn evaluate(&self, index: usize, row: &[Value]) -> Result<Value> {
        self.scope.frame(row).value(&self.scalars[index])
    }

    /// The values of all expressions.
    pub fn evaluate_all(&self, row: &[Value]) -> Result<Row> {
        self.scope.frame(row).values(&self.scalars)
    }

    /// Whether the condition at `index` is true, rather than false or null.
    pub fn is_true(&self, index: usize, row: &[Value]) -> Result<bool> {
        self.scope.frame(row).is_true(&self.scalars[index])
    }
}

/// For expressions that read no tables.
#[derive(Clone, Copy, Debug)]
pub struct NoStatistics;

impl Statistics for NoStatistics {
    fn estimated_rows(&self, _: &Table) -> u64 {
        0
    }

    fn is_stored_in_order(&self, _: &Table, _: usize) -> bool {
        false
    }
}

/// The value of an expression without columns, parameters and subqueries.
pub fn evaluate_constant(expr: &Expr, environment: &dyn Environment) -> Result<Value> {
    RowExpression::new(expr, &[])?.evaluate(&[], environment)
}

/// An expression without parameters and subqueries, which can be evaluated outside of an execution.
pub struct RowExpression(Scalar);

impl RowExpression {
    /// Compiles it for rows with the columns `input`.
    pub fn new(expr: &Expr, input: &[Column]) -> Result<Self> {
        Compiler::new(&NoStatistics).translate(expr, input).map(Self)
    }

    /// Its value for a row.
    pub fn evaluate(&self, row: &[Value], environment: &dyn Environment) -> Result<Value> {
        Frame { row, environment, scope: None }.value(&self.0)
    }
}
