//! Open transactions as resources. They are the rows of the system table `transactions`.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::{IntoResponse, Response};
use photondb_datum::Datum;
use photondb_reql::{ReqlError, TermId, TermType};
use uuid::Uuid;

use super::outcome::{count, first_error, respond, value};
use super::query::QueryBuilder;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::PathParameters;

pub(super) async fn create(State(shared): State<Arc<Shared>>, caller: Caller) -> Result<Response, HttpError> {
    let id = begin(&shared, &caller).await?;
    let body = respond(StatusCode::CREATED, &Datum::object([("id", Datum::string(id.to_string()))]))?;
    Ok(([(LOCATION, format!("/api/transactions/{id}"))], body).into_response())
}

pub(super) async fn finish(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(id): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    commit(&shared, &caller, parse_id(&id)?).await.map(|()| StatusCode::NO_CONTENT)
}

pub(super) async fn remove(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(id): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    roll_back(&shared, &caller, parse_id(&id)?).await.map(|()| StatusCode::NO_CONTENT)
}

/// Begins a transaction, and returns its id.
pub(super) async fn begin(shared: &Shared, caller: &Caller) -> Result<Uuid, HttpError> {
    let mut query = QueryBuilder::new();
    let (table, row) = (table(&mut query), query.value(Datum::object(Vec::<(&str, Datum)>::new())));
    let root = query.term(TermType::Insert, &[table, row]);
    let summary = write(shared, caller, query, root).await?;
    let id =
        summary.get("generated_keys").and_then(|keys| keys.as_array()?.iter().next()?.as_str()?.parse().ok());
    Ok(id.ok_or_else(|| ReqlError::internal("A new transaction has no id."))?)
}

pub(super) async fn commit(shared: &Shared, caller: &Caller, id: Uuid) -> Result<(), HttpError> {
    let mut query = QueryBuilder::new();
    let (row, change) = (row(&mut query, id), query.value(Datum::object([("state", "committed".into())])));
    let root = query.term(TermType::Update, &[row, change]);
    let summary = write(shared, caller, query, root).await?;
    if count(&summary, "replaced") == 1 { Ok(()) } else { Err(not_open(id)) }
}

pub(super) async fn roll_back(shared: &Shared, caller: &Caller, id: Uuid) -> Result<(), HttpError> {
    let mut query = QueryBuilder::new();
    let row = row(&mut query, id);
    let root = query.term(TermType::Delete, &[row]);
    let summary = write(shared, caller, query, root).await?;
    if count(&summary, "deleted") == 1 { Ok(()) } else { Err(not_open(id)) }
}

fn table(query: &mut QueryBuilder) -> TermId {
    query.table("rethinkdb", "transactions")
}

fn row(query: &mut QueryBuilder, id: Uuid) -> TermId {
    let (table, id) = (table(query), query.value(id.to_string().as_str()));
    query.term(TermType::Get, &[table, id])
}

/// Runs a write, and returns its summary unless that has an error.
async fn write(
    shared: &Shared,
    caller: &Caller,
    query: QueryBuilder,
    root: TermId,
) -> Result<Datum, HttpError> {
    let summary = value(shared, caller, query.finish(root)?).await?;
    first_error(&summary).map_or(Ok(summary), |error| Err(HttpError::bad_request(error)))
}

fn parse_id(id: &str) -> Result<Uuid, HttpError> {
    id.parse().map_err(|_| not_open(id))
}

fn not_open(id: impl std::fmt::Display) -> HttpError {
    HttpError::not_found(format!("Transaction `{id}` is not open."))
}
