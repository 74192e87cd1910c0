//! `/api/query` and `/api/cursors`.

use std::sync::Arc;
use std::time::Instant;

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use photondb_reql::TreeBudget;
use photondb_server::protocol::{QueryAnswer, QueryReply};

use crate::answer::{Answer, AnswerKind, Form};
use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::PathParameters;
use crate::idempotency_header::with_key;
use crate::lines;
use crate::query_request::{Prepared, QueryRequest};

/// Bodies larger than this, in bytes, are decoded on a worker thread.
const INLINE_BODY_BYTES_MAX: usize = 16 * 1024;

/// Runs a query and returns its first rows.
pub(crate) async fn ask(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    request: Request,
) -> Result<Response, HttpError> {
    let began = Instant::now();
    let (Parts { headers, .. }, body) = request.into_parts();
    let session = caller.session(&shared);
    let (context, principal) = (&shared.context, session.principal());
    let limits = context.restricted_limits(principal);
    let bytes = body::read_within(&headers, body, limits.map(|limits| limits.request_bytes_max)).await?;
    let form = Form::of(&headers);
    let wants_lines = lines::are_accepted(&headers);
    let is_large = bytes.len() > INLINE_BODY_BYTES_MAX;
    let budget = shared.context.parse_budget().within(limits);
    let transaction = caller.transaction;
    let key = caller.idempotency_key.clone();
    let decode = move || {
        let prepared = prepare(&headers, bytes, &budget)?;
        let mut query = with_key(prepared.query, key.as_ref())?;
        if let Some(transaction) = transaction {
            query = transaction.include_checked(query)?;
        }
        Ok::<_, HttpError>(Prepared { query, ..prepared })
    };
    let Prepared { query, source, explain } =
        if is_large { context.on_worker(principal, limits, decode).await?? } else { decode()? };
    let reply = match session.run(query).await {
        Ok(reply) => reply,
        // Locating an error reads the query again.
        Err(error) if is_large => {
            return Err(context.on_worker(principal, limits, move || source.locate(error)).await?);
        }
        Err(error) => return Err(source.locate(error)),
    };
    let QueryReply { answer, profile } = reply;
    let (kind, rows, cursor) = match answer {
        QueryAnswer::Atom(value) => {
            let kind = if explain { AnswerKind::Explain } else { AnswerKind::Atom };
            (kind, vec![value], None)
        }
        QueryAnswer::Rows(rows, rest) => (AnswerKind::Sequence, rows, rest),
        QueryAnswer::Feed(_) => return Err(feed_needs_live_endpoint()),
    };
    if wants_lines {
        let rows = match kind {
            AnswerKind::Sequence => rows,
            _ => rows.into_iter().flat_map(lines::rows_of).collect(),
        };
        return lines::stream(rows, cursor);
    }
    let cursor =
        cursor.map(|cursor| shared.endpoint.cursors.keep(&caller.principal(), cursor)).transpose()?;
    Answer { kind, rows, cursor, profile }.respond(&shared.context, began, form).await
}

/// Returns the next rows of a cursor.
pub(crate) async fn next(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(id): PathParameters<String>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let began = Instant::now();
    let batch = shared.endpoint.cursors.next(&id, &caller.session(&shared)).await?;
    let cursor = batch.more.then_some(id);
    let answer = Answer { kind: AnswerKind::Sequence, rows: batch.rows, cursor, profile: None };
    answer.respond(&shared.context, began, Form::of(&headers)).await
}

/// Closes a cursor.
pub(crate) async fn close(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(id): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    shared.endpoint.cursors.close(&id, &caller.principal())?;
    Ok(StatusCode::NO_CONTENT)
}

/// Parses a request: JSON, or ReQL as plain text.
fn prepare(headers: &HeaderMap, bytes: Bytes, budget: &dyn TreeBudget) -> Result<Prepared, HttpError> {
    if body::content_type(headers) != "text/plain" {
        let request: QueryRequest = body::json(headers, &bytes)?;
        drop(bytes);
        return request.prepare(budget);
    }
    let text = String::from_utf8(bytes.into())
        .map_err(|error| HttpError::bad_request(format!("The query is not UTF-8: {error}.")))?;
    Prepared::from_text(text, &[], false, budget)
}

fn feed_needs_live_endpoint() -> HttpError {
    HttpError::bad_request(
        "This query is a changefeed, which has no end. Use the WebSocket /api/ws, or server-sent events from /api/changes.",
    )
}
