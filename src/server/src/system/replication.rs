//! `replication`: the members of a cluster, and how far each is behind the leader. It is empty on a single server.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_catalog::ClusterMember;
use photondb_datum::Datum;
use photondb_reql::ReqlError;

use super::{Sources, SystemTable, number};
use crate::peers::ReplicaProgress;

pub(super) struct ReplicationTable(pub(super) Arc<Sources>);

impl SystemTable for ReplicationTable {
    fn name(&self) -> &'static str {
        "replication"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let servers = self.0.process.peers().map(|peers| peers.replication()).unwrap_or_default();
        Ok(servers.into_iter().map(describe).collect())
    }
}

fn describe(server: ReplicaProgress) -> Datum {
    let state = match server.member {
        ClusterMember { is_leader: true, .. } => "leader",
        ClusterMember { is_connected: false, .. } => "unreachable",
        ClusterMember { is_full: true, .. } => "full",
        ClusterMember { is_ready: false, .. } => "copying",
        _ => "ready",
    };
    Datum::object([
        ("address", Datum::string(server.address)),
        ("behind", server.behind.map_or(Datum::Null, number)),
        ("id", Datum::string(server.member.id.to_string())),
        ("name", Datum::String(server.member.name)),
        ("round_trip_sec", server.round_trip.map_or(Datum::Null, |time| Datum::Number(time.as_secs_f64()))),
        ("shards", server.shards.map_or(Datum::Null, number)),
        ("state", state.into()),
        ("votes", Datum::Bool(server.member.votes)),
    ])
}
