//! `/api/saved-queries`: queries that users keep for themselves, or share with those who have `read` on their table.
//!
//! They are documents, so dumps and backups contain them. The catalog opens the table itself only to those with all
//! permissions, because it has the private queries too. Every user may save queries through this resource.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use photondb_catalog::{SAVED_QUERIES_DATABASE as DATABASE, SAVED_QUERIES_TABLE as TABLE};
use photondb_datum::Datum;
use photondb_datum::key::encode_primary;
use photondb_reql::{ReqlError, TermId, TermType};
use photondb_server::auth::now_ms;
use photondb_server::protocol::{ClientQuery, Identity, QueryError};
use serde::Deserialize;
use uuid::Uuid;

use super::outcome::{conflict, count, first_error, respond, value_in};
use super::place::{has_database, has_table};
use super::query::QueryBuilder;
use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};

/// The stored `shared` of a query that those with `read` on the table see. Earlier versions have stored `true` for one that
/// every user sees. They do not list this value, so it is safe during an upgrade.
const SHARED_WITH_READERS: &str = "readers";
/// The user as whom the table is read and written, and who may delete the queries of others.
const ADMIN: &str = "admin";
/// Maximum number of queries of one user. There is no common limit, which others could use up.
const QUERIES_PER_USER_MAX: u32 = 500;
/// Maximum number of queries of other users in a list.
const SHARED_LISTED_MAX: usize = 2000;
/// Maximum length of a name in characters.
const NAME_LENGTH_MAX: usize = 100;
/// Maximum size of a query in bytes.
const TEXT_BYTES_MAX: usize = 20_000;
/// Maximum size of the name of its database in bytes.
const DATABASE_BYTES_MAX: usize = 255;
/// The fields of a document that responses contain as they are.
const FIELDS: [&str; 4] = ["name", "owner", "saved_ms", "text"];

/// The request body that saves a query.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewQuery {
    text: String,
    #[serde(default)]
    shared: bool,
    /// The default database with which it runs. It need not exist.
    #[serde(default)]
    database: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Owner {
    /// By default the user who sends the request.
    owner: Option<String>,
}

/// Returns the user's own queries and those that others share with the user, ordered by name.
pub(super) async fn list(State(shared): State<Arc<Shared>>, caller: Caller) -> Result<Response, HttpError> {
    let (mut visible, mut omitted) = (Vec::new(), 0);
    if has_table(&shared.metadata(), DATABASE, TABLE) {
        let own = Datum::String(caller.user().clone());
        let mut audiences = vec![Datum::Bool(true)];
        if shared.metadata().grants_shared_queries(caller.user()) {
            audiences.push(Datum::from(SHARED_WITH_READERS));
        }
        let mut keys: BTreeMap<Datum, Vec<Datum>> = BTreeMap::new();
        for audience in &audiences {
            for (owner, found) in keys_by_owner(&shared, &caller, ("shared", audience.clone())).await? {
                keys.entry(owner).or_default().extend(found);
            }
        }
        keys.remove(&own);
        let mut keys = in_turns(keys.into_values());
        omitted = keys.len().saturating_sub(SHARED_LISTED_MAX);
        keys.truncate(SHARED_LISTED_MAX);
        keys.extend(keys_by_owner(&shared, &caller, ("owner", own.clone())).await?.into_values().flatten());
        visible = with_keys(&shared, &caller, keys).await?;
        // A query may have become private in the meantime.
        visible.retain(|query| {
            query.get("shared").is_some_and(|audience| audiences.contains(&audience))
                || query.get("owner").as_ref() == Some(&own)
        });
    }
    visible.sort_by_key(|query| (query.get("name"), query.get("owner")));
    let queries = Datum::array(visible.iter().filter_map(describe));
    respond(
        StatusCode::OK,
        &Datum::object([("omitted", Datum::Number(omitted as f64)), ("queries", queries)]),
    )
}

/// Returns the first key of each user, then the second ones, and so on, so that users with many
/// queries do not displace those of others.
fn in_turns(users: impl Iterator<Item = Vec<Datum>>) -> Vec<Datum> {
    let mut ranked: Vec<(usize, Datum)> = users.flat_map(|keys| keys.into_iter().enumerate()).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, key)| key).collect()
}

