//! Committing a transaction, with its definitions and notifications.

use photondb_catalog::{CatalogBranch, CatalogError, Permission, Scope};
use photondb_datum::Datum;
use photondb_exec::{StatementTransaction, TransactionEntry};
use photondb_sql_schema::table_error;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{
    Acknowledgement, Attempted, Precedence, RebaseError, TableError, repeat_after_conflicts,
};

use super::progress::{Progress, branch_error};
use crate::errors::{cancelled, conflict, from_reql, require_worker};
use crate::host::execution::{REPLANS_MAX, Runner};
use crate::host::replay::SHORT_STEPS_MAX;
use crate::request::KeyedAnswer;

/// Transactions with more changes are committed on a worker.
const INLINE_CHANGES_MAX: usize = 32;
/// How often a commit with definitions is tried while others change what it has checked.
const BRANCH_COMMITS_MAX: usize = 50;

impl Progress {
    /// Commits, unless a request with the same key has done so.
    pub(super) fn commit_once(
        &mut self,
        runner: Runner<'_>,
        entry: &TransactionEntry,
        keyed: &KeyedAnswer,
    ) -> Result<Acknowledgement> {
        let has_effect = self.attempt.changes() > 0 || !self.actions.is_empty();
        if has_effect || !keyed.has_only_queries {
            return self.commit(runner, entry, Some(keyed));
        }

        // A function may have found nothing to do because the first attempt has done it.
        match runner.caller.recall(&keyed.key, &mut Acknowledgement::default()) {
            Ok(None) => self.commit(runner, entry, None),
            _ => Err(write_error(TableError::AlreadyStored)),
        }
    }

    pub(super) fn commit(
        &mut self,
        runner: Runner<'_>,
        entry: &TransactionEntry,
        keyed: Option<&KeyedAnswer>,
    ) -> Result<Acknowledgement> {
        let is_long = self.attempt.changes() > INLINE_CHANGES_MAX
            || self.replays && self.recorder.len() > SHORT_STEPS_MAX;
        if is_long
            || self.branch.is_some()
            || !self.actions.is_empty()
            || self.attempt.fork().identity_restarts() > 0
        {
            require_worker()?;
        }
        if !runner.facts.settings.is_serializable() {
            self.attempt.fork().accept_changed_partitions();
        }
        let acknowledgement = if self.replays {
            self.commit_replaying(runner, keyed)?
        } else {
            remember(runner, &self.attempt, keyed)?;
            let committed = runner.caller.cancel().scope(|| self.commit_rebasing(runner));
            if committed.as_ref().err().is_none_or(|error| error.state() == SqlState::SERIALIZATION_FAILURE) {
                entry.count_commit(committed.is_ok());
            }
            committed?
        };
        if !self.actions.is_empty() {
            let actions: Vec<_> = self.actions.drain(..).map(|(action, _)| action).collect();
            let own = runner.locks.and_then(|locks| locks.registered.as_ref());
            runner.host.channels.commit(&runner.facts.database, own, &actions);
        }
        // Queries notice if one of these views still lacks rows.
        for view in runner.overlay.iter().flat_map(|overlay| &overlay.refreshed) {
            drop(runner.host.descriptions.sources.shards.sync(*view));
        }
        Ok(acknowledgement)
    }

    fn commit_rebasing(&mut self, runner: Runner<'_>) -> Result<Acknowledgement> {
        if runner.caller.cancel().is_cancelled() {
            return Err(cancelled());
        }
        self.check_writers(runner)?;
        if let Some(branch) = self.branch.clone().filter(CatalogBranch::has_changes) {
            return self.commit_branch(runner, &branch);
        }
        self.check_deferred(runner)?;
        self.is_intact = false;
        let fork = self.attempt.fork();
        let committed = if runner.facts.settings.is_read_committed() {
            fork.commit_rebasing()
        } else {
            fork.commit().map_err(RebaseError::Table)
        };
        committed.map_err(|error| match error {
            RebaseError::Table(error) => write_error(error),
            other => self.rebase_error(runner, other),
        })
    }

    fn commit_branch(&mut self, runner: Runner<'_>, branch: &CatalogBranch) -> Result<Acknowledgement> {
        for attempt in 0..BRANCH_COMMITS_MAX {
            if attempt > 0 {
                // A table that it has written may be frozen for a moment.
                std::thread::sleep(std::time::Duration::from_millis(attempt as u64));
            }
            self.advance(runner)?;
            self.check_deferred(runner)?;
            self.is_intact = false;
            match branch.commit(runner.caller.principal(), self.attempt.fork()) {
                Ok(acknowledgement) => {
                    self.branch = None;
                    return Ok(acknowledgement);
                }
                Err(CatalogError::Table(TableError::Conflict)) => {}
                Err(CatalogError::Table(error)) => return Err(write_error(error)),
                Err(error) => return Err(branch_error(error)),
            }
        }
        Err(conflict())
    }

