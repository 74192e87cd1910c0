//! `sync_clients`: the connected replicas of applications.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_datum::Datum;
use photondb_reql::ReqlError;

use super::{Sources, SystemTable, number, time};
use crate::sync::SyncClient;

pub(super) struct SyncClientsTable(pub(super) Arc<Sources>);

impl SystemTable for SyncClientsTable {
    fn name(&self) -> &'static str {
        "sync_clients"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        self.0.rows_of_all(self, format)
    }

    fn own_rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let server = self.0.server_label(format);
        let describe = |client: SyncClient| {
            Datum::object([
                ("client_address", client.address.map_or(Datum::Null, |address| address.to_string().into())),
                ("id", client.id.to_string().into()),
                ("mutations", number(client.mutations)),
                ("refused_shapes", number(client.refused_shapes)),
                ("rejected", number(client.rejected)),
                ("rows_sent", number(client.rows_sent)),
                ("server", server.clone()),
                ("state", Datum::from(if client.is_live { "live" } else { "loading" })),
                ("tables", Datum::array(client.tables.iter().map(|table| table.to_string().into()))),
                ("time_connected", time(client.since)),
                ("uid", client.uid.map_or(Datum::Null, Datum::String)),
            ])
        };
        Ok(self.0.process.sync_clients.list().into_iter().map(describe).collect())
    }
}
