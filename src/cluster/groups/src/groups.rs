//! The groups as one server sees them: its threads, and the dispatch of messages.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_base::{Cancel, TableId};
use photondb_catalog::{ServerId, may_have_partitions};
use photondb_protocol::{Ledger, ViewId, decoded, encoded, leader};
use photondb_storage::LogMark;
use photondb_table::{LocalShards, TableError};

use crate::Result;
use crate::answers::Running;
use crate::calls::Calls;
use crate::directory::Directory;
use crate::environment::{Environment, Lane};
use crate::gossip::{Gossip, Report};
use crate::host::files::GroupFiles;
use crate::host::hosted::Hosted;
use crate::host::keeper::Keeper;
use crate::host::kept::Kept;
use crate::host::logs::SharedLogs;
use crate::memory::MemoryShare;
use crate::message::{ChangeBatch, Frame};
use crate::router::cuts::{LastCut, StoredCut};
use crate::router::following::Following;
use crate::statistics::Tally;

/// Interval at which the catalog is compared with the replicas of this server.
const CHECK_PERIOD: Duration = Duration::from_millis(100);
/// The same while no table is partitioned.
const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// The replicas of one server, and its way to all groups.
pub struct Groups {
    pub(crate) own: ServerId,
    /// Has a folder for each replica.
    pub(crate) folder: PathBuf,
    pub(crate) env: Box<dyn Environment>,
    directory: RwLock<Arc<Directory>>,
    pub(crate) gossip: RwLock<Gossip>,
    pub(crate) calls: Calls,
    pub(crate) running: Running,
    pub(crate) logs: Arc<SharedLogs>,
    pub(crate) keepers: RwLock<BTreeMap<u64, Arc<Keeper>>>,
    pub(crate) kept: Kept,
    pub(crate) followings: Mutex<BTreeMap<u64, (TableId, Weak<Following>)>>,
    pub(crate) ledger: Mutex<Ledger>,
    /// Locked while a cut is taken.
    pub(crate) last_cut: Mutex<Option<LastCut>>,
    /// The start of an increment whose logs do not fit together, and the reason.
    pub(crate) broken_increment: Mutex<Option<(LogMark, String)>>,
    pub(crate) started_at: Instant,
    pub(crate) tally: Mutex<Tally>,
    /// See [`Groups::has_parallel_commits`].
    pub(crate) is_upgraded: AtomicBool,
    pub(crate) director: RwLock<Option<Arc<crate::director::Director>>>,
    next_id: AtomicU64,
    live_ids: Mutex<BTreeSet<u64>>,
    /// Held while a report is made and sent, so that an older one cannot follow it.
    reporting: Mutex<()>,
    is_stopped: AtomicBool,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// An id under which other servers keep something for this one, until it is dropped.
pub(crate) struct Lease {
    pub(crate) groups: Arc<Groups>,
    pub(crate) id: u64,
    /// The servers that are informed at once. Others learn it from the next report.
    pub(crate) holders: Mutex<BTreeSet<ServerId>>,
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.groups.live_ids.lock().remove(&self.id);
        for server in std::mem::take(self.holders.get_mut()) {
            self.groups.send(server, Lane::Calls, Frame::Release(self.id));
        }
    }
}

