//! A server of a cluster.
//!
//! All servers apply the same changes. One of them leads: it runs the database and serves the clients. The
//! others relay their clients to it, and one of them takes over when it fails.

mod client_ports;
mod disk;
mod feeds;
mod joining;
mod leading;
mod member_gateway;
mod metadata;
mod minority;
mod others;
mod placement;
mod proxy;
mod question;
mod rpc_port;
mod shard_network;
mod upgrade;

use std::any::Any;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Clock, SystemClock};
use photondb_cluster::{
    Authority, ClusterCertificate, ClusterError, Credentials, MemberFiles, Mesh, MeshOptions, Stream, Target,
    begin_repair, copy_data, use_copy,
};
use photondb_exec::MemoryPool;
use photondb_replica::{Replica, ReplicaError, ReplicaOptions, Role, upgrade_log};
use photondb_server::{BoxFuture, ListenerFacts, ServerError, relay_for};
use photondb_sharding::{ShardedEngine, ShardingThreads};
use photondb_storage::stub::STUB_RANGES;
use photondb_storage::{
    DiskEngine, Engine, KeyRange, OpenOptions, RealDisk, ReservePolicy, StorageError, TreeId,
    create_directory,
};
use thiserror::Error;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::interval;

use crate::cache_size::memory_bytes;
use crate::database::{CommonParts, Database, DatabaseOptions, Place, open_engine};
use crate::error::OpenError;
use crate::server::{RpcOptions, ServerOptions};
use client_ports::ClientPorts;
use disk::{CopyPlan, OpenStorage, accept_copy, copy_again, copy_plan, finished, full, write_checkpoint};
use feeds::{Feeds, FollowedEngine};
use joining::{found_cluster, join};
use leading::{Leading, hand_over, lead, local_options, step_down};
use minority::{Minority, gather_for_repair};
use others::{Others, reachable_at, settings};
use placement::Placement;
pub use proxy::{ClusterProxy, ProxyOptions};
pub(crate) use rpc_port::RpcPort;
use shard_network::open_sharding;
use upgrade::check_level;

/// The tree with the databases, tables and users.
const METADATA: TreeId = TreeId(0);
/// Memory for the replication log, in addition to the cache of the database.
const LOG_CACHE_BYTES: u64 = 16 * 1024 * 1024;
/// The replication log, which is in memory, gets at most this part of it, but at least this many bytes.
const LOG_MEMORY_PARTS: usize = 8;
const LOG_BYTES_MIN: usize = 64 * 1024 * 1024;
/// Interval at which the list of servers is updated.
const UPKEEP_PERIOD: Duration = Duration::from_secs(1);
/// How long a new server tries to reach others, unless the options determine it.
const REACH_TIMEOUT: Duration = Duration::from_secs(20);

const REMOVED: &str = "this server was removed from the cluster. To let it join again, start it with --join and a new data directory";

/// Options of a server in a cluster.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClusterOptions {
    /// The UDP port for the other servers.
    pub port: u16,
    /// The host name or address at which the other servers reach this one.
    pub host: String,
    /// Host and port of servers of the cluster to join. If there are none, a server with a new directory
    /// founds a cluster. Servers that already belong to a cluster ignore them.
    pub join: Vec<String>,
    /// The token of a member, with which this server may join.
    pub token: Option<String>,
    /// A text that all servers of the cluster know. It replaces tokens.
    pub secret: Option<String>,
    /// Certificate files, instead of the cluster's own authority. They replace tokens and the secret.
    pub certificate: Option<ClusterCertificate>,
    /// How long to try to reach the servers to join.
    pub join_timeout: Duration,
    /// Whether this server, while it leads, keeps the shards of each table at similar sizes, and their replicas evenly on
    /// all servers with the same tags.
    pub auto_rebalance: bool,
}

impl ClusterOptions {
    /// Options for a port and a host, to found a cluster.
    pub fn new(port: u16, host: impl Into<String>) -> Self {
        let (join, host, join_timeout) = (Vec::new(), host.into(), REACH_TIMEOUT);
        Self {
            port,
            host,
            join,
            token: None,
            secret: None,
            certificate: None,
            join_timeout,
            auto_rebalance: false,
        }
    }

