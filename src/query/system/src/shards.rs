//! The shards of a table in the rows of `table_config`.

use std::sync::Arc;

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{Server, ServerId, ShardConfig, State, Table};
use photondb_datum::{Datum, Text};
use photondb_reql::{Entity, Reason, ReqlError};

use super::fields::{self, Fields, items, within};

/// The servers that a row may name: those of the table's current shards, and the connected ones.
pub(super) struct ServerNames<'a> {
    state: &'a State,
    placed: Vec<ServerId>,
    format: IdentifierFormat,
}

impl<'a> ServerNames<'a> {
    pub(super) fn new(state: &'a State, table: Option<&Table>, format: IdentifierFormat) -> Self {
        let placement = table.map(|table| state.placement(table)).unwrap_or_default();
        let placed = placement.into_iter().flat_map(|shard| shard.replicas).collect();
        Self { state, placed, format }
    }

    /// Reads the shards from a row.
    pub(super) fn shards(&self, datum: &Datum) -> Result<Vec<ShardConfig>, ReqlError> {
        let shards = items(datum)
            .and_then(|shards| shards.iter().map(|shard| self.shard(shard)).collect::<Result<Vec<_>, _>>())
            .map_err(within("shards"))?;
        if shards.is_empty() {
            return Err(ReqlError::op_failed("In `shards`: You must specify at least one shard."));
        }
        Ok(shards)
    }

    fn shard(&self, datum: &Datum) -> Result<ShardConfig, ReqlError> {
        let mut fields = Fields::of(datum)?;
        let servers = |datum: &Datum, field| self.servers(datum).map_err(within(field));
        let replicas = servers(&fields.require("replicas")?, "replicas")?;
        if replicas.is_empty() {
            return Err(ReqlError::op_failed("You must specify at least one replica for each shard."));
        }
        let nonvoting = match fields.take("nonvoting_replicas") {
            Some(datum) => servers(&datum, "nonvoting_replicas")?,
            None => Vec::new(),
        };
        if nonvoting.iter().any(|server| !replicas.contains(server)) {
            return Err(ReqlError::op_failed(
                "Every server listed in the `nonvoting_replicas` field must also appear in `replicas`.",
            ));
        }
        let primary = self.server(&fields.require("primary_replica")?).map_err(within("primary_replica"))?;
        if !replicas.contains(&primary) {
            return Err(ReqlError::op_failed(format!(
                "The server listed in the `primary_replica` field (`{}`) must also appear in `replicas`.",
                self.name(primary)
            )));
        }
        if nonvoting.contains(&primary) {
            return Err(ReqlError::op_failed(format!(
                "The primary replica (`{}`) must not be a nonvoting replica.",
                self.name(primary)
            )));
        }
        fields.finish()?;
        let mut shard = ShardConfig { primary, replicas, nonvoting, request: None };
        shard.sort();
        Ok(shard)
    }

    fn servers(&self, datum: &Datum) -> Result<Vec<ServerId>, ReqlError> {
        let mut servers = Vec::new();
        for item in items(datum)? {
            let id = self.server(&item)?;
            if servers.contains(&id) {
                let name = self.name(id);
                return Err(ReqlError::op_failed(format!("Server `{name}` is listed more than once.")));
            }
            servers.push(id);
        }
        Ok(servers)
    }

    fn server(&self, datum: &Datum) -> Result<ServerId, ReqlError> {
        let is_known =
            |id: ServerId| self.placed.contains(&id) || connected(self.state).any(|server| server.id == id);
        match self.format {
            IdentifierFormat::Name => {
                let name: Text = fields::name(datum, "server name")?;
                let mut named = self.state.servers().filter(|server| server.name == name);
                named.find(|server| is_known(server.id)).map(|server| server.id).ok_or_else(|| {
                    ReqlError::op_failed(format!("Server `{name}` does not exist or is not connected."))
                        .because(Reason::Missing(Entity::Other))
                })
            }
            IdentifierFormat::Uuid => {
                let id = fields::uuid(datum, |text| TableId::parse(text).map(|id| ServerId(id.0)))?;
                let missing = || ReqlError::op_failed(format!("There is no server with UUID `{id}`."));
                is_known(id).then_some(id).ok_or_else(missing)
            }
        }
    }

    fn name(&self, id: ServerId) -> Text {
        self.state.server_by_id(id).map(|server| server.name.clone()).unwrap_or_default()
    }
}

/// The servers that can be reached, beginning with this one.
pub fn connected(state: &State) -> impl Iterator<Item = &Arc<Server>> {
    state.servers().filter(|server| state.is_connected(server.id))
}
