//! The other servers of a cluster, as the system tables see them.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use photondb_base::{GroupId, IdentifierFormat, TableId};
use photondb_catalog::{ClusterMember, Principal, ServerId, State, Table};
use photondb_datum::Datum;
use photondb_storage::{Engine, Statistics};
use photondb_system::ShardState;
use uuid::Uuid;

/// How well a server follows the leader.
pub struct ReplicaProgress {
    /// The server.
    pub member: ClusterMember,
    /// The host and the port at which other servers reach it.
    pub address: String,
    /// The number of committed changes that it has not stored. `None` if it has never reported that to this leader.
    pub behind: Option<u64>,
    /// The round-trip time from the leader, if they are connected.
    pub round_trip: Option<Duration>,
    /// The number of shards of which it has all documents, among those of tables with several. `None` if it has never
    /// reported that to this server.
    pub shards: Option<u64>,
}

/// A table whose documents this server is copying, because shards have been placed on it.
pub struct BackfillJob {
    /// The table.
    pub table: TableId,
    /// A server that has the documents.
    pub source: ServerId,
    /// From 0 to 1.
    pub progress: f64,
    /// How long it has been running.
    pub duration: Duration,
}

/// A Raft group of partitioned tables, according to the latest reports.
#[derive(Default)]
pub struct GroupProgress {
    /// The server that accepts its writes.
    pub leader: Option<ServerId>,
    /// The term of that leader.
    pub term: Option<u64>,
    /// Its members, and whether each follows the leader closely.
    pub members: Vec<(ServerId, bool)>,
    /// The number of rows of all its tables.
    pub rows: u64,
    /// Their estimated size.
    pub bytes: u64,
}

/// A replica of this server that neither votes nor serves.
pub struct HaltedReplica {
    /// Its group.
    pub group: GroupId,
    /// A table of that group, as `db.table`.
    pub table: String,
    /// Why.
    pub cause: HaltCause,
}

/// Why a replica is halted.
pub enum HaltCause {
    /// It has forgotten writes, and its group has no leader.
    Restored,
    /// It has committed writes that its leader lacks.
    Diverged,
}

/// A table that this server is moving to other groups.
pub struct MoveJob {
    /// The table.
    pub table: TableId,
    /// The number of rows that the current attempt has copied.
    pub rows_copied: u64,
    /// How long it has been running.
    pub duration: Duration,
    /// Why the last attempt has failed.
    pub error: Option<String>,
}

/// A replica of a group that moves to another server.
pub struct ReplicaMoveJob {
    /// The group.
    pub group: GroupId,
    /// The server that loses it.
    pub from: ServerId,
    /// The server that gets it.
    pub to: ServerId,
    /// How long it has been running.
    pub duration: Duration,
}

/// How many failures the replicas of the root, of a group or of a shard survive.
pub struct Margin {
    /// What they store, for messages.
    pub data: String,
    /// The names of their servers.
    pub servers: Vec<String>,
    /// How many further servers can fail, whichever they are. `None` if too few run already.
    pub spare: Option<usize>,
}

/// Reaches the other servers of a cluster.
pub trait Peers: Send + Sync {
    /// The rows of a system table in which the connected servers describe themselves. Servers that do not answer
    /// soon are left out. May block.
    fn rows(&self, table: &str, format: IdentifierFormat) -> Vec<Datum>;

    /// The rows with which the connected servers answer a question. Servers that do not answer soon are left out. May
    /// block.
    fn reports(&self, name: &str, question: &Datum) -> Vec<Datum>;

    /// The rows of a system table, as the leader of the cluster returns them. `None` if there is no leader that knows
    /// the state of the others. May block.
    fn leader_rows(&self, table: &str, format: IdentifierFormat) -> Option<Vec<Datum>>;

    /// The Raft term of the leader, which every election increases. `None` without a leader.
    fn term(&self) -> Option<u64>;

    /// Whether this server is a follower that checks logins without asking the leader.
    fn has_catalog_lease(&self) -> bool {
        false
    }

    /// The state of all servers, if this one leads or has lost the majority.
    fn replication(&self) -> Vec<ReplicaProgress>;

    /// The state of each shard of a table. Empty if all servers have all of its documents.
    fn shards(&self, state: &State, table: &Table) -> Vec<ShardState>;

    /// The state of a group. Does not block.
    fn group(&self, _id: GroupId) -> GroupProgress {
        GroupProgress::default()
    }

    /// The replicas of this server that are halted. Does not block.
    fn halted_replicas(&self) -> Vec<HaltedReplica> {
        Vec::new()
    }

    /// Adds this server's replicas of other groups to the figures of the root's engine.
    fn storage_statistics(&self, root: Statistics) -> Statistics {
        root
    }

    /// The engines of these replicas.
    fn group_engines(&self) -> Vec<Arc<dyn Engine>> {
        Vec::new()
    }

    /// Number of rows that this server's replicas of a partitioned table have scanned.
    fn rows_scanned(&self, _table: TableId) -> u64 {
        0
    }

    /// The margins of all data, if this server leads. May block.
    fn margins(&self, state: &State) -> Vec<Margin>;

    /// The moves of this server.
    fn moves(&self) -> Vec<MoveJob> {
        Vec::new()
    }

    /// The replicas that move, if this server leads.
    fn replica_moves(&self) -> Vec<ReplicaMoveJob> {
        Vec::new()
    }

    /// Repairs the partitions of a table that have no quorum. Returns whether there are any, or the reason why not. May block.
    fn repair_partitions(&self, _table: &Table, _may_erase: bool, _is_dry_run: bool) -> Result<bool, String> {
        Ok(false)
    }

    /// The backfills of this server.
    fn backfills(&self) -> Vec<BackfillJob>;

    /// Deletes the documents of a table that no connected server has. The error is the reason why not. May block.
    fn erase_lost(&self, table: &Table, author: &Principal) -> Result<(), String>;

    /// Cancels a query, if it runs on another server.
    fn stop_query(&self, id: Uuid);

    /// Removes an entry from the slow queries of all other servers.
    fn forget_slow_query(&self, id: Uuid);

    /// Makes this server the only member of a cluster that has lost its majority. The error is the reason why not. May
    /// block.
    fn repair(&self, may_give_up_shards: bool) -> Result<(), String>;

    /// The address of a server of another cluster that keeps addressing this one as its peer.
    fn foreign_member(&self) -> Option<IpAddr>;

    /// Whether that has happened, and no server has joined since.
    fn is_repaired(&self) -> bool;

    /// Whether a server encrypts its data, as it last reported. Only the leader polls all members. Does not block.
    fn is_encrypted(&self, server: ServerId) -> Option<bool>;

    /// The servers that this one has reached lately.
    fn reached(&self) -> Vec<ServerId>;

    /// Since when this server has been connected to the others.
    fn connected_since(&self) -> SystemTime;
}
