//! Running a request: on the thread of its connection or on a worker, and again after each wait for a lock.

use std::sync::Arc;

use photondb_base::inline_budget::run_inline;
use photondb_datum::Datum;
use photondb_exec::StatementCaller;
use photondb_reql::ReqlError;
use photondb_server::durability::wait_for_seen;
use photondb_server::limits::INLINE_BUDGET;
use photondb_server::{Context, RecordedQuery, guarded};
use photondb_server::{JobGuard, Jobs};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{Acknowledgement, Durability, Seen};

use super::execution::Runner;
use super::locks::{Obstacle, RequestLocks};
use super::transaction::OpenTransaction;
use super::{Host, RowAccess, Served, administration, definition, final_error};
use crate::errors::{from_reql, transaction_lost};
use crate::request::{Request, Response, Work};
use crate::statement::Statement;

/// How often a statement outside of a transaction is tried before its conflict is reported.
const OWN_TRANSACTIONS_MAX: usize = 32;

/// The result of a task, and what the log must reach before it is sent.
type Done = (Result<Served>, Acknowledgement);

/// A request that can move to a worker.
#[derive(Clone)]
pub(super) struct Task {
    host: Arc<Host>,
    caller: StatementCaller,
    request: Arc<Request>,
    transaction: Option<Arc<OpenTransaction>>,
    locks: Option<Arc<RequestLocks>>,
}

impl Task {
    pub(super) fn new(
        host: Arc<Host>,
        context: &Context,
        caller: StatementCaller,
        request: &Arc<Request>,
    ) -> Result<Self> {
        let part = request.transaction.as_ref();
        let transaction = part.map(|part| host.transaction(context, &caller, request, part)).transpose()?;
        let session = part.map(|part| part.id).or(request.registration).map(|id| id.session());
        Self { host, caller, request: Arc::clone(request), transaction, locks: None }.with_locks(session)
    }

    fn with_locks(self, session: Option<u64>) -> Result<Self> {
        let Self { host, caller, request, transaction, .. } = &self;
        let is_plain_read = transaction.is_none() && !request.commits();
        if caller.restricted_limits().is_some() || is_plain_read && !host.locks.may_be_sealed() {
            return Ok(self);
        }
        // A plain read can run at a follower, which knows no registration.
        let registration = if is_plain_read { None } else { request.registration };
        let registered = registration.map(|id| host.registered(id, caller.principal())).transpose()?;
        let own =
            host.locks.new_set(session, request.facts.process_id, transaction.as_ref().map(|open| open.id()));
        let held = transaction.as_ref().map(|open| Arc::clone(&open.locks));
        Ok(Self { locks: Some(RequestLocks::new(own, held, registered)), ..self })
    }

    /// Runs the request to its end. It begins on this thread if it `is_short`.
    pub(super) async fn complete(self, context: &Context, is_short: bool) -> Result<Done> {
        let mut task = self;
        if task.transaction.is_some() || !task.request.work.needs_transaction() {
            match task.repeat(context, is_short).await? {
                Ok(done) => return Ok(done),
                Err(stopped) => task = stopped,
            }
        }

        // The plain writes of other protocols ignore its locks, and can cause a conflict at the commit. The client has seen nothing by then.
        let may_repeat =
            matches!(&task.request.work, Work::Execute(it) if !it.statement.effects().takes_advisory_locks);
        for _ in 1..if may_repeat { OWN_TRANSACTIONS_MAX } else { 1 } {
            match Box::pin(task.clone().in_own_transaction(context, is_short)).await? {
                (Err(error), _)
                    if error.state() == SqlState::SERIALIZATION_FAILURE
                        && !task.caller.cancel().is_cancelled() => {}
                done => return Ok(done),
            }
        }
        Box::pin(task.in_own_transaction(context, is_short)).await
    }

