//! Lists of documents, in pages or as one stream of lines.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use photondb_datum::Datum;
use photondb_reql::{TermId, TermType};
use photondb_server::protocol::{QueryAnswer, QueryError};
use serde::Deserialize;

use super::key_type::AmbiguousKey;
use super::outcome::{parse, respond_as, unless_missing, value};
use super::place::{KeyStyle, TablePath, has_table};
use super::query::QueryBuilder;
use crate::answer::Form;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};
use crate::lines;

/// Default and maximum number of documents in a page.
const PAGE_ROWS_DEFAULT: usize = 100;
const PAGE_ROWS_MAX: usize = 1000;

/// The parameters in the query string.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Parameters {
    /// A JSON object. Only documents with the same values are returned.
    filter: Option<String>,
    /// A field to sort by; a leading minus means descending.
    order: Option<String>,
    /// An index to sort by; a leading minus means descending.
    index: Option<String>,
    /// The fields to return, separated by commas. The primary key is always included.
    fields: Option<String>,
    /// The key of the last document of the previous page.
    after: Option<String>,
    #[serde(default)]
    skip: usize,
    limit: Option<usize>,
    json_key: Option<bool>,
}

/// Returns a page of documents, by default in the order of their keys.
pub(super) async fn list(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(path): PathParameters<TablePath>,
    headers: HeaderMap,
    QueryParameters(parameters): QueryParameters<Parameters>,
) -> Result<Response, HttpError> {
    let is_stream = lines::are_accepted(&headers);
    let limit = parameters.limit.or((!is_stream).then_some(PAGE_ROWS_DEFAULT));
    if !is_stream && limit.is_some_and(|limit| limit > PAGE_ROWS_MAX) {
        return Err(HttpError::bad_request(format!(
            "A page has at most {PAGE_ROWS_MAX} documents. To get all of them, request application/x-ndjson."
        )));
    }
    let by_key = parameters.order.is_none() && parameters.index.is_none();
    if parameters.after.is_some() && (!by_key || parameters.skip > 0) {
        return Err(HttpError::bad_request(
            "`after` can only be used in the order of the primary key and without `skip`.",
        ));
    }
    let primary_key = path.primary_key(&shared.metadata(), &caller.principal());
    let mut query = QueryBuilder::new();
    let mut root = documents(&mut query, &path, &parameters, primary_key.as_str())?;
    if let Some(limit) = limit {
        // One document more than requested shows whether there is another page.
        let count = query.value(Datum::Number((if is_stream { limit } else { limit + 1 }) as f64));
        root = query.term(TermType::Limit, &[root, count]);
    }
    let query = query.finish(root)?;
    let missing =
        |error: QueryError| unless_missing(error, has_table(&shared.metadata(), &path.db, &path.table));
    if is_stream {
        let reply = caller.session(&shared).run(caller.in_transaction(query)?).await.map_err(missing)?;
        check_after(&shared, &caller, &path, &parameters).await?;
        return match reply.answer {
            QueryAnswer::Rows(rows, rest) => lines::stream(rows, rest),
            QueryAnswer::Atom(value) => lines::stream(lines::rows_of(value), None),
            QueryAnswer::Feed(_) => Err(HttpError::bad_request("A table is not a changefeed.")),
        };
    }
    let rows = value(&shared, &caller, query).await.map_err(missing)?;
    check_after(&shared, &caller, &path, &parameters).await?;
    let mut rows: Vec<Datum> = rows.as_array().map(|rows| rows.iter().collect()).unwrap_or_default();
    let is_last = limit.is_none_or(|limit| rows.len() <= limit);
    rows.truncate(limit.unwrap_or(usize::MAX));
    let last = rows.last().and_then(|row| row.get(primary_key.as_str()));
    let next = last.filter(|_| by_key && !is_last).unwrap_or(Datum::Null);
    let page = [("documents", Datum::array(rows)), ("more", Datum::Bool(!is_last)), ("next", next)];
    respond_as(Form::of(&headers), StatusCode::OK, &Datum::object(page))
}

/// Refuses `after=1` as a string if the last page ended with the number 1, because all other numbers
/// would be skipped.
async fn check_after(
    shared: &Shared,
    caller: &Caller,
    path: &TablePath,
    parameters: &Parameters,
) -> Result<(), HttpError> {
    let after = parameters.after.as_deref().filter(|_| parameters.json_key.is_none());
    let Some(key) = after.and_then(|after| AmbiguousKey::parse(after, KeyStyle::default())) else {
        return Ok(());
    };
    match key.hint(shared, caller, path).await? {
        Some(hint) => Err(HttpError::bad_request(format!("`after` is not a key of the table. {hint}"))),
        None => Ok(()),
    }
}

/// Adds the terms for the selected documents in the requested order.
fn documents(
    query: &mut QueryBuilder,
    path: &TablePath,
    parameters: &Parameters,
    primary_key: &str,
) -> Result<TermId, HttpError> {
    let mut root = query.table(&path.db, &path.table);
    if let Some(after) = &parameters.after {
        let key = KeyStyle { json_key: parameters.json_key }.read(after)?;
        let (key, end, open) = (query.value(key), query.term(TermType::Maxval, &[]), query.value("open"));
        root = query.term_with(TermType::Between, &[root, key, end], &[("left_bound", open)]);
    }
    if parameters.order.is_none() {
        let index = ordering(query, parameters.index.as_deref().unwrap_or(primary_key));
        root = query.term_with(TermType::OrderBy, &[root], &[("index", index)]);
    }
    if let Some(filter) = &parameters.filter {
        let filter = parse(filter.as_bytes())?;
        if !filter.is_plain_object() {
            return Err(HttpError::bad_request("`filter` must be a JSON object with the required values."));
        }
        let filter = query.value(filter);
        root = query.term(TermType::Filter, &[root, filter]);
    }
    if let Some(order) = &parameters.order {
        let field = ordering(query, order);
        root = query.term(TermType::OrderBy, &[root, field]);
    }
    if parameters.skip > 0 {
        let skip = query.value(Datum::Number(parameters.skip as f64));
        root = query.term(TermType::Skip, &[root, skip]);
    }
    if let Some(fields) = &parameters.fields {
        let mut arguments = vec![root, query.value(primary_key)];
        let names = fields.split(',').map(str::trim).filter(|name| !name.is_empty());
        arguments.extend(names.map(|name| query.value(name)).collect::<Vec<_>>());
        root = query.term(TermType::Pluck, &arguments);
    }
    Ok(root)
}

/// Adds the term for a sort order; a leading minus means descending.
fn ordering(query: &mut QueryBuilder, name: &str) -> TermId {
    let (direction, name) = match name.strip_prefix('-') {
        Some(name) => (TermType::Desc, name),
        None => (TermType::Asc, name),
    };
    let name = query.value(name);
    query.term(direction, &[name])
}
