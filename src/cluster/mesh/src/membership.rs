//! How the leader adds and removes members. It refuses changes that would lose documents or the majority.

use std::sync::Arc;
use std::time::Duration;

use capnp::Error;
use photondb_replica::{Member, Replica, Role, Status};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::exclusion::resolve;
use crate::host::Evacuation;
use crate::mesh::Mesh;
use crate::newcomer::{self, Occupant, generated_name};

/// Maximum time until a change of the members takes effect.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time until the server that was asked to lead does so.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Raft drops a change while another one is in flight. It is proposed again after this time.
const PROPOSAL_PERIOD: Duration = Duration::from_secs(3);
/// Interval at which the members are compared with the requested change.
const POLL: Duration = Duration::from_millis(10);
/// Interval at which a removal checks whether the replicas of its server have moved.
const EVACUATION_POLL: Duration = Duration::from_millis(200);

/// Why a change was not made.
pub(crate) enum Declined {
    /// This server does not lead. The address of the leader is empty if it is unknown.
    Redirected(String),
    Failed(Error),
}

fn refused(reason: String) -> Declined {
    Declined::Failed(Error::failed(reason))
}

/// Changes of the members, as one server sees them.
pub(crate) struct Membership {
    pub(crate) mesh: Arc<Mesh>,
    pub(crate) replica: Arc<Replica>,
}

impl Membership {
    /// The state of the cluster, if this server leads.
    pub(crate) fn as_leader(&self) -> Result<Status, Declined> {
        let status = self.replica.status();
        match status.role {
            Role::Leader { .. } => Ok(status),
            Role::Follower { leader } => {
                Err(Declined::Redirected(self.mesh.latest_address(&status, leader).unwrap_or_default()))
            }
            Role::Unknown => Err(Declined::Redirected(String::new())),
        }
    }

    /// Adds a server, and returns its number. It replaces its former self, if it has lost its directory.
    pub(crate) async fn add(&self, member: &Member, is_listening: bool) -> Result<u64, Declined> {
        let status = self.as_leader()?;
        let number = || {
            let members = self.replica.status().members.by_number;
            members.into_iter().find(|(_, (added, _))| added.id == member.id).map(|(number, _)| number)
        };
        // The same server repeats its call if it has received no answer.
        if let Some(number) = number() {
            return Ok(number);
        }
        let Member { name, address, .. } = member;
        let former = self.member_at(&status, address).await;
        if status.members.named(name).is_some_and(|named| former.is_none_or(|(number, _)| number != named)) {
            return Err(refused(format!(
                "The cluster already has a server `{name}`. Choose another name with --server-name, or remove the old server with `photondb cluster remove {name}`."
            )));
        }
        if is_listening {
            self.check_reachable(address).await?;
        }
        if let Some((number, Member { name: old, .. })) = former {
            if !is_listening || (name != old && *name != generated_name(member.id)) {
                return Err(refused(format!(
                    "{address} is the address of the server `{old}`. Choose another address, or remove the old server with `photondb cluster remove {old}`."
                )));
            }
            self.remove_number(number).await.map_err(|declined| match declined {
                Declined::Failed(error) => refused(format!(
                    "This server has a new directory, and cannot replace `{old}`, whose address it has. {}",
                    error.extra
                )),
                redirected => redirected,
            })?;
            tracing::warn!(
                server = old,
                "a server has returned with a new directory, and replaces its former self"
            );
        }
        change(|| self.replica.add(member.clone()), || number().is_some()).await?;
        number().ok_or_else(|| refused("The new server was removed.".to_owned()))
    }

