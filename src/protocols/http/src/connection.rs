//! HTTP connections.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::body::Body;
use axum::http::{Extensions, HeaderMap, Request};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use parking_lot::Mutex;
use photondb_server::Listener;
use photondb_server::access::ClientPlace;
use photondb_server::protocol::{
    Accepted, ClientSession, Connection, ConnectionPermit, Identity, ProtocolListener, ProtocolState,
};
use photondb_server::tls::{TlsEndpoint, TlsError, TlsFiles, TlsProtocol};
use photondb_web::{forwarded_client, is_forwarded};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{interval, sleep, timeout};

use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{
    GRACE, HEAD_BYTES_MAX, HEAD_TIMEOUT, JOINING_SOCKETS_MAX, PING_INTERVAL, PING_TIMEOUT,
    STREAMS_PER_CONNECTION_MAX, SWEEP_INTERVAL,
};
use crate::middleware::Application;
use crate::mount::Mount;
use crate::options::HttpOptions;
use crate::{proxy, router};

/// The name of the listener.
pub const HTTP: &str = "http";

/// HTTP over TLS. HTTP/2 is preferred.
pub(crate) const HTTPS: TlsProtocol = TlsProtocol {
    name: "HTTP",
    choices: &[b"h2", b"http/1.1"],
    refusal: "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n\
              This port speaks TLS only. Use https:// instead of http://.\n",
};

/// The client of a connection.
#[derive(Clone)]
pub(crate) struct Peer {
    /// The client's address. Behind a trusted proxy, it can differ between requests.
    pub client: SocketAddr,
    /// Whether the connection uses TLS.
    pub is_secure: bool,
    /// The permit that counts the connection towards the limit of all endpoints.
    pub permit: Arc<ConnectionPermit>,
    /// The session of the last request. In a cluster, it keeps its connection to the leader.
    session: Arc<Mutex<Option<ClientSession>>>,
}

impl Peer {
    pub(crate) fn of_request(extensions: &Extensions) -> Result<Self, HttpError> {
        Self::in_request(extensions).cloned()
    }

    /// The same without a copy.
    pub(crate) fn in_request(extensions: &Extensions) -> Result<&Self, HttpError> {
        extensions.get().ok_or_else(|| HttpError::forbidden("The connection has no address."))
    }

    /// Where the client of a request with these headers is.
    pub(crate) fn place(&self, headers: &HeaderMap) -> ClientPlace {
        if is_forwarded(headers) { ClientPlace::Elsewhere } else { ClientPlace::of(self.client.ip()) }
    }

    /// The session in which an authenticated user runs queries on this connection.
    pub(crate) fn session(&self, server: &ProtocolState, identity: &Identity) -> ClientSession {
        let mut last = self.session.lock();
        last.take_if(|session| {
            session.identity() != identity
                || session.principal().client() != Some(self.client)
                || session.lease().check().is_err()
        });
        last.get_or_insert_with(|| server.session(identity.clone(), self.client)).clone()
    }
}

/// The listener for HTTP. With a certificate, its clients must use TLS.
pub fn listener(port: u16, tls: Option<TlsFiles>, options: HttpOptions) -> Result<Listener, TlsError> {
    listener_with(port, tls, options, Vec::new())
}

/// Like [`listener`], with routes of other crates.
pub fn listener_with(
    port: u16,
    tls: Option<TlsFiles>,
    options: HttpOptions,
    mounts: Vec<Mount>,
) -> Result<Listener, TlsError> {
    let tls = tls.map(|files| TlsEndpoint::open(files, HTTPS)).transpose()?;
    Ok(Listener::tcp(HTTP, port, |listener| accept_all(listener, options, mounts)).with_tls(tls))
}

