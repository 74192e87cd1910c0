//! What all requests pass around their route.
//!
//! None of it is a layer of the router, because a request clones each of those together with all the layers inside it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::header::{
    ACCEPT_RANGES, ACCESS_CONTROL_REQUEST_HEADERS, AUTHORIZATION, CONNECTION, CONTENT_DISPOSITION,
    CONTENT_RANGE, CONTENT_TYPE, ETAG, IF_NONE_MATCH, IF_RANGE, RANGE, RETRY_AFTER,
};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, Version};
use axum::response::{IntoResponse, Response};
use photondb_span::Outcome;
use photondb_web::{bearer, check_host, text};
use tower::{ServiceBuilder, ServiceExt};
use tower_http::CompressionLevel;
use tower_http::catch_panic::{CatchPanic, CatchPanicLayer, ResponseForPanic};
use tower_http::compression::predicate::{And, DefaultPredicate, NotForContentType, Predicate, SizeAbove};
use tower_http::compression::{Compression, CompressionLayer};
use tower_http::cors::{AllowOrigin, Cors, CorsLayer};

use crate::access_log::{LogEntry, REQUEST_ID};
use crate::caller::CSRF_HEADER;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::idempotency_header::IDEMPOTENCY_HEADER;
use crate::options::HttpOptions;
use crate::spans::{self, TRACEPARENT, TRACESTATE};
use crate::transaction_header::TRANSACTION_HEADER;
use crate::{backups, files, route_access};

/// How long browsers cache the CORS settings.
const CORS_AGE: Duration = Duration::from_secs(3600);
/// Smaller responses fit into one packet, and starting a compressor takes longer than their query. In bytes.
const COMPRESSED_BYTES_MIN: u64 = 1024;
/// The default level takes several times as long, and saves little more.
const COMPRESSION_LEVEL: CompressionLevel = CompressionLevel::Precise(2);

type Compressible = And<And<And<DefaultPredicate, SizeAbove>, NotForContentType>, WithoutRanges>;
type MemberService = CatchPanic<Cors<Compression<Router, Compressible>>, Crashed>;

/// The routes of a server with what surrounds them. All connections share it.
pub(crate) struct Application {
    shared: Arc<Shared>,
    routes: Routes,
}

enum Routes {
    Member(Box<MemberService>),
    /// A proxy passes on the responses of members as they are.
    Proxy(Router),
}

impl Application {
    /// That of a server with data.
    pub(crate) fn of_member(shared: Arc<Shared>, router: Router) -> Self {
        let compressible = DefaultPredicate::new()
            .and(SizeAbove::new(COMPRESSED_BYTES_MIN))
            .and(NotForContentType::const_new(backups::TAR))
            .and(WithoutRanges);
        let service = ServiceBuilder::new()
            .layer(CatchPanicLayer::custom(Crashed))
            .layer(cors(&shared.endpoint.options))
            .layer(CompressionLayer::new().quality(COMPRESSION_LEVEL).compress_when(compressible))
            .service(router);
        Self { shared, routes: Routes::Member(Box::new(service)) }
    }

    pub(crate) fn of_proxy(shared: Arc<Shared>, router: Router) -> Self {
        Self { shared, routes: Routes::Proxy(router) }
    }

    pub(crate) async fn respond(&self, peer: Peer, mut request: Request) -> Response {
        let entry = LogEntry::begin(&peer, &mut request);
        let refusal = self.refusal(&peer, &request);
        request.extensions_mut().insert(peer);

        let span = spans::begin(&request);
        // The layer for CORS answers each `OPTIONS` by itself.
        let asks_about_tus =
            request.method() == Method::OPTIONS && request.uri().path().starts_with(files::PATH);
        let is_http_1 = request.version() < Version::HTTP_2;
        let body_bytes = request.body().size_hint().exact();
        let mut response = match refusal {
            // Only the router leaves out the body by itself.
            Some(refusal) if request.method() == Method::HEAD => refusal.map(|_| Body::empty()),
            Some(refusal) => refusal,
            None => span.around(pin!(self.route(request))).await,
        };
        span.end(|| Outcome::Status(response.status().as_u16()));
        if asks_about_tus {
            files::advertise(response.headers_mut());
        }

        // Hyper closes a connection whose body was left unread. Without a warning, a client would use it again.
        if is_http_1 && may_leave_unread(response.status(), body_bytes) {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }

        self.shared.endpoint.answers.count(response.status());
        entry.end(&mut response);
        response
    }