    /// The certificate with which a new server can reach others without a token, if the options provide one.
    pub fn shared_credentials(&self) -> Result<Option<Credentials>, MemberError> {
        shared_credentials(self.certificate.as_ref(), self.secret.as_deref())
    }
}

/// The credentials that follow from certificate files or the secret of a cluster, after checking them.
fn shared_credentials(
    certificate: Option<&ClusterCertificate>,
    secret: Option<&str>,
) -> Result<Option<Credentials>, MemberError> {
    let credentials = match (certificate, secret) {
        (Some(files), _) => Credentials::Provided(files.clone()),
        (None, Some(secret)) => Authority::of_secret(secret)?.into_credentials()?,
        (None, None) => return Ok(None),
    };
    credentials.check()?;
    Ok(Some(credentials))
}

/// Why a server of a cluster cannot run.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum MemberError {
    /// The data cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The server cannot listen.
    #[error(transparent)]
    Server(#[from] ServerError),
    /// Other servers cannot be reached, or the files of the member are unusable.
    #[error("{0}")]
    Cluster(String),
    /// There is no cluster to join now: no other server can be reached, or they have no leader.
    #[error("{0}")]
    Alone(String),
}

impl From<ClusterError> for MemberError {
    fn from(error: ClusterError) -> Self {
        Self::Cluster(error.to_string())
    }
}

impl From<ReplicaError> for MemberError {
    fn from(error: ReplicaError) -> Self {
        Self::Cluster(error.to_string())
    }
}

impl From<StorageError> for MemberError {
    fn from(error: StorageError) -> Self {
        Self::Open(error.into())
    }
}

/// Why a server has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// It was asked to stop.
    Stopped,
    /// It was disconnected for so long that it has to copy all data again. The next start does that.
    Behind,
    /// An administrator has requested a repair. The next start carries it out.
    Repair,
}

/// An opened member of a cluster.
pub struct ClusterMember {
    files: MemberFiles,
    directory: PathBuf,
    port: u16,
    engine: Arc<dyn Engine>,
    log: Arc<dyn Engine>,
    database: DatabaseOptions,
    rpc: Option<RpcOptions>,
    is_new: bool,
    auto_rebalance: bool,
    /// When the process has started, in milliseconds since 1970.
    started_ms: u64,
}

/// The open ports for clients.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct OpenPorts {
    /// The port for drivers.
    pub driver: u16,
    /// The port for HTTP, if it is enabled.
    pub http: Option<u16>,
    /// The UDP port for Cap'n Proto clients, if there is one.
    pub rpc: Option<u16>,
}

impl ClusterMember {
    /// Whether this start has founded a cluster without earlier data.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Whether a data directory belongs to a cluster.
    pub fn exists(directory: &Path) -> bool {
        MemberFiles::exist(directory)
    }

    /// Opens a member. Founds or joins a cluster if the directory belongs to none, and copies the data if
    /// it is missing. Must not be called within a runtime.
    pub fn open(database: &DatabaseOptions, options: &ClusterOptions) -> Result<Self, MemberError> {
        let Place::Directory(directory) = &database.place else {
            return Err(MemberError::Cluster("a server of a cluster needs a data directory".to_owned()));
        };
        make_folder(directory)?;
        let had_files = directory.join("data").exists() || MemberFiles::folder(directory).exists();
        let mut files = match MemberFiles::read(directory)? {
            Some(files) => files,
            None if options.join.is_empty() => found_cluster(directory, database, options)?,
            None => join(directory, database, options)?,
        };
        if let Some(provided) = shared_credentials(options.certificate.as_ref(), None)?
            && provided != files.credentials
        {
            files.credentials = provided;
            files.write(directory)?;
        }
        let check_removed = || match MemberFiles::is_removed(directory) {
            true => Err(MemberError::Cluster(REMOVED.to_owned())),
            false => Ok(()),
        };
        if MemberFiles::requested_repair(directory)?.is_none() {
            check_removed()?;
        }
        if MemberFiles::needs_copy(directory) {
            copy_data(directory, &files)?;
            MemberFiles::set_needs_copy(directory, false)?;
        }
        use_copy(directory, |copy| accept_copy(copy, directory))?;
        let (engine, log) = (open_engine(database, ReservePolicy::Report)?, open_log(directory)?);
        check_level(engine.as_ref())?;
        let has_stubs = engine.snapshot().count(STUB_RANGES, &KeyRange::all())? > 0;
        if has_stubs && files.must_gather(directory)? {
            tracing::info!(
                "before the repair, this server looks for other survivors and copies their shards"
            );
        } else if let Some(repair) = begin_repair(directory, &files)? {
            repair.run(&engine, log.as_ref())?;
            files.finish_repair(directory, repair)?;
            tracing::warn!("the cluster was repaired: this server is its only member");
        }
        check_removed()?;
        // Keep the port that the other servers know.
        let port = files.address.rsplit(':').next().and_then(|port| port.parse().ok());
        let (directory, port) = (directory.clone(), port.unwrap_or(options.port));
        let is_new = !had_files && files.others.is_empty();
        let started_ms = (SystemClock::default().now_seconds() * 1000.0) as u64;
        let (database, rpc, auto_rebalance) = (database.clone(), None, options.auto_rebalance);
        Ok(Self { files, directory, port, engine, log, database, rpc, is_new, auto_rebalance, started_ms })
    }

