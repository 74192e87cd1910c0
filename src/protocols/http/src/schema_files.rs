//! `/api/schema`: the schema as files, and how the server differs from given ones. None of these routes changes anything.

use std::fmt;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::FromRequestParts;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_restore::{Cause, Server};
use photondb_schema::{Files, Schema, SchemaError, Step, default_databases};
use photondb_server::protocol::{ClientQuery, ClientSession, QueryError};
use serde::Deserialize;
use serde_json::json;
use tokio::runtime::Handle;

use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::resources::{respond, value_in};
use crate::stack::with_room;
use crate::{backups, body};

const FILE_MODE: u32 = 0o644;

type Answer = Result<Response, HttpError>;
type Outcome<T> = Result<T, SchemaError<Failure>>;

/// The request body of a comparison.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Comparison {
    files: Files,
}

/// Runs the queries of an administrator from a thread that may wait. Extracted only for such a user.
struct Administrator {
    session: ClientSession,
    runtime: Handle,
}

struct Failure(QueryError);

pub(crate) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/schema", get(files))
        .route("/api/schema/download", get(download))
        .route("/api/schema/diff", post(diff))
}

async fn files(administrator: Administrator) -> Answer {
    let files = administrator.work(pull).await?;
    Ok(Json(json!({ "files": files })).into_response())
}

async fn download(administrator: Administrator) -> Answer {
    let files = administrator.work(pull).await?;
    let archive = archive(&files).map_err(|error| ReqlError::internal(error.to_string()))?;
    let head = [(CONTENT_TYPE, backups::TAR), (CONTENT_DISPOSITION, "attachment; filename=\"schema.tar\"")];
    Ok((head, archive).into_response())
}

async fn diff(administrator: Administrator, headers: HeaderMap, body: Body) -> Answer {
    let Comparison { files } = body::json(&headers, &body::read(&headers, body).await?)?;
    let compare = move |server: &mut Administrator| {
        let wanted = Schema::read(&files)?;
        Ok((wanted.databases(), photondb_schema::plan(server, &wanted)?))
    };
    let (databases, plan) = administrator.work(compare).await?;

    let steps = plan.steps.iter().map(Step::describe);
    let answer =
        [("databases", Datum::array(databases.into_iter().map(Datum::from))), ("steps", Datum::array(steps))];
    respond(StatusCode::OK, &Datum::object(answer))
}

fn pull(server: &mut Administrator) -> Outcome<Files> {
    let databases = default_databases(server)?;
    Ok(Schema::describe(server, &databases)?.with_accounts(server)?.write())
}

fn archive(files: &Files) -> std::io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(FILE_MODE);
        header.set_mtime(chrono::Utc::now().timestamp().unsigned_abs());
        archive.append_data(&mut header, format!("schema/{path}"), text.as_bytes())?;
    }
    archive.into_inner()
}

impl Administrator {
    async fn work<T: Send + 'static>(
        mut self,
        work: impl FnOnce(&mut Self) -> Outcome<T> + Send + 'static,
    ) -> Result<T, HttpError> {
        // The queries need the server's workers, so none of these may wait for them.
        let outcome = tokio::task::spawn_blocking(move || with_room(|| work(&mut self))).await;
        outcome.map_err(|error| ReqlError::internal(error.to_string()))?.map_err(|error| match error {
            SchemaError::Server(Failure(failure)) => failure.into(),
            SchemaError::Mistake(mistake) => HttpError::bad_request(mistake.to_string()),
            other => HttpError::new(StatusCode::CONFLICT, "Conflict", other.to_string()),
        })
    }
}

impl FromRequestParts<Arc<Shared>> for Administrator {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Self, HttpError> {
        let caller = Caller::from_request_parts(parts, shared).await?;
        if !shared.metadata().has_all_permissions(&caller.principal()) {
            return Err(HttpError::forbidden(
                "Only administrators may read the schema as files, because these contain all rules and permissions.",
            ));
        }
        Ok(Self { session: caller.session(shared), runtime: Handle::current() })
    }
}

impl Server for Administrator {
    type Error = Failure;

    fn run(&mut self, term: &Term) -> Result<Datum, Failure> {
        let query = ClientQuery::decode(term.start().into()).map_err(|error| Failure(error.into()))?;
        self.runtime.block_on(value_in(&self.session, query)).map_err(Failure)
    }

    fn cause(Failure(failure): &Failure) -> Cause {
        Cause::of_query(failure.error.kind, failure.error.reason)
    }

    fn refusal(message: String) -> Failure {
        Failure(ReqlError::op_failed(message).into())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.error.message)
    }
}
