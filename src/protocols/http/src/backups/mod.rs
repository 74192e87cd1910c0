//! `/api/backups`: creating, listing, verifying, downloading and restoring the server's own backups.

mod download;

use std::sync::Arc;

pub(crate) use download::MEDIA_TYPE as TAR;

use axum::Extension;
use axum::Json;
use axum::Router;
use axum::body::Body;
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use photondb_server::Sources;
use photondb_server::backups::{
    BackupMode, Backups, BackupsError, ContinuousStatus, FileReport, Finished, MemberSets, RestoreNote,
    SetReport, TablePlace, TableRestore, TaskKind, TaskReport, TrialStatus, sets_elsewhere,
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::PathParameters;

type Answer = Result<Response, HttpError>;

/// The server's backups. Extracted only for requests by `admin`.
pub(crate) struct AdminBackups(Arc<Backups>);

/// The request body that starts a backup.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewBackup {
    #[serde(default)]
    mode: Mode,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Mode {
    #[default]
    Automatic,
    Full,
    Incremental,
}

/// The request body that restores a table. Tables have the form `DATABASE.TABLE`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewRestore {
    table: String,
    /// The new table; by default that of the backup.
    #[serde(default)]
    into: Option<String>,
    /// The moment to restore; by default the last one of the backup.
    #[serde(default)]
    time_ms: Option<u64>,
    /// Whether the new table gets no `ttl`. By default, it gets none if that could delete documents of an application.
    #[serde(default)]
    pause_expiry: Option<bool>,
    /// Whether its rows may go to other users with the names of their owners.
    #[serde(default)]
    allow_namesakes: bool,
}

/// The path parameter with the name of a set.
#[derive(Deserialize)]
pub(crate) struct SetPath {
    set: String,
}

pub(crate) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/backups", get(list).post(start))
        .route("/api/backups/running", get(running).delete(cancel))
        .route("/api/backups/sets/{set}", get(describe).delete(remove))
        .route("/api/backups/sets/{set}/verify", post(verify))
        .route("/api/backups/sets/{set}/restore", post(restore))
        .route("/api/backups/sets/{set}/download", get(download::download))
}

impl FromRequestParts<Arc<Shared>> for AdminBackups {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Self, HttpError> {
        let caller = Caller::from_request_parts(parts, shared).await?;
        if !shared.metadata().has_all_permissions(&caller.principal()) {
            return Err(HttpError::forbidden(
                "Only the user `admin` may use backups, because they contain all tables, users and permissions.",
            ));
        }
        let backups = parts.extensions.get::<Arc<Sources>>().and_then(|sources| sources.backups.clone());
        backups.map(Self).ok_or_else(|| {
            HttpError::not_found("This server has no backups, because its data is only in memory.")
        })
    }
}

async fn list(
    State(shared): State<Arc<Shared>>,
    AdminBackups(backups): AdminBackups,
    Extension(sources): Extension<Arc<Sources>>,
) -> Answer {
    // The tasks are read before the sets, so that the sets include the results of finished tasks.
    let (running, last) = backups.tasks();
    let found = Arc::clone(&backups);
    let sets = shared.context.workers.run(move || found.sets()).await??;
    let own = sets.clone();
    let elsewhere = shared.context.workers.run(move || sets_elsewhere(&sources, &own)).await?;

    let answer = json!({
        "server": shared.metadata().server().name.as_str(),
        "elsewhere": elsewhere.members.iter().map(member_json).collect::<Vec<_>>(),
        "unanswered": elsewhere.unanswered,
        "directory": backups.directory().display().to_string(),
        "running": running.as_ref().map(task_json),
        "last": last.as_ref().map(finished_json),
        "continuous": backups.continuous().as_ref().map(continuous_json),
        "trial": backups.trial_status().as_ref().map(trial_json),
        "sets": sets.iter().map(set_json).collect::<Vec<_>>(),
    });
    Ok(Json(answer).into_response())
}

fn member_json(member: &MemberSets) -> Value {
    json!({
        "server": member.server,
        "directory": member.directory.display().to_string(),
        "sets": member.sets.iter().map(set_json).collect::<Vec<_>>(),
    })
}

fn trial_json(status: &TrialStatus) -> Value {
    json!({"proven_ms": status.proven_ms, "error": status.error, "is_overdue": status.is_overdue})
}

fn continuous_json(status: &ContinuousStatus) -> Value {
    json!({
        "destination": status.destination,
        "timeline": status.timeline.map(|timeline| timeline.to_string()),
        "last_ms": status.coverage.map(|coverage| coverage.time_ms),
        "last_position": status.coverage.map(|coverage| coverage.position),
        "lag_ms": status.lag_ms,
        "is_behind": status.is_behind(),
        "error": status.error,
    })
}

async fn start(
    State(shared): State<Arc<Shared>>,
    AdminBackups(backups): AdminBackups,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    let NewBackup { mode } = body::json(&headers, &body::read(&headers, body).await?)?;
    let mode = match mode {
        Mode::Automatic => BackupMode::Automatic,
        Mode::Full => BackupMode::Full,
        Mode::Incremental => BackupMode::IncrementalOnly,
    };
    begin(&shared, backups, TaskKind::Backup(mode)).await
}

async fn verify(
    State(shared): State<Arc<Shared>>,
    AdminBackups(backups): AdminBackups,
    PathParameters(SetPath { set }): PathParameters<SetPath>,
) -> Answer {
    begin(&shared, backups, TaskKind::Verify(set)).await
}

