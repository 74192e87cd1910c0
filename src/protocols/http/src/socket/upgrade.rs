//! The request and the response that open a WebSocket.

use axum::extract::FromRequestParts;
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::{ConnectionNotUpgradable, WebSocketUpgradeRejection};
use axum::http::header::{
    CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION,
    UPGRADE,
};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use hyper::upgrade::OnUpgrade;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use crate::error::HttpError;

/// A valid request for a WebSocket. Unlike that of `axum`, it yields the connection itself.
pub(crate) struct Upgrade {
    pub(super) connection: OnUpgrade,
    accept_key: String,
    checked: WebSocketUpgrade,
}

impl Upgrade {
    pub(crate) async fn of(parts: &mut Parts) -> Result<Self, WebSocketUpgradeRejection> {
        let connection = parts.extensions.get::<OnUpgrade>().cloned();
        let checked = WebSocketUpgrade::from_request_parts(parts, &()).await?;

        // The port does not offer WebSockets over HTTP/2, which would have no key.
        let (Some(connection), Some(key)) = (connection, parts.headers.get(SEC_WEBSOCKET_KEY)) else {
            return Err(ConnectionNotUpgradable::default().into());
        };
        Ok(Self { connection, accept_key: derive_accept_key(key.as_bytes()), checked })
    }

    /// Selects a subprotocol. `None` if the client has not offered it.
    #[cfg(feature = "graphql")]
    pub(crate) fn with_subprotocol(self, name: &'static str) -> Option<Self> {
        let checked = self.checked.protocols([name]);
        checked.selected_protocol()?;
        Some(Self { checked, ..self })
    }

    pub(super) fn response(&self) -> Response {
        let headers =
            [(CONNECTION, "upgrade"), (UPGRADE, "websocket"), (SEC_WEBSOCKET_ACCEPT, &self.accept_key)];
        let mut response = (StatusCode::SWITCHING_PROTOCOLS, headers).into_response();
        if let Some(protocol) = self.checked.selected_protocol() {
            response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, protocol.clone());
        }
        response
    }
}

/// Returns an error that explains why a request cannot open a WebSocket.
pub(super) fn refuse(rejection: &WebSocketUpgradeRejection) -> Response {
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
