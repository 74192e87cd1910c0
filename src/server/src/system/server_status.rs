//! `server_status`: the state of the connected servers.

use std::sync::Arc;

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::ServerId;
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use photondb_storage::encryption_keys;

use super::{Sources, SystemTable, megabytes, time};

impl Sources {
    /// Whether this server encrypts its data.
    pub fn is_encrypted(&self) -> bool {
        encryption_keys(self.engine.snapshot().as_ref()).is_some()
    }
}

pub(super) struct ServerStatus(pub(super) Arc<Sources>);

impl SystemTable for ServerStatus {
    fn name(&self) -> &'static str {
        "server_status"
    }

    fn changes_without_writes(&self) -> bool {
        self.0.process.peers().is_some()
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let rows = self.0.rows_of_all(self, format)?.into_iter();
        let state = self.0.catalog.state();
        // Another server may not know its new name yet, and a new one appears when its settings are known.
        let with_name = rows.filter_map(|row| {
            let id = TableId::parse(row.get("id")?.as_str()?)?;
            let server = state.server_by_id(ServerId(id.0)).filter(|server| state.is_connected(server.id))?;
            let Datum::Object(fields) = row else { return None };
            Some(Datum::Object(fields.with(Text::from_static("name"), Datum::String(server.name.clone()))))
        });
        Ok(with_name.collect())
    }

    fn own_rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        Ok(vec![Datum::object([
            ("encrypted", Datum::Bool(self.0.is_encrypted())),
            ("id", self.0.server_id()),
            ("name", self.0.server_name()),
            ("network", self.network(format)),
            ("process", self.process()),
        ])])
    }
}

impl ServerStatus {
    fn network(&self, format: IdentifierFormat) -> Datum {
        let sources = &self.0;
        let listeners = sources.process.listeners.read().clone();
        let port = |port: u16| Datum::from(u32::from(port));
        let addresses = match listeners.cluster_addresses.is_empty() {
            true => listeners.addresses.iter().map(|own| (own.ip().to_string(), own.port())).collect(),
            false => listeners.cluster_addresses,
        };
        let addresses = addresses
            .into_iter()
            .map(|(host, own)| Datum::object([("host", Datum::string(host)), ("port", port(own))]));
        let state = sources.catalog.state();
        let peers = sources.process.peers();
        let reached: Vec<ServerId> = match state.members() {
            [] => peers.as_ref().map(|peers| peers.reached()).unwrap_or_default(),
            // The leader notices lost connections first.
            members => {
                let connected = members.iter().filter(|member| member.is_connected).map(|member| member.id);
                connected.filter(|id| *id != state.server().id).collect()
            }
        };
        let connected = reached.into_iter().filter(|id| state.server_by_id(*id).is_some());
        let connected = connected.filter_map(|id| match state.server_label(id, format) {
            Datum::String(label) => Some((label, Datum::Bool(true))),
            _ => None,
        });
        let since =
            peers.map_or_else(|| sources.process.activity.started_at(), |peers| peers.connected_since());
        Datum::object([
            ("canonical_addresses", Datum::array(addresses)),
            ("cluster_port", listeners.cluster_port.map_or(Datum::Null, port)),
            ("connected_to", Datum::object(connected)),
            ("hostname", Datum::string(sources.process.facts.host_name.clone())),
            ("http_admin_port", listeners.http_port.map_or(Datum::from("<no http admin>"), port)),
            ("reql_port", port(listeners.driver_port)),
            ("time_connected", time(since)),
        ])
    }

    fn process(&self) -> Datum {
        let process = &self.0.process.facts;
        Datum::object([
            ("argv", Datum::array(process.arguments.iter().cloned().map(Datum::from))),
            ("cache_size_mb", megabytes(self.0.cache_bytes())),
            ("pid", Datum::from(std::process::id())),
            ("time_started", time(self.0.process.activity.started_at())),
            ("version", Datum::string(process.version.clone())),
        ])
    }
}
