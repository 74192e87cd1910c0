//! A transaction of several statements, on a fork of the tables.
//!
//! It moves to a newer state in one of two ways. At `READ COMMITTED` it is *rebased*: its writes are applied there, which
//! the locks on their rows make possible. At higher levels, and for restricted users, it is *replayed*: its statements run
//! again, and must give the same answers. After a definition it cannot be replayed, and is rebased with all its reads.

mod commands;
mod commit;
mod enclosing;
mod load;
mod progress;
mod statement;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_exec::{StatementCaller, TransactionEntry};
use photondb_reql::ReqlError;
use photondb_server::Context;
use photondb_server::access::ConnectionCount;
use photondb_server::handles::Resource;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::Acknowledgement;
use uuid::Uuid;

pub(super) use self::commands::lock_table;
pub(super) use self::enclosing::Enclosing;
pub(super) use self::progress::Overlay;
use self::progress::Progress;
use super::execution::Runner;
use super::locks::LockSet;
use super::{Host, Served};
use crate::errors::{
    from_handle, from_reql, outside_transactions, require_worker, transaction_ended, transaction_lost,
};
use crate::request::{Request, Response, SessionFacts, TransactionPart, Work};

/// A transaction that a host keeps. Dropping it rolls it back.
pub(super) struct OpenTransaction {
    entry: TransactionEntry,
    progress: Mutex<Progress>,
    pub(super) locks: Arc<LockSet>,
    /// Its place among the cursors of a restricted user, so that one account cannot take all transactions of its role.
    _count: Option<ConnectionCount>,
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
        request: &Request,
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
        let transaction =
            Arc::new(OpenTransaction::begin(context, self, caller, &request.facts, part.id.session())?);
        let shared = Box::new(SharedTransaction(Arc::clone(&transaction)));
        self.handles.insert(part.id, caller.principal(), shared).map_err(convert)?;
        Ok(transaction)
    }
}

impl OpenTransaction {
    pub(super) fn begin(
        context: &Context,
        host: &Host,
        caller: &StatementCaller,
        facts: &SessionFacts,
        session: u64,
    ) -> Result<Self> {
        let enter = |limits| context.access.enter_cursor(caller.principal(), &limits, false);
        let count = caller.restricted_limits().map(enter).transpose().map_err(from_reql)?;
        let catalog = caller.catalog().state();
        let (attempt, entry) = caller.begin_open().map_err(from_reql)?;
        let locks = Arc::new(host.locks.new_set(Some(session), facts.process_id, Some(entry.id())));
        let is_restricted = count.is_some();
        if !is_restricted {
            attempt.fork().begin_noting_locks();
        }
        if !facts.settings.is_read_committed() {
            attempt.fork().pin_partitions().map_err(photondb_sql_tables::access_error)?;
        }
        let replays = is_restricted || !facts.settings.is_read_committed();
        let progress = Progress::new(attempt, entry.new_history(), catalog, Arc::clone(&locks), replays);
        Ok(Self { entry, progress: Mutex::new(progress), locks, _count: count })
    }

    pub(super) fn id(&self) -> Uuid {
        self.entry.id()
    }

    /// Whether the writers of other protocols may be waiting for it.
    pub(super) fn holds_tables(&self) -> bool {
        self.progress
            .try_lock()
            .is_some_and(|progress| progress.branch.as_ref().is_some_and(|branch| branch.holds_tables()))
    }

    /// Fails if a time limit or an administrator has ended it.
    fn check(&self) -> Result<()> {
        self.entry.check().map_err(transaction_ended)
    }

    /// Does some work that counts as activity, and is stopped when the transaction is rolled back.
    pub(super) fn while_active<T>(&self, cancel: &Cancel, work: impl FnOnce() -> Result<T>) -> Result<T> {
        self.entry.begin_statement(cancel);
        self.end_activity(self.check().and_then(|()| work()))
    }

    /// The same for a wait.
    pub(super) async fn while_waiting(
        &self,
        cancel: &Cancel,
        wait: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        self.entry.begin_statement(cancel);
        self.check()?;
        let waited = wait.await;
        self.end_activity(waited)
    }

    fn end_activity<T>(&self, result: Result<T>) -> Result<T> {
        if let Some(progress) = self.progress.try_lock() {
            self.entry.end_statement(progress.statements, progress.attempt.changes());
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
        let work = || {
            let busy = || Error::new(SqlState::OBJECT_IN_USE, "the transaction is running another statement");
            let mut progress = self.progress.try_lock().ok_or_else(busy)?;
            if let Some(execution) = request.work.copied_rows()
                && !progress.replays
            {
                return self.serve_copy(progress, runner, request, execution);
            }

            let is_command = matches!(request.work, Work::Define(_)) && request.work.needs_transaction();
            if !is_command
                && matches!(request.work, Work::Define(_) | Work::Administer(_) | Work::UpdateUsers(..))
            {
                require_worker()?;
                progress.prepare(runner, request)?;
                drop(progress);
                return Enclosing::serve(self, runner, &request.work);
            }
            let version = progress.catalog.version();
            match self.serve_with(&mut progress, runner, request, acknowledgement) {
                // A table was replaced during a replay. The next one finds its successor.
                Err(error)
                    if !progress.is_intact
                        && error.state() == SqlState::UNDEFINED_TABLE
                        && runner.may_follow_definition(&error, version) =>
                {
                    self.serve_with(&mut progress, runner, request, acknowledgement)
                }
                served => served,
            }
        };
        let (response, mut rest) = self.while_active(runner.caller.cancel(), work)?;
        if let Some(stream) = &mut rest {
            stream.transaction = Arc::downgrade(self);
        }
        Ok((response, rest))
    }

    fn serve_with(
        &self,
        progress: &mut Progress,
        runner: Runner<'_>,
        request: &Request,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Served> {
        progress.prepare(runner, request)?;
        let view = progress.view(runner);
        let runner = view.runner(runner);
        match &request.work {
            Work::Describe(statement, declared) if progress.samples_own => runner.acting(|runner| {
                let describe = |handle| runner.describe(statement, declared, Some(&handle));
                progress.attempt.run(runner.caller, None, describe).map_err(from_reql)?
            }),
            Work::Describe(statement, declared) => {
                runner.acting(|runner| runner.describe(statement, declared, None))
            }
            Work::Execute(execution) => progress.execute(runner, execution),
            Work::Define(statement) => progress.run_command(runner, statement),
            Work::ApplyMarkers => Ok((Response::default(), None)),
            Work::Commit => {
                *acknowledgement = progress.commit(runner, &self.entry, None)?;
                Ok((Response::default(), None))
            }
            Work::CommitOnce(keyed) => {
                *acknowledgement = progress.commit_once(runner, &self.entry, keyed)?;
                Ok((Response::default(), None))
            }
            _ => Err(outside_transactions()),
        }
    }
}
