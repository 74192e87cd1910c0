//! A middleware for all requests that sets their id and security headers, traces them and writes the access log.

use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use axum::extract::{Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, STRICT_TRANSPORT_SECURITY, WWW_AUTHENTICATE,
    X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use photondb_span::Outcome;
use photondb_web::{bearer, text};
use uuid::Uuid;

use crate::caller::KnownUser;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::spans;

/// The header with the id of a request.
pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// Maximum length of a request id that a client chooses, in bytes.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// Default headers of all responses.
const HEADERS: [(HeaderName, &str); 6] = [
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (X_FRAME_OPTIONS, "DENY"),
    (REFERRER_POLICY, "no-referrer"),
    (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    (CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
    (CACHE_CONTROL, "no-store"),
];

/// HSTS header of responses over TLS: for a year, browsers must use TLS for this server.
const HSTS: HeaderValue = HeaderValue::from_static("max-age=31536000");

/// The outermost middleware.
pub(crate) async fn around(State(shared): State<Arc<Shared>>, mut request: Request, next: Next) -> Response {
    let began = Instant::now();
    let id = request_id(request.headers());
    let user = KnownUser::default();
    request.extensions_mut().insert(user.clone());
    let method = request.method().clone();
    // The query string is not logged because it may contain user data.
    let path = request.uri().path().to_owned();
    let peer = request.extensions().get::<Peer>();
    let (client, is_secure) = (peer.map(|peer| peer.client), peer.is_some_and(|peer| peer.is_secure));
    let has_bearer = bearer(request.headers()).is_some();
    let is_browser = request.headers().contains_key("sec-fetch-mode");

    let span = spans::begin(&request);
    let mut response = span.around(pin!(next.run(request))).await;
    let status = response.status();
    span.end(|| Outcome::Status(status.as_u16()));

    shared.endpoint.answers.count(status);
    let headers = response.headers_mut();
    for (name, value) in HEADERS {
        headers.entry(name).or_insert(HeaderValue::from_static(value));
    }
    if is_secure {
        headers.insert(STRICT_TRANSPORT_SECURITY, HSTS);
    }
    if status == StatusCode::UNAUTHORIZED {
        // For `Basic`, a browser would show its own login dialog. It ignores schemes that it does
        // not know.
        let scheme = match (has_bearer, is_browser) {
            (true, _) => "Bearer realm=\"PhotonDB\", error=\"invalid_token\"",
            (false, true) => "Session realm=\"PhotonDB\"",
            (false, false) => "Basic realm=\"PhotonDB\"",
        };
        headers.entry(WWW_AUTHENTICATE).or_insert(HeaderValue::from_static(scheme));
    }
    let user = user.0.get().map(|user| user.as_str());
    let request_id = id.to_str().unwrap_or_default();
    let time_ms = began.elapsed().as_secs_f64() * 1000.0;
    let client = client.map(|client| client.to_string());
    if status.is_server_error() {
        // The path can contain the key of a document.
        tracing::warn!(client, user, %method, detail = path, status = status.as_u16(), time_ms, request_id, "request failed");
    } else {
        tracing::debug!(client, user, %method, path, status = status.as_u16(), time_ms, request_id, "request");
    }
    response.headers_mut().insert(REQUEST_ID, id);
    response
}

/// Returns the request id sent by the client if it is valid, or else a new one.
fn request_id(headers: &HeaderMap) -> HeaderValue {
    let given = text(headers, REQUEST_ID.as_str()).filter(|id| {
        !id.is_empty() && id.len() <= REQUEST_ID_BYTES_MAX && id.bytes().all(|byte| byte.is_ascii_graphic())
    });
    let id = given.map_or_else(|| Uuid::new_v4().to_string(), str::to_owned);
    HeaderValue::try_from(id).unwrap_or(HeaderValue::from_static("none"))
}
