//! The leader's list of where all data is, from which maintenance decides whether a server may stop.

use std::collections::BTreeSet;

use photondb_catalog::{ServerId, State};
use photondb_protocol::maintenance::{Quorum, ReplicaSet};
use photondb_server::Margin;

use crate::peer_monitor::PeerMonitor;

/// The replicas of the root, of all groups and of all shards. Blocks.
pub(crate) fn replica_sets(peers: &PeerMonitor, state: &State) -> Vec<ReplicaSet> {
    let members = state.members();
    let name_of = |server: &ServerId| match members.iter().find(|member| member.id == *server) {
        Some(member) => member.name.to_string(),
        // A removed server can still count as a voter of a group.
        None => server.to_string(),
    };
    let set = |name: String, quorum, servers: &[ServerId], current: &[ServerId]| ReplicaSet {
        name,
        quorum,
        servers: servers.iter().map(name_of).collect(),
        current: current.iter().map(name_of).collect(),
    };

    let voters: Vec<ServerId> =
        members.iter().filter(|member| member.votes).map(|member| member.id).collect();
    let ready: Vec<ServerId> =
        members.iter().filter(|member| member.is_ready).map(|member| member.id).collect();
    let mut sets = vec![set("the quorum of the cluster".to_owned(), Quorum::Majority, &voters, &ready)];

    for group in peers.partitions.readiness.survey() {
        sets.push(set(
            format!("a partition of `{}`", group.table),
            Quorum::Majority,
            &group.voters,
            &group.current,
        ));
    }

    // With a single range, a table is on all servers.
    for map in peers.placement.sharding.maps().into_iter().filter(|map| map.shards.len() > 1) {
        let Some(table) = state.table_by_id(map.table) else { continue };
        for (shard, stored) in state.placement(table).iter().zip(peers.placement.shards(state, table)) {
            let name = format!("a shard of `{}.{}`", state.database_name(table), table.name);
            let complete: Vec<ServerId> =
                ready.iter().copied().filter(|server| !stored.incomplete.contains(server)).collect();
            sets.push(set(name, Quorum::One, &shard.replicas, &complete));
        }
    }

    // Thousands of tables have only a few different sets.
    let mut seen = BTreeSet::new();
    sets.retain(|set| seen.insert((set.quorum, set.servers.clone(), set.current.clone())));
    sets
}

/// See [`Peers::margins`](photondb_server::Peers::margins).
pub(crate) fn margins(peers: &PeerMonitor, state: &State) -> Vec<Margin> {
    // The report of a group can be older than the loss of one of its servers.
    let is_running =
        |name: &str| state.members().iter().any(|member| member.is_connected && member.name.as_str() == name);
    let margin =
        |set: ReplicaSet| Margin { spare: set.spare(is_running), data: set.name, servers: set.servers };
    replica_sets(peers, state).into_iter().map(margin).collect()
}
