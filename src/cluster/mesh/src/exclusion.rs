//! Whether this server may continue as a member, and finding its peers when they have moved.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use photondb_replica::{Role, Status};
use tokio::net::lookup_host;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::error::ClusterError;
use crate::introduction::Mismatch;
use crate::mesh::Mesh;
use crate::repair::is_after_repair;

/// Interval at which a server makes sure that it still belongs to the cluster.
const MEMBERSHIP_PERIOD: Duration = Duration::from_secs(5);
/// Interval at which a server without a leader looks for its peers.
const SEARCH_PERIOD: Duration = Duration::from_secs(1);
/// How long it waits for each of them.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a server must not continue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exclusion {
    /// The cluster continues without it.
    Removed,
    /// Its directory is from a time when it was the only member.
    Outdated,
    /// Another process runs as the same member, at this address.
    Duplicate(String),
    /// It should join the cluster of the server at this address, but its directory belongs to another one.
    OtherCluster(String),
}

impl Mesh {
    /// Waits until this server learns that it must not continue. Meanwhile, it looks for its peers whenever it has no leader,
    /// also at the addresses in `join`.
    pub async fn until_excluded(self: &Arc<Self>, join: Vec<String>) -> Exclusion {
        // A removed server receives no more messages, so it has to ask.
        let asking = async {
            loop {
                self.ask_for_leader().await;
                sleep(MEMBERSHIP_PERIOD).await;
            }
        };
        let mut exclusions = self.exclusion.subscribe();
        let excluded =
            async { exclusions.wait_for(Option::is_some).await.ok().and_then(|found| found.clone()) };
        tokio::select! {
            Some(exclusion) = excluded => exclusion,
            exclusion = asking => exclusion,
            exclusion = self.search(&join) => exclusion,
        }
    }

    pub(crate) fn exclude(&self, exclusion: Exclusion) {
        self.exclusion.send_modify(|first| *first = first.take().or(Some(exclusion)));
    }

    async fn search(self: &Arc<Self>, join: &[String]) -> Exclusion {
        if let Some(address) = self.find_other_cluster(join).await {
            return Exclusion::OtherCluster(address);
        }
        loop {
            sleep(SEARCH_PERIOD).await;
            if *self.roles().borrow() == Role::Unknown {
                self.greet_all(&[join, &self.peer_addresses()].concat()).await;
            }
        }
    }

    /// Greets the servers in `join`. Returns the address of one in another cluster, if there is none of this cluster.
    async fn find_other_cluster(self: &Arc<Self>, join: &[String]) -> Option<String> {
        if join.is_empty() {
            return None;
        }
        let own = resolve(std::slice::from_ref(&self.address)).await;
        let mut answers = self.greet_all(join).await;
        answers.retain(|(address, _)| !own.contains(address));
        let peers = self.peer_addresses();
        if answers.iter().any(|(_, is_foreign)| !is_foreign) {
            return None;
        }
        // A peer that has lost its directory must not keep the others from starting. A repaired server has forgotten its peers.
        if self.replica().is_some_and(|replica| is_after_repair(replica.status().own)) {
            return None;
        }
        let known = resolve(&peers).await;
        let has_peer = answers.iter().any(|(address, _)| known.contains(address));
        answers.first().filter(|_| !has_peer).map(|(address, _)| address.to_string())
    }

    /// Greets the servers at some addresses. Returns those that answer, each with whether it belongs to another cluster.
    async fn greet_all(self: &Arc<Self>, addresses: &[String]) -> Vec<(SocketAddr, bool)> {
        let greet = |address: SocketAddr| {
            let mesh = Arc::clone(self);
            timeout(SEARCH_TIMEOUT, async move {
                let greeted = match mesh.dialer.anonymous().connect_quic(&address.to_string()).await {
                    Ok(connection) => mesh.introduce(&connection, None).await,
                    Err(ClusterError::Untrusted { .. }) => Err(Mismatch::OtherCluster),
                    Err(_) => Err(Mismatch::Silent),
                };
                (greeted != Err(Mismatch::Silent))
                    .then_some((address, greeted == Err(Mismatch::OtherCluster)))
            })
        };
        let greeting: JoinSet<_> = resolve(addresses).await.into_iter().map(greet).collect();
        greeting.join_all().await.into_iter().flatten().flatten().collect()
    }

    /// The latest known addresses of the other members.
    pub fn peer_addresses(&self) -> Vec<String> {
        let status: Status = self.replica().map(|replica| replica.status()).unwrap_or_default();
        let known = self.address_book.lock().known(&status.members);
        let peers = known.into_iter().filter(|(number, _)| *number != status.own);
        peers.filter_map(|(number, _)| self.latest_address(&status, number)).collect()
    }
}

/// All sockets that some hosts and ports stand for. Names that cannot be resolved soon are left out.
pub(crate) async fn resolve(addresses: &[String]) -> BTreeSet<SocketAddr> {
    let lookups: JoinSet<_> =
        addresses.iter().map(|address| timeout(SEARCH_TIMEOUT, lookup_host(address.clone()))).collect();
    lookups.join_all().await.into_iter().flatten().flatten().flatten().collect()
}
