//! The routes of all requests, and the limits that depend on them.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::{get, post};
use tokio::time::timeout;

use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{REQUEST_TIMEOUT, REQUESTS_MAX};
use crate::mount::{self, Mount};
use crate::{
    accounts, backups, bundle, files, forward, graphql, health, hooks, keys, live, login, metrics, openapi,
    parse, query, resources, schema_files, sql, sync, terms,
};

/// What limits the requests of a route.
#[derive(Clone, Copy)]
enum Limits {
    NumberAndTime,
    Number,
    /// For files of the program, for sockets and streams, which count as connections, and for uploads.
    None,
}

pub(crate) fn router(shared: Arc<Shared>, mounts: &[Mount]) -> Router {
    let timed = Router::new()
        .route("/api/query", post(query::ask))
        .route("/api/cursors/{id}", get(query::next).delete(query::close))
        .route("/api/graphql/{db}", graphql::route())
        .route("/api/databases/{db}/hooks/{function}", post(hooks::receive))
        .route("/api/parse", post(parse::parse))
        .route("/api/terms", get(terms::terms))
        .route("/api/session", get(login::session))
        .route("/api/openapi.json", get(openapi::document))
        .route("/_metrics", get(metrics::metrics))
        .route("/api/login", post(login::log_in))
        .route("/api/logout", post(login::log_out))
        .merge(sql::routes())
        .merge(keys::routes())
        .merge(files::routes())
        .merge(accounts::routes())
        .merge(resources::routes())
        .merge(schema_files::routes())
        .merge(backups::routes().route_layer(from_fn_with_state(Arc::clone(&shared), forward::to_backups)));
    let untimed = resources::routes_without_timeout().merge(mount::routes(&shared, mounts));
    let open = Router::new()
        .route("/api/ws", get(live::open))
        .route("/api/sync", get(sync::open))
        .route("/api/changes", get(live::changes))
        .route("/", get(bundle::welcome))
        .route("/_admin", get(bundle::redirect))
        .route("/_admin/", get(bundle::index))
        .route("/_admin/{*path}", get(bundle::file))
        .merge(sql::socket_routes())
        .merge(files::upload_routes());

    let within = |limits| from_fn_with_state((Arc::clone(&shared), limits), admit);
    timed
        .route_layer(within(Limits::NumberAndTime))
        .merge(untimed.route_layer(within(Limits::Number)))
        .merge(open.route_layer(within(Limits::None)))
        // Probes come from other machines, and learn nothing about the data.
        .merge(health::routes())
        .fallback(unknown)
        .method_not_allowed_fallback(wrong_method)
        .with_state(shared)
}

/// Runs a request within the limits of its route.
async fn admit(
    State((shared, limits)): State<(Arc<Shared>, Limits)>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    // While `admin` has no password, other machines are also kept from the routes that need no login.
    let place = Peer::in_request(request.extensions())?.place(request.headers());
    shared.context.logins.admit(place).await?;
    if let Limits::None = limits {
        return Ok(next.run(request).await);
    }

    let Ok(_permit) = shared.endpoint.requests.try_acquire() else {
        return Err(HttpError::busy(format!("The server is already processing {REQUESTS_MAX} requests."), 1));
    };
    if let Limits::Number = limits {
        return Ok(next.run(request).await);
    }

    timeout(REQUEST_TIMEOUT, next.run(request)).await.map_err(|_| {
        let seconds = REQUEST_TIMEOUT.as_secs();
        let message = format!("The request took longer than {seconds} seconds and was cancelled.");
        HttpError::timeout(StatusCode::GATEWAY_TIMEOUT, message)
    })
}

async fn unknown(request: Request) -> HttpError {
    HttpError::not_found(format!("There is nothing at {}.", request.uri().path()))
}

async fn wrong_method(request: Request) -> HttpError {
    let message = format!("{} is not allowed for {}.", request.method(), request.uri().path());
    HttpError::new(StatusCode::METHOD_NOT_ALLOWED, "BadRequest", message)
}
