//! Requests that another server of the cluster answers: all but a few at a proxy, and those for backups at a follower.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{CONNECTION, HOST, TE, TRANSFER_ENCODING, UPGRADE};
use axum::http::uri::PathAndQuery;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Version};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use hyper::client::conn::http1::handshake;
use hyper::upgrade::{self, OnUpgrade};
use hyper_util::rt::TokioIo;
use photondb_server::database::OpenDatabase;
use photondb_server::protocol::Stream;
use photondb_server::routing::{self, Access, Class, Failure, Refusal, dispatch};
use photondb_server::{HttpRelay, Sources};
use tokio::io::copy_bidirectional;

use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::spans;

/// Headers that describe a connection, and not a message.
const HOP_BY_HOP: [HeaderName; 6] = [
    CONNECTION,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
    TE,
    TRANSFER_ENCODING,
    UPGRADE,
];
/// Marks the requests that a member has forwarded, so that they cannot circle while the members disagree on the leader.
const FORWARDED: HeaderName = HeaderName::from_static("x-photondb-forwarded");

/// Middleware that takes a request to the server with the backups, and there adds its [`Sources`] to the extensions.
pub(crate) async fn to_backups(
    State(shared): State<Arc<Shared>>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_first_hop = request.headers_mut().insert(FORWARDED, HeaderValue::from_static("1")).is_none();
    let peer = request.extensions().get::<Peer>().cloned().filter(|_| is_first_hop);
    let found = dispatch(shared.context.backend.as_ref(), &mut FindBackups { shared: &shared, peer }).await;
    match found {
        Ok(BackupsAt::ThisServer(sources)) => {
            request.extensions_mut().insert(sources);
            next.run(request).await
        }
        Ok(BackupsAt::OtherServer(stream, peer)) => send(stream, request, peer).await.into_response(),
        Err(error) => error.into_response(),
    }
}

/// The search for the server with the backups. Unlike the client's request, it can be repeated.
struct FindBackups<'a> {
    shared: &'a Shared,
    /// The client, as long as it may be connected to another server.
    peer: Option<Peer>,
}

enum BackupsAt {
    ThisServer(Arc<Sources>),
    OtherServer(Box<dyn Stream>, Peer),
}

impl routing::Request for FindBackups<'_> {
    type Reply = BackupsAt;
    type Error = HttpError;

    fn class(&self) -> impl Class {
        Access::AtLeader
    }

    async fn run(&mut self, database: Arc<OpenDatabase>) -> Result<BackupsAt, Failure<HttpError>> {
        Ok(BackupsAt::ThisServer(Arc::clone(&database.sources)))
    }

    async fn forward(&mut self) -> Result<BackupsAt, Failure<HttpError>> {
        let peer = self.peer.take().ok_or_else(HttpError::no_leader)?;
        // This also fails if this server is elected meanwhile.
        let stream = connect(self.shared, &peer).await.map_err(Failure::Declined)?;
        Ok(BackupsAt::OtherServer(stream, peer))
    }

    fn refused(&self, _refusal: Refusal) -> HttpError {
        HttpError::no_leader()
    }
}

/// Connects a client to the server that answers for this one.
pub(crate) async fn connect(shared: &Shared, peer: &Peer) -> Result<Box<dyn Stream>, HttpError> {
    let cluster = shared.context.backend.cluster().ok_or_else(HttpError::no_leader)?;
    let relay = HttpRelay { client: peer.client, is_decrypted: peer.is_secure };
    cluster.connect_http(relay).await.ok_or_else(HttpError::no_leader)
}

/// Sends a request on a new connection, and returns the response. After an upgrade to WebSocket, the bytes are relayed.
pub(crate) async fn send(
    stream: Box<dyn Stream>,
    mut request: Request,
    peer: Peer,
) -> Result<Response, HttpError> {
    let lost = |error: hyper::Error| {
        tracing::debug!(client = %peer.client, %error, "a forwarded request failed");
        HttpError::leader_lost()
    };
    let (mut server, connection) = handshake(TokioIo::new(stream)).await.map_err(lost)?;
    tokio::spawn(connection.with_upgrades());
    let client_upgrade = request.extensions_mut().remove::<OnUpgrade>();
    if client_upgrade.is_none() {
        remove_hop_by_hop(request.headers_mut());
    }
    to_http_1_1(&mut request);
    spans::pass_on(request.headers_mut());
    let mut response = server.send_request(request).await.map_err(lost)?;
    match client_upgrade.filter(|_| response.status() == StatusCode::SWITCHING_PROTOCOLS) {
        Some(client) => drop(tokio::spawn(relay_upgraded(client, upgrade::on(&mut response), peer))),
        None => remove_hop_by_hop(response.headers_mut()),
    }
    Ok(response.map(Body::new))
}

/// `peer` counts the connection while it is open.
async fn relay_upgraded(client: OnUpgrade, server: OnUpgrade, peer: Peer) {
    let Ok((client, server)) = tokio::try_join!(client, server) else { return };
    if let Err(error) = copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(server)).await {
        tracing::debug!(client = %peer.client, %error, "connection ended");
    }
}

fn to_http_1_1(request: &mut Request) {
    let authority =
        request.uri().authority().and_then(|authority| HeaderValue::from_str(authority.as_str()).ok());
    // HTTP/1.0 needs no host.
    request.headers_mut().entry(HOST).or_insert(authority.unwrap_or(HeaderValue::from_static("")));
    let path = request.uri().path_and_query().cloned();
    *request.uri_mut() = path.unwrap_or_else(|| PathAndQuery::from_static("/")).into();
    *request.version_mut() = Version::HTTP_11;
}

fn remove_hop_by_hop(headers: &mut HeaderMap) {
    HOP_BY_HOP.iter().for_each(|name| drop(headers.remove(name)));
}
