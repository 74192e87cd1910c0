//! Running operations. Each step is tried on the connection's task, and repeated on a worker if it turns out to be large.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_graphql::{Error, Operation, OperationKind, Request, Responder, Target, parse_json};
use photondb_reql::{ErrorKind, ReqlError, TreeBudget};
use photondb_server::protocol::{ClientQuery, ClientSession, QueryAnswer};

use super::failure::Failure;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::INLINE_ANSWER_BYTES_MAX;
use crate::stack::with_room;

/// Requests larger than this, in bytes, are read on a worker.
const INLINE_REQUEST_BYTES_MAX: usize = 16 * 1024;

/// A client of one database.
#[derive(Clone)]
pub(super) struct Runner {
    pub(super) shared: Arc<Shared>,
    pub(super) session: ClientSession,
    pub(super) database: Arc<str>,
}

/// An operation with its query in the form that a session runs.
pub(super) struct Prepared {
    pub(super) kind: OperationKind,
    pub(super) query: ClientQuery,
    pub(super) responder: Arc<Responder>,
}

impl From<Operation> for Prepared {
    fn from(Operation { kind, query, responder, .. }: Operation) -> Self {
        Self { kind, query: ClientQuery::of_tree(query), responder }
    }
}

/// The bytes that a step has used on the connection's task.
#[derive(Default)]
struct InlineBudget(Cell<usize>);

impl TreeBudget for InlineBudget {
    fn take(&self, bytes: usize) -> Result<(), ReqlError> {
        self.0.set(self.0.get() + bytes);
        if self.0.get() > INLINE_ANSWER_BYTES_MAX {
            Err(ReqlError::resource_limit("This needs a worker."))
        } else {
            Ok(())
        }
    }
}

/// A large response, which keeps its share of the memory for queries until it is sent.
struct Budgeted<B> {
    json: Vec<u8>,
    _budget: B,
}

impl<B> AsRef<[u8]> for Budgeted<B> {
    fn as_ref(&self) -> &[u8] {
        &self.json
    }
}

impl Runner {
    async fn on_worker<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        self.shared
            .context
            .on_worker(self.session.principal(), self.session.restricted_limits(), work)
            .await?
    }

    fn budget(&self) -> impl TreeBudget + Send + use<> {
        self.shared.context.parse_budget().within(self.session.restricted_limits())
    }

    pub(super) async fn parse(&self, json: Bytes) -> Result<Datum, Error> {
        if json.len() <= INLINE_REQUEST_BYTES_MAX {
            parse_json(&json)
        } else {
            self.on_worker(move || parse_json(&json)).await
        }
    }

    pub(super) async fn prepare(&self, request: &Request) -> Result<Prepared, Failure> {
        let state = self.shared.metadata();
        let principal = self.session.principal();
        let inline = || {
            let target = Target::new(&state, principal, &self.database);
            self.shared
                .endpoint
                .graphql
                .prepare_cached(target, request, &InlineBudget::default())?
                .ok()
                .map(Prepared::from)
        };
        if let Some(prepared) = with_room(inline) {
            return Ok(prepared);
        }
        let runner = self.clone();
        let request = request.clone();
        let prepare = move || {
            let target = Target::new(&state, runner.session.principal(), &runner.database);
            runner.shared.endpoint.graphql.prepare(target, &request, &runner.budget()).map(Prepared::from)
        };
        self.on_worker(prepare).await.map_err(|error| {
            // A valid request is counted when its query runs.
            let counted =
                self.shared.context.count_request(principal, self.session.restricted_limits().as_ref());
            counted.err().map_or(error, Error::Query).into()
        })
    }

    /// Runs a query or a mutation, and returns the JSON of its response.
    pub(super) async fn execute(&self, prepared: Prepared) -> Result<Bytes, Failure> {
        let writes = matches!(prepared.kind, OperationKind::Mutation);
        let error = match self.session.run(prepared.query).await.map(|reply| reply.answer) {
            Ok(QueryAnswer::Atom(result)) => match self.respond(&prepared.responder, result).await {
                Ok(json) => return Ok(json),
                Err(error) if writes => {
                    let message =
                        format!("The mutation has been committed, but its response failed: {error}");
                    ReqlError::op_indeterminate(message).into()
                }
                Err(error) => error.into(),
            },
            Ok(_) => ReqlError::internal("An operation has not returned a value.").into(),
            Err(failure) => {
                let cause = failure.error.clone();
                // In a read, only the limit of rows raises such an error.
                let is_too_large = cause.kind == ErrorKind::User && !writes;
                let error =
                    if is_too_large { HttpError::too_large(failure.error.message) } else { failure.into() };
                return Err(Failure::of_execution(error).with_details(&prepared.responder, &cause));
            }
        };
        Err(Failure::of_execution(error))
    }

    pub(super) async fn respond(&self, responder: &Arc<Responder>, result: Datum) -> Result<Bytes, Error> {
        if let Ok(json) = with_room(|| responder.respond(&result, &InlineBudget::default())) {
            return Ok(json.into());
        }
        let responder = Arc::clone(responder);
        let budget = self.budget();
        let respond = move || {
            Ok(Bytes::from_owner(Budgeted { json: responder.respond(&result, &budget)?, _budget: budget }))
        };
        self.on_worker(respond).await
    }
}
