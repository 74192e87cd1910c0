//! `POST /api/files`, and the way of a body into an upload.

use std::sync::Arc;

use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE, LOCATION};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use http_body::Body as _;
use photondb_server::access::ConnectionCount;
use photondb_server::files::{ColumnName, FileRequest, NewUpload, PART_BYTES, Upload, decode_reply};
use photondb_server::protocol::ClientSession;
use photondb_web::{WebError, text};
use serde::Deserialize;
use tokio::sync::SemaphorePermit;

use super::{PATH, tus};
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::QueryParameters;
use crate::limits::{BODY_TIMEOUT, RESTRICTED_UPLOADS_MAX, UPLOADS_MAX};

/// What a client says about its file, in the URL or in the metadata of tus.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Description {
    pub(super) name: Option<String>,
    #[serde(rename = "type")]
    pub(super) media_type: Option<String>,
    pub(super) db: Option<String>,
    pub(super) table: Option<String>,
    pub(super) column: Option<String>,
}

impl Description {
    pub(super) fn into_upload(self, length: Option<u64>) -> Result<NewUpload, HttpError> {
        let column = match (self.db, self.table, self.column) {
            (db, Some(table), Some(column)) => {
                Some(ColumnName { db: db.unwrap_or_else(|| "test".to_owned()), table, column })
            }
            (None, None, None) => None,
            _ => return Err(HttpError::bad_request("Give both `table` and `column`, or neither.")),
        };
        Ok(NewUpload { name: self.name.unwrap_or_default(), media_type: self.media_type, length, column })
    }
}

/// Whether a body ends its file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Rest,
    Piece,
}

pub(super) async fn upload(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    QueryParameters(mut description): QueryParameters<Description>,
    request: Request,
) -> Result<Response, HttpError> {
    let session = caller.session(&shared);
    let (parts, body) = request.into_parts();
    if tus::is_used(&parts.headers) {
        return Ok(tus::answer(tus::create(&session, &parts.headers, description).await));
    }

    let _permit = admit(&shared, &session, &parts.headers)?;
    let announced = text(&parts.headers, CONTENT_TYPE.as_str()).map(str::to_owned);
    description.media_type = description.media_type.or(announced);
    let upload: Upload =
        FileRequest::Begin(description.into_upload(body.size_hint().exact())?).ask(&session).await?;

    // The client does not know the id yet, so it could not resume the upload.
    let mut unfinished = Unfinished { session: session.clone(), id: Some(upload.id.clone()) };
    let upload = receive(&session, upload, body, Extent::Rest).await?;
    let file = upload.file.ok_or_else(|| HttpError::bad_request("The body has ended early."))?;
    unfinished.id = None;
    Ok((StatusCode::CREATED, [(LOCATION, format!("{PATH}/{}", file.id))], Json(file)).into_response())
}

/// Counts a request with the bytes of a file, until the result is dropped.
pub(super) fn admit<'a>(
    shared: &'a Shared,
    session: &ClientSession,
    headers: &HeaderMap,
) -> Result<(SemaphorePermit<'a>, ConnectionCount), HttpError> {
    if text(headers, CONTENT_ENCODING.as_str()).is_some_and(|encoding| encoding != "identity") {
        let message = "A file is stored as it is sent, so it cannot have a Content-Encoding.";
        return Err(HttpError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "BadRequest", message));
    }

    let of_user = match (session.restricted_limits(), session.principal().uid()) {
        (Some(_), Some(uid)) => {
            shared.context.access.admit_upload(uid, RESTRICTED_UPLOADS_MAX).map_err(|_| {
                HttpError::busy(format!("You are already sending {RESTRICTED_UPLOADS_MAX} files."), 1)
            })?
        }
        _ => ConnectionCount::default(),
    };
    let busy = |_| HttpError::busy(format!("The server is already receiving {UPLOADS_MAX} files."), 1);
    Ok((shared.endpoint.uploads.try_acquire().map_err(busy)?, of_user))
}

/// Appends a body part by part. While one is committed, the next waits in the buffers of the connection.
pub(super) async fn receive(
    session: &ClientSession,
    mut upload: Upload,
    body: Body,
    extent: Extent,
) -> Result<Upload, HttpError> {
    let mut frames = body.into_data_stream();
    let mut frame = Bytes::new();
    let mut part = Vec::new();
    loop {
        let room = PART_BYTES - (upload.offset % PART_BYTES as u64) as usize;
        let mut has_ended = false;
        while part.len() < room && !has_ended {
            if frame.is_empty() {
                let next = tokio::time::timeout(BODY_TIMEOUT, frames.next()).await;
                match next.map_err(|_| WebError::TooSlow(BODY_TIMEOUT))? {
                    Some(next) => {
                        frame = next.map_err(|_| HttpError::bad_request("The body was cut off."))?
                    }
                    None => has_ended = true,
                }
            }
            part.extend_from_slice(&frame.split_to(frame.len().min(room - part.len())));
        }

        let is_last = has_ended && extent == Extent::Rest && upload.file.is_none();
        if !part.is_empty() || is_last {
            let append = FileRequest::Append { id: upload.id.clone(), offset: upload.offset, is_last };
            upload = decode_reply(&append.send(session, &part).await?)?;
            part.clear();
        }
        if has_ended {
            return Ok(upload);
        }
    }
}

/// Cancels an upload after an error, and also when its client disconnects, which drops the request.
struct Unfinished {
    session: ClientSession,
    id: Option<String>,
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let (Some(id), Ok(runtime)) = (self.id.take(), tokio::runtime::Handle::try_current()) {
            let session = self.session.clone();
            // If this fails, the upload expires.
            runtime.spawn(async move { FileRequest::Cancel { id }.ask::<()>(&session).await.is_ok() });
        }
    }
}
