//! Watches the peers of a member, and keeps the catalog's list of servers current while it leads.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::RecvTimeoutError;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{GroupId, IdentifierFormat, TableId};
use photondb_catalog::{
    Catalog, ClusterMember as CatalogMember, Principal, Server, ServerId, State, Table, stored_servers,
};
use photondb_datum::Datum;
use photondb_gateway::ServerInfo;
use photondb_groups::Departure;
use photondb_mesh::{Evacuation, Mesh};
use photondb_protocol::placement::{ServerReport, vote_to_suspend};
use photondb_replica::{Member, Replica, Role, Status, assign_cluster_id};
use photondb_server::cold::ColdTier;
use photondb_server::database::{CacheSize, OpenDatabase};

use photondb_server::{
    BackfillJob, GroupProgress, HaltedReplica, Margin, MoveJob, Peers, ReplicaMoveJob, ReplicaProgress,
    ShardState, SystemCatalog,
};
use photondb_storage::{Engine, Statistics, encryption_keys};
use tokio::runtime::Handle;
use tokio::task::{AbortHandle, JoinSet, spawn_blocking};
use tokio::time::{interval, timeout};
use uuid::Uuid;

use crate::contacts::{Contacts, SILENCE_MAX};
use crate::lease_grantor::LeaseGrantor;
use crate::lease_holder::LeaseHolder;
use crate::minority::Minority;
use crate::partitions::Partitions;
use crate::peer_request::PeerRequest;
use crate::placement::Placement;
use crate::registration::{id, members, register};
use crate::replica_sets::margins;
use crate::upgrade::{self, Trial};

/// Interval at which the state of the servers is compared with the catalog.
const CHECK_PERIOD: Duration = Duration::from_millis(250);
/// Interval at which a server asks its peers about themselves.
const POLL_PERIOD: Duration = Duration::from_secs(1);
/// How long a query waits for the answers of other servers.
const ANSWERS_TIMEOUT: Duration = Duration::from_secs(2);

/// The peers of a member.
pub(crate) struct PeerMonitor {
    /// The settings with which this server has started.
    own: Server,
    mesh: Arc<Mesh>,
    replica: Arc<Replica>,
    runtime: Handle,
    contacts: Mutex<Contacts>,
    /// Whether this server is encrypted, and each other one at its last answer.
    encrypted: Mutex<BTreeMap<ServerId, bool>>,
    /// What each other server has said about its disk and its replicas in its last answer.
    reports: Mutex<BTreeMap<ServerId, ServerReport>>,
    /// The database, while this server leads.
    leading: Mutex<Option<Leading>>,
    pub(crate) lease: LeaseHolder,
    pub(crate) minority: Minority,
    pub(crate) placement: Placement,
    pub(crate) partitions: Partitions,
}

/// The database of a server that leads.
#[derive(Clone)]
struct Leading {
    catalog: Arc<Catalog>,
    engine: Arc<dyn Engine>,
    cold: Arc<ColdTier>,
    tables: Arc<SystemCatalog>,
    since: Instant,
    trial: Arc<Trial>,
    leases: Arc<LeaseGrantor>,
}

impl PeerMonitor {
    /// Must be called within the runtime of the mesh.
    pub(crate) fn new(
        own: Server,
        mesh: &Arc<Mesh>,
        replica: &Arc<Replica>,
        minority: Minority,
        placement: Placement,
        partitions: Partitions,
    ) -> Arc<Self> {
        let is_encrypted = encryption_keys(replica.engine().snapshot().as_ref()).is_some();
        Arc::new(Self {
            encrypted: Mutex::new(BTreeMap::from([(own.id, is_encrypted)])),
            own,
            mesh: Arc::clone(mesh),
            replica: Arc::clone(replica),
            runtime: Handle::current(),
            contacts: Mutex::new(Contacts::new()),
            reports: Mutex::default(),
            leading: Mutex::default(),
            lease: LeaseHolder::new(),
            minority,
            placement,
            partitions,
        })
    }

