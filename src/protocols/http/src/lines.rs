//! JSON Lines: sequences as one JSON value per line, sent while they are read.

use axum::body::Bytes;
use axum::http::header::{CONTENT_TYPE, VARY};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::{IntoResponse, Response};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_server::protocol::RowCursor;

use crate::answer::{JSON, MESSAGE_PACK, VARY_ACCEPT, write_value};
use crate::channel_body::ChannelBody;
use crate::error::HttpError;
use crate::limits::STREAM_PARTS_MAX;
use crate::negotiation::preferred;

const MEDIA_TYPE: &str = "application/x-ndjson";

/// Whether the client prefers JSON Lines.
pub(crate) fn are_accepted(headers: &HeaderMap) -> bool {
    preferred(headers, &[JSON, MESSAGE_PACK, MEDIA_TYPE]) == MEDIA_TYPE
}

/// Returns the elements of an array, or a single value as one row.
pub(crate) fn rows_of(value: Datum) -> Vec<Datum> {
    match value {
        Datum::Array(items) => items.iter().collect(),
        value => vec![value],
    }
}

/// Returns a response with all rows. An error aborts the response, so that the client notices that
/// rows are missing.
pub(crate) fn stream(rows: Vec<Datum>, rest: Option<RowCursor>) -> Result<Response, HttpError> {
    let head = [(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE)), (VARY, VARY_ACCEPT)];
    let first = write(&rows)?;
    let Some(mut cursor) = rest else { return Ok((head, first).into_response()) };
    let (out, body) = ChannelBody::open(STREAM_PARTS_MAX);
    tokio::spawn(async move {
        let mut part = Ok(first);
        let mut more = true;
        loop {
            let broken = part.is_err();
            if let Err(error) = &part {
                tracing::info!(detail = %error, "a response was interrupted");
            }
            // Sending fails if the client is gone. Returning ends the query.
            if out.send(part.map_err(std::io::Error::other)).await.is_err() || broken || !more {
                return;
            }
            part = match cursor.next().await {
                Ok(batch) => {
                    more = batch.more;
                    write(&batch.rows)
                }
                Err(error) => Err(error),
            };
        }
    });
    Ok((head, body).into_response())
}

fn write(rows: &[Datum]) -> Result<Bytes, ReqlError> {
    let mut out = Vec::new();
    for row in rows {
        write_value(row, &mut out)?;
        out.push(b'\n');
    }
    Ok(out.into())
}
