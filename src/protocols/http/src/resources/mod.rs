//! Databases, tables and documents as REST resources. Each request is executed as one ReQL query.

mod advice;
mod bulk;
mod databases;
mod documents;
mod files;
mod identities;
mod insert_parameters;
mod key_type;
mod listing;
mod outcome;
mod place;
mod query;
mod saved_queries;
mod transactions;
mod upload;

use std::sync::Arc;

use axum::Router;
use axum::routing::{delete, get, post, put};

use crate::endpoint::Shared;
pub(crate) use outcome::{parse, respond, value_in};

/// Routes with the usual timeout.
pub(crate) fn routes() -> Router<Arc<Shared>> {
    let table = || get(databases::table).delete(databases::drop_table);
    let tables = || get(databases::tables).post(databases::create_table);
    let document =
        || get(documents::read).put(documents::replace).patch(documents::update).delete(documents::remove);
    Router::new()
        .route("/api/databases", get(databases::databases).post(databases::create))
        .route("/api/databases/{db}", get(databases::database).delete(databases::drop))
        .route("/api/databases/{db}/tables", tables())
        .route("/api/databases/{db}/tables/{table}", table())
        .route("/api/databases/{db}/tables/{table}/documents", get(listing::list))
        .route("/api/databases/{db}/tables/{table}/documents/{id}", document())
        .route("/api/saved-queries", get(saved_queries::list))
        .route("/api/saved-queries/{name}", put(saved_queries::save).delete(saved_queries::remove))
        .route("/api/transactions", post(transactions::create))
        .route("/api/transactions/{id}", delete(transactions::remove))
        .route("/api/transactions/{id}/commit", post(transactions::finish))
        .route("/api/tables", tables())
        .route("/api/tables/{table}", table())
        .route("/api/tables/{table}/documents", get(listing::list))
        .route("/api/tables/{table}/documents/{id}", document())
}

/// Routes without a timeout, because their duration depends on the client.
pub(crate) fn routes_without_timeout() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/databases/{db}/tables/{table}/documents", post(documents::insert))
        .route("/api/tables/{table}/documents", post(documents::insert))
}
