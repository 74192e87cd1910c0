//! The file of a database, and the grants that it and the file of a table can have.

use photondb_datum::{Datum, Text};

use super::document::{Document, child};
use super::toml_text;
use crate::error::Mistake;
use crate::model::{Database, Grants};

const PERMISSIONS: [&str; 8] = ["read", "write", "delete", "config", "truncate", "create", "usage", "owner"];

pub(super) fn read(document: &Document) -> Result<Database, Mistake> {
    document.check_keys("", &document.root, &["name", "grants", "sql"])?;

    let kind = document.root.get("sql");
    if let Some(kind) = &kind {
        let keys: &[&str] = match kind.get("kind").as_ref().and_then(Datum::as_str) {
            Some("database") => &["kind"],
            Some("schema") => &["kind", "db", "name"],
            _ => return Err(document.expected("sql.kind", "\"database\" or \"schema\"")),
        };
        document.check_keys("sql", kind, keys)?;
        for key in keys {
            let place = child("sql", key);
            document.text(&place, kind.get(key))?.ok_or_else(|| document.expected(&place, "a name"))?;
        }
    }
    Ok(Database { kind, grants: read_grants(document)?, source: Some(document.source.clone()) })
}

pub(super) fn write(name: &str, file_name: &str, database: &Database) -> String {
    let mut fields = Vec::new();
    if name != file_name {
        fields.push(("name".into(), name.into()));
    }
    fields.extend(grants_field(&database.grants));
    fields.extend(database.kind.clone().map(|kind| ("sql".into(), kind)));
    toml_text::document(&fields)
}

pub(super) fn read_grants(document: &Document) -> Result<Grants, Mistake> {
    let mut grants = Grants::new();
    for (user, permissions) in document.fields("grants", document.root.get("grants"))? {
        let place = child("grants", &user);
        document.check_keys(&place, &permissions, &PERMISSIONS)?;
        for permission in PERMISSIONS {
            if let Some(value) = document.flag(&child(&place, permission), permissions.get(permission))? {
                grants.entry(user.to_string()).or_default().insert(permission.to_owned(), value);
            }
        }
    }
    Ok(grants)
}

pub(super) fn grants_field(grants: &Grants) -> Option<(Text, Datum)> {
    if grants.is_empty() {
        return None;
    }
    let users = grants.iter().map(|(user, permissions)| {
        (
            user.as_str(),
            Datum::object(permissions.iter().map(|(name, value)| (name.as_str(), Datum::Bool(*value)))),
        )
    });
    Some(("grants".into(), Datum::object(users)))
}
