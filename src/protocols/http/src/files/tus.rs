//! Resumable uploads by version 1.0.0 of the tus protocol, with its extensions creation, expiration and termination.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, LOCATION};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use http_body::Body as _;
use photondb_server::files::{FILE_BYTES_MAX, FileError, FileRequest, Upload};
use photondb_server::protocol::ClientSession;
use photondb_web::{text, upload_metadata};

use super::PATH;
use super::upload::{Description, Extent, admit, receive};
use crate::body::content_type;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::PathParameters;

const VERSION: HeaderValue = HeaderValue::from_static("1.0.0");
const PIECE_TYPE: &str = "application/offset+octet-stream";

const RESUMABLE: HeaderName = HeaderName::from_static("tus-resumable");
const VERSIONS: HeaderName = HeaderName::from_static("tus-version");
const EXTENSIONS: HeaderName = HeaderName::from_static("tus-extension");
const SIZE_MAX: HeaderName = HeaderName::from_static("tus-max-size");
const OFFSET: HeaderName = HeaderName::from_static("upload-offset");
const LENGTH: HeaderName = HeaderName::from_static("upload-length");
const METADATA: HeaderName = HeaderName::from_static("upload-metadata");
const EXPIRES: HeaderName = HeaderName::from_static("upload-expires");

/// The headers of tus that pages of other origins send.
pub(crate) const REQUEST_HEADERS: [HeaderName; 4] = [RESUMABLE, OFFSET, LENGTH, METADATA];
/// Those that they read.
pub(crate) const RESPONSE_HEADERS: [HeaderName; 8] =
    [RESUMABLE, VERSIONS, EXTENSIONS, SIZE_MAX, OFFSET, LENGTH, EXPIRES, LOCATION];

type Answer = Result<Response, HttpError>;

pub(super) fn is_used(headers: &HeaderMap) -> bool {
    headers.contains_key(RESUMABLE)
}

/// Adds what the answer to `OPTIONS` says about this server.
pub(crate) fn advertise(headers: &mut HeaderMap) {
    headers.insert(VERSIONS, VERSION);
    headers.insert(EXTENSIONS, HeaderValue::from_static("creation,expiration,termination"));
    headers.insert(SIZE_MAX, FILE_BYTES_MAX.into());
}

/// Every response names the version, also an error.
pub(super) fn answer(answer: Answer) -> Response {
    let mut response = answer.into_response();
    if response.status() == StatusCode::PRECONDITION_FAILED {
        advertise(response.headers_mut());
    }
    response.headers_mut().insert(RESUMABLE, VERSION);
    response
}

pub(super) async fn create(session: &ClientSession, headers: &HeaderMap, description: Description) -> Answer {
    check_version(headers)?;
    let new = with_metadata(description, headers)?.into_upload(Some(number(headers, &LENGTH)?))?;
    let upload: Upload = FileRequest::Begin(new).ask(session).await?;
    let location = format!("{PATH}/uploads/{}", upload.id);
    Ok((StatusCode::CREATED, [(LOCATION, location)], progress(&upload)).into_response())
}

/// `HEAD` is that of tus. The body of `GET` is the file's value, or null until it is complete.
pub(super) async fn status(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(id): PathParameters<String>,
) -> Response {
    let upload = FileRequest::Status { id }.ask::<Upload>(&caller.session(&shared)).await;
    answer(
        upload.map(|upload| (progress(&upload), Json(upload.file)).into_response()).map_err(HttpError::from),
    )
}

pub(super) async fn append(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(id): PathParameters<String>,
    request: Request,
) -> Response {
    answer(append_body(&shared, &caller.session(&shared), id, request).await)
}

async fn append_body(shared: &Shared, session: &ClientSession, id: String, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    check_version(&parts.headers)?;
    if content_type(&parts.headers) != PIECE_TYPE {
        return Err(FileError::WrongType(format!("Expected a body of the type {PIECE_TYPE}.")).into());
    }
    let offset = number(&parts.headers, &OFFSET)?;
    let _permit = admit(shared, session, &parts.headers)?;

    let upload: Upload = FileRequest::Status { id }.ask(session).await?;
    if offset != upload.offset {
        return Err(FileError::Offset(upload.offset).into());
    }
    if let Some(length) =
        upload.length.filter(|length| offset.saturating_add(body.size_hint().lower()) > *length)
    {
        return Err(HttpError::too_large(format!("The upload has announced only {length} bytes.")));
    }
    let upload = receive(session, upload, body, Extent::Piece).await?;
    Ok((StatusCode::NO_CONTENT, progress(&upload)).into_response())
}

pub(super) async fn cancel(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(id): PathParameters<String>,
) -> Response {
    let cancelled = FileRequest::Cancel { id }.ask::<()>(&caller.session(&shared)).await;
    answer(cancelled.map(|()| StatusCode::NO_CONTENT.into_response()).map_err(HttpError::from))
}

fn progress(upload: &Upload) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(OFFSET, upload.offset.into());
    headers.extend(upload.length.map(|length| (LENGTH, HeaderValue::from(length))));

    let expiry = chrono::DateTime::from_timestamp_millis(upload.expires_at_ms as i64).unwrap_or_default();
    let expiry = HeaderValue::try_from(expiry.format("%a, %d %b %Y %H:%M:%S GMT").to_string());
    headers.extend(expiry.ok().map(|expiry| (EXPIRES, expiry)));
    headers
}

fn check_version(headers: &HeaderMap) -> Result<(), HttpError> {
    if headers.get(RESUMABLE) == Some(&VERSION) {
        return Ok(());
    }
    Err(HttpError::new(
        StatusCode::PRECONDITION_FAILED,
        "BadRequest",
        "Expected the header `Tus-Resumable: 1.0.0`.",
    ))
}

fn number(headers: &HeaderMap, name: &HeaderName) -> Result<u64, HttpError> {
    let number = text(headers, name.as_str()).and_then(|digits| digits.parse().ok());
    number.ok_or_else(|| HttpError::bad_request(format!("Expected a number of bytes in the header {name}.")))
}

/// Clients differ in their keys, and add further ones.
fn with_metadata(mut description: Description, headers: &HeaderMap) -> Result<Description, HttpError> {
    for (key, value) in upload_metadata(text(headers, METADATA.as_str()).unwrap_or_default()) {
        let field = match key {
            "filename" | "name" => &mut description.name,
            "filetype" | "type" => &mut description.media_type,
            "db" => &mut description.db,
            "table" => &mut description.table,
            "column" => &mut description.column,
            _ => continue,
        };
        let invalid = || HttpError::bad_request(format!("Expected UTF-8 in Base64 as the metadata `{key}`."));
        *field = Some(value.ok_or_else(invalid)?);
    }
    Ok(description)
}
