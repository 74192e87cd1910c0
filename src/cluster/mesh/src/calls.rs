//! Answering calls from other servers and from the command line.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use capnp::Error;
use capnp_rpc::RpcSystem;
use capnp_rpc::rpc_twoparty_capnp::Side;
use capnp_rpc::twoparty::VatNetwork;
use photondb_proto::cluster_capnp::{member, peer};
use photondb_replica::{Member, Replica, Role};
use quinn::{RecvStream, SendStream};
use tokio::task::LocalSet;
use tokio::time::{Instant, sleep};

use crate::host::Evacuation;
use crate::mesh::Mesh;
use crate::peer_role::PeerRole;

/// Maximum time until a change of the members takes effect.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time until the server that was asked to lead does so.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Raft drops a change while another one is under way. It is proposed again after this time.
const PROPOSAL_PERIOD: Duration = Duration::from_secs(3);
/// Interval at which the members are compared with the requested change.
const POLL: Duration = Duration::from_millis(10);
/// Interval at which a removal checks whether the replicas of its server have moved.
const EVACUATION_POLL: Duration = Duration::from_millis(200);

/// Serves the calls of a stream on a thread of its own, because Cap'n Proto objects cannot move
/// between threads. There are few such streams.
pub(crate) fn serve(mesh: Arc<Mesh>, caller: PeerRole, output: SendStream, input: RecvStream) {
    tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let Ok(runtime) = runtime else { return };
        LocalSet::new().block_on(&runtime, async {
            let network = VatNetwork::new(input, output, Side::Server, Default::default());
            let calls: peer::Client = capnp_rpc::new_client(Calls { mesh, caller });
            if let Err(error) = RpcSystem::new(Box::new(network), Some(calls.client)).await {
                tracing::debug!(%error, "calls ended");
            }
        });
    });
}

struct Calls {
    mesh: Arc<Mesh>,
    caller: PeerRole,
}

impl Calls {
    /// Refuses proxies. Every call that changes something begins with this.
    fn require_member(&self) -> Result<(), Error> {
        match self.caller {
            PeerRole::Member => Ok(()),
            PeerRole::Proxy => Err(Error::failed(
                "The certificate of a proxy only allows relaying clients. A server joins with a token of `photondb cluster token`, without --proxy.".to_owned(),
            )),
        }
    }

    fn replica(&self) -> Result<Arc<Replica>, Error> {
        self.mesh.replica().ok_or_else(|| Error::overloaded("The server is starting.".to_owned()))
    }
}

/// The address of the leader, which is empty if it is unknown. `None` if this server leads.
fn redirection(replica: &Replica) -> Option<String> {
    let status = replica.status();
    match status.role {
        Role::Leader { .. } => None,
        Role::Follower { leader } => {
            let leader = status.members.by_number.get(&leader);
            Some(leader.map(|(member, _)| member.address.clone()).unwrap_or_default())
        }
        Role::Unknown => Some(String::new()),
    }
}

/// Proposes a change of the members until it has taken effect.
async fn change(propose: impl Fn(), done: impl Fn() -> bool) -> Result<(), Error> {
    let end = Instant::now() + CHANGE_TIMEOUT;
    while !done() {
        if Instant::now() >= end {
            return Err(Error::failed(
                "The other servers have not confirmed the change. More than half of them must be running."
                    .to_owned(),
            ));
        }
        propose();
        becomes(PROPOSAL_PERIOD, &done).await;
    }
    Ok(())
}

/// Waits for a condition. Returns false if it does not hold in time.
async fn becomes(timeout: Duration, done: impl Fn() -> bool) -> bool {
    let end = Instant::now() + timeout;
    while !done() {
        if Instant::now() >= end {
            return false;
        }
        sleep(POLL).await;
    }
    true
}

impl peer::Server for Calls {
    async fn status(
        self: Rc<Self>,
        _: peer::StatusParams,
        mut results: peer::StatusResults,
    ) -> Result<(), Error> {
        let status = self.replica()?.status();
        let leader = match status.role {
            Role::Leader { .. } => status.own,
            Role::Follower { leader } => leader,
            Role::Unknown => 0,
        };
        let mut out = results.get().init_status();
        out.set_leader(leader);
        out.set_own(status.own);
        out.set_last_term(status.last.term);
        out.set_last_index(status.last.index);
        out.set_is_backfilling(self.mesh.host().is_none_or(|host| host.is_backfilling()));
        let count = status.members.by_number.len() as u32;
        let mut list = out.init_members(count);
        for (position, (number, (member, votes))) in (0..).zip(&status.members.by_number) {
            let mut entry = list.reborrow().get(position);
            entry.set_number(*number);
            // The entry that registers a new server also makes the others store that it votes. Until then, it could not
            // help to elect a leader after a power failure.
            let is_registered = || self.mesh.host().is_some_and(|host| host.can_take_replicas(member.id));
            entry.set_votes(*votes && (leader != status.own || *number == status.own || is_registered()));
            let follower = status.followers.iter().find(|follower| follower.number == *number);
            entry.set_is_connected(*number == status.own || follower.is_some_and(|f| f.is_connected));
            let forgotten = u64::from(*number == status.own && status.has_forgotten);
            entry.set_behind(follower.map_or(forgotten, |f| status.committed.saturating_sub(f.matched)));
            write_member(member, entry.init_member());
        }
        Ok(())
    }

