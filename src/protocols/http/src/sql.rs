//! `/v1/api/sql`.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_server::sql_text::SqlLifetime;
use serde_json::json;

use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;

/// Runs the statements of a request in a session of their own.
pub(crate) async fn run(
    State(shared): State<Arc<Shared>>,
    caller: Result<Caller, HttpError>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let respond = async {
        let session = caller?.session(&shared);
        let limits = shared.context.restricted_limits(session.principal());
        let request =
            body::read_within(&headers, body, limits.map(|limits| limits.request_bytes_max)).await?;
        body::check_json(&headers)?;
        let answer = session.into_sql_channel(SqlLifetime::Request).answer(request).await;
        let status = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Ok((status, [(CONTENT_TYPE, "application/json")], answer.json).into_response())
    };
    respond.await.unwrap_or_else(refusal)
}

/// The response to a request that has not reached SQL. It has the fields of both forms of errors.
fn refusal(failure: HttpError) -> Response {
    let (code, state) = match failure.status {
        StatusCode::UNAUTHORIZED => ("PERMISSION_DENIED", "28000"),
        StatusCode::FORBIDDEN => ("PERMISSION_DENIED", "42501"),
        StatusCode::TOO_MANY_REQUESTS => ("RATE_LIMIT_EXCEEDED", "53400"),
        status if status.is_client_error() => ("INVALID_PARAMETER", "08P01"),
        _ => ("INTERNAL_ERROR", "57P03"),
    };
    let mut error = failure.to_json();
    error["code"] = json!(code);
    error["sqlstate"] = json!(state);
    let answer = json!({ "status": "error", "results": [], "took": 0, "error": error });
    failure.into_response().map(|_| Body::from(answer.to_string()))
}