    /// Watches the peers. Never returns.
    pub(crate) async fn run(self: Arc<Self>) {
        // The checks end when this task is dropped.
        let ((_checking, ended), monitor) = (mpsc::channel(), Arc::clone(&self));
        spawn_blocking(move || monitor.check_until(&ended));
        let mut requests = interval(POLL_PERIOD);
        let (mut asking, mut asked) = (JoinSet::new(), BTreeMap::<u64, AbortHandle>::new());
        loop {
            requests.tick().await;
            while asking.try_join_next().is_some() {}
            for number in self.servers_to_ask() {
                // Connecting to a lost server takes long.
                if asked.get(&number).is_none_or(AbortHandle::is_finished) {
                    asked.insert(number, asking.spawn(Arc::clone(&self).ask_about(number)));
                }
            }
        }
    }

    /// The servers to ask in this round. A request shows both servers that the other one is running, so one of them is
    /// enough to ask it: the leader, which needs the answer, or else the server with the lower number.
    fn servers_to_ask(&self) -> Vec<u64> {
        let Status { own, role, members, .. } = self.replica.status();
        let askers = std::mem::take(&mut self.contacts.lock().askers);
        let takes_precedence = |number| match role {
            Role::Leader { .. } => false,
            Role::Follower { leader } => number == leader || number < own,
            Role::Unknown => number < own,
        };
        let is_needless = |number, member: &Member| {
            takes_precedence(number)
                && askers.contains(&id(member))
                && self.mesh.is_open(number) == Some(true)
        };
        let peers = members.by_number.into_iter().filter(|(number, _)| *number != own);
        peers
            .filter(|(number, (member, _))| !is_needless(*number, member))
            .map(|(number, _)| number)
            .collect()
    }

    /// Repeats the checks on one thread. A task for each would wake several threads of an idle server.
    fn check_until(&self, ended: &mpsc::Receiver<()>) {
        loop {
            // Panics are logged, and the next check tries again.
            drop(catch_unwind(AssertUnwindSafe(|| self.check())));
            if ended.recv_timeout(CHECK_PERIOD) != Err(RecvTimeoutError::Timeout) {
                return;
            }
        }
    }

    /// Asks another server about itself. If this one leads, the cluster gets to know the settings of new servers.
    async fn ask_about(self: Arc<Self>, number: u64) {
        let request = PeerRequest::Settings { from: self.own.id }.encode();
        let Ok(answer) = self.mesh.request(number, &request).await else { return };
        let Ok(server) = Server::decode(&answer) else { return };
        self.contacts.lock().hear(server.id);
        self.reports.lock().insert(server.id, PeerRequest::server_report(answer.clone()));
        self.encrypted.lock().insert(server.id, PeerRequest::is_encrypted(answer));
        let Some(Leading { catalog, .. }) = self.leading.lock().clone() else { return };
        if !self.replica.status().members.has_joined(number)
            && catalog.state().server_by_id(server.id).is_none()
        {
            // Tables can be placed on a new server when it has all data.
            return;
        }
        drop(spawn_blocking(move || register(&catalog, &server)).await);
    }

    /// Compares the state of the servers with the catalog.
    fn check(&self) {
        self.resize_cache();
        self.minority.check(&self.reached());
        let Some(Leading { catalog, engine, trial, leases, .. }) = self.leading.lock().clone() else {
            return;
        };
        register(&catalog, &self.own);
        let status = self.update_members(&catalog);
        let state = catalog.state();
        let is_gone =
            |server: &ServerId| !status.members.by_number.values().any(|(other, _)| id(other) == *server);
        let gone: Vec<ServerId> = state.servers().map(|server| server.id).filter(is_gone).collect();
        if !gone.is_empty() {
            self.placement.forget(&gone);
            // If this fails, another server leads soon.
            drop(catalog.forget_servers(gone));
        }
        self.suspend_lost_vote(&status, &state);
        trial.check(&catalog);
        leases.forget_if_idle(engine.as_ref());
        self.placement.maintain(&catalog);
        if self.mesh.cluster_id().is_none() {
            // An earlier version has founded the cluster. If this fails, the next check or the next leader tries again.
            drop(assign_cluster_id(engine.as_ref()));
        }
        for (number, (member, _)) in &status.members.by_number {
            let name =
                state.server_by_id(id(member)).map_or(member.name.as_str(), |server| server.name.as_str());
            let address =
                self.mesh.announced_address(&status, *number).unwrap_or_else(|| member.address.clone());
            if name != member.name || address != member.address {
                self.replica.update(*number, Member { id: member.id, name: name.to_owned(), address });
            }
        }
    }

