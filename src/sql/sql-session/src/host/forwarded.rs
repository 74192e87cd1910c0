//! Answers the messages of sessions at other servers.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_reql::ReqlError;
use photondb_server::database::OpenDatabase;
use photondb_server::handles::{HandleId, HandleTable};
use photondb_server::procedures::LeaderCall;
use photondb_server::routing::{self, Access, Class, Failure, Refusal, dispatch};
use photondb_server::{BoxFuture, Context, guarded};
use photondb_sql_value::Result;
use photondb_sql_value::budget::measure;

use super::{Host, RowStream};
use crate::errors::{database_closed, from_handle, from_reql, outcome_unknown, rows_lost, transaction_lost};
use crate::limits::ConversionLimits;
use crate::request::{Response, Work};
use crate::statement::INLINE_TEXT_BYTES_MAX;
use crate::wire::{Answer, Message, Revision, Wire};

pub(crate) struct ForwardedCalls(pub(crate) Revision);

impl LeaderCall for ForwardedCalls {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            let _admitted = context.admission.admit(bytes.len(), async || ()).await;
            let answer = match decode(context, principal, bytes).await {
                Ok(message) => {
                    let mut received = Received { context, principal, message, revision: self.0 };
                    dispatch(context.backend.as_ref(), &mut received).await.unwrap_or_else(|answer| *answer)
                }
                Err(error) => Answer::Failed(error),
            };

            Ok(match answer {
                Answer::Failed(error) if self.0 == Revision::Second => {
                    let reason = error.reason();
                    Answer::FailedBecause(error, reason).to_bytes()
                }
                answer => answer.to_bytes(),
            })
        })
    }
}

async fn decode(context: &Context, principal: &Principal, bytes: Bytes) -> Result<Message> {
    if bytes.len() <= INLINE_TEXT_BYTES_MAX {
        return guarded(|| Message::from_bytes(&bytes)).map_err(from_reql)?;
    }
    // The settings of the session are not known yet, so it may use as much memory as any can.
    let mut limits = ConversionLimits::new(context, principal, Some(usize::MAX));
    let read = move || Ok(measure(|| Message::from_bytes(&bytes))?.0);
    context.on_worker(principal, limits.restricted, move || limits.run(read)).await.map_err(from_reql)?
}

struct Received<'a> {
    context: &'a Context,
    principal: &'a Principal,
    message: Message,
    revision: Revision,
}

impl routing::Request for Received<'_> {
    type Reply = Answer;
    type Error = Box<Answer>;

    fn class(&self) -> impl Class {
        match &self.message {
            Message::Run(_, request) => match request.access() {
                // Its unread rows must be where the next fetch arrives.
                Access::Read => Access::AtLeader,
                access => access,
            },
            Message::Fetch(_) => Access::Pinned,
            Message::Renew(_) | Message::Release(_) => Access::AtLeader,
        }
    }

    async fn run(&mut self, database: Arc<OpenDatabase>) -> Result<Answer, Failure<Self::Error>> {
        Ok(Answer::Done(self.serve(&database).await.map_err(|error| Box::new(Answer::Failed(error)))?))
    }

    /// The server of the session routes it again.
    async fn forward(&mut self) -> Result<Answer, Failure<Self::Error>> {
        Ok(Answer::NotLeader)
    }

    fn refused(&self, refusal: Refusal) -> Self::Error {
        Box::new(match (refusal, &self.message) {
            (Refusal::Unavailable(_), _) => Answer::NotLeader,
            (Refusal::HandleLost, Message::Fetch(_)) => Answer::Failed(rows_lost()),
            (Refusal::HandleLost, _) => Answer::Failed(transaction_lost()),
            (Refusal::OutcomeUnknown | Refusal::NotRepeated, _) => Answer::Failed(outcome_unknown()),
        })
    }
}

impl Received<'_> {
    /// Ends an entry, with its locks, when the server of its session has failed.
    fn lease(&self, handles: &HandleTable, id: HandleId) {
        if self.revision == Revision::Second {
            handles.lease(id, self.principal);
        }
    }

    async fn serve(&self, database: &Arc<OpenDatabase>) -> Result<Response> {
        let Self { context, principal, message, .. } = self;
        let handles = &database.handles;
        let (running, served) = match message {
            Message::Run(id, request) => {
                let convert = |error| from_handle(error, database_closed);
                if matches!(request.work, Work::Execute(_)) {
                    handles.check_limit(principal).map_err(convert)?;
                }
                let cancel = Cancel::default();
                let running = handles.begin_request(*id, principal, cancel.clone()).map_err(convert)?;
                self.lease(handles, *id);
                if let Some(part) = &request.transaction {
                    handles.renew(part.id, principal);
                }

                let served = Host::serve(context, database, principal, cancel, request).await;

                // A transaction has no entry before its first request, whose lease has covered it so far.
                if let Some(part) = &request.transaction {
                    self.lease(handles, part.id);
                }
                (running, served)
            }
            Message::Fetch(id) => {
                let (rows, running) = handles
                    .check_out(*id, principal, |rows: &RowStream| rows.cancel().clone())
                    .map_err(|error| from_handle(error, rows_lost))?;
                self.lease(handles, *id);
                (running, rows.fetch(context).await)
            }
            Message::Renew(id) => {
                handles.renew(*id, principal);
                return Ok(Response::default());
            }
            Message::Release(id) => {
                handles.release(*id, principal);
                return Ok(Response::default());
            }
        };
        let (response, rest) = served?;
        match rest {
            Some(rows) => running.finish_with(rows),
            None => running.finish(),
        }
        Ok(response)
    }
}
