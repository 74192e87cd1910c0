//! What all WebSockets of this port share: the login, pings, limits and closing.
//!
//! A [`Protocol`] only turns messages into work, and the results of that work into messages. Nothing of it is sent after
//! the login has expired or was revoked.

mod end;
mod login;
pub(crate) mod own_login;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{Message, Utf8Bytes, WebSocket, WebSocketUpgrade, close_code};
use axum::http::header::{CONNECTION, SEC_WEBSOCKET_VERSION, UPGRADE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::SinkExt;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::time::{interval_at, timeout};

pub(crate) use self::end::{End, UNAUTHORIZED};
pub(crate) use self::login::{Client, FirstMessage, Login, NEW_PASSWORD};
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{
    SOCKET_MESSAGES_MAX, SOCKET_PING_INTERVAL, SOCKET_READ_BYTES, SOCKET_SEND_TIMEOUT, SOCKET_SILENCE_MAX,
};

/// The messages of one kind of WebSocket, and the state of one connection.
pub(crate) trait Protocol: Sized + Send + 'static {
    /// What its tasks queue for the client.
    type Outgoing: Send;

    /// Describes the message that logs in, for clients that do not send it.
    const LOGIN_MESSAGE: &'static str;
    /// The close code when a login with a password has ended.
    const PASSWORD_CLOSE_CODE: u16 = UNAUTHORIZED;
    /// The close code that replaces [`UNAUTHORIZED`] when a login is refused or has ended.
    const REFUSED_CLOSE_CODE: u16 = UNAUTHORIZED;
    /// The close code when the message that logs in does not arrive.
    const LOGIN_TIMEOUT_CLOSE_CODE: u16 = UNAUTHORIZED;

    /// Reads a message of a client that has not logged in yet.
    fn read_first(text: &str) -> FirstMessage;

    /// The answer to an accepted credential.
    fn accepted(client: &Client) -> String;

    /// The message before the close frame, when a login is refused or has ended.
    fn refused(_reason: &str) -> Option<String> {
        None
    }

    /// Handles a message of the client. Returns the immediate answers.
    fn receive(
        &mut self,
        client: &mut Client,
        text: &str,
    ) -> impl Future<Output = Result<Vec<String>, End>> + Send;

    /// Returns the messages for what a task has queued.
    fn deliver(&mut self, client: &Client, outgoing: Self::Outgoing) -> Result<Vec<String>, End>;

    /// Ends what would otherwise be kept for the client's return. Not called if the connection was lost.
    fn cancel(&mut self) -> impl Future<Output = ()> + Send {
        async {}
    }
}

/// A request for a WebSocket.
pub(crate) struct SocketRequest {
    pub(crate) shared: Arc<Shared>,
    pub(crate) peer: Peer,
    pub(crate) login: Login,
    /// Maximum length of a client's message in bytes.
    pub(crate) bytes_max: usize,
}

impl SocketRequest {
    /// Opens the socket. `start` is called after the login, with the queue for the protocol's tasks.
    pub(crate) fn accept<P: Protocol>(
        self,
        upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
        start: impl FnOnce(&Client, Sender<P::Outgoing>) -> P + Send + 'static,
    ) -> Response {
        match upgrade {
            Ok(upgrade) => upgrade
                // Every socket has a buffer of this size, even while it is idle.
                .read_buffer_size(SOCKET_READ_BYTES)
                .max_message_size(self.bytes_max)
                .max_frame_size(self.bytes_max)
                .on_upgrade(move |socket| self.serve(socket, start)),
            Err(rejection) => refuse(&rejection),
        }
    }

    /// The socket counts as a connection of its user until it ends, and of its address until it is closed.
    async fn serve<P: Protocol>(
        self,
        mut socket: WebSocket,
        start: impl FnOnce(&Client, Sender<P::Outgoing>) -> P,
    ) {
        let logging_in =
            Box::pin(Client::log_in::<P>(self.shared, self.peer.client, self.login, &mut socket));
        let end = match logging_in.await {
            Ok(mut client) => {
                let (out, mut outgoing) = mpsc::channel(SOCKET_MESSAGES_MAX);
                let mut protocol = start(&client, out);
                let Err(end) = run(&mut protocol, &mut client, &mut socket, &mut outgoing).await;
                if !matches!(end, End::Lost) {
                    protocol.cancel().await;
                }
                end
            }
            Err(end) => end,
        };
        end.close::<P>(&mut socket).await;
    }
}

/// Exchanges messages until the socket ends.
async fn run<P: Protocol>(
    protocol: &mut P,
    client: &mut Client,
    socket: &mut WebSocket,
    outgoing: &mut Receiver<P::Outgoing>,
) -> Result<Infallible, End> {
    let mut last_received = Instant::now();
    let mut ping = interval_at((last_received + SOCKET_PING_INTERVAL).into(), SOCKET_PING_INTERVAL);
    loop {
        let texts = tokio::select! {
            received = socket.recv() => {
                last_received = Instant::now();
                let Some(text) = text_of(received)? else { continue };
                protocol.receive(client, &text).await?
            }
            Some(queued) = outgoing.recv() => protocol.deliver(client, queued)?,
            reason = client.session.lease().ended() => return Err(client.revoked(reason)),
            _ = ping.tick() => {
                client.check_login()?;
                if last_received.elapsed() > SOCKET_SILENCE_MAX {
                    return Err(End::Lost);
                }
                send(socket, [Message::Ping(Vec::new().into())]).await?;
                continue;
            }
            () = client.shared.server.stopped() => {
                return Err(End::Ours(close_code::AWAY, "The server is shutting down."));
            }
        };
        // The client learns of a revocation from the close frame, and not from an error of each feed.
        client.check_lease()?;
        send(socket, texts).await?;
    }
}

/// The text of a received message. `None` for a ping or a pong.
fn text_of(received: Option<Result<Message, axum::Error>>) -> Result<Option<Utf8Bytes>, End> {
    match received.ok_or(End::Lost)?.map_err(End::after_error)? {
        Message::Text(text) => Ok(Some(text)),
        Message::Ping(_) | Message::Pong(_) => Ok(None),
        Message::Binary(_) => Err(End::Ours(close_code::UNSUPPORTED, "Expected messages of text.")),
        Message::Close(Some(frame)) if matches!(frame.code, close_code::NORMAL | close_code::AWAY) => {
            Err(End::Closed)
        }
        Message::Close(_) => Err(End::Lost),
    }
}

/// Sends messages in as few packets as possible. Fails if the client does not accept them in time.
async fn send(socket: &mut WebSocket, messages: impl IntoIterator<Item: Into<Message>>) -> Result<(), End> {
    let sending = async {
        for message in messages {
            socket.feed(message.into()).await?;
        }
        socket.flush().await
    };
    timeout(SOCKET_SEND_TIMEOUT, sending).await.ok().and_then(Result::ok).ok_or(End::Lost)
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
