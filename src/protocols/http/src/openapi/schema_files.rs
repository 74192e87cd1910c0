//! The schemas of the routes for schemas as files.

use serde_json::{Value, json};

/// Returns the schemas with their names.
pub(super) fn all() -> [(&'static str, Value); 2] {
    let files = json!({
        "type": "object",
        "additionalProperties": { "type": "string" },
        "description": "The text of each file, by its path within the folder, such as `shop/orders.toml`.",
    });
    let step = json!({
        "type": "object",
        "properties": {
            "target": { "type": "string" },
            "action": { "type": "string" },
            "cost": { "type": "string" },
            "destroys": { "type": ["string", "null"] },
            "details": { "type": "array", "items": { "type": "string" } },
            "place": { "type": ["string", "null"], "description": "The file and the line that ask for the step." },
        },
        "required": ["target", "action", "cost", "destroys", "details", "place"],
    });
    let plan = json!({
        "databases": { "type": "array", "items": { "type": "string" } },
        "steps": { "type": "array", "items": step },
    });
    [
        (
            "SchemaFiles",
            json!({ "type": "object", "properties": { "files": files }, "required": ["files"], "additionalProperties": false }),
        ),
        ("SchemaPlan", json!({ "type": "object", "properties": plan, "required": ["databases", "steps"] })),
    ]
}
