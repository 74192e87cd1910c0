//! What the host, the router and the director of one server share: its way to the other servers, what it knows about them and
//! about the root, and its threads.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::{Mutex, RwLock};
use photondb_base::GroupId;
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_catalog::{ServerId, may_have_partitions};
use photondb_protocol::{DecisionLog, Ledger, encoded};
use photondb_replica::Role;
use photondb_table::{LocalShards, PartitionedTable, TableError, TableSizes};

use crate::Result;
use crate::calls::Calls;
use crate::directory::Directory;
use crate::environment::{Environment, Lane, RootLeader};
use crate::gossip::{Gossip, GroupReport, Report};
use crate::message::Frame;

/// Interval at which the catalog is compared with the replicas of this server.
const CHECK_PERIOD: Duration = Duration::from_millis(100);
/// The same while no table is partitioned.
const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// This server as the receiver of its own messages.
pub(crate) trait OwnServer: Send + Sync {
    /// Does not block.
    fn handle(self: Arc<Self>, from: ServerId, frame: Frame);

    fn has_replica(&self, group: GroupId) -> bool;
}

pub(crate) struct Peers {
    pub(crate) own: ServerId,
    pub(crate) env: Box<dyn Environment>,
    pub(crate) gossip: RwLock<Gossip>,
    pub(crate) calls: Calls,
    pub(crate) ledger: Mutex<Ledger>,
    pub(crate) started_at: Instant,
    own_server: Weak<dyn OwnServer>,
    directory: RwLock<Arc<Directory>>,
    root_leader: RwLock<Option<RootLeader>>,
    next_id: AtomicU64,
    live_ids: Mutex<BTreeSet<u64>>,
    is_stopped: AtomicBool,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// An id under which other servers keep something for this one, until it is dropped.
pub(crate) struct Lease {
    pub(crate) peers: Arc<Peers>,
    pub(crate) id: u64,
    /// The servers that are informed at once. Others learn it from the next report.
    pub(crate) holders: Mutex<BTreeSet<ServerId>>,
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.peers.live_ids.lock().remove(&self.id);
        for server in std::mem::take(self.holders.get_mut()) {
            self.peers.send(server, Lane::Calls, Frame::Release(self.id));
        }
    }
}

