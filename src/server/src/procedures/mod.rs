//! Procedures: functions of a protocol that read and write documents, and run where these are.
//!
//! As a transaction from a follower, such a function would need a round trip for each read, and conflict on every hot key.
//! Instead, the protocol registers it at all servers, and passes requests to [`ClientSession::call`]. Calls that write wait
//! in a queue with one writer, so those of the same queue never conflict.
//!
//! [`ClientSession::call`]: crate::protocol::ClientSession::call

mod call;
mod envelope;
mod job;
mod journal;
mod queue;
mod reports;

use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use photondb_base::Cancel;
use photondb_base::inline_budget::run_inline;
use photondb_reql::{Reason, ReqlError};
use photondb_storage::Acknowledgement;

pub use call::{CALL_BYTES_MAX, Call};
pub use envelope::CallForm;
pub use job::CallOutline;
use job::run_listed;
pub use journal::JournalReader;
pub use photondb_catalog::Permission;
pub use photondb_exec::{DocumentTable, Documents, TableSetup, WriteMark};
pub use photondb_table::{DatumRange, Direction, Durability, Flow};
pub(crate) use queue::CallQueues;
pub use reports::Report;
pub(crate) use reports::{ALL_REPORTS, AllReports};

use photondb_storage::Seen;

use crate::auth::{PORT_KEYS, answer_call};
use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::durability::{wait_for_log, wait_for_seen};
use crate::files;
use crate::limits::{INLINE_BUDGET, INLINE_QUERY_BYTES_MAX};
use crate::protocol::Principal;
use crate::workers::guarded;

/// A function that answers the requests of a protocol.
///
/// It may run several times for one call, and only its last result counts. So it must not change anything except
/// documents, and caches. It may start on a thread of the network: before long computations, it must ask
/// [`inline_budget`](photondb_base::inline_budget), and give up if that fails.
pub trait Procedure: Send + Sync {
    /// Returns the reply to a request. After an error, nothing is written.
    fn run(&self, documents: &mut Documents, request: &Bytes) -> Result<Bytes, ReqlError>;

    /// Whether the command line may call it at the port for drivers. It must then distrust its requests.
    fn is_open_to_drivers(&self) -> bool {
        false
    }

    /// Describes a request for `jobs` and `slow_queries`. `None` for the server's own work, which is not listed.
    fn outline(&self, _principal: &Principal, _request: &Bytes) -> Option<CallOutline> {
        None
    }
}

/// A function that answers calls of [`Call::at_leader`] and may wait, for example to check a credential for a proxy. It gets
/// no documents, and must check the principal itself. It may be repeated after an election.
pub trait LeaderCall: Send + Sync {
    /// Returns the reply to a request.
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>>;
}

/// Functions by their names. All servers of a cluster must have the same, whichever ports they open.
pub struct Registry<T: ?Sized>(ArcSwap<Vec<(&'static str, Arc<T>)>>);

impl<T: ?Sized> Default for Registry<T> {
    fn default() -> Self {
        Self(ArcSwap::default())
    }
}

impl<T: ?Sized> Registry<T> {
    /// Adds a function, unless there is one with this name.
    pub fn register(&self, name: &'static str, function: Arc<T>) {
        self.0.rcu(|all| {
            let new = all.iter().all(|(other, _)| *other != name).then(|| (name, Arc::clone(&function)));
            all.iter().cloned().chain(new).collect::<Vec<_>>()
        });
    }

    /// The function with a name.
    pub fn find(&self, name: &str) -> Option<Arc<T>> {
        self.0.load().iter().find(|(other, _)| *other == name).map(|(_, function)| Arc::clone(function))
    }

    pub(crate) fn all(&self) -> Vec<Arc<T>> {
        self.0.load().iter().map(|(_, function)| Arc::clone(function)).collect()
    }
}

/// Runs a call on a database of this process, and waits until its writes have their durability.
pub async fn run_call(
    context: &Context,
    database: &Arc<OpenDatabase>,
    principal: &Principal,
    call: Call,
) -> Result<Bytes, ReqlError> {
    let Call { procedure, queue, request, .. } = call;
    if procedure.as_str() == PORT_KEYS {
        // No principal of a client may write these rows, so a procedure could not.
        return Box::pin(answer_call(context, principal, request)).await.map_err(|failure| failure.error);
    }
    if procedure.as_str() == files::PROCEDURE {
        // Restricted users have files, too, and no documents of procedures.
        return Box::pin(files::answer(context, database, principal, request)).await;
    }
    let Some(procedure) = context.process.procedures.find(&procedure) else {
        let missing = || {
            ReqlError::op_failed(format!("This server has no procedure `{procedure}`."))
                .because(Reason::NoProcedure)
        };
        let function = context.process.leader_calls.find(&procedure).ok_or_else(missing)?;
        return function.run(context, principal, request).await;
    };
    context.process.activity.count_query();
    context.access.check_query(principal)?;
    if let Some(queue) = queue {
        return CallQueues::run(database, &context.workers, queue, procedure, principal.clone(), request)
            .await;
    }
    let is_short = request.len() <= INLINE_QUERY_BYTES_MAX;
    let read = || database.executor.read_documents(principal, |documents| procedure.run(documents, &request));
    let inline = is_short.then(|| Seen::collect(|| run_inline(INLINE_BUDGET, || guarded(read))));
    let reply = match inline {
        Some((Ok(reply), seen)) => wait_for_seen(seen).await.and(reply),
        _ => {
            let (database, principal) = (Arc::clone(database), principal.clone());
            let read = move || {
                let jobs = &database.sources.process.jobs;
                database.executor.read_documents(&principal, |documents| {
                    run_listed(jobs, &mut None, &Cancel::default(), procedure.as_ref(), documents, &request)
                })
            };
            Box::pin(context.workers.run(read)).await
        }
    };
    wait_for_log(database, Acknowledgement::default()).await?;
    reply?
}
