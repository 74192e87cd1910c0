//! REST resources for documents.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::header::LOCATION;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_base::limits::VALUE_BYTES_MAX;
use photondb_datum::{Datum, Text, message_pack};
use photondb_files::DeclaredColumns;
use photondb_reql::{ReqlError, TermId, TermType};
use photondb_server::protocol::QueryError;
use serde::Deserialize;

use super::advice::with_notes;
use super::files::{self, Import};
use super::insert_parameters::InsertParameters;
use super::key_type::AmbiguousKey;
use super::outcome::{conflict, count, first_error, parse, respond, respond_as, unless_missing, value};
use super::place::{DocumentPath, KeyStyle, TablePath, has_table};
use super::query::QueryBuilder;
use crate::answer::{Form, MESSAGE_PACK, write_value};
use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};
use crate::limits::BODY_BYTES_MAX;
use crate::stack::with_room;

/// Options of writes.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WriteParameters {
    /// `hard` or `soft`; by default the setting of the table.
    durability: Option<String>,
    /// What to do if a document with the same key exists: `error`, `replace`, `update` or `ignore`.
    conflict: Option<String>,
    json_key: Option<bool>,
}

pub(super) async fn read(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(path): PathParameters<DocumentPath>,
    QueryParameters(style): QueryParameters<KeyStyle>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let mut query = QueryBuilder::new();
    let root = document(&mut query, &path, style)?;
    let found = run(&shared, &caller, query, root, &path.table()).await?;
    if found.is_null() {
        return Err(missing(&shared, &caller, &path, style).await);
    }
    respond_as(Form::of(&headers), StatusCode::OK, &found)
}

