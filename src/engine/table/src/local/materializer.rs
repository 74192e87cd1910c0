//! The worker for tables whose rows are derived from other tables: views and rollups.
//!
//! Both have hidden indexes, in which writes leave notes ([`Touched`](super::rollup::Touched)). One thread on the leader
//! turns the notes into rows.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::platform::Instant;
use photondb_base::{IndexId, Scheduler, TableId, inline_budget};
use photondb_storage::{Engine, StorageError};

use super::build::Builder;
use super::rollup::{Backlog, Roller};
use super::served::Served;
use super::table::{OpenIndex, OpenTable};
use super::view::{OpenView, Update};
use super::watch::{Watch, Watcher};
use crate::error::TableError;
use crate::function::Evaluator;
use crate::limits::{ROLLUP_PAUSE_MS, VIEW_PAUSE_MS};

/// After this time, other views and rollups have their turn.
pub(super) const TURN: Duration = Duration::from_secs(1);

/// Rollups rest this many times as long as they have worked, because a window with many documents takes long to
/// summarize.
const REST_FACTOR: u32 = 4;

/// How often a query that waits for a view checks whether it was cancelled.
const POLL: Duration = Duration::from_millis(20);

/// Keeps all views and the targets of all rollups up to date.
pub(crate) struct Materializer {
    pub(super) engine: Arc<dyn Engine>,
    evaluator: Arc<dyn Evaluator>,
    tables: Arc<Served>,
    pub(super) builder: Arc<Builder>,
    pub(super) roller: Roller,
    /// When rollups have their next turn.
    rollups_due: Mutex<Instant>,
    watch: Watch,
}

impl Watcher for Materializer {
    fn watch(&self) -> &Watch {
        &self.watch
    }

    fn concerns(&self, table: &OpenTable) -> bool {
        table.state().indexes.iter().any(|index| index.is_materialized())
    }

    fn work(&self, tables: Vec<Arc<OpenTable>>) -> Duration {
        let mut pause = Duration::from_millis(VIEW_PAUSE_MS);
        for table in &tables {
            if let Some((index, view)) = table.state().view() {
                let result = self.update_view(table, index, view);
                if matches!(result, Ok(false)) {
                    pause = Duration::ZERO;
                }
                report(table, index, result.err().filter(|_| !self.watch.is_stopped()));
            }
        }
        let start = Instant::now();
        if start >= *self.rollups_due.lock() {
            tables.iter().for_each(|table| self.update_rollups(table));
            let rest = Duration::from_millis(ROLLUP_PAUSE_MS).max(REST_FACTOR * start.elapsed());
            *self.rollups_due.lock() = Instant::now() + rest;
        }
        pause
    }
}

impl Materializer {
    pub(crate) fn new(
        engine: Arc<dyn Engine>,
        evaluator: Arc<dyn Evaluator>,
        tables: Arc<Served>,
        builder: Arc<Builder>,
    ) -> Arc<Self> {
        let (roller, rollups_due) = (Roller::default(), Mutex::new(Instant::now()));
        Arc::new(Self { engine, evaluator, tables, builder, roller, rollups_due, watch: Watch::new("views") })
    }

    /// Opens a table, if it is not open yet.
    pub(super) fn table(&self, id: TableId) -> Result<Arc<OpenTable>, TableError> {
        let (table, outdated) = self.tables.table(id, &self.evaluator, Some(self.builder.as_ref()))?;
        outdated.into_iter().for_each(|index| self.builder.build(table.clone(), index));
        Ok(table)
    }

    /// If a table is a view or the target of a rollup, makes it include all earlier writes, also those that reach it through
    /// other such tables.
    pub(crate) fn sync(&self, table: &Arc<OpenTable>) -> Result<(), TableError> {
        let mut chain = Vec::new();
        let mut target = table.clone();
        // Earlier versions have allowed cycles of rollups.
        let mut visited = BTreeSet::new();
        while visited.insert(target.id) {
            let view_source = target.state().view().map(|(_, view)| (view.layout.inputs[0].table, None));
            let rollup_source =
                || self.roller.source(target.id).map(|(source, rollup)| (source, Some(rollup)));
            let Some((source, rollup)) = view_source.or_else(rollup_source) else { break };
            inline_budget::before_waiting().map_err(StorageError::from)?;
            let source = self.table(source)?;
            chain.push((std::mem::replace(&mut target, source.clone()), source, rollup));
        }
        chain.iter().rev().try_for_each(|(target, source, rollup)| match rollup {
            None => self.sync_view(target),
            Some(rollup) => self.sync_rollup(source, *rollup),
        })
    }

