//! Hash joins.
//!
//! The build side is read first, and its keys are passed to the probe side as hints. A scan there looks up a few keys
//! in an index instead of reading its table, so that choice rests on the actual number of rows. A join without keys
//! uses a constant one. What the build side turns out to be also decides whether [`merge`] or [`first_partner`] takes over.

mod first_partner;
mod merge;

use std::sync::Arc;

use arrow::array::ArrayRef;
use datafusion_common::{JoinSide, JoinType, NullEquality};
use datafusion_physical_plan::ExecutionPlan;
use datafusion_physical_plan::joins::utils::{ColumnIndex, JoinFilter};
use datafusion_physical_plan::joins::{HashJoinExec, JoinOn, PartitionMode};
use photondb_sql_plan::{Column, Expr, Join, JoinKind, Plan};
use photondb_sql_value::Result;
use photondb_sql_value::budget::Tally;

use crate::columnar::{Batch, Layout};
use crate::compiler::{Compiler, Demand};
use crate::expression::Scalar;
use crate::fusion::{self, from_engine};
use crate::node::{Hints, JoinKeys, KeyHint, Node, Operator};
use crate::optimizer::{EquiJoin, conjunction, is_lateral, references};
use crate::scope::Scope;
use crate::stream::{BATCH_ROWS, Source, replay};

/// The keys of a larger build side are not passed on.
const HINT_ROWS_MAX: usize = 100_000;
/// The memory of a row in DataFusion's hash table. It also copies the rows once.
const HASH_ENTRY_BYTES: usize = 48;
const BUILD: usize = 0;
const PROBE: usize = 1;

struct HashJoin {
    kind: JoinKind,
    /// DataFusion calls the build side left.
    join_type: JoinType,
    is_keyless: bool,
    keys: Vec<Key>,
    sides: [Side; 2],
    residual: Option<Residual>,
    /// The positions of the output among DataFusion's columns.
    projection: Vec<usize>,
}

struct Key {
    matches_null: bool,
    /// An estimate of the number of values that it can have.
    domain: f64,
}

/// How an input is given to DataFusion: its columns, and then the keys that Arrow cannot compare as they are.
struct Side {
    layouts: Vec<Layout>,
    /// For each key, the position of its values.
    values: Vec<usize>,
    /// For each key, the position of what is compared.
    keys: Vec<usize>,
}

/// The part of the condition that is tested for pairs with equal keys.
struct Residual {
    condition: Arc<Scalar>,
    sources: Vec<ColumnIndex>,
    layouts: Vec<Layout>,
}