    /// The response on a connection that the access limits do not allow, and to a request without exactly one valid `Host`.
    fn refusal(&self, peer: &Peer, request: &Request) -> Option<Response> {
        if let Routes::Member(_) = self.routes
            && let Some(error) = peer.permit.refusal()
        {
            let mut response = HttpError::from(error).into_response();
            if request.version() < Version::HTTP_2 {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            return Some(response);
        }
        let error = check_host(request.version(), request.headers()).err()?;
        Some(HttpError::from(error).into_response())
    }

    async fn route(&self, request: Request) -> Response {
        let Ok(response) = match &self.routes {
            Routes::Member(service) => {
                let response = MemberService::clone(service).oneshot(request).await;
                response.map(|response| response.map(Body::new))
            }
            Routes::Proxy(router) => router.clone().oneshot(request).await,
        };
        response
    }
}

/// Whether a response may have been sent before the end of a request body with so many bytes.
fn may_leave_unread(status: StatusCode, body_bytes: Option<u64>) -> bool {
    /// A shorter body usually arrives together with its head, and hyper skips it.
    const SKIPPED_BYTES_MAX: u64 = 1024;

    let is_refusal = status.is_client_error() || status.is_server_error();
    status == StatusCode::PAYLOAD_TOO_LARGE
        || is_refusal && body_bytes.is_none_or(|bytes| bytes > SKIPPED_BYTES_MAX)
}

/// Returns the CORS settings. Pages of other origins can never use cookies.
fn cors(options: &HttpOptions) -> CorsLayer {
    let origins = if options.trusts_all() {
        AllowOrigin::any()
    } else {
        let options = options.clone();
        AllowOrigin::predicate(move |origin, request| {
            is_open_to_any_origin(request) || origin.to_str().is_ok_and(|origin| options.trusts(origin))
        })
    };
    CorsLayer::new()
        .allow_origin(origins)
        .allow_methods([Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allow_headers(
            [
                AUTHORIZATION,
                CONTENT_TYPE,
                HeaderName::from_static(CSRF_HEADER),
                HeaderName::from_static("last-event-id"),
                IDEMPOTENCY_HEADER,
                REQUEST_ID,
                TRACEPARENT,
                TRACESTATE,
                TRANSACTION_HEADER,
                RANGE,
                IF_RANGE,
                IF_NONE_MATCH,
            ]
            .into_iter()
            .chain(files::REQUEST_HEADERS)
            .collect::<Vec<_>>(),
        )
        .expose_headers(
            [REQUEST_ID, RETRY_AFTER, CONTENT_DISPOSITION, CONTENT_RANGE, ETAG]
                .into_iter()
                .chain(files::RESPONSE_HEADERS)
                .collect::<Vec<_>>(),
        )
        .max_age(CORS_AGE)
}

/// Whether a request uses no credential of the browser. A preflight does not show the scheme of `Authorization`, but the
/// request that follows is refused unless it is Bearer.
fn is_open_to_any_origin(request: &Parts) -> bool {
    let announced = text(&request.headers, ACCESS_CONTROL_REQUEST_HEADERS.as_str()).unwrap_or_default();
    let announces_credential =
        announced.split(',').any(|name| name.trim().eq_ignore_ascii_case(AUTHORIZATION.as_str()));
    bearer(&request.headers).is_some()
        || route_access::is_public(request.uri.path())
        || files::has_link(&request.uri)
        || request.method == Method::OPTIONS && announces_credential
}

/// Leaves a stored file as it is, because its ranges and its `ETag` refer to those bytes.
#[derive(Clone)]
struct WithoutRanges;

impl Predicate for WithoutRanges {
    fn should_compress<B: http_body::Body>(&self, response: &axum::http::Response<B>) -> bool {
        !response.headers().contains_key(ACCEPT_RANGES)
    }
}

/// Answers a request whose handler has panicked.
#[derive(Clone)]
struct Crashed;

impl ResponseForPanic for Crashed {
    type ResponseBody = Body;

    fn response_for_panic(&mut self, panic: Box<dyn std::any::Any + Send>) -> Response {
        let text = panic
            .downcast_ref::<&str>()
            .copied()
            .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
            .unwrap_or("no message");
        tracing::error!(detail = text, "a request crashed");
        HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal", "The request crashed in the server.")
            .into_response()
    }
}
