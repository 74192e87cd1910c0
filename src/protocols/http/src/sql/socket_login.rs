//! The logins of the WebSockets of SQL.

use std::net::SocketAddr;

use axum::extract::ws::{Message, Utf8Bytes, WebSocket};
use photondb_server::protocol::{ClientSession, Identity};
use serde_json::json;
use tokio::time::timeout;

use super::logins::role;
use super::message::ClientMessage;
use crate::endpoint::Shared;
use crate::limits::SOCKET_LOGIN_TIMEOUT;
use crate::live::socket_login::{Refusal, UNAUTHORIZED, check};

/// Waits for the message `authenticate`. `of_request` is the user of the request's cookie, or `admin` without a password.
pub(super) async fn log_in(
    shared: &Shared,
    socket: &mut WebSocket,
    client: SocketAddr,
    of_request: Option<Identity>,
) -> Result<Identity, Refusal> {
    let refusal = |reason: &str| Refusal(UNAUTHORIZED, reason.to_owned());
    let first = async {
        loop {
            match ClientMessage::parse(&next_text(socket).await?).ok()? {
                ClientMessage::Ping(_) => {}
                ClientMessage::Authenticate(token) => return Some(token),
                _ => return None,
            }
        }
    };
    match timeout(SOCKET_LOGIN_TIMEOUT, first).await {
        Ok(Some(Some(token))) => check(shared, &token, client).await,
        Ok(Some(None)) => of_request
            .ok_or_else(|| refusal("The request has no login that its origin may use. Send a token.")),
        _ => {
            let seconds = SOCKET_LOGIN_TIMEOUT.as_secs();
            Err(refusal(&format!(
                "Expected a message of the type `authenticate` with a token, within {seconds} seconds."
            )))
        }
    }
}

async fn next_text(socket: &mut WebSocket) -> Option<Utf8Bytes> {
    loop {
        match socket.recv().await?.ok()? {
            Message::Ping(_) | Message::Pong(_) => {}
            Message::Text(text) => return Some(text),
            Message::Binary(_) | Message::Close(_) => return None,
        }
    }
}

/// The answer to an accepted credential. It names the only protocol that there is, whichever the client has asked for.
pub(super) fn accepted(shared: &Shared, session: &ClientSession) -> String {
    let principal = session.principal();
    let message = json!({
        "type": "auth_success",
        "user": principal.uid().as_deref(),
        "role": role(&shared.metadata(), principal),
        "protocol": { "serialization": "json", "compression": "none" },
    });
    message.to_string()
}
