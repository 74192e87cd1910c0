//! The subprotocol `graphql-transport-ws`.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::response::Response;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::AbortHandle;
use photondb_datum::Datum;
use photondb_graphql::limits::REQUEST_BYTES_MAX;
use photondb_graphql::{OperationKind, Request, parse_json};
use photondb_reql::ReqlError;
use photondb_server::access::{message_bytes_max, request_too_large};
use photondb_server::auth::TOKEN_BYTES_MAX;
use photondb_server::protocol::MessageQueue;
use serde_json::json;

use super::failure::Failure;
use super::runner::Runner;
use super::subscription::Subscription;
use crate::caller::Caller;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{QUERIES_PER_SOCKET_MAX, SUBSCRIPTION_ID_BYTES_MAX};
use crate::socket::{
    Client, End, FirstMessage, Login, Protocol, SocketRequest, Started, UNAUTHORIZED, Upgrade,
};

const SUBPROTOCOL: &str = "graphql-transport-ws";
const PONG: &str = r#"{"type":"pong"}"#;
const INVALID_MESSAGE: End = End::Ours(4400, "This is no valid message of graphql-transport-ws.");
const DUPLICATE_ID: End = End::Ours(4409, "A subscriber with this id already exists.");
const SECOND_INIT: End = End::Ours(4429, "Too many initialisation requests");

/// Opens a socket. A page of any origin may do so, and then has only the rights of the token that it sends.
pub(super) async fn open(shared: Arc<Shared>, mut parts: Parts) -> Result<Response, HttpError> {
    let caller = Caller::from_request_parts(&mut parts, &shared).await;
    let caller = if parts.headers.contains_key(AUTHORIZATION) { Some(caller?) } else { caller.ok() };
    let no_subprotocol = || HttpError::bad_request(format!("Expected the subprotocol {SUBPROTOCOL}."));
    let upgrade = match Upgrade::of(&mut parts).await {
        Ok(upgrade) => Ok(upgrade.with_subprotocol(SUBPROTOCOL).ok_or_else(no_subprotocol)?),
        rejected => rejected,
    };
    let database = super::database(&mut parts).await?;
    let peer = Peer::of_request(&parts.extensions)?;
    let bytes_max =
        message_bytes_max(&shared.context.process.restricted_limits.read()).min(REQUEST_BYTES_MAX);
    let request =
        SocketRequest { shared, peer, login: Login::ByMessage(caller.map(|it| it.identity)), bytes_max };
    Ok(request.accept(upgrade, move |client, _| {
        let runner = Runner { shared: Arc::clone(&client.shared), session: client.session.clone(), database };
        Connection { runner, operations: HashMap::new() }
    }))
}

struct Connection {
    runner: Runner,
    operations: HashMap<Arc<str>, Running>,
}

/// Dropping it ends its operation.
struct Running(AbortHandle);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// An operation that has ended by itself.
struct Ended {
    id: Arc<str>,
    last: Event,
}

pub(super) enum Event {
    Next(Bytes),
    Error(Failure),
    Complete,
}

impl Event {
    fn message(&self, id: &str) -> String {
        match self {
            Self::Next(payload) => {
                format!(
                    r#"{{"id":{},"type":"next","payload":{}}}"#,
                    json!(id),
                    String::from_utf8_lossy(payload)
                )
            }
            Self::Error(failure) => {
                json!({ "id": id, "type": "error", "payload": failure.errors }).to_string()
            }
            Self::Complete => json!({ "id": id, "type": "complete" }).to_string(),
        }
    }
}

/// Queues the messages of one operation.
#[derive(Clone)]
pub(super) struct Sink {
    id: Arc<str>,
    out: MessageQueue,
}

impl Sink {
    pub(super) async fn send(&self, event: Event) {
        self.out.room().await;
        self.out.push([event.message(&self.id)]);
    }

    fn start(
        &self,
        work: impl Future<Output = Event> + Send + 'static,
        started: &mut Started<Ended>,
    ) -> Running {
        let id = Arc::clone(&self.id);
        let crashed =
            |_| Event::Error(HttpError::from(ReqlError::internal("The operation has crashed.")).into());
        let ended = move |last: Result<_, _>| Ended { id, last: last.unwrap_or_else(crashed) };
        Running(started.add(|_| AssertUnwindSafe(work).catch_unwind().map(ended)))
    }
}

fn text_field<'a>(message: &'a Datum, name: &str) -> Option<&'a str> {
    message.view().get(name)?.as_str()
}

