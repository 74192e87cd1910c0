//! The schemas of request and response bodies.

use serde_json::{Value, json};

/// Returns all schemas with their names.
pub(super) fn all() -> Vec<(&'static str, Value)> {
    vec![
        ("Error", error()),
        ("Query", query()),
        ("Answer", answer()),
        ("Terms", list(object(&[("name", string()), ("signature", string()), ("doc", string())], &["name"]))),
        ("Passages", object(&[("passages", list(passage()))], &["passages"])),
        ("Transaction", object(&[("id", string())], &["id"])),
        ("Session", session()),
        (
            "Credentials",
            closed(object(&[("user", string()), ("password", string()), ("code", string())], &["user"])),
        ),
        ("Databases", object(&[("databases", list(string()))], &["databases"])),
        ("NewDatabase", closed(object(&[("name", string())], &["name"]))),
        ("Database", object(&[("name", string()), ("tables", list(string()))], &["name", "tables"])),
        ("Tables", object(&[("tables", list(string()))], &["tables"])),
        ("NewTable", new_table()),
        ("Table", table()),
        ("Document", json!({ "type": "object" })),
        ("Documents", json!({ "oneOf": [{ "type": "object" }, list(json!({ "type": "object" }))] })),
        ("Page", page()),
        (
            "NewSavedQuery",
            closed(object(&[("text", string()), ("shared", boolean()), ("database", string())], &["text"])),
        ),
        ("QueryText", closed(object(&[("query", string())], &["query"]))),
        ("ParsedQuery", object(&[], &["term"])),
        ("SavedQuery", saved_query()),
        ("SavedQueries", object(&[("queries", list(saved_query())), ("omitted", number())], &["queries"])),
        (
            "NewBackup",
            closed(object(&[("mode", json!({ "enum": ["automatic", "full", "incremental"] }))], &[])),
        ),
        (
            "NewRestore",
            closed(object(
                &[
                    ("table", string()),
                    ("into", string()),
                    ("time_ms", number()),
                    ("pause_expiry", boolean()),
                    ("allow_namesakes", boolean()),
                ],
                &["table"],
            )),
        ),
        ("BackupTask", backup_task()),
        ("BackupSet", backup_set()),
        ("Backups", backups()),
        (
            "Summary",
            json!({ "type": "object", "properties": { "inserted": number(), "replaced": number(), "errors": number() } }),
        ),
    ]
}

fn passage() -> Value {
    let names = ["link", "title", "heading", "text"];
    object(&names.map(|name| (name, string())), &names)
}

fn error() -> Value {
    let place = object(&[("offset", number()), ("line", number()), ("column", number())], &[]);
    let span = object(&[("start", number()), ("end", number())], &[]);
    let inner = object(
        &[
            ("kind", string()),
            ("reason", string()),
            ("message", string()),
            ("position", place),
            ("backtrace", list(json!({ "oneOf": [number(), string()] }))),
            ("query", string()),
            ("span", span),
            ("query_offset", number()),
            (
                "details",
                object(&[("text", string()), ("advice", list(json!({ "type": "object" })))], &["text"]),
            ),
        ],
        &["kind", "message"],
    );
    object(&[("error", inner)], &["error"])
}

fn query() -> Value {
    let term = json!({ "oneOf": [string(), { "type": "array" }] });
    closed(object(
        &[
            ("query", term),
            ("options", json!({ "type": "object" })),
            ("explain", boolean()),
            ("batch_rows", json!({ "type": "integer", "minimum": 1, "maximum": 4096 })),
        ],
        &["query"],
    ))
}

fn answer() -> Value {
    object(
        &[
            ("kind", json!({ "enum": ["atom", "sequence", "explain"] })),
            ("rows", number()),
            ("more", boolean()),
            ("cursor", string()),
            ("time_ms", number()),
        ],
        &["kind", "result", "rows", "more", "time_ms"],
    )
}

fn session() -> Value {
    let server =
        object(&[("name", string()), ("id", string()), ("version", string())], &["name", "id", "version"]);
    let user = json!({ "oneOf": [string(), { "type": "null" }] });
    let permissions = list(json!({ "type": "object" }));
    object(
        &[
            ("user", user),
            ("login_required", boolean()),
            ("csrf", string()),
            ("role", json!({ "enum": ["user", "service", "dba", "system"] })),
            ("permissions", permissions),
            ("ports", json!({ "type": "object" })),
            ("server", server),
        ],
        &["user", "login_required", "server"],
    )
}

fn new_table() -> Value {
    let durability = json!({ "enum": ["hard", "soft"] });
    closed(object(&[("name", string()), ("primary_key", string()), ("durability", durability)], &["name"]))
}

