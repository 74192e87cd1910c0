//! The result of a join. It keeps no rows: the old ones are computed from the tables as they were.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::live::{Difference, LiveQuery, LiveRows};
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{Budget, ReadSnapshot};

use super::flow::RunningFlow;
use super::relation::{Affected, Relation};
use super::selection::{Hit, Hits};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::memory::{Purpose, Reservation};

/// The rows of a document, by the primary keys of their partners and the number of earlier rows with the same.
type Rows = BTreeMap<(Vec<Datum>, usize), Datum>;

pub(super) struct LiveJoin {
    relation: Relation,
    /// Whether the result is a single row, or null.
    is_single: bool,
}

impl LiveJoin {
    pub(super) fn new(relation: Relation, is_single: bool) -> Self {
        Self { relation, is_single }
    }

    fn refresh(&mut self, snapshot: &ReadSnapshot) -> std::result::Result<(), ReqlError> {
        let env = self.relation.loading_env();
        self.relation.refresh(&env, snapshot).map_err(|error| self.relation.to_reql(error))
    }

    fn open(&self, snapshot: &ReadSnapshot) -> Result<JoinedRows> {
        let env = &self.relation.env;
        let at = self.relation.at(env, snapshot)?;
        let branches = self.relation.branches.iter();
        let branches =
            branches.map(|branch| Ok((branch.selection.hits(env, snapshot)?, branch.flow.start(&at))));
        Ok(JoinedRows {
            env: Arc::clone(env),
            branches: branches.collect::<Result<_>>()?,
            hits: VecDeque::new(),
            has_more_hits: true,
            needs_row: self.is_single,
        })
    }
}

impl LiveQuery for LiveJoin {
    fn start(&mut self, snapshot: &ReadSnapshot) -> std::result::Result<(), ReqlError> {
        self.refresh(snapshot)
    }

    fn step(
        &mut self,
        snapshot: &ReadSnapshot,
        changes: &[Vec<Difference>],
    ) -> std::result::Result<Vec<Difference>, ReqlError> {
        let (mut differences, mut memory) = (Vec::new(), Reservation::new(Purpose::Changes));
        let stepped = self.relation.step(snapshot, changes, &mut |affected| {
            let (start, env) = (differences.len(), Arc::clone(&affected.after.env));
            compare(affected, &mut differences)?;
            let rows = differences[start..].iter().flat_map(|row| row.old.iter().chain(&row.new));
            memory.grow(&env.memory, rows.map(row_bytes).sum())
        });
        stepped.map(|()| differences).map_err(|error| self.relation.to_reql(error))
    }

    fn restart(
        &mut self,
        snapshot: &ReadSnapshot,
    ) -> std::result::Result<Option<Vec<Difference>>, ReqlError> {
        self.refresh(snapshot).map(|()| None)
    }

    fn needs_every_change(&self) -> bool {
        true
    }

    fn rows(&self, snapshot: &ReadSnapshot) -> std::result::Result<Box<dyn LiveRows>, ReqlError> {
        Ok(Box::new(self.open(snapshot).map_err(|error| self.relation.to_reql(error))?))
    }
}

fn row_bytes(row: &Datum) -> usize {
    size_of::<Difference>() + row.unguarded_bytes()
}

/// Appends how the rows of a document have changed.
fn compare(affected: Affected<'_>, out: &mut Vec<Difference>) -> Result<()> {
    let mut old = match rows(affected.before, affected.old) {
        // No reader has received rows for which the query fails.
        Err(error) if is_about_values(&error) => Rows::new(),
        old => old?,
    };
    let mut new = rows(affected.after, affected.new)?;
    if let (1, 1) = (old.len(), new.len()) {
        // Also if the partner is another one.
        let (old, new) = (old.into_values().next(), new.into_values().next());
        out.extend((old != new).then_some(Difference { old, new }));
        return Ok(());
    }
    while let Some((identity, row)) = old.pop_first() {
        let (old, new) = (Some(row), new.remove(&identity));
        out.extend((old != new).then_some(Difference { old, new }));
    }
    out.extend(new.into_values().map(|row| Difference { old: None, new: Some(row) }));
    Ok(())
}

fn is_about_values(error: &EvalError) -> bool {
    matches!(error.kind(), ErrorKind::QueryLogic | ErrorKind::NonExistence | ErrorKind::User)
}

/// The rows of a document. As in other feeds, null is not a row.
fn rows(flow: &mut RunningFlow, hits: &[Hit]) -> Result<Rows> {
    let (env, mut memory) = (Arc::clone(&flow.env), Reservation::new(Purpose::Join));
    let mut rows = Rows::new();
    for hit in hits {
        flow.run(hit, &mut |row, partners| {
            if !row.is_null() {
                memory.grow(&env.memory, row_bytes(&row))?;
                let last = rows.range((partners.to_vec(), 0)..(partners.to_vec(), usize::MAX)).next_back();
                let copy = last.map_or(0, |((_, copy), _)| copy + 1);
                rows.insert((partners.to_vec(), copy), row);
            }
            Ok(())
        })?;
    }
    Ok(rows)
}

/// The rows of a join at a snapshot.
struct JoinedRows {
    env: Arc<Environment>,
    branches: VecDeque<(Hits, RunningFlow)>,
    /// Hits of the first branch that have been read but not joined.
    hits: VecDeque<Hit>,
    has_more_hits: bool,
    /// Whether null stands for a missing row.
    needs_row: bool,
}

impl JoinedRows {
    fn fill(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let Some((hits, flow)) = self.branches.front_mut() else {
            out.extend(std::mem::take(&mut self.needs_row).then_some(Datum::Null));
            return Ok(false);
        };
        self.env.check_cancelled()?;
        if self.hits.is_empty() {
            let mut batch = Vec::new();
            self.has_more_hits = hits.next_batch(&self.env, *budget, &mut batch)?;
            self.hits = batch.into();
        }
        let (start, mut bytes) = (out.len(), 0);
        while let Some(hit) = self.hits.pop_front() {
            for row in rows(flow, &[hit])?.into_values() {
                bytes += row.packed_bytes();
                self.needs_row = false;
                out.push(row);
            }
            if out.len() - start >= budget.rows_max || bytes >= budget.bytes_max {
                break;
            }
        }
        if self.hits.is_empty() && !self.has_more_hits {
            self.branches.pop_front();
        }
        Ok(true)
    }
}

impl LiveRows for JoinedRows {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> std::result::Result<bool, ReqlError> {
        self.fill(budget, out).map_err(|error| error.into_reql(&self.env.ast))
    }
}
