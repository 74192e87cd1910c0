//! Calls to the servers of a cluster, from the command line and from servers that are joining.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use capnp_rpc::RpcSystem;
use capnp_rpc::rpc_twoparty_capnp::Side;
use capnp_rpc::twoparty::VatNetwork;
use photondb_catalog::LEVEL;
use photondb_proto::cluster_capnp::{join_answer, peer};
use photondb_replica::Member;
use photondb_seal::KeyRing;
use quinn::Connection;
use tokio::runtime::Runtime;
use tokio::task::LocalSet;
use uuid::Uuid;

use crate::calls::{read_member, write_member};
use crate::certificates::{Authority, Identity};
use crate::copy::{IncomingCopy, receive};
use crate::credentials::Credentials;
use crate::endpoints::Dialer;
use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::introduction::Mismatch;
use crate::mesh::kind;
use crate::versions::TooOld;

/// Maximum time to wait until a server can be reached and the cluster has a leader.
pub(crate) const LEADER_TIMEOUT: Duration = Duration::from_secs(20);
/// A call that takes longer has reached a leader that was working on it, such as a removal that moves shards. Waiting for the
/// next leader then begins anew.
const WORKING_TIME_MIN: Duration = Duration::from_secs(10);
/// Pause between two attempts.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(300);

/// A server of a cluster and its state.
#[derive(Clone, Debug)]
pub struct MemberStatus {
    /// The number of the server.
    pub number: u64,
    /// The server.
    pub member: Member,
    /// Whether it leads.
    pub is_leader: bool,
    /// Whether it has all data and votes.
    pub votes: bool,
    /// Whether it has all data, and wants no vote.
    pub is_nonvoting: bool,
    /// Whether the leader reaches it.
    pub is_connected: bool,
    /// The number of changes that it has not stored yet.
    pub behind: u64,
}

pub(crate) fn runtime() -> Result<Runtime, ClusterError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|source| ClusterError::File { path: "the network".into(), source })
}

/// Calls a server.
fn call<T>(
    credentials: &Credentials,
    address: &str,
    calls: impl AsyncFnOnce(peer::Client) -> Result<T, ClusterError>,
) -> Result<T, ClusterError> {
    LocalSet::new().block_on(&runtime()?, async {
        let (peer, _connection) = open_calls(&Dialer::new(credentials)?, address).await?;
        calls(peer).await
    })
}

/// Connects to a server for calls. The connection must be kept as long as the first result is used.
pub(crate) async fn open_calls(
    dialer: &Dialer,
    address: &str,
) -> Result<(peer::Client, Connection), ClusterError> {
    let ((output, input), connection) = dialer.stream(address, kind::CALLS).await?;
    let network = VatNetwork::new(input, output, Side::Client, Default::default());
    let mut system = RpcSystem::new(Box::new(network), None);
    let peer = system.bootstrap(Side::Server);
    tokio::task::spawn_local(async move { drop(system.await) });
    Ok((peer, connection))
}

/// Calls the leader. If the called server does not lead, `attempt` returns the address of the leader as
/// the inner error. That is empty if the leader is unknown.
pub(crate) fn call_leader<T>(
    credentials: &Credentials,
    addresses: &[String],
    patience: Duration,
    attempt: impl AsyncFn(peer::Client) -> Result<Result<T, String>, ClusterError>,
) -> Result<T, ClusterError> {
    let mut end = Instant::now() + patience;
    let mut problem = ClusterError::NoLeader;
    // What the servers that can be reached know about the leader is more useful than who cannot be reached.
    let mut answer = None;
    loop {
        for address in addresses {
            let mut next = address.clone();
            while !next.is_empty() {
                let begun = Instant::now();
                let outcome = call(credentials, &next, &attempt);
                if begun.elapsed() > WORKING_TIME_MIN {
                    end = Instant::now() + patience;
                }
                match outcome {
                    Ok(Ok(done)) => return Ok(done),
                    Ok(Err(leader)) => {
                        answer = Some(ClusterError::NoLeader);
                        next = leader;
                    }
                    Err(error @ ClusterError::TooOld(_)) => return Err(error),
                    // The server understands the call and refuses it.
                    Err(ClusterError::Call(error)) if error.kind == capnp::ErrorKind::Failed => {
                        return Err(error.into());
                    }
                    Err(ClusterError::Call(error)) if error.kind == capnp::ErrorKind::Overloaded => {
                        answer = Some(error.into());
                        break;
                    }
                    Err(ClusterError::Unreachable { address: leader, reason }) if leader != *address => {
                        answer = Some(ClusterError::LeaderUnreachable { address: leader, reason });
                        break;
                    }
                    // It belongs to no cluster yet, or is stopping.
                    Err(ClusterError::Call(error)) if error.kind == capnp::ErrorKind::Disconnected => {
                        problem = ClusterError::unreachable(&next, "it has closed the connection");
                        break;
                    }
                    Err(error) => {
                        problem = error;
                        break;
                    }
                }
            }
        }
        if Instant::now() >= end {
            return Err(answer.unwrap_or(problem));
        }
        std::thread::sleep(RETRY_PAUSE);
    }
}

