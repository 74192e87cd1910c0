//! A query or a write within a transaction.
//!
//! At `READ COMMITTED`, each statement sees the earlier commits of others. A query of tables that the transaction has not
//! written runs on the newest state. Any other statement runs on the fork, and then locks the rows that it has written. If
//! what it has read has changed by then, the transaction moves to the newest state, and the statement runs again.

use std::hash::RandomState;
use std::sync::Arc;

use photondb_catalog::{State, Table};
use photondb_exec::{Digest, SharedDigest, StatementTables, StatementTransaction};
use photondb_sql_plan::TableLockMode;
use photondb_sql_tables::access_error;
use photondb_sql_value::{Result, SqlState};

use super::progress::Progress;
use crate::errors::{check_inline_budget, conflict, from_reql};
use crate::host::Served;
use crate::host::execution::{REPLANS_MAX, Runner, is_about_rows};
use crate::host::locks::Lock;
use crate::host::plans::Plan;
use crate::host::registration::ChannelAction;
use crate::host::replay::{Conditions, error_digest};
use crate::host::routines::has_other_triggers;
use crate::host::sequences::SequenceLog;
use crate::reply::Notification;
use crate::request::{Execution, Output};

/// Each run keeps the locks of the earlier ones, so only the writers of other protocols can cause so many.
const REBASED_RUNS_MAX: usize = 100;

/// What is known about one run of a statement, even if that fails.
#[derive(Default)]
struct Findings {
    plan: Option<Arc<Plan>>,
    digest: SharedDigest,
    notifications: Vec<Arc<Notification>>,
    /// Whether the statement has given up, because it needs a newer state.
    wants_restart: bool,
    /// Whether it has read the newest state instead of the fork.
    is_beside_fork: bool,
    /// The number of the transaction's locks, if an earlier run has moved it to the newest state.
    locks_before_advance: Option<usize>,
}

impl Progress {
    pub(super) fn execute(&mut self, runner: Runner<'_>, execution: &Execution) -> Result<Served> {
        if self.replays {
            self.recorder.reserve(&runner.facts.settings, execution)?;
        }
        let conditions = self.conditions(runner, execution);
        let mut is_behind = self.is_behind(runner);
        for number in 0..if self.replays { REPLANS_MAX } else { REBASED_RUNS_MAX } {
            let version = runner.state().version();
            let locks_before = runner.locks.map(|locks| (locks, locks.held().len()));
            let locks_before_advance = if number > 0 { locks_before.map(|(_, count)| count) } else { None };
            let mut findings = Findings { locks_before_advance, ..Findings::default() };
            let result = self.run(runner, execution, &conditions, is_behind, &mut findings)?;
            let is_stopped = result.is_err() && runner.locks.is_some_and(|locks| locks.is_stopped());
            let wants_restart = result
                .as_ref()
                .is_err_and(|error| findings.wants_restart || runner.may_follow_definition(error, version));
            if !is_stopped && !wants_restart {
                self.record(runner, execution, conditions, findings, &result)?;
                return result;
            }
            self.attempt.rewind_defaults();
            if let Some((locks, count)) = locks_before {
                locks.undo_run(count);
            }
            if is_stopped {
                return result;
            }
            self.advance(runner)?;
            is_behind = false;
        }
        Err(conflict())
    }

    /// What all runs of a statement share.
    pub(super) fn conditions(&self, runner: Runner<'_>, execution: &Execution) -> Conditions {
        let new_log = || SequenceLog::new(runner.caller, execution.statement.effects());
        Conditions {
            chance: runner.caller.chance(),
            seed: RandomState::new(),
            sequences: runner.locks.map_or_else(new_log, |locks| locks.log.get_or_init(new_log).clone()),
            samples_own: self.samples_own,
        }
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
        if !self.replays || !is_behind && runner.facts.settings.is_read_committed() {
            self.attempt.fork().mark_reads();
        }
        let statement = StatementRun {
            catalog: &self.catalog,
            execution,
            conditions,
            is_behind,
            replays: self.replays,
            has_definitions: self.branch.is_some(),
        };
        let mut run_on = |attempt: &StatementTransaction| {
            runner.set_deferrals(attempt);
            runner.acting(|runner| {
                let work = |handle| statement.run(runner, attempt, handle, findings);
                attempt.run(runner.caller, Some(&conditions.chance), work).map_err(from_reql)?
            })
        };
        // It stays so after a panic.
        self.is_intact = false;
        let result = if self.replays {
            let repeated = self.attempt.repeat(runner.caller, false, |attempt, is_repeated| -> Result<_> {
                if is_repeated {
                    self.recorder.replay(runner, attempt)?;
                }
                Ok(run_on(attempt))
            });
            repeated.map_err(from_reql)??
        } else {
            run_on(&self.attempt)
        };
        self.is_intact = !self.attempt.fork().has_conflict();
        findings.wants_restart |= !self.is_intact;
        Ok(result.or_else(|error| check_inline_budget().and(Err(error))))
    }

