//! Tries to find the first rows of an order by reading an index, and sorts all rows if that takes too long.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use photondb_sql_plan::{Plan, SortKey};
use photondb_sql_value::Result;

use super::sort::SortInput;
use crate::compiler::{Compiler, Demand};
use crate::node::{Hints, Node, Operator};
use crate::optimizer::{Lookups, OrderedPlan};
use crate::reader::{Cursor, Sink};
use crate::scope::Scope;
use crate::stream::Source;

/// So many rows are assumed to be read if the limit is unknown, as under `SKIP LOCKED`.
const ASSUMED_ROWS: usize = 8;
/// A trial has succeeded when it has found so many rows.
const PROVING_ROWS_MAX: usize = 64;
/// A hash join handles about this many rows in the time of one lookup.
const JOINED_ROWS_PER_LOOKUP: u64 = 8;
/// So many lookups take no longer than starting a hash join and a sort.
const FREE_LOOKUPS: u64 = 128;
/// How many rows may be looked up for each wanted one.
const LOOKUPS_PER_ROW: u64 = 16;

/// Its inputs return the same rows in the same order: the first from an index, the second from a sort.
struct FirstRows {
    lookups: Lookups,
}

/// One run of the first input.
pub(crate) struct Trial {
    pub wanted_rows: usize,
    lookups: Lookups,
    has_failed: AtomicBool,
    has_succeeded: AtomicBool,
}

/// Ends early, unless its trial succeeds before.
struct TrialCursor {
    cursor: Box<dyn Cursor>,
    trial: Arc<Trial>,
    remaining_rows: u64,
}

impl Compiler<'_> {
    /// A sort with a trial, if the plan has an ordered form that may or may not be better.
    pub(super) fn first_rows(
        &mut self,
        input: &Plan,
        keys: &[SortKey],
        demand: &Demand,
    ) -> Result<Option<Arc<Node>>> {
        let Some(OrderedPlan { plan, path, key_count, lookups }) = self.optimizer.ordered_plan(input, keys)
        else {
            return Ok(None);
        };
        // Each level of lateral subqueries would double the plan.
        if self.is_in_trial && lookups != Lookups::None {
            return Ok(None);
        }
        let was_in_trial = std::mem::replace(&mut self.is_in_trial, true);
        let ordered = if key_count < keys.len() {
            self.sort_from(&plan, keys, demand, Some(path), SortInput::Presorted(key_count))?
        } else {
            self.node(&plan, Demand { path: Some(path), ..demand.clone() })?
        };
        self.is_in_trial = was_in_trial;
        let sorted = self.sort_from(input, keys, demand, None, SortInput::Unordered)?;
        let columns: Vec<_> = sorted.columns.iter().copied().filter(|column| demand.needs(column)).collect();
        let inputs = vec![self.select(ordered, &columns)?, self.select(sorted, &columns)?];
        Ok(Some(self.finish(FirstRows { lookups }, columns, inputs)))
    }
}

impl Operator for FirstRows {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let row_limit = hints.row_limit;
        let trial = Arc::new(Trial {
            wanted_rows: row_limit.unwrap_or(ASSUMED_ROWS),
            lookups: self.lookups,
            has_failed: AtomicBool::new(false),
            has_succeeded: AtomicBool::new(false),
        });
        let mut ordered = node.inputs[0]
            .open(scope, Hints { row_limit, trial: Some(Arc::clone(&trial)), ..Hints::default() })?;
        ordered.peek(trial.wanted_rows.min(PROVING_ROWS_MAX))?;
        if !trial.has_failed.load(Relaxed) {
            trial.has_succeeded.store(true, Relaxed);
            return Ok(ordered.into_source());
        }
        Ok(node.inputs[1].open(scope, hints)?.into_source())
    }

    fn may_be_cheap(&self, inputs: &[Arc<Node>]) -> bool {
        inputs[0].may_be_cheap()
    }

    fn describe(&self) -> String {
        "First Rows".into()
    }
}

impl Trial {
    /// For how many rows of a scan the partners may be looked up. `None` if a hash join is better.
    pub fn lookups_max(&self, scanned_rows: u64) -> Option<u64> {
        let wanted = self.wanted_rows as u64;
        let affordable = FREE_LOOKUPS + scanned_rows / JOINED_ROWS_PER_LOOKUP;
        match self.lookups {
            Lookups::None => Some(u64::MAX),
            _ if wanted.min(scanned_rows) > affordable => None,
            Lookups::Plain => Some(affordable),
            Lookups::Filtered => {
                Some(affordable.min(FREE_LOOKUPS.saturating_add(wanted.saturating_mul(LOOKUPS_PER_ROW))))
            }
        }
    }

    pub fn fail(&self) {
        self.has_failed.store(true, Relaxed);
    }

    /// Lets the trial fail when a cursor has returned too many rows.
    pub fn limit(self: &Arc<Self>, cursor: Box<dyn Cursor>, rows_max: u64) -> Box<dyn Cursor> {
        Box::new(TrialCursor { cursor, trial: Arc::clone(self), remaining_rows: rows_max })
    }
}

impl Cursor for TrialCursor {
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize> {
        if self.remaining_rows == 0 && !self.trial.has_succeeded.load(Relaxed) {
            self.trial.fail();
            return Ok(0);
        }
        let count = self.cursor.read(wanted, sink)?;
        self.remaining_rows = self.remaining_rows.saturating_sub(count as u64);
        Ok(count)
    }
}