    /// See [`Host::finish_upgrade`](photondb_mesh::Host::finish_upgrade).
    pub(crate) fn finish_upgrade(&self) -> Option<Result<bool, String>> {
        let Leading { catalog, since, .. } = self.leading.lock().clone()?;
        if catalog.state().is_upgraded() {
            return Some(Ok(false));
        }
        // At first, a new leader has not heard of its peers.
        if since.elapsed() < SILENCE_MAX {
            return None;
        }
        // A server may have returned to the earlier version a moment ago.
        let answers = self.ask_all(&PeerRequest::Settings { from: self.own.id });
        let servers = answers.iter().filter_map(|answer| Server::decode(answer).ok());
        let known = servers.filter(|server| catalog.state().server_by_id(server.id).is_some());
        known.for_each(|server| register(&catalog, &server));
        self.update_members(&catalog);
        Some(upgrade::finish(&catalog).map_err(|error| error.to_string()))
    }

    /// With automatic sharding, takes the vote from a server that is given up, so that it no longer counts as a failure.
    fn suspend_lost_vote(&self, status: &Status, state: &State) {
        let Some(sharding) = state.automatic_sharding() else { return };
        let voters = || status.members.by_number.iter().filter(|(_, (_, votes))| *votes);
        let is_lost = |server| {
            !state.is_connected(server) && self.contacts.lock().silence(server) > sharding.heal_after
        };
        let lost = voters().filter(|(_, (member, _))| is_lost(id(member)));
        let lost: Vec<u64> = lost.map(|(number, _)| *number).collect();
        if let Some(number) = vote_to_suspend(voters().count(), &lost) {
            self.replica.suspend_vote(number);
        }
    }

    /// See [`Environment::server_report`](photondb_groups::Environment::server_report).
    pub(crate) fn server_report(&self, server: ServerId) -> ServerReport {
        if server == self.own.id {
            return self.partitions.report();
        }
        self.reports.lock().get(&server).cloned().unwrap_or_default()
    }

    /// Updates the condition of the servers.
    pub(crate) fn update_members(&self, catalog: &Catalog) -> Status {
        let status = self.replica.status();
        catalog.set_members(members(&status, &catalog.state(), Some(&self.mesh)));
        status
    }

    /// Changes the cache of this server to the size that an administrator has set.
    fn resize_cache(&self) {
        let engine = self.replica.engine();
        let Some(cache_bytes) = self.cache_bytes() else { return };
        let share = self.partitions.groups.share_memory(cache_bytes);
        if engine.statistics().cache_bytes_max != share.cache_bytes {
            engine.set_cache_bytes_max(share.cache_bytes);
        }
        self.replica.set_spare_log_bytes_max(share.spare_log_bytes);
    }

    /// The cache for all replicas of this server. Before the cluster knows that it has started, its command line applies.
    fn cache_bytes(&self) -> Option<u64> {
        let own = self.current().filter(|server| server.started_ms == self.own.started_ms)?;
        Some(own.cache.bytes.unwrap_or_else(|| CacheSize::Automatic.bytes()))
    }

    /// The current settings of this server, if the cluster knows them.
    pub(crate) fn current(&self) -> Option<Arc<Server>> {
        let servers = stored_servers(self.replica.engine().snapshot().as_ref()).ok()?;
        servers.into_iter().find(|server| server.id == self.own.id)
    }

    pub(crate) fn own_id(&self) -> ServerId {
        self.own.id
    }

