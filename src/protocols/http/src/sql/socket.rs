//! `/v1/ws` and `/ws`: the WebSockets for subscriptions.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::AbortHandle;
use photondb_server::sql_text::{SqlForm, SqlLifetime, SqlSubscriber};
use serde_json::{Value, json};
use tokio::sync::{Notify, Semaphore};
use uuid::Uuid;

use super::error_json;
use super::logins::role;
use super::message::ClientMessage;
use crate::caller::Caller;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{QUERIES_PER_SOCKET_MAX, SQL_MESSAGE_BYTES_MAX, WORKERS_PER_SOCKET_MAX};
use crate::socket::{Client, End, FirstMessage, Login, Protocol, SocketRequest, Started, Upgrade};

/// Opens a socket. A page of any origin may do so, and then has only the rights of the token that it sends.
pub(super) async fn open(
    State(shared): State<Arc<Shared>>,
    Extension(form): Extension<SqlForm>,
    caller: Result<Caller, HttpError>,
    mut parts: Parts,
) -> Result<Response, HttpError> {
    let upgrade = Upgrade::of(&mut parts).await;
    let has_header = parts.headers.contains_key(AUTHORIZATION);
    let caller = if has_header { Some(caller?) } else { caller.ok() };
    let login = match caller {
        Some(caller) if has_header || form == SqlForm::Unversioned => Login::of(&shared, caller)?,
        // The user of a cookie, or `admin` without a password.
        caller => Login::ByMessage(caller.map(|caller| caller.identity)),
    };
    let peer = Peer::of_request(&parts.extensions)?;
    let request = SocketRequest { shared, peer, login, bytes_max: SQL_MESSAGE_BYTES_MAX };
    Ok(request.accept(upgrade, move |_, _| Connection::new(form)))
}

/// The state of one WebSocket.
struct Connection {
    form: SqlForm,
    id: Arc<str>,
    subscriptions: HashMap<Arc<str>, Subscription>,
    last_number: u64,
    workers: Arc<Semaphore>,
}

/// Dropping it ends it.
struct Subscription {
    next_batch: Arc<Notify>,
    cancel: AbortHandle,
}

/// A subscription that has ended by itself.
struct Ended {
    id: Arc<str>,
    error: Value,
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.cancel.abort();
    }
}

impl Protocol for Connection {
    type Ended = Ended;

    const LOGIN_MESSAGE: &'static str = "a message of the type `authenticate` with a token,";
    const CHECKS_PASSWORD_ALWAYS: bool = true;

    fn read_first(text: &str) -> FirstMessage {
        match ClientMessage::parse(text) {
            Ok(ClientMessage::Authenticate(token)) => {
                token.map_or(FirstMessage::UserOfRequest, FirstMessage::Token)
            }
            Ok(ClientMessage::Ping(_)) => FirstMessage::Ignored,
            _ => FirstMessage::Invalid,
        }
    }

    /// It names the only protocol that there is, whichever the client has asked for.
    fn accepted(client: &Client) -> String {
        let principal = client.session.principal();
        let message = json!({
            "type": "auth_success",
            "user": principal.uid().as_deref(),
            "role": role(&client.shared.metadata(), principal),
            "protocol": { "serialization": "json", "compression": "none" },
        });
        message.to_string()
    }

    fn refused(reason: &str) -> Option<String> {
        Some(json!({ "type": "auth_error", "message": reason }).to_string())
    }

    async fn receive(
        &mut self,
        client: &mut Client,
        text: &str,
        started: &mut Started<Ended>,
    ) -> Result<(), End> {
        let form = self.form;
        let refuse = |id: Option<&str>, error: HttpError| error_message(form, id, error_json(&error));
        let mut answers = Vec::new();
        match ClientMessage::parse(text) {
            Err(error) => answers.push(refuse(None, error)),
            Ok(ClientMessage::Authenticate(token)) => {
                match token {
                    Some(token) if self.subscriptions.is_empty() => client.replace_session(&token).await?,
                    Some(token) => client.renew(&token).await?,
                    None => {}
                }
                answers.push(Self::accepted(client));
            }
            Ok(ClientMessage::Subscribe(list)) => {
                for (id, definition) in list {
                    client.wait_to_join().await;
                    answers.extend(
                        self.subscribe(client, Arc::clone(&id), definition, started)
                            .err()
                            .map(|error| refuse(Some(&id), error)),
                    );
                }
            }
            Ok(ClientMessage::NextBatch(id)) => match self.subscriptions.get(id.as_str()) {
                Some(subscription) => subscription.next_batch.notify_one(),
                None => answers
                    .push(refuse(Some(&id), HttpError::not_found("No subscription with this id is open."))),
            },
            Ok(ClientMessage::Unsubscribe(id)) => drop(self.subscriptions.remove(id.as_str())),
            Ok(ClientMessage::Ping(id)) => {
                answers.extend(id.map(|id| json!({ "type": "pong", "id": id }).to_string()))
            }
        }
        client.check_login()?;
        client.out.push(answers);
        Ok(())
    }

    fn finish(&mut self, client: &Client, Ended { id, error }: Ended) -> Result<(), End> {
        if self.subscriptions.remove(&id).is_some() {
            client.out.push([error_message(self.form, Some(&id), error)]);
        }
        Ok(())
    }
}

impl Connection {
    fn new(form: SqlForm) -> Self {
        Self {
            form,
            id: Uuid::new_v4().simple().to_string().into(),
            subscriptions: HashMap::new(),
            last_number: 0,
            workers: Arc::new(Semaphore::new(WORKERS_PER_SOCKET_MAX)),
        }
    }

    fn subscribe(
        &mut self,
        client: &Client,
        id: Arc<str>,
        definition: String,
        started: &mut Started<Ended>,
    ) -> Result<(), HttpError> {
        if self.subscriptions.contains_key(&id) {
            return Err(HttpError::bad_request(
                "A subscription with this id is open already, and continues.",
            ));
        }
        if self.subscriptions.len() >= QUERIES_PER_SOCKET_MAX {
            let message = format!("A connection can have at most {QUERIES_PER_SOCKET_MAX} subscriptions.");
            return Err(HttpError::new(StatusCode::TOO_MANY_REQUESTS, "TooMany", message));
        }
        self.last_number += 1;
        let Self { form, last_number: number, .. } = *self;
        let next_batch = Arc::new(Notify::new());
        let running =
            client.session.clone().into_sql_channel(SqlLifetime::Request).subscribe(SqlSubscriber {
                form,
                connection_id: Arc::clone(&self.id),
                id: Arc::clone(&id),
                number,
                definition,
                next_batch: Arc::clone(&next_batch),
                workers: Arc::clone(&self.workers),
                out: client.out.clone(),
            });
        let key = Arc::clone(&id);
        let cancel = started.add(|_| async move {
            let crashed = |_| json!({ "code": "INTERNAL_ERROR", "sqlstate": "XX000", "message": "The subscription crashed in the server." });
            Ended { error: AssertUnwindSafe(running).catch_unwind().await.unwrap_or_else(crashed), id }
        });
        self.subscriptions.insert(key, Subscription { next_batch, cancel });
        Ok(())
    }
}

fn error_message(form: SqlForm, id: Option<&str>, mut error: Value) -> String {
    error["type"] = json!("error");
    error[if form == SqlForm::Versioned { "subscription_id" } else { "query_id" }] = json!(id);
    error.to_string()
}