    /// Also serves Cap'n Proto clients.
    #[must_use]
    pub fn with_rpc(self, rpc: Option<RpcOptions>) -> Self {
        Self { rpc, ..self }
    }

    /// Serves clients until `stop` ends. `configure` is called for each database that this server opens: one
    /// for changefeeds, and another one whenever it begins to lead. `ready` receives the ports. `reload` reloads the clients'
    /// certificates. When this returns, the directory can be opened again.
    pub async fn serve(
        self,
        options: &ServerOptions,
        configure: impl Fn(&Database) + Send + Sync,
        ready: impl FnOnce(OpenPorts) + Send,
        reload: &Notify,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<Ended, MemberError> {
        let mut ready = Some(ready);
        let mut ready = |ports| ready.take().into_iter().for_each(|ready| ready(ports));
        self.serve_boxed(options, &configure, &mut ready, reload, std::pin::pin!(stop)).await
    }

    /// Makes a future that is compiled in this crate.
    fn serve_boxed<'a>(
        self,
        options: &'a ServerOptions,
        configure: &'a (dyn Fn(&Database) + Send + Sync),
        ready: &'a mut (dyn FnMut(OpenPorts) + Send),
        reload: &'a Notify,
        stop: Pin<&'a mut (dyn Future<Output = ()> + Send)>,
    ) -> BoxFuture<'a, Result<Ended, MemberError>> {
        Box::pin(async move {
            let mut storage = OpenStorage::new(&self.engine, &self.log);
            let ended = self.run(&mut storage, options, configure, ready, reload, stop).await;
            storage.close().await;
            ended
        })
    }

    async fn run(
        self,
        storage: &mut OpenStorage,
        options: &ServerOptions,
        configure: &(dyn Fn(&Database) + Send + Sync),
        ready: &mut (dyn FnMut(OpenPorts) + Send),
        reload: &Notify,
        mut stop: Pin<&mut (dyn Future<Output = ()> + Send)>,
    ) -> Result<Ended, MemberError> {
        let connect = |port, client, ticket| {
            let pipe = photondb_server::connect(port, client, ticket)?;
            Some(Box::new(pipe) as Box<dyn Stream>)
        };
        let announce =
            |address: SocketAddr, client| Box::new(relay_for(address, client)) as Box<dyn Any + Send>;
        let mesh = Mesh::open(MeshOptions {
            addresses: options.addresses.clone(),
            port: self.port,
            credentials: self.files.credentials,
            connect: Arc::new(connect),
            announce: Arc::new(announce),
        })?;
        let ports = ClientPorts::open(&mesh, options).await?;
        let open_rpc = |rpc: RpcOptions| RpcPort::open(&mesh, &options.addresses, &rpc);
        let mut rpc = self.rpc.map(open_rpc).transpose()?;
        let sharding = open_sharding(self.engine, &mesh)?;
        let engine = Arc::new(FollowedEngine::new(Arc::new(ShardedEngine(Arc::clone(&sharding)))));
        let replica = Arc::new(Replica::start(ReplicaOptions {
            number: self.files.number,
            engine: Arc::clone(&engine) as _,
            log: self.log,
            links: Arc::clone(&mesh) as _,
            log_bytes_max: log_bytes_max(),
        })?);
        mesh.attach(&replica);
        storage.attach(&replica);
        let own = settings(&replica, &self.database, self.started_ms)?;
        let memory = Arc::new(MemoryPool::new(self.database.query_memory.limits()));
        let common = CommonParts { server: own.clone(), memory };
        let rpc_port = rpc.as_ref().map(|rpc| rpc.endpoint.port());
        ready(OpenPorts { driver: ports.driver_port, http: ports.http_port, rpc: rpc_port });

        let facts = ListenerFacts {
            driver_port: ports.driver_port,
            http_port: ports.http_port,
            addresses: options.addresses.iter().map(|ip| SocketAddr::new(*ip, ports.driver_port)).collect(),
            cluster_port: Some(self.port),
            cluster_addresses: reachable_at(&self.files.address, &options.addresses, self.port),
        };
        let minority = Minority::new(self.directory.clone(), &mesh, &replica, &sharding);
        let (clients, placement) =
            (Arc::clone(&ports.clients), Placement::new(&sharding, self.auto_rebalance));
        let (others, _watching) = Others::watch(own, &mesh, &replica, clients, minority, placement);
        mesh.set_shard_host(Some(Arc::clone(&others) as _));
        let _moving = ShardingThreads::start(&sharding).map_err(ReplicaError::Thread)?;
        let finishing = Arc::clone(&others);
        mesh.set_finisher(Some(Arc::new(move || finishing.finish_upgrade())));
        let described = Arc::clone(&others);
        mesh.set_description(Some(Arc::new(move || described.describe())));
        let mut roles = mesh.roles();
        let mut upkeep = interval(UPKEEP_PERIOD);
        let mut leading: Option<Leading> = None;
        let mut feeds: Option<Feeds> = None;
        let mut noted = self.files.others;
        // Ends when a copy of the data is complete.
        let mut copying: Option<JoinHandle<bool>> = None;
        let mut is_behind = false;
        let mut removed = std::pin::pin!(mesh.until_removed());
        let mut ended = loop {
            let role = *roles.borrow_and_update();
            let term = leading.as_ref().map(|leading| leading.term);
            match role {
                Role::Leader { term: now } if term == Some(now) => {}
                Role::Leader { term } => {
                    mesh.set_target(Target::NoLeader);
                    others.lead(None);
                    step_down(leading.take());
                    match lead(&replica, term, &self.database, options, &common).await {
                        Ok((new, local)) => {
                            configure(&new.database);
                            *new.database.sources.listeners.write() = facts.clone();
                            *new.database.sources.peers.write() = Some(Arc::clone(&others) as _);
                            others.lead(Some(&new.database));
                            leading = Some(new);
                            mesh.set_target(Target::Here(local));
                        }
                        Err(error) => {
                            tracing::error!(%error, "this server cannot lead, and lets another one do it");
                            replica.resign();
                        }
                    }
                }
                Role::Follower { leader } => {
                    mesh.set_target(Target::Member(leader));
                    others.lead(None);
                    step_down(leading.take());
                }
                Role::Unknown => {
                    mesh.set_target(Target::NoLeader);
                    others.lead(None);
                    step_down(leading.take());
                }
            }
            if feeds.is_none() {
                match Feeds::start(&engine, &replica, &mesh, &self.database, options, &common, configure)
                    .await
                {
                    Ok(None) => {}
                    Ok(Some((mut started, server))) => {
                        mesh.set_answerer(Some(started.answerer(&others, &facts)));
                        mesh.set_feeds(Some(server));
                        rpc.take().into_iter().for_each(|rpc| started.serve_rpc(rpc));
                        feeds = Some(started);
                    }
                    Err(error) => tracing::error!(%error, "this server cannot run changefeeds"),
                }
            }
            if let (Some(leading), Some(feeds)) = (&leading, &feeds) {
                feeds.help(&leading.server);
            }
            // An upgrade may have been finished while this server was down.
            check_level(engine.as_ref())?;
            replica.set_full(full(&self.directory));
            // A query may be repairing this server, which changes the same files.
            if let Some(mut is_copying) = others.minority.try_hold() {
                note_others(&self.directory, &replica, &mut noted);
                if matches!(MemberFiles::requested_repair(&self.directory), Ok(Some(_))) {
                    break Ended::Repair;
                }
                // After a repair, this server has the newest data.
                if std::mem::take(&mut is_behind) && !others.minority.is_repaired() {
                    match copy_plan(&self.directory, &sharding) {
                        CopyPlan::Beside => copying = Some(copy_again(self.directory.clone())),
                        CopyPlan::Instead => {
                            MemberFiles::set_needs_copy(&self.directory, true)?;
                            break Ended::Behind;
                        }
                        // The leader repeats its request.
                        CopyPlan::Wait => {}
                    }
                }
                *is_copying = copying.is_some();
            }
            tokio::select! {
                _ = upkeep.tick() => {}
                () = reload.notified() => {
                    ports.reload_certificate();
                    feeds.iter().for_each(Feeds::reload_certificate);
                    // A server that begins to lead reads them in any case.
                    if let Some(leading) = &leading {
                        leading.server.reload_certificates();
                    }
                }
                () = &mut stop => break Ended::Stopped,
                () = mesh.until_failed() => {
                    let text = "the data or the replication log can no longer be written, see the log. The other servers continue without this one until it starts again";
                    return Err(MemberError::Cluster(text.to_owned()));
                }
                () = &mut removed => {
                    MemberFiles::set_removed(&self.directory)?;
                    return Err(MemberError::Cluster(REMOVED.to_owned()));
                }
                () = mesh.until_behind(), if copying.is_none() => is_behind = true,
                is_complete = finished(&mut copying) => {
                    copying = None;
                    if is_complete {
                        break Ended::Behind;
                    }
                }
                _ = roles.changed() => {}
            }
        };
        if ended == Ended::Repair {
            tokio::select! {
                gathered = gather_for_repair(self.directory.clone(), sharding) => gathered?,
                // The next start continues.
                () = &mut stop => ended = Ended::Stopped,
            }
        }
        // New clients and queries wait for the next leader.
        mesh.set_target(Target::NoLeader);
        others.lead(None);
        if let Some(leading) = leading {
            hand_over(&replica, &mesh, leading, &mut roles).await;
        }
        drop(ports);
        mesh.set_feeds(None);
        mesh.set_answerer(None);
        mesh.set_shard_host(None);
        mesh.set_finisher(None);
        mesh.set_description(None);
        drop(feeds);
        mesh.close().await;
        if ended == Ended::Stopped {
            write_checkpoint(engine).await;
        }
        Ok(ended)
    }
}

