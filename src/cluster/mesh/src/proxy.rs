//! Servers without data, which only relay their clients. They ask the others which of them leads.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use tokio::task::LocalSet;
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use crate::certificates::{Authority, Identity};
use crate::credentials::Credentials;
use crate::endpoints::Dialer;
use crate::error::ClusterError;
use crate::introduction::Mismatch;
use crate::leader::Leader;
use crate::mesh::Mesh;
use crate::tool::{MemberStatus, open_calls, report_of, runtime};
use crate::versions::TooOld;

/// Distinguishes the tokens of proxies, which stay valid, from those of servers that join.
const TOKEN_PREFIX: &str = "proxy.";
/// Interval at which a proxy asks another server for the leader.
const POLL: Duration = Duration::from_millis(100);
/// How long that server may take to answer, or know no leader, until another one is asked.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the last answer holds. That is enough to find another server after one has failed.
const NEWS_AGE_MAX: Duration = Duration::from_secs(6);

impl Authority {
    /// A token with which proxies can connect as long as the authority is valid. It only allows relaying clients.
    pub fn proxy_token(&self) -> Result<String, ClusterError> {
        Ok(format!("{TOKEN_PREFIX}{}", self.proxy()?.text()))
    }
}

impl Identity {
    /// Reads the token of a proxy.
    pub fn of_proxy_token(token: &str) -> Result<Self, ClusterError> {
        let identity = token.trim().strip_prefix(TOKEN_PREFIX).ok_or(ClusterError::ProxyToken)?;
        Self::parse(identity).map_err(|_| ClusterError::ProxyToken)
    }
}

impl Mesh {
    /// The connections of a proxy, which asks the servers at these addresses for all others. Must be called within a
    /// Tokio runtime.
    pub fn proxy(credentials: &Credentials, addresses: Vec<String>) -> Result<Arc<Self>, ClusterError> {
        let mesh = Arc::new(Self::new(Dialer::new(credentials)?.for_member()));
        // These connections end soon if a server does not answer.
        let dialer = Dialer::new(credentials)?;
        let poller =
            LeaderPoller { mesh: Arc::downgrade(&mesh), dialer, addresses, cluster: None, has_warned: false };
        let runtime = runtime()?;
        // Cap'n Proto objects cannot move between threads.
        let spawned = thread::Builder::new()
            .name("proxy".to_owned())
            .spawn(move || LocalSet::new().block_on(&runtime, poller.run()));
        spawned.map_err(|source| ClusterError::File { path: "a thread".into(), source })?;
        Ok(mesh)
    }

    /// A member that this proxy reaches. It is a follower, unless there is none.
    pub fn contact(&self) -> Option<u64> {
        self.proxy_view.read().contact
    }

    /// Whether a member has recently reported a leader to this proxy.
    pub fn has_seen_leader(&self) -> bool {
        self.proxy_view.read().leader_seen_at.is_some_and(|seen_at| seen_at.elapsed() < NEWS_AGE_MAX)
    }
}

/// Keeps a proxy informed.
struct LeaderPoller {
    mesh: Weak<Mesh>,
    dialer: Dialer,
    /// All known servers. The first one is asked next.
    addresses: Vec<String>,
    /// The first cluster that has answered. A server that has lost its directory may found another one at the same address.
    cluster: Option<Uuid>,
    /// Whether that has happened.
    has_warned: bool,
}

impl LeaderPoller {
    /// Returns when the proxy has ended.
    async fn run(mut self) {
        while self.mesh.strong_count() > 0 {
            let Some(address) = self.addresses.first().cloned() else { return };
            if let Err(error) = self.poll(&address).await {
                tracing::debug!(%error, "a server of the cluster does not answer");
                if let Some(mesh) = self.mesh.upgrade() {
                    mesh.proxy_view.write().contact = None;
                }
            }
            // Unless another one was chosen.
            if self.addresses.first() == Some(&address) {
                self.addresses.rotate_left(1);
            }
            sleep(POLL).await;
        }
    }

