//! Running queries, for all protocols.
//!
//! Queries that are probably short run on the thread of their connection, and their plans are
//! cached. A query that takes longer than expected is stopped there before it has changed anything,
//! and runs again on a worker like all other queries. In a cluster, short writes are staged, because
//! they wait for other servers, and those for partitions are forwarded.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_base::inline_budget::{OverBudget, run_inline};
use photondb_catalog::Principal;
use photondb_exec::{
    Answer, BatchLimits, Executor, Failure, MemoryUse, Priority, Request, RestrictedLimits, ResultStream,
};
use photondb_reql::{Bindings, Query, ReqlError, StartQuery, decode_query};
use photondb_storage::{Acknowledgement, Seen, StagedWrite};
use photondb_table::collect_forwarded;

use crate::access::request_too_large;
use crate::admission::Admitted;
use crate::auth::SessionLease;
use crate::context::Context;
use crate::database::OpenDatabase;
pub use crate::forwarded_query::ForwardedQuery;
use crate::job_control::{is_job_control, with_priority};
use crate::known_queries::{self, KnownQuery};
use crate::limits::{INLINE_BUDGET, INLINE_QUERY_BYTES_MAX};
use crate::metrics::{ProtocolMetrics, QueryKind};
use crate::query_log::LoggedQuery;
use crate::workers::guarded;

/// Runs the queries of one client.
#[derive(Clone)]
pub struct QueryRunner {
    /// The state that all connections of the server share.
    pub context: Arc<Context>,
    /// The database on which the queries run.
    pub database: Arc<OpenDatabase>,
    /// On whose behalf they run.
    pub principal: Principal,
    /// For how long the login is valid.
    pub lease: SessionLease,
    /// The counters of the client's protocol.
    pub metrics: Arc<ProtocolMetrics>,
}

/// A query that has been read, and how it runs.
pub enum ReadyQuery {
    /// A short query with a cached plan, and its values.
    Known(Arc<KnownQuery>, Bindings),
    /// A short query without a cached plan.
    Short(Box<StartQuery>),
    /// A query that may take long.
    Long(Box<StartQuery>),
}

/// Where a query begins.
pub enum Start {
    /// On the thread of its connection.
    Inline,
    /// On the thread of its connection, with a write that other servers have to store.
    Staged,
    /// On a worker, because it may take long.
    OnWorker,
}

/// How far a query has got on the thread of its connection.
pub enum Staging<T> {
    /// To its end. The caller must append the write, and hold back the response until it is applied.
    Ended(Result<T, Failure>, Option<StagedWrite>),
    /// It has changed nothing, and continues in [`QueryRunner::run_long`].
    Unfinished(Option<ForwardedQuery>),
}

/// A query that does not end on the thread of its connection.
pub enum LongQuery {
    /// It runs from its beginning.
    OnWorker(ReadyQuery),
    /// Only its write is left, for which it needs no thread.
    Forwarded(ForwardedQuery),
}

impl LongQuery {
    /// The rest of a short query.
    pub fn unfinished(forwarded: Option<ForwardedQuery>, wire: &[u8]) -> Result<Self, ReqlError> {
        match forwarded {
            Some(forwarded) => Ok(Self::Forwarded(forwarded)),
            None => decode_again(wire).map(Self::OnWorker),
        }
    }
}

impl ReadyQuery {
    /// Finds the cached plan of a query in its wire form, before the query is decoded.
    pub fn recognize(wire: &[u8]) -> Option<Self> {
        known_queries::recognize(wire).map(|(query, bindings)| Self::Known(query, bindings))
    }

    /// Decides how a decoded query runs. Caches the plans of short ones.
    pub fn new(query: Box<StartQuery>, wire: &[u8], runner: &QueryRunner) -> Self {
        if wire.len() > INLINE_QUERY_BYTES_MAX
            || !runner.database.executor.is_cheap_for(&query, &runner.principal)
        {
            return Self::Long(query);
        }
        match known_queries::learn(&query, wire) {
            Some((known, bindings)) => Self::Known(known, bindings),
            None => Self::Short(query),
        }
    }

    /// Where the query begins.
    pub fn start(&self, database: &OpenDatabase) -> Start {
        match self {
            Self::Known(known, _) if known.writes && database.engine.is_replicated() => {
                // A commit has to hold its locks until it is applied.
                if known.plan.is_transaction() { Start::OnWorker } else { Start::Staged }
            }
            Self::Known(known, _) if known.is_probably_long() => Start::OnWorker,
            Self::Known(..) | Self::Short(_) => Start::Inline,
            Self::Long(_) => Start::OnWorker,
        }
    }

