//! The schemas of SQL.

use serde_json::{Value, json};

/// Returns the schemas with their names.
pub(super) fn all() -> impl Iterator<Item = (&'static str, Value)> {
    statements().into_iter().chain(logins_and_health())
}

fn statements() -> [(&'static str, Value); 3] {
    let text = json!({ "type": "string" });
    let count = json!({ "type": "integer", "minimum": 0 });
    let request = json!({
        "sql": { "type": "string", "description": "Several statements, or one with parameters." },
        "params": { "type": ["array", "null"], "items": {}, "description": "The values of $1, $2 and so on." },
        "namespace_id": { "type": ["string", "null"], "description": "The database; `test` by default." },
        "max_rows": { "type": ["integer", "null"], "minimum": 0, "description": "The limit for each result." },
        "as_text": { "type": "boolean", "description": "Whether all values are in PostgreSQL's text form." },
    });
    let column = json!({ "name": text, "data_type": text, "index": count });
    let result = json!({
        "row_count": count,
        "message": { "type": "string", "description": "The tag of a statement without rows, such as `UPDATE 2`." },
        "truncated": { "type": "boolean", "description": "Whether there were more rows than `max_rows`." },
        "notices": { "type": "array", "items": text },
        "as_user": text,
    });
    let error = json!({
        "code": text,
        "sqlstate": text,
        "message": text,
        "detail": text,
        "hint": text,
        "position": { "type": "integer", "description": "The character of `sql`, counted from 1." },
        "committed": {
            "type": "array",
            "items": text,
            "description": "The tags of the first statements, whose transactions had ended before the error.",
        },
    });
    let answer = |took: &str, columns: &str, column: &Value, row_type: &str| {
        let mut result = result.clone();
        result[columns] = json!({ "type": "array", "items": column });
        result["rows"] = json!({ "type": "array", "items": { "type": row_type } });
        let answer = json!({
            "status": { "enum": ["success", "error"] },
            "results": { "type": "array", "items": object(result, &[columns, "rows", "row_count", "as_user"]) },
            took: { "type": "number", "description": "Milliseconds." },
            "error": object(error.clone(), &["code", "sqlstate", "message"]),
        });
        object(answer, &["status", "results", took])
    };
    [
        ("SqlRequest", object(request, &["sql"])),
        ("SqlAnswer", answer("took", "schema", &object(column, &["name", "data_type", "index"]), "array")),
        ("SqlObjectsAnswer", answer("took_ms", "columns", &text, "object")),
    ]
}

fn logins_and_health() -> [(&'static str, Value); 5] {
    let text = json!({ "type": "string" });
    let time = json!({ "type": ["string", "null"], "format": "date-time" });
    let user = json!({
        "id": text,
        "role": { "enum": ["user", "service", "dba", "system", null] },
        "email": { "type": ["string", "null"] },
        "created_at": time,
        "updated_at": time,
    });
    let user = object(user, &["id", "role", "email", "created_at", "updated_at"]);
    let tokens = json!({
        "user": user,
        "access_token": text,
        "refresh_token": text,
        "expires_in": { "type": "integer", "description": "Seconds." },
        "expires_at": time,
        "refresh_expires_at": time,
    });
    let health = json!({ "status": { "enum": ["healthy", "unhealthy"] }, "reason": text, "version": text, "api_version": text });
    [
        ("SqlLogin", object(json!({ "user": text, "password": text, "code": text }), &["user"])),
        (
            "SqlTokens",
            object(tokens, &["user", "access_token", "refresh_token", "expires_at", "refresh_expires_at"]),
        ),
        ("SqlLogoutAnswer", object(json!({ "message": text }), &["message"])),
        ("SqlCaller", object(json!({ "user": user }), &["user"])),
        ("Health", object(health, &["status", "version", "api_version"])),
    ]
}

fn object(properties: Value, required: &[&str]) -> Value {
    json!({ "type": "object", "properties": properties, "required": required })
}
