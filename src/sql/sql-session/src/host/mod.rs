//! Runs the requests of sessions on a database of this process.

mod acting;
mod administration;
mod advisory;
mod completeness;
mod copy;
mod definition;
mod descriptions;
mod environment;
mod execution;
mod forwarded;
mod locks;
mod moment;
mod names;
mod plans;
mod registration;
mod replay;
mod routines;
mod row_access;
mod sequences;
mod steps;
mod stream;
pub(crate) mod subscription;
mod system;
mod task;
mod temporary;
mod transaction;
mod truncation;

use std::path::Path;
use std::sync::Arc;

use photondb_base::Cancel;
use photondb_catalog::{Principal, is_temporary_database};
use photondb_exec::{Executor, StatementCaller, has_written};
use photondb_server::access::request_too_large;
use photondb_server::database::OpenDatabase;
use photondb_server::durability::{gather_commits, wait_for_log};
use photondb_server::handles::HandleTable;
use photondb_server::limits::{INLINE_QUERY_BYTES_MAX, WORKERS_MAX};
use photondb_server::{Context, Workers};
use photondb_sql_value::{Error, Result, SqlState};

pub(crate) use self::administration::result_columns;
use self::descriptions::Descriptions;
pub(crate) use self::forwarded::ForwardedCalls;
use self::locks::LockTable;
use self::plans::Plans;
use self::registration::Channels;
pub(crate) use self::registration::{NOTIFICATIONS_BYTES_MAX, WATCH_ANSWER_MAX};
use self::routines::Bodies;
pub use self::routines::verify_constraints;
pub(crate) use self::routines::{call_for_reql, triggers_for_reql};
pub(crate) use self::row_access::RowAccess;
pub(crate) use self::stream::RowStream;
pub(crate) use self::system::SYSTEM_NAMESPACE;
use self::system::jobs::JobHistory;
use self::task::Task;
use crate::errors::{cancelled, from_reql, outcome_unknown};
use crate::request::{Request, Response, Work};
pub(crate) use locks::lock_row_for_timer;

/// The database of a session that names none.
pub(crate) const DEFAULT_DATABASE: &str = "test";

/// A response, and the rows that it lacks.
pub(crate) type Served = (Response, Option<Box<RowStream>>);

/// What SQL keeps for one database. At a leader, it ends with the term.
pub(crate) struct Host {
    executor: Arc<Executor>,
    descriptions: Arc<Descriptions>,
    spill_directory: Option<Arc<Path>>,
    plans: Plans,
    bodies: Bodies,
    handles: Arc<HandleTable>,
    locks: Arc<LockTable>,
    channels: Arc<Channels>,
    jobs: JobHistory,
    /// For the sessions that have frozen tables or hold locks. The writers that wait for them may occupy all other workers.
    reserved_workers: Workers,
}

impl Host {
    pub(crate) fn of(database: &Arc<OpenDatabase>) -> Arc<Self> {
        let new = || {
            Arc::new(Self {
                executor: Arc::clone(&database.executor),
                descriptions: Arc::new(Descriptions::new(database)),
                spill_directory: database.spill_directory.clone(),
                plans: Plans::new(),
                bodies: Bodies::new(),
                handles: Arc::clone(&database.handles),
                locks: Arc::default(),
                channels: Arc::default(),
                jobs: JobHistory::default(),
                reserved_workers: Workers::new(WORKERS_MAX),
            })
        };
        Arc::clone(database.sql.get_or_init(|| new()))
            .downcast()
            .expect("only this crate sets the state of SQL")
    }

    /// Runs a request, and waits until its writes have their durability.
    pub(crate) async fn serve(
        context: &Context,
        database: &Arc<OpenDatabase>,
        principal: &Principal,
        cancel: Cancel,
        request: &Arc<Request>,
    ) -> Result<Served> {
        let memory_limit = request.facts.settings.memory_limit();
        let caller = database.executor.statement_caller(principal.clone(), cancel, memory_limit);
        Self::of(database).run(context, database, caller, request).await
    }

