//! Turns an optimized plan into operators, and leaves out the columns that nothing reads.
//!
//! The modules of the operators and of the expressions add the methods for their parts of a plan.

use std::sync::Arc;

use photondb_sql_plan::{Column, Expr, Plan};
use photondb_sql_value::Result;

use crate::expression::Subquery;
use crate::node::{Node, Operator};
use crate::optimizer::{ColumnSet, Optimizer, Path, references};
use crate::reader::Statistics;

/// What a consumer needs from a plan.
#[derive(Clone, Default)]
pub(crate) struct Demand {
    /// The node returns those of these columns that the plan has, and perhaps others, in any order.
    pub columns: ColumnSet,
    /// Whether only the first rows are read.
    pub is_limited: bool,
    /// How the scan below filters, projections and the left sides of joins must read its table.
    pub path: Option<Path>,
}

impl Demand {
    pub fn new(columns: ColumnSet) -> Self {
        Self { columns, ..Self::default() }
    }

    /// Adds the columns that expressions read.
    pub fn with<'e>(mut self, expressions: impl IntoIterator<Item = &'e Expr>) -> Self {
        self.columns.extend(expressions.into_iter().flat_map(references));
        self
    }

    pub fn needs(&self, column: &Column) -> bool {
        self.columns.contains(&column.id)
    }
}

pub(crate) struct Compiler<'a> {
    pub optimizer: Optimizer<'a>,
    /// The columns of enclosing queries that the current subquery reads.
    pub outer: Vec<Column>,
    pub constant_count: usize,
    /// The subqueries in the expressions of the node that is being compiled.
    pub subqueries: Vec<Arc<Node>>,
    /// All subqueries so far, with the plans that they were made from.
    pub known_subqueries: Vec<(Plan, Arc<Subquery>)>,
    /// Whether the current node is part of the ordered form of a plan.
    pub is_in_trial: bool,
}

impl<'a> Compiler<'a> {
    pub fn new(statistics: &'a dyn Statistics) -> Self {
        Self {
            optimizer: Optimizer::new(statistics),
            outer: Vec::new(),
            constant_count: 0,
            subqueries: Vec::new(),
            known_subqueries: Vec::new(),
            is_in_trial: false,
        }
    }

    pub fn node(&mut self, plan: &Plan, demand: Demand) -> Result<Arc<Node>> {
        let enclosing = std::mem::take(&mut self.subqueries);
        let node = match plan {
            Plan::Scan(scan) => self.scan(scan, &[], demand),
            Plan::Values(columns, rows) => self.values(columns, rows),
            Plan::Filter(input, condition) => self.filter(input, condition, demand),
            Plan::Project(input, columns) => self.project(input, columns, demand),
            Plan::Join(join) => self.join(join, &demand),
            Plan::Aggregate(input, keys, calls) => self.aggregate(input, keys, calls, &demand),
            Plan::Window(input, calls) => self.window(input, calls, &demand),
            Plan::Expand(input, calls, ordinality) => self.expand(input, calls, *ordinality, &demand),
            Plan::Sort(input, keys) => self.sort(input, keys, demand),
            Plan::Distinct(input, keys, order) => self.distinct(input, keys, order, &demand),
            Plan::Limit(input, limit) => self.limit(input, limit, demand),
            Plan::Lock(input, locks) => self.lock(input, locks, demand),
            Plan::Set(operator, columns, inputs) => self.set(*operator, columns, inputs, &demand),
            Plan::With(id, definition, body) => self.with(*id, definition, body, demand),
            Plan::CommonTable(id, columns) => Ok(self.common_table(*id, columns)),
            Plan::Recursive(union) => self.recursive(union),
        };
        self.subqueries = enclosing;
        node
    }

    /// A node that returns exactly these columns of a plan, in this order.
    pub fn exact_node(&mut self, plan: &Plan, columns: &[Column]) -> Result<Arc<Node>> {
        let node = self.node(plan, Demand::new(columns.iter().map(|column| column.id).collect()))?;
        self.select(node, columns)
    }

    pub fn finish(
        &mut self,
        operator: impl Operator + 'static,
        columns: Vec<Column>,
        inputs: Vec<Arc<Node>>,
    ) -> Arc<Node> {
        Arc::new(Node {
            operator: Arc::new(operator),
            columns,
            inputs,
            subqueries: std::mem::take(&mut self.subqueries),
        })
    }
}