    /// Asks a server until another one should be asked.
    async fn poll(&mut self, address: &str) -> Result<(), ClusterError> {
        let (peer, connection) = open_calls(&self.dialer, address).await?;
        let mut known_at = Instant::now();
        loop {
            let answer = timeout(ANSWER_TIMEOUT, report_of(&peer)).await;
            let report = answer.map_err(|_| ClusterError::unreachable(address, "no answer"))??;
            if report.is_foreign_to(self.cluster) {
                if !std::mem::replace(&mut self.has_warned, true) {
                    tracing::warn!(
                        address,
                        "a server belongs to another cluster now. Restart the proxy to use that one"
                    );
                }
                return Err(ClusterError::unreachable(address, Mismatch::OtherCluster));
            }
            self.cluster = self.cluster.or(report.cluster);
            let Some(mesh) = self.mesh.upgrade() else { return Ok(()) };
            if !report.is_compatible {
                // A server that is starting does not know the level of its cluster yet.
                if !report.is_backfilling {
                    mesh.report_too_old(connection.remote_address(), TooOld::Cluster);
                }
                return Err(TooOld::Cluster.into());
            }

            let members = report.members;
            let leader = members.iter().find(|member| member.is_leader);
            let addresses = members.iter().map(|member| (member.number, member.member.address.clone()));
            let asked = members.iter().find(|member| member.member.address == address);
            let follower = members.iter().find(|member| !member.is_leader && member.is_connected);
            let instead = follower.filter(|_| asked.is_some_and(|member| member.is_leader));
            let contact = instead.or(asked).map(|member| member.number);
            let leader_seen_at = leader.map(|_| Instant::now());
            *mesh.proxy_view.write() = ProxyView { addresses: addresses.collect(), contact, leader_seen_at };
            mesh.set_leader(leader.map_or(Leader::Unknown, |leader| Leader::Peer(leader.number)));
            self.note(&members);
            match leader {
                Some(_) => {
                    known_at = Instant::now();
                    // Another server notices sooner that the leader has failed.
                    if let Some(follower) = instead {
                        self.ask_next(&follower.member.address);
                        return Ok(());
                    }
                }
                // This server may be cut off from the others.
                None if known_at.elapsed() > ANSWER_TIMEOUT => return Ok(()),
                None => {}
            }
            drop(mesh);
            sleep(POLL).await;
        }
    }

    /// Replaces the known servers.
    fn note(&mut self, members: &[MemberStatus]) {
        let addresses = || members.iter().map(|member| &member.member.address);
        self.addresses.retain(|known| addresses().any(|address| address == known));
        for address in addresses() {
            if !self.addresses.contains(address) {
                self.addresses.push(address.clone());
            }
        }
    }

    fn ask_next(&mut self, address: &str) {
        self.addresses.sort_by_key(|known| known != address);
    }
}

/// What a server without a replica knows of the cluster.
#[derive(Default)]
pub(crate) struct ProxyView {
    /// The addresses of the members by their numbers.
    pub(crate) addresses: BTreeMap<u64, String>,
    /// The member that has answered last, or a follower if that one leads.
    contact: Option<u64>,
    /// When it has named a leader.
    leader_seen_at: Option<Instant>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_of_proxies_differ_from_those_of_servers() {
        let authority = Authority::create().expect("an authority");
        let token = authority.proxy_token().expect("a token");
        Identity::of_proxy_token(&format!("{token}\n"))
            .expect("a token")
            .keys()
            .client_config()
            .expect("usable");
        assert!(matches!(Identity::parse(&token), Err(ClusterError::Token)));
        let ordinary = authority.issue(Duration::from_secs(60)).expect("a token").text();
        assert!(matches!(Identity::of_proxy_token(&ordinary), Err(ClusterError::ProxyToken)));
    }
}
