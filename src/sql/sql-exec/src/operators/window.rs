//! Splits sorted rows into partitions, and appends the results of window functions.

use std::sync::Arc;

use photondb_sql_functions::resolve_operator;
use photondb_sql_plan::{Column, Expr, ExprKind, FrameBound, FrameUnit, Plan, SortKey, WindowCall};
use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type, Value};

use super::Aggregator;
use super::partition::Partition;
use super::sort::{Order, SortInput, compare_rows, grouped_order};
use crate::Row;
use crate::compiler::{Compiler, Demand};
use crate::expression::Scalar;
use crate::memory::row_bytes;
use crate::node::{Hints, Node, Operator};
use crate::scope::Scope;
use crate::stream::{Source, from_rows};

/// Functions with the same partitions and order. One partition at a time is in memory.
struct Window {
    partition: Vec<Order>,
    order: Vec<Order>,
    functions: Vec<WindowFunction>,
}

pub(super) struct WindowFunction {
    pub aggregator: Aggregator,
    pub arguments: Vec<Scalar>,
    pub filter: Option<Scalar>,
    pub unit: FrameUnit,
    pub start: Edge,
    pub end: Edge,
}

/// An end of a frame.
pub(super) enum Edge {
    Unbounded,
    CurrentRow,
    Offset(Box<Offset>),
}

pub(super) struct Offset {
    pub distance: Scalar,
    pub is_preceding: bool,
    /// For `RANGE`: the sort key, and the key at that distance, in one type.
    pub range: Option<(Scalar, Scalar)>,
}

impl Compiler<'_> {
    pub fn window(
        &mut self,
        input: &Plan,
        calls: &[(Column, WindowCall)],
        demand: &Demand,
    ) -> Result<Arc<Node>> {
        let mut calls: Vec<_> = calls.iter().filter(|(column, _)| demand.needs(column)).collect();
        let mut needed = Demand::new(demand.columns.clone());
        for (_, window) in &calls {
            needed = needed
                .with(&window.call.arguments)
                .with(&window.call.filter)
                .with(&window.partition)
                .with(window.order.iter().map(|key| &key.expr));
        }
        // As in PostgreSQL, windows with fewer keys come later, and see the order of the earlier ones.
        calls.sort_by_key(|(_, window)| std::cmp::Reverse(window.partition.len() + window.order.len()));
        let mut node = self.node(input, needed.clone())?;
        let mut sorted_by: Vec<SortKey> = Vec::new();
        let mut keys = Vec::new();
        while let Some((_, first)) = calls.first().copied() {
            let wanted = grouped_order(&first.partition, &first.order);
            if !sorted_by.starts_with(&wanted) {
                (node, keys) = self.sorted(node, &wanted, &needed, SortInput::new(input))?;
                sorted_by.clone_from(&wanted);
            }
            let (partition, order) = keys[..wanted.len()].split_at(first.partition.len());
            let mut columns = node.columns.clone();
            let mut functions = Vec::new();
            for (column, window) in calls
                .extract_if(.., |(_, other)| other.partition == first.partition && other.order == first.order)
            {
                columns.push(*column);
                functions.push(WindowFunction {
                    aggregator: Aggregator::new(&window.call, column.ty),
                    arguments: self.scalars(&window.call.arguments, &node.columns)?,
                    filter: self.scalars(&window.call.filter, &node.columns)?.pop(),
                    unit: window.unit,
                    start: self.edge(&window.start, window.unit, order, &node.columns)?,
                    end: self.edge(&window.end, window.unit, order, &node.columns)?,
                });
            }
            node = self.finish(
                Window { partition: partition.to_vec(), order: order.to_vec(), functions },
                columns,
                vec![node],
            );
        }
        Ok(node)
    }

    fn edge(
        &mut self,
        bound: &FrameBound,
        unit: FrameUnit,
        order: &[Order],
        input: &[Column],
    ) -> Result<Edge> {
        let (distance, is_preceding) = match bound {
            FrameBound::Unbounded => return Ok(Edge::Unbounded),
            FrameBound::CurrentRow => return Ok(Edge::CurrentRow),
            FrameBound::Preceding(distance) => (distance, true),
            FrameBound::Following(distance) => (distance, false),
        };
        let mut range = None;
        if let (FrameUnit::Range, [(position, options)]) = (unit, order) {
            let key = widened(input[*position].into());
            let distance = widened(distance.clone());
            let operator = resolve_operator(
                if is_preceding == options.descending { "+" } else { "-" },
                &[key.ty, distance.ty],
            )?;
            let arguments = [key.clone(), distance]
                .into_iter()
                .zip(operator.arguments)
                .map(|(argument, ty)| converted(argument, ty));
            let moved =
                Expr { kind: ExprKind::Call(operator.function, arguments.collect()), ty: operator.result };
            range =
                Some((self.scalar(&converted(key, operator.result), input)?, self.scalar(&moved, input)?));
        }
        Ok(Edge::Offset(Box::new(Offset { distance: self.scalar(distance, &[])?, is_preceding, range })))
    }
}

