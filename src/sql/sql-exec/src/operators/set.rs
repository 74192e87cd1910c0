//! `UNION ALL`, `INTERSECT` and `EXCEPT`.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use photondb_sql_plan::{Column, Plan, SetOperator};
use photondb_sql_value::{Result, Value};

use super::row_key;
use crate::compiler::{Compiler, Demand};
use crate::memory::{ENTRY_BYTES, Reservation};
use crate::node::{Hints, Node, Operator};
use crate::scope::Scope;
use crate::stream::{Source, Stream, from_rows};

struct Append;

/// Counts the rows of the second input, and then decides about each row of the first.
struct Comparison(SetOperator);

impl Compiler<'_> {
    pub fn set(
        &mut self,
        operator: SetOperator,
        columns: &[Column],
        inputs: &[Plan],
        demand: &Demand,
    ) -> Result<Arc<Node>> {
        let is_union = operator == SetOperator::UnionAll;
        let kept = |all: &[Column]| -> Vec<Column> {
            all.iter()
                .zip(columns)
                .filter(|(_, output)| !is_union || demand.needs(output))
                .map(|(column, _)| *column)
                .collect()
        };
        let inputs = inputs
            .iter()
            .map(|input| self.exact_node(input, &kept(&input.columns())))
            .collect::<Result<_>>()?;
        Ok(if is_union {
            self.finish(Append, kept(columns), inputs)
        } else {
            self.finish(Comparison(operator), kept(columns), inputs)
        })
    }
}

impl Operator for Append {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let hints = Hints { prefers_batches: hints.prefers_batches, ..Hints::default() };
        let scope = scope.clone();
        let mut inputs = node.inputs.clone().into_iter();
        let mut current: Option<Stream> = None;
        Ok(Box::new(move |wanted| {
            loop {
                if let Some(stream) = &mut current
                    && let Some(chunk) = stream.next(wanted)?
                {
                    return Ok(Some(chunk));
                }
                let Some(input) = inputs.next() else { return Ok(None) };
                current = Some(input.open(&scope, hints.clone())?);
            }
        }))
    }

    fn describe(&self) -> String {
        "Append".into()
    }
}

impl Operator for Comparison {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, _: Hints) -> Result<Source> {
        let mut counts = RowCounts::new(scope);
        let mut next_right = node.inputs[1].open(scope, Hints::default())?.into_rows();
        while let Some(row) = next_right()? {
            counts.add(&row)?;
        }
        let mut next_left = node.inputs[0].open(scope, Hints::default())?.into_rows();
        Ok(from_rows(move || {
            while let Some(row) = next_left()? {
                let is_returned = match self.0 {
                    SetOperator::Intersect => counts.subtract(&row, u64::MAX),
                    SetOperator::IntersectAll => counts.subtract(&row, 1),
                    SetOperator::ExceptAll => !counts.subtract(&row, 1),
                    _ => counts.add(&row)?,
                };
                if is_returned {
                    return Ok(Some(row));
                }
            }
            Ok(None)
        }))
    }

    fn describe(&self) -> String {
        format!("Hash {:?}", self.0)
    }
}

/// A multiset of rows.
pub(super) struct RowCounts {
    counts: HashMap<Vec<u8>, u64>,
    memory: Reservation,
}

impl RowCounts {
    pub fn new(scope: &Scope) -> Self {
        Self { counts: HashMap::new(), memory: scope.reservation() }
    }

    /// Counts a row, and returns whether it is new.
    pub fn add(&mut self, row: &[Value]) -> Result<bool> {
        let entry = self.counts.entry(row_key(row));
        let is_new = matches!(entry, Entry::Vacant(_));
        if is_new {
            self.memory.grow(ENTRY_BYTES + entry.key().capacity())?;
        }
        *entry.or_default() += 1;
        Ok(is_new)
    }

    /// Lowers the count of a row, and returns whether it was positive.
    fn subtract(&mut self, row: &[Value], amount: u64) -> bool {
        self.counts
            .get_mut(&row_key(row))
            .is_some_and(|count| std::mem::replace(count, count.saturating_sub(amount)) > 0)
    }
}
