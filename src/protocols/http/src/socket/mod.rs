//! What all WebSockets of this port share: the login, pings, limits and closing.
//!
//! A socket has one task. A [`Protocol`] only turns messages into futures, which that task polls, and which queue messages.
//! None of these is sent after the login has expired or was revoked.

mod end;
mod exchange;
mod frames;
mod login;
pub(crate) mod own_login;
mod upgrade;

use std::future::poll_fn;
use std::sync::Arc;

use axum::extract::ws::close_code;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::response::Response;
use photondb_server::protocol::ConnectionPermit;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::{Error, Message, Utf8Bytes};

pub(crate) use self::end::{End, UNAUTHORIZED};
use self::exchange::Exchange;
pub(crate) use self::exchange::Started;
use self::frames::WebSocket;
pub(crate) use self::login::{Client, FirstMessage, Login, NEW_PASSWORD};
pub(crate) use self::upgrade::Upgrade;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::limits::SOCKET_SEND_TIMEOUT;

/// The messages of one kind of WebSocket, and the state of one connection.
pub(crate) trait Protocol: Sized + Send + 'static {
    /// What its futures return.
    type Ended: Send;

    /// Describes the message that logs in, for clients that do not send it.
    const LOGIN_MESSAGE: &'static str;
    /// The close code when a login with a password has ended.
    const PASSWORD_CLOSE_CODE: u16 = UNAUTHORIZED;
    /// The close code that replaces [`UNAUTHORIZED`] when a login is refused or has ended.
    const REFUSED_CLOSE_CODE: u16 = UNAUTHORIZED;
    /// The close code when the message that logs in does not arrive.
    const LOGIN_TIMEOUT_CLOSE_CODE: u16 = UNAUTHORIZED;
    /// Whether a replaced password ends the socket before its next message, and not only with its next ping.
    const CHECKS_PASSWORD_ALWAYS: bool = false;

    /// Reads a message of a client that has not logged in yet.
    fn read_first(text: &str) -> FirstMessage;

    /// The answer to an accepted credential.
    fn accepted(client: &Client) -> String;

    /// The message before the close frame, when a login is refused or has ended.
    fn refused(_reason: &str) -> Option<String> {
        None
    }

    /// Handles a message of the client.
    fn receive(
        &mut self,
        client: &mut Client,
        text: &str,
        started: &mut Started<Self::Ended>,
    ) -> impl Future<Output = Result<(), End>> + Send;

    /// Handles the result of a future, before the next message. It may have been aborted just after its end.
    fn finish(&mut self, client: &Client, ended: Self::Ended) -> Result<(), End>;

    /// Ends what would otherwise be kept for the client's return. Not called if the connection was lost.
    fn cancel(&mut self) {}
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
    /// Opens the socket. `start` is called after the login.
    pub(crate) fn accept<P: Protocol>(
        self,
        upgrade: Result<Upgrade, WebSocketUpgradeRejection>,
        start: impl FnOnce(&Client, &mut Started<P::Ended>) -> P + Send + 'static,
    ) -> Response {
        let upgrade = match upgrade {
            Ok(upgrade) => upgrade,
            Err(rejection) => return upgrade::refuse(&rejection),
        };
        let response = upgrade.response();
        let connection = upgrade.connection;

        // Idle sockets should need no room for what happens only once.
        let opening = Box::pin(async move {
            let mut socket = Box::new(WebSocket::new(connection.await.ok()?, self.bytes_max));
            match Client::log_in::<P>(self.shared, self.peer.client, self.login, &mut socket).await {
                Ok(client) => Some((socket, client, self.peer.permit)),
                Err(end) => {
                    end.close::<P>(&mut socket).await;
                    None
                }
            }
        });
        tokio::spawn(async move {
            let Some((socket, client, permit)) = opening.await else { return };
            Box::pin(serve(socket, client, permit, start)).await;
        });
        response
    }
}

/// The socket counts as a connection of its user until it ends, and of its address until it is closed.
async fn serve<P: Protocol>(
    mut socket: Box<WebSocket>,
    mut client: Client,
    _permit: Arc<ConnectionPermit>,
    start: impl FnOnce(&Client, &mut Started<P::Ended>) -> P,
) {
    let end = {
        let mut started = Started::new();
        let mut protocol = start(&client, &mut started);
        let mut exchange = Exchange::<P>::new(&mut socket, &client, started);
        let Err(end) = exchange.run(&mut protocol, &mut client).await;
        if !matches!(end, End::Lost) {
            protocol.cancel();
        }
        // The last message may have the reason.
        if let End::Ours(..) = end { exchange.take_messages().err().unwrap_or(end) } else { end }
    };
    drop(client);
    Box::pin(end.close::<P>(&mut socket)).await;
}

/// The text of a received message. `None` for a ping or a pong.
fn text_of(received: Option<Result<Message, Error>>) -> Result<Option<Utf8Bytes>, End> {
    match received.ok_or(End::Lost)?.map_err(End::after_error)? {
        Message::Text(text) => Ok(Some(text)),
        Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => Ok(None),
        Message::Binary(_) => Err(End::Ours(close_code::UNSUPPORTED, "Expected messages of text.")),
        Message::Close(Some(frame)) if matches!(frame.code.into(), close_code::NORMAL | close_code::AWAY) => {
            Err(End::Closed)
        }
        Message::Close(_) => Err(End::Lost),
    }
}

/// Sends texts after the unsent bytes. Fails if the client does not accept them in time.
async fn send(socket: &mut WebSocket, texts: &[String]) -> Result<(), End> {
    socket.add_texts(texts);
    let sending = poll_fn(|context| socket.poll_send(context));
    timeout(SOCKET_SEND_TIMEOUT, sending).await.ok().and_then(Result::ok).ok_or(End::Lost)
}
