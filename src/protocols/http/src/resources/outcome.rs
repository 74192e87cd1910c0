//! Running queries for resources, and converting their results and errors to responses.

use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, VARY};
use axum::response::{IntoResponse, Response};
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_server::protocol::{ClientQuery, ClientSession, QueryAnswer, QueryError};

use crate::answer::{Form, VARY_ACCEPT};
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;

/// Runs a query and returns its value; a sequence is returned as an array.
pub(super) async fn value(shared: &Shared, caller: &Caller, query: ClientQuery) -> Result<Datum, QueryError> {
    value_in(&caller.session(shared), caller.in_transaction(query)?).await
}

/// Like [`value`], with the permissions of a session, and outside of transactions.
pub(crate) async fn value_in(session: &ClientSession, query: ClientQuery) -> Result<Datum, QueryError> {
    match session.run(query).await?.answer {
        QueryAnswer::Atom(value) => Ok(value),
        QueryAnswer::Rows(mut rows, mut rest) => {
            while let Some(cursor) = &mut rest {
                let batch = cursor.next().await?;
                rows.extend(batch.rows);
                if !batch.more {
                    break;
                }
            }
            Ok(Datum::array(rows))
        }
        QueryAnswer::Feed(_) => Err(ReqlError::internal("A resource is a changefeed.").into()),
    }
}

/// Converts the error of a query that reads or changes something; the status is 404 if that does
/// not exist.
pub(super) fn unless_missing(error: QueryError, is_there: bool) -> HttpError {
    match error.kind {
        ErrorKind::OpFailed if !is_there && error.cause.is_none() => {
            HttpError::not_found(error.error.message)
        }
        _ => error.into(),
    }
}

/// Converts the error of a query that creates something; the status is 409 if that exists already.
pub(super) fn unless_taken(error: QueryError, is_there: bool) -> HttpError {
    match error.kind {
        ErrorKind::OpFailed if is_there && error.cause.is_none() => conflict(error.error.message),
        _ => error.into(),
    }
}

pub(super) fn conflict(message: impl Into<String>) -> HttpError {
    HttpError::new(StatusCode::CONFLICT, "Conflict", message)
}

/// Returns a counter of a write's summary.
pub(super) fn count(summary: &Datum, name: &str) -> u64 {
    summary.get(name).and_then(|value| value.as_number()).map_or(0, |number| number as u64)
}

/// Returns the first error of a write's summary.
pub(super) fn first_error(summary: &Datum) -> Option<String> {
    summary.get("first_error")?.as_str().map(str::to_owned)
}

/// Returns a response with a value as JSON.
pub(crate) fn respond(status: StatusCode, value: &Datum) -> Result<Response, HttpError> {
    respond_as(Form::Json, status, value)
}

/// Returns a response with a value in the format that the client prefers.
pub(super) fn respond_as(form: Form, status: StatusCode, value: &Datum) -> Result<Response, HttpError> {
    let mut text = Vec::new();
    form.write(value, &mut text)?;
    Ok((status, [(CONTENT_TYPE, form.media_type()), (VARY, VARY_ACCEPT)], text).into_response())
}

/// Parses JSON from a request.
pub(crate) fn parse(text: &[u8]) -> Result<Datum, HttpError> {
    crate::stack::with_room(|| photondb_files::parse_json(text))
        .map_err(|error| HttpError::bad_request(format!("The document cannot be read: {error}")))
}
