//! The routes for the admin interface.

use std::collections::{HashMap, HashSet};

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};

use crate::{Passage, page, search};

const RESULTS_MAX: usize = 20;

/// `GET /pages/{name}` returns the Markdown of a page, and `GET /search?words=` the passages that fit best.
pub fn routes() -> Router {
    Router::new().route("/pages/{*name}", get(read)).route("/search", get(find))
}

async fn read(name: Result<Path<String>, PathRejection>) -> Response {
    match name.ok().and_then(|Path(name)| page(&name)) {
        Some(page) => ([(CONTENT_TYPE, "text/markdown; charset=utf-8")], page.markdown).into_response(),
        None => error(StatusCode::NOT_FOUND, "NotFound", "The manual has no such page."),
    }
}

async fn find(parameters: Result<Query<HashMap<String, String>>, QueryRejection>) -> Response {
    let Some(words) = parameters.ok().and_then(|Query(mut parameters)| parameters.remove("words")) else {
        return error(StatusCode::BAD_REQUEST, "BadRequest", "The parameter `words` is missing.");
    };

    // The first search builds the index, which would hold up the other requests of this thread.
    match tokio::task::spawn_blocking(move || best_passages(&words)).await {
        Ok(passages) => Json(json!({ "passages": passages })).into_response(),
        Err(_) => error(StatusCode::INTERNAL_SERVER_ERROR, "Internal", "The search has failed."),
    }
}

/// The best passage of each of the best sections.
fn best_passages(words: &str) -> Vec<Value> {
    let mut links = HashSet::new();
    let distinct = search(words).into_iter().filter(|passage| links.insert(passage.link.clone()));
    distinct.take(RESULTS_MAX).map(describe).collect()
}

fn describe(passage: &Passage) -> Value {
    json!({ "link": passage.link, "title": passage.title, "heading": passage.heading, "text": passage.text })
}

/// An error in the form of the HTTP port.
fn error(status: StatusCode, kind: &str, message: &str) -> Response {
    (status, Json(json!({ "error": { "kind": kind, "message": message } }))).into_response()
}
