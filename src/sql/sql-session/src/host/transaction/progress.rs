//! What a transaction has done, its savepoints, and its moves to newer states.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{BranchSavepoint, CatalogBranch, CatalogError, State, Table};
use photondb_exec::{History, Marker, StatementCaller, StatementTransaction};
use photondb_sql_schema::{catalog_error, refused_row, table_error, table_oid};
use photondb_sql_value::{Error, Result};
use photondb_table::{Deferrals, RebaseError, RefusedRow};
use tokio::runtime::Handle as Runtime;

use super::load::Load;
use crate::errors::{conflict, from_reql, require_worker};
use crate::host::execution::Runner;
use crate::host::locks::LockSet;
use crate::host::registration::ChannelAction;
use crate::host::replay::{Recorder, Step};
use crate::request::Request;

pub(super) struct Progress {
    pub(super) attempt: StatementTransaction,
    pub(super) recorder: Recorder,
    /// Whether it is replayed instead of rebased.
    pub(super) replays: bool,
    pub(super) branch: Option<CatalogBranch>,
    pub(super) overlay: Option<Arc<Overlay>>,
    /// Whether the attempt has exactly its writes, and fits its definitions. If not, it is moved before its next use.
    pub(super) is_intact: bool,
    /// The catalog before the attempt began.
    pub(super) catalog: Arc<State>,
    /// Whether it has written to a table with inferred columns.
    pub(super) samples_own: bool,
    pub(super) statements: usize,
    /// The written tables as they were then, with those who wrote them.
    pub(super) writers: Vec<(Arc<Table>, StatementCaller)>,
    /// What it does to channels, each with the size of all so far.
    pub(super) actions: Vec<(ChannelAction, usize)>,
    pub(super) load: Load,
    locks: Arc<LockSet>,
    savepoints: Vec<Savepoint>,
}

/// What a transaction has set for its later statements. Savepoints and recorded statements keep theirs.
#[derive(Clone, Default)]
pub(in crate::host) struct Overlay {
    /// The live views that it has created, or refreshed after writes. Their stored rows lag behind until the commit.
    pub(in crate::host) refreshed: BTreeSet<TableId>,
    pub(super) deferrals: Arc<Deferrals>,
}

/// The parts of a savepoint that the history does not know.
struct Savepoint {
    overlay: Option<Arc<Overlay>>,
    branch: BranchSavepoint,
    locks: usize,
    actions: usize,
}

/// The definitions and settings of a transaction, for one request.
pub(super) struct View {
    caller: Option<StatementCaller>,
    overlay: Option<Arc<Overlay>>,
}

impl View {
    pub(super) fn runner<'a>(&'a self, runner: Runner<'a>) -> Runner<'a> {
        Runner {
            caller: self.caller.as_ref().unwrap_or(runner.caller),
            overlay: self.overlay.as_ref(),
            ..runner
        }
    }
}

impl Runner<'_> {
    /// Lets an attempt defer the foreign keys that the current statement defers.
    pub(in crate::host) fn set_deferrals(self, attempt: &StatementTransaction) {
        let mut deferrals = self.overlay.map(|overlay| Arc::clone(&overlay.deferrals)).unwrap_or_default();
        let settings = &self.facts.settings;
        if settings.defers_foreign_keys() {
            let deferrals = Arc::make_mut(&mut deferrals);
            deferrals.is_forced = true;
            deferrals.skips_all_actions = settings.is_replica_role();
            if !deferrals.skips_all_actions {
                let state = self.state();
                let disabled =
                    state.tables().filter(|table| settings.disabled_triggers().contains(&table_oid(table)));
                deferrals.skips_actions_of = disabled.map(|table| table.id).collect();
            }
        }
        attempt.fork().set_deferrals(deferrals);
    }
}

impl Progress {
    pub(super) fn new(
        attempt: StatementTransaction,
        history: History<Step>,
        catalog: Arc<State>,
        locks: Arc<LockSet>,
        replays: bool,
    ) -> Self {
        Self {
            attempt,
            recorder: Recorder::new(history),
            replays,
            branch: None,
            overlay: None,
            is_intact: true,
            catalog,
            samples_own: false,
            statements: 0,
            writers: Vec::new(),
            actions: Vec::new(),
            load: Load::Idle,
            locks,
            savepoints: Vec::new(),
        }
    }

    pub(super) fn view(&self, runner: Runner<'_>) -> View {
        View {
            caller: self.branch.as_ref().map(|branch| runner.caller.on_branch(branch)),
            overlay: self.overlay.clone(),
        }
    }

    pub(super) fn overlay_mut(&mut self) -> &mut Overlay {
        Arc::make_mut(self.overlay.get_or_insert_default())
    }

    /// Applies the markers of a request, and repairs the attempt.
    pub(super) fn prepare(&mut self, runner: Runner<'_>, request: &Request) -> Result<()> {
        if request.work.copied_rows().is_none() {
            let is_undone = matches!(self.new_markers(request).first(), Some(Marker::RollBackTo(_)));
            self.end_load(runner, is_undone)?;
        }
        if self.replays && !self.is_intact {
            self.advance(runner)?;
        }
        self.new_markers(request).iter().try_for_each(|marker| self.mark(*marker))?;
        self.load.check_not_failed()?;
        Runner { overlay: self.overlay.as_ref(), ..runner }.set_deferrals(&self.attempt);
        if !self.replays && (!self.is_intact || self.has_old_definitions(runner)) {
            self.advance(runner)?;
        }
        Ok(())
    }

