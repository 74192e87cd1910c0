//! The requests of a WebSocket that concern a table, and are no queries.

use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_server::presence::Presence;
use photondb_server::protocol::{ClientSession, MessageQueue};
use photondb_server::sync::describe_table;

use super::message::{RowsHead, TableMessage};
use crate::error::HttpError;

/// One such request.
pub(super) struct TableRequest {
    pub(super) message: TableMessage,
    pub(super) session: ClientSession,
    pub(super) out: MessageQueue,
}

impl TableRequest {
    async fn description(&self) -> Result<Datum, ReqlError> {
        let TableMessage { database, table, .. } = &self.message;
        describe_table(&self.session, database, table).await.map_err(|failure| failure.error)
    }

    /// Sends the description of the table.
    pub(super) async fn describe(self) -> Result<(), HttpError> {
        let head = RowsHead { id: self.message.id, kind: "atom", ..RowsHead::default() };
        self.out.push([head.with_rows(&[self.description().await?])?]);
        Ok(())
    }

    /// Sends a name for `_connection`, which lasts until this future is dropped or fails.
    pub(super) async fn attend(self) -> Result<(), HttpError> {
        if self.description().await?.get("presence") != Some(Datum::Bool(true)) {
            let table = &self.message.table;
            let message = format!("Presence needs an index on the field `_connection` of table `{table}`.");
            return Err(ReqlError::logic(message).into());
        }

        let presence = Presence::begin(self.session.context()).await?;
        let head = RowsHead { id: self.message.id, kind: "feed", more: true, ..RowsHead::default() };
        self.out.push([head.with_rows(&[presence.to_string().into()])?]);
        Err(presence.until_lost().await.into())
    }
}
