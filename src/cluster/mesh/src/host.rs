//! The server that a mesh belongs to, which handles whatever peers send apart from Raft's messages.

use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use photondb_protocol::maintenance::ReplicaSet;
use uuid::Uuid;

use crate::mesh::Mesh;
use crate::relay::IncomingRelay;

/// Handles requests from peers. All methods except [`Host::serve_relay`] may block.
pub trait Host: Send + Sync {
    /// Answers a request of a member. `None` if this version does not understand it.
    fn handle_request(&self, request: &[u8]) -> Option<Vec<u8>>;

    /// Answers a message of a member about shards.
    fn handle_shard_message(&self, from: Uuid, message: Bytes) -> Option<Vec<u8>>;

    /// Handles a message about partitions between the members with these numbers. Must not block.
    fn handle_group_message(&self, _from: u64, _to: u64, _message: Bytes) {}

    /// Whether replicas can be placed on a member. Only the leader is asked.
    fn can_take_replicas(&self, server: Uuid) -> bool;

    /// Whether this server lacks documents of its shards, or has yet to apply changes that it has missed.
    fn is_backfilling(&self) -> bool;

    /// Whether this server has applied the changes of the leader, but lacks documents of its shards.
    fn lacks_shards(&self) -> bool {
        false
    }

    /// Whether this server serves, and is not about to stop.
    fn is_dependable(&self) -> bool {
        false
    }

    /// Where all data is, if this server leads.
    fn replica_sets(&self) -> Option<Vec<ReplicaSet>> {
        None
    }

    /// Whether this server was asked to continue as the only member.
    fn is_repair_requested(&self) -> bool {
        false
    }

    /// The names of the tables with documents that neither this server has, nor one that it reaches.
    fn incomplete_tables(&self) -> Result<Vec<String>, String>;

    /// Moves the replicas of a member to the others. It is called on the leader repeatedly, until that is done.
    fn evacuate(&self, server: Uuid) -> Evacuation;

    /// Finishes an upgrade on the leader. Returns whether there was one, or why it cannot be finished; `None` if this
    /// server does not lead yet.
    fn finish_upgrade(&self) -> Option<Result<bool, String>>;

    /// Serves a client that a peer relays, until the client disconnects.
    fn serve_relay(&self, relay: IncomingRelay) -> Pin<Box<dyn Future<Output = ()> + Send + '_>>;
}

/// The progress of [`Host::evacuate`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evacuation {
    /// The server can be removed.
    Done,
    /// Its peers are still copying its documents.
    Running,
    /// Documents would be lost. The text says which, and what to do.
    Refused(String),
}

impl Mesh {
    /// Sets the handler of requests from peers. Without one, they get no answer.
    pub fn set_host(&self, host: Option<Arc<dyn Host>>) {
        *self.host.write() = host;
    }

    pub(crate) fn host(&self) -> Option<Arc<dyn Host>> {
        self.host.read().clone()
    }
}