/// Serves HTTP until the server stops. Returns when all connections have ended.
async fn accept_all(mut listener: ProtocolListener, options: HttpOptions, mounts: Vec<Mount>) {
    let shared = Shared::new(options, listener.state().clone());
    let is_proxy = !shared.context.has_catalog();
    if is_proxy {
        // Other protocols link to the admin interface. Servers with data have recorded their ports already.
        shared.context.process.listeners.write().http_port = Some(shared.server.port);
    }
    let application = Arc::new(if is_proxy {
        Application::of_proxy(Arc::clone(&shared), proxy::router(Arc::clone(&shared)))
    } else {
        Application::of_member(Arc::clone(&shared), router::router(Arc::clone(&shared), &mounts))
    });
    let mut connections = JoinSet::new();
    let mut sweep = interval(SWEEP_INTERVAL);
    let mut accepted_in_turn = 0;
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = sweep.tick() => {
                shared.sweep();
                continue;
            }
            Some(_) = connections.join_next() => continue,
        };
        let Some(accepted) = accepted else { break };
        let shared = Arc::clone(&shared);
        let application = Arc::clone(&application);
        let client = accepted.client;
        connections.spawn(async move {
            match Box::pin(open(&shared, accepted, is_proxy)).await {
                Ok(Some(connection)) => serve_connection(application, connection, &shared.server).await,
                Ok(None) => {}
                Err(error) => tracing::debug!(%client, %error, "connection ended"),
            }
        });

        // When all clients connect at once, they wait in the system's queue, and not in front of writes and deliveries.
        accepted_in_turn += 1;
        if accepted_in_turn == JOINING_SOCKETS_MAX {
            accepted_in_turn = 0;
            yield_now().await;
        }
    }
    drop(listener);
    let ended = timeout(GRACE, async { while connections.join_next().await.is_some() {} }).await;
    if ended.is_err() {
        connections.shutdown().await;
    }
}

/// Returns the connection after its TLS handshake, unless a proxy has relayed it to its end.
async fn open(shared: &Shared, accepted: Accepted, is_proxy: bool) -> io::Result<Option<Connection>> {
    let accepted = if is_proxy { proxy::inspect(shared, accepted).await? } else { Some(accepted) };
    match accepted {
        Some(accepted) => accepted.open().await.map(Some),
        None => Ok(None),
    }
}

/// Serves HTTP/1.1 or HTTP/2, depending on the first bytes of the client.
async fn serve_connection(application: Arc<Application>, connection: Connection, server: &ProtocolState) {
    let Connection { stream, client, is_secure, permit } = connection;
    let peer = Peer { client, is_secure, permit: Arc::new(permit), session: Arc::default() };
    let proxies = Arc::clone(&server.context.process.trusted_proxies.read());
    let asked = Arc::new(AtomicBool::new(false));
    let noted = Arc::clone(&asked);
    let service = service_fn(move |request: Request<_>| {
        noted.store(true, Ordering::Relaxed);
        let request = request.map(Body::new);
        let mut peer = peer.clone();
        if !proxies.is_empty() {
            let is_trusted = |address| proxies.iter().any(|network| network.contains(address));
            peer.client.set_ip(forwarded_client(client.ip(), request.headers(), is_trusted));
        }
        let application = Arc::clone(&application);
        // Idle connections should need no room for this future.
        Box::pin(async move { Ok::<_, Infallible>(application.respond(peer, request).await) })
    });
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(HEAD_BYTES_MAX);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .max_header_list_size(HEAD_BYTES_MAX as u32)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT);
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
    tokio::pin!(connection);
    let silence = sleep(HEAD_TIMEOUT);
    tokio::pin!(silence);
    let (mut is_silent, mut is_stopping) = (true, false);
    loop {
        tokio::select! {
            ended = connection.as_mut() => {
                if let Err(error) = ended {
                    tracing::debug!(%client, %error, "connection ended");
                }
                return;
            }
            // The header timeout does not apply before the client has chosen a protocol.
            () = silence.as_mut(), if is_silent => {
                is_silent = false;
                if !asked.load(Ordering::Relaxed) {
                    return;
                }
            }
            () = server.stopped(), if !is_stopping => {
                is_stopping = true;
                connection.as_mut().graceful_shutdown();
            }
        }
    }
}
