//! The schemas of SQL.

use serde_json::{Value, json};

/// Returns the schemas with their names.
pub(super) fn all() -> [(&'static str, Value); 2] {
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
        "schema": { "type": "array", "items": object(column, &["name", "data_type", "index"]) },
        "rows": { "type": "array", "items": { "type": "array", "items": {} } },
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
    });
    let answer = json!({
        "status": { "enum": ["success", "error"] },
        "results": { "type": "array", "items": object(result, &["schema", "rows", "row_count", "as_user"]) },
        "took": { "type": "number", "description": "Milliseconds." },
        "error": object(error, &["code", "sqlstate", "message"]),
    });
    [("SqlRequest", object(request, &["sql"])), ("SqlAnswer", object(answer, &["status", "results", "took"]))]
}

fn object(properties: Value, required: &[&str]) -> Value {
    json!({ "type": "object", "properties": properties, "required": required })
}
