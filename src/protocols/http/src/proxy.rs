//! HTTP at a proxy. It answers for its own health and metrics. The other routes need the users, the tables and the
//! settings of the cluster, which a proxy does not have, so it forwards them to a follower, where they survive elections.

use std::io;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::header::{ACCEPT_ENCODING, CONTENT_LENGTH};
use axum::http::uri::PathAndQuery;
use axum::http::{Method, Uri};
use axum::response::Response;
use axum::routing::get;
use photondb_catalog::Role;
use photondb_server::HttpRelay;
use photondb_server::protocol::{Accepted, ClientSocket};
use photondb_server::tls::begins_with_tls;
use serde::Deserialize;
use tokio::io::copy_bidirectional;
use tokio::time::timeout;

use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::HEAD_TIMEOUT;
use crate::{forward, graphql, health, metrics, sql};

/// Maximum size of a member's description of a session.
const SESSION_BYTES_MAX: usize = 16 * 1024 * 1024;

/// What `/api/session` says about a request.
#[derive(Deserialize)]
struct SessionAnswer {
    user: Option<String>,
    role: Option<String>,
}

pub(crate) fn router(shared: Arc<Shared>) -> Router {
    health::routes().route("/_metrics", get(own_metrics)).fallback(forward_to_member).with_state(shared)
}

/// Decides how a new connection is served. Returns it if this proxy reads its requests. The members know whether TLS is
/// required. A TLS client is relayed unread if the proxy has no certificate, or the members have to check the client's.
pub(crate) async fn inspect(shared: &Shared, mut accepted: Accepted) -> io::Result<Option<Accepted>> {
    let (ClientSocket::Tcp(socket), Some(cluster)) = (&mut accepted.socket, shared.context.backend.cluster())
    else {
        return Ok(Some(accepted));
    };
    let is_tls = tokio::select! {
        is_tls = timeout(HEAD_TIMEOUT, begins_with_tls(socket)) => is_tls??,
        () = shared.server.stopped() => return Ok(None),
    };
    if !is_tls {
        return Ok(Some(Accepted { tls: None, ..accepted }));
    }
    if accepted.tls.is_some() && cluster.may_decrypt_http(accepted.client).await {
        return Ok(Some(accepted));
    }
    let relay = HttpRelay { client: accepted.client, is_decrypted: false };
    let mut member = cluster.connect_http(relay).await.ok_or(io::ErrorKind::NotConnected)?;
    copy_bidirectional(socket, &mut member).await.map(|_| None)
}

async fn forward_to_member(
    State(shared): State<Arc<Shared>>,
    request: Request,
) -> Result<Response, HttpError> {
    let peer = Peer::of_request(request.extensions())?;
    let uri = request.uri().clone();
    let forwarded = async { forward::send(forward::connect(&shared, &peer).await?, request, peer).await };
    Ok(forwarded.await.unwrap_or_else(|failure| {
        if uri.path().starts_with(graphql::PATH_PREFIX) {
            graphql::refusal(failure)
        } else {
            sql::forwarding_failure(uri.path(), failure)
        }
    }))
}

/// Returns the metrics of this proxy, if a member accepts the credentials of the request.
async fn own_metrics(State(shared): State<Arc<Shared>>, request: Request) -> Result<Response, HttpError> {
    let mut check = request.map(|_| Body::empty());
    let mut uri = check.uri().clone().into_parts();
    uri.path_and_query = Some(PathAndQuery::from_static("/api/session"));
    *check.uri_mut() = Uri::from_parts(uri).map_err(|error| HttpError::bad_request(error.to_string()))?;
    *check.method_mut() = Method::GET;
    check.headers_mut().remove(ACCEPT_ENCODING);
    check.headers_mut().remove(CONTENT_LENGTH);
    let peer = Peer::of_request(check.extensions())?;
    let response = forward::send(forward::connect(&shared, &peer).await?, check, peer).await?;
    if !response.status().is_success() {
        return Ok(response);
    }
    let body = to_bytes(response.into_body(), SESSION_BYTES_MAX).await.unwrap_or_default();
    match serde_json::from_slice(&body) {
        Ok(SessionAnswer { role: Some(role), .. }) if role == Role::User.name() => {
            Err(HttpError::forbidden("GET /_metrics is closed to restricted users."))
        }
        Ok(SessionAnswer { user: Some(_), .. }) => metrics::respond(shared, None).await,
        _ => Err(HttpError::unauthorized("Send user and password with each request (HTTP Basic).")),
    }
}
