//! The routes of all requests, and their middleware.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{
    ACCESS_CONTROL_REQUEST_HEADERS, AUTHORIZATION, CONNECTION, CONTENT_TYPE, RETRY_AFTER,
};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, Version};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use photondb_web::{bearer, text};
use tokio::time::timeout;
use tower_http::catch_panic::CatchPanicLayer;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{DefaultPredicate, NotForContentType, Predicate};
use tower_http::cors::{AllowOrigin, CorsLayer};

use crate::access_log::{self, REQUEST_ID};
use crate::caller::CSRF_HEADER;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{REQUEST_TIMEOUT, REQUESTS_MAX};
use crate::mount::{self, Mount};
use crate::options::HttpOptions;
use crate::origin::check_host;
use crate::spans::{TRACEPARENT, TRACESTATE};
use crate::transaction_header::TRANSACTION_HEADER;
use crate::{
    accounts, backups, bundle, forward, graphql, health, keys, live, login, metrics, openapi, parse, query,
    resources, route_access, schema_files, sql, sync, terms,
};

/// How long browsers cache the CORS settings.
const CORS_AGE: Duration = Duration::from_secs(3600);

pub(crate) fn router(shared: Arc<Shared>, mounts: &[Mount]) -> Router {
    let api = Router::new()
        .route("/api/query", post(query::ask))
        .route("/api/cursors/{id}", get(query::next).delete(query::close))
        .route("/api/graphql/{db}", graphql::route())
        .route("/api/parse", post(parse::parse))
        .route("/api/terms", get(terms::terms))
        .route("/api/session", get(login::session))
        .route("/api/openapi.json", get(openapi::document))
        .route("/_metrics", get(metrics::metrics))
        .route("/api/login", post(login::log_in))
        .route("/api/logout", post(login::log_out))
        .merge(sql::routes())
        .merge(keys::routes())
        .merge(accounts::routes())
        .merge(resources::routes())
        .merge(schema_files::routes())
        .merge(backups::routes().route_layer(from_fn_with_state(Arc::clone(&shared), forward::to_backups)))
        .layer(from_fn(limit_time))
        .merge(resources::routes_without_timeout())
        .merge(mount::routes(&shared, mounts))
        .layer(from_fn_with_state(Arc::clone(&shared), limit_number));
    let open = Router::new()
        .route("/api/ws", get(live::open))
        .route("/api/sync", get(sync::open))
        .route("/api/changes", get(live::changes))
        .route("/", get(bundle::welcome))
        .route("/_admin", get(bundle::redirect))
        .route("/_admin/", get(bundle::index))
        .route("/_admin/{*path}", get(bundle::file))
        .merge(sql::socket_routes());
    api.merge(open)
        .route_layer(from_fn_with_state(Arc::clone(&shared), check_place))
        // Probes come from other machines, and learn nothing about the data.
        .merge(health::routes())
        .fallback(unknown)
        .method_not_allowed_fallback(wrong_method)
        .with_state(Arc::clone(&shared))
        .layer(CompressionLayer::new().compress_when(compressible()))
        .layer(cors(&shared.endpoint.options))
        .layer(CatchPanicLayer::custom(crashed))
        .layer(from_fn(check_host))
        .layer(from_fn(check_access))
        .layer(from_fn_with_state(shared, access_log::around))
}

/// Rejects requests on connections that the server's access limits do not allow.
async fn check_access(request: Request, next: Next) -> Response {
    let peer = request.extensions().get::<Peer>();
    let Some(error) = peer.and_then(|peer| peer.permit.refusal()).map(HttpError::from) else {
        return next.run(request).await;
    };
    let mut response = error.into_response();
    if request.version() < Version::HTTP_2 {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Rejects the requests of other machines while `admin` has no password, also those that need no login.
async fn check_place(
    State(shared): State<Arc<Shared>>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    let place = Peer::of_request(request.extensions())?.place(request.headers());
    shared.context.logins.admit(place).await?;
    Ok(next.run(request).await)
}

/// Limits the number of concurrent requests.
async fn limit_number(State(shared): State<Arc<Shared>>, request: Request, next: Next) -> Response {
    let Ok(_permit) = Arc::clone(&shared.endpoint.requests).try_acquire_owned() else {
        let message = format!("The server is already processing {REQUESTS_MAX} requests.");
        return HttpError::busy(message, 1).into_response();
    };
    next.run(request).await
}

/// Limits the duration of requests.
async fn limit_time(request: Request, next: Next) -> Response {
    match timeout(REQUEST_TIMEOUT, next.run(request)).await {
        Ok(response) => response,
        Err(_) => {
            let seconds = REQUEST_TIMEOUT.as_secs();
            let message = format!("The request took longer than {seconds} seconds and was cancelled.");
            HttpError::timeout(StatusCode::GATEWAY_TIMEOUT, message).into_response()
        }
    }
}

/// Which responses are compressed.
fn compressible() -> impl Predicate {
    DefaultPredicate::new().and(NotForContentType::const_new(backups::TAR))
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
        .allow_headers([
            AUTHORIZATION,
            CONTENT_TYPE,
            HeaderName::from_static(CSRF_HEADER),
            HeaderName::from_static("last-event-id"),
            REQUEST_ID,
            TRACEPARENT,
            TRACESTATE,
            TRANSACTION_HEADER,
        ])
        .expose_headers([REQUEST_ID, RETRY_AFTER])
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
        || request.method == Method::OPTIONS && announces_credential
}

async fn unknown(request: Request) -> HttpError {
    HttpError::not_found(format!("There is nothing at {}.", request.uri().path()))
}

async fn wrong_method(request: Request) -> HttpError {
    let message = format!("{} is not allowed for {}.", request.method(), request.uri().path());
    HttpError::new(StatusCode::METHOD_NOT_ALLOWED, "BadRequest", message)
}

fn crashed(panic: Box<dyn std::any::Any + Send>) -> Response {
    let text = panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message");
    tracing::error!(detail = text, "a request crashed");
    HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal", "The request crashed in the server.")
        .into_response()
}
