//! The access log, and the id and the security headers of all responses.

use std::net::SocketAddr;
use std::time::Instant;

use axum::extract::Request;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, STRICT_TRANSPORT_SECURITY, WWW_AUTHENTICATE,
    X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri};
use axum::response::Response;
use photondb_web::bearer;
use tracing::field::display;
use uuid::{Builder, Uuid};

use crate::caller::KnownUser;
use crate::connection::Peer;

/// The header with the id of a request.
pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// Only browsers send this header.
const SEC_FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");
/// Maximum length of a request id that a client chooses, in bytes.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// Default headers of all responses.
static HEADERS: [(HeaderName, HeaderValue); 6] = [
    (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    (X_FRAME_OPTIONS, HeaderValue::from_static("DENY")),
    (REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
    (HeaderName::from_static("cross-origin-opener-policy"), HeaderValue::from_static("same-origin")),
    (CONTENT_SECURITY_POLICY, HeaderValue::from_static("default-src 'none'; frame-ancestors 'none'")),
    (CACHE_CONTROL, HeaderValue::from_static("no-store")),
];

/// HSTS header of responses over TLS: for a year, browsers must use TLS for this server.
const HSTS: HeaderValue = HeaderValue::from_static("max-age=31536000");

/// What is kept of a request until it has a response.
pub(crate) struct LogEntry {
    began: Instant,
    id: HeaderValue,
    user: KnownUser,
    method: Method,
    uri: Uri,
    client: SocketAddr,
    is_secure: bool,
    /// The value of `WWW-Authenticate` if the login is refused.
    challenge: &'static str,
}

impl LogEntry {
    pub(crate) fn begin(peer: &Peer, request: &mut Request) -> Self {
        let user = KnownUser::default();
        request.extensions_mut().insert(user.clone());

        let headers = request.headers();
        let challenge = if bearer(headers).is_some() {
            "Bearer realm=\"PhotonDB\", error=\"invalid_token\""
        } else if headers.contains_key(SEC_FETCH_MODE) {
            // For `Basic`, a browser would show its own login dialog. It ignores schemes that it does not know.
            "Session realm=\"PhotonDB\""
        } else {
            "Basic realm=\"PhotonDB\""
        };
        Self {
            began: Instant::now(),
            id: request_id(headers),
            user,
            method: request.method().clone(),
            uri: request.uri().clone(),
            client: peer.client,
            is_secure: peer.is_secure,
            challenge,
        }
    }

    /// Logs the request, and adds the headers to its response.
    pub(crate) fn end(self, response: &mut Response) {
        self.log(response.status());

        let is_unauthorized = response.status() == StatusCode::UNAUTHORIZED;
        let headers = response.headers_mut();
        headers.reserve(HEADERS.len() + 3);
        for (name, value) in &HEADERS {
            headers.entry(name).or_insert_with(|| value.clone());
        }
        if self.is_secure {
            headers.insert(STRICT_TRANSPORT_SECURITY, HSTS);
        }
        if is_unauthorized {
            headers.entry(WWW_AUTHENTICATE).or_insert(HeaderValue::from_static(self.challenge));
        }
        headers.insert(REQUEST_ID, self.id);
    }

    fn log(&self, status: StatusCode) {
        if !status.is_server_error() && !tracing::enabled!(tracing::Level::DEBUG) {
            return;
        }

        let client = self.client.to_string();
        let user = self.user.0.get().map(|user| user.as_str());
        let method = display(&self.method);
        // The query string is not logged because it may contain user data.
        let path = self.uri.path();
        let request_id = self.id.to_str().unwrap_or_default();
        let time_ms = self.began.elapsed().as_secs_f64() * 1000.0;
        if status.is_server_error() {
            // The path can contain the key of a document.
            tracing::warn!(
                client,
                user,
                method,
                detail = path,
                status = status.as_u16(),
                time_ms,
                request_id,
                "request failed"
            );
        } else {
            tracing::debug!(
                client,
                user,
                method,
                path,
                status = status.as_u16(),
                time_ms,
                request_id,
                "request"
            );
        }
    }
}

/// Returns the request id sent by the client if it is valid, or else a new one.
fn request_id(headers: &HeaderMap) -> HeaderValue {
    let is_valid =
        |id: &[u8]| (1..=REQUEST_ID_BYTES_MAX).contains(&id.len()) && id.iter().all(u8::is_ascii_graphic);
    if let Some(given) = headers.get(REQUEST_ID).filter(|id| is_valid(id.as_bytes())) {
        return given.clone();
    }

    // An id is no secret, so it needs no call of the system for its random bytes.
    let id = Builder::from_random_bytes(fastrand::u128(..).to_le_bytes()).into_uuid();
    let mut text = Uuid::encode_buffer();
    HeaderValue::from_str(id.hyphenated().encode_lower(&mut text)).unwrap_or(HeaderValue::from_static("none"))
}