    /// Runs a statement in a transaction that ends with it.
    async fn in_own_transaction(self, context: &Context, is_short: bool) -> Result<Done> {
        let session =
            self.request.registration.map_or_else(|| uuid::Uuid::new_v4().as_u64_pair().0, |id| id.session());
        let transaction = Some(Arc::new(OpenTransaction::begin(
            context,
            &self.host,
            &self.caller,
            &self.request.facts,
            session,
        )?));
        let Request { facts, registration, .. } = &*self.request;
        let commit = Request {
            facts: facts.clone(),
            work: Work::Commit,
            transaction: None,
            registration: *registration,
        };
        let commit = Self {
            host: Arc::clone(&self.host),
            caller: self.caller.clone(),
            request: Arc::new(commit),
            transaction: transaction.clone(),
            locks: None,
        };
        let unexpected = |_| Error::internal("a transaction needs another one");
        let statement = Self { transaction, ..self }.with_locks(Some(session))?;
        let (served, drawn) = statement.repeat(context, is_short).await?.map_err(unexpected)?;
        if served.is_err() {
            return Ok((served, drawn));
        }
        let commit = commit.with_locks(Some(session))?;
        let (committed, acknowledgement) = commit.repeat(context, is_short).await?.map_err(unexpected)?;
        Ok((committed.and(served), acknowledgement.and(drawn)))
    }

    /// Runs it until no lock stops it. Returns itself if it needs a transaction.
    async fn repeat(mut self, context: &Context, is_short: bool) -> Result<Result<Done, Self>> {
        loop {
            let run = || guarded(|| Seen::collect(|| self.run()));
            let (done, seen) = match is_short.then(|| run_inline(INLINE_BUDGET, run)) {
                Some(Ok(ran)) => ran.map_err(from_reql)?,
                _ => {
                    let ran;
                    (self, ran) = Box::pin(self.run_on_worker(context)).await.map_err(from_reql)?;
                    ran
                }
            };
            match self.locks.as_ref().and_then(|locks| locks.take_obstacle()).filter(|_| done.0.is_err()) {
                None => {
                    let seen = seen.filter(|seen| self.must_wait_for(seen, &done));
                    self.finish();
                    wait_for_seen(seen).await.map_err(from_reql)?;
                    return Ok(Ok(done));
                }
                Some(Obstacle::NoTransaction) => return Ok(Err(self)),
                Some(obstacle) => Box::pin(self.wait(context, obstacle)).await?,
            }
        }
    }

    /// Whether the result has to wait for a pending write that it has seen.
    fn must_wait_for(&self, seen: &Seen, (result, acknowledgement): &Done) -> bool {
        let is_outdated_read = self.request.facts.settings.accepts_old_data()
            && self.transaction.is_none()
            && !self.request.commits();
        if is_outdated_read || acknowledgement.durable >= seen.position() {
            return false;
        }

        // The number of changed rows only holds if the commit succeeds, and that comes later in the log. So writers of the
        // same row follow each other without a sync in between.
        let is_only_count =
            matches!(result, Ok((response, None)) if response.count > 0 && response.rows.is_empty());
        !(is_only_count && self.transaction.is_some())
    }

    async fn wait(&self, context: &Context, obstacle: Obstacle) -> Result<()> {
        let Some(locks) = &self.locks else { return Ok(()) };
        let _job = self.begin_job(&context.process.jobs);
        let wait = locks.wait(obstacle, &self.caller, &self.request.facts.settings, &self.host.handles);
        let waited = match &self.transaction {
            Some(transaction) => transaction.while_waiting(self.caller.cancel(), wait).await,
            None => wait.await,
        };
        waited.map_err(|error| final_error(error, self.caller.cancel()))
    }

