//! Keeps the rows that meet conditions.

use std::sync::Arc;

use photondb_sql_plan::{Expr, Plan};
use photondb_sql_value::Result;

use crate::compiler::{Compiler, Demand};
use crate::expression::{Scalar, Variability};
use crate::node::{Hints, Node, Operator};
use crate::optimizer::{calls_volatile_routine, conjuncts};
use crate::scope::Scope;
use crate::stream::{BATCH_ROWS, Chunk, Source, replay};

struct Filter {
    /// Conditions that do not depend on the row. Unless they are true, the input is not read.
    gates: Vec<Scalar>,
    /// Each is tested only for the rows that meet those before it.
    conditions: Vec<Scalar>,
    /// Whether it may test more rows than are wanted.
    may_read_ahead: bool,
}

impl Compiler<'_> {
    pub fn filter(&mut self, input: &Plan, condition: &Expr, demand: Demand) -> Result<Arc<Node>> {
        let conditions = conjuncts(condition);
        let demand = Demand { is_limited: false, ..demand }.with([condition]);
        let has_path = demand.path.is_some();
        let node = match input {
            Plan::Scan(scan) => self.scan(scan, &conditions, demand)?,
            _ => self.node(input, demand)?,
        };
        let input = if has_path { node } else { self.with_temporary_index(node, input, &conditions)? };
        let mut gates = self.scalars(conditions, &input.columns)?;
        gates.sort_by_key(|condition| condition.variability);
        let conditions =
            gates.split_off(gates.partition_point(|condition| condition.variability < Variability::Row));
        let may_read_ahead = !calls_volatile_routine(condition);
        Ok(self.finish(Filter { gates, conditions, may_read_ahead }, input.columns.clone(), vec![input]))
    }
}

impl Operator for Filter {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        if !scope.frame(&[]).are_true(&self.gates)? {
            return Ok(replay(Vec::new()));
        }
        let mut input = node.inputs[0].open(scope, Hints { row_limit: None, ..hints })?;
        let mut rejected = 0;
        Ok(Box::new(move |wanted| {
            // The more rows are rejected, the further it pays to read ahead.
            let ahead = if self.may_read_ahead { rejected / 8 } else { 0 };
            let Some(chunk) = input.next(BATCH_ROWS.min(wanted + ahead))? else { return Ok(None) };
            let count = chunk.len();
            let chunk = self.apply(chunk, &input.scope)?;
            rejected += count - chunk.len();
            Ok(Some(chunk))
        }))
    }

    fn describe(&self) -> String {
        "Filter".into()
    }

    fn is_cheap(&self) -> bool {
        true
    }
}

impl Filter {
    fn apply(&self, chunk: Chunk, scope: &Scope) -> Result<Chunk> {
        match chunk {
            Chunk::Rows(mut rows) => {
                let mut count = 0;
                for position in 0..rows.len() {
                    if scope.frame(&rows[position]).are_true(&self.conditions)? {
                        rows.swap(count, position);
                        count += 1;
                    }
                }
                rows.truncate(count);
                Ok(Chunk::Rows(rows))
            }
            Chunk::Batch(mut batch) => {
                for condition in &self.conditions {
                    if batch.len > 0 {
                        let mask = condition.mask(&batch, scope)?;
                        batch = batch.filter(&mask)?;
                    }
                }
                Ok(Chunk::Batch(batch))
            }
        }
    }
}
