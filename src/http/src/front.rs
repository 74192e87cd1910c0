//! HTTP at a server of a cluster that does not lead. Queries and live queries use its own database, so they survive the
//! loss of a leader. Everything else is passed on to the leader, which also keeps the login sessions. If the cluster has lost
//! its majority, the server also serves the admin interface and its logins, and refuses the rest at once.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::header::{
    ACCEPT_ENCODING, AUTHORIZATION, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, HOST, TE,
    TRANSFER_ENCODING, UPGRADE,
};
use axum::http::uri::PathAndQuery;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri, Version};
use axum::response::{IntoResponse, Response};
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use photondb_server::BoxFuture;
use photondb_server::protocol::Stream;
use serde::Deserialize;
use tokio::time::timeout;
use tower::ServiceExt;

use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;

/// Headers that describe a connection, and not a message.
const OF_CONNECTION: [HeaderName; 6] = [
    CONNECTION,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
    TE,
    TRANSFER_ENCODING,
    UPGRADE,
];
/// How long a request waits for the latest users.
const USERS_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum size of the leader's description of a session.
const SESSION_BYTES_MAX: usize = 1024 * 1024;
const NO_LEADER: &str =
    "The cluster has no leader. More than half of its servers must be running and reach each other.";
const LEADER_LOST: &str =
    "The leader of the cluster has not answered. The request may or may not have taken effect.";

/// Reaches the leader of a cluster.
pub trait Leader: Send + Sync {
    /// Connects a client to the HTTP port of the leader. `None` if there is no leader for too long.
    fn connect(&self, client: SocketAddr) -> BoxFuture<'_, Option<Box<dyn Stream>>>;

    /// Whether there has been no leader for longer than an election takes.
    fn is_majority_lost(&self) -> bool;

    /// Loads the users and tables of the last changes that this server has received, without asking the leader.
    fn load_metadata(&self) -> BoxFuture<'_, ()>;
}

/// The two servers that answer requests.
struct Front {
    own: Router,
    shared: Arc<Shared>,
    leader: Arc<dyn Leader>,
}

/// The session of a cookie, as `/api/session` describes it.
#[derive(Deserialize)]
struct LeaderSession {
    user: Option<String>,
    csrf: Option<String>,
}

/// Returns the routes of a server that does not lead. `own` answers requests with its own database.
pub(crate) fn router(own: Router, shared: Arc<Shared>, leader: Arc<dyn Leader>) -> Router {
    Router::new().fallback(answer).with_state(Arc::new(Front { own, shared, leader }))
}

async fn answer(State(front): State<Arc<Front>>, request: Request) -> Response {
    let (path, is_majority_lost) = (request.uri().path(), front.leader.is_majority_lost());
    let is_own = match path.strip_prefix("/api/cursors/") {
        Some(cursor) => front.shared.endpoint.cursors.has(cursor),
        None => matches!(path, "/api/query" | "/api/ws" | "/api/changes"),
    };
    match (is_own, is_majority_lost) {
        (true, false) => front.update_logins(&request).await,
        (false, false) => return front.pass_on(request).await.unwrap_or_else(IntoResponse::into_response),
        (false, true) if !is_of_interface(path) => return no_leader().into_response(),
        (_, true) => front.leader.load_metadata().await,
    }
    match front.own.clone().oneshot(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}

/// Whether the admin interface needs a path to load.
fn is_of_interface(path: &str) -> bool {
    path.starts_with("/_admin")
        || matches!(path, "/" | "/api/session" | "/api/login" | "/api/logout" | "/api/terms")
}

fn no_leader() -> HttpError {
    HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "NoLeader", NO_LEADER)
}

impl Front {
    /// Fetches the latest users from the leader, and the login session of a request.
    fn update_logins(&self, request: &Request) -> impl Future<Output = ()> + use<'_> {
        let questions = self.questions_for_sessions(request);
        async move {
            if let Some(gateway) = self.shared.context.gateway()
                && timeout(USERS_TIMEOUT, gateway.catch_up()).await.is_err()
            {
                self.leader.load_metadata().await;
            }
            for question in questions {
                self.find_session(question).await;
            }
        }
    }

    /// Sends a request to the leader, and returns its response.
    async fn pass_on(&self, mut request: Request) -> Result<Response, HttpError> {
        let peer = request.extensions().get::<Peer>();
        let client = peer
            .map(|peer| peer.client)
            .ok_or_else(|| HttpError::forbidden("The connection has no address."))?;
        let ends_session = request.uri().path() == "/api/logout";
        if ends_session {
            self.shared.endpoint.sessions.end(request.headers());
        }
        let stream = self.leader.connect(client).await.ok_or_else(no_leader)?;
        let lost = |error: hyper::Error| {
            tracing::debug!(%client, %error, "a request to the leader failed");
            HttpError::new(StatusCode::BAD_GATEWAY, "LeaderLost", LEADER_LOST)
        };
        let (mut leader, connection) = handshake(TokioIo::new(stream)).await.map_err(lost)?;
        tokio::spawn(connection);
        as_first(&mut request);
        let mut response = leader.send_request(request).await.map_err(lost)?.map(Body::new);
        remove(response.headers_mut(), &OF_CONNECTION);
        Ok(response)
    }

    /// The questions to the leader for the login sessions of a request. There are none if a session is known and was
    /// confirmed lately.
    fn questions_for_sessions(&self, request: &Request) -> Vec<Request> {
        let headers = request.headers();
        if headers.contains_key(AUTHORIZATION) {
            return Vec::new();
        }
        let question = |cookie| {
            let mut question = Request::new(Body::empty());
            *question.uri_mut() = Uri::from_static("/api/session");
            question.headers_mut().clone_from(headers);
            question.headers_mut().insert(COOKIE, cookie);
            remove(question.headers_mut(), &[ACCEPT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE]);
            question.extensions_mut().clone_from(request.extensions());
            question
        };
        self.shared.endpoint.sessions.unconfirmed(headers).into_iter().map(question).collect()
    }

    /// Takes over a login session from the leader, or ends it like the leader. Without a leader, known sessions continue.
    async fn find_session(&self, question: Request) {
        let headers = question.headers().clone();
        let Ok(response) = self.pass_on(question).await else { return };
        let Ok(body) = to_bytes(response.into_body(), SESSION_BYTES_MAX).await else { return };
        let Ok(LeaderSession { user, csrf }) = serde_json::from_slice(&body) else { return };
        let identity = user.and_then(|user| self.shared.context.logins.identity(&user));
        let sessions = &self.shared.endpoint.sessions;
        match identity.zip(csrf) {
            Some((identity, csrf)) => sessions.take_over(&headers, &identity, &csrf),
            None => sessions.end(&headers),
        }
    }
}

/// Changes a request to HTTP/1.1, as the first one of a new connection.
fn as_first(request: &mut Request) {
    let authority =
        request.uri().authority().and_then(|authority| HeaderValue::from_str(authority.as_str()).ok());
    if let Some(authority) = authority {
        request.headers_mut().entry(HOST).or_insert(authority);
    }
    let path = request.uri().path_and_query().cloned();
    *request.uri_mut() = path.unwrap_or_else(|| PathAndQuery::from_static("/")).into();
    *request.version_mut() = Version::HTTP_11;
    remove(request.headers_mut(), &OF_CONNECTION);
}

fn remove(headers: &mut HeaderMap, names: &[HeaderName]) {
    names.iter().for_each(|name| drop(headers.remove(name)));
}