    async fn join(
        self: Rc<Self>,
        params: peer::JoinParams,
        mut results: peer::JoinResults,
    ) -> Result<(), Error> {
        self.require_member()?;
        let member = read_member(params.get()?.get_member()?)?;
        let replica = self.replica()?;
        let mut answer = results.get().init_answer();
        if let Some(leader) = redirection(&replica) {
            answer.set_leader(&leader);
            return Ok(());
        }
        let members = replica.status().members;
        let named = members.named(&member.name).and_then(|number| members.by_number.get(&number));
        // The same server repeats its call if it has received no answer.
        if named.is_some_and(|(known, _)| known.id != member.id) {
            let name = &member.name;
            return Err(Error::failed(format!(
                "The cluster already has a server `{name}`. Choose another name with --server-name, or remove the old server with `photondb cluster remove {name}`."
            )));
        }
        let id = member.id;
        let number = || {
            let members = replica.status().members.by_number;
            members.into_iter().find(|(_, (added, _))| added.id == id).map(|(number, _)| number)
        };
        change(|| replica.add(member.clone()), || number().is_some()).await?;
        let number = number().ok_or_else(|| Error::failed("The new server was removed.".to_owned()))?;
        answer.set_number(number);
        // Without an authority, the new server keeps the certificate that was provided to it.
        if let Some(authority) = &self.mesh.authority {
            let identity = authority.member().map_err(|error| Error::failed(error.to_string()))?;
            answer.set_identity(identity.text());
            answer.set_authority_key(authority.key_text());
        }
        Ok(())
    }

    async fn remove(
        self: Rc<Self>,
        params: peer::RemoveParams,
        mut results: peer::RemoveResults,
    ) -> Result<(), Error> {
        self.require_member()?;
        let name = params.get()?.get_name()?.to_string()?;
        let replica = self.replica()?;
        if let Some(leader) = redirection(&replica) {
            return known(&leader).map(|leader| results.get().set_leader(leader));
        }
        let status = replica.status();
        let number = status.members.named(&name);
        let number = number.ok_or_else(|| Error::failed(format!("The cluster has no server `{name}`.")))?;
        if number == status.own {
            let leader = || redirection(&replica).filter(|leader| !leader.is_empty());
            let end = Instant::now() + CHANGE_TIMEOUT;
            while Instant::now() < end {
                // The chosen server may be unable to take over.
                replica.resign();
                if becomes(HANDOVER_TIMEOUT, || leader().is_some()).await {
                    // The next leader removes this server.
                    return known(&leader().unwrap_or_default())
                        .map(|leader| results.get().set_leader(leader));
                }
            }
            return Err(Error::failed(format!(
                "`{name}` leads the cluster, and no other server can take over. At least one must be connected and have all data."
            )));
        }
        let id = status.members.by_number.get(&number).map(|(member, _)| member.id).unwrap_or_default();
        loop {
            if let Some(leader) = redirection(&replica) {
                return known(&leader).map(|leader| results.get().set_leader(leader));
            }
            match self.mesh.host().map(|host| host.evacuate(id)) {
                Some(Evacuation::Done) => break,
                Some(Evacuation::Refused(reason)) => return Err(Error::failed(reason)),
                Some(Evacuation::Running) | None => sleep(EVACUATION_POLL).await,
            }
        }
        change(|| replica.remove(number), || !replica.status().members.by_number.contains_key(&number)).await
    }

    async fn finish_upgrade(
        self: Rc<Self>,
        _: peer::FinishUpgradeParams,
        mut results: peer::FinishUpgradeResults,
    ) -> Result<(), Error> {
        self.require_member()?;
        if let Some(leader) = redirection(self.replica()?.as_ref()) {
            return known(&leader).map(|leader| results.get().set_leader(leader));
        }
        let finished = self.mesh.host().and_then(|host| host.finish_upgrade());
        let finished = finished.ok_or_else(|| Error::overloaded("The leader is starting.".to_owned()))?;
        results.get().set_has_changed(finished.map_err(Error::failed)?);
        Ok(())
    }
}

/// The address of the leader, unless it is empty. The caller repeats the call then.
fn known(leader: &str) -> Result<&str, Error> {
    if leader.is_empty() {
        return Err(Error::overloaded("The cluster has no leader now.".to_owned()));
    }
    Ok(leader)
}

pub(crate) fn write_member(member: &Member, mut out: member::Builder<'_>) {
    out.set_id(member.id.to_string());
    out.set_name(&member.name);
    out.set_address(&member.address);
}

pub(crate) fn read_member(member: member::Reader<'_>) -> Result<Member, Error> {
    let id = member.get_id()?.to_str()?;
    let id = id.parse().map_err(|_| Error::failed(format!("`{id}` is not a server's id.")))?;
    let (name, address) = (member.get_name()?.to_string()?, member.get_address()?.to_string()?);
    match format!("{name}{address}").contains(char::is_control) {
        false => Ok(Member { id, name, address }),
        true => Err(Error::failed("A name or an address contains a control character.".to_owned())),
    }
}
