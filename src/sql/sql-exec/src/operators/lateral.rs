//! Joins whose right side is run for each row of the left side.

use std::sync::Arc;

use photondb_sql_plan::{Join, JoinKind};
use photondb_sql_value::{Error, Result, Value};

use crate::compiler::{Compiler, Demand};
use crate::expression::{Scalar, Subplan};
use crate::memory::row_bytes;
use crate::node::{Hints, Node, Operator};
use crate::optimizer::outer_columns;
use crate::scope::Scope;
use crate::stream::{Source, from_rows};

struct NestedLoop {
    kind: JoinKind,
    right: Subplan,
    outer_values: Vec<Scalar>,
    condition: Scalar,
    /// The positions of the output among the columns of both sides.
    kept: Vec<usize>,
}

impl Compiler<'_> {
    pub fn lateral_join(&mut self, join: &Join, demand: &Demand) -> Result<Arc<Node>> {
        if join.kind == JoinKind::Full {
            return Err(Error::unsupported("LATERAL in this kind of join"));
        }
        let mut needed = Demand::new(demand.columns.clone()).with([&join.condition]);
        needed.columns.extend(outer_columns(&join.right).iter().map(|column| column.id));
        let left = self.node(&join.left, Demand { path: demand.path.clone(), ..needed.clone() })?;
        let right = self.subplan(&join.right, needed.columns)?;
        let outer_values = self.outer_values(&right, &left.columns)?;
        let both = [&left.columns[..], &right.node.columns].concat();
        let condition = self.scalar(&join.condition, &both)?;
        let (kept, columns) = both.into_iter().enumerate().filter(|(_, column)| demand.needs(column)).unzip();
        let inputs = vec![left, Arc::clone(&right.node)];
        Ok(self.finish(NestedLoop { kind: join.kind, right, outer_values, condition, kept }, columns, inputs))
    }
}

impl Operator for NestedLoop {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let mut next_left = node.inputs[0]
            .open(scope, Hints { keys: hints.keys, trial: hints.trial, ..Hints::default() })?
            .into_rows();
        let left_width = node.inputs[0].columns.len();
        let scope = scope.clone();
        let mut partners = None;
        let mut row = Vec::new();
        let mut is_matched = false;
        let mut memory = scope.reservation();
        Ok(from_rows(move || {
            loop {
                let next_right = match &mut partners {
                    Some(next) => next,
                    None => {
                        let Some(left) = next_left()? else { return Ok(None) };
                        memory.resize(row_bytes(&left))?;
                        row = left;
                        is_matched = false;
                        let inner = scope.with_outer(scope.frame(&row).values(&self.outer_values)?);
                        partners.insert(self.right.node.open(&inner, Hints::default())?.into_rows())
                    }
                };
                row.truncate(left_width);
                let is_returned = if let Some(right) = next_right()? {
                    row.extend(right);
                    let is_partner = scope.frame(&row).is_true(&self.condition)?;
                    if is_partner && matches!(self.kind, JoinKind::Semi | JoinKind::Anti) {
                        partners = None;
                    }
                    is_partner && self.kind != JoinKind::Anti
                } else {
                    partners = None;
                    matches!(self.kind, JoinKind::Left | JoinKind::Anti) && !is_matched
                };
                if is_returned {
                    is_matched = true;
                    return Ok(Some(
                        self.kept
                            .iter()
                            .map(|position| row.get(*position).cloned().unwrap_or(Value::Null))
                            .collect(),
                    ));
                }
            }
        }))
    }

    fn may_be_cheap(&self, inputs: &[Arc<Node>]) -> bool {
        Node::may_all_be_cheap(inputs)
    }

    fn describe(&self) -> String {
        match self.kind {
            JoinKind::Inner => "Nested Loop".into(),
            kind => format!("Nested Loop {kind:?} Join"),
        }
    }
}
