//! The WebSocket for queries and changefeeds. Each query is a task that queues its messages.

use std::collections::HashMap;
use std::sync::Arc;

use axum::extract::State;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{WebSocketUpgrade, close_code};
use axum::http::request::Parts;
use axum::response::Response;
use photondb_server::access::request_too_large;
use tokio::sync::mpsc::{self, Sender};

use super::message::{self, ClientMessage, QueryMessage};
use super::socket_query::{Request, SocketQuery};
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{QUERIES_PER_SOCKET_MAX, SOCKET_REQUESTS_MAX};
use crate::socket::{Client, End, FirstMessage, NEW_PASSWORD, Protocol, own_login};

/// `/api/ws`
pub(crate) async fn open(
    State(shared): State<Arc<Shared>>,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
    parts: Parts,
) -> Result<Response, HttpError> {
    let request = own_login::request(shared, parts).await?;
    Ok(request.accept(upgrade, |_, out| Connection { queries: HashMap::new(), out }))
}

/// The state of one WebSocket. Dropping it shows the queries that the connection is lost; feeds are kept for a while.
struct Connection {
    /// The queries by the client's ids.
    queries: HashMap<u64, Sender<Request>>,
    /// The channel for the messages of queries.
    out: Sender<Outgoing>,
}

/// A message of a query.
pub(super) struct Outgoing {
    pub id: u64,
    pub text: String,
    /// Whether it is the query's last message.
    pub is_last: bool,
}

impl Protocol for Connection {
    type Outgoing = Outgoing;

    const LOGIN_MESSAGE: &'static str = own_login::MESSAGE;
    const PASSWORD_CLOSE_CODE: u16 = close_code::POLICY;

    fn read_first(text: &str) -> FirstMessage {
        own_login::read_first(text)
    }

    fn accepted(client: &Client) -> String {
        own_login::accepted(client)
    }

    async fn receive(&mut self, client: &mut Client, text: &str) -> Result<Vec<String>, End> {
        let answer = match ClientMessage::parse(text) {
            Err(error) => Some(message::error(None, &error)),
            Ok(ClientMessage::Auth(token)) => {
                client.renew(&token).await?;
                Some(Self::accepted(client))
            }
            Ok(ClientMessage::Ping) => Some("{\"type\":\"pong\"}".to_owned()),
            Ok(ClientMessage::More(id)) => self.forward(id, Request::More),
            Ok(ClientMessage::Cancel(id)) => self.forward(id, Request::Cancel),
            Ok(ClientMessage::Query(query)) => self.start(client, query, text.len()),
        };
        Ok(answer.into_iter().collect())
    }

    fn deliver(&mut self, _client: &Client, message: Outgoing) -> Result<Vec<String>, End> {
        if message.is_last {
            self.queries.remove(&message.id);
        }
        Ok(vec![message.text])
    }

    async fn cancel(&mut self) {
        for (_, query) in self.queries.drain() {
            // Sending fails if the query has ended already.
            query.send(Request::Cancel).await.ok();
        }
    }
}

impl Connection {
    /// Starts a query. Returns the error message if that is refused.
    fn start(&mut self, client: &Client, query: QueryMessage, bytes: usize) -> Option<String> {
        let id = query.id;
        let refuse = |why: String| Some(message::error(Some(id), &HttpError::bad_request(why)));
        if self.queries.contains_key(&id) {
            return refuse(format!("A query with the id {id} is already open."));
        }
        if self.queries.len() >= QUERIES_PER_SOCKET_MAX {
            return refuse(format!("Too many queries are open (over {QUERIES_PER_SOCKET_MAX})."));
        }
        if client.shared.has_new_password(client.session.identity()) {
            return Some(message::error(Some(id), &HttpError::unauthorized(NEW_PASSWORD)));
        }
        let limits = client.shared.context.restricted_limits(client.session.principal());
        if let Some(bytes_max) = limits.map(|limits| limits.request_bytes_max).filter(|max| bytes > *max) {
            return Some(message::error(
                Some(id),
                &HttpError::too_large(request_too_large(bytes_max).message),
            ));
        }
        let (sender, requests) = mpsc::channel(SOCKET_REQUESTS_MAX);
        self.queries.insert(id, sender);
        let session = client.session.clone();
        let query_task =
            SocketQuery::new(id, Arc::clone(&client.shared), session, requests, self.out.clone());
        tokio::spawn(query_task.run(query));
        None
    }

    /// Passes a request to a query. Requests for a query that has just ended are ignored.
    fn forward(&mut self, id: u64, request: Request) -> Option<String> {
        let query = self.queries.get(&id)?;
        match query.try_send(request) {
            Ok(()) | Err(mpsc::error::TrySendError::Closed(_)) => None,
            Err(mpsc::error::TrySendError::Full(_)) => {
                let why =
                    format!("Too many requests for one query are waiting (over {SOCKET_REQUESTS_MAX}).");
                Some(message::error(Some(id), &HttpError::bad_request(why)))
            }
        }
    }
}
