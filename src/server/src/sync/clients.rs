//! The list of the replicas that are connected to this server.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::Text;
use photondb_sync::{ServerMessage, TableName};
use uuid::Uuid;

#[derive(Default)]
pub(crate) struct SyncClients(Mutex<HashMap<Uuid, SyncClient>>);

/// A connected replica. Its shapes are left out, because they contain values.
#[derive(Clone)]
pub(crate) struct SyncClient {
    pub(crate) id: Uuid,
    pub(crate) uid: Option<Text>,
    pub(crate) address: Option<IpAddr>,
    pub(crate) since: SystemTime,
    pub(crate) tables: BTreeSet<TableName>,
    pub(crate) is_live: bool,
    pub(crate) refused_shapes: u64,
    pub(crate) rows_sent: u64,
    pub(crate) mutations: u64,
    pub(crate) rejected: u64,
}

/// Keeps a replica in the list.
pub(super) struct ListedClient {
    clients: Arc<SyncClients>,
    id: Uuid,
}

impl SyncClients {
    pub(crate) fn list(&self) -> Vec<SyncClient> {
        self.0.lock().values().cloned().collect()
    }

    pub(super) fn add(self: &Arc<Self>, principal: &Principal) -> ListedClient {
        let id = Uuid::new_v4();
        let client = SyncClient {
            id,
            uid: principal.uid(),
            address: principal.client().map(|client| client.ip().to_canonical()),
            since: SystemTime::now(),
            tables: BTreeSet::new(),
            is_live: false,
            refused_shapes: 0,
            rows_sent: 0,
            mutations: 0,
            rejected: 0,
        };
        self.0.lock().insert(id, client);
        ListedClient { clients: Arc::clone(self), id }
    }
}

impl ListedClient {
    pub(super) fn begin_load(&self, tables: BTreeSet<TableName>) {
        if let Some(client) = self.clients.0.lock().get_mut(&self.id) {
            client.tables = tables;
            client.is_live = false;
            client.refused_shapes = 0;
        }
    }

    /// Counts a message that is sent.
    pub(super) fn note(&self, message: &ServerMessage) {
        let mut clients = self.clients.0.lock();
        let Some(client) = clients.get_mut(&self.id) else { return };
        match message {
            ServerMessage::Checkpoint => client.is_live = true,
            ServerMessage::Refused(..) | ServerMessage::Suspended(..) => client.refused_shapes += 1,
            ServerMessage::Rows(rows) => client.rows_sent += (rows.rows.len() + rows.removed.len()) as u64,
            ServerMessage::Answers(answers) => {
                client.mutations += answers.len() as u64;
                client.rejected += answers.iter().filter(|answer| answer.is_err()).count() as u64;
            }
            _ => {}
        }
    }
}

impl Drop for ListedClient {
    fn drop(&mut self) {
        self.clients.0.lock().remove(&self.id);
    }
}