impl Protocol for Connection {
    type Ended = Ended;

    const LOGIN_MESSAGE: &'static str = "a message of the type `connection_init`";
    const LOGIN_TIMEOUT_CLOSE_CODE: u16 = 4408;
    /// After this code, clients connect again, with their current token.
    const REFUSED_CLOSE_CODE: u16 = 4403;

    fn read_first(text: &str) -> FirstMessage {
        let message = (text.len() <= 2 * TOKEN_BYTES_MAX).then(|| parse_json(text.as_bytes()).ok()).flatten();
        let message = message.unwrap_or(Datum::Null);
        match (text_field(&message, "type"), message.get("payload").and_then(|payload| payload.get("token")))
        {
            (Some("connection_init"), None | Some(Datum::Null)) => FirstMessage::UserOfRequest,
            (Some("connection_init"), Some(Datum::String(token))) => FirstMessage::Token(token.into()),
            (Some("ping"), _) => FirstMessage::Answered(PONG),
            (Some("pong"), _) => FirstMessage::Ignored,
            (Some("subscribe"), _) => FirstMessage::Ends(End::Ours(UNAUTHORIZED, "Unauthorized")),
            _ => FirstMessage::Ends(INVALID_MESSAGE),
        }
    }

    fn accepted(_client: &Client) -> String {
        r#"{"type":"connection_ack"}"#.to_owned()
    }

    async fn receive(
        &mut self,
        client: &mut Client,
        text: &str,
        started: &mut Started<Ended>,
    ) -> Result<(), End> {
        let message =
            self.runner.parse(Bytes::copy_from_slice(text.as_bytes())).await.map_err(|_| INVALID_MESSAGE)?;
        let id = text_field(&message, "id").filter(|id| (1..=SUBSCRIPTION_ID_BYTES_MAX).contains(&id.len()));
        match (text_field(&message, "type"), id) {
            (Some("ping"), _) => client.out.push([PONG.to_owned()]),
            (Some("pong"), _) => {}
            (Some("connection_init"), _) => return Err(SECOND_INIT),
            (Some("complete"), Some(id)) => drop(self.operations.remove(id)),
            (Some("subscribe"), Some(id)) if self.operations.contains_key(id) => return Err(DUPLICATE_ID),
            (Some("subscribe"), Some(id)) => {
                let request =
                    message.get("payload").and_then(|it| Request::read(&it).ok()).ok_or(INVALID_MESSAGE)?;
                client.shared.context.backend.catch_up_credentials().await;
                client.check_login()?;
                if let Err(failure) = Box::pin(self.start(client, id, request, text.len(), started)).await {
                    client.out.push([Event::Error(failure).message(id)]);
                }
            }
            _ => return Err(INVALID_MESSAGE),
        }
        Ok(())
    }

    fn finish(&mut self, client: &Client, Ended { id, last }: Ended) -> Result<(), End> {
        if self.operations.remove(&id).is_some() {
            client.out.push([last.message(&id)]);
        }
        Ok(())
    }
}

impl Connection {
    async fn start(
        &mut self,
        client: &mut Client,
        id: &str,
        request: Request,
        bytes: usize,
        started: &mut Started<Ended>,
    ) -> Result<(), Failure> {
        if self.operations.len() >= QUERIES_PER_SOCKET_MAX {
            return Err(HttpError::too_large(format!(
                "Too many operations are open (over {QUERIES_PER_SOCKET_MAX})."
            ))
            .into());
        }
        let runner = self.runner.clone();
        if let Some(limits) =
            runner.session.restricted_limits().filter(|limits| bytes > limits.request_bytes_max)
        {
            return Err(HttpError::too_large(request_too_large(limits.request_bytes_max).message).into());
        }
        let sink = Sink { id: id.into(), out: client.out.clone() };
        let prepared = runner.prepare(&request).await?;
        let running = if let OperationKind::Subscription(_) = prepared.kind {
            client.wait_to_join().await;
            // The feed is open before the next message is read, so it reports the mutations that follow on this socket.
            let subscription = Subscription::open(runner, request, prepared).await?;
            sink.start(subscription.run(sink.clone()).map(Event::Error), started)
        } else {
            let results = sink.clone();
            let executing = async move {
                let json = runner
                    .execute(prepared)
                    .await
                    .unwrap_or_else(|failure| failure.to_json().to_string().into());
                results.send(Event::Next(json)).await;
                Event::Complete
            };
            sink.start(executing, started)
        };
        self.operations.insert(id.into(), running);
        Ok(())
    }
}
