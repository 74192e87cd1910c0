//! Orders rows: by reading an index in order, or with DataFusion's sort, which spills.

use std::cmp::Ordering;
use std::sync::Arc;

use arrow::array::Int64Array;
use arrow::compute::SortOptions;
use datafusion_physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion_physical_plan::sorts::sort::SortExec;
use parking_lot::Mutex;
use photondb_sql_plan::{Column, Expr, Plan, SortKey};
use photondb_sql_value::budget::Tally;
use photondb_sql_value::{Result, Value};

use super::are_peers;
use crate::Row;
use crate::columnar::Layout;
use crate::compiler::{Compiler, Demand};
use crate::fusion;
use crate::node::{Hints, Node, Operator};
use crate::optimizer::{Path, is_ordered};
use crate::scope::Scope;
use crate::stream::{Chunk, Source, Stream, from_rows, replay};

/// Up to this limit, only the best rows are kept. That cannot spill.
const TOP_ROWS_MAX: usize = 10_000;
/// On the fast path, so few rows are sorted or grouped as values, which takes less time than starting DataFusion.
pub(super) const SMALL_ROWS_MAX: usize = 128;
/// If a filter leaves too few of the nearest rows, the vector index is asked for these multiples of the limit.
const NEAREST_FACTORS: [usize; 3] = [1, 8, 64];

/// A column to sort by, and its direction.
pub(super) type Order = (usize, SortOptions);

pub(super) const ASCENDING: SortOptions = SortOptions { descending: false, nulls_first: false };

struct Sort {
    order: Vec<Order>,
    input: SortInput,
}

/// How rows reach a sort.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SortInput {
    Unordered,
    /// In the order of a subquery or a set-returning function, which ties keep.
    Ordered,
    VectorIndex,
    /// From an index, in the order of this many of the first keys.
    Presorted(usize),
}

impl SortInput {
    pub fn new(plan: &Plan) -> Self {
        match plan {
            Plan::Project(input, _) | Plan::Filter(input, _) => Self::new(input),
            _ if matches!(plan, Plan::Expand(..)) || is_ordered(plan) => Self::Ordered,
            _ => Self::Unordered,
        }
    }
}

/// Keeps the first of the adjacent rows that are equal in these columns.
struct Unique(Vec<usize>);

impl Compiler<'_> {
    pub fn sort(&mut self, input: &Plan, keys: &[SortKey], demand: Demand) -> Result<Arc<Node>> {
        if demand.is_limited
            && let Some(node) = self.first_rows(input, keys, &demand)?
        {
            return Ok(node);
        }
        let presorted = |length| {
            let path = self.optimizer.ordered_path(input, &keys[..length], true)?;
            Some((Some(path), SortInput::Presorted(length)))
        };
        let (path, arrival) = match self.optimizer.ordered_path(input, keys, demand.is_limited) {
            path @ Some(Path::Nearest { .. }) => (path, SortInput::VectorIndex),
            path @ Some(_) => return self.node(input, Demand { path, ..demand }),
            None if demand.is_limited
                && let Some(found @ (Some(Path::Range { .. }), _)) =
                    (1..keys.len()).rev().find_map(presorted) =>
            {
                found
            }
            None => (None, SortInput::new(input)),
        };
        self.sort_from(input, keys, &demand, path, arrival)
    }

    pub(super) fn sort_from(
        &mut self,
        input: &Plan,
        keys: &[SortKey],
        demand: &Demand,
        path: Option<Path>,
        arrival: SortInput,
    ) -> Result<Arc<Node>> {
        let needed =
            Demand { path, ..Demand::new(demand.columns.clone()) }.with(keys.iter().map(|key| &key.expr));
        let input = self.node(input, needed)?;
        self.sorted(input, keys, demand, arrival).map(|(node, _)| node)
    }

    /// Sorts the needed columns of a node, and returns the positions of the keys in the result.
    pub(super) fn sorted(
        &mut self,
        input: Arc<Node>,
        keys: &[SortKey],
        demand: &Demand,
        arrival: SortInput,
    ) -> Result<(Arc<Node>, Vec<Order>)> {
        let kept: Vec<Column> = input.columns.iter().copied().filter(|column| demand.needs(column)).collect();
        let (input, positions) = self.extend(input, &kept, keys.iter().map(|key| &key.expr))?;
        let order: Vec<Order> = positions.into_iter().zip(keys.iter().map(direction)).collect();
        if order.is_empty() {
            return Ok((input, order));
        }
        Ok((
            self.finish(Sort { order: order.clone(), input: arrival }, input.columns.clone(), vec![input]),
            order,
        ))
    }

    pub fn distinct(
        &mut self,
        input: &Plan,
        keys: &[Expr],
        order: &[SortKey],
        demand: &Demand,
    ) -> Result<Arc<Node>> {
        if order.is_empty() && !keys.is_empty() {
            return self.hash_distinct(input, keys, demand);
        }
        let all = grouped_order(keys, order);
        let arrival = SortInput::new(input);
        let input =
            self.node(input, Demand::new(demand.columns.clone()).with(all.iter().map(|key| &key.expr)))?;
        let (input, order) = self.sorted(input, &all, demand, arrival)?;
        let positions = order[..keys.len()].iter().map(|(position, _)| *position).collect();
        Ok(self.finish(Unique(positions), input.columns.clone(), vec![input]))
    }
}

