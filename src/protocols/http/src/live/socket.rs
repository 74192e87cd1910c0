//! WebSocket connections.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use axum::extract::State;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::http::header::{CONNECTION, SEC_WEBSOCKET_VERSION, UPGRADE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::time::{interval, timeout};
use tokio_tungstenite::tungstenite::Error as SocketError;
use tokio_tungstenite::tungstenite::error::ProtocolError;

use super::message::{self, ClientMessage};
use super::socket_query::{Request, SocketQuery};
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{
    BODY_BYTES_MAX, QUERIES_PER_SOCKET_MAX, SOCKET_CLOSE_TIMEOUT, SOCKET_MESSAGES_MAX, SOCKET_PING_INTERVAL,
    SOCKET_READ_BYTES, SOCKET_REQUESTS_MAX, SOCKET_SEND_TIMEOUT, SOCKET_SILENCE_MAX,
};

/// `/api/ws`
pub(crate) async fn open(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Response {
    let upgrade = match upgrade {
        Ok(upgrade) => upgrade,
        Err(rejection) => return refuse(&rejection),
    };
    upgrade
        // Every socket has a buffer of this size, even while it is idle.
        .read_buffer_size(SOCKET_READ_BYTES)
        .max_message_size(BODY_BYTES_MAX)
        .max_frame_size(BODY_BYTES_MAX)
        .on_upgrade(move |socket| async move { Connection::new(shared, caller).serve(socket).await })
}

/// Returns an error that explains why a request cannot open a WebSocket.
fn refuse(rejection: &WebSocketUpgradeRejection) -> Response {
    let status = match rejection {
        WebSocketUpgradeRejection::InvalidWebSocketVersionHeader(_)
        | WebSocketUpgradeRejection::InvalidConnectionHeader(_)
        | WebSocketUpgradeRejection::InvalidUpgradeHeader(_) => StatusCode::UPGRADE_REQUIRED,
        other => other.status(),
    };
    let mut response = HttpError::new(status, "BadRequest", rejection.body_text()).into_response();
    if status == StatusCode::UPGRADE_REQUIRED {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("upgrade"));
        response.headers_mut().insert(UPGRADE, HeaderValue::from_static("websocket"));
        response.headers_mut().insert(SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
    }
    response
}

/// The state of one WebSocket.
struct Connection {
    shared: Arc<Shared>,
    caller: Caller,
    /// The queries by the client's ids.
    queries: HashMap<u64, Sender<Request>>,
    /// The channel for the messages of queries.
    out: Sender<Outgoing>,
    outgoing: Receiver<Outgoing>,
}

/// A message of a query.
pub(super) struct Outgoing {
    pub id: u64,
    pub text: String,
    /// Whether it is the query's last message.
    pub is_last: bool,
}

/// Why a WebSocket ends.
enum End {
    /// The client closed it and will not continue its feeds.
    Closed,
    /// The connection was lost.
    Lost,
    /// The server closes it.
    Ours(u16, &'static str),
}

impl Connection {
    fn new(shared: Arc<Shared>, caller: Caller) -> Self {
        let (out, outgoing) = mpsc::channel(SOCKET_MESSAGES_MAX);
        Self { shared, caller, queries: HashMap::new(), out, outgoing }
    }

    async fn serve(mut self, mut socket: WebSocket) {
        let end = self.run(&mut socket).await;
        match end {
            // Dropping the channels tells the queries that the connection is lost; feeds are kept
            // for a while.
            End::Lost => drop(self),
            End::Closed => self.cancel_all().await,
            End::Ours(code, reason) => {
                self.cancel_all().await;
                let frame = CloseFrame { code, reason: reason.into() };
                drop(timeout(SOCKET_SEND_TIMEOUT, socket.send(Message::Close(Some(frame)))).await);
            }
        }
        // Sends the reply to the client's close frame, or waits for the client's reply to the
        // server's. If the connection ended earlier, the client would report an error.
        let closed = async { while let Some(Ok(_)) = socket.recv().await {} };
        drop(timeout(SOCKET_CLOSE_TIMEOUT, closed).await);
    }

    async fn run(&mut self, socket: &mut WebSocket) -> End {
        let mut ping = interval(SOCKET_PING_INTERVAL);
        let mut last_received = Instant::now();
        loop {
            tokio::select! {
                received = socket.recv() => {
                    last_received = Instant::now();
                    let text = match received {
                        None => return End::Lost,
                        Some(Err(error)) => return end_by(error),
                        Some(Ok(Message::Close(frame))) => return end_of(frame.as_ref()),
                        Some(Ok(Message::Text(text))) => text,
                        Some(Ok(Message::Binary(_))) => {
                            return End::Ours(close_code::UNSUPPORTED, "Expected messages of text.");
                        }
                        Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
                    };
                    if let Some(answer) = self.take(text.as_str())
                        && !send(socket, answer).await
                    {
                        return End::Lost;
                    }
                }
                Some(message) = self.outgoing.recv() => {
                    if message.is_last {
                        self.queries.remove(&message.id);
                    }
                    if !send(socket, message.text).await {
                        return End::Lost;
                    }
                }
                _ = ping.tick() => {
                    if !self.shared.context.logins.holds(&self.caller.identity) {
                        return End::Ours(close_code::POLICY, "The user was dropped or has another password.");
                    }
                    let requested = timeout(SOCKET_SEND_TIMEOUT, socket.send(Message::Ping(Vec::new().into())));
                    if last_received.elapsed() > SOCKET_SILENCE_MAX || !matches!(requested.await, Ok(Ok(()))) {
                        return End::Lost;
                    }
                }
                () = self.shared.server.stopped() => {
                    return End::Ours(close_code::AWAY, "The server is shutting down.");
                }
            }
        }
    }

    /// Handles a message. Returns the message to send immediately, if any.
    fn take(&mut self, text: &str) -> Option<String> {
        let message = match ClientMessage::parse(text) {
            Ok(message) => message,
            Err(error) => return Some(message::error(None, &error)),
        };
        match message {
            ClientMessage::Ping => Some("{\"type\":\"pong\"}".to_owned()),
            ClientMessage::More(id) => self.forward(id, Request::More),
            ClientMessage::Cancel(id) => self.forward(id, Request::Cancel),
            ClientMessage::Query(query) => {
                let id = query.id;
                let refuse = |why: String| Some(message::error(Some(id), &HttpError::bad_request(why)));
                if self.queries.contains_key(&id) {
                    return refuse(format!("A query with the id {id} is already open."));
                }
                if self.queries.len() >= QUERIES_PER_SOCKET_MAX {
                    return refuse(format!("Too many queries are open (over {QUERIES_PER_SOCKET_MAX})."));
                }
                if !self.shared.context.logins.holds(&self.caller.identity) {
                    let why = "The user was dropped or has another password.";
                    return Some(message::error(Some(id), &HttpError::unauthorized(why)));
                }
                let (sender, requests) = mpsc::channel(SOCKET_REQUESTS_MAX);
                self.queries.insert(id, sender);
                let session = self.caller.session(&self.shared);
                let query_task =
                    SocketQuery::new(id, Arc::clone(&self.shared), session, requests, self.out.clone());
                tokio::spawn(query_task.run(query));
                None
            }
        }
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

    async fn cancel_all(&mut self) {
        for (_, query) in self.queries.drain() {
            if query.send(Request::Cancel).await.is_err() {
                // The query has ended already.
                continue;
            }
        }
    }
}

/// Sends a message. Returns false if the client does not accept it in time.
async fn send(socket: &mut WebSocket, text: String) -> bool {
    matches!(timeout(SOCKET_SEND_TIMEOUT, socket.send(Message::Text(text.into()))).await, Ok(Ok(())))
}

/// Returns how the connection ends after an invalid frame.
fn end_by(error: axum::Error) -> End {
    let error = error.into_inner();
    match error.downcast_ref::<SocketError>() {
        Some(SocketError::Utf8(_)) => End::Ours(close_code::INVALID, "Expected text in UTF-8."),
        Some(SocketError::Capacity(_)) => End::Ours(close_code::SIZE, "The message is too large."),
        Some(SocketError::Protocol(ProtocolError::ResetWithoutClosingHandshake)) => End::Lost,
        Some(SocketError::Protocol(_)) => End::Ours(close_code::PROTOCOL, "This is not a WebSocket frame."),
        _ => End::Lost,
    }
}

/// Whether the client closed the connection deliberately.
fn end_of(frame: Option<&CloseFrame>) -> End {
    match frame.map(|frame| frame.code) {
        Some(close_code::NORMAL | close_code::AWAY) => End::Closed,
        _ => End::Lost,
    }
}
