//! SQL over HTTP and WebSockets, with its logins.

mod logins;
mod message;
mod socket;
mod statements;

use std::sync::Arc;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use photondb_server::sql_text::SqlForm;
use serde_json::{Value, json};

use crate::endpoint::Shared;
use crate::error::HttpError;

/// The routes whose requests have a time limit.
pub(crate) fn routes() -> Router<Arc<Shared>> {
    let in_form = |form| post(move |shared, caller, request| statements::run(shared, form, caller, request));
    Router::new()
        .route(statements_path(SqlForm::Versioned), in_form(SqlForm::Versioned))
        .route(statements_path(SqlForm::Unversioned), in_form(SqlForm::Unversioned))
        .route("/v1/api/auth/login", post(logins::log_in))
        .route("/v1/api/auth/refresh", post(logins::refresh))
        .route("/v1/api/auth/logout", post(logins::log_out))
        .route("/v1/api/auth/me", get(logins::me))
}

/// The routes that open WebSockets.
pub(crate) fn socket_routes() -> Router<Arc<Shared>> {
    let route =
        |router: Router<_>, form| router.route(socket_path(form), get(socket::open).layer(Extension(form)));
    [SqlForm::Versioned, SqlForm::Unversioned].into_iter().fold(Router::new(), route)
}

/// The response to a request that could not be forwarded. The routes of statements have their own form of errors.
pub(crate) fn forwarding_failure(path: &str, failure: HttpError) -> Response {
    match [SqlForm::Versioned, SqlForm::Unversioned].into_iter().find(|form| statements_path(*form) == path) {
        Some(form) => statements::refusal(failure, form),
        None => failure.into_response(),
    }
}

fn statements_path(form: SqlForm) -> &'static str {
    match form {
        SqlForm::Versioned => "/v1/api/sql",
        SqlForm::Unversioned => "/api/sql",
    }
}

fn socket_path(form: SqlForm) -> &'static str {
    match form {
        SqlForm::Versioned => "/v1/ws",
        SqlForm::Unversioned => "/ws",
    }
}

/// The error of a request that SQL has not answered. It has the fields of both forms of errors.
fn error_json(failure: &HttpError) -> Value {
    let (code, state) = match failure.status {
        StatusCode::UNAUTHORIZED => ("PERMISSION_DENIED", "28000"),
        StatusCode::FORBIDDEN => ("PERMISSION_DENIED", "42501"),
        StatusCode::TOO_MANY_REQUESTS => ("RATE_LIMIT_EXCEEDED", "53400"),
        StatusCode::BAD_GATEWAY => ("SQL_EXECUTION_ERROR", "08007"),
        status if status.is_client_error() => ("INVALID_PARAMETER", "08P01"),
        _ => ("INTERNAL_ERROR", "57P03"),
    };
    let mut error = failure.to_json();
    error["code"] = json!(code);
    error["sqlstate"] = json!(state);
    error
}