impl Peers {
    pub(crate) fn new(own: ServerId, env: Box<dyn Environment>, own_server: Weak<dyn OwnServer>) -> Self {
        // Other servers may still know the ids of an earlier process.
        let first_id = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_nanos() as u64);
        Self {
            own,
            env,
            gossip: RwLock::default(),
            calls: Calls::default(),
            ledger: Mutex::default(),
            started_at: Instant::now(),
            own_server,
            directory: RwLock::default(),
            root_leader: RwLock::default(),
            next_id: AtomicU64::new(first_id),
            live_ids: Mutex::default(),
            is_stopped: AtomicBool::new(false),
            threads: Mutex::default(),
        }
    }

    pub(crate) fn send(&self, to: ServerId, lane: Lane, frame: Frame) {
        if to != self.own {
            self.env.send(to, lane, encoded(&frame).into());
        } else if let Some(server) = self.own_server.upgrade() {
            server.handle(to, frame);
        }
    }

    /// Sends the state of this server's replicas to all members.
    pub(crate) fn report(&self, groups: Vec<GroupReport>) {
        let live = self.live_ids.lock();
        let report = Frame::Report(Report {
            groups,
            live_ids: live.iter().copied().collect(),
            next_id: self.new_id(),
        });
        drop(live);

        let message = encoded(&report);
        for server in self.members().into_iter().filter(|server| *server != self.own) {
            self.env.send(server, Lane::Leadership, message.to_vec());
        }
        self.send(self.own, Lane::Leadership, report);
    }

    pub(crate) fn has_replica(&self, group: GroupId) -> bool {
        self.own_server.upgrade().is_some_and(|server| server.has_replica(group))
    }

    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, Ordering::Release);
    }

    pub(crate) fn wake(&self) {
        self.threads.lock().iter().for_each(|thread| thread.thread().unpark());
    }

    pub(crate) fn join_threads(&self) {
        // A thread may start others meanwhile, so the list must not stay locked.
        let next = || self.threads.lock().pop();
        while let Some(thread) = next() {
            drop(thread.join());
        }
    }

    pub(crate) fn in_background(self: &Arc<Self>, work: impl FnOnce(&Arc<Self>) + Send + 'static) {
        let peers = Arc::clone(self);
        self.env.spawn(Box::new(move || work(&peers)));
    }

    /// Runs work that waits, without holding up the delivery of messages.
    pub(crate) fn blocking<T>(&self, work: impl FnOnce() -> T) -> T {
        let mut work = Some(work);
        let mut result = None;
        self.env.block(&mut || result = work.take().map(|work| work()));
        result.expect("the environment runs the work once")
    }

    /// Starts a thread, for which [`Peers::join_threads`] waits.
    pub(crate) fn spawn(self: &Arc<Self>, name: &str, work: impl FnOnce(&Arc<Self>) + Send + 'static) {
        let peers = Arc::clone(self);
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.is_finished());
        match std::thread::Builder::new()
            .name(name.to_owned())
            .stack_size(THREAD_STACK_BYTES)
            .spawn(move || work(&peers))
        {
            Ok(thread) => threads.push(thread),
            Err(error) => tracing::error!(%error, name, "a thread for partitions cannot be started"),
        }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Acquire)
    }

    /// Waits for the next round of a thread. Returns false if it should end.
    pub(crate) fn next_round(&self) -> bool {
        std::thread::park_timeout(if self.run_any() { CHECK_PERIOD } else { IDLE_PERIOD });
        !self.is_stopped()
    }

    pub(crate) fn new_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn lease(self: &Arc<Self>) -> Lease {
        let mut live = self.live_ids.lock();
        let id = self.new_id();
        live.insert(id);
        Lease { peers: Arc::clone(self), id, holders: Mutex::default() }
    }

    pub(crate) fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.directory.read())
    }

    /// The directory after the last change that this server has applied. The caller must not be using a table of the root.
    pub(crate) fn load_directory(&self) -> Arc<Directory> {
        if let Some(state) =
            self.env.root_state().filter(|state| state.version() > self.directory().version())
        {
            let mut loaded = Directory::of(state);
            let mut directory = self.directory.write();
            if loaded.version() > directory.version() {
                loaded.retire_after(&directory);
                *directory = Arc::new(loaded);
            }
            drop(directory);
            let newest = self.directory();
            self.gossip.write().follow(&newest);
            self.wake();
        }
        self.directory()
    }

    /// See [`Directory::release_retired`].
    pub(crate) fn release_retired(&self, backed_up: Option<u64>) {
        Arc::make_mut(&mut self.directory.write()).release_retired(backed_up);
    }

    /// Whether any group runs, even if only a retired one.
    pub(crate) fn run_any(&self) -> bool {
        self.exist() || !self.directory.read().retired.is_empty()
    }

    pub(crate) fn root_tables(&self) -> Result<Arc<LocalShards>> {
        self.env.root_tables().ok_or_else(|| TableError::unavailable("The server is starting or stopping."))
    }

    pub(crate) fn members(&self) -> Vec<ServerId> {
        self.env
            .root_status()
            .members
            .by_number
            .values()
            .map(|(member, _)| ServerId(member.id.as_u128()))
            .collect()
    }

    /// The server that leads the root, as far as this one knows.
    pub(crate) fn leader_of_root(&self) -> Option<ServerId> {
        let status = self.env.root_status();
        let number = match status.role {
            Role::Leader { .. } => status.own,
            Role::Follower { leader } => leader,
            Role::Unknown => return None,
        };
        status.members.by_number.get(&number).map(|(member, _)| ServerId(member.id.as_u128()))
    }

    /// `None` if a server is not connected.
    pub(crate) fn round_trip(&self, server: ServerId) -> Option<Duration> {
        if server == self.own { Some(Duration::ZERO) } else { self.env.round_trip(server) }
    }

    /// Whether the cluster has groups beside the root.
    pub(crate) fn exist(&self) -> bool {
        !self.directory.read().groups.is_empty()
    }

    /// The same before the catalog has been read.
    pub(crate) fn may_exist(&self) -> bool {
        may_have_partitions(self.env.root_snapshot().as_ref())
    }

    pub(crate) fn set_root_leader(&self, root: Option<RootLeader>) {
        self.ledger.lock().forget_acknowledgements();
        // The former database may close its tables when it is dropped, so the lock is released first.
        let former = std::mem::replace(&mut *self.root_leader.write(), root);
        drop(former);
    }

    /// The writable database of the root, if this server leads it.
    pub(crate) fn root_leader(&self) -> Result<RootLeader> {
        self.root_leader.read().clone().ok_or_else(not_leading)
    }

    /// The connected replicas of a group, those with the newest logs last.
    pub(crate) fn replicas(&self, group: GroupId) -> Vec<(ServerId, Arc<GroupReport>)> {
        let epoch = self.directory().epoch(group);
        self.gossip.read().replicas(group, epoch)
    }

    pub(crate) fn leader(&self, group: GroupId) -> Option<(ServerId, Arc<GroupReport>)> {
        self.replicas(group).into_iter().rfind(|(_, report)| report.is_leading)
    }

    /// The size of a table, as the leaders of its groups have last reported it.
    pub(crate) fn sizes(&self, table: &PartitionedTable) -> TableSizes {
        let mut sum = TableSizes::default();
        for (_, report) in table.layout.groups().filter_map(|group| self.leader(group)) {
            for (_, sizes) in report.figures.iter().filter(|(id, _)| *id == table.id) {
                sum.rows += sizes.rows;
                sum.document_bytes += sizes.document_bytes;
                sum.index_entries += sizes.index_entries;
            }
        }
        sum
    }

    /// Waits briefly until this server has all changes that the root has now. Returns whether it has.
    pub(crate) fn catch_up_with_root(&self) -> bool {
        // A leader that hands over waits for its queries, so these must not wait for the next leader.
        self.env.has_root_lease() || self.env.catch_up()
    }

    /// Whether this server's replica of the root lacks a decision.
    pub(crate) fn lacks_decision(&self, number: u64) -> bool {
        number > 0 && DecisionLog::last_in(self.env.root_snapshot().as_ref()).is_ok_and(|last| last < number)
    }

    /// Whether the root's leader lacks it, too, as after an emergency repair.
    pub(crate) fn has_lost_decision(&self, number: u64) -> bool {
        self.lacks_decision(number) && self.env.catch_up() && self.lacks_decision(number)
    }
}

pub(crate) fn not_leading() -> TableError {
    TableError::unavailable("This server does not lead the cluster.")
}
