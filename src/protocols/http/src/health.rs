//! Health checks for monitoring, which need no authentication. They describe the server that is asked.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};

use crate::endpoint::Shared;

pub(crate) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .route("/health/startup", get(startup))
        .route("/_health", get(live))
        .route("/_ready", get(ready))
        .route("/v1/api/healthcheck", get(healthcheck))
}

/// Liveness: responds as long as the process works. Without a response, the process should be
/// restarted.
async fn live() -> &'static str {
    "live\n"
}

/// Readiness: whether the server can answer reads.
async fn ready(State(shared): State<Arc<Shared>>) -> (StatusCode, String) {
    let is_stopping = *shared.server.stopping.borrow();
    let checked = if is_stopping { Err("stopping") } else { shared.context.backend.check_ready().await };
    match checked {
        Ok(()) => (StatusCode::OK, "ready\n".to_owned()),
        Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
    }
}

/// Readiness as JSON, with the version.
async fn healthcheck(shared: State<Arc<Shared>>) -> (StatusCode, Json<Value>) {
    let (status, reason) = ready(shared).await;
    let mut answer =
        json!({ "status": "healthy", "version": env!("CARGO_PKG_VERSION"), "api_version": "v1" });
    if !status.is_success() {
        answer["status"] = json!("unhealthy");
        answer["reason"] = json!(reason.trim_end());
    }
    (status, Json(answer))
}

/// Startup: whether the server has started. It answers only after recovery, so any response means
/// that it has.
async fn startup() -> &'static str {
    "started\n"
}
