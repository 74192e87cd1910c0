//! Files as the values of columns: their uploads, downloads and links.

mod download;
mod presentation;
mod tus;
mod upload;

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use photondb_server::files::{FileError, Links};
use serde::Deserialize;
use serde_json::json;

pub(crate) use self::tus::{REQUEST_HEADERS, RESPONSE_HEADERS, advertise};
use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{AUTH_BODY_BYTES_MAX, LINKS_MAX};

/// The path to which files are uploaded, and below which they are.
pub(crate) const PATH: &str = "/api/files";
/// The parameter of a download with its link.
const LINK: &str = "link";

pub(crate) fn routes() -> Router<Arc<Shared>> {
    Router::new().route("/api/files/urls", post(urls)).route("/api/files/{id}", get(download::download))
}

/// The routes whose requests last as long as their bodies arrive. They have a limit of their own.
pub(crate) fn upload_routes() -> Router<Arc<Shared>> {
    let resumable = get(tus::status).patch(tus::append).delete(tus::cancel);
    Router::new().route(PATH, post(upload::upload)).route("/api/files/uploads/{id}", resumable)
}

/// Whether a request is a download with a link, which uses no credential of the browser.
pub(crate) fn has_link(uri: &axum::http::Uri) -> bool {
    let is_link = |pair: &str| pair.split_once('=').is_some_and(|(name, _)| name == LINK);
    crate::route_access::matches("/api/files/{id}", uri.path())
        && uri.path() != "/api/files/urls"
        && uri.query().is_some_and(|query| query.split('&').any(is_link))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    ids: Vec<String>,
}

/// `POST /api/files/urls`. It looks at no file, because each download does.
async fn urls(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    request: axum::extract::Request,
) -> Result<Response, HttpError> {
    let (parts, content) = request.into_parts();
    let content = body::read_at_most(&parts.headers, content, AUTH_BODY_BYTES_MAX).await?;
    let Wanted { ids } = body::json(&parts.headers, &content)?;
    if ids.len() > LINKS_MAX || ids.iter().any(|id| uuid::Uuid::try_parse(id).is_err()) {
        return Err(HttpError::bad_request(format!("Expected the ids of up to {LINKS_MAX} files.")));
    }

    // A browser sends its cookie with images, too. A link would outlast the logout.
    if caller.csrf.is_some() {
        let urls: Vec<_> = ids.iter().map(|id| format!("{PATH}/{id}")).collect();
        return Ok(axum::Json(json!({ "urls": urls, "expires_in": null })).into_response());
    }

    let links = Links::of(&caller.session(&shared)).await?;
    let urls: Vec<_> = ids.iter().map(|id| format!("{PATH}/{id}?{LINK}={}", links.to(id))).collect();
    let expires_in = links.expires_at_ms.saturating_sub(photondb_server::auth::now_ms()) / 1000;
    Ok(axum::Json(json!({ "urls": urls, "expires_in": expires_in })).into_response())
}

impl From<FileError> for HttpError {
    fn from(error: FileError) -> Self {
        let message = error.to_string();
        match error {
            FileError::NotFound => Self::not_found(message),
            FileError::Invalid(_) => Self::bad_request(message),
            FileError::Forbidden(_) => Self::forbidden(message),
            FileError::TooLarge(_) => Self::too_large(message),
            FileError::WrongType(_) => Self::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "BadRequest", message),
            FileError::Offset(_) => Self::new(StatusCode::CONFLICT, "Conflict", message),
            FileError::NoRoom => Self::new(StatusCode::INSUFFICIENT_STORAGE, "TooLarge", message),
            FileError::Busy => Self::busy(message, 5),
            FileError::Query(failure) => failure.into(),
        }
    }
}
