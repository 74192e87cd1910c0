//! A transaction of several statements, on a fork of the tables.
//!
//! At `READ COMMITTED`, each statement sees the earlier commits of others. A query of tables that the transaction has not
//! written runs on the newest state. Any other statement runs on the fork. If it has read something there that has changed,
//! the transaction is replayed on the newest state, and the statement runs again.

mod enclosing;

use std::hash::RandomState;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{Cancel, LogPosition};
use photondb_catalog::{State, Table};
use photondb_exec::{
    Digest, SharedDigest, StatementCaller, StatementTables, StatementTransaction, TransactionEntry,
};
use photondb_reql::ReqlError;
use photondb_server::Context;
use photondb_server::access::ConnectionCount;
use photondb_server::handles::Resource;
use photondb_sql_tables::access_error;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{Acknowledgement, Durability};

pub(super) use self::enclosing::Enclosing;
use super::descriptions::Descriptions;
use super::execution::{REPLANS_MAX, Runner, is_about_rows};
use super::pending::PendingDefinitions;
use super::plans::Plan;
use super::replay::{Conditions, Recorder, SHORT_STEPS_MAX, error_digest};
use super::sequences::SequenceLog;
use super::turns::HeldTurns;
use super::{Host, Served};
use crate::errors::{
    check_inline_budget, conflict, from_handle, from_reql, outside_transactions, require_worker,
    transaction_ended, transaction_lost,
};
use crate::request::{Execution, Output, Request, Response, TransactionPart, Work};

/// Transactions with more changes are committed on a worker.
const INLINE_CHANGES_MAX: usize = 32;

/// A transaction that a host keeps. Dropping it rolls it back.
pub(super) struct OpenTransaction {
    entry: TransactionEntry,
    pub(super) turns: HeldTurns,
    progress: Mutex<Progress>,
    /// Its place among the cursors of a restricted user, so that one account cannot take all transactions of its role.
    _count: Option<ConnectionCount>,
}

struct Progress {
    attempt: StatementTransaction,
    recorder: Recorder,
    pending: PendingDefinitions,
    /// Whether the attempt has exactly the writes of the history. If not, it is restarted before its next use.
    is_intact: bool,
    /// The catalog and the position of the log before the attempt began.
    catalog: Arc<State>,
    position: LogPosition,
    /// Whether it has written to a table with inferred columns.
    samples_own: bool,
}

/// What is known about one run of a statement, even if that fails.
#[derive(Default)]
struct Findings {
    plan: Option<Arc<Plan>>,
    digest: SharedDigest,
    /// Whether the statement has given up, because it needs a newer state.
    wants_restart: bool,
    /// Whether it has read the newest state instead of the fork.
    is_beside_fork: bool,
}

/// A transaction in the table of handles.
#[derive(Clone)]
struct SharedTransaction(Arc<OpenTransaction>);

impl Resource for SharedTransaction {
    fn lifetime(&self) -> Option<Duration> {
        None
    }

    fn check(&self) -> Result<(), ReqlError> {
        self.0.entry.check()
    }
}

impl Host {
    /// Finds the transaction of a request, or begins it.
    pub(super) fn transaction(
        &self,
        context: &Context,
        caller: &StatementCaller,
        part: &TransactionPart,
    ) -> Result<Arc<OpenTransaction>> {
        let convert = |error| from_handle(error, transaction_lost);
        if !part.begins {
            return Ok(self
                .handles
                .get::<SharedTransaction>(part.id, caller.principal())
                .map_err(convert)?
                .0);
        }
        let transaction = Arc::new(OpenTransaction::begin(context, &self.descriptions, caller)?);
        let shared = Box::new(SharedTransaction(Arc::clone(&transaction)));
        self.handles.insert(part.id, caller.principal(), shared).map_err(convert)?;
        Ok(transaction)
    }
}

impl OpenTransaction {
    fn begin(context: &Context, descriptions: &Descriptions, caller: &StatementCaller) -> Result<Self> {
        let enter = |limits| context.access.enter_cursor(caller.principal(), &limits, false);
        let count = caller.restricted_limits().map(enter).transpose().map_err(from_reql)?;
        let catalog = descriptions.catalog.state();
        let position = descriptions.position();
        let (attempt, entry) = caller.begin_open().map_err(from_reql)?;
        let recorder = Recorder::new(entry.new_history());
        let pending = PendingDefinitions::new(Arc::clone(&descriptions.catalog));
        let progress =
            Progress { attempt, recorder, pending, is_intact: true, catalog, position, samples_own: false };
        Ok(Self { entry, turns: HeldTurns::default(), progress: Mutex::new(progress), _count: count })
    }