async fn restore(
    State(shared): State<Arc<Shared>>,
    AdminBackups(backups): AdminBackups,
    caller: Caller,
    PathParameters(SetPath { set }): PathParameters<SetPath>,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    let NewRestore { table, into, time_ms, pause_expiry, allow_namesakes } =
        body::json(&headers, &body::read(&headers, body).await?)?;
    let target = table_place(into.as_deref().unwrap_or(&table))?;
    let source = table_place(&table)?;
    let restore = TableRestore {
        set,
        time_ms,
        source,
        target,
        pauses_expiry: pause_expiry,
        allows_namesakes: allow_namesakes,
        principal: caller.principal(),
    };
    begin(&shared, backups, TaskKind::Restore(restore)).await
}

fn table_place(name: &str) -> Result<TablePlace, HttpError> {
    let (database, table) = name.split_once('.').ok_or_else(|| {
        HttpError::bad_request(format!("`{name}` is not DATABASE.TABLE, such as test.people."))
    })?;
    Ok(TablePlace { database: database.to_owned(), table: table.to_owned() })
}

async fn begin(shared: &Shared, backups: Arc<Backups>, kind: TaskKind) -> Answer {
    let task = shared.context.workers.run(move || backups.start(kind)).await??;
    Ok((StatusCode::ACCEPTED, Json(task_json(&task))).into_response())
}

async fn running(AdminBackups(backups): AdminBackups) -> Answer {
    let task = backups.running().ok_or_else(no_task)?;
    Ok(Json(task_json(&task)).into_response())
}

async fn cancel(AdminBackups(backups): AdminBackups) -> Result<StatusCode, HttpError> {
    if backups.cancel() { Ok(StatusCode::NO_CONTENT) } else { Err(no_task()) }
}

async fn describe(
    State(shared): State<Arc<Shared>>,
    AdminBackups(backups): AdminBackups,
    PathParameters(SetPath { set }): PathParameters<SetPath>,
) -> Answer {
    let set = shared.context.workers.run(move || backups.set(&set)).await??;
    Ok(Json(set_json(&set)).into_response())
}

async fn remove(
    State(shared): State<Arc<Shared>>,
    AdminBackups(backups): AdminBackups,
    PathParameters(SetPath { set }): PathParameters<SetPath>,
) -> Result<StatusCode, HttpError> {
    shared.context.workers.run(move || backups.delete(&set)).await??;
    Ok(StatusCode::NO_CONTENT)
}

fn no_task() -> HttpError {
    HttpError::not_found("No backup is being taken, verified or restored.")
}

impl From<BackupsError> for HttpError {
    fn from(error: BackupsError) -> Self {
        let message = error.to_string();
        match error {
            BackupsError::Busy | BackupsError::NothingToContinue => {
                Self::new(StatusCode::CONFLICT, "Conflict", message)
            }
            BackupsError::Table(_) => Self::bad_request(message),
            BackupsError::NoSuchSet(_) => Self::not_found(message),
            BackupsError::Io { .. } | BackupsError::Set(_) => {
                Self::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal", message)
            }
        }
    }
}

/// The new table of a restore.
fn restored_table(kind: &TaskKind) -> Option<String> {
    match kind {
        TaskKind::Restore(restore) => Some(restore.target.to_string()),
        _ => None,
    }
}

fn task_json(task: &TaskReport) -> Value {
    json!({
        "kind": task.kind.name(),
        "set": task.set,
        "table": restored_table(&task.kind),
        "started_ms": task.started_at_ms,
        "items": task.progress.items,
        "items_total": task.progress.items_total,
        "bytes": task.progress.bytes,
    })
}

fn finished_json(finished: &Finished) -> Value {
    let restored = finished.restored.as_ref();
    let note = |note: &RestoreNote| json!({ "severity": note.severity, "text": note.text });
    let paused_ttl =
        restored.and_then(|table| photondb_datum::json::to_string(table.paused_ttl.as_ref()?).ok());
    json!({
        "kind": finished.kind.name(),
        "set": finished.set,
        "table": restored_table(&finished.kind),
        "started_ms": finished.started_at_ms,
        "ended_ms": finished.ended_at_ms,
        "bytes": finished.bytes,
        "outcome": finished.outcome.name(),
        "message": finished.message,
        "problems": finished.problems,
        "notes": restored.iter().flat_map(|table| &table.notes).map(note).collect::<Vec<_>>(),
        "paused_ttl": paused_ttl.and_then(|text| serde_json::from_str::<Value>(&text).ok()),
    })
}

fn set_json(set: &SetReport) -> Value {
    let ((first, last), (first_ms, last_ms)) = (set.positions, set.times_ms);
    let verification =
        set.verification.as_ref().map(|found| json!({ "at_ms": found.at_ms, "problems": found.problems }));
    json!({
        "name": set.name,
        "directory": set.directory.display().to_string(),
        "bytes": set.bytes,
        "first_position": first,
        "last_position": last,
        "first_ms": first_ms,
        "last_ms": last_ms,
        "problems": set.problems,
        "verification": verification,
        "files": set.files.iter().map(file_json).collect::<Vec<_>>(),
    })
}

fn file_json(file: &FileReport) -> Value {
    json!({
        "name": file.name,
        "kind": file.kind,
        "bytes": file.bytes,
        "items": file.items,
        "first_position": file.positions.0,
        "last_position": file.positions.1,
        "time_ms": file.time_ms,
    })
}
