//! Groups rows with DataFusion's hash aggregation, which spills.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion_expr::EmitTo;
use datafusion_physical_plan::aggregates::{AggregateExec, AggregateMode, PhysicalGroupBy};
use photondb_sql_plan::{AggregateCall, Column, ColumnId, Expr, ExprKind, Plan, Table};
use photondb_sql_value::budget::check_room;
use photondb_sql_value::{Result, Value};

use super::sort::SMALL_ROWS_MAX;
use super::{Aggregator, row_key};
use crate::columnar::{Batch, Vector};
use crate::compiler::{Compiler, Demand};
use crate::fusion::{self, from_engine};
use crate::node::{Hints, KeyHint, Node, Operator};
use crate::optimizer::{is_ordered, is_volatile};
use crate::scope::Scope;
use crate::stream::{BATCH_ROWS, Chunk, Source, Stream, replay};

#[derive(Default)]
struct Aggregation {
    /// The positions of the keys in the input.
    keys: Vec<usize>,
    /// Each with the positions of its inputs.
    aggregators: Vec<(Arc<Aggregator>, Vec<usize>)>,
    /// The positions of the output among the keys and the aggregators.
    projection: Vec<usize>,
    /// The keys in the output, with their columns in the input.
    sources: Vec<(ColumnId, ColumnId)>,
    /// The table, if all that is computed is the number of its rows.
    counted_table: Option<Arc<Table>>,
}

impl Compiler<'_> {
    pub fn aggregate(
        &mut self,
        input: &Plan,
        keys: &[(Column, Expr)],
        calls: &[(Column, AggregateCall)],
        demand: &Demand,
    ) -> Result<Arc<Node>> {
        let calls: Vec<_> = calls.iter().filter(|(column, _)| demand.needs(column)).collect();
        if let Some(plan) = counts_of_distinct_rows(input, keys, &calls) {
            return self.node(&plan, demand.clone());
        }
        let mut aggregation = Aggregation::default();
        if let Plan::Scan(scan) = input
            && keys.is_empty()
            && scan.search.is_none()
            && calls.iter().all(|(_, call)| call.arguments.is_empty() && call.filter.is_none())
        {
            aggregation.counted_table = Some(Arc::clone(&scan.table));
        }
        let extremes = if keys.is_empty() { self.optimizer.extreme_rows(input, &calls) } else { None };
        let mut aggregators: Vec<_> = calls
            .iter()
            .map(|(column, call)| (*column, Aggregator::new(call, column.ty), call_inputs(call)))
            .collect();
        if !keys.is_empty() && is_ordered(input) {
            aggregators.iter_mut().for_each(|(_, aggregator, _)| aggregator.keep_input_order());
        }
        self.aggregation(aggregation, extremes.as_ref().unwrap_or(input), keys, aggregators, demand)
    }

    /// Returns any one of the rows with equal keys.
    pub fn hash_distinct(&mut self, input: &Plan, keys: &[Expr], demand: &Demand) -> Result<Arc<Node>> {
        let mut others = input.columns();
        others.retain(|column| demand.needs(column));
        let mut name =
            |key: &Expr| match others.iter().position(|column| key.kind == ExprKind::Column(column.id)) {
                Some(position) => others.remove(position),
                None => self.optimizer.new_column(key.ty),
            };
        let keys: Vec<_> = keys.iter().map(|key| (name(key), key.clone())).collect();
        let aggregators = others
            .into_iter()
            .map(|column| (column, Aggregator::first(column.ty), vec![column.into()]))
            .collect();
        self.aggregation(Aggregation::default(), input, &keys, aggregators, demand)
    }

    fn aggregation(
        &mut self,
        mut aggregation: Aggregation,
        input: &Plan,
        keys: &[(Column, Expr)],
        aggregators: Vec<(Column, Aggregator, Vec<Expr>)>,
        demand: &Demand,
    ) -> Result<Arc<Node>> {
        let expressions =
            || keys.iter().map(|(_, key)| key).chain(aggregators.iter().flat_map(|(.., inputs)| inputs));
        let input = self.node(input, Demand::default().with(expressions()))?;
        let (input, positions) = self.extend(input, &[], expressions())?;
        let layouts = input.layouts();
        let mut positions = positions.into_iter();
        aggregation.keys = positions.by_ref().take(keys.len()).collect();
        let mut columns = Vec::new();
        for (index, (column, key)) in keys.iter().enumerate().filter(|(_, (column, _))| demand.needs(column))
        {
            let position = aggregation.keys[index];
            columns.push(*column);
            aggregation.sources.push((column.id, input.columns[position].id));
            if layouts[position].is_key() {
                aggregation.projection.push(index);
            } else {
                // The bytes by which such values are grouped cannot be decoded.
                aggregation.push(Aggregator::first(key.ty), vec![position]);
            }
        }
        for (column, aggregator, inputs) in aggregators {
            columns.push(column);
            aggregation.push(aggregator, positions.by_ref().take(inputs.len()).collect());
        }
        Ok(self.finish(aggregation, columns, vec![input]))
    }
}