    fn run(&self) -> Done {
        let Self { host, caller, request, transaction, locks } = self;
        let locks = locks.as_ref().inspect(|locks| _ = locks.take_obstacle());
        let runner = Runner { host, caller, facts: &request.facts, overlay: None, locks };
        let mut acknowledgement = Acknowledgement::default();
        let result = match (transaction, &request.work) {
            (Some(transaction), _) => transaction.serve(runner, request, &mut acknowledgement),
            (None, Work::Connect) => host.connect(&request.facts.database),
            (None, Work::Describe(statement, declared)) => {
                runner.acting(|runner| runner.describe(statement, declared, None))
            }
            (None, Work::Execute(execution)) => {
                runner.acting(|runner| runner.execute_alone(execution, &mut acknowledgement))
            }
            (None, Work::Define(statement)) => definition::run(runner, None, statement, &mut acknowledgement),
            (None, Work::Administer(statement)) => {
                runner.acting(|runner| administration::run(runner, None, statement, &mut acknowledgement))
            }
            (None, Work::UpdateUsers(columns, rows)) => {
                administration::update_users(runner, None, columns, rows, &mut acknowledgement)
            }
            (None, Work::CheckAccess(access)) => {
                runner.acting(|runner| RowAccess::decode(access)?.check(runner))
            }
            (None, Work::DropCommittedTables) => definition::drop_committed(runner),
            (None, Work::CreateTemporarySchema(_) | Work::Register | Work::CountRegistered | Work::Watch) => {
                Err(Error::internal("this request is no task"))
            }
            (None, Work::Recall(key)) => {
                let kept = caller.recall(key, &mut acknowledgement).map_err(from_reql);
                kept.map(|kept| {
                    let text = kept.as_ref().and_then(Datum::as_str).unwrap_or_default().to_owned();
                    (Response { count: kept.is_some().into(), text, ..Response::default() }, None)
                })
            }
            (None, Work::Commit | Work::CommitOnce(_) | Work::ApplyMarkers) => Err(transaction_lost()),
        };
        if request.facts.settings.demands_hard_commits() {
            acknowledgement.durable = acknowledgement.durable.max(acknowledgement.written);
        }
        if request.work.changes_sequences() && result.is_ok() {
            acknowledgement = Acknowledgement::of(host.descriptions.position(), Durability::Hard);
        }

        // Any statement depends on definitions, if only through its errors.
        let noted =
            host.descriptions.catalog.note_described().map_err(|error| Error::internal(error.to_string()));
        (noted.and(result).map_err(|error| final_error(error, caller.cancel())), acknowledgement)
    }

    /// Ends a committed transaction. Those that wait for its locks need not wait for the log.
    fn finish(self) {
        if self.request.work.is_commit()
            && let Some(part) = &self.request.transaction
        {
            self.host.handles.release(part.id, self.caller.principal());
        }
    }

    fn begin_job(&self, jobs: &Arc<Jobs>) -> JobGuard {
        let Self { caller, request, .. } = self;
        let text = request
            .work
            .statement()
            .map_or_else(|| RecordedQuery::encode_statement("COMMIT", "COMMIT"), Statement::job);
        let namespace = Some(request.facts.namespace().into());
        jobs.begin_in(
            namespace,
            caller.principal().clone(),
            text,
            caller.cancel().clone(),
            Arc::clone(caller.memory()),
        )
    }

    async fn run_on_worker(self, context: &Context) -> Result<(Self, (Done, Option<Seen>)), ReqlError> {
        let jobs = Arc::clone(&context.process.jobs);
        let host = Arc::clone(&self.host);
        let principal = self.caller.principal().clone();
        let limits = self.caller.restricted_limits();
        let holds_up_workers =
            self.transaction.as_ref().is_some_and(|transaction| transaction.holds_tables())
                || self.locks.is_some() && host.locks.blocks_workers();
        let work = move || {
            let _job = self.begin_job(&jobs);
            let ran = Seen::collect(|| self.run());
            (self, ran)
        };
        if holds_up_workers {
            host.reserved_workers.run(work).await
        } else {
            context.on_worker(&principal, limits, work).await
        }
    }
}