    /// Notes what a statement has done. The history gets it if its answer depends on rows.
    fn record(
        &mut self,
        runner: Runner<'_>,
        execution: &Execution,
        conditions: Conditions,
        findings: Findings,
        result: &Result<Served>,
    ) -> Result<()> {
        if result.is_ok() {
            self.statements += 1;
            findings
                .notifications
                .into_iter()
                .try_for_each(|notification| self.add_action(ChannelAction::Notify(notification)))?;
        }
        let Some(plan) = findings.plan.filter(|plan| {
            (!plan.used.is_empty() || plan.runs_routines()) && execution.inputs.output != Output::Plan
        }) else {
            return Ok(());
        };
        if let Err(error) = result {
            // A replay leaves it out, and must hand out the same identities.
            let Some(digest) = error_digest(error) else {
                self.attempt.rewind_defaults();
                return Ok(());
            };
            *findings.digest.lock() = digest;
        }
        self.samples_own |= execution.writes() && plan.has_inferred_columns();
        if self.replays {
            self.recorder.add_statement(runner, execution, conditions, findings.digest);
            self.recorder.lacks_reads |= findings.is_beside_fork;
        }
        if result.is_ok() {
            plan.targets().try_for_each(|table| self.note_writer(runner, table))?;
        }
        Ok(())
    }

    /// Lets the commit check that the caller may still write to a table.
    pub(super) fn note_writer(&mut self, runner: Runner<'_>, table: &Arc<Table>) -> Result<()> {
        runner.acting(|runner| {
            let principal = runner.caller.principal();
            if !self
                .writers
                .iter()
                .any(|(known, caller)| known.id == table.id && caller.principal().is_same_party(principal))
            {
                self.writers.push((Arc::clone(table), runner.caller.clone()));
            }
            Ok(())
        })
    }
}

