//! Lists the columns, inputs and expressions of a plan's nodes.

use photondb_sql_value::budget::checkpoint;

use crate::expr::{Column, Expr};
use crate::plan::{FrameBound, JoinKind, Plan};

/// Lists the inputs of a shared or a mutable plan.
macro_rules! inputs {
    ($plan:expr, $iter:ident $(, $mutable:tt)?) => {
        match $plan {
            Plan::Scan(_) | Plan::Values(..) | Plan::CommonTable(..) => Vec::new(),
            Plan::Filter(input, _)
            | Plan::Project(input, _)
            | Plan::Aggregate(input, ..)
            | Plan::Window(input, _)
            | Plan::Expand(input, ..)
            | Plan::Sort(input, _)
            | Plan::Distinct(input, ..)
            | Plan::Lock(input, _) | Plan::Limit(input, _) => vec![input],
            Plan::Join(join) => vec![&$($mutable)? join.left, &$($mutable)? join.right],
            Plan::Set(_, _, inputs) => inputs.$iter().collect(),
            Plan::With(_, definition, body) => vec![definition, body],
            Plan::Recursive(union) => vec![&$($mutable)? union.base, &$($mutable)? union.step],
        }
    };
}

/// Lists the expressions of a shared or a mutable node.
macro_rules! expressions {
    ($plan:expr, $iter:ident $(, $mutable:tt)?) => {{
        let mut all = Vec::new();
        let mut calls = Vec::new();
        let mut orders = Vec::new();
        match $plan {
            Plan::Filter(_, condition) => all.push(condition),
            Plan::Scan(scan) => {
                if let Some(search) = &$($mutable)? scan.search {
                    all.push(&$($mutable)? search.query);
                    all.extend(search.best.$iter());
                }
            }
            Plan::Values(_, rows) => all.extend(rows.$iter().flatten()),
            Plan::Project(_, columns) => all.extend(columns.$iter().map(|(_, expr)| expr)),
            Plan::Join(join) => all.push(&$($mutable)? join.condition),
            Plan::Aggregate(_, keys, aggregates) => {
                all.extend(keys.$iter().map(|(_, key)| key));
                calls.extend(aggregates.$iter().map(|(_, call)| call));
            }
            Plan::Window(_, windows) => {
                for (_, window) in windows {
                    calls.push(&$($mutable)? window.call);
                    all.extend(window.partition.$iter());
                    orders.push(&$($mutable)? window.order);
                    for bound in [&$($mutable)? window.start, &$($mutable)? window.end] {
                        if let FrameBound::Preceding(offset) | FrameBound::Following(offset) = bound {
                            all.push(offset);
                        }
                    }
                }
            }
            Plan::Expand(_, sets, _) => all.extend(sets.$iter().flat_map(|set| set.arguments.$iter())),
            Plan::Sort(_, order) => orders.push(order),
            Plan::Lock(_, locks) => all.extend(locks.$iter().map(|lock| &$($mutable)? lock.key)),
            Plan::Distinct(_, keys, order) => {
                all.extend(keys);
                orders.push(order);
            }
            Plan::Limit(_, limit) => all.extend(limit.offset.$iter().chain(limit.count.$iter())),
            Plan::Set(..) | Plan::With(..) | Plan::CommonTable(..) | Plan::Recursive(_) => {}
        }
        for call in calls {
            all.extend(call.arguments.$iter().chain(call.filter.$iter()));
            orders.push(&$($mutable)? call.order);
        }
        all.extend(orders.into_iter().flatten().map(|key| &$($mutable)? key.expr));
        all
    }};
}

impl Plan {
    /// One row without columns.
    pub fn single_row() -> Self {
        Self::Values(Vec::new(), vec![Vec::new()])
    }

    /// The columns that it returns, in their order.
    pub fn columns(&self) -> Vec<Column> {
        fn defined<T>(list: &[(Column, T)]) -> impl Iterator<Item = Column> {
            list.iter().map(|(column, _)| *column)
        }
        checkpoint();
        match self {
            Self::Scan(scan) => defined(&scan.columns).collect(),
            Self::Values(columns, _) | Self::Set(_, columns, _) | Self::CommonTable(_, columns) => {
                columns.clone()
            }
            Self::Recursive(union) => union.columns.clone(),
            Self::Filter(input, _)
            | Self::Sort(input, _)
            | Self::Distinct(input, ..)
            | Self::Limit(input, _)
            | Self::Lock(input, _)
            | Self::With(_, _, input) => input.columns(),
            Self::Project(_, columns) => defined(columns).collect(),
            Self::Join(join) if matches!(join.kind, JoinKind::Semi | JoinKind::Anti) => join.left.columns(),
            Self::Join(join) => [join.left.columns(), join.right.columns()].concat(),
            Self::Aggregate(_, keys, aggregates) => defined(keys).chain(defined(aggregates)).collect(),
            Self::Window(input, windows) => input.columns().into_iter().chain(defined(windows)).collect(),
            Self::Expand(input, sets, ordinality) => {
                let added = sets.iter().flat_map(|set| &set.columns).chain(ordinality);
                input.columns().into_iter().chain(added.copied()).collect()
            }
        }
    }

    /// Its direct inputs, without subqueries.
    pub fn inputs(&self) -> Vec<&Plan> {
        checkpoint();
        inputs!(self, iter)
    }

    /// Its direct inputs for changing them, without subqueries.
    pub fn inputs_mut(&mut self) -> Vec<&mut Plan> {
        checkpoint();
        inputs!(self, iter_mut, mut)
    }

    /// The expressions of this node, without those of its inputs.
    pub fn expressions(&self) -> Vec<&Expr> {
        expressions!(self, iter)
    }

    /// The expressions of this node for changing them, without those of its inputs.
    pub fn expressions_mut(&mut self) -> Vec<&mut Expr> {
        expressions!(self, iter_mut, mut)
    }

    /// Applies [`Expr::visit`] to the expressions of all nodes.
    pub fn visit_expressions(&self, visitor: &mut dyn FnMut(&Expr)) {
        self.expressions().into_iter().for_each(|expr| expr.visit(visitor));
        self.inputs().into_iter().for_each(|input| input.visit_expressions(visitor));
    }

    /// Applies [`Expr::rewrite`] to the expressions of all nodes.
    pub fn rewrite_expressions(&mut self, rewriter: &mut dyn FnMut(&mut Expr)) {
        self.expressions_mut().into_iter().for_each(|expr| expr.rewrite(rewriter));
        self.inputs_mut().into_iter().for_each(|input| input.rewrite_expressions(rewriter));
    }
}