    /// Fails if a time limit or an administrator has ended it.
    fn check(&self) -> Result<()> {
        self.entry.check().map_err(transaction_ended)
    }

    /// Does some work that counts as activity, and is stopped when the transaction is rolled back.
    pub(super) fn while_active<T>(&self, cancel: &Cancel, work: impl FnOnce() -> Result<T>) -> Result<T> {
        self.entry.begin_statement(cancel);
        let result = self.check().and_then(|()| work());
        if let Some(progress) = self.progress.try_lock() {
            self.entry.end_statement(progress.recorder.history.step_count(), progress.attempt.changes());
        }
        match result {
            Err(error) if error.state() == SqlState::QUERY_CANCELED => self.check().and(Err(error)),
            result => result,
        }
    }

    pub(super) fn serve(
        self: &Arc<Self>,
        runner: Runner<'_>,
        request: &Request,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Served> {
        let busy = || Error::new(SqlState::OBJECT_IN_USE, "the transaction is running another statement");
        let work = || {
            let mut progress = self.progress.try_lock().ok_or_else(busy)?;
            if matches!(request.work, Work::Define(_) | Work::Administer(_) | Work::UpdateUsers(..)) {
                require_worker()?;
                progress.prepare(runner, request)?;
                let overlay = progress.pending.overlay.clone();
                let runner = Runner { overlay: overlay.as_ref(), ..runner };
                drop(progress);
                return Enclosing::serve(self, runner, &request.work, acknowledgement);
            }
            let version = progress.catalog.version();
            match progress.serve(runner, request, acknowledgement) {
                // A table was replaced during a replay. The next one finds its successor.
                Err(error)
                    if !progress.is_intact
                        && error.state() == SqlState::UNDEFINED_TABLE
                        && runner.may_follow_definition(&error, version) =>
                {
                    progress.serve(runner, request, acknowledgement)
                }
                served => served,
            }
        };
        let (response, mut rest) = self.while_active(runner.caller.cancel(), work)?;
        rest.iter_mut().for_each(|stream| stream.transaction = Arc::downgrade(self));
        Ok((response, rest))
    }
}

impl Progress {
    /// Repairs the attempt, and applies the markers of a request.
    fn prepare(&mut self, runner: Runner<'_>, request: &Request) -> Result<()> {
        if !self.is_intact {
            self.restart(runner)?;
        }
        if let Some(part) = &request.transaction {
            let history = &mut self.recorder.history;
            for marker in part.markers.iter().skip(history.marker_count().saturating_sub(part.markers_before))
            {
                history.add_marker(*marker, self.attempt.fork()).map_err(from_reql)?;
                self.pending.mark(*marker);
            }
        }
        Ok(())
    }