    /// The member that has an address, also in another spelling.
    async fn member_at<'a>(&self, status: &'a Status, address: &str) -> Option<(u64, &'a Member)> {
        let sockets = resolve(&[address.to_owned()]).await;
        for (number, (member, _)) in &status.members.by_number {
            let Some(known) = self.mesh.latest_address(status, *number) else { continue };
            if known == address || !resolve(&[known]).await.is_disjoint(&sockets) {
                return Some((*number, member));
            }
        }
        None
    }

    /// A member that the others cannot reach would never vote.
    async fn check_reachable(&self, address: &str) -> Result<(), Declined> {
        let asking = self.mesh.runtime.spawn(newcomer::ask(self.mesh.dialer.anonymous(), address.to_owned()));
        match asking.await.unwrap_or(Occupant::Unreachable) {
            Occupant::Newcomer(_) => Ok(()),
            Occupant::Member => Err(refused(format!(
                "At {address}, the leader reaches a server that already belongs to a cluster. Give this one its own address with --canonical-address or --bind."
            ))),
            // Its name may be too new for the leader's DNS.
            Occupant::Unreachable => Err(Declined::Failed(Error::overloaded(format!(
                "the leader cannot reach this server at {address} (UDP). Check --canonical-address, --bind and the firewall"
            )))),
        }
    }

    /// Removes the server with a name.
    pub(crate) async fn remove(&self, name: &str) -> Result<(), Declined> {
        let number = self.as_leader()?.members.named(name);
        self.remove_number(number.ok_or_else(|| refused(format!("The cluster has no server `{name}`.")))?)
            .await
    }

    async fn remove_number(&self, number: u64) -> Result<(), Declined> {
        let status = self.as_leader()?;
        let Some((member, _)) = status.members.by_number.get(&number) else { return Ok(()) };
        self.check_quorum(number).await?;
        if number == status.own {
            return Err(self.hand_over(&member.name).await);
        }
        loop {
            self.as_leader()?;
            match self.mesh.host().map(|host| host.evacuate(member.id)) {
                Some(Evacuation::Done) => break,
                Some(Evacuation::Refused(reason)) => return Err(refused(reason)),
                Some(Evacuation::Running) | None => sleep(EVACUATION_POLL).await,
            }
        }
        // Otherwise, each of two removals could count on the server of the other.
        let _alone = self.mesh.removing.lock().await;
        self.check_quorum(number).await?;
        let is_gone = || !self.replica.status().members.by_number.contains_key(&number);
        change(|| self.replica.remove(number), is_gone).await
    }

    /// Refuses to remove a server unless a majority of the remaining ones answers now.
    async fn check_quorum(&self, leaving: u64) -> Result<(), Declined> {
        let status = self.as_leader()?;
        let staying =
            || status.members.by_number.iter().filter(|(number, (_, votes))| *votes && **number != leaving);
        let mut pings = JoinSet::new();
        for (number, (member, _)) in staying().filter(|(number, _)| **number != status.own) {
            let (ping, name) = (Arc::clone(&self.mesh).ping(*number), member.name.clone());
            pings.spawn_on(async move { (!ping.await).then_some(name) }, &self.mesh.runtime);
        }
        let mut lost: Vec<String> = pings.join_all().await.into_iter().flatten().collect();
        lost.sort();
        let name = status.members.by_number.get(&leaving).map_or("", |(member, _)| &member.name);
        quorum_refusal(name, staying().count(), &lost).map(refused).map_or(Ok(()), Err)
    }

    /// Lets another server lead, which then removes this one.
    async fn hand_over(&self, name: &str) -> Declined {
        let successor = || match self.as_leader() {
            Err(Declined::Redirected(leader)) if !leader.is_empty() => Some(leader),
            _ => None,
        };
        let end = Instant::now() + CHANGE_TIMEOUT;
        while Instant::now() < end {
            // The chosen server may be unable to take over.
            self.replica.resign();
            if becomes(HANDOVER_TIMEOUT, || successor().is_some()).await {
                return Declined::Redirected(successor().unwrap_or_default());
            }
        }
        refused(format!(
            "`{name}` leads the cluster, and no other server can take over. At least one must be connected and have all data."
        ))
    }
}

/// Why a server cannot be removed, given the number of voters that would remain and those of them that are down.
fn quorum_refusal(name: &str, remaining: usize, lost: &[String]) -> Option<String> {
    let running = remaining - lost.len();
    let Some(first) = lost.first() else {
        return (remaining == 0).then(|| format!("`{name}` is the only server with all data that votes."));
    };
    (running <= remaining / 2).then(|| {
        format!(
            "Without `{name}`, the cluster would lose its majority and stop: `{}` cannot be reached, so only {running} of the remaining {remaining} servers would run. First start `{first}`, or remove it with `photondb cluster remove {first} --dead`.",
            lost.join("` and `")
        )
    })
}

/// Proposes a change of the members until it has taken effect.
async fn change(propose: impl Fn(), done: impl Fn() -> bool) -> Result<(), Declined> {
    let end = Instant::now() + CHANGE_TIMEOUT;
    while !done() {
        if Instant::now() >= end {
            let reason =
                "The other servers have not confirmed the change. More than half of them must be running.";
            return Err(refused(reason.to_owned()));
        }
        propose();
        becomes(PROPOSAL_PERIOD, &done).await;
    }
    Ok(())
}

/// Waits for a condition. Returns false if it does not hold in time.
pub(crate) async fn becomes(timeout: Duration, done: impl Fn() -> bool) -> bool {
    let end = Instant::now() + timeout;
    while !done() {
        if Instant::now() >= end {
            return false;
        }
        sleep(POLL).await;
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_of_the_remaining_servers_must_run() {
        let lost = ["bob", "eve"].map(str::to_owned);
        for (remaining, down, is_refused) in [
            (0, 0, true),
            (1, 0, false),
            (2, 0, false),
            (2, 1, true),
            (3, 1, false),
            (4, 1, false),
            (4, 2, true),
        ] {
            assert_eq!(
                quorum_refusal("ann", remaining, &lost[..down]).is_some(),
                is_refused,
                "{down} of {remaining}"
            );
        }
        let text = quorum_refusal("ann", 4, &lost).unwrap_or_default();
        assert!(text.contains("`bob` and `eve` cannot be reached, so only 2 of the remaining 4"), "{text}");
    }
}