    fn run(
        self,
        executor: &Executor,
        principal: Principal,
        cancel: Cancel,
        memory: Arc<MemoryUse>,
    ) -> Result<Answer, Failure> {
        match self {
            Self::Known(known, bindings) => {
                executor.run_prepared(&known.plan, bindings, principal, cancel, memory)
            }
            Self::Short(query) | Self::Long(query) => {
                executor.run(Request { query, principal, cancel, memory })
            }
        }
    }

    /// Whether the client wants no response.
    pub fn noreply(&self) -> bool {
        match self {
            Self::Known(known, _) => known.noreply,
            Self::Short(query) | Self::Long(query) => query.flag("noreply", false),
        }
    }

    /// The sizes of batches.
    pub fn limits(&self) -> BatchLimits {
        match self {
            Self::Known(known, _) => known.limits,
            Self::Short(query) | Self::Long(query) => BatchLimits::of(query),
        }
    }
}

impl QueryRunner {
    /// Counts a query. Fails if the user or the address has sent too many, or the login has ended.
    pub fn count(&self) -> Result<(), ReqlError> {
        self.context.process.activity.count_query();
        self.lease.check()?;
        if let Some(limits) = self.restricted_limits() {
            self.context.access.check_restricted_query(&self.principal, &limits, Instant::now())?;
        }
        self.context.access.check_query(&self.principal)
    }

    /// Fails if the client is restricted, and a request of this size is too large for it.
    pub fn check_size(&self, bytes: usize) -> Result<(), ReqlError> {
        let limits = (bytes > INLINE_QUERY_BYTES_MAX).then(|| self.restricted_limits()).flatten();
        match limits.map(|limits| limits.request_bytes_max) {
            Some(bytes_max) if bytes > bytes_max => Err(request_too_large(bytes_max)),
            _ => Ok(()),
        }
    }

    /// Runs work of this client on a worker. That of a restricted client waits for its turn.
    pub async fn on_worker<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReqlError> {
        self.context.on_worker(&self.principal, self.restricted_limits(), work).await
    }

    /// The same with a priority. Restricted clients cannot use the reserved workers.
    pub async fn on_worker_with<T: Send + 'static>(
        &self,
        priority: Priority,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReqlError> {
        if priority == Priority::Urgent && self.restricted_limits().is_none() {
            return Box::pin(self.context.workers.run_urgent(work)).await;
        }
        self.on_worker(work).await
    }

    /// Prepares the rest of a result to be kept as a cursor. Fails if the client is restricted, and has too many.
    pub fn keep_cursor(&self, stream: Box<dyn ResultStream>) -> Result<Box<dyn ResultStream>, ReqlError> {
        match self.restricted_limits() {
            Some(limits) => self.context.access.count_cursor(&self.principal, &limits, stream),
            None => Ok(stream),
        }
    }

    /// The limits of the client, if it is restricted.
    pub fn restricted_limits(&self) -> Option<RestrictedLimits> {
        self.database.executor.restricted_limits(&self.principal)
    }

    /// Runs a short query on this thread. `respond` reads the first rows and creates the response.
    /// Returns `None` if that takes too long. The query has changed nothing then. Otherwise, the caller must hold back the
    /// response until what it has seen is durable.
    pub fn run_short<T>(
        &self,
        query: ReadyQuery,
        wire: &[u8],
        cancel: &Cancel,
        respond: impl FnOnce(Answer) -> Result<T, Failure>,
    ) -> Option<(Result<T, Failure>, Option<Seen>)> {
        let executor = &self.database.executor;
        let known = if let ReadyQuery::Known(known, _) = &query { Some(Arc::clone(known)) } else { None };
        let work = || respond(query.run(executor, self.principal.clone(), cancel.clone(), Arc::default())?);
        let logged = LoggedQuery::begin(wire);
        let (result, seen) =
            Seen::collect(|| run_inline(INLINE_BUDGET, || guarded(work).unwrap_or_else(failure)));
        match (&known, &result) {
            (Some(known), Ok(_)) => known.note_short_run(),
            (Some(known), Err(OverBudget)) => known.note_long_run(),
            (None, _) => {}
        }
        let result = result.ok()?;
        if let Some(logged) = logged {
            logged.end(self.principal.user(), result.as_ref().err());
        }
        Some((result, seen))
    }