/// An order in which rows with equal keys are adjacent, and sorted among themselves.
pub(super) fn grouped_order(keys: &[Expr], order: &[SortKey]) -> Vec<SortKey> {
    keys.iter()
        .map(|key| SortKey { expr: key.clone(), is_descending: false, nulls_first: false })
        .chain(order.iter().cloned())
        .collect()
}

pub(super) fn direction(key: &SortKey) -> SortOptions {
    SortOptions { descending: key.is_descending, nulls_first: key.nulls_first }
}

pub(super) fn compare_values(left: &Value, right: &Value, options: SortOptions) -> Ordering {
    let is_reversed =
        if left.is_null() || right.is_null() { options.nulls_first } else { options.descending };
    if is_reversed { right.compare(left) } else { left.compare(right) }
}

pub(super) fn compare_rows(left: &[Value], right: &[Value], order: &[Order]) -> Ordering {
    let mut results =
        order.iter().map(|(position, options)| compare_values(&left[*position], &right[*position], *options));
    results.find(|result| result.is_ne()).unwrap_or(Ordering::Equal)
}

/// Cuts rows that have a partial order into blocks, between rows that do not tie.
struct Blocks {
    next: Box<dyn FnMut() -> Result<Option<Row>> + Send>,
    order: Vec<Order>,
    /// The first row of the next block.
    pending: Option<Row>,
}

/// The next rows, and those that tie with the last of them.
fn block_with_ties(blocks: Arc<Mutex<Blocks>>, mut remaining: usize) -> Source {
    let mut last: Option<Row> = None;
    from_rows(move || {
        let Blocks { next, order, pending } = &mut *blocks.lock();
        if pending.is_none() {
            *pending = next()?;
        }
        let row =
            pending.take_if(|row| last.as_ref().is_none_or(|last| compare_rows(last, row, order).is_eq()));
        remaining = remaining.saturating_sub(1);
        if remaining == 0 && last.is_none() {
            last.clone_from(&row);
        }
        Ok(row)
    })
}

impl Operator for Sort {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let limit = hints.row_limit.filter(|limit| *limit <= TOP_ROWS_MAX);
        if let Some(limit) = limit.filter(|_| self.input == SortInput::VectorIndex) {
            for count in NEAREST_FACTORS
                .map(|factor| factor * limit)
                .into_iter()
                .filter(|count| *count <= TOP_ROWS_MAX)
            {
                let mut input =
                    node.inputs[0].open(scope, Hints { nearest: Some(count), ..Hints::default() })?;
                if input.peek(limit)? >= limit {
                    return self.sort(input, node, Some(limit));
                }
            }
        }
        if let SortInput::Presorted(length) = self.input {
            let input = node.inputs[0].open(scope, Hints { trial: hints.trial, ..Hints::default() })?;
            let blocks = Blocks {
                next: Box::new(input.into_rows()),
                order: self.order[..length].to_vec(),
                pending: None,
            };
            return Ok(self.sort_blocks(blocks, Arc::clone(&node.inputs[0]), limit, scope.clone()));
        }
        self.sort(node.inputs[0].open(scope, Hints::batches(hints.keys))?, node, limit)
    }

    fn may_be_cheap(&self, inputs: &[Arc<Node>]) -> bool {
        Node::may_all_be_cheap(inputs)
    }

    fn describe(&self) -> String {
        "Sort".into()
    }
}

