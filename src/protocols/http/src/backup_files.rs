//! Serves a directory of backups to `photondb restore`, without a database: a page of links, and ranges of the files.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_RANGE, RANGE, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use photondb_backup::RemoteDirectory;
use photondb_server::protocol::Stream;
use photondb_server::tls::{TlsEndpoint, TlsError, TlsFiles, TlsProtocol};
use photondb_web::Selection;
use subtle::ConstantTimeEq;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;

use crate::connection::HTTPS;
use crate::limits::HEAD_TIMEOUT;

/// The longest range of a request, which is held in memory. A restore asks for half as much.
const RANGE_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Further connections wait.
const CONNECTIONS_MAX: usize = 64;
/// Ends the connection of a client that has stopped reading. A restore that takes longer connects again.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(3600);

type Directory = Arc<dyn RemoteDirectory>;

/// A read-only web server for the files of backups.
#[derive(Clone)]
pub struct BackupFileServer {
    routes: Router,
    tls: Option<Arc<TlsEndpoint>>,
}

impl BackupFileServer {
    /// Every request needs `authorization` in its header of that name. Fails if the files for TLS are unusable.
    pub fn new(directory: Directory, authorization: String, tls: Option<TlsFiles>) -> Result<Self, TlsError> {
        let routes = Router::new()
            .route("/", get(list))
            .route("/{name}", get(read).head(length))
            .layer(from_fn_with_state(authorization, authorize))
            .with_state(directory);

        let protocol = TlsProtocol { choices: &[b"http/1.1"], ..HTTPS };
        let tls = tls.map(|files| TlsEndpoint::open(files, protocol)).transpose()?;
        Ok(Self { routes, tls })
    }

    /// Serves until the listener fails.
    pub async fn run(self, listener: TcpListener) -> io::Result<()> {
        let mut connections = JoinSet::new();
        loop {
            if connections.len() >= CONNECTIONS_MAX {
                connections.join_next().await;
            }

            let (socket, client) = match listener.accept().await {
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => continue,
                accepted => accepted?,
            };
            connections.spawn(timeout(CONNECTION_TIMEOUT, self.clone().accept(socket, client)));
        }
    }

    async fn accept(self, socket: TcpStream, client: SocketAddr) -> io::Result<()> {
        socket.set_nodelay(true)?;
        match self.tls {
            Some(tls) => serve(self.routes, tls.accept(socket, client).await?).await,
            None => serve(self.routes, socket).await,
        }
    }
}

async fn serve(routes: Router, stream: impl Stream + 'static) -> io::Result<()> {
    let mut builder = Builder::new(TokioExecutor::new()).http1_only();
    builder.http1().timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
    let service = TowerToHyperService::new(routes);
    builder.serve_connection(TokioIo::new(stream), service).await.map_err(io::Error::other)
}

async fn authorize(State(expected): State<String>, request: Request, next: Next) -> Response {
    let given = request.headers().get(AUTHORIZATION);
    if given.is_some_and(|given| given.as_bytes().ct_eq(expected.as_bytes()).into()) {
        return next.run(request).await;
    }
    (StatusCode::UNAUTHORIZED, [(WWW_AUTHENTICATE, "Basic realm=\"backups\"")]).into_response()
}

async fn list(State(directory): State<Directory>) -> Response {
    respond(move || {
        let mut names = directory.names()?;
        names.retain(|name| is_backup_name(name));
        let links: Vec<String> = names.iter().map(|name| format!("<a href=\"{name}\">{name}</a>")).collect();
        Ok(Html(links.join("\n")).into_response())
    })
    .await
}

async fn length(State(directory): State<Directory>, Path(name): Path<String>) -> Response {
    respond(move || Ok([(CONTENT_LENGTH, backup_length(&directory, &name)?)].into_response())).await
}

async fn read(State(directory): State<Directory>, Path(name): Path<String>, headers: HeaderMap) -> Response {
    respond(move || {
        let length = backup_length(&directory, &name)?;
        let Some(range) = requested_range(&headers, length) else {
            let text = format!(
                "Ask for at most {RANGE_BYTES_MAX} of the file's bytes with `Range: bytes=FIRST-LAST`.\n"
            );
            return Ok((StatusCode::RANGE_NOT_SATISFIABLE, text).into_response());
        };

        let position = format!("bytes {}-{}/{length}", range.start, range.end - 1);
        let bytes = directory.read(&name, range)?;
        Ok((StatusCode::PARTIAL_CONTENT, [(CONTENT_RANGE, position)], bytes).into_response())
    })
    .await
}

/// Makes a response on a thread that may wait for a disk or an object store.
async fn respond(work: impl FnOnce() -> io::Result<Response> + Send + 'static) -> Response {
    match spawn_blocking(work).await.unwrap_or_else(|error| Err(error.into())) {
        Ok(response) => response,
        Err(error) if error.kind() == ErrorKind::NotFound => StatusCode::NOT_FOUND.into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

fn backup_length(directory: &Directory, name: &str) -> io::Result<u64> {
    if !is_backup_name(name) {
        return Err(ErrorKind::NotFound.into());
    }
    directory.length(name)
}

/// Such a name cannot leave the directory, and needs no escaping in a link.
fn is_backup_name(name: &str) -> bool {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    is_plain && matches!(name.rsplit_once('.'), Some((_, "backup" | "idle")))
}

fn requested_range(headers: &HeaderMap, length: u64) -> Option<Range<u64>> {
    match Selection::parse(headers.get(RANGE)?.to_str().ok()?, length) {
        Selection::Some(range) if range.end - range.start <= RANGE_BYTES_MAX => Some(range),
        _ => None,
    }
}
