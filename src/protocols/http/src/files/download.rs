//! `GET /api/files/ID`

use std::io;
use std::ops::Range;
use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::{FromRequestParts, State};
use axum::http::header::{
    ACCEPT_RANGES, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_RANGE,
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, IF_RANGE, RANGE, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use photondb_server::files::{FileError, FileRequest, PART_BYTES, log_in_by_link, type_of_thumbnail};
use photondb_server::protocol::ClientSession;
use photondb_web::{Selection, text};
use serde::Deserialize;

use super::presentation::{POLICY, Purpose, content_type, disposition};
use crate::caller::Caller;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};

#[derive(Deserialize)]
pub(super) struct Parameters {
    link: Option<String>,
    thumbnail: Option<u32>,
    download: Option<String>,
}

pub(super) async fn download(
    State(shared): State<Arc<Shared>>,
    PathParameters(id): PathParameters<String>,
    QueryParameters(parameters): QueryParameters<Parameters>,
    mut request: Parts,
) -> Result<Response, HttpError> {
    let session = match &parameters.link {
        Some(link) => {
            let peer = Peer::of_request(&request.extensions)?;
            let identity = log_in_by_link(&shared.context, &id, link, peer.client).await?;
            peer.session(&shared.server, &identity.ok_or(FileError::NotFound)?)
        }
        None => Caller::from_request_parts(&mut request, &shared).await?.session(&shared),
    };
    // Most files are small, and then this is the only step.
    let is_plain = [RANGE, IF_NONE_MATCH].iter().all(|name| !request.headers.contains_key(name));
    let with_start = is_plain && request.method == Method::GET;
    let (file, start) =
        FileRequest::Open { id, thumbnail: parameters.thumbnail, with_start }.open(&session).await?;

    // A browser keeps the bytes, but asks each time whether it may still show them.
    let suffix = parameters.thumbnail.map(|pixels| format!("-{pixels}")).unwrap_or_default();
    let tag = format!("\"{}{suffix}\"", file.sha256);
    let mut headers = HeaderMap::new();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    headers.extend(HeaderValue::try_from(&tag).ok().map(|tag| (ETAG, tag)));
    if has_current_copy(&request.headers, &tag) {
        return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
    }

    let thumbnail = match parameters.thumbnail {
        Some(pixels) if start.is_empty() => Some(thumbnail(&session, &file.id, pixels).await?),
        Some(_) => Some(start.clone()),
        None => None,
    };
    let (media_type, size, name) = match &thumbnail {
        Some(bytes) => {
            let media_type = type_of_thumbnail(bytes);
            let stem = file.name.rsplit_once('.').map_or(&file.name[..], |(stem, _)| stem);
            (
                media_type,
                bytes.len() as u64,
                format!("{stem}{suffix}.{}", media_type.trim_start_matches("image/")),
            )
        }
        None => (file.media_type.as_str(), file.size, file.name),
    };
    let purpose =
        if parameters.download.is_some_and(|value| value != "false") { Purpose::Save } else { Purpose::Show };
    headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    headers.insert(CONTENT_TYPE, content_type(media_type));
    headers.insert(CONTENT_DISPOSITION, disposition(&name, media_type, purpose));
    headers.insert(CONTENT_SECURITY_POLICY, POLICY);
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));

    let (status, range) = match select(&request.headers, &tag, size) {
        Selection::All => (StatusCode::OK, 0..size),
        Selection::Some(range) => {
            let described = HeaderValue::try_from(format!("bytes {}-{}/{size}", range.start, range.end - 1));
            headers.extend(described.ok().map(|described| (CONTENT_RANGE, described)));
            (StatusCode::PARTIAL_CONTENT, range)
        }
        Selection::BeyondEnd => {
            let message = format!("The file has {size} bytes.");
            let error = HttpError::new(StatusCode::RANGE_NOT_SATISFIABLE, "BadRequest", message);
            return Ok(([(CONTENT_RANGE, format!("bytes */{size}"))], error).into_response());
        }
    };
    headers.insert(CONTENT_LENGTH, (range.end - range.start).into());

    let body = match thumbnail {
        _ if request.method == Method::HEAD || range.is_empty() => Body::empty(),
        Some(bytes) => bytes.slice(range.start as usize..range.end as usize).into(),
        None => body_of(session, file.id, range, start).await?,
    };
    Ok((status, headers, body).into_response())
}

fn has_current_copy(headers: &HeaderMap, tag: &str) -> bool {
    let mut known = text(headers, IF_NONE_MATCH.as_str()).unwrap_or_default().split(',').map(str::trim);
    known.any(|known| known == "*" || known.trim_start_matches("W/") == tag)
}

fn select(headers: &HeaderMap, tag: &str, size: u64) -> Selection {
    let is_same_file = text(headers, IF_RANGE.as_str()).is_none_or(|known| known == tag);
    match text(headers, RANGE.as_str()) {
        Some(wanted) if is_same_file => Selection::parse(wanted, size),
        _ => Selection::All,
    }
}

/// Reads the first part now unless `start` has it, so that its error has a status. The others are read as the client accepts them.
async fn body_of(
    session: ClientSession,
    id: String,
    range: Range<u64>,
    start: Bytes,
) -> Result<Body, FileError> {
    let first = if start.is_empty() { first_bytes(&session, &id, &range).await? } else { start };
    let rest = range.start + first.len() as u64..range.end;
    if rest.is_empty() {
        return Ok(first.into());
    }

    let others = stream::try_unfold((session, id, rest), |(session, id, rest)| async move {
        if rest.is_empty() {
            return Ok(None);
        }
        let bytes =
            first_bytes(&session, &id, &rest).await.map_err(|error| io::Error::other(error.to_string()))?;
        let rest = rest.start + bytes.len() as u64..rest.end;
        Ok::<_, io::Error>(Some((bytes, (session, id, rest))))
    });
    Ok(Body::from_stream(stream::iter([Ok(first)]).chain(others)))
}

/// The bytes of a range that are in its first part.
async fn first_bytes(session: &ClientSession, id: &str, range: &Range<u64>) -> Result<Bytes, FileError> {
    let part = (range.start / PART_BYTES as u64) as i64;
    let bytes = FileRequest::Read { id: id.to_owned(), part }.send(session, &[]).await?;

    let start = (range.start % PART_BYTES as u64) as usize;
    let end = (start as u64 + range.end - range.start).min(PART_BYTES as u64) as usize;
    if bytes.len() < end { Err(FileError::NotFound) } else { Ok(bytes.slice(start..end)) }
}

async fn thumbnail(session: &ClientSession, id: &str, pixels: u32) -> Result<Bytes, FileError> {
    let read = FileRequest::Read { id: id.to_owned(), part: -i64::from(pixels) };
    let stored = read.send(session, &[]).await?;
    if !stored.is_empty() {
        return Ok(stored);
    }

    FileRequest::MakeThumbnail { id: id.to_owned(), pixels }.ask::<()>(session).await?;
    let made = read.send(session, &[]).await?;
    if made.is_empty() { Err(FileError::NotFound) } else { Ok(made) }
}
