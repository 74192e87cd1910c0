//! Passes the requests of a session to the router.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use photondb_reql::{ErrorKind, Reason, ReqlError};
use photondb_server::database::OpenDatabase;
use photondb_server::handles::{Handle, HandleSource};
use photondb_server::limits::HANDLE_LIFETIME;
use photondb_server::protocol::ClientSession;
use photondb_server::routing::{self, Class, Failure, Refusal, dispatch};
use photondb_sql_value::{Error, Result, SqlState};

use super::SqlSession;
use super::cancellation::Cancellation;
use crate::errors::{
    cancelled, from_reql, outcome_unknown, rows_lost, transaction_lost, unsupported_by_leader,
};
use crate::host::{Host, RowStream};
use crate::request::{Request, Response};
use crate::wire::{Answer, Message, Wire};

/// The rows of a result that have not arrived.
pub(super) enum Rest {
    Local(Box<RowStream>),
    Remote(Handle),
}

type Batch = (Response, Option<Rest>);

/// Routes a request that has no more rows than its response, apart from any statement.
pub(super) async fn dispatch_aside(
    client: &ClientSession,
    handles: &mut HandleSource,
    request: Request,
) -> Result<Response> {
    let cancellation = &Cancellation::default();
    let mut routed = Routed { client, cancellation, handles, request: Arc::new(request) };
    Ok(dispatch(client.context().backend.as_ref(), &mut routed).await?.0)
}

impl SqlSession {
    pub(super) async fn dispatch(&mut self, request: Request) -> Result<Batch> {
        let Self { client, cancellation, handles, .. } = self;
        let mut routed = Routed { client, cancellation, handles, request: Arc::new(request) };
        let batch = dispatch(client.context().backend.as_ref(), &mut routed).await?;
        if !routed.request.commits() {
            // The statement may have waited, and then read what was written after a revocation.
            client.lease().check().map_err(from_reql)?;
        }
        Ok(batch)
    }

    /// Gets the next rows. `timeout` applies if the statement that opened them has ended.
    pub(super) async fn fetch_batch(&mut self, rest: Rest, timeout: Option<Duration>) -> Result<Batch> {
        let Self { client, cancellation, .. } = self;
        client.lease().check().map_err(from_reql)?;
        cancellation.resume(timeout)?;
        match rest {
            Rest::Local(stream) => {
                cancellation.set_flag(stream.cancel().clone());
                let (response, stream) = cancellation.supervise(pin!(stream.fetch(client.context()))).await?;
                Ok((response, stream.map(Rest::Local)))
            }
            Rest::Remote(handle) => {
                let message = Message::Fetch(handle.id());
                call(cancellation, handle, message, |_| rows_lost()).await?.ok_or_else(rows_lost)
            }
        }
    }
}

struct Routed<'a> {
    client: &'a ClientSession,
    cancellation: &'a Cancellation,
    handles: &'a mut HandleSource,
    request: Arc<Request>,
}

impl routing::Request for Routed<'_> {
    type Reply = Batch;
    type Error = Error;

    fn class(&self) -> impl Class {
        match self.request.access() {
            routing::Access::Read if self.accepts_old_data() => routing::Access::OutdatedRead,
            access => access,
        }
    }

    async fn run(&mut self, database: Arc<OpenDatabase>) -> Result<Batch, Failure<Error>> {
        let Self { client, cancellation, request, .. } = self;
        client.lease().check().map_err(from_reql)?;
        let work =
            pin!(Host::serve(client.context(), &database, client.principal(), cancellation.flag(), request));
        match cancellation.supervise(work).await {
            Ok((response, stream)) => Ok((response, stream.map(Rest::Local))),
            Err(error) if error.reason() == Reason::NeedsLeader => Err(Failure::Declined(error)),
            Err(error) => Err(error.into()),
        }
    }

    async fn forward(&mut self) -> Result<Batch, Failure<Error>> {
        let handle = self.handles.create();
        let message = Message::Run(handle.id(), Arc::clone(&self.request));
        let batch = Box::pin(call(self.cancellation, handle, message, |error| self.not_answered(error)))
            .await
            .map_err(|error| self.locate(error))?;
        batch.ok_or_else(|| Failure::Declined(self.unavailable("the cluster has no leader")))
    }

    fn refused(&self, refusal: Refusal) -> Error {
        match refusal {
            Refusal::Unavailable(outage) => self.unavailable(&outage.to_string()),
            Refusal::HandleLost => transaction_lost(),
            Refusal::OutcomeUnknown | Refusal::NotRepeated => outcome_unknown(),
        }
    }
}

impl Routed<'_> {
    /// Never for a restricted user, because old rows could satisfy a row rule that current ones do not.
    fn accepts_old_data(&self) -> bool {
        self.request.facts.settings.accepts_old_data()
            && self
                .client
                .context()
                .catalog()
                .is_some_and(|state| !state.is_restricted(self.client.principal()))
    }

    /// The leader counts positions from the start of the statement, and the client from the start of its whole text.
    fn locate(&self, error: Error) -> Error {
        match (error.position(), self.request.work.statement()) {
            (Some(position), Some(statement)) => error.with_position(position + statement.offset()),
            _ => error,
        }
    }

    fn unavailable(&self, message: &str) -> Error {
        match self.request.transaction {
            Some(_) => transaction_lost(),
            None => Error::new(SqlState::CANNOT_CONNECT_NOW, message),
        }
    }

    fn not_answered(&self, error: ReqlError) -> Error {
        match error.kind {
            ErrorKind::OpFailed if error.reason == Reason::NoProcedure => unsupported_by_leader(),
            ErrorKind::OpIndeterminate if self.request.commits() => {
                outcome_unknown().with_detail(error.message)
            }
            ErrorKind::OpIndeterminate | ErrorKind::OpFailed => self.unavailable(&error.message),
            _ => from_reql(error),
        }
    }
}

/// Sends a message about a handle. `None` if it has reached a server that no longer leads.
async fn call(
    cancellation: &Cancellation,
    mut handle: Handle,
    message: Message,
    not_answered: impl FnOnce(ReqlError) -> Error,
) -> Result<Option<Batch>> {
    let work = async {
        let reply = handle.call(message.to_call(), &cancellation.flag()).await;
        let reply = reply.map_err(|failure| match (failure.kind, failure.reason) {
            (ErrorKind::OpFailed, Reason::Cancelled) => cancelled(),
            _ => not_answered(failure.error),
        })?;
        let result = match Answer::from_bytes(&reply)? {
            Answer::Done(response) if response.has_more => {
                handle.keep_renewing(HANDLE_LIFETIME);
                return Ok(Some((response, Some(Rest::Remote(handle)))));
            }
            Answer::Done(response) => Ok(Some((response, None))),
            Answer::FailedBecause(error, reason) => Err(error.because(reason)),
            Answer::Failed(error) => Err(error),
            Answer::NotLeader => Ok(None),
        };
        handle.forget();
        result.map_err(|error| match error.reason() {
            Reason::UnreadableMessage => unsupported_by_leader(),
            _ => error,
        })
    };
    cancellation.supervise(pin!(work)).await
}
