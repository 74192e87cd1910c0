//! `server_config`: settings of the connected servers.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{Server, ServerEdit, ServerId};
use photondb_datum::{Datum, Text};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;
use photondb_system::connected;

use super::fields::{self, Fields, within};
use super::{Sources, SystemTable, megabytes};

/// The largest size of a cache, in bytes.
const CACHE_BYTES_MAX: f64 = i64::MAX as f64;
const MEGABYTE: f64 = (1 << 20) as f64;

pub(super) struct ServerConfig(pub(super) Arc<Sources>);

impl SystemTable for ServerConfig {
    fn name(&self) -> &'static str {
        "server_config"
    }

    fn changes_without_writes(&self) -> bool {
        self.0.process.peers().is_some()
    }

    fn returns_updates_as_written(&self) -> bool {
        true
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        Ok(connected(&state).map(|server| describe(server)).collect())
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        let state = self.0.catalog.state();
        let id = write.key.as_str().and_then(TableId::parse).map(|id| ServerId(id.0));
        let server = connected(&state).find(|server| Some(server.id) == id);
        let id = match (server, write.new.is_null()) {
            (Some(server), false) => server.id,
            (None, true) => return Ok(()),
            (None, false) => {
                return Err(ReqlError::op_failed(
                    "It's illegal to insert new rows into the `rethinkdb.server_config` system table.",
                ));
            }
            (Some(_), true) => {
                return Err(ReqlError::op_failed(
                    "It's illegal to delete rows from the `rethinkdb.server_config` system table.",
                ));
            }
        };
        let edit = parse(write.new).map_err(|error| ReqlError {
            message: format!(
                "The row you're trying to put into `rethinkdb.server_config` has the wrong format. {}",
                error.message
            ),
            ..error
        })?;
        let server =
            self.0.wait_until_durable(self.0.catalog.edit_as(write.principal).configure_server(id, edit))?;
        if server.id == state.server().id {
            self.0.resize_cache(server.cache.bytes);
        }
        Ok(())
    }
}

fn describe(server: &Server) -> Datum {
    Datum::object([
        ("cache_size_mb", server.cache.bytes.map_or(Datum::from("auto"), megabytes)),
        ("id", Datum::string(server.id.to_string())),
        ("name", Datum::String(server.name.clone())),
        ("tags", Datum::array(server.tags.iter().cloned().map(Datum::String))),
    ])
}

fn parse(row: &Datum) -> Result<ServerEdit, ReqlError> {
    let mut fields = Fields::of(row)?;
    let name = fields::name(&fields.require("name")?, "server name").map_err(within("name"))?;
    fields.require("id")?;
    let tags = fields.require("tags")?;
    let tags: BTreeSet<Text> = fields::items(&tags)
        .and_then(|tags| tags.iter().map(|tag| fields::name(tag, "server tag")).collect())
        .map_err(within("tags"))?;
    let cache = cache_bytes(&fields.require("cache_size_mb")?).map_err(within("cache_size_mb"))?;
    fields.finish()?;
    Ok(ServerEdit { name: Some(name), tags: Some(tags), cache_bytes: Some(cache) })
}

/// Reads the size of a cache.
fn cache_bytes(datum: &Datum) -> Result<Option<u64>, ReqlError> {
    match datum {
        Datum::String(word) if word.as_str() == "auto" => Ok(None),
        Datum::Number(size) if size * MEGABYTE > CACHE_BYTES_MAX => {
            Err(ReqlError::op_failed("Value is too big."))
        }
        Datum::Number(size) if *size < 0.0 => Err(ReqlError::op_failed("Cache size cannot be negative.")),
        Datum::Number(size) => Ok(Some((size * MEGABYTE) as u64)),
        other => Err(ReqlError::op_failed(format!("Expected a number or 'auto', got {}", other.print()))),
    }
}
