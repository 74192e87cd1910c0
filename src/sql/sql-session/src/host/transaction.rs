//! A transaction of several statements, on a fork of the tables.

use std::hash::RandomState;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::{Cancel, LogPosition};
use photondb_catalog::State;
use photondb_exec::{StatementCaller, StatementTransaction, TransactionEntry};
use photondb_server::Context;
use photondb_server::access::ConnectionCount;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::Acknowledgement;

use super::Served;
use super::descriptions::Descriptions;
use super::execution::{REPLANS_MAX, Runner, is_about_rows};
use super::history::{Conditions, Digest, History, SHORT_STEPS_MAX};
use super::plans::Plan;
use super::sequences::SequenceLog;
use super::turns::HeldTurns;
use crate::errors::{check_inline_budget, conflict, from_reql, require_worker};
use crate::request::{Execution, Output, Request, Response, Work};

/// At `READ COMMITTED`, a transaction moves to the newest state by a replay. It may replay this many steps in all.
const REFRESHED_STEPS_MAX: usize = 256;
/// It does not move any more once its statements have taken this long.
const REFRESHED_TIME_MAX: Duration = Duration::from_secs(1);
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
    history: History,
    /// Whether the attempt has exactly the writes of the history. If not, it is restarted before its next use.
    is_intact: bool,
    /// The catalog and the position of the log before the attempt began.
    catalog: Arc<State>,
    position: LogPosition,
    /// Whether it has written to a table with inferred columns.
    samples_own: bool,
    refreshed_steps: usize,
    /// The time that its statements have taken.
    busy: Duration,
}

/// What is known about one run of a statement, even if that fails.
#[derive(Default)]
struct Findings {
    plan: Option<Arc<Plan>>,
    digest: Arc<Mutex<Digest>>,
    /// Whether the statement has given up, because it needs a newer state.
    wants_restart: bool,
}

impl OpenTransaction {
    pub(super) fn begin(
        context: &Context,
        descriptions: &Descriptions,
        caller: &StatementCaller,
    ) -> Result<Self> {
        let enter = |limits| context.access.enter_cursor(caller.principal(), &limits, false);
        let count = caller.restricted_limits().map(enter).transpose().map_err(from_reql)?;
        let catalog = descriptions.catalog.state();
        let position = descriptions.position();
        let (attempt, entry) = caller.begin_open().map_err(from_reql)?;
        let history = History::new(entry.hold_statements());
        let progress = Progress {
            attempt,
            history,
            is_intact: true,
            catalog,
            position,
            samples_own: false,
            refreshed_steps: 0,
            busy: Duration::ZERO,
        };
        Ok(Self { entry, turns: HeldTurns::default(), progress: Mutex::new(progress), _count: count })
    }

    /// Fails if a time limit or an administrator has ended it.
    pub(super) fn check(&self) -> Result<()> {
        self.entry.check().map_err(|error| {
            Error::new(
                SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
                "the server has rolled the transaction back",
            )
            .with_detail(error.message)
        })
    }