impl Compiler<'_> {
    pub fn join(&mut self, join: &Join, demand: &Demand) -> Result<Arc<Node>> {
        if is_lateral(join) || demand.path.is_some() {
            return self.lateral_join(join, demand);
        }
        let mut parts = EquiJoin::new(join);
        let left = self.optimizer.estimate(&join.left);
        let right = self.optimizer.estimate(&join.right);
        // The optimizer has ordered the sides of inner joins.
        let builds_left = join.kind != JoinKind::Inner && left.rows < right.rows;
        let constant = Expr::boolean(true);
        let is_keyless = parts.keys.is_empty();
        if !parts.residual.is_empty()
            && let Some(lateral) = self.optimizer.index_join(join, parts.keys.len())
        {
            return self.lateral_join(&lateral, demand);
        }
        if is_keyless {
            parts.keys.push((&constant, &constant, false));
        }
        let keys: Vec<_> = parts
            .keys
            .iter()
            .map(|(first, second, matches_null)| Key {
                matches_null: *matches_null,
                domain: left.origin(first).shared(right.origin(second)).domain,
            })
            .collect();
        let carried = Demand::new(demand.columns.clone()).with(parts.residual.iter().copied());
        let mut inputs = [
            self.join_input(&join.left, parts.keys.iter().map(|key| key.0).collect(), &keys, &carried)?,
            self.join_input(&join.right, parts.keys.iter().map(|key| key.1).collect(), &keys, &carried)?,
        ];
        if !builds_left {
            inputs.reverse();
        }
        let join_type = join_type(join.kind, builds_left);
        let returned = match join_type {
            JoinType::LeftSemi | JoinType::LeftAnti => &inputs[..PROBE],
            JoinType::RightSemi | JoinType::RightAnti => &inputs[PROBE..],
            _ => &inputs[..],
        };
        let output = returned
            .iter()
            .flat_map(|(node, side)| (0..side.layouts.len()).map(|position| node.columns.get(position)));
        let (projection, columns) = output
            .enumerate()
            .filter_map(|(position, column)| Some((position, *column.filter(|column| demand.needs(column))?)))
            .unzip();
        let [(build, build_side), (probe, probe_side)] = inputs;
        let residual = self.residual(&parts.residual, &build, &probe)?;
        let operator = HashJoin {
            kind: join.kind,
            join_type,
            is_keyless,
            keys,
            sides: [build_side, probe_side],
            residual,
            projection,
        };
        Ok(self.finish(operator, columns, vec![build, probe]))
    }

    fn join_input(
        &mut self,
        plan: &Plan,
        values: Vec<&Expr>,
        keys: &[Key],
        carried: &Demand,
    ) -> Result<(Arc<Node>, Side)> {
        let node = self.node(plan, carried.clone().with(values.iter().copied()))?;
        let kept: Vec<Column> = node.columns.iter().copied().filter(|column| carried.needs(column)).collect();
        let (node, values) = self.extend(node, &kept, values)?;
        let mut side = Side { layouts: node.layouts(), keys: values.clone(), values };
        for (position, key) in side.keys.iter_mut().zip(keys) {
            if key.matches_null || !side.layouts[*position].is_key() {
                *position = side.layouts.len();
                side.layouts.push(Layout::Packed);
            }
        }
        Ok((node, side))
    }

    fn residual(&mut self, conditions: &[&Expr], build: &Node, probe: &Node) -> Result<Option<Residual>> {
        if conditions.is_empty() {
            return Ok(None);
        }
        let condition = conjunction(conditions.iter().copied().cloned().collect());
        let read = references(&condition);
        let mut columns = Vec::new();
        let mut sources = Vec::new();
        for (side, node) in [(JoinSide::Left, build), (JoinSide::Right, probe)] {
            for (index, column) in
                node.columns.iter().enumerate().filter(|(_, column)| read.contains(&column.id))
            {
                columns.push(*column);
                sources.push(ColumnIndex { index, side });
            }
        }
        let layouts = columns.iter().map(|column| Layout::new(column.ty)).collect();
        Ok(Some(Residual { condition: Arc::new(self.scalar(&condition, &columns)?), sources, layouts }))
    }
}

fn join_type(kind: JoinKind, builds_left: bool) -> JoinType {
    let join_type = match kind {
        JoinKind::Inner => JoinType::Inner,
        JoinKind::Left => JoinType::Left,
        JoinKind::Full => JoinType::Full,
        JoinKind::Semi => JoinType::LeftSemi,
        JoinKind::Anti => JoinType::LeftAnti,
    };
    if builds_left { join_type } else { join_type.swap() }
}

