//! `/api/openapi.json`: an OpenAPI description of this interface.

mod accounts;
mod files;
mod keys;
mod operations;
mod schema_files;
mod schemas;
mod sql;

use std::sync::OnceLock;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use photondb_reql::SERIALIZABLE;
use serde_json::{Map, Value, json};

use crate::idempotency_header::has_idempotency_keys;
use crate::transaction_header::has_transactions;
use operations::{OPERATIONS, Operation, Payload, QUERY_PARAMETERS};

/// Names of the security schemes in the description.
const BASIC: &str = "basic";
const BEARER: &str = "bearer";
const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";

/// Returns the description, which is created once.
pub(crate) async fn document() -> Response {
    static DOCUMENT: OnceLock<String> = OnceLock::new();
    let text = DOCUMENT.get_or_init(|| openapi().to_string());
    ([(CONTENT_TYPE, JSON)], text.as_str()).into_response()
}

/// The patterns of all described paths.
pub(crate) fn paths() -> impl Iterator<Item = &'static str> {
    OPERATIONS.iter().map(|operation| operation.path)
}

fn openapi() -> Value {
    let mut paths = Map::new();
    for operation in OPERATIONS {
        let path = paths.entry(operation.path).or_insert_with(|| json!({}));
        path[operation.method] = describe(operation);
    }
    let schemas: Map<String, Value> = schemas::all()
        .into_iter()
        .chain(keys::all())
        .chain(files::all())
        .chain(accounts::all())
        .chain(schema_files::all())
        .chain(sql::all())
        .map(|(name, schema)| (name.to_owned(), schema))
        .collect();
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "PhotonDB",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "ReQL and SQL over HTTP, and databases, tables and documents as resources.",
        },
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                BASIC: { "type": "http", "scheme": "basic" },
                BEARER: { "type": "http", "scheme": "bearer", "description": "An API key or a token." },
            },
        },
        // Authentication is optional, because it is not needed while `admin` has no password.
        "security": [{}, { BASIC: [] }, { BEARER: [] }],
    })
}

fn accepts_key(operation: &Operation) -> bool {
    operation.method != "get" && has_idempotency_keys(operation.path)
}

fn describe(operation: &Operation) -> Value {
    let of_path = path_parameters(operation.path).map(|name| {
        json!({ "name": name, "in": "path", "required": true, "schema": { "type": "string", "minLength": 1 } })
    });
    let of_query = QUERY_PARAMETERS.iter().filter(|(name, ..)| operation.parameters.contains(name)).map(
        |(name, schema, text)| json!({ "name": name, "in": "query", "schema": schema(), "description": text }),
    );
    let of_header = has_transactions(operation.path).then(|| {
        json!({
            "name": "Photon-Transaction",
            "in": "header",
            "schema": { "anyOf": [{ "enum": [SERIALIZABLE] }, { "type": "string", "format": "uuid" }] },
            "description": "The id of an open transaction, or `serializable` to make the request a transaction of its own.",
        })
    });
    let of_key = accepts_key(operation).then(|| {
        json!({
            "name": "Idempotency-Key",
            "in": "header",
            "schema": { "type": "string", "pattern": "^[!#-~]{1,255}$" },
            "description": "Makes the request a transaction that happens once. A repetition gets the first answer.",
        })
    });
    let mut responses = Map::new();
    for (status, text, payloads) in operation.answers {
        let mut response = json!({ "description": text });
        if !payloads.is_empty() {
            response["content"] = content(payloads);
        }
        responses.insert((*status).to_owned(), response);
    }
    let error = json!({ "description": "Why not.", "content": content(&[Payload::Json("Error")]) });
    responses.insert("default".to_owned(), error);
    let mut described = json!({
        "operationId": operation.id,
        "summary": operation.summary,
        "tags": [operation.tag],
        "parameters": of_path.chain(of_query).chain(of_header).chain(of_key).collect::<Vec<_>>(),
        "responses": responses,
    });
    if !operation.body.is_empty() {
        described["requestBody"] = json!({ "required": true, "content": content(operation.body) });
    }
    described
}

/// Returns the names in braces.
fn path_parameters(path: &str) -> impl Iterator<Item = &str> {
    path.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

/// Returns the media types of a body with their schemas.
fn content(payloads: &[Payload]) -> Value {
    let with_schema = |name: &str| json!({ "schema": { "$ref": format!("#/components/schemas/{name}") } });
    let form = |payload: &Payload| match payload {
        Payload::Json(name) => (JSON.to_owned(), with_schema(name)),
        Payload::Form(name) => (FORM.to_owned(), with_schema(name)),
        Payload::Bytes(media_type) => ((*media_type).to_owned(), json!({})),
        Payload::Text(media_type) => ((*media_type).to_owned(), json!({ "schema": { "type": "string" } })),
    };
    payloads.iter().map(form).collect::<Map<_, _>>().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_routes_are_described() {
        let document = openapi();
        for operation in OPERATIONS {
            let described = &document["paths"][operation.path][operation.method];
            assert_eq!(described["operationId"], operation.id);
            let count = path_parameters(operation.path).count()
                + operation.parameters.len()
                + usize::from(has_transactions(operation.path))
                + usize::from(accepts_key(operation));
            assert_eq!(described["parameters"].as_array().map(Vec::len), Some(count), "{}", operation.id);
        }
        let named: Vec<&str> = schemas::all()
            .into_iter()
            .chain(keys::all())
            .chain(files::all())
            .chain(accounts::all())
            .chain(schema_files::all())
            .chain(sql::all())
            .map(|(name, _)| name)
            .collect();
        for used in document.to_string().split("#/components/schemas/").skip(1) {
            let used = used.split('"').next().unwrap_or_default();
            assert!(named.contains(&used), "{used}");
        }
    }
}