/// Computes a lone `count(DISTINCT …)` in two steps, which can spill the values of one group.
fn counts_of_distinct_rows(
    input: &Plan,
    keys: &[(Column, Expr)],
    calls: &[&(Column, AggregateCall)],
) -> Option<Plan> {
    let [(column, call @ AggregateCall { is_distinct: true, filter: None, .. })] = calls else { return None };
    let values: Vec<Expr> = keys.iter().map(|(_, key)| key).chain(&call.arguments).cloned().collect();
    (call.function.name == "count" && !values.iter().any(is_volatile)).then(|| {
        let rows = Plan::Distinct(Box::new(input.clone()), values, Vec::new());
        Plan::Aggregate(
            Box::new(rows),
            keys.to_vec(),
            vec![(*column, AggregateCall { is_distinct: false, ..call.clone() })],
        )
    })
}

/// The inputs that [`Aggregator::new`] expects. Nothing is evaluated for rows that the filter rejects.
fn call_inputs(call: &AggregateCall) -> Vec<Expr> {
    let guard = |expr: &Expr| match (&call.filter, &expr.kind) {
        (None, _) | (_, ExprKind::Column(_) | ExprKind::Literal(_)) => expr.clone(),
        (Some(filter), _) if is_volatile(filter) => expr.clone(),
        (Some(filter), _) => Expr {
            kind: ExprKind::Case(
                vec![(filter.clone(), expr.clone())],
                Box::new(Expr::literal(Value::Null, expr.ty)),
            ),
            ty: expr.ty,
        },
    };
    let mut inputs: Vec<_> =
        call.arguments.iter().chain(call.order.iter().map(|key| &key.expr)).map(guard).collect();
    inputs.extend(call.filter.clone());
    if inputs.is_empty() {
        inputs.push(Expr::boolean(true));
    }
    inputs
}

impl Operator for Aggregation {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        if let Some(table) = &self.counted_table
            && let Some(count) = scope.context().reader.count(table)?
        {
            return Ok(replay(vec![Chunk::Rows(vec![vec![Value::Int(count as i64); node.columns.len()]])]));
        }
        let mut input = node.inputs[0]
            .open(scope, Hints::batches(KeyHint::distant(KeyHint::renamed(&hints.keys, &self.sources))))?;
        if self.keys.is_empty() {
            self.single_group(input, scope)
        } else if scope.context().uses_fast_path
            && let Some(batch) = input.only_batch(SMALL_ROWS_MAX)?
        {
            self.few_groups(&batch, scope)
        } else {
            self.groups(input, node, scope)
        }
    }

    fn may_be_cheap(&self, inputs: &[Arc<Node>]) -> bool {
        Node::may_all_be_cheap(inputs)
    }

    fn describe(&self) -> String {
        match self.counted_table {
            Some(_) => "Row Count",
            None if self.keys.is_empty() => "Aggregate",
            None => "Hash Aggregate",
        }
        .into()
    }
}

impl Aggregation {
    fn push(&mut self, aggregator: Aggregator, positions: Vec<usize>) {
        self.projection.push(self.keys.len() + self.aggregators.len());
        self.aggregators.push((Arc::new(aggregator), positions));
    }

