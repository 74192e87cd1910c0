//! The spans of requests.

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use photondb_span::{Span, SpanContext, Subject, current, is_on};
use photondb_web::text;

use crate::connection::Peer;
use crate::{openapi, route_access};

/// The headers of the W3C's Trace Context.
pub(crate) const TRACEPARENT: HeaderName = HeaderName::from_static(photondb_span::TRACEPARENT);
pub(crate) const TRACESTATE: HeaderName = HeaderName::from_static("tracestate");

/// The methods that a span may name. A client can make up others.
const METHODS: [&str; 9] = ["CONNECT", "DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT", "TRACE"];
/// The paths that are traced. Probes, metrics and the files of the admin interface would only be noise.
const TRACED_PREFIXES: [&str; 2] = ["/api/", "/v1/api/"];
const PROBE: &str = "/v1/api/healthcheck";

/// Begins the span of a request.
pub(crate) fn begin(request: &Request) -> Span {
    let path = request.uri().path();
    if !is_on() || path == PROBE || !TRACED_PREFIXES.iter().any(|prefix| path.starts_with(prefix)) {
        return Span::default();
    }

    let parent = text(request.headers(), TRACEPARENT.as_str()).and_then(SpanContext::parse);
    let peer = request.extensions().get::<Peer>();
    Span::begin(parent, peer.map(|peer| peer.client.ip()), || Subject::Http {
        method: METHODS.into_iter().find(|method| *method == request.method().as_str()),
        route: route(path),
        scheme: if peer.is_some_and(|peer| peer.is_secure) { "https" } else { "http" },
    })
}

/// Makes a request to another server a child of the current span.
pub(crate) fn pass_on(headers: &mut HeaderMap) {
    if let Some(parent) = current()
        && let Ok(value) = HeaderValue::try_from(parent.to_string())
    {
        headers.insert(TRACEPARENT, value);
    }
}

/// The pattern of a path. As in the router, a fixed segment wins against a parameter.
fn route(path: &str) -> Option<&'static str> {
    let patterns = openapi::paths().filter(|pattern| route_access::matches(pattern, path));
    patterns.min_by_key(|pattern| pattern.matches('{').count())
}