    async fn run(
        self: Arc<Self>,
        context: &Context,
        database: &OpenDatabase,
        caller: StatementCaller,
        request: &Arc<Request>,
    ) -> Result<Served> {
        if matches!(request.work, Work::Register | Work::CountRegistered | Work::Watch) {
            return Box::pin(self.serve_registration(caller.principal(), request)).await;
        }
        let input_bytes =
            if let Work::Execute(execution) = &request.work { execution.inputs.size_bytes() } else { 0 };
        admit(context, &caller, &request.work, input_bytes)?;
        self.check_temporary_schema(&request.facts)?;
        if let Work::CreateTemporarySchema(id) = request.work {
            return Box::pin(self.create_temporary_schema(
                id,
                caller.principal().clone(),
                &request.facts.database,
            ))
            .await;
        }
        // In a cluster, a commit waits for other servers.
        let is_short =
            input_bytes <= INLINE_QUERY_BYTES_MAX && !(request.commits() && database.engine.is_replicated());
        if is_short && request.work.is_commit() {
            gather_commits(database).await;
        }
        let limits = caller.restricted_limits();
        let principal = caller.principal().clone();
        let (result, acknowledgement) =
            Task::new(self, context, caller, request)?.complete(context, is_short).await?;
        wait_for_log(database, acknowledgement).await.map_err(from_reql)?;
        let (response, mut stream) = result?;
        if let (Some(stream), Some(limits)) = (&mut stream, limits) {
            stream.count = Some(
                context
                    .access
                    .enter_cursor(&principal, &limits, has_written(acknowledgement))
                    .map_err(from_reql)?,
            );
        }
        Ok((response, stream))
    }

    pub(crate) fn connect(&self, name: &str) -> Result<Served> {
        let name = match self.descriptions.catalog.state().database(name) {
            Ok(_) if !is_temporary_database(name) => name,
            Err(_) if name == "postgres" => DEFAULT_DATABASE,
            _ => {
                return Err(Error::new(
                    SqlState::INVALID_CATALOG_NAME,
                    format!("database \"{name}\" does not exist"),
                ));
            }
        };
        Ok((Response { text: name.to_owned(), ..Response::default() }, None))
    }
}

/// Counts a statement. Fails if its user has sent too many, or may not send such a large one.
fn admit(context: &Context, caller: &StatementCaller, work: &Work, input_bytes: usize) -> Result<()> {
    let limits = caller.restricted_limits();
    if let Some(limits) = limits.filter(|limits| {
        input_bytes + work.statement().map_or(0, |statement| statement.text().len())
            > limits.request_bytes_max
    }) {
        return Err(from_reql(request_too_large(limits.request_bytes_max)));
    }
    // Describing the tables of a restricted user may read rows each time.
    if matches!(work, Work::Connect | Work::Describe(..)) && limits.is_none()
        || matches!(work, Work::CheckAccess(_) | Work::ApplyMarkers | Work::Recall(_))
    {
        return Ok(());
    }
    context.process.activity.count_query();
    if work.is_commit() {
        return Ok(());
    }
    context.count_request(caller.principal(), limits.as_ref()).map_err(from_reql)
}

/// Layers report a cancellation or an unknown outcome in their own words. Limits that stop a statement keep their errors.
fn final_error(error: Error, cancel: &Cancel) -> Error {
    match error.state() {
        SqlState::QUERY_CANCELED if cancel.is_terminated() => {
            Error::new(error.state(), "canceling statement due to administrator command")
        }
        SqlState::TRANSACTION_RESOLUTION_UNKNOWN => error,
        SqlState::STATEMENT_COMPLETION_UNKNOWN => outcome_unknown().with_detail(error.message()),
        _ if cancel.is_cancelled() && !cancel.is_terminated() => cancelled(),
        _ => error,
    }
}
