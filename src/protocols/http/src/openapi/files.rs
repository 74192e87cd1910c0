//! The schemas of files.

use serde_json::{Value, json};

/// Returns the schemas with their names.
pub(super) fn all() -> [(&'static str, Value); 4] {
    let text = json!({ "type": "string" });
    let fields =
        json!({ "id": text, "name": text, "type": text, "size": { "type": "integer" }, "sha256": text });
    let file = json!({ "type": "object", "properties": fields, "required": ["id", "name", "type", "size", "sha256"] });
    let ids = json!({ "ids": { "type": "array", "items": { "type": "string", "format": "uuid" } } });
    let urls =
        json!({ "urls": { "type": "array", "items": text }, "expires_in": { "type": ["integer", "null"] } });
    [
        ("UploadedFile", json!({ "anyOf": [file, { "type": "null" }] })),
        ("File", file),
        (
            "FileIds",
            json!({ "type": "object", "properties": ids, "required": ["ids"], "additionalProperties": false }),
        ),
        ("FileUrls", json!({ "type": "object", "properties": urls, "required": ["urls", "expires_in"] })),
    ]
}
