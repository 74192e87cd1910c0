//! Path parameters of resources.

use std::sync::Arc;

use photondb_catalog::{Permission, Principal, SYSTEM_DATABASE, Scope, State, Table};
use photondb_datum::{Datum, Text, json};
use photondb_files::DeclaredColumns;
use serde::Deserialize;

use crate::error::HttpError;

/// The database of paths that contain none.
const DATABASE_DEFAULT: &str = "test";
/// The primary key of system tables, and the default of other tables.
const PRIMARY_KEY_DEFAULT: &str = "id";

/// The path of a database.
#[derive(Deserialize)]
pub(super) struct DatabasePath {
    #[serde(default = "database_default")]
    pub db: String,
}

/// The path of a table.
#[derive(Deserialize)]
pub(super) struct TablePath {
    #[serde(default = "database_default")]
    pub db: String,
    pub table: String,
}

/// The path of a document.
#[derive(Deserialize)]
pub(super) struct DocumentPath {
    #[serde(default = "database_default")]
    pub db: String,
    pub table: String,
    pub id: String,
}

/// The format of keys in URLs.
#[derive(Clone, Copy, Default, Deserialize)]
pub(super) struct KeyStyle {
    /// Whether keys are JSON. Without the parameter they are strings, but the client may not know it.
    pub json_key: Option<bool>,
}

fn database_default() -> String {
    DATABASE_DEFAULT.to_owned()
}

impl KeyStyle {
    pub(super) fn is_json(self) -> bool {
        self.json_key == Some(true)
    }

    /// Parses a key.
    pub(super) fn read(self, text: &str) -> Result<Datum, HttpError> {
        if !self.is_json() {
            return Ok(text.into());
        }
        json::parse(text.as_bytes(), json::ParseLimits::default())
            .map_err(|error| HttpError::bad_request(format!("The key is not JSON: {error}")))
    }
}

impl TablePath {
    /// Whether the table exists and a principal has the permission to write to it.
    pub(super) fn is_writable(&self, state: &State, principal: &Principal) -> bool {
        state
            .table(&self.db, &self.table)
            .is_ok_and(|table| allows(state, principal, Permission::Write, table))
    }

    /// Returns the declared columns of the table, if a principal may read it or write to it.
    pub(super) fn columns(&self, state: &State, principal: &Principal) -> DeclaredColumns {
        let is_open = |table: &&Arc<Table>| {
            [Permission::Write, Permission::Read]
                .into_iter()
                .any(|permission| allows(state, principal, permission, table))
        };
        let table = state.table(&self.db, &self.table).ok();
        let Some(table) = table.filter(|table| !table.declarations().columns.is_empty()).filter(is_open)
        else {
            return DeclaredColumns::default();
        };
        let mut info = state.describe_declarations(table);
        info.push(("primary_key", Datum::String(table.primary_key.clone())));
        DeclaredColumns::from_info(&Datum::object(info))
    }

    /// Returns the name of the table's primary key. To a restricted principal, a key or a token, a closed table looks like a
    /// missing one.
    pub(super) fn primary_key(&self, state: &State, principal: &Principal) -> Text {
        let is_known = |table: &&Arc<Table>| {
            let lists_all = !state.is_restricted(principal) && principal.limits().is_none();
            lists_all || allows(state, principal, Permission::Read, table)
        };
        let table = state.table(&self.db, &self.table).ok().filter(is_known);
        table.map_or(Text::from_static(PRIMARY_KEY_DEFAULT), |table| table.primary_key.clone())
    }
}

/// Whether a principal has a permission on a table, for a restricted one under its rules.
fn allows(state: &State, principal: &Principal, permission: Permission, table: &Table) -> bool {
    let scope = Scope::Table(table.database, table.id);
    match state.is_restricted(principal) {
        true => table.rules.is_some() && state.check_access_under_rules(principal, permission, scope).is_ok(),
        false => state.check_access(principal, permission, scope).is_ok(),
    }
}

impl DocumentPath {
    pub(super) fn table(&self) -> TablePath {
        TablePath { db: self.db.clone(), table: self.table.clone() }
    }
}

/// Whether the database exists.
pub(super) fn has_database(state: &State, db: &str) -> bool {
    db == SYSTEM_DATABASE || state.database(db).is_ok()
}

/// Whether the table exists. Always true in the system database.
pub(super) fn has_table(state: &State, db: &str, table: &str) -> bool {
    db == SYSTEM_DATABASE || state.table(db, table).is_ok()
}