    fn serve(
        &mut self,
        runner: Runner<'_>,
        request: &Request,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Served> {
        self.prepare(runner, request)?;
        let overlay = self.pending.overlay.clone();
        let runner = Runner { overlay: overlay.as_ref(), ..runner };
        match &request.work {
            Work::Describe(statement, declared) if self.samples_own => runner.acting(|runner| {
                self.attempt
                    .run(runner.caller, None, |handle| runner.describe(statement, declared, Some(&handle)))
                    .map_err(from_reql)?
            }),
            Work::Describe(statement, declared) => {
                runner.acting(|runner| runner.describe(statement, declared, None))
            }
            Work::Execute(execution) => self.execute(runner, execution),
            Work::Commit => {
                *acknowledgement = self.commit(runner)?;
                wait_for_views(runner);
                Ok((Response::default(), None))
            }
            Work::Connect
            | Work::CreateTemporarySchema(_)
            | Work::DropCommittedTables
            | Work::Define(_)
            | Work::Administer(_)
            | Work::CheckAccess(_)
            | Work::UpdateUsers(..) => Err(outside_transactions()),
        }
    }

    /// Moves the transaction to the newest state.
    fn restart(&mut self, runner: Runner<'_>) -> Result<()> {
        self.is_intact = false;
        self.catalog = Runner { overlay: self.pending.overlay.as_ref(), ..runner }.state();
        self.position = runner.host.descriptions.position();
        self.attempt.restart();
        self.attempt
            .repeat(runner.caller, false, |attempt, _| self.recorder.replay(runner, attempt))
            .map_err(from_reql)??;
        self.is_intact = true;
        Ok(())
    }

    /// Whether there is a newer state that the next statement should see.
    fn is_behind(&self, runner: Runner<'_>) -> bool {
        runner.facts.settings.is_read_committed() && self.position != runner.host.descriptions.position()
    }

    fn execute(&mut self, runner: Runner<'_>, execution: &Execution) -> Result<Served> {
        self.recorder.reserve(&runner.facts.settings, execution)?;
        let conditions = Conditions {
            chance: runner.caller.chance(),
            seed: RandomState::new(),
            sequences: SequenceLog::new(runner.caller, execution.statement.effects()),
            samples_own: self.samples_own,
        };
        let mut is_behind = self.is_behind(runner);
        for _ in 0..REPLANS_MAX {
            let mut findings = Findings::default();
            let version = runner.host.descriptions.catalog.state().version();
            let result = self.run(runner, execution, &conditions, is_behind, &mut findings)?;
            let wants_restart = result
                .as_ref()
                .is_err_and(|error| findings.wants_restart || runner.may_follow_definition(error, version));
            if !wants_restart {
                self.record(runner, execution, conditions, findings, &result);
                return result;
            }
            self.restart(runner)?;
            is_behind = false;
        }
        Err(conflict())
    }

    /// Runs a statement on the fork. The outer error is that of a replay.
    fn run(
        &mut self,
        runner: Runner<'_>,
        execution: &Execution,
        conditions: &Conditions,
        is_behind: bool,
        findings: &mut Findings,
    ) -> Result<Result<Served>> {
        if !is_behind && runner.facts.settings.is_read_committed() {
            self.attempt.fork().mark_reads();
        }
        let statement = StatementRun { catalog: &self.catalog, execution, conditions, is_behind };
        // It stays so after a panic.
        self.is_intact = false;
        let repeated = self.attempt.repeat(runner.caller, false, |attempt, is_repeated| -> Result<_> {
            if is_repeated {
                self.recorder.replay(runner, attempt)?;
            }
            Ok(runner.acting(|runner| {
                attempt
                    .run(runner.caller, Some(&conditions.chance), |handle| {
                        statement.run(runner, attempt, handle, findings)
                    })
                    .map_err(from_reql)?
            }))
        });
        let result = repeated.map_err(from_reql)??;
        self.is_intact = true;
        Ok(result.or_else(|error| check_inline_budget().and(Err(error))))
    }

    /// Adds a statement to the history, if its answer depends on rows.
    fn record(
        &mut self,
        runner: Runner<'_>,
        execution: &Execution,
        conditions: Conditions,
        findings: Findings,
        result: &Result<Served>,
    ) {
        let Some(plan) =
            findings.plan.filter(|plan| !plan.used.is_empty() && execution.inputs.output != Output::Plan)
        else {
            return;
        };
        if let Err(error) = result {
            // A replay leaves it out, and must hand out the same identities.
            let Some(digest) = error_digest(error) else { return self.attempt.rewind_defaults() };
            *findings.digest.lock() = digest;
        }
        self.samples_own |= execution.writes() && plan.has_inferred_columns();
        self.recorder.add_statement(runner, execution, conditions, findings.digest);
        self.recorder.lacks_reads |= findings.is_beside_fork;
    }

    fn commit(&mut self, runner: Runner<'_>) -> Result<Acknowledgement> {
        if self.pending.is_empty() {
            return self.commit_rows(runner);
        }
        require_worker()?;
        let acknowledgement = self.commit_rows(runner)?;
        self.pending.publish()?;
        Ok(acknowledgement.and(Acknowledgement::of(runner.host.descriptions.position(), Durability::Hard)))
    }

    fn commit_rows(&mut self, runner: Runner<'_>) -> Result<Acknowledgement> {
        let changes = self.attempt.changes();
        if changes > INLINE_CHANGES_MAX
            || self.recorder.len() > SHORT_STEPS_MAX
            || self.attempt.fork().identity_restarts() > 0
        {
            require_worker()?;
        }
        // A definition has copied or verified these, so a replay must write the same.
        let frozen_changes = |attempt: &StatementTransaction| {
            attempt.fork().holds_freeze().then(|| attempt.fork().frozen_changes())
        };
        let verified = frozen_changes(&self.attempt);
        // A replay also checks permissions and row rules again.
        if changes > 0
            && (self.recorder.needs_replay()
                || self.catalog.version() != runner.host.descriptions.catalog.state().version())
        {
            self.restart(runner)?;
        }
        for _ in 0..REPLANS_MAX {
            self.is_intact = false;
            let committed = self.attempt.repeat(runner.caller, true, |attempt, is_repeated| {
                if is_repeated {
                    self.recorder.replay(runner, attempt)?;
                }
                if frozen_changes(attempt) != verified {
                    return Err(conflict());
                }
                attempt.commit(runner.caller).map_err(from_reql)
            });
            match committed.map_err(from_reql)? {
                Err(error) if runner.may_follow_definition(&error, self.catalog.version()) => {
                    self.restart(runner)?
                }
                result => return result,
            }
        }
        Err(conflict())
    }
}

/// One run of a statement within a transaction.
struct StatementRun<'a> {
    /// The catalog before the attempt began.
    catalog: &'a State,
    execution: &'a Execution,
    conditions: &'a Conditions,
    is_behind: bool,
}

impl StatementRun<'_> {
    fn run(
        &self,
        runner: Runner<'_>,
        attempt: &StatementTransaction,
        handle: StatementTables,
        findings: &mut Findings,
    ) -> Result<Served> {
        let Self { execution, conditions, .. } = self;
        let resources_for = |handle| {
            runner
                .resources(handle, conditions.seed.clone())
                .with_sequences_of(attempt)
                .with_sequence_log(conditions.sequences.clone())
        };
        let mut resources = resources_for(handle);
        let ready = runner.plan(&resources, execution, conditions.samples_own)?;
        let plan = findings.plan.insert(Arc::clone(&ready.plan));
        findings.wants_restart = !plan.used.iter().all(|used| is_known(self.catalog, &used.stored));
        if findings.wants_restart {
            return Err(conflict());
        }
        findings.is_beside_fork = self.is_behind
            && !execution.writes()
            && plan.used.iter().all(|used| is_untouched(runner, attempt, &used.stored));
        if findings.is_beside_fork {
            resources = resources_for(runner.caller.tables());
        }
        let result = runner.start(resources, &ready, execution).and_then(|mut stream| {
            *findings.digest.lock() = Digest::new(stream.changed_rows);
            if execution.inputs.output != Output::TimedPlan {
                stream.digest = Some(Arc::clone(&findings.digest));
            }
            stream.first_batch()
        });
        findings.wants_restart =
            self.is_behind && !findings.is_beside_fork && self.may_be_stale(attempt, plan, &result)?;
        if findings.wants_restart { Err(conflict()) } else { result }
    }