    fn commit_replaying(
        &mut self,
        runner: Runner<'_>,
        keyed: Option<&KeyedAnswer>,
    ) -> Result<Acknowledgement> {
        // A replay also checks permissions and row rules again.
        if self.attempt.changes() > 0 && (self.recorder.needs_replay() || self.has_old_definitions(runner)) {
            self.advance(runner)?;
        }
        for _ in 0..REPLANS_MAX {
            self.is_intact = false;
            let committed = self.attempt.repeat(runner.caller, true, |attempt, is_repeated| {
                if is_repeated {
                    self.recorder.replay(runner, attempt)?;
                }
                check_on_fork(runner, attempt, true)?;
                remember(runner, attempt, keyed)?;
                attempt.commit(runner.caller).map_err(from_reql)
            });
            match committed.map_err(from_reql)? {
                Err(error) if runner.may_follow_definition(&error, self.catalog.version()) => {
                    self.advance(runner)?
                }
                result => return result,
            }
        }
        Err(conflict())
    }

    /// Checks the deferred foreign keys on the newest rows.
    fn check_deferred(&mut self, runner: Runner<'_>) -> Result<()> {
        if !self.attempt.fork().has_deferred() {
            return Ok(());
        }
        self.check_skipped(runner, true)
    }

    /// Makes up for all skipped checks of foreign keys, or for those of the keys that are no longer deferred.
    pub(super) fn check_skipped(&mut self, runner: Runner<'_>, checks_all: bool) -> Result<()> {
        let repeated = repeat_after_conflicts(Precedence::Never, |_| {
            // The keys that were deferred so far must not be checked by a rebase, which would quote no values.
            if self.attempt.fork().has_deferred()
                && self.is_behind(runner)
                && let Err(error) = self.advance(runner)
            {
                return Attempted::Done(Err(error));
            }
            Runner { overlay: self.overlay.as_ref(), ..runner }.set_deferrals(&self.attempt);
            let checked = check_on_fork(runner, &self.attempt, checks_all);
            // Without any other writer, a partition has a conflict if the server with its pinned state does not answer.
            if checked.is_ok() || !self.attempt.fork().has_conflict() || !self.is_behind(runner) {
                return Attempted::Done(checked);
            }
            self.is_intact = false;
            Attempted::Conflict
        });
        repeated.map_err(|_| conflict())?
    }

    /// Fails if a writer has lost its permission, or if the rules under which it has written were replaced.
    fn check_writers(&self, runner: Runner<'_>) -> Result<()> {
        let state = runner.state();
        for (written, caller) in &self.writers {
            let Some(table) = state.table_by_id(written.id) else { continue };
            if caller.restricted_limits().is_some() {
                let [before, now] =
                    [written, table].map(|table| table.rules.as_ref().map(|rules| rules.version));
                if before != now {
                    return Err(conflict().with_detail("The rules of a table have changed."));
                }
            } else if state
                .check_access(caller.principal(), Permission::Write, Scope::Table(table.database, table.id))
                .is_err()
            {
                return Err(Error::new(
                    SqlState::INSUFFICIENT_PRIVILEGE,
                    format!("permission denied for table {}", table.name),
                ));
            }
        }
        Ok(())
    }
}

/// Checks deferred foreign keys, and takes the locks that this and any replay have needed.
pub(super) fn check_on_fork(
    runner: Runner<'_>,
    attempt: &StatementTransaction,
    checks_all: bool,
) -> Result<()> {
    let is_restricted = runner.caller.restricted_limits().is_some();
    let refused = attempt.fork().check_deferred(checks_all, !is_restricted).map_err(table_error)?;
    if let Some(locks) = runner.locks {
        locks.take_noted(attempt.fork())?;
    }
    refused.map_or(Ok(()), |(table, row)| {
        let environment = &runner.new_resources().environment;
        Err(photondb_sql_schema::refused_row(
            &runner.state(),
            table,
            environment.as_ref(),
            &row,
            is_restricted,
        ))
    })
}

/// Adds the receipt of a request with a key to an attempt. A rebase keeps it, but a replay does not.
fn remember(runner: Runner<'_>, attempt: &StatementTransaction, keyed: Option<&KeyedAnswer>) -> Result<()> {
    let Some(KeyedAnswer { key, answer, .. }) = keyed else { return Ok(()) };
    attempt.remember(runner.caller, key, answer.as_deref().map(Datum::from)).map_err(from_reql)
}

fn write_error(error: TableError) -> Error {
    from_reql(photondb_exec::commit_error(error))
}