    fn sync_view(&self, table: &Arc<OpenTable>) -> Result<(), TableError> {
        // The query may be replaced meanwhile.
        while let Some((index, view)) = table.state().view() {
            match self.update_view(table, index, view) {
                Ok(true) => break,
                Ok(false) => {}
                Err(TableError::IndexNotReady(_)) => Scheduler::current().wait(POLL),
                Err(_) if index.check_present().is_err() => Scheduler::current().wait(POLL),
                Err(error) => return Err(error),
            }
            self.check_wanted(table)?;
        }
        Ok(())
    }

    /// Does not wait for a rollup that is stopped, because users can write to its target, and must be able to sync that.
    fn sync_rollup(&self, source: &OpenTable, rollup: IndexId) -> Result<(), TableError> {
        let state = source.state();
        let Ok(index) = state.index(rollup) else { return Ok(()) };
        let mut backlog = Backlog::new(self.engine.snapshot().as_ref(), index)?;
        while index.check_present().is_ok()
            && index.error().is_none()
            && !backlog.is_done(&self.engine.snapshot(), index)?
        {
            self.check_wanted(source)?;
            if !index.ready.load(Ordering::Acquire) {
                Scheduler::current().wait(POLL);
            } else if let Some(_alone) = self.watch.try_exclude(POLL) {
                match self.roll_up(source, index) {
                    Ok(_) | Err(TableError::NoIndex(_)) => {}
                    Err(TableError::IndexBroken { .. }) => break,
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Fails if a table was dropped, the server stops, or the query that waits was cancelled.
    pub(super) fn check_wanted(&self, table: &OpenTable) -> Result<(), TableError> {
        table.check_open()?;
        if self.watch.is_stopped() {
            return Err(TableError::NoTable(table.id));
        }
        TableError::check_cancelled()
    }

    /// Makes a view include all earlier writes. Returns `false` if that has to be continued.
    fn update_view(
        &self,
        table: &Arc<OpenTable>,
        index: &OpenIndex,
        view: &OpenView,
    ) -> Result<bool, TableError> {
        self.builder.record_stale(table)?;
        let Some(mut idle_at) = view.updating.try_lock_for(POLL) else { return Ok(false) };
        let engine = self.engine.as_ref();
        let position = Some(engine.applied());
        if *idle_at == position {
            return Ok(true);
        }
        let program = view.program(self.evaluator.as_ref());
        let program = program.map_err(|source| TableError::IndexBroken { index: index.id, source })?;
        let inputs = view.layout.inputs.iter().map(|input| self.table(input.table));
        let inputs = &inputs.collect::<Result<Vec<_>, _>>()?;
        let primary_key = &table.state().layout.primary_key.clone();
        let update = Update { engine, worker: self, table, primary_key, index, view, program, inputs };
        let is_complete = match update.run(Instant::now() + TURN) {
            // An input has moved, or one of its groups has a new leader. The next turn takes another snapshot.
            Err(TableError::Moved | TableError::Conflict) => return Err(TableError::IndexNotReady(index.id)),
            result => result?,
        };
        *idle_at = position.filter(|_| is_complete);
        self.builder.keep_up_table(table);
        Ok(is_complete)
    }

    fn update_rollups(&self, table: &OpenTable) {
        if !table.has_changed_windows.swap(false, Ordering::AcqRel) {
            return;
        }
        for index in table.state().indexes.iter().filter(|index| index.rollup.is_some()) {
            let result = self.roll_up(table, index);
            if !matches!(result, Ok(true)) {
                table.has_changed_windows.store(true, Ordering::Release);
            }
            report(table, index, result.err());
        }
    }
}

/// Keeps the error of a turn for `current_issues`, and logs it if it is new.
fn report(table: &OpenTable, index: &OpenIndex, error: Option<TableError>) {
    // A table or rule that was dropped meanwhile is no problem.
    if table.check_open().is_err() || index.check_present().is_err() {
        return;
    }
    let problem = error.and_then(|error| match error {
        TableError::IndexNotReady(_) => None,
        TableError::IndexBroken { source, .. } => Some(source.message),
        error => Some(error.to_string()),
    });
    let before = std::mem::replace(&mut *index.problem.lock(), problem.clone());
    if let Some(error) = problem.filter(|problem| before.as_ref() != Some(problem)) {
        let name = index.name.read().clone();
        match index.view {
            Some(_) => tracing::warn!(table = %table.id, error, "a view could not be updated"),
            None => tracing::warn!(table = %table.id, %name, error, "a rollup could not be updated"),
        }
    }
}