impl Sort {
    /// Sorts one block after the other, as far as rows are read. With a limit, the first one is enough.
    fn sort_blocks(
        self: Arc<Self>,
        blocks: Blocks,
        input: Arc<Node>,
        limit: Option<usize>,
        scope: Scope,
    ) -> Source {
        let blocks = Arc::new(Mutex::new(blocks));
        let mut sorted = replay(Vec::new());
        let mut has_begun = false;
        Box::new(move |wanted| {
            if let Some(chunk) = sorted(wanted)? {
                return Ok(Some(chunk));
            }
            if std::mem::replace(&mut has_begun, true) && (limit.is_some() || blocks.lock().pending.is_none())
            {
                return Ok(None);
            }
            let block = block_with_ties(Arc::clone(&blocks), limit.unwrap_or(wanted));
            sorted = self.sort(Stream::new(&input, &scope, block), &input, limit)?;
            sorted(wanted)
        })
    }

    fn sort(&self, mut input: Stream, node: &Node, limit: Option<usize>) -> Result<Source> {
        let scope = input.scope.clone();
        if scope.context().uses_fast_path && input.peek(SMALL_ROWS_MAX)? < SMALL_ROWS_MAX {
            let mut rows = Vec::new();
            while let Some(more) = input.next_rows(SMALL_ROWS_MAX)? {
                rows.extend(more);
            }
            rows.sort_by(|left, right| compare_rows(left, right, &self.order));
            return Ok(replay(vec![Chunk::Rows(rows)]));
        }
        let mut layouts = node.layouts();
        let mut encoded = Vec::new();
        let mut keys = Vec::new();
        for &(mut position, options) in &self.order {
            if !layouts[position].is_key() {
                encoded.push(position);
                layouts.push(layouts[position]);
                position = layouts.len() - 1;
            }
            keys.push(PhysicalSortExpr::new(fusion::column(position), options));
        }
        let mut row_numbers = (self.input == SortInput::Ordered).then_some(0_i64..);
        if row_numbers.is_some() {
            keys.push(PhysicalSortExpr::new(fusion::column(layouts.len()), ASCENDING));
            layouts.push(Layout::NUMBER);
        }
        let Some(ordering) = LexOrdering::new(keys) else { return Ok(input.into_source()) };
        let batch_rows = input.rows_within(fusion::SPILLED_BATCH_BYTES)?;
        let input = fusion::input(&layouts, move || {
            let Some(batch) = input.next_batch(batch_rows)? else { return Ok(None) };
            let mut arrays = batch.compacted().to_arrays();
            // One large column can be in many keys.
            let mut memory = Tally::default();
            for position in &encoded {
                memory.add(batch.vectors[*position].expanded_bytes())?;
                arrays.push(batch.vectors[*position].keys()?);
            }
            if let Some(numbers) = &mut row_numbers {
                arrays.push(Arc::new(Int64Array::from_iter_values(numbers.take(batch.len))));
            }
            Ok(Some(arrays))
        })?;
        fusion::run(
            &SortExec::new(ordering, input).with_fetch(limit),
            (0..node.columns.len()).collect(),
            node.layouts(),
            batch_rows,
            &scope,
        )
    }
}

impl Operator for Unique {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, _: Hints) -> Result<Source> {
        let mut next = node.inputs[0].open(scope, Hints::default())?.into_rows();
        let mut previous: Option<Row> = None;
        Ok(from_rows(move || {
            while let Some(row) = next()? {
                let key: Row = self.0.iter().map(|position| row[*position].clone()).collect();
                if !previous.as_ref().is_some_and(|previous| are_peers(previous, &key)) {
                    previous = Some(key);
                    return Ok(Some(row));
                }
            }
            Ok(None)
        }))
    }

    fn describe(&self) -> String {
        "Unique".into()
    }
}
