//! Asking servers for their health, before one of them is stopped.

use std::thread;
use std::time::Duration;

use photondb_proto::cluster_capnp::{peer, replica_set};
use photondb_protocol::maintenance::{self, Quorum, ReplicaSet};
use tokio::task::LocalSet;
use tokio::time::timeout;
use uuid::Uuid;

use crate::credentials::Credentials;
use crate::endpoints::Dialer;
use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::tool::{MemberStatus, open_calls, report_of, runtime, text};

/// A server that takes longer to answer does not count as healthy.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(5);

/// What a server reports for maintenance.
#[derive(Clone, Debug)]
pub struct ServerHealth {
    /// Its name.
    pub name: String,
    /// The id of its cluster.
    pub cluster: Option<Uuid>,
    /// Whether it leads the root.
    pub is_leader: bool,
    /// All servers. Only the leader knows their state.
    pub members: Vec<MemberStatus>,
    /// Whether it serves, has caught up in the root, its shards and its groups, and is not about to stop.
    pub is_healthy: bool,
    /// Where all data is. Followers do not report that.
    pub replica_sets: Option<Vec<ReplicaSet>>,
}

/// Asks a server for its health. Must not be called within a runtime.
pub fn health(credentials: &Credentials, address: &str) -> Result<ServerHealth, ClusterError> {
    let asking = async {
        let (peer, _connection) = open_calls(&Dialer::new(credentials)?, address).await?;
        health_of(&peer).await
    };
    let answer = LocalSet::new().block_on(&runtime()?, async { timeout(HEALTH_TIMEOUT, asking).await });
    answer.map_err(|_| ClusterError::unreachable(address, "no answer"))?
}

async fn health_of(peer: &peer::Client) -> Result<ServerHealth, ClusterError> {
    let report = report_of(peer).await?;
    let own = report.members.iter().find(|member| member.number == report.own);
    let has_leader = report.members.iter().any(|member| member.is_leader);
    let mut health = ServerHealth {
        name: own.map(|own| own.member.name.clone()).unwrap_or_default(),
        cluster: report.cluster,
        is_leader: own.is_some_and(|own| own.is_leader),
        is_healthy: has_leader && !report.is_backfilling,
        members: report.members,
        replica_sets: None,
    };

    let response = peer.health_request().send().promise.await?;
    let answer = response.get()?;
    health.is_healthy &= answer.get_is_dependable();
    if answer.has_replica_sets() {
        let sets = answer.get_replica_sets()?.iter().map(read_replica_set);
        health.replica_sets = Some(sets.collect::<Result<_, _>>()?);
    }
    Ok(health)
}

/// Why the cluster cannot do without the server of some files now. Must not be called within a runtime.
pub fn stop_obstacle(files: &MemberFiles) -> Result<Option<String>, ClusterError> {
    let addresses = files.addresses();
    let mut servers: Vec<ServerHealth> = thread::scope(|scope| {
        let calls: Vec<_> = addresses
            .iter()
            .map(|address| scope.spawn(move || health(&files.credentials, address)))
            .collect();
        calls.into_iter().filter_map(|call| call.join().ok()?.ok()).collect()
    });
    servers.retain(|server| server.cluster == files.cluster);

    let leader = servers.iter().find(|server| server.is_leader).ok_or(ClusterError::NoLeader)?;
    let Some(own) = leader.members.iter().find(|member| member.number == files.number) else {
        return Ok(None);
    };
    let is_healthy = |name: &str| servers.iter().any(|server| server.name == name && server.is_healthy);
    if let Some(sets) = &leader.replica_sets {
        return Ok(maintenance::stop_obstacle(sets, &own.member.name, is_healthy));
    }

    // Without a list of the replicas, any other server may be needed.
    let missing =
        leader.members.iter().find(|other| other.number != own.number && !is_healthy(&other.member.name));
    Ok(missing.map(|other| format!("`{}` does not run, or has not caught up", other.member.name)))
}

pub(crate) fn write_replica_set(set: &ReplicaSet, mut out: replica_set::Builder<'_>) -> capnp::Result<()> {
    out.set_name(&set.name);
    out.set_needs_majority(set.quorum == Quorum::Majority);
    out.set_servers(set.servers.as_slice())?;
    out.set_current(set.current.as_slice())
}

fn read_replica_set(set: replica_set::Reader<'_>) -> Result<ReplicaSet, ClusterError> {
    let names = |list: capnp::text_list::Reader<'_>| -> Result<Vec<String>, ClusterError> {
        list.iter().map(|name| text(name?)).collect()
    };
    Ok(ReplicaSet {
        name: text(set.get_name()?)?,
        quorum: if set.get_needs_majority() { Quorum::Majority } else { Quorum::One },
        servers: names(set.get_servers()?)?,
        current: names(set.get_current()?)?,
    })
}
