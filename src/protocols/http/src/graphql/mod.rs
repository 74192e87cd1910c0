//! `/api/graphql/{db}`: GraphQL over HTTP, and over WebSockets with `graphql-transport-ws`.

#[cfg(feature = "graphql")]
mod served;

use std::sync::Arc;

use axum::Json;
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use serde_json::{Value, json};

use crate::endpoint::Shared;
use crate::error::HttpError;

/// What precedes the name of the database.
pub(crate) const PATH_PREFIX: &str = "/api/graphql/";

#[cfg(feature = "graphql")]
pub(crate) fn route() -> MethodRouter<Arc<Shared>> {
    get(served::get).post(served::post)
}

#[cfg(not(feature = "graphql"))]
pub(crate) fn route() -> MethodRouter<Arc<Shared>> {
    let absent = async || {
        let message =
            "This server was built without GraphQL. Build it with `--features graphql` or `--features sql`.";
        refusal(HttpError::new(axum::http::StatusCode::NOT_IMPLEMENTED, "NotImplemented", message))
    };
    get(absent).post(absent)
}

/// The response to a request that was not read. It has the usual status and headers, and GraphQL's form of errors.
pub(crate) fn refusal(error: HttpError) -> Response {
    let body = Json(json!({ "errors": [error_json(&error)] }));
    (error.into_response().into_parts().0, body).into_response()
}

fn error_json(error: &HttpError) -> Value {
    let error = error.to_json();
    json!({ "message": error["message"], "extensions": { "code": error["kind"] } })
}