/// Adds a server to a cluster. `patience` limits the time until one of the addresses can be reached and there is a
/// leader. If the server is listening as a [`Newcomer`](crate::Newcomer), the leader checks its address. Must not be called
/// within a runtime.
pub fn add(
    credentials: &Credentials,
    addresses: &[String],
    member: &Member,
    is_listening: bool,
    patience: Duration,
    keys: Option<&KeyRing>,
) -> Result<MemberFiles, ClusterError> {
    call_leader(credentials, addresses, patience, async |peer: peer::Client| {
        match report_of(&peer).await? {
            report if report.is_compatible => {}
            // A server that is starting does not know the level of its cluster yet.
            report if report.is_backfilling => return Ok(Err(String::new())),
            _ => return Err(TooOld::Cluster.into()),
        }

        let mut request = peer.join_request();
        request.get().set_level(LEVEL);
        write_member(member, request.get().init_member());
        request.get().set_is_listening(is_listening);
        request.get().set_is_plain(keys.is_none());
        let response = request.send().promise.await?;
        let answer = response.get()?.get_answer()?;
        match answer.which().map_err(capnp::Error::from)? {
            join_answer::Leader(leader) => Ok(Err(text(leader?)?)),
            join_answer::Number(number) => {
                let credentials = match credentials {
                    Credentials::Provided(_) => credentials.clone(),
                    Credentials::Token(_) | Credentials::Member(..) => {
                        let identity = Identity::parse(&text(answer.get_identity()?)?)?;
                        let authority = Authority::load(&identity, &text(answer.get_authority_key()?)?)?;
                        Credentials::Member(identity, authority)
                    }
                };
                // The data can only be copied from the leader, which `addresses` need not contain.
                let Report { members, cluster, .. } = report_of(&peer).await?;
                let others = members.into_iter().filter(|other| other.number != number);
                let others = others.map(|other| other.member.address).collect();
                let address = member.address.clone();
                Ok(Ok(MemberFiles { number, credentials, address, others, cluster, keys: keys.cloned() }))
            }
        }
    })
}

pub(crate) fn text(text: capnp::text::Reader<'_>) -> Result<String, ClusterError> {
    Ok(text.to_string().map_err(capnp::Error::from)?)
}

/// Removes a server from its cluster. Must not be called within a runtime.
pub fn remove(files: &MemberFiles, name: &str) -> Result<(), ClusterError> {
    call_leader(&files.credentials, &files.addresses(), LEADER_TIMEOUT, async |peer: peer::Client| {
        if report_of(&peer).await?.is_foreign_to(files.cluster) {
            return Ok(Err(String::new()));
        }
        let mut request = peer.remove_request();
        request.get().set_name(name);
        let response = request.send().promise.await?;
        let leader = text(response.get()?.get_leader()?)?;
        Ok(if leader.is_empty() { Ok(()) } else { Err(leader) })
    })
}

/// The servers of a cluster, as a server sees them. Must not be called within a runtime.
pub fn status(credentials: &Credentials, address: &str) -> Result<Vec<MemberStatus>, ClusterError> {
    Ok(report(credentials, address)?.members)
}

/// The servers of a member's cluster as the leader sees them, because only it knows their state. Without a leader, as the first
/// one sees them that answers. Must not be called within a runtime.
pub fn members(files: &MemberFiles) -> Result<Vec<MemberStatus>, ClusterError> {
    let ask_others =
        |error| files.others.iter().find_map(|other| member_report(files, other).ok()).ok_or(error);
    let members = member_report(files, &files.address).or_else(ask_others)?.members;
    let leader = members.iter().find(|member| member.is_leader);
    let of_leader = leader.and_then(|leader| member_report(files, &leader.member.address).ok());
    Ok(of_leader.map_or(members, |report| report.members))
}

/// The tables with documents that neither the running server of some files has, nor one that it reaches. Must not be called
/// within a runtime.
pub fn incomplete_tables(files: &MemberFiles) -> Result<Vec<String>, ClusterError> {
    call(&files.credentials, &files.address, async |peer: peer::Client| {
        let response = peer.incomplete_tables_request().send().promise.await?;
        response.get()?.get_names()?.iter().map(|name| text(name?)).collect()
    })
}

/// What a server reports about itself and its cluster.
#[derive(Default)]
pub(crate) struct Report {
    /// The number of the server.
    pub(crate) own: u64,
    /// The term and the index of the last entry of its log. In this order, newer logs compare as greater.
    pub(crate) last: (u64, u64),
    /// Whether it lacks documents of its shards.
    pub(crate) is_backfilling: bool,
    /// Whether that is all that it lacks.
    pub(crate) lacks_shards: bool,
    pub(crate) is_repair_requested: bool,
    /// Whether it is known to have this version, or 0.1.5 in a cluster of that level.
    pub(crate) is_compatible: bool,
    pub(crate) members: Vec<MemberStatus>,
    /// The id of its cluster.
    pub(crate) cluster: Option<Uuid>,
}

impl Report {
    pub(crate) fn has_member(&self, number: u64) -> bool {
        self.members.iter().any(|member| member.number == number)
    }