    /// The markers of a request that have not been applied.
    fn new_markers<'a>(&self, request: &'a Request) -> &'a [Marker] {
        let Some(part) = &request.transaction else { return &[] };
        let known = self.recorder.history.marker_count().saturating_sub(part.markers_before);
        part.markers.get(known..).unwrap_or_default()
    }

    fn mark(&mut self, marker: Marker) -> Result<()> {
        if matches!(marker, Marker::Save) {
            // A return to this savepoint would keep a part of the load.
            self.load.check_not_failed()?;
        }
        let position = self.attempt.fork().position();
        if let Marker::RollBackTo(number) = marker
            && let Some(savepoint) = self.savepoints.get(number)
        {
            self.roll_back_definitions(savepoint.branch)?;
        }
        self.recorder.history.add_marker(marker, self.attempt.fork()).map_err(from_reql)?;
        match marker {
            Marker::Save => self.savepoints.push(Savepoint {
                overlay: self.overlay.clone(),
                branch: self.branch.as_ref().map(CatalogBranch::savepoint).unwrap_or_default(),
                locks: self.locks.len(),
                actions: self.actions.len(),
            }),
            Marker::Release(number) => self.savepoints.truncate(number),
            Marker::RollBackTo(number) => {
                // No savepoint is set during a `COPY`, so this undoes all of it.
                self.load = Load::Idle;
                self.savepoints.truncate(number + 1);
                let savepoint = &self.savepoints[number];
                self.overlay.clone_from(&savepoint.overlay);
                self.actions.truncate(savepoint.actions);
                self.locks.keep_first(savepoint.locks, None);
                // The fork of the savepoint may be from before a rebase.
                self.is_intact &= self.branch.is_none()
                    && self.attempt.fork().position() == position
                    && !self.attempt.fork().uses_partitions();
            }
        }
        Ok(())
    }

    pub(super) fn roll_back_definitions(&mut self, savepoint: BranchSavepoint) -> Result<()> {
        if let Some(branch) = self.branch.as_ref().filter(|branch| branch.savepoint() != savepoint) {
            require_worker()?;
            self.is_intact = false;
            // What a cancelled statement has begun must be undone nevertheless.
            photondb_base::Cancel::default()
                .scope(|| branch.roll_back_to(savepoint))
                .map_err(catalog_error)?;
        }
        Ok(())
    }

    /// Whether the catalog has changed since the attempt began, by others or by its own definitions.
    pub(super) fn has_old_definitions(&self, runner: Runner<'_>) -> bool {
        let version = match &self.branch {
            Some(branch) if branch.is_behind() => return true,
            Some(branch) => branch.catalog().state().version(),
            None => runner.host.descriptions.catalog.state().version(),
        };
        version != self.catalog.version()
    }

    /// Whether there is a newer state that the next statement should see.
    pub(super) fn is_behind(&self, runner: Runner<'_>) -> bool {
        runner.facts.settings.is_read_committed() && runner.host.descriptions.has_passed(self.attempt.fork())
    }

    /// Moves the transaction to the newest state.
    pub(super) fn advance(&mut self, runner: Runner<'_>) -> Result<()> {
        self.try_advance(runner)?.map_or(Ok(()), |(table, row)| Err(self.refusal(runner, table, &row)))
    }

    /// The same, but returns a row that does not fit there instead of its error.
    pub(super) fn try_advance(&mut self, runner: Runner<'_>) -> Result<Option<(TableId, RefusedRow)>> {
        self.is_intact = false;
        self.catalog = match &self.branch {
            Some(branch) => {
                require_worker()?;
                if branch.is_behind() {
                    branch.refresh().map_err(branch_error)?;
                }
                branch.catalog().state()
            }
            None => runner.host.descriptions.catalog.state(),
        };
        if self.replays {
            self.attempt.restart();
            self.attempt
                .repeat(runner.caller, false, |attempt, _| self.recorder.replay(runner, attempt))
                .map_err(from_reql)??;
        } else {
            let keeps_reads = !runner.facts.settings.is_read_committed();
            match runner.caller.cancel().scope(|| self.attempt.rebase(self.branch.as_ref(), keeps_reads)) {
                Ok(()) => {}
                Err(RebaseError::Refused(table, row)) => return Ok(Some((table, *row))),
                Err(error) => return Err(self.rebase_error(runner, error)),
            }
        }
        self.is_intact = true;
        Ok(None)
    }

    pub(super) fn rebase_error(&self, runner: Runner<'_>, error: RebaseError) -> Error {
        match error {
            RebaseError::Changed => conflict(),
            RebaseError::Refused(table, row) => self.refusal(runner, table, &row),
            RebaseError::Table(error) => table_error(error),
        }
    }

    pub(super) fn refusal(&self, runner: Runner<'_>, table: TableId, row: &RefusedRow) -> Error {
        let environment = Arc::clone(&runner.new_resources().environment);
        refused_row(
            &self.catalog,
            table,
            environment.as_ref(),
            row,
            runner.caller.restricted_limits().is_some(),
        )
    }
}

/// The error for definitions that no longer fit the stored catalog.
pub(super) fn branch_error(error: CatalogError) -> Error {
    match error {
        CatalogError::Overtaken => {
            conflict().with_detail("Another client has changed an object that this transaction defines.")
        }
        other => catalog_error(other),
    }
}

impl Drop for Progress {
    /// Removes what its definitions have prepared, in the background. It keeps its locks until that is done.
    fn drop(&mut self) {
        let Some(branch) = self.branch.take() else { return };
        let locks = Arc::clone(&self.locks);
        // Otherwise, the next statement of this session could write rows that still have the fields which are being removed.
        let table_locks = branch.has_added_fields().then(|| locks.detached_table_locks());
        let abandon = move || {
            branch.abandon();
            drop((locks, table_locks));
        };
        match Runtime::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(abandon)),
            Err(_) => abandon(),
        }
    }
}
