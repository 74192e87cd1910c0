//! The header `Idempotency-Key`, with which a write happens once however often it is sent.

use axum::http::HeaderName;
use axum::http::request::Parts;
use photondb_datum::{Datum, Text};
use photondb_reql::{IDEMPOTENCY_KEY, ReqlError};
use photondb_server::protocol::ClientQuery;

use crate::error::HttpError;
use crate::stack::with_room;
use crate::transaction_header::has_transactions;

pub(crate) const IDEMPOTENCY_HEADER: HeaderName = HeaderName::from_static("idempotency-key");

/// Reads the header. It is refused where a client would wrongly rely on it.
pub(crate) fn idempotency_key(parts: &Parts) -> Result<Option<Text>, HttpError> {
    let mut values = parts.headers.get_all(IDEMPOTENCY_HEADER).iter();
    let Some(value) = values.next() else { return Ok(None) };
    if parts.method.is_safe() {
        return Ok(None);
    }
    if !has_idempotency_keys(parts.uri.path()) {
        return Err(HttpError::bad_request(
            "Only queries, SQL, GraphQL and the paths of documents accept the header `Idempotency-Key`.",
        ));
    }

    let (Ok(key), None) = (value.to_str(), values.next()) else {
        return Err(HttpError::bad_request("The header `Idempotency-Key` must have one value, in ASCII."));
    };
    // Clients send the key as a structured string, or bare.
    let unquoted = key.strip_prefix('"').and_then(|key| key.strip_suffix('"'));
    Ok(Some(unquoted.unwrap_or(key).into()))
}

/// Whether the writes of a path can have a key.
pub(crate) fn has_idempotency_keys(path: &str) -> bool {
    has_transactions(path) || matches!(path, "/api/sql" | "/v1/api/sql") || path.starts_with("/api/graphql/")
}

/// Gives a query the key of its request.
pub(crate) fn with_key(query: ClientQuery, key: Option<&Text>) -> Result<ClientQuery, ReqlError> {
    let Some(key) = key else { return Ok(query) };
    with_room(|| query.with_option(IDEMPOTENCY_KEY, Datum::String(key.clone())))
}