/// Saves a query, or replaces the user's query of this name.
pub(super) async fn save(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(name): PathParameters<String>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, HttpError> {
    let NewQuery { text, shared: is_shared, database } =
        body::json(&headers, &body::read(&headers, body).await?)?;
    if name.trim().is_empty() || name.chars().count() > NAME_LENGTH_MAX {
        let message = format!("The name of a query has between 1 and {NAME_LENGTH_MAX} characters.");
        return Err(HttpError::bad_request(message));
    }
    if text.len() > TEXT_BYTES_MAX {
        return Err(HttpError::too_large(format!("A saved query has at most {TEXT_BYTES_MAX} bytes.")));
    }
    if database.as_ref().is_some_and(|name| name.len() > DATABASE_BYTES_MAX) {
        return Err(HttpError::bad_request(format!("`database` has at most {DATABASE_BYTES_MAX} bytes.")));
    }
    if is_shared && may_contain_password(&text) {
        let message =
            "This query seems to contain a password. Remove that, or save the query only for yourself.";
        return Err(HttpError::bad_request(message));
    }

    create_table(&shared, &caller).await?;
    let key = key(caller.user(), &name);
    let _saving = shared.endpoint.saving_query.lock().await;
    if count_own(&shared, &caller).await? >= f64::from(QUERIES_PER_USER_MAX)
        && with_keys(&shared, &caller, vec![key.clone()]).await?.is_empty()
    {
        let message = format!("A user can save at most {QUERIES_PER_USER_MAX} queries. Delete one first.");
        return Err(conflict(message));
    }
    let document = Datum::object([
        ("database", database.map_or(Datum::Null, Datum::string)),
        ("id", key),
        ("name", Datum::string(name)),
        ("owner", Datum::String(caller.user().clone())),
        ("saved_ms", Datum::Number(now_ms() as f64)),
        ("shared", if is_shared { Datum::from(SHARED_WITH_READERS) } else { Datum::Bool(false) }),
        ("text", Datum::string(text)),
    ]);
    let mut query = QueryBuilder::new();
    let (table, replace) = (query.table(DATABASE, TABLE), query.value("replace"));
    let value = query.value(document.clone());
    let root = query.term_with(TermType::Insert, &[table, value], &[("conflict", replace)]);
    let summary = run(&shared, &caller, query.finish(root)?).await?;
    if let Some(message) = first_error(&summary) {
        return Err(ReqlError::op_failed(message).into());
    }
    respond(StatusCode::OK, &describe(&document).unwrap_or(Datum::Null))
}

/// Whether a quoted text follows the word `password`, as in SQL's `PASSWORD '…'` and in `{password: "…"}`. A saved text may be
/// in any language, and need not be valid, so it has no syntax tree.
fn may_contain_password(text: &str) -> bool {
    const QUOTES: [char; 3] = ['\'', '"', '`'];
    let has_value = |rest: &str| {
        // The word may be a name in quotes.
        let assigned = rest.trim_start_matches(QUOTES).trim_start().strip_prefix([':', '=']);
        match assigned {
            Some(value) => value.trim_start().starts_with(QUOTES),
            None => {
                rest.starts_with(char::is_whitespace)
                    && rest.trim_start().trim_start_matches('e').starts_with(['\'', '$'])
            }
        }
    };
    text.to_lowercase().split("password").skip(1).any(has_value)
}

/// Deletes a query. Only `admin` may delete those of others.
pub(super) async fn remove(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    PathParameters(name): PathParameters<String>,
    QueryParameters(Owner { owner }): QueryParameters<Owner>,
) -> Result<StatusCode, HttpError> {
    let user = caller.user().as_str();
    let owner = owner.as_deref().unwrap_or(user);
    if owner != user && !shared.metadata().has_all_permissions(&caller.principal()) {
        return Err(HttpError::forbidden("Only the user `admin` may delete the queries of other users."));
    }
    let missing = || HttpError::not_found(format!("`{owner}` has no saved query `{name}`."));
    if !has_table(&shared.metadata(), DATABASE, TABLE) {
        return Err(missing());
    }
    let mut query = QueryBuilder::new();
    let (table, key) = (query.table(DATABASE, TABLE), query.value(key(owner, &name)));
    let document = query.term(TermType::Get, &[table, key]);
    let root = query.term(TermType::Delete, &[document]);
    let summary = run(&shared, &caller, query.finish(root)?).await?;
    if count(&summary, "deleted") == 0 { Err(missing()) } else { Ok(StatusCode::NO_CONTENT) }
}

/// Returns the primary key of a query: `[owner, name]`, or `[[hash of owner], hash of name]` if that
/// is not a valid key, for example because it is too long.
fn key(owner: &str, name: &str) -> Datum {
    plain_key(owner, name).unwrap_or_else(|| Datum::array([Datum::array([hash(owner)]), hash(name)]))
}

fn plain_key(owner: &str, name: &str) -> Option<Datum> {
    let key = Datum::array([Datum::string(owner), Datum::string(name)]);
    encode_primary(&key).is_ok().then_some(key)
}

fn hash(text: &str) -> Datum {
    Datum::string(Uuid::new_v5(&Uuid::nil(), text.as_bytes()).to_string())
}

/// Returns a saved query without its key. `None` for documents of another form.
fn describe(document: &Datum) -> Option<Datum> {
    let fields: Option<Vec<_>> = FIELDS.iter().map(|name| Some((*name, document.get(name)?))).collect();
    let is_shared = document.get("shared")? != Datum::Bool(false);
    let database = document.get("database").unwrap_or(Datum::Null);
    Some(Datum::object(
        fields?.into_iter().chain([("database", database), ("shared", Datum::Bool(is_shared))]),
    ))
}

/// Returns the keys of the queries in which a field has a value.
async fn keys_by_owner(
    shared: &Shared,
    caller: &Caller,
    field: (&'static str, Datum),
) -> Result<BTreeMap<Datum, Vec<Datum>>, QueryError> {
    let mut query = QueryBuilder::new();
    let (table, pattern) = (query.table(DATABASE, TABLE), query.value(Datum::object([field])));
    let arguments =
        [query.term(TermType::Filter, &[table, pattern]), query.value("id"), query.value("owner")];
    let root = query.term(TermType::Pluck, &arguments);
    let mut keys: BTreeMap<Datum, Vec<Datum>> = BTreeMap::new();
    for row in rows(shared, caller, query.finish(root)?).await? {
        if let (Some(owner), Some(key)) = (row.get("owner"), row.get("id")) {
            keys.entry(owner).or_default().push(key);
        }
    }
    Ok(keys)
}

async fn with_keys(shared: &Shared, caller: &Caller, keys: Vec<Datum>) -> Result<Vec<Datum>, QueryError> {
    let mut query = QueryBuilder::new();
    let mut arguments = vec![query.table(DATABASE, TABLE)];
    arguments.extend(keys.into_iter().map(|key| query.value(key)));
    let root = query.term(TermType::GetAll, &arguments);
    rows(shared, caller, query.finish(root)?).await
}

/// Counts the user's queries in the ranges of both kinds of keys, without reading them.
async fn count_own(shared: &Shared, caller: &Caller) -> Result<f64, QueryError> {
    let owner = caller.user().as_str();
    let mut query = QueryBuilder::new();
    let mut root = count_range(&mut query, Datum::array([hash(owner)]));
    if plain_key(owner, "x").is_some() {
        let plain = count_range(&mut query, Datum::string(owner));
        root = query.term(TermType::Add, &[root, plain]);
    }
    Ok(run(shared, caller, query.finish(root)?).await?.as_number().unwrap_or_default())
}

/// Adds a term that counts the keys that begin with `first`.
fn count_range(query: &mut QueryBuilder, first: Datum) -> TermId {
    let start = query.value(Datum::array([first.clone()]));
    let end = [query.value(first), query.term(TermType::Maxval, &[])];
    let (table, end) = (query.table(DATABASE, TABLE), query.term(TermType::MakeArray, &end));
    let range = query.term(TermType::Between, &[table, start, end]);
    query.term(TermType::Count, &[range])
}

async fn rows(shared: &Shared, caller: &Caller, query: ClientQuery) -> Result<Vec<Datum>, QueryError> {
    Ok(run(shared, caller, query).await?.as_array().map(|rows| rows.to_vec()).unwrap_or_default())
}

async fn create_table(shared: &Shared, caller: &Caller) -> Result<(), HttpError> {
    let state = || shared.metadata();
    if !has_database(&state(), DATABASE) {
        let mut query = QueryBuilder::new();
        let name = query.value(DATABASE);
        let root = query.term(TermType::DbCreate, &[name]);
        let created = run(shared, caller, query.finish(root)?).await;
        // Another request may have created it in the meantime.
        created
            .map(drop)
            .or_else(|error| if has_database(&state(), DATABASE) { Ok(()) } else { Err(error) })?;
    }
    if !has_table(&state(), DATABASE, TABLE) {
        let mut query = QueryBuilder::new();
        let (database, name) = (query.database(DATABASE), query.value(TABLE));
        let root = query.term(TermType::TableCreate, &[database, name]);
        let created = run(shared, caller, query.finish(root)?).await;
        created
            .map(drop)
            .or_else(|error| if has_table(&state(), DATABASE, TABLE) { Ok(()) } else { Err(error) })?;
    }
    Ok(())
}

/// Runs a query with all permissions.
async fn run(shared: &Shared, caller: &Caller, query: ClientQuery) -> Result<Datum, QueryError> {
    let admin = Identity::trusted(&shared.metadata(), ADMIN);
    let admin = admin.ok_or_else(|| ReqlError::internal("The user `admin` does not exist."))?;
    value_in(&shared.server.session(admin, caller.peer.client), query).await
}