impl Operator for HashJoin {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        // A hint also holds for the nullable side of an outer join, because null is never among its keys.
        let mut hints = KeyHint::distant(hints.keys);
        let mut build = node.inputs[BUILD].open(scope, Hints::batches(hints.clone()))?;
        let mut memory = scope.reservation();
        let mut batches = Vec::new();
        let may_spill = !self.is_keyless && scope.context().spill_directory.is_some();
        while let Some(batch) = build.next_batch(BATCH_ROWS)? {
            batches.push(batch.compacted());
            if !may_spill {
                memory.grow(batch.expanded_bytes())?;
            } else if memory.grow(2 * batch.expanded_bytes() + batch.len * HASH_ENTRY_BYTES).is_err() {
                let free_bytes = memory.used_bytes();
                drop(memory);
                let probe = node.inputs[PROBE].open(scope, Hints::batches(hints))?;
                build.unread(batches);
                return self.sort_and_merge(node, [build, probe], free_bytes);
            }
        }
        memory.resize(batches.iter().map(Batch::expanded_bytes).sum())?;
        if !matches!(self.join_type, JoinType::Right | JoinType::Full | JoinType::RightAnti) {
            if batches.is_empty() {
                return Ok(replay(Vec::new()));
            }
            hints.extend(self.hints(&batches, &node.inputs[PROBE]));
        }
        let mut probe = node.inputs[PROBE].open(scope, Hints::batches(hints))?;
        if self.has_many_partners(&batches)? {
            if matches!(self.join_type, JoinType::LeftSemi | JoinType::LeftAnti) {
                return self.test_build_side(batches, memory, probe);
            }
            if let Some(partners) = self.index_build_side(&batches, scope)? {
                return Ok(self.test_probe_side(partners, probe));
            }
        }
        let mut batches = batches.into_iter();
        // DataFusion accounts for the batches that it takes.
        let build = self.input(BUILD, move || memory.resize(0).map(|()| batches.next()))?;
        let probe = self.input(PROBE, move || probe.next_batch(BATCH_ROWS))?;
        let projection = if self.projection.is_empty() { vec![0] } else { self.projection.clone() };
        let plan = HashJoinExec::try_new(
            build,
            probe,
            self.on(),
            self.filter(scope),
            &self.join_type,
            Some(projection),
            PartitionMode::CollectLeft,
            NullEquality::NullEqualsNothing,
            false,
        );
        fusion::run(
            &plan.map_err(from_engine)?,
            (0..self.projection.len()).collect(),
            node.layouts(),
            BATCH_ROWS,
            scope,
        )
    }

    fn describe(&self) -> String {
        let method = if self.is_keyless { "Nested Loop" } else { "Hash" };
        let is_swapped =
            matches!(self.join_type, JoinType::Right | JoinType::RightSemi | JoinType::RightAnti);
        match self.kind {
            JoinKind::Inner => format!("{method} Join"),
            JoinKind::Left if is_swapped => format!("{method} Right Join"),
            kind if is_swapped => format!("{method} Right {kind:?} Join"),
            kind => format!("{method} {kind:?} Join"),
        }
    }
}

impl HashJoin {
    fn on(&self) -> JoinOn {
        let pairs = self.sides[BUILD].keys.iter().zip(&self.sides[PROBE].keys);
        pairs.map(|(build, probe)| (fusion::column(*build), fusion::column(*probe))).collect()
    }

    fn filter(&self, scope: &Scope) -> Option<JoinFilter> {
        let residual = self.residual.as_ref()?;
        let condition = fusion::condition(&residual.condition, residual.layouts.clone(), scope);
        Some(JoinFilter::new(condition, residual.sources.clone(), fusion::schema(&residual.layouts)))
    }

    fn hints(&self, build: &[Batch], probe: &Node) -> Vec<KeyHint> {
        if build.iter().map(|batch| batch.len).sum::<usize>() > HINT_ROWS_MAX {
            return Vec::new();
        }
        let hint = |(position, key): (usize, &Key)| {
            let vectors =
                build.iter().map(|batch| batch.vectors[self.sides[BUILD].values[position]].clone()).collect();
            let column = probe.columns[self.sides[PROBE].values[position]].id;
            KeyHint { column, keys: Arc::new(JoinKeys::new(vectors, key.domain)), is_distant: false }
        };
        self.keys.iter().enumerate().filter(|(_, key)| !key.matches_null).map(hint).collect()
    }

    fn input(
        self: &Arc<Self>,
        side: usize,
        mut next: impl FnMut() -> Result<Option<Batch>> + Send + 'static,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let join = Arc::clone(self);
        fusion::input(&self.sides[side].layouts, move || {
            next()?.map(|batch| join.arrays(&join.sides[side], &batch)).transpose()
        })
    }

    fn arrays(&self, side: &Side, batch: &Batch) -> Result<Vec<ArrayRef>> {
        let mut arrays = batch.to_arrays();
        // One large column can be in many keys.
        let mut memory = Tally::default();
        for ((values, compared), key) in side.values.iter().zip(&side.keys).zip(&self.keys) {
            memory.add(batch.vectors[*values].expanded_bytes())?;
            if values != compared {
                arrays.push(batch.vectors[*values].encoded_keys(key.matches_null)?);
            }
        }
        Ok(arrays)
    }
}