/// Creates or replaces a document.
pub(super) async fn replace(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(path): PathParameters<DocumentPath>,
    QueryParameters(parameters): QueryParameters<WriteParameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, HttpError> {
    let given =
        object(&headers, body, || path.table().columns(&shared.metadata(), &caller.principal())).await?;
    let field = path.table().primary_key(&shared.metadata(), &caller.principal());
    let document = with_key(given, field, &path, parameters.key_style())?;
    refuse_twin(&shared, &caller, &path, &parameters).await?;
    let mut query = QueryBuilder::new();
    let (table, document) = (query.table(&path.db, &path.table), query.value(document));
    let replace = query.value("replace");
    let mut options = parameters.durability(&mut query);
    options.push(("conflict", replace));
    let root = query.term_with(TermType::Insert, &[table, document], &options);
    let summary = written(&shared, &caller, query, root, &path.table()).await?;
    let status = if count(&summary, "inserted") > 0 { StatusCode::CREATED } else { StatusCode::OK };
    respond(status, &summary)
}

/// Merges fields into a document.
pub(super) async fn update(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(path): PathParameters<DocumentPath>,
    QueryParameters(parameters): QueryParameters<WriteParameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, HttpError> {
    let change =
        object(&headers, body, || path.table().columns(&shared.metadata(), &caller.principal())).await?;
    let mut query = QueryBuilder::new();
    let selection = document(&mut query, &path, parameters.key_style())?;
    let change = query.value(change);
    let options = parameters.durability(&mut query);
    let root = query.term_with(TermType::Update, &[selection, change], &options);
    let summary = written(&shared, &caller, query, root, &path.table()).await?;
    if count(&summary, "skipped") > 0 {
        return Err(missing(&shared, &caller, &path, parameters.key_style()).await);
    }
    respond(StatusCode::OK, &summary)
}

pub(super) async fn remove(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(path): PathParameters<DocumentPath>,
    QueryParameters(parameters): QueryParameters<WriteParameters>,
) -> Result<StatusCode, HttpError> {
    let mut query = QueryBuilder::new();
    let selection = document(&mut query, &path, parameters.key_style())?;
    let options = parameters.durability(&mut query);
    let root = query.term_with(TermType::Delete, &[selection], &options);
    let summary = written(&shared, &caller, query, root, &path.table()).await?;
    if count(&summary, "skipped") > 0 {
        return Err(missing(&shared, &caller, &path, parameters.key_style()).await);
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Fails if a trigger has skipped the only document of a write.
fn check_not_skipped(summary: &Datum) -> Result<(), HttpError> {
    if count(summary, "skipped_by_triggers") > 0 {
        return Err(conflict("A trigger of the table has skipped this write."));
    }
    Ok(())
}

/// Inserts a document, an array of documents, JSON Lines, or a file.
pub(super) async fn insert(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(path): PathParameters<TablePath>,
    QueryParameters(insert): QueryParameters<InsertParameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, HttpError> {
    let import =
        Import { shared: &shared, caller: &caller, path: &path, parameters: &insert, headers: &headers };
    if insert.is_file(&headers) {
        return Box::pin(import.run(body)).await;
    }
    let primary_key = path.primary_key(&shared.metadata(), &caller.principal());
    let columns = || path.columns(&shared.metadata(), &caller.principal());
    let (given, notes) = if body::content_type(&headers) == MESSAGE_PACK {
        if insert.preview {
            return Err(HttpError::bad_request("Only files and JSON have a preview."));
        }
        (documents_of(&headers, body, columns).await?, Vec::new())
    } else {
        let bytes = body::read(&headers, body).await?;
        body::check_json(&headers)?;
        match files::json_value(&headers, &bytes, &primary_key, columns) {
            Some(parsed) => parsed,
            None => return Box::pin(import.run_for_json(bytes)).await,
        }
    };
    let is_one = given.is_plain_object();
    if !is_one && given.as_array().is_none() {
        return Err(HttpError::bad_request("Expected a document, or an array of documents."));
    }
    let own_key = given.get(&primary_key);
    let summary = with_notes(insert_rows(&shared, &caller, &path, &insert.write(), given).await?, &notes);
    if !is_one {
        return respond(StatusCode::OK, &summary);
    }
    if count(&summary, "errors") > 0 {
        return Err(conflict(first_error(&summary).unwrap_or_default()));
    }
    check_not_skipped(&summary)?;
    let made = summary.get("generated_keys").and_then(|keys| keys.as_array()?.iter().next());
    let body = respond(StatusCode::CREATED, &summary)?;
    match made.or(own_key) {
        Some(key) => Ok(([(LOCATION, location(&path, &key)?)], body).into_response()),
        None => Ok(body),
    }
}

/// Inserts a document or an array of documents. Returns the summary.
pub(super) async fn insert_rows(
    shared: &Shared,
    caller: &Caller,
    path: &TablePath,
    parameters: &WriteParameters,
    rows: Datum,
) -> Result<Datum, HttpError> {
    let mut query = QueryBuilder::new();
    let (table, rows) = (query.table(&path.db, &path.table), query.value(rows));
    let mut options = parameters.durability(&mut query);
    if let Some(conflict) = &parameters.conflict {
        options.push(("conflict", query.value(conflict.as_str())));
    }
    let root = query.term_with(TermType::Insert, &[table, rows], &options);
    run(shared, caller, query, root, path).await
}

impl WriteParameters {
    pub(super) fn new(durability: Option<String>, conflict: Option<String>, json_key: bool) -> Self {
        Self { durability, conflict, json_key: Some(json_key) }
    }

    fn key_style(&self) -> KeyStyle {
        KeyStyle { json_key: self.json_key }
    }

    fn durability(&self, query: &mut QueryBuilder) -> Vec<(&'static str, TermId)> {
        let durability = self.durability.as_deref().map(|durability| ("durability", query.value(durability)));
        durability.into_iter().collect()
    }
}

/// Adds the term for a document.
fn document(query: &mut QueryBuilder, path: &DocumentPath, style: KeyStyle) -> Result<TermId, HttpError> {
    let key = style.read(&path.id)?;
    let (table, key) = (query.table(&path.db, &path.table), query.value(key));
    Ok(query.term(TermType::Get, &[table, key]))
}

async fn run(
    shared: &Shared,
    caller: &Caller,
    query: QueryBuilder,
    root: TermId,
    path: &TablePath,
) -> Result<Datum, HttpError> {
    let missing =
        |error: QueryError| unless_missing(error, has_table(&shared.metadata(), &path.db, &path.table));
    value(shared, caller, query.finish(root)?).await.map_err(missing)
}

/// Runs a write of one document. An error in the summary becomes an error response.
async fn written(
    shared: &Shared,
    caller: &Caller,
    query: QueryBuilder,
    root: TermId,
    path: &TablePath,
) -> Result<Datum, HttpError> {
    let summary = run(shared, caller, query, root, path).await?;
    match first_error(&summary) {
        Some(error) => Err(HttpError::bad_request(error)),
        None => check_not_skipped(&summary).map(|()| summary),
    }
}

async fn documents_of(
    headers: &HeaderMap,
    body: Body,
    columns: impl FnOnce() -> DeclaredColumns,
) -> Result<Datum, HttpError> {
    let bytes = body::read(headers, body).await?;
    if body::content_type(headers) == MESSAGE_PACK {
        // A single document may be as large as a body.
        let packed_bytes_max = if message_pack::is_array(&bytes) { VALUE_BYTES_MAX } else { BODY_BYTES_MAX };
        let parsed = with_room(|| message_pack::parse_within(&bytes, packed_bytes_max));
        return parsed
            .map_err(|error| HttpError::bad_request(format!("The document cannot be read: {error}.")));
    }
    body::check_json(headers)?;
    parse(&files::json_text(headers, &bytes, columns)?)
}

async fn object(
    headers: &HeaderMap,
    body: Body,
    columns: impl FnOnce() -> DeclaredColumns,
) -> Result<Datum, HttpError> {
    let given = documents_of(headers, body, columns).await?;
    match given.is_plain_object() {
        true => Ok(given),
        false => Err(HttpError::bad_request("Expected a document: a JSON object.")),
    }
}

/// Returns the document with the key from the path.
fn with_key(document: Datum, field: Text, path: &DocumentPath, style: KeyStyle) -> Result<Datum, HttpError> {
    let key = style.read(&path.id)?;
    match document.get(field.as_str()) {
        Some(other) if other != key => {
            let ambiguous = AmbiguousKey::parse(&path.id, style).filter(|key| key.has_alternative(&other));
            let advice = ambiguous.map(|key| format!(" {}", key.advice())).unwrap_or_default();
            Err(HttpError::bad_request(format!(
                "The field `{field}` of the document differs from the key in the path.{advice}"
            )))
        }
        _ => match document {
            Datum::Object(object) => Ok(Datum::Object(object.with(field, key))),
            other => Ok(other),
        },
    }
}

/// Refuses to create the key "1" next to the key 1, unless the request states the type of its key.
async fn refuse_twin(
    shared: &Shared,
    caller: &Caller,
    path: &DocumentPath,
    parameters: &WriteParameters,
) -> Result<(), HttpError> {
    let table = path.table();
    // The write itself reports a missing table or permission.
    if parameters.json_key.is_some() || !table.is_writable(&shared.metadata(), &caller.principal()) {
        return Ok(());
    }
    let Some(key) = AmbiguousKey::parse(&path.id, parameters.key_style()) else { return Ok(()) };
    let Some(hint) = key.hint(shared, caller, &table).await? else { return Ok(()) };
    Err(conflict(format!(
        "{hint} To create a second document with a string as its key, add `json_key=false`."
    )))
}

/// Returns the path of a document.
fn location(path: &TablePath, key: &Datum) -> Result<String, ReqlError> {
    let (key, style) = match key.as_str() {
        // A path segment cannot be empty, and clients resolve dots even if they are escaped.
        Some(key) if !matches!(key, "" | "." | "..") => (escape(key.as_bytes()), ""),
        _ => {
            let mut text = Vec::new();
            write_value(key, &mut text)?;
            (escape(&text), "?json_key=true")
        }
    };
    Ok(format!("/api/databases/{}/tables/{}/documents/{key}{style}", path.db, escape(path.table.as_bytes())))
}

/// Percent-encodes bytes for a path segment.
pub(super) fn escape(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len());
    for byte in bytes {
        match byte {
            b'-' | b'_' | b'.' | b'~' => out.push(char::from(*byte)),
            byte if byte.is_ascii_alphanumeric() => out.push(char::from(*byte)),
            byte => out.push_str(&format!("%{byte:02X}")),
        }
    }
    out
}

/// The error for a document that does not exist.
async fn missing(shared: &Shared, caller: &Caller, path: &DocumentPath, style: KeyStyle) -> HttpError {
    let mut message = format!("The table `{}.{}` has no document with this key.", path.db, path.table);
    // The document is missing whether or not the search for a hint succeeds.
    if let Some(key) = AmbiguousKey::parse(&path.id, style)
        && let Ok(Some(hint)) = key.hint(shared, caller, &path.table()).await
    {
        message = format!("{message} {hint}");
    }
    HttpError::not_found(message)
}