    /// The first row of a peer's report. `None` if it does not answer, or runs a version without that report.
    pub(crate) async fn report_of(&self, number: u64, name: &str, question: Datum) -> Option<Datum> {
        let request = PeerRequest::Report { name: name.to_owned(), question }.encode();
        let answer = timeout(ANSWERS_TIMEOUT, self.mesh.request(number, &request)).await.ok()?.ok()?;
        PeerRequest::decode_rows(answer).into_iter().next()
    }

    /// Describes this server to its drivers.
    pub(crate) fn describe(&self) -> ServerInfo {
        let name = self.current().map_or_else(|| self.own.name.clone(), |server| server.name.clone());
        ServerInfo { id: self.own.id.to_string(), name: Some(name.to_string()) }
    }

    /// Keeps the catalog of a database up to date from now on, because this server leads.
    pub(crate) fn lead(&self, term: Option<(&OpenDatabase, Arc<LeaseGrantor>)>) {
        let leading = term.map(|(database, leases)| Leading {
            leases,
            catalog: Arc::clone(&database.catalog),
            engine: Arc::clone(&database.engine),
            cold: Arc::clone(&database.cold),
            tables: Arc::clone(&database.system_tables),
            since: Instant::now(),
            trial: Arc::default(),
        });
        *self.leading.lock() = leading;
    }

    /// The result of [`LeaseGrantor::grant`], if this server leads.
    pub(crate) fn grant_lease(&self, member: u64) -> Option<Option<u64>> {
        let Leading { engine, leases, .. } = self.leading.lock().clone()?;
        let is_member = self.replica.status().members.by_number.contains_key(&member);
        is_member.then(|| leases.grant(member, engine.as_ref()))
    }

    /// The rows of a system table, if this server leads and knows the state of its peers.
    pub(crate) fn rows_as_leader(&self, table: &str, format: IdentifierFormat) -> Option<Vec<Datum>> {
        let Leading { catalog, tables, since, .. } = self.leading.lock().clone()?;
        let status = self.update_members(&catalog);
        // At first, a new leader has not heard of its peers, and would report them as lost.
        let is_settled = status.followers.iter().all(|follower| follower.is_connected);
        if !is_settled && since.elapsed() < SILENCE_MAX {
            return None;
        }
        tables.rows_for_follower(table, format)
    }

    /// Notes that a peer has asked for the settings of this server, and returns them.
    pub(crate) fn greet(&self, peer: ServerId) -> Vec<u8> {
        let report = self.partitions.report();
        let mut contacts = self.contacts.lock();
        contacts.hear(peer);
        contacts.askers.insert(peer);
        PeerRequest::encode_settings(&self.own, self.is_encrypted(self.own.id) == Some(true), &report)
    }

    /// Whether this server leads, and has stored the settings of a member.
    pub(crate) fn is_registered(&self, server: Uuid) -> bool {
        let Some(Leading { catalog, .. }) = self.leading.lock().clone() else { return false };
        catalog.state().server_by_id(ServerId(server.as_u128())).is_some()
    }

    /// See [`Host::evacuate`](photondb_mesh::Host::evacuate).
    pub(crate) fn evacuate(&self, server: Uuid) -> Evacuation {
        let Some(Leading { catalog, cold, .. }) = self.leading.lock().clone() else {
            return Evacuation::Running;
        };
        let server = ServerId(server.as_u128());
        match self.partitions.groups.evacuate(server) {
            Departure::Possible => self.placement.evacuate(&catalog, &cold, server),
            Departure::Waiting => Evacuation::Running,
            Departure::Refused(reason) => Evacuation::Refused(reason),
        }
    }

