//! The admin interface, whose files are embedded in the binary.

use std::sync::Arc;

use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, VARY};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use photondb_web::text;
use rust_embed::{EmbeddedFile, RustEmbed};

use crate::answer::VARY_ACCEPT;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::PathParameters;
use crate::negotiation::preferred;

/// The built files of the admin interface.
#[derive(RustEmbed)]
#[folder = "dist"]
struct Bundle;

/// The page that serves all paths of the interface.
const INDEX: &str = "index.html";
/// The content security policy: no resources from other origins and no inline scripts.
const POLICY: &str = "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'self'; \
                      frame-ancestors 'none'; object-src 'none'";

/// `/`: redirects browsers to the admin interface, and shows a short text to other clients.
pub(crate) async fn welcome(State(shared): State<Arc<Shared>>, headers: HeaderMap) -> Response {
    let vary = [(VARY, VARY_ACCEPT)];
    if preferred(&headers, &["text/plain", "text/html"]) == "text/html" {
        return (vary, Redirect::to("/_admin/")).into_response();
    }
    let state = shared.metadata();
    let text = format!(
        "This is PhotonDB, server \"{}\" ({}).\n\n\
         Applications connect to its driver port with any RethinkDB driver, or use HTTP:\n\
         POST /api/query with {{\"query\": \"r.dbList()\"}}. Its terms: /api/terms.\n\
         Health: /health/live, /health/ready, /health/startup. Admin interface: /_admin/\n",
        state.server().name,
        state.server().id
    );
    (vary, text).into_response()
}

/// `/_admin` without the final slash.
pub(crate) async fn redirect() -> Redirect {
    Redirect::permanent("/_admin/")
}

/// `/_admin/`
pub(crate) async fn index(headers: HeaderMap) -> Result<Response, HttpError> {
    respond(INDEX, &headers)
}

/// Returns a file, or the index page for a path within the interface.
pub(crate) async fn file(
    PathParameters(path): PathParameters<String>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let is_place = !path.rsplit('/').next().unwrap_or_default().contains('.');
    let known = Bundle::get(&path).is_some();
    respond(if is_place && !known { INDEX } else { &path }, &headers)
}

fn respond(path: &str, headers: &HeaderMap) -> Result<Response, HttpError> {
    let file = Bundle::get(path)
        .ok_or_else(|| HttpError::not_found(format!("The admin interface has no file `{path}`.")))?;
    let tag = tag(&file);
    let fresh = text(headers, IF_NONE_MATCH.as_str())
        .is_some_and(|known| known.trim() == "*" || known.contains(&tag));
    let kind = file.metadata.mimetype().to_owned();
    let kind = if kind.starts_with("text/") { format!("{kind}; charset=utf-8") } else { kind };
    let head = [
        (CONTENT_TYPE, kind),
        (ETAG, tag),
        // Files change with the version of the server, so browsers must revalidate them each time.
        (CACHE_CONTROL, "no-cache".to_owned()),
        (CONTENT_SECURITY_POLICY, POLICY.to_owned()),
    ];
    if fresh {
        return Ok((StatusCode::NOT_MODIFIED, head).into_response());
    }
    Ok((head, file.data).into_response())
}

/// Returns the `ETag` of a file, a hash of its contents. It is weak because it is the same for
/// compressed responses.
fn tag(file: &EmbeddedFile) -> String {
    let hash = file.metadata.sha256_hash();
    format!("W/\"{}\"", hex::encode(&hash[..16]))
}