/// One run of a statement within a transaction.
struct StatementRun<'a> {
    /// The catalog before the attempt began.
    catalog: &'a State,
    execution: &'a Execution,
    conditions: &'a Conditions,
    is_behind: bool,
    replays: bool,
    has_definitions: bool,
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
        let resources_for = |handle| runner.resources_in(attempt, handle, conditions);
        let mut resources = resources_for(handle);
        let ready = runner.plan(&resources, execution, conditions.samples_own)?;
        let plan = findings.plan.insert(Arc::clone(&ready.plan));
        let targets = || plan.targets().filter(|_| execution.writes());
        if let Some(locks) = runner.locks {
            targets().try_for_each(|table| locks.take(Lock::table(table.id, TableLockMode::RowExclusive)))?;
        }
        // A definition may have ended between the plan and the lock.
        let is_replaced = targets().any(|table| {
            let newest = runner.state();
            !is_known(&newest, table) || has_other_triggers(&newest, table)
        });
        // It is not known in advance which tables a function uses.
        let may_be_unknown =
            plan.runs_routines() && self.catalog.version() != resources.environment.names.state.version();
        findings.wants_restart = is_replaced
            || may_be_unknown
            || !plan.used.iter().all(|used| is_known(self.catalog, &used.stored));
        if findings.wants_restart {
            return Err(conflict());
        }
        // The fork pins partitions one after the other, so it is not at one moment.
        let needs_moment = plan.uses_partitions() && runner.facts.settings.is_read_committed();
        findings.is_beside_fork = (self.is_behind || needs_moment)
            && !self.has_definitions
            && !execution.writes()
            && !plan.runs_routines()
            && !execution.statement.effects().has_locking_clause
            && plan.used.iter().all(|used| is_untouched(runner, attempt, &used.stored));
        if findings.is_beside_fork {
            resources = resources_for(runner.caller.tables());
        }
        let environment = Arc::clone(&resources.environment);
        let first_write = attempt.fork().write_count();
        let result = runner.start(resources, &ready, execution).and_then(|mut stream| {
            *findings.digest.lock() = Digest::new(stream.changed_rows);
            if self.replays && execution.inputs.output != Output::TimedPlan {
                stream.digest = Some(Arc::clone(&findings.digest));
            }
            stream.first_batch()
        });
        let result = result.inspect_err(|_| plan.note_failure());
        findings.notifications = environment.take_notifications();
        if let Some(locks) = runner.locks {
            if result.is_err() && locks.is_stopped() {
                drop(attempt.fork().take_locks());
                return result;
            }
            locks.take_noted(attempt.fork())?;
        }
        // What a function reads after it has taken a lock must be as new as that lock.
        let is_newer_than_locks = || {
            runner
                .locks
                .zip(findings.locks_before_advance)
                .is_some_and(|(locks, count)| locks.has_kept_all(count))
        };
        let needs_newest = environment.has_nested_locks()
            && runner.facts.settings.is_read_committed()
            && !is_newer_than_locks();
        findings.wants_restart = needs_newest && !attempt.fork().are_reads_current().map_err(access_error)?
            || !findings.is_beside_fork && !self.is_current(runner, attempt, plan, &result, first_write)?;
        if findings.wants_restart { Err(conflict()) } else { result }
    }

    /// Whether a result from the fork counts, now that its rows are locked.
    fn is_current(
        &self,
        runner: Runner<'_>,
        attempt: &StatementTransaction,
        plan: &Plan,
        result: &Result<Served>,
        first_write: usize,
    ) -> Result<bool> {
        let fork = attempt.fork();
        if fork.has_conflict() {
            return Ok(self.replays && result.is_ok());
        }
        let has_moved =
            runner.facts.settings.is_read_committed() && runner.host.descriptions.has_passed(fork);
        let has_written = fork.write_count() > first_write;
        if !has_moved || !self.is_behind && (self.replays || !has_written) {
            return Ok(true);
        }
        let is_blind =
            plan.is_point_write() || !self.execution.inputs.rows.is_empty() && !plan.runs_routines();
        let is_blind = match result {
            Ok((response, _)) if is_blind && response.count > 0 => !self.replays || response.rows.is_empty(),
            // It has yet to read the rest.
            Ok((_, Some(rest))) if rest.query.is_some() => return Ok(false),
            Err(error) if !is_about_rows(error) && error.state() != SqlState::INSUFFICIENT_PRIVILEGE => {
                return Ok(true);
            }
            _ => false,
        };
        // The commit can replay it. What it has read is checked with the next statement that reveals rows.
        if is_blind && self.replays {
            return Ok(true);
        }
        if fork.are_reads_current().map_err(access_error)? {
            fork.mark_reads();
            return Ok(true);
        }
        if self.replays || self.is_behind && !is_blind || result.is_err() {
            return Ok(false);
        }
        // Only the rows that it has written or locked have to be the newest ones.
        let are_current = |first| fork.are_writes_current(first).map_err(access_error);
        Ok(are_current(first_write)? || first_write > 0 && !self.is_behind && are_current(0)?)
    }
}

/// Whether a fork that began after this state of the catalog has the rows of a table.
pub(super) fn is_known(catalog: &State, table: &Table) -> bool {
    catalog
        .table_by_id(table.id)
        .is_some_and(|known| known.name == table.name && known.revision() == table.revision())
}

/// Whether the writes of a transaction have no effect on what a query finds in a table.
fn is_untouched(runner: Runner<'_>, attempt: &StatementTransaction, table: &Table) -> bool {
    let has_rules = runner.caller.restricted_limits().is_some() || table.declarations().is_per_user();
    let reads_others = has_rules && table.rules.as_ref().is_some_and(|stored| !stored.rules.with.is_empty());
    !reads_others
        && !attempt.fork().has_written(table.id)
        && runner.state().deleted_rows_of(table).is_none_or(|deleted| !attempt.fork().has_written(deleted.id))
}