    /// Whether a result from the fork could differ on the newest state.
    fn may_be_stale(
        &self,
        attempt: &StatementTransaction,
        plan: &Plan,
        result: &Result<Served>,
    ) -> Result<bool> {
        let is_replayable = plan.is_point_write() && !self.execution.statement.effects().returns_locked_rows
            || !self.execution.inputs.rows.is_empty();
        match result {
            // The commit can replay it. What it has read is checked with the next statement that reveals rows.
            Ok((response, _)) if is_replayable && response.count > 0 && response.rows.is_empty() => {
                return Ok(false);
            }
            // It has yet to read the rest.
            Ok((_, Some(rest))) if rest.query.is_some() => return Ok(true),
            Err(error) if !is_about_rows(error) && error.state() != SqlState::INSUFFICIENT_PRIVILEGE => {
                return Ok(false);
            }
            _ => {}
        }
        let is_current = attempt.fork().are_reads_current().map_err(access_error)?;
        if is_current {
            attempt.fork().mark_reads();
        }
        Ok(!is_current)
    }
}

/// Waits until the refreshed live views include the committed writes. Queries notice if one lacks rows.
fn wait_for_views(runner: Runner<'_>) {
    for view in runner.overlay.iter().flat_map(|overlay| &overlay.refreshed) {
        drop(runner.host.descriptions.sources.shards.sync(*view));
    }
}

/// Whether a fork that began after this state of the catalog has the rows of a table.
fn is_known(catalog: &State, table: &Table) -> bool {
    catalog
        .table_by_id(table.id)
        .is_some_and(|known| known.name == table.name && known.revision() == table.revision())
}

/// Whether the writes of a transaction have no effect on what a query finds in a table.
fn is_untouched(runner: Runner<'_>, attempt: &StatementTransaction, table: &Table) -> bool {
    let state = runner.host.descriptions.catalog.state();
    let has_rules = runner.caller.restricted_limits().is_some() || table.declarations().is_per_user();
    let reads_others = has_rules && table.rules.as_ref().is_some_and(|stored| !stored.rules.with.is_empty());
    !reads_others
        && !attempt.fork().has_written(table.id)
        && state.deleted_rows_of(table).is_none_or(|deleted| !attempt.fork().has_written(deleted.id))
}
