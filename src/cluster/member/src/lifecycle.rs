//! A member while it serves: it follows the role that Raft gives it, until something ends it.

use std::net::IpAddr;
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use photondb_catalog::AutomaticSharding;
use photondb_catalog::Server as ServerSettings;
use photondb_driver::DriverHost;
use photondb_mesh::{Leader, Mesh, MeshOptions, StopNotice};
use photondb_replica::FollowedEngine;
use photondb_replica::{LogStore, Priority, Replica, ReplicaError, ReplicaOptions, ReplicatedEngine, Role};
use photondb_server::database::{DatabaseOptions, DatabaseOwner, OpenError};
use photondb_server::{
    BoundListener, ClusterAccess, Context, ListenerFacts, ProcessState, Server, audit_records,
};
use photondb_sharding::{ShardedEngine, Sharding, ShardingThreads};
use photondb_storage::Engine;
use tokio::sync::Notify;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{interval, sleep, timeout};

use crate::METADATA;
use crate::backend::MemberBackend;
use crate::disk::{DataCopy, OpenStorage, full, write_checkpoint};
use crate::error::{Ended, MemberError};
use crate::former_member::excluded;
use crate::leading::{Leading, hand_over, has_long_writes, open_term, prepare_handover, step_down};
use crate::lease_grantor::LeaseGrantor;
use crate::member::{Member, log_bytes_max};
use crate::minority::{Minority, gather_for_repair};
use crate::options::ElectionOptions;
use crate::partitions::Partitions;
use crate::peer_host::PeerHost;
use crate::peer_monitor::PeerMonitor;
use crate::placement::Placement;
use crate::read_replica::ReadReplica;
use crate::readiness::ReadinessMonitor;
use crate::registration::{reachable_at, settings};
use crate::secret_rotation::{SecretRotation, SecretSource};
use crate::shard_network::open_sharding;
use crate::stored_facts::StoredFacts;
use crate::upgrade::check_level;

/// Interval at which the disk and the files of the member are checked.
const UPKEEP_PERIOD: Duration = Duration::from_secs(1);
/// How long a server that stops waits for the requests of its clients, before and after it has stopped its replica.
const REQUESTS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a leader that stops waits for the continuous backup of the partitions.
const LAST_CUT_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause before audit events are offered to the leader again.
const AUDIT_RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Pause after the preferred leader has failed to take over, because each attempt interrupts writes.
const HANDOVER_RETRY_PAUSE: Duration = Duration::from_secs(300);

const FAILED: &str = "the data or the replication log can no longer be written, see the log. The other servers continue without this one until it starts again";

/// What a member needs in order to serve clients.
pub struct Serving<'a> {
    /// The addresses of all ports.
    pub addresses: &'a [IpAddr],
    /// The ports for clients.
    pub listeners: Vec<BoundListener>,
    /// Those of them that the system tables show.
    pub facts: ListenerFacts,
    /// Called for each database before it is used.
    pub configure: &'a (dyn Fn(&DatabaseOwner) + Send + Sync),
    /// Called once, when all ports are open.
    pub ready: &'a mut (dyn FnMut() + Send),
    /// Notified when the certificates should be reloaded.
    pub reload: &'a Notify,
    /// Ends when the server should stop.
    pub stop: Pin<&'a mut (dyn Future<Output = ()> + Send)>,
}

/// A member whose replica runs.
pub(crate) struct RunningMember<'a> {
    directory: PathBuf,
    options: DatabaseOptions,
    settings: ServerSettings,
    process: Arc<ProcessState>,
    mesh: Arc<Mesh>,
    replica: Arc<Replica>,
    engine: Arc<FollowedEngine>,
    sharding: Arc<Sharding>,
    backend: Arc<MemberBackend>,
    host: Arc<PeerHost>,
    serving: Serving<'a>,
    /// Created when the first database has been configured.
    context: Option<Arc<Context>>,
    /// Started when the read replica is open.
    server: Option<Server>,
    copy: DataCopy,
    stored_facts: StoredFacts,
    /// Where to look for peers, besides their known addresses.
    join: Vec<String>,
    secret: Option<SecretSource>,
    elections: ElectionOptions,
    /// When the preferred leader has last failed to take over.
    failed_handover: Option<Instant>,
    tasks: JoinSet<()>,
    _sharding_threads: ShardingThreads,
}