    /// [`QueryRunner::run_short`] for a query that may stage or forward a write.
    pub fn run_staged<T>(
        &self,
        query: ReadyQuery,
        wire: &[u8],
        cancel: &Cancel,
        respond: impl FnOnce(Answer) -> Result<T, Failure>,
    ) -> Staging<T> {
        let executor = &self.database.executor;
        let may_forward = matches!(&query, ReadyQuery::Known(known, _) if executor.may_forward(&known.plan, &self.principal));
        let run = || query.run(executor, self.principal.clone(), cancel.clone(), Arc::default());
        let work = || match if may_forward { collect_forwarded(run) } else { (run(), None) } {
            (Ok(answer), Some(write)) => ControlFlow::Continue(ForwardedQuery::new(&answer, write)),
            (answer, _) => ControlFlow::Break(answer.and_then(respond)),
        };

        let logged = LoggedQuery::begin(wire);
        let (ran, write) = StagedWrite::collect(|| run_inline(INLINE_BUDGET, || guarded(work)));
        let result = match ran {
            Ok(Ok(ControlFlow::Break(result))) => result,
            Ok(Err(crash)) => failure(crash),
            Ok(Ok(ControlFlow::Continue(forwarded))) => return Staging::Unfinished(forwarded),
            Err(OverBudget) => return Staging::Unfinished(None),
        };
        if let Some(logged) = logged {
            logged.end(self.principal.user(), result.as_ref().err());
        }
        Staging::Ended(result, write)
    }

    /// Runs a query that is listed as a job. `respond` reads the first rows and creates the response.
    pub async fn run_long<T: Send + 'static>(
        &self,
        query: LongQuery,
        wire: Bytes,
        cancel: &Cancel,
        admitted: Admitted,
        respond: impl FnOnce(Answer) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let memory = Arc::<MemoryUse>::default();
        let principal = self.principal.clone();
        let cancel = cancel.clone();
        let jobs = &self.context.process.jobs;
        let job = jobs.begin(principal.clone(), wire.clone(), cancel.clone(), Arc::clone(&memory));

        let query = match query {
            LongQuery::OnWorker(query) => query,
            LongQuery::Forwarded(forwarded) => {
                let logged = LoggedQuery::begin(&wire);
                if let Some(answer) = forwarded.finish(&cancel).await {
                    if let Some(logged) = logged {
                        logged.end(principal.user(), answer.as_ref().err());
                    }
                    return answer.and_then(respond);
                }
                decode_again(&wire).or_else(failure)?
            }
        };

        if let ReadyQuery::Known(known, _) = &query {
            known.note_long_run();
        }
        let priority = match &query {
            ReadyQuery::Known(known, _) if known.is_urgent => Priority::Urgent,
            ReadyQuery::Long(query) if is_job_control(&query.ast) => Priority::Urgent,
            _ => Priority::Normal,
        };
        let respond = move |answer| respond(with_priority(answer, priority));
        let database = Arc::clone(&self.database);
        let work = move || {
            let (_job, _admitted) = (job, admitted);
            let logged = LoggedQuery::begin(&wire);
            let result = query.run(&database.executor, principal.clone(), cancel, memory).and_then(respond);
            if let Some(logged) = logged {
                logged.end(principal.user(), result.as_ref().err());
            }
            result
        };
        self.on_worker_with(priority, work).await.unwrap_or_else(failure)
    }

    /// Adds a finished query to the metrics.
    pub fn record(&self, kind: QueryKind, rows: usize, elapsed: Duration) {
        self.metrics.record(kind, elapsed);
        self.metrics.rows.add(rows);
    }
}

/// Decodes a short query again, because it has to run on a worker.
fn decode_again(wire: &[u8]) -> Result<ReadyQuery, ReqlError> {
    match decode_query(wire)? {
        Query::Start(query) => Ok(ReadyQuery::Long(query)),
        _ => Err(ReqlError::internal("A short query is not a query of the type START.")),
    }
}

/// The result of a query that panicked or was not started. It has no writes whose durability the response
/// must wait for.
pub fn failure<T>(error: ReqlError) -> Result<T, Failure> {
    Err(Failure { error, acknowledgement: Acknowledgement::default() })
}
