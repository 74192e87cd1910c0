//! `FOR UPDATE` and its relatives.

use std::sync::Arc;

use photondb_sql_plan::{LockWait, Plan, RowLocking};
use photondb_sql_value::{Result, Value};

use crate::compiler::{Compiler, Demand};
use crate::expression::Scalar;
use crate::node::{Hints, Node, Operator};
use crate::scope::Scope;
use crate::stream::{Chunk, Source};

struct LockRows(Vec<(RowLocking, Scalar)>);

impl Compiler<'_> {
    pub fn lock(&mut self, input: &Plan, locks: &[RowLocking], demand: Demand) -> Result<Arc<Node>> {
        let keys = || locks.iter().map(|lock| &lock.key);
        let input = self.node(input, Demand { path: None, ..demand }.with(keys()))?;
        let keys = self.scalars(keys(), &input.columns)?;
        Ok(self.finish(
            LockRows(locks.iter().cloned().zip(keys).collect()),
            input.columns.clone(),
            vec![input],
        ))
    }
}

impl LockRows {
    /// Returns false if the row is skipped.
    fn lock(&self, row: &[Value], scope: &Scope) -> Result<bool> {
        for (RowLocking { table, strength, wait, .. }, key) in &self.0 {
            let key = scope.frame(row).value(key)?;
            if !key.is_null() && !scope.context().reader.lock_row(*table, &key, *strength, *wait)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Operator for LockRows {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let skips = self.0.iter().any(|(lock, _)| lock.wait == LockWait::Skip);
        let hints = Hints { row_limit: hints.row_limit.filter(|_| !skips), ..Hints::default() };
        let mut input = node.inputs[0].open(scope, hints)?;
        // It reads no more rows than are wanted, so that a limit also limits the locks.
        Ok(Box::new(move |wanted| {
            let Some(rows) = input.next_rows(wanted)? else { return Ok(None) };
            let mut locked = Vec::with_capacity(rows.len());
            for row in rows {
                if self.lock(&row, &input.scope)? {
                    locked.push(row);
                }
            }
            Ok(Some(Chunk::Rows(locked)))
        }))
    }

    fn describe(&self) -> String {
        "LockRows".into()
    }

    fn is_cheap(&self) -> bool {
        true
    }
}