impl<'a> RunningMember<'a> {
    /// Connects to the peers and starts the replica.
    pub(crate) fn start(
        member: Member,
        storage: &mut OpenStorage,
        serving: Serving<'a>,
    ) -> Result<Self, MemberError> {
        let Member {
            files,
            directory,
            port,
            join,
            secret,
            engine,
            log,
            options,
            founds_automatic,
            elections,
            started_ms,
            ..
        } = member;
        let addresses = serving.addresses.to_vec();
        let stored_facts = StoredFacts::new(&directory, &files);
        let address = files.address.clone();
        let mesh = Mesh::open(MeshOptions { addresses, port, address, credentials: files.credentials })?;
        let sharding = open_sharding(engine, &mesh)?;
        let engine = Arc::new(FollowedEngine::new(Arc::new(ShardedEngine(Arc::clone(&sharding)))));
        let replica = Arc::new(Replica::start(ReplicaOptions {
            number: files.number,
            engine: Arc::clone(&engine) as _,
            log: LogStore::new(log),
            links: Arc::clone(&mesh) as _,
            log_bytes_max: log_bytes_max(),
            priority: elections.priority,
            timeout_factor: elections.timeout_factor,
        })?);
        mesh.attach(&replica);
        storage.attach(&replica);
        let settings = settings(&replica, &options, started_ms)?;
        let sharding_threads = ShardingThreads::start(&sharding).map_err(ReplicaError::Thread)?;

        let process = ProcessState::new(&options);
        *process.listeners.write() = ListenerFacts {
            cluster_port: Some(port),
            cluster_addresses: reachable_at(&files.address, serving.addresses, port),
            ..serving.facts.clone()
        };

        let placement = Placement::new(&sharding);
        let partitions = Partitions::start(
            settings.id,
            &directory,
            &mesh,
            &replica,
            founds_automatic,
            elections.timeout_factor,
        );
        storage.groups = Some(Arc::clone(&partitions.groups));
        let minority = Minority::new(directory.clone(), &replica, &sharding, &partitions.groups);
        let peers = PeerMonitor::new(settings.clone(), &mesh, &replica, minority, placement, partitions);
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&peers).run());
        process.set_peers(Some(Arc::clone(&peers) as _));
        let backend = MemberBackend::new(Arc::clone(&mesh), peers);
        backend.peers.partitions.backend.get_or_init(|| Arc::downgrade(&backend));
        let stop_notice = StopNotice::of(&directory);
        stop_notice.withdraw()?;
        let host =
            Arc::new(PeerHost { backend: Arc::clone(&backend), context: OnceLock::new(), stop_notice });
        mesh.set_host(Some(Arc::clone(&host) as _));
        (serving.ready)();
        Ok(Self {
            copy: DataCopy::new(directory.clone(), options.encryption_keys.clone()),
            directory,
            options,
            settings,
            process,
            mesh,
            replica,
            engine,
            sharding,
            backend,
            host,
            serving,
            context: None,
            server: None,
            stored_facts,
            join,
            secret,
            elections,
            failed_handover: None,
            tasks,
            _sharding_threads: sharding_threads,
        })
    }

    /// Serves until the server has to end, and then lets its peers take over.
    pub(crate) async fn run(mut self) -> Result<Ended, MemberError> {
        let mut ended = self.serve().await?;
        if ended == Ended::Repair {
            let groups = Arc::clone(&self.backend.peers.partitions.groups);
            tokio::select! {
                gathered = gather_for_repair(self.directory.clone(), Arc::clone(&self.sharding), groups) => gathered?,
                // The next start continues.
                () = &mut self.serving.stop => ended = Ended::Stopped,
            }
        }
        self.shut_down().await;
        if ended == Ended::Stopped {
            write_checkpoint(Arc::clone(&self.engine) as _).await;
        }
        Ok(ended)
    }

    async fn serve(&mut self) -> Result<Ended, MemberError> {
        let mesh = Arc::clone(&self.mesh);
        let mut roles = mesh.roles();
        let mut exclusion = pin!(mesh.until_excluded(self.join.clone()));
        let mut upkeep = interval(UPKEEP_PERIOD);
        loop {
            let role = *roles.borrow_and_update();
            self.assume(role).await;
            if self.server.is_none()
                && let Err(error) = self.start_server().await
            {
                tracing::error!(%error, "this server cannot open its data, and serves no clients");
            }
            if let Some(ended) = self.keep_up()? {
                return Ok(ended);
            }
            self.report_priority();
            self.give_way().await;
            tokio::select! {
                _ = upkeep.tick() => {}
                _ = roles.changed() => {}
                () = self.serving.reload.notified() => self.server.iter().for_each(Server::reload_certificates),
                () = &mut self.serving.stop => return Ok(Ended::Stopped),
                () = mesh.until_failed() => return Err(self.failure()),
                exclusion = &mut exclusion => return Err(excluded(&self.directory, exclusion)),
                is_complete = self.copy.next_event(&mesh, &self.backend.standing) => if is_complete {
                    return Ok(Ended::Behind);
                },
            }
        }
    }

    /// Why the replica has stopped.
    fn failure(&self) -> MemberError {
        match self.replica.status().has_diverged {
            true => ReplicaError::Diverged.into(),
            false => MemberError::Cluster(FAILED.to_owned()),
        }
    }

    /// Opens or closes the writable database, if the role has changed.
    async fn assume(&mut self, role: Role) {
        let leader = match role {
            Role::Leader { term } if self.backend.leading().is_some_and(|leading| leading.term == term) => {
                return;
            }
            Role::Follower { leader } => Leader::Peer(leader),
            Role::Leader { .. } | Role::Unknown => Leader::Unknown,
        };
        self.backend.follow(leader).into_iter().for_each(step_down);
        if let Role::Leader { term } = role
            && let Err(error) = self.lead(term).await
        {
            tracing::error!(%error, "this server cannot lead, and lets another one do it");
            self.replica.resign();
        }
    }

    async fn lead(&mut self, term: u64) -> Result<(), MemberError> {
        let leases = LeaseGrantor::new(&self.mesh, &self.replica)?;
        let engine =
            ReplicatedEngine::new(Arc::clone(&self.replica), term).with_admission(Arc::clone(&leases) as _);
        let router = self.backend.peers.partitions.router(Some(term));
        let engine = engine.with_external_trees(Arc::clone(&router) as _);
        let founds_automatic = self.backend.peers.partitions.founds_automatic;
        let (database, tables) = self
            .open(move |replica, options, process, own| {
                let (database, tables) = open_term(&replica, engine, options, process, own, |tables| {
                    tables.with_partitions(router)
                })?;
                // Data that a cluster is founded with has got the setting then. A new directory had no catalog for it.
                if founds_automatic && database.catalog.is_new() {
                    let applied = database.catalog.edit().set_sharding(Some(AutomaticSharding::default()))?;
                    database.engine.wait_durable(applied.position)?;
                }
                Ok((database, tables))
            })
            .await?;
        self.backend.peers.partitions.lead(&database, tables);
        let state = database.catalog.state();
        let drivers = DriverHost::new(self.configure(&database), database.components());
        self.backend.begin_term(Leading::new(term, database, drivers), leases);
        tracing::info!(term, "this server leads the cluster");
        if let Some(tag) = &self.elections.leader_tag
            && !state.servers().any(|server| has_tag(server, tag))
        {
            tracing::warn!(
                tag,
                "no server has the tag of --leader-tag yet; --server-tag or `server_config` sets it"
            );
        }
        Ok(())
    }

    /// Updates the election priority of this server from its tags, which can change at any time.
    fn report_priority(&self) {
        let Some(wanted) = self.elections.leader_tag.as_ref().filter(|_| !self.elections.is_nonvoting())
        else {
            return;
        };
        let is_preferred = self.backend.standing.has_caught_up()
            && self.backend.peers.current().is_some_and(|own| has_tag(&own, wanted));
        self.replica.set_priority(if is_preferred { Priority::Preferred } else { Priority::Voter });
    }

    /// Hands the leadership over, if a healthy server has a higher priority.
    async fn give_way(&mut self) {
        let Some(leading) = self.backend.leading() else { return };
        let is_due = || self.replica.status().successor.is_some() && !has_long_writes(&self.process.jobs);
        if !is_due() || self.failed_handover.is_some_and(|failed| failed.elapsed() < HANDOVER_RETRY_PAUSE) {
            return;
        }
        let patience = prepare_handover(&self.replica, &self.mesh, &self.process.jobs).await;
        if !is_due() {
            return;
        }
        tracing::info!("this server hands the leadership over to a preferred one");
        self.backend.follow(Leader::Unknown);
        hand_over(&self.replica, &self.mesh, &leading, patience).await;
        let mut roles = self.mesh.roles();
        if !matches!(*roles.borrow(), Role::Follower { .. }) {
            tracing::warn!("the preferred server has not taken the leadership over; check its network");
            self.failed_handover = Some(Instant::now());
        }
        // A term has only one database, because the proposals of this one may still take effect.
        let term = leading.term;
        self.replica.end_term(term);
        drop(roles.wait_for(|role| *role != Role::Leader { term }).await);
        step_down(leading);
    }

    /// Opens the read replica and begins to serve clients. Does nothing until the first leader has created the database.
    async fn start_server(&mut self) -> Result<(), MemberError> {
        if !self.engine.snapshot().trees()?.iter().any(|(tree, _)| *tree == METADATA) {
            return Ok(());
        }
        let router = self.backend.peers.partitions.router(None);
        let read_replica = self
            .open(|replica, options, process, own| ReadReplica::open(replica, options, process, own, router))
            .await?;
        let context = self.configure(&read_replica.database);
        self.engine.set_read_replica(Some(Arc::clone(&read_replica) as _));
        self.backend.peers.minority.describe_in(&read_replica.database.catalog);
        let drivers = DriverHost::auxiliary(Arc::clone(&context), read_replica.database.components());
        *self.backend.replica_host.write() = Some(drivers);
        self.backend.read_replica.get_or_init(|| Arc::clone(&read_replica));
        self.backend.peers.partitions.groups.wake();
        self.tasks.spawn(replicate_audit_log(Arc::clone(&self.backend), read_replica.database.clone()));
        self.tasks.spawn(
            Arc::clone(&self.backend).hold_lease(self.replica.status().own, Arc::clone(&read_replica)),
        );
        self.tasks.spawn(read_replica.follow());
        self.server = Some(Server::start(Arc::clone(&context), std::mem::take(&mut self.serving.listeners)));
        self.host.context.get_or_init(|| context);

        let monitor = ReadinessMonitor {
            directory: self.directory.clone(),
            backend: Arc::clone(&self.backend),
            replica: Arc::clone(&self.replica),
            process: Arc::clone(&self.process),
        };
        self.tasks.spawn(monitor.run());

        let rotation = SecretRotation {
            directory: self.directory.clone(),
            keys: self.options.encryption_keys.clone(),
            source: self.secret.clone(),
            backend: Arc::clone(&self.backend),
            replica: Arc::clone(&self.replica),
            process: Arc::clone(&self.process),
        };
        self.tasks.spawn(rotation.run());
        Ok(())
    }

    /// Opens a database on a thread that may block.
    fn open<T, F>(&self, open: F) -> impl Future<Output = Result<T, MemberError>> + use<T, F>
    where
        T: Send + 'static,
        F: FnOnce(Arc<Replica>, &DatabaseOptions, Arc<ProcessState>, ServerSettings) -> Result<T, OpenError>,
        F: Send + 'static,
    {
        let (replica, process) = (Arc::clone(&self.replica), Arc::clone(&self.process));
        let (options, settings) = (self.options.clone(), self.settings.clone());
        let opening = spawn_blocking(move || open(replica, &options, process, settings));
        async move { Ok(opening.await.map_err(|error| MemberError::Cluster(error.to_string()))??) }
    }

    /// Applies the program's settings to a new database. Returns the context of the server.
    fn configure(&mut self, database: &DatabaseOwner) -> Arc<Context> {
        (self.serving.configure)(database);
        let cache_bytes = database.engine.statistics().cache_bytes_max;
        let create = || Context::new(Arc::clone(&self.process), Arc::clone(&self.backend) as _, cache_bytes);
        Arc::clone(self.context.get_or_insert_with(create))
    }

    /// Checks the disk and the files of the member. Returns why the server has to start again, if it does.
    fn keep_up(&mut self) -> Result<Option<Ended>, MemberError> {
        // An upgrade may have been finished while this server was down.
        check_level(self.engine.as_ref())?;
        self.replica.set_full(full(&self.directory));
        let peers = Arc::clone(&self.backend.peers);
        // A query may be repairing this server, which changes the same files.
        let Some(mut is_copying) = peers.minority.try_hold() else { return Ok(None) };
        self.stored_facts.update(&self.mesh);
        if peers.minority.is_repair_requested() {
            return Ok(Some(Ended::Repair));
        }
        // After a repair, this server has the newest data.
        let ended = self.copy.begin_if_requested(&self.sharding, !peers.minority.is_repaired())?;
        *is_copying = self.copy.is_running();
        Ok(ended)
    }

    async fn shut_down(&mut self) {
        self.backend.standing.note_obstacle("this server is stopping");
        let groups = Arc::clone(&self.backend.peers.partitions.groups);
        let backups = self.backend.leading().and_then(|leading| leading.database.sources.backups.clone());
        if groups.exist()
            && let Some(backups) = backups.clone()
        {
            // The last file below would come too late for the groups.
            drop(spawn_blocking(move || backups.send_continuous(LAST_CUT_TIMEOUT)).await);
        }
        drop(spawn_blocking(move || groups.hand_over()).await);
        if let Some(leading) = self.backend.leading() {
            let patience = prepare_handover(&self.replica, &self.mesh, &self.process.jobs).await;
            // New queries wait for the next leader.
            self.backend.follow(Leader::Unknown);
            hand_over(&self.replica, &self.mesh, &leading, patience).await;
        }
        self.mesh.set_leader(Leader::Unknown);
        if let Role::Follower { leader } = *self.mesh.roles().borrow() {
            self.mesh.set_leader(Leader::Peer(leader));
        }
        if let Some(server) = self.server.take() {
            let mut stopping = pin!(server.stop());
            if timeout(REQUESTS_TIMEOUT, &mut stopping).await.is_err() {
                // The remaining queries may wait for servers that do not return.
                self.replica.stop();
                self.backend.peers.partitions.groups.stop();
                drop(timeout(REQUESTS_TIMEOUT, stopping).await);
            }
        }
        self.mesh.close().await;

        // No further write is acknowledged now, and the whole cluster may be stopping.
        if let Some(backups) = backups {
            drop(spawn_blocking(move || backups.stop_continuous()).await);
        }
    }
}

impl Drop for RunningMember<'_> {
    /// Removes the references between the parts, which form cycles.
    fn drop(&mut self) {
        self.mesh.set_host(None);
        self.backend.peers.partitions.groups.stop();
        self.backend.follow(Leader::Unknown);
        *self.backend.replica_host.write() = None;
        self.engine.set_read_replica(None);
        self.process.set_peers(None);
    }
}

fn has_tag(server: &ServerSettings, wanted: &str) -> bool {
    server.tags.iter().any(|tag| tag.as_str() == wanted)
}

/// Stores the audit events of this server on all members, so that they outlive it. Never returns.
async fn replicate_audit_log(backend: Arc<MemberBackend>, database: DatabaseOwner) {
    let mut next = 0;
    loop {
        database.sources.process.audit.wait_for_event(next).await;
        let (changes, end) = audit_records(&database.sources, next);
        match backend.store_records(changes).await {
            true => next = end,
            false => sleep(AUDIT_RETRY_PAUSE).await,
        }
    }
}