/// Converts to a type in which adding an offset neither overflows nor wraps around.
fn widened(expr: Expr) -> Expr {
    match expr.ty.kind {
        Kind::Int2 | Kind::Int4 | Kind::Int8 => converted(expr, Type::new(Kind::Numeric)),
        Kind::Float4 => converted(expr, Type::new(Kind::Float8)),
        Kind::Time => converted(expr, Type::new(Kind::Interval)),
        _ => expr,
    }
}

fn converted(expr: Expr, ty: Type) -> Expr {
    if expr.ty.kind == ty.kind {
        expr
    } else {
        Expr { kind: ExprKind::Cast(Box::new(expr), CastContext::Explicit), ty }
    }
}

impl Edge {
    fn check(&self, scope: &Scope) -> Result<()> {
        let Self::Offset(offset) = self else { return Ok(()) };
        let is_valid = match scope.frame(&[]).value(&offset.distance)? {
            Value::Null => {
                return Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "frame offset must not be null"));
            }
            Value::Int(number) => number >= 0,
            Value::Float(number) => number >= 0.0,
            Value::Numeric(number) => number.signum() >= 0,
            Value::Interval(interval) => interval.span() >= 0,
            _ => false,
        };
        if is_valid {
            Ok(())
        } else {
            Err(Error::new(
                SqlState::INVALID_PRECEDING_OR_FOLLOWING_SIZE,
                "frame offset must not be negative",
            ))
        }
    }
}

impl Operator for Window {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, _: Hints) -> Result<Source> {
        self.functions
            .iter()
            .flat_map(|function| [&function.start, &function.end])
            .try_for_each(|edge| edge.check(scope))?;
        let mut next = node.inputs[0].open(scope, Hints::default())?.into_rows();
        let scope = scope.clone();
        let mut memory = scope.reservation();
        let mut upcoming = next()?;
        let mut finished = Vec::new().into_iter();
        Ok(from_rows(move || {
            if finished.len() == 0 && upcoming.is_some() {
                memory.resize(0)?;
                let mut rows: Vec<Row> = Vec::new();
                while let Some(mut row) = upcoming.take_if(|row| {
                    rows.first().is_none_or(|first| compare_rows(first, row, &self.partition).is_eq())
                }) {
                    memory.grow(row_bytes(&row))?;
                    row.reserve_exact(self.functions.len());
                    rows.push(row);
                    upcoming = next()?;
                }
                let mut partition = Partition::new(rows, &self.order, &scope);
                self.functions.iter().try_for_each(|function| partition.append(function, &mut memory))?;
                finished = partition.rows.into_iter();
            }
            Ok(finished.next())
        }))
    }

    fn describe(&self) -> String {
        "Window".into()
    }
}