/// Stores the addresses from which data can be copied, if they differ from those that were `noted` last.
fn note_others(directory: &Path, replica: &Replica, noted: &mut Vec<String>) {
    let status = replica.status();
    let others = status.members.by_number.iter().filter(|(number, _)| **number != status.own);
    let now: Vec<String> = others.map(|(_, (member, _))| member.address.clone()).collect();
    if now != *noted {
        if let Err(error) = MemberFiles::note_others(directory, &now) {
            tracing::warn!(%error, "the addresses of other servers cannot be stored");
        }
        *noted = now;
    }
}

fn make_folder(folder: &Path) -> Result<(), MemberError> {
    create_directory(folder)
        .map_err(|error| MemberError::Cluster(format!("cannot create {}: {error}", folder.display())))
}

/// The memory for the replication log, while another server copies the data.
fn log_bytes_max() -> usize {
    let memory = memory_bytes().map_or(usize::MAX, |bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    (memory / LOG_MEMORY_PARTS).max(LOG_BYTES_MIN)
}

fn open_log(directory: &Path) -> Result<Arc<dyn Engine>, MemberError> {
    let folder = MemberFiles::folder(directory).join("log");
    make_folder(&folder)?;
    let options = OpenOptions {
        cache_bytes_max: LOG_CACHE_BYTES,
        reserve: ReservePolicy::Report,
        ..OpenOptions::new(Arc::new(RealDisk::open(&folder)?))
    };
    let log = DiskEngine::open(options)?;
    upgrade_log(&log)?;
    Ok(Arc::new(log))
}