    fn single_group(&self, mut input: Stream, scope: &Scope) -> Result<Source> {
        let mut all: Vec<_> =
            self.aggregators.iter().map(|(aggregator, _)| aggregator.start(scope)).collect();
        all.iter_mut().try_for_each(|states| states.resize(1))?;
        let mut memory = scope.reservation();
        while let Some(batch) = input.next_batch(BATCH_ROWS)? {
            let groups = vec![0; batch.len];
            for (states, (_, positions)) in all.iter_mut().zip(&self.aggregators) {
                let vectors: Vec<Vector> =
                    positions.iter().map(|position| batch.vectors[*position].clone()).collect();
                states.update(&vectors, &groups)?;
            }
            memory.resize(all.iter().map(|states| states.size_bytes()).sum())?;
        }
        let vectors = all.iter_mut().map(|states| states.take_results(EmitTo::All)).collect::<Result<_>>()?;
        Ok(replay(vec![Chunk::Batch(Batch { vectors, len: 1 })]))
    }

    /// Groups rows without DataFusion, also in the order of their first appearance.
    fn few_groups(&self, batch: &Batch, scope: &Scope) -> Result<Source> {
        let select = |positions: &[usize]| -> Vec<Vector> {
            positions.iter().map(|position| batch.vectors[*position].clone()).collect()
        };
        let keys = Batch { vectors: select(&self.keys), len: batch.len };
        check_room(keys.expanded_bytes())?;
        let mut numbers = HashMap::with_capacity(batch.len);
        let mut groups = Vec::with_capacity(batch.len);
        let mut are_first = Vec::with_capacity(batch.len);
        for row in 0..batch.len {
            let key = row_key(&keys.row(row)?);
            check_room(key.len())?;
            let next = numbers.len();
            groups.push(*numbers.entry(key).or_insert(next));
            are_first.push(groups[row] == next);
        }
        let Batch { mut vectors, len } = keys.filter(&are_first.into())?;
        let mut memory = scope.reservation();
        for (aggregator, positions) in &self.aggregators {
            let mut states = aggregator.start(scope);
            states.resize(len)?;
            states.update(&select(positions), &groups)?;
            memory.grow(states.size_bytes())?;
            vectors.push(states.take_results(EmitTo::All)?);
        }
        let vectors = self.projection.iter().map(|position| vectors[*position].clone()).collect();
        Ok(replay(vec![Chunk::Batch(Batch { vectors, len })]))
    }

    fn groups(self: Arc<Self>, mut input: Stream, node: &Node, scope: &Scope) -> Result<Source> {
        let arguments: Vec<usize> =
            self.aggregators.iter().flat_map(|(_, positions)| positions).copied().collect();
        let input_layouts = node.inputs[0].layouts();
        let layouts: Vec<_> =
            self.keys.iter().chain(&arguments).map(|position| input_layouts[*position]).collect();
        let keys = self.keys.clone();
        let batch_rows = input.rows_within(fusion::SPILLED_BATCH_BYTES)?;
        let input = fusion::input(&layouts, move || {
            let Some(batch) = input.next_batch(BATCH_ROWS)? else { return Ok(None) };
            let keys = keys.iter().map(|position| batch.vectors[*position].keys());
            keys.chain(arguments.iter().map(|position| Ok(batch.vectors[*position].to_array())))
                .collect::<Result<_>>()
                .map(Some)
        })?;
        let schema = input.schema();
        let mut start = self.keys.len();
        let mut aggregates = Vec::new();
        for (aggregator, positions) in &self.aggregators {
            aggregates.push(fusion::aggregate(
                aggregator,
                start..start + positions.len(),
                Arc::clone(&schema),
                scope,
            )?);
            start += positions.len();
        }
        let keys = PhysicalGroupBy::new_single(
            (0..self.keys.len()).map(|position| (fusion::column(position), position.to_string())).collect(),
        );
        let filters = vec![None; aggregates.len()];
        let plan = AggregateExec::try_new(AggregateMode::Single, keys, aggregates, filters, input, schema)
            .map_err(from_engine)?;
        fusion::run(&plan, self.projection.clone(), node.layouts(), batch_rows, scope)
    }
}
