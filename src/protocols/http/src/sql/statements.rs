//! `/v1/api/sql` and `/api/sql`.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_server::sql_text::{SqlForm, SqlLifetime};
use photondb_web::{called, text};
use serde_json::json;

use super::{error_json, socket_path};
use crate::answer::JSON;
use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;

/// Runs the statements of a request in a session of their own.
pub(super) async fn run(
    State(shared): State<Arc<Shared>>,
    form: SqlForm,
    caller: Result<Caller, HttpError>,
    request: Request,
) -> Response {
    let (parts, body) = request.into_parts();
    let respond = async {
        let caller = caller?;
        let session = caller.session(&shared);
        let limits = shared.context.restricted_limits(session.principal());
        let request =
            body::read_within(&parts.headers, body, limits.map(|limits| limits.request_bytes_max)).await?;
        body::check_json(&parts.headers)?;
        let mut channel = session.into_sql_channel(SqlLifetime::Request);
        channel.set_route(form, socket_url(&parts, caller.peer.is_secure, form));
        if let Some(key) = &caller.idempotency_key {
            channel.set_idempotency_key(key.to_string());
        }
        let answer = channel.answer(request).await;
        let status = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Ok((status, [(CONTENT_TYPE, const { HeaderValue::from_static(JSON) })], answer.json).into_response())
    };
    respond.await.unwrap_or_else(|failure| refusal(failure, form))
}

/// Only the sender of the request gets this URL, so its headers need no trust.
fn socket_url(parts: &Parts, is_secure: bool, form: SqlForm) -> String {
    let is_secure = is_secure || text(&parts.headers, "x-forwarded-proto") == Some("https");
    let scheme = if is_secure { "wss" } else { "ws" };
    called(parts).map(|host| format!("{scheme}://{host}")).unwrap_or_default() + socket_path(form)
}

pub(super) fn refusal(failure: HttpError, form: SqlForm) -> Response {
    let took = if form == SqlForm::Versioned { "took" } else { "took_ms" };
    let answer = json!({ "status": "error", "results": [], took: 0, "error": error_json(&failure) });
    failure.into_response().map(|_| Body::from(answer.to_string()))
}