impl Groups {
    /// Starts the groups of the server with an id. Their files are in `folder`.
    pub fn start(own: ServerId, folder: PathBuf, env: Box<dyn Environment>) -> Arc<Self> {
        // Other servers may still know the ids of an earlier process.
        let first_id = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_nanos() as u64);
        let groups = Arc::new(Self {
            own,
            folder,
            env,
            directory: RwLock::default(),
            gossip: RwLock::default(),
            calls: Calls::default(),
            running: Running::default(),
            logs: Arc::default(),
            keepers: RwLock::default(),
            kept: Kept::default(),
            followings: Mutex::default(),
            ledger: Mutex::default(),
            last_cut: Mutex::default(),
            broken_increment: Mutex::default(),
            started_at: Instant::now(),
            tally: Mutex::default(),
            is_upgraded: AtomicBool::new(false),
            director: RwLock::default(),
            next_id: AtomicU64::new(first_id),
            live_ids: Mutex::default(),
            reporting: Mutex::default(),
            is_stopped: AtomicBool::new(false),
            threads: Mutex::default(),
        });
        groups.spawn("groups", Self::follow_catalog);
        groups
    }

    /// Lets other servers lead the groups that this one leads, without failing a write. Blocks.
    pub fn hand_over(&self) {
        let hosted = self.all_hosted();
        std::thread::scope(|scope| {
            for hosted in &hosted {
                scope.spawn(|| hosted.leave());
            }
        });
    }

    /// Makes all threads end. Does not wait for them.
    pub fn stop(&self) {
        self.is_stopped.store(true, Ordering::Release);
        self.set_director(None);
        self.wake();
    }

    /// Stops, and waits until the files are closed.
    pub fn shut_down(&self) {
        self.stop();
        while let Some(thread) = self.take_thread() {
            drop(thread.join());
        }
        self.keepers.write().clear();
        self.kept.retain(|_, _, _| false);
    }

    fn take_thread(&self) -> Option<JoinHandle<()>> {
        self.threads.lock().pop()
    }

    /// Makes the threads look at the catalog now.
    pub fn wake(&self) {
        self.threads.lock().iter().for_each(|thread| thread.thread().unpark());
    }

    /// Whether the cluster has groups beside the root.
    pub fn exist(&self) -> bool {
        !self.directory.read().groups.is_empty()
    }

    /// The same before the catalog has been read.
    pub fn may_exist(&self) -> bool {
        may_have_partitions(self.env.root_snapshot().as_ref())
    }

    /// Whether the writes to a table need not pass the root's leader. Without a database, whether that is so in any.
    pub fn accepts_writes(&self, database: Option<&str>, table: &str) -> bool {
        self.directory
            .read()
            .writable
            .get(table)
            .is_some_and(|all| database.is_none_or(|wanted| all.iter().any(|name| *name == *wanted)))
    }

    /// Gives each replica its share of the memory of a server with this cache, and returns the root's share.
    pub fn share_memory(&self, cache_bytes: u64) -> MemoryShare {
        let all = self.all_hosted();
        let own_logs = all.iter().filter(|hosted| !hosted.log.is_shared()).count();
        let log_engines = own_logs + usize::from(own_logs < all.len());
        let share = MemoryShare::of(cache_bytes, all.len(), log_engines);
        for hosted in all {
            if hosted.store.disk.statistics().cache_bytes_max != share.cache_bytes {
                hosted.store.disk.set_cache_bytes_max(share.cache_bytes);
            }
            hosted.replica.set_spare_log_bytes_max(share.spare_log_bytes);
        }
        share
    }

    /// Handles a message of another member. Does not block.
    pub fn receive(self: &Arc<Self>, from: ServerId, message: Bytes) {
        match decoded(message) {
            Ok(frame) => self.handle(from, frame),
            Err(error) => tracing::debug!(%from, %error, "a message about groups is unreadable"),
        }
    }

    pub(crate) fn send(self: &Arc<Self>, to: ServerId, lane: Lane, frame: Frame) {
        if to == self.own {
            self.handle(to, frame);
        } else {
            self.env.send(to, lane, encoded(&frame).into());
        }
    }

    fn handle(self: &Arc<Self>, from: ServerId, frame: Frame) {
        match frame {
            Frame::Raft((group, epoch, messages)) => {
                if let Some(hosted) = self.hosted(group).filter(|hosted| hosted.epoch == epoch) {
                    hosted.receive(from, messages);
                }
            }
            Frame::Call((id, to, request)) => self.accept(from, id, to, request),
            Frame::Reply((id, reply)) => self.calls.finish(id, Some(reply)),
            Frame::Lost(id) => self.calls.finish(id, None),
            Frame::Probe(id) if self.running.get(from, id).is_none() => {
                self.send(from, Lane::Calls, Frame::Lost(id))
            }
            Frame::Probe(_) => {}
            Frame::Abandon(id) => self.running.get(from, id).iter().for_each(Cancel::cancel),
            Frame::Release(id) => self.kept.release(from, id),
            Frame::EndHolds(number) => self.in_background(move |groups| {
                for term in groups.all_hosted().iter().filter_map(|hosted| hosted.term()) {
                    leader::abandon(term.as_ref(), ViewId { server: from, number });
                }
            }),
            Frame::Thaw(group) => self.in_background(move |groups| {
                if let Some(term) = groups.hosted(group).and_then(|hosted| hosted.term()) {
                    drop(term.lift_fences(groups));
                }
            }),
            Frame::Report(Report { groups, live_ids, next_id }) => {
                self.gossip.write().note(from, groups);
                self.kept.retain(|server, id, _| {
                    server != from || id >= next_id || live_ids.binary_search(&id).is_ok()
                });
            }
            Frame::Follow(request) => self.in_background(move |groups| {
                if let Some(hosted) = groups.hosted(request.group) {
                    hosted.store.follow(from, request);
                }
            }),
            Frame::Changes(batch) => self.deliver(batch, false),
            Frame::LastChanges(batch) => self.deliver(batch, true),
        }
    }

    fn deliver(self: &Arc<Self>, batch: ChangeBatch, is_last: bool) {
        self.in_background(move |groups| {
            let following = groups
                .followings
                .lock()
                .get(&batch.request.id)
                .and_then(|(_, following)| following.upgrade());
            if let Some(following) = following {
                following.receive(batch, is_last);
            }
        });
    }

    pub(crate) fn in_background(self: &Arc<Self>, work: impl FnOnce(&Arc<Self>) + Send + 'static) {
        let groups = Arc::clone(self);
        self.env.spawn(Box::new(move || work(&groups)));
    }

    /// Runs work that waits, without holding up the delivery of messages.
    pub(crate) fn blocking<T>(&self, work: impl FnOnce() -> T) -> T {
        let mut work = Some(work);
        let mut result = None;
        self.env.block(&mut || result = work.take().map(|work| work()));
        result.expect("the environment runs the work once")
    }

    /// Starts a thread, for which [`Groups::shut_down`] waits.
    pub(crate) fn spawn(self: &Arc<Self>, name: &str, work: impl FnOnce(&Arc<Self>) + Send + 'static) {
        let groups = Arc::clone(self);
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.is_finished());
        match std::thread::Builder::new()
            .name(name.to_owned())
            .stack_size(THREAD_STACK_BYTES)
            .spawn(move || work(&groups))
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
        Lease { groups: Arc::clone(self), id, holders: Mutex::default() }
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
            let retires = self.has_parallel_commits();
            let mut directory = self.directory.write();
            if loaded.version() > directory.version() {
                if retires {
                    loaded.retire_after(&directory);
                }
                *directory = Arc::new(loaded);
            }
            drop(directory);
            let newest = self.directory();
            self.gossip.write().follow(&newest);
            self.wake();
        }
        self.directory()
    }

    fn release_retired(&self) {
        if !self.directory().retired.is_empty() {
            let cut = StoredCut::last_in(self.env.root_snapshot().as_ref()).ok().flatten();
            Arc::make_mut(&mut self.directory.write()).release_retired(cut.map(|cut| cut.catalog));
        }
    }

    /// Whether any group runs, even if only a retired one.
    fn run_any(&self) -> bool {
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

    pub(crate) fn hosted(&self, group: u64) -> Option<Arc<Hosted>> {
        self.keepers.read().get(&group)?.hosted()
    }

    fn all_hosted(&self) -> Vec<Arc<Hosted>> {
        self.keepers.read().values().filter_map(|keeper| keeper.hosted()).collect()
    }

    fn follow_catalog(self: &Arc<Self>) {
        while !(self.may_exist() && self.load_directory().state.is_some()) {
            if !self.next_round() {
                return;
            }
        }
        for id in GroupFiles::list(&self.folder) {
            Keeper::of(self, id);
        }
        self.spawn("groups-report", |groups| {
            while !groups.is_stopped() {
                if groups.run_any() {
                    groups.report();
                }
                std::thread::park_timeout(crate::gossip::REPORT_PERIOD);
            }
        });
        self.spawn("groups-direct", |groups| {
            while groups.next_round() {
                if let Ok(director) = groups.director() {
                    director.round(groups);
                }
            }
        });
        loop {
            for (id, _) in self
                .load_directory()
                .groups
                .iter()
                .filter(|(_, config)| config.shard.replicas.contains(&self.own))
            {
                Keeper::of(self, *id);
            }
            self.release_retired();
            self.kept.expire(self);
            let followings: Vec<_> =
                self.followings.lock().values().filter_map(|(_, following)| following.upgrade()).collect();
            followings.iter().for_each(|following| following.check());
            drop(followings);
            if !self.next_round() {
                return;
            }
        }
    }

    /// Sends the state of this server's replicas to all members.
    pub(crate) fn report(self: &Arc<Self>) {
        let _in_order = self.reporting.lock();
        let groups = self.all_hosted().iter().map(|hosted| hosted.report()).collect();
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
        self.handle(self.own, report);
    }
}