    /// The numbers of the servers that are connected to this one.
    fn connected(&self) -> Vec<u64> {
        let Status { role, members, followers, .. } = self.replica.status();
        let heard: Vec<ServerId> = self.contacts.lock().reached().collect();
        let is_connected = |number: &u64, member: &Member| match role {
            Role::Leader { .. } => {
                followers.iter().any(|other| other.number == *number && other.is_connected)
            }
            Role::Follower { .. } => false,
            Role::Unknown => heard.contains(&id(member)),
        };
        let connected = members.by_number.iter().filter(|(number, (member, _))| is_connected(number, member));
        connected
            .map(|(number, _)| *number)
            .filter(|number| self.mesh.is_open(*number) == Some(true))
            .collect()
    }

    /// Asks all connected servers, and returns the answers that arrive soon. Blocks meanwhile, so it must not be called
    /// on a thread of the runtime, which transports the answers.
    fn ask_all(&self, request: &PeerRequest) -> Vec<Bytes> {
        let request: Arc<[u8]> = request.encode().into();
        let (answered, answers) = mpsc::channel();
        for number in self.connected() {
            let (mesh, request, answered) = (Arc::clone(&self.mesh), Arc::clone(&request), answered.clone());
            self.runtime.spawn(async move {
                if let Ok(answer) = mesh.request(number, &request).await {
                    // Sending fails if the receiver was dropped.
                    drop(answered.send(answer));
                }
            });
        }
        drop(answered);
        let end = Instant::now() + ANSWERS_TIMEOUT;
        let next = || answers.recv_timeout(end.saturating_duration_since(Instant::now())).ok();
        std::iter::from_fn(next).collect()
    }
}

impl Peers for PeerMonitor {
    fn rows(&self, table: &str, format: IdentifierFormat) -> Vec<Datum> {
        let request = PeerRequest::Rows { table: table.to_owned(), format };
        let answers = self.ask_all(&request);
        // The other tables must not show servers whose rows are missing here.
        let leading = self.leading.lock().clone();
        leading.iter().for_each(|leading| drop(self.update_members(&leading.catalog)));
        answers.into_iter().flat_map(PeerRequest::decode_rows).collect()
    }

    fn storage_statistics(&self, root: Statistics) -> Statistics {
        self.partitions.groups.statistics(root, self.cache_bytes())
    }

    fn group_engines(&self) -> Vec<Arc<dyn Engine>> {
        self.partitions.groups.engines()
    }

    fn rows_scanned(&self, table: TableId) -> u64 {
        self.partitions.groups.rows_scanned(table)
    }

    fn reports(&self, name: &str, question: &Datum) -> Vec<Datum> {
        let request = PeerRequest::Report { name: name.to_owned(), question: question.clone() };
        self.ask_all(&request).into_iter().flat_map(PeerRequest::decode_rows).collect()
    }

    fn leader_rows(&self, table: &str, format: IdentifierFormat) -> Option<Vec<Datum>> {
        let leader = match self.replica.status().role {
            Role::Leader { .. } => return self.rows_as_leader(table, format),
            Role::Follower { leader } => leader,
            Role::Unknown => return None,
        };
        let request = PeerRequest::LeaderRows { table: table.to_owned(), format }.encode();
        let (mesh, (answered, answer)) = (Arc::clone(&self.mesh), mpsc::channel());
        self.runtime.spawn(async move {
            // Sending fails if the receiver was dropped.
            drop(answered.send(mesh.request(leader, &request).await.ok()));
        });
        answer.recv_timeout(ANSWERS_TIMEOUT).ok().flatten().map(PeerRequest::decode_rows)
    }

    fn term(&self) -> Option<u64> {
        let status = self.replica.status();
        match status.role {
            Role::Leader { term } => Some(term),
            // A new leader begins by appending an entry.
            Role::Follower { .. } => Some(status.last.term),
            Role::Unknown => None,
        }
    }

    fn has_catalog_lease(&self) -> bool {
        self.lease.is_valid()
    }

