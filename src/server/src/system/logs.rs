//! `logs`: the last messages of the servers' logs.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_datum::{Datum, pseudo};
use photondb_reql::ReqlError;

use super::{Sources, SystemTable, time};
use crate::disclosure::restrict;

pub(super) struct LogsTable(pub(super) Arc<Sources>);

impl SystemTable for LogsTable {
    fn name(&self) -> &'static str {
        "logs"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        self.0.rows_of_all(self, format)
    }

    fn own_rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let (server, server_id) = (self.0.server_label(format), self.0.server_id());
        let rows = self.0.process.logs.messages().into_iter().map(|message| {
            let timestamp = time(message.at);
            let text =
                timestamp.as_object().and_then(|time| pseudo::print_iso8601(time).ok()).unwrap_or_default();
            // The number is needed because several messages may have the same time.
            let id = Datum::array([Datum::string(format!("{text}#{}", message.number)), server_id.clone()]);
            let row = Datum::object([
                ("id", id),
                ("level", Datum::from(message.level)),
                ("message", Datum::from(message.public_text.as_deref().unwrap_or(&message.text))),
                ("server", server.clone()),
                ("timestamp", timestamp),
                ("uptime", Datum::Number(message.uptime_seconds)),
            ]);
            match message.public_text {
                Some(_) => restrict(row, None, Datum::object([("message", Datum::string(message.text))])),
                None => row,
            }
        });
        Ok(rows.collect())
    }
}
