//! The login that `/api/ws` and `/api/sync` share.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use photondb_server::access::message_bytes_max;
use photondb_server::auth::TOKEN_BYTES_MAX;
use serde_json::json;

use super::{Client, FirstMessage, Login, SocketRequest};
use crate::caller::Caller;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::BODY_BYTES_MAX;
use crate::live::ClientMessage;

/// Describes the message that logs in.
pub(crate) const MESSAGE: &str = "a message of the type `auth`";
/// The parameter with which a client announces that message.
const LOGIN_BY_MESSAGE: &str = "auth=message";

/// Checks the credential of a request, unless it announces a message.
pub(crate) async fn request(shared: Arc<Shared>, mut parts: Parts) -> Result<SocketRequest, HttpError> {
    let peer = Peer::of_request(&parts.extensions)?;
    let is_by_message =
        parts.uri.query().is_some_and(|query| query.split('&').any(|part| part == LOGIN_BY_MESSAGE));
    let login = if is_by_message {
        Login::ByMessage(None)
    } else {
        Login::of(&shared, Caller::from_request_parts(&mut parts, &shared).await?)?
    };
    // Until a client has logged in, it counts as restricted, and the limit of a socket cannot be changed later.
    let limits = match &login {
        Login::ByRequest(identity, _) => shared.context.restricted_limits(&identity.principal(peer.client)),
        Login::ByMessage(_) => Some(*shared.context.process.restricted_limits.read()),
    };
    let bytes_max = limits.as_ref().map_or(BODY_BYTES_MAX, message_bytes_max);
    Ok(SocketRequest { shared, peer, login, bytes_max })
}

/// Reads a message that is short enough to be a login or a ping.
pub(crate) fn read_short(text: &str) -> Option<ClientMessage> {
    (text.len() <= 2 * TOKEN_BYTES_MAX).then(|| ClientMessage::parse(text).ok())?
}

pub(crate) fn read_first(text: &str) -> FirstMessage {
    if let Some(ClientMessage::Auth(token)) = read_short(text) {
        FirstMessage::Token(token)
    } else {
        FirstMessage::Invalid
    }
}

pub(crate) fn accepted(client: &Client) -> String {
    let uid = client.session.principal().uid();
    let expires_at = client.session.identity().expires_at_ms();
    let limits = client.session.restricted_limits();
    let bytes_max = limits.map_or(client.bytes_max, |limits| limits.request_bytes_max.min(client.bytes_max));
    json!({ "type": "authenticated", "uid": uid.as_deref(), "expires_at": expires_at, "message_bytes_max": bytes_max }).to_string()
}