    fn replication(&self) -> Vec<ReplicaProgress> {
        let status = self.replica.status();
        let is_leader = matches!(status.role, Role::Leader { .. });
        let state = match &*self.leading.lock() {
            Some(leading) if is_leader => Some(leading.catalog.state()),
            _ => None,
        };
        let conditions = match is_leader {
            true => state.as_ref().map(|state| members(&status, state, Some(&self.mesh))),
            false => self.minority.members(),
        };
        let partitions = state.map(|state| self.partitions.complete_shards(&state)).unwrap_or_default();
        let progress = |member: CatalogMember| {
            let (number, (stored, _)) =
                status.members.by_number.iter().find(|(_, (stored, _))| id(stored) == member.id)?;
            let follower = status.followers.iter().find(|follower| follower.number == *number);
            let matched = follower.map_or(status.committed, |follower| follower.matched);
            let ranges = self.placement.sharding.complete_shards(member.id.0).ok().flatten();
            Some(ReplicaProgress {
                address: stored.address.clone(),
                behind: (is_leader && matched > 0).then(|| status.committed.saturating_sub(matched)),
                round_trip: self.mesh.round_trip(*number).filter(|_| is_leader && member.is_connected),
                shards: ranges.map(|ranges| ranges + partitions.get(&member.id).unwrap_or(&0)),
                member,
            })
        };
        conditions.into_iter().flatten().filter_map(progress).collect()
    }

    fn shards(&self, state: &State, table: &Table) -> Vec<ShardState> {
        // A table keeps its ranges until its groups have all rows.
        let ranges = self.placement.shards(state, table);
        if table.partitioning.is_used() && !ranges.iter().any(|range| range.is_unavailable) {
            return self.partitions.shards(state, table);
        }
        ranges
    }

    fn group(&self, id: GroupId) -> GroupProgress {
        self.partitions.group(id)
    }

    fn halted_replicas(&self) -> Vec<HaltedReplica> {
        self.partitions.halted_replicas()
    }

    fn margins(&self, state: &State) -> Vec<Margin> {
        margins(self, state)
    }

    fn moves(&self) -> Vec<MoveJob> {
        self.partitions.moves()
    }

    fn replica_moves(&self) -> Vec<ReplicaMoveJob> {
        self.partitions.replica_moves()
    }

    fn repair_partitions(&self, table: &Table, may_erase: bool, is_dry_run: bool) -> Result<bool, String> {
        self.partitions.groups.repair(table, may_erase, is_dry_run).map_err(|error| error.to_string())
    }

    fn backfills(&self) -> Vec<BackfillJob> {
        self.placement.backfills()
    }

    fn erase_lost(&self, table: &Table, author: &Principal) -> Result<(), String> {
        let Leading { catalog, since, .. } =
            self.leading.lock().clone().ok_or("this server does not lead")?;
        // At first, a new leader has not heard of its peers, and would take them for lost.
        std::thread::sleep(SILENCE_MAX.saturating_sub(since.elapsed()));
        self.update_members(&catalog);
        self.placement.erase_lost(&catalog, table, author).map_err(|error| error.to_string())
    }

    fn stop_query(&self, id: Uuid) {
        self.ask_all(&PeerRequest::StopQuery(id));
    }

    fn forget_slow_query(&self, id: Uuid) {
        self.ask_all(&PeerRequest::ForgetSlowQuery(id));
    }

    fn repair(&self, may_give_up_shards: bool) -> Result<(), String> {
        self.minority.repair(may_give_up_shards)
    }

    fn foreign_member(&self) -> Option<IpAddr> {
        self.mesh.foreign_member().map(|member| member.ip)
    }

    fn is_encrypted(&self, server: ServerId) -> Option<bool> {
        self.encrypted.lock().get(&server).copied()
    }

    fn is_repaired(&self) -> bool {
        self.minority.is_repaired()
    }

    fn reached(&self) -> Vec<ServerId> {
        let recent: Vec<ServerId> = self.contacts.lock().reached().collect();
        let members = self.replica.status().members.by_number.into_iter();
        let reached = members.filter(|(number, (member, _))| {
            recent.contains(&id(member)) && self.mesh.is_open(*number) != Some(false)
        });
        reached.map(|(_, (member, _))| id(&member)).collect()
    }

    fn connected_since(&self) -> SystemTime {
        self.contacts.lock().since
    }
}
