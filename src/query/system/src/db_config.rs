//! `db_config`: databases.

use std::sync::Arc;

use photondb_base::{DatabaseId, IdentifierFormat};
use photondb_catalog::{Command, Database, DatabaseKind, Permission, Scope, State};
use photondb_datum::{Datum, Text};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;

use super::fields::{self, Fields, within, wrong_format};
use super::{Sources, SystemTable, refused};

/// The field of a database that `CREATE DATABASE` or `CREATE SCHEMA` has made.
const KIND: &str = "sql";

/// The table `db_config`.
pub struct DbConfig(pub Arc<Sources>);

impl SystemTable for DbConfig {
    fn name(&self) -> &'static str {
        "db_config"
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        Ok(state.databases().map(|database| describe(&state, database)).collect())
    }

    fn row(&self, key: &Datum, _format: IdentifierFormat) -> Result<Datum, ReqlError> {
        let state = self.0.catalog.state();
        let database = key.as_str().and_then(DatabaseId::parse).and_then(|id| state.database_by_id(id));
        Ok(database.map_or(Datum::Null, |database| describe(&state, database)))
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        let catalog = &self.0.catalog;
        let id = write.key.as_str().and_then(DatabaseId::parse);
        let known = id.filter(|id| catalog.state().database_by_id(*id).is_some());
        let allowed = |scope| {
            let state = catalog.state();
            state.check_access(write.principal, Permission::Config, scope).map_err(|error| refused(&error))
        };
        match (known, write.new.is_null()) {
            (None, true) => Ok(()),
            (Some(id), true) => {
                allowed(Scope::Global)?;
                self.0.wait_until_durable(catalog.edit_as(write.principal).drop_database_by_id(id)).map(drop)
            }
            (Some(id), false) => {
                let name = parse(write.new).map_err(wrong_format(self.name()))?;
                allowed(Scope::Database(id))?;
                let state = catalog.state();
                if let Some(database) = state.database_by_id(id) {
                    let kind = parse_kind(&state, write.new.get(KIND))
                        .map_err(within(KIND))
                        .map_err(wrong_format(self.name()))?;
                    if describe(&state, database).get(KIND) != write.new.get(KIND) {
                        allowed(Scope::Global)?;
                        let commands = vec![Command::SetDatabaseKind(id, kind)];
                        catalog
                            .edit_as(write.principal)
                            .execute_all(commands)
                            .map_err(|error| refused(&error))?;
                    }
                }
                self.0
                    .wait_until_durable(catalog.edit_as(write.principal).rename_database(id, &name))
                    .map(drop)
            }
            (None, false) => {
                let name = parse(write.new).map_err(wrong_format(self.name()))?;
                if write.new.get(KIND).is_some() {
                    return Err(ReqlError::op_failed(
                        "The field `sql` can only be set once the database exists.",
                    ));
                }
                let Some(id) = id.filter(|_| write.key_is_generated) else {
                    // This is RethinkDB's text, although it is about databases.
                    return Err(ReqlError::op_failed(
                        "If you want to create a new table by inserting into `rethinkdb.db_config`, you must use \
                         an auto-generated primary key.",
                    ));
                };
                allowed(Scope::Global)?;
                self.0
                    .wait_until_durable(catalog.edit_as(write.principal).create_database_as(id, &name))
                    .map(drop)
            }
        }
    }
}

/// Returns the name in a row.
fn parse(row: &Datum) -> Result<Text, ReqlError> {
    let mut fields = Fields::of(row)?;
    let name = fields::name(&fields.require("name")?, "db name").map_err(within("name"))?;
    fields.require("id")?;
    fields.take(KIND);
    fields.finish()?;
    Ok(name)
}

fn describe(state: &State, database: &Database) -> Datum {
    let kind = match &database.kind {
        DatabaseKind::Separate => Datum::object([("kind", Datum::from("database"))]),
        DatabaseKind::Schema { parent, name } if let Some(parent) = state.database_by_id(*parent) => {
            Datum::object([
                ("kind", Datum::from("schema")),
                ("db", parent.name.clone().into()),
                ("name", name.clone().into()),
            ])
        }
        _ => return database.describe(),
    };
    match database.describe() {
        Datum::Object(fields) => Datum::Object(fields.with(KIND.into(), kind)),
        other => other,
    }
}

fn parse_kind(state: &State, field: Option<Datum>) -> Result<DatabaseKind, ReqlError> {
    let Some(field) = field else { return Ok(DatabaseKind::Shared) };
    let mut fields = Fields::of(&field)?;
    if fields::one_of(&fields.require("kind")?, [("database", true), ("schema", false)])? {
        return fields.finish().map(|()| DatabaseKind::Separate);
    }
    let parent = state
        .database(&fields::name(&fields.require("db")?, "db name")?)
        .map_err(|error| refused(&error))?
        .id;
    let name = fields::name(&fields.require("name")?, "db name")?;
    fields.finish().map(|()| DatabaseKind::Schema { parent, name })
}
