//! Answering calls from other servers and from the command line.

use std::rc::Rc;
use std::sync::Arc;

use capnp::Error;
use capnp_rpc::RpcSystem;
use capnp_rpc::rpc_twoparty_capnp::Side;
use capnp_rpc::twoparty::VatNetwork;
use photondb_proto::cluster_capnp::{member, peer};
use photondb_replica::{Member, Replica, Role};
use photondb_storage::encryption_keys;
use quinn::{RecvStream, SendStream};
use tokio::task::LocalSet;

use crate::greeting::optional_id;
use crate::health::write_replica_set;
use crate::membership::{Declined, Membership};
use crate::mesh::Mesh;
use crate::peer_role::PeerRole;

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

    fn membership(&self) -> Result<Membership, Error> {
        self.require_member()?;
        Ok(Membership { mesh: Arc::clone(&self.mesh), replica: self.replica()? })
    }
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
        out.set_allows_nonvoting(true);
        out.set_allows_envelopes(true);
        out.set_cluster(optional_id(self.mesh.cluster_id()));
        out.set_last_term(status.last.term);
        out.set_last_index(status.last.index);
        out.set_is_backfilling(self.mesh.host().is_none_or(|host| host.is_backfilling()));
        if let Some(host) = self.mesh.host() {
            out.set_is_repair_requested(host.is_repair_requested());
            out.set_lacks_shards(host.lacks_shards());
        }
        let count = status.members.by_number.len() as u32;
        let mut list = out.init_members(count);
        for (position, (number, (member, votes))) in (0..).zip(&status.members.by_number) {
            let mut entry = list.reborrow().get(position);
            entry.set_number(*number);
            // The entry that registers a new server also makes the others store that it votes. Until then, it could not
            // help to elect a leader after a power failure.
            let is_registered = || self.mesh.host().is_some_and(|host| host.can_take_replicas(member.id));
            let is_listed = leader != status.own || *number == status.own || is_registered();
            entry.set_votes(*votes && is_listed);
            entry.set_is_nonvoting(status.members.nonvoting.contains(number) && is_listed);
            let follower = status.followers.iter().find(|follower| follower.number == *number);
            entry.set_is_connected(*number == status.own || follower.is_some_and(|f| f.is_connected));
            let forgotten = u64::from(*number == status.own && status.has_forgotten);
            entry.set_behind(follower.map_or(forgotten, |f| status.committed.saturating_sub(f.matched)));
            let address = self.mesh.latest_address(&status, *number).unwrap_or_default();
            write_member(&Member { address, ..member.clone() }, entry.init_member());
        }
        Ok(())
    }

    async fn join(
        self: Rc<Self>,
        params: peer::JoinParams,
        mut results: peer::JoinResults,
    ) -> Result<(), Error> {
        let member = read_member(params.get()?.get_member()?)?;
        let membership = self.membership()?;
        let checked = self.mesh.check_level(params.get()?.get_level());
        checked.map_err(|reason| Error::failed(reason.to_string()))?;

        let is_encrypted = encryption_keys(membership.replica.engine().snapshot().as_ref()).is_some();
        if is_encrypted && params.get()?.get_is_plain() {
            let text = "The cluster is encrypted, and this server would store its data plain. Start it with --encryption-key-file.";
            return Err(Error::failed(text.to_owned()));
        }

        let added = membership.add(&member, params.get()?.get_is_listening()).await;
        let mut answer = results.get().init_answer();
        match added {
            Ok(number) => answer.set_number(number),
            Err(Declined::Redirected(leader)) => {
                answer.set_leader(&leader);
                return Ok(());
            }
            Err(Declined::Failed(error)) => return Err(error),
        }
        // Without an authority, the new server keeps the certificate that was provided to it.
        if let Some(authority) = self.mesh.credentials().authority() {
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
        let name = params.get()?.get_name()?.to_string()?;
        if let Err(declined) = self.membership()?.remove(&name).await {
            results.get().set_leader(redirection(declined)?);
        }
        Ok(())
    }

    async fn incomplete_tables(
        self: Rc<Self>,
        _: peer::IncompleteTablesParams,
        mut results: peer::IncompleteTablesResults,
    ) -> Result<(), Error> {
        self.require_member()?;
        let host = self.mesh.host().ok_or_else(|| Error::overloaded("The server is starting.".to_owned()))?;
        let names = host.incomplete_tables().map_err(Error::failed)?;
        results.get().set_names(names.as_slice())
    }

    async fn health(
        self: Rc<Self>,
        _: peer::HealthParams,
        mut results: peer::HealthResults,
    ) -> Result<(), Error> {
        self.require_member()?;
        let host = self.mesh.host().ok_or_else(|| Error::overloaded("The server is starting.".to_owned()))?;
        results.get().set_is_dependable(host.is_dependable());

        if let Some(sets) = host.replica_sets() {
            let mut list = results.get().init_replica_sets(sets.len() as u32);
            for (position, set) in (0..).zip(&sets) {
                write_replica_set(set, list.reborrow().get(position))?;
            }
        }
        Ok(())
    }

    async fn finish_upgrade(
        self: Rc<Self>,
        _: peer::FinishUpgradeParams,
        mut results: peer::FinishUpgradeResults,
    ) -> Result<(), Error> {
        if let Err(declined) = self.membership()?.as_leader() {
            return redirection(declined).map(|leader| results.get().set_leader(leader));
        }
        let finished = self.mesh.host().and_then(|host| host.finish_upgrade());
        let finished = finished.ok_or_else(|| Error::overloaded("The leader is starting.".to_owned()))?;
        results.get().set_has_changed(finished.map_err(Error::failed)?);
        Ok(())
    }
}

/// The address of the leader, if it is known and the call should go there. Without a leader, the caller retries.
fn redirection(declined: Declined) -> Result<String, Error> {
    match declined {
        Declined::Redirected(leader) if leader.is_empty() => {
            Err(Error::overloaded("the cluster has no leader now".to_owned()))
        }
        Declined::Redirected(leader) => Ok(leader),
        Declined::Failed(error) => Err(error),
    }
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