fn table() -> Value {
    object(
        &[
            ("db", string()),
            ("name", string()),
            ("primary_key", string()),
            ("indexes", list(string())),
            ("documents", json!({ "type": ["number", "null"], "description": "Null for a view of SQL." })),
        ],
        &["db", "name", "primary_key", "indexes", "documents"],
    )
}

fn page() -> Value {
    object(
        &[("documents", list(json!({ "type": "object" }))), ("more", boolean())],
        &["documents", "more", "next"],
    )
}

fn saved_query() -> Value {
    object(
        &[
            ("name", string()),
            ("owner", string()),
            ("text", string()),
            ("shared", boolean()),
            ("database", or_null(string())),
            ("saved_ms", number()),
        ],
        &["name", "owner", "text", "shared", "saved_ms"],
    )
}

fn backup_task() -> Value {
    object(
        &[
            ("kind", json!({ "enum": ["backup", "verify", "restore"] })),
            ("set", or_null(string())),
            ("table", or_null(string())),
            ("started_ms", number()),
            ("items", number()),
            ("items_total", number()),
            ("bytes", number()),
        ],
        &["kind", "set", "started_ms", "items", "items_total", "bytes"],
    )
}

fn backup_set() -> Value {
    let file = object(
        &[
            ("name", string()),
            ("kind", json!({ "enum": ["base", "increment"] })),
            ("bytes", number()),
            ("items", number()),
            ("first_position", number()),
            ("last_position", number()),
            ("time_ms", number()),
        ],
        &["name", "kind", "bytes", "items", "first_position", "last_position", "time_ms"],
    );
    let verification = object(&[("at_ms", number()), ("problems", list(string()))], &["at_ms", "problems"]);
    object(
        &[
            ("name", string()),
            ("directory", string()),
            ("bytes", number()),
            ("first_position", number()),
            ("last_position", number()),
            ("first_ms", number()),
            ("last_ms", number()),
            ("problems", list(string())),
            ("verification", or_null(verification)),
            ("files", list(file)),
        ],
        &["name", "directory", "bytes", "first_ms", "last_ms", "problems", "verification", "files"],
    )
}

fn backups() -> Value {
    let severity = json!({ "enum": ["note", "warning", "failure"] });
    let note = object(&[("severity", severity), ("text", string())], &["severity", "text"]);
    let member = object(
        &[("server", string()), ("directory", string()), ("sets", list(backup_set()))],
        &["server", "directory", "sets"],
    );
    let finished = object(
        &[
            ("kind", json!({ "enum": ["backup", "verify", "restore"] })),
            ("set", or_null(string())),
            ("table", or_null(string())),
            ("started_ms", number()),
            ("ended_ms", number()),
            ("bytes", number()),
            ("outcome", json!({ "enum": ["done", "damaged", "cancelled", "failed"] })),
            ("message", or_null(string())),
            ("problems", list(string())),
            ("notes", list(note)),
            ("paused_ttl", or_null(json!({ "type": "object" }))),
        ],
        &["kind", "set", "started_ms", "ended_ms", "bytes", "outcome", "message", "problems"],
    );
    let trial = object(
        &[
            ("proven_ms", or_null(number())),
            ("error", or_null(string())),
            ("is_overdue", json!({ "type": "boolean" })),
        ],
        &["proven_ms", "error", "is_overdue"],
    );
    let continuous = object(
        &[
            ("destination", string()),
            ("timeline", or_null(string())),
            ("last_ms", or_null(number())),
            ("last_position", or_null(number())),
            ("lag_ms", number()),
            ("is_behind", json!({ "type": "boolean" })),
            ("error", or_null(string())),
        ],
        &["destination", "timeline", "last_ms", "last_position", "lag_ms", "is_behind", "error"],
    );
    object(
        &[
            ("directory", string()),
            ("server", string()),
            ("elsewhere", list(member)),
            ("unanswered", list(string())),
            ("continuous", or_null(continuous)),
            ("trial", or_null(trial)),
            ("running", or_null(backup_task())),
            ("last", or_null(finished)),
            ("sets", list(backup_set())),
        ],
        &["directory", "running", "last", "sets"],
    )
}

pub(super) fn or_null(schema: Value) -> Value {
    json!({ "oneOf": [schema, { "type": "null" }] })
}

pub(super) fn object(properties: &[(&str, Value)], required: &[&str]) -> Value {
    let properties: serde_json::Map<String, Value> =
        properties.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
    json!({ "type": "object", "properties": properties, "required": required })
}

/// Forbids other fields.
pub(super) fn closed(mut object: Value) -> Value {
    object["additionalProperties"] = json!(false);
    object
}

pub(super) fn list(items: Value) -> Value {
    json!({ "type": "array", "items": items })
}

pub(super) fn string() -> Value {
    json!({ "type": "string" })
}

pub(super) fn number() -> Value {
    json!({ "type": "number" })
}

pub(super) fn boolean() -> Value {
    json!({ "type": "boolean" })
}