    /// Whether the server certainly belongs to another cluster than the one with an id.
    pub(crate) fn is_foreign_to(&self, cluster: Option<Uuid>) -> bool {
        self.cluster.zip(cluster).is_some_and(|(reported, expected)| reported != expected)
    }
}

/// Asks a server of a member's cluster for its report. Must not be called within a runtime.
pub(crate) fn member_report(files: &MemberFiles, address: &str) -> Result<Report, ClusterError> {
    match report(&files.credentials, address)? {
        report if report.is_foreign_to(files.cluster) => {
            Err(ClusterError::unreachable(address, Mismatch::OtherCluster))
        }
        report => Ok(report),
    }
}

/// Asks a server for its report. Must not be called within a runtime.
pub(crate) fn report(credentials: &Credentials, address: &str) -> Result<Report, ClusterError> {
    call(credentials, address, async |peer: peer::Client| report_of(&peer).await)
}

pub(crate) async fn report_of(peer: &peer::Client) -> Result<Report, ClusterError> {
    let response = peer.status_request().send().promise.await?;
    let status = response.get()?.get_status()?;
    let leader = status.get_leader();
    let member = |member: photondb_proto::cluster_capnp::member_status::Reader<'_>| {
        Ok(MemberStatus {
            number: member.get_number(),
            member: read_member(member.get_member()?)?,
            is_leader: member.get_number() == leader,
            votes: member.get_votes(),
            is_nonvoting: member.get_is_nonvoting(),
            is_connected: member.get_is_connected(),
            behind: member.get_behind(),
        })
    };
    let members = status.get_members()?.iter().map(member).collect::<Result<_, ClusterError>>()?;
    let last = (status.get_last_term(), status.get_last_index());
    let cluster = text(status.get_cluster()?)?.parse().ok();
    Ok(Report {
        cluster,
        own: status.get_own(),
        last,
        is_backfilling: status.get_is_backfilling(),
        is_compatible: status.get_allows_envelopes(),
        lacks_shards: status.get_lacks_shards(),
        is_repair_requested: status.get_is_repair_requested(),
        members,
    })
}

/// Copies the data of the cluster into the directory of a member, and replaces the data there. The files
/// of the member must exist. Must not be called within a runtime.
pub fn copy_data(directory: &Path, files: &MemberFiles) -> Result<(), ClusterError> {
    let runtime = runtime()?;
    let mut end = Instant::now() + LEADER_TIMEOUT;
    loop {
        let mut problem = ClusterError::NoLeader;
        for address in &files.others {
            if let Err(error) = member_report(files, address) {
                problem = error;
                continue;
            }
            let begun = runtime.block_on(async {
                let dialer = Dialer::new(&files.credentials)?;
                let ((mut output, mut input), connection) = dialer.stream(address, kind::COPY).await?;
                let number = files.number.to_be_bytes();
                let sent = output.write_all(&number).await;
                sent.map_err(|error| ClusterError::unreachable(address, error))?;
                // Servers that do not lead close the stream.
                let first = crate::frames::read(&mut input).await.ok_or(ClusterError::NoLeader)?;
                Ok::<_, ClusterError>((first, input, connection))
            });
            match begun {
                Ok((first, input, _connection)) => {
                    remove_data(directory)?;
                    let keys = files.keys.as_ref();
                    let copy = IncomingCopy { runtime: &runtime, first: Some(first), input, keys };
                    match receive(directory, copy) {
                        Ok(()) => return Ok(()),
                        Err(error) => problem = error,
                    }
                    // Another server may lead now, and send everything again.
                    end = Instant::now() + LEADER_TIMEOUT;
                }
                Err(error) => problem = error,
            }
        }
        if Instant::now() >= end {
            return Err(problem);
        }
        std::thread::sleep(RETRY_PAUSE);
    }
}

/// Deletes the data and the files of a server that has left its cluster, so that it can join again.
pub fn forget(directory: &Path) -> Result<(), ClusterError> {
    MemberFiles::set_left(directory)?;
    remove_data(directory)?;
    MemberFiles::remove(directory)
}

/// Removes the files of the storage engine.
pub(crate) fn remove_data(directory: &Path) -> Result<(), ClusterError> {
    for path in data_files(directory)? {
        fs::remove_file(&path).map_err(|source| ClusterError::File { path: path.clone(), source })?;
    }
    Ok(())
}

/// Moves the files of the storage engine out of the way, because no other server may have their documents.
pub fn set_data_aside(directory: &Path) -> Result<(), ClusterError> {
    photondb_storage::set_aside(&data_files(directory)?, directory, "data")
        .map_err(|source| ClusterError::File { path: directory.to_owned(), source })
}

fn data_files(directory: &Path) -> Result<Vec<PathBuf>, ClusterError> {
    let failed = |source| ClusterError::File { path: directory.to_owned(), source };
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(failed)?,
    };

    let mut paths = Vec::new();
    for entry in entries {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name();
        if name == "data" || name.to_string_lossy().starts_with("log-") {
            paths.push(entry.path());
        }
    }
    Ok(paths)
}