    /// Does some work that counts as activity, and is stopped when the transaction is rolled back.
    pub(super) fn while_active<T>(&self, cancel: &Cancel, work: impl FnOnce() -> Result<T>) -> Result<T> {
        self.entry.begin_statement(cancel);
        let result = self.check().and_then(|()| work());
        if let Some(progress) = self.progress.try_lock() {
            self.entry
                .end_statement(progress.history.len() - progress.history.markers, progress.attempt.changes());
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
    fn serve(
        &mut self,
        runner: Runner<'_>,
        request: &Request,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Served> {
        if !self.is_intact {
            self.restart(runner)?;
        }
        if let Some(part) = &request.transaction {
            for marker in part.markers.iter().skip(self.history.markers.saturating_sub(part.markers_before)) {
                self.history.add_marker(*marker, &self.attempt)?;
            }
        }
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
                Ok((Response::default(), None))
            }
            Work::Connect
            | Work::CreateTemporarySchema(_)
            | Work::DropCommittedTables
            | Work::Define(_)
            | Work::Administer(_)
            | Work::UpdateUsers(..) => Err(Error::internal("this request cannot be a part of a transaction")),
        }
    }

    /// Moves the transaction to the newest state.
    fn restart(&mut self, runner: Runner<'_>) -> Result<()> {
        self.is_intact = false;
        self.catalog = runner.host.descriptions.catalog.state();
        self.position = runner.host.descriptions.position();
        self.attempt.restart();
        self.attempt
            .repeat(runner.caller, false, |attempt, _| self.history.replay(runner, attempt))
            .map_err(from_reql)??;
        self.is_intact = true;
        Ok(())
    }

    /// Whether there is a newer state that the next statement should see, and a replay is affordable.
    fn is_behind(&self, runner: Runner<'_>) -> bool {
        runner.facts.settings.is_read_committed()
            && self.position != runner.host.descriptions.position()
            && self.refreshed_steps + self.history.len() <= REFRESHED_STEPS_MAX
            && self.busy <= REFRESHED_TIME_MAX
            && !self.history.has_open_result()
    }

    fn execute(&mut self, runner: Runner<'_>, execution: &Execution) -> Result<Served> {
        self.history.reserve(&runner.facts.settings, execution)?;
        let began = Instant::now();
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
            // A write to one row is first tried on the old state, because the commit can replay it. Only a miss counts.
            let wants_restart = match &result {
                Ok((response, _)) => is_behind && execution.writes() && response.count == 0,
                Err(error) => {
                    findings.wants_restart
                        || runner.may_follow_definition(error, version)
                        || is_behind && is_about_rows(error) && execution.writes()
                }
            };
            if !wants_restart {
                self.busy += began.elapsed();
                self.record(runner, execution, conditions, findings, &result);
                return result;
            }
            self.refreshed_steps += self.history.len();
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
        let mut statement = |runner: Runner<'_>, handle| {
            let resources = runner
                .resources(handle, conditions.seed.clone())
                .with_sequence_log(conditions.sequences.clone());
            let ready = runner.plan(&resources, execution, conditions.samples_own)?;
            let plan = findings.plan.insert(Arc::clone(&ready.plan));
            let is_replayable = plan.is_point_write() && !execution.statement.effects().returns_locked_rows
                || !execution.inputs.rows.is_empty();
            findings.wants_restart = plan.used.iter().any(|used| {
                let is_known = self
                    .catalog
                    .table_by_id(used.stored.id)
                    .is_some_and(|known| known.name == used.stored.name);
                !is_known || is_behind && !is_replayable
            });
            if findings.wants_restart {
                return Err(conflict());
            }
            let mut stream = runner.start(resources, &ready, execution)?;
            *findings.digest.lock() = Digest::new(stream.changed_rows);
            if execution.inputs.output != Output::TimedPlan {
                stream.digest = Some(Arc::clone(&findings.digest));
            }
            stream.first_batch()
        };
        // It stays so after a panic.
        self.is_intact = false;
        let repeated = self.attempt.repeat(runner.caller, false, |attempt, is_repeated| -> Result<_> {
            if is_repeated {
                self.history.replay(runner, attempt)?;
            }
            Ok(runner.acting(|runner| {
                attempt
                    .run(runner.caller, Some(&conditions.chance), |handle| statement(runner, handle))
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
        let answer = match result {
            Ok(_) => Ok(findings.digest),
            Err(error) if is_about_rows(error) => Err(error.state()),
            // A replay leaves it out, and must hand out the same identities.
            Err(_) => return self.attempt.rewind_defaults(),
        };
        self.samples_own |= execution.writes() && plan.has_inferred_columns();
        self.history.add_statement(runner.facts, execution, conditions, answer);
    }

    fn commit(&mut self, runner: Runner<'_>) -> Result<Acknowledgement> {
        let changes = self.attempt.changes();
        if changes > INLINE_CHANGES_MAX || self.history.len() > SHORT_STEPS_MAX {
            require_worker()?;
        }
        // A replay also checks permissions and row rules again.
        if changes > 0
            && (self.history.needs_replay()
                || self.catalog.version() != runner.host.descriptions.catalog.state().version())
        {
            self.restart(runner)?;
        }
        for _ in 0..REPLANS_MAX {
            self.is_intact = false;
            let committed = self.attempt.repeat(runner.caller, true, |attempt, is_repeated| {
                if is_repeated {
                    self.history.replay(runner, attempt)?;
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
