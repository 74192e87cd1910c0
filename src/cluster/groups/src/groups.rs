//! The groups as one server sees them: this joins its host, its router and its director, and dispatches messages.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::{Cancel, GroupId};
use photondb_catalog::{ServerId, Table};
use photondb_protocol::inquiry::STORE_PERIOD;
use photondb_protocol::{ViewId, decoded, leader};

use crate::Result;
use crate::answers::Running;
use crate::director::{Departure, Director};
use crate::environment::{Environment, Lane, RootLeader};
use crate::gossip::{REPORT_PERIOD, Report};
use crate::host::Host;
use crate::host::files::GroupFiles;
use crate::host::keeper::Keeper;
use crate::memory::MemoryShare;
use crate::message::{ChangeBatch, Frame};
use crate::peers::{OwnServer, Peers, not_leading};
use crate::router::Router;
use crate::router::cuts::StoredCut;
use crate::statistics::Tally;

/// The replicas of one server, and its way to all groups.
pub struct Groups {
    pub(crate) peers: Arc<Peers>,
    pub(crate) host: Arc<Host>,
    pub(crate) running: Running,
    pub(crate) tally: Mutex<Tally>,
    router: Router,
    director: RwLock<Option<Arc<Director>>>,
}

impl Groups {
    /// Starts the groups of the server with an id. Their files are in `folder`.
    pub fn start(own: ServerId, folder: PathBuf, env: Box<dyn Environment>) -> Arc<Self> {
        let groups = Arc::new_cyclic(|groups: &Weak<Self>| {
            let peers = Arc::new(Peers::new(own, env, Weak::<Self>::clone(groups)));
            Self {
                host: Arc::new(Host::new(&peers, folder)),
                running: Running::default(),
                tally: Mutex::default(),
                router: Router::new(&peers),
                director: RwLock::default(),
                peers,
            }
        });
        groups.spawn("groups", Self::follow_catalog);
        groups
    }

    /// The way from the tables of this server to their groups. `root_term` is the term of the root in which these tables are the
    /// leader's. Their writes are refused after that.
    pub fn router(&self, root_term: Option<u64>) -> Router {
        self.router.in_root_term(root_term)
    }

    /// Must be called when this server begins or ceases to lead the root.
    pub fn set_director(&self, root: Option<RootLeader>) {
        self.peers.set_root_leader(root.clone());
        let next = root.map(|root| Arc::new(Director::new(root, &self.host)));
        let ended = std::mem::replace(&mut *self.director.write(), next);
        if let Some(ended) = ended {
            ended.end();
        }
    }

    pub(crate) fn director(&self) -> Result<Arc<Director>> {
        self.director.read().clone().ok_or_else(not_leading)
    }

    /// Moves the replicas of a server away. The root's leader calls it repeatedly, until that is done.
    pub fn evacuate(&self, server: ServerId) -> Departure {
        self.director().map_or(Departure::Waiting, |director| director.evacuate(&self.peers, server))
    }

    /// Repairs the groups of a table that have no quorum. Returns whether there are any. Blocks.
    pub fn repair(&self, table: &Table, may_erase: bool, is_dry_run: bool) -> Result<bool> {
        self.director()?.repair_table(&self.peers, table, may_erase, is_dry_run)
    }

    /// Copies the groups that only other connected servers have, because these stop after a repair of the root. Blocks.
    pub fn gather(&self) -> Result<()> {
        self.host.gather()
    }

    /// Whether a folder of groups has the trees of one.
    pub fn is_stored(folder: &Path, group: GroupId) -> bool {
        GroupFiles::new(folder, group).data().is_some()
    }

    /// Lets other servers lead the groups that this one leads, without failing a write. Blocks.
    pub fn hand_over(&self) {
        let hosted = self.host.all_hosted();
        std::thread::scope(|scope| {
            for hosted in &hosted {
                scope.spawn(|| hosted.leave());
            }
        });
    }

    /// Makes all threads end. Does not wait for them.
    pub fn stop(&self) {
        self.peers.stop();
        self.set_director(None);
        self.wake();
    }

    /// Stops, and waits until the files are closed.
    pub fn shut_down(&self) {
        self.stop();
        self.peers.join_threads();
        self.host.keepers.write().clear();
        self.host.kept.retain(|_, _, _| false);
    }

    /// Makes the threads look at the catalog now.
    pub fn wake(&self) {
        self.peers.wake();
    }

    /// Whether the cluster has groups beside the root.
    pub fn exist(&self) -> bool {
        self.peers.exist()
    }

    /// The same before the catalog has been read.
    pub fn may_exist(&self) -> bool {
        self.peers.may_exist()
    }

    /// Whether the writes to a table need not pass the root's leader. Without a database, whether that is so in any.
    pub fn accepts_writes(&self, database: Option<&str>, table: &str) -> bool {
        self.peers
            .directory()
            .writable
            .get(table)
            .is_some_and(|all| database.is_none_or(|wanted| all.iter().any(|name| *name == *wanted)))
    }

    /// Gives each replica its share of the memory of a server with this cache, and returns the root's share.
    pub fn share_memory(&self, cache_bytes: u64) -> MemoryShare {
        let all = self.host.all_hosted();
        let share = MemoryShare::of(cache_bytes, all.len(), usize::from(!all.is_empty()));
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
            Ok(frame) => self.dispatch(from, frame),
            Err(error) => tracing::debug!(%from, %error, "a message about groups is unreadable"),
        }
    }

    fn dispatch(self: &Arc<Self>, from: ServerId, frame: Frame) {
        match frame {
            Frame::Raft((group, epoch, messages)) => {
                if let Some(hosted) = self.host.hosted(group).filter(|hosted| hosted.epoch == epoch) {
                    hosted.receive(from, messages);
                }
            }
            Frame::Call((id, to, request)) => self.accept(from, id, to, request),
            Frame::Reply((id, reply)) => self.peers.calls.finish(id, Some(reply)),
            Frame::Lost(id) => self.peers.calls.finish(id, None),
            Frame::Probe(id) if self.running.get(from, id).is_none() => {
                self.peers.send(from, Lane::Calls, Frame::Lost(id))
            }
            Frame::Probe(_) => {}
            Frame::Abandon(id) => self.running.get(from, id).iter().for_each(Cancel::cancel),
            Frame::Release(id) => self.host.kept.release(from, id),
            Frame::EndHolds(number) => self.in_background(move |groups| {
                for term in groups.host.all_hosted().iter().filter_map(|hosted| hosted.term()) {
                    leader::abandon(term.as_ref(), ViewId { server: from, number });
                }
            }),
            Frame::Thaw(group) => self.in_background(move |groups| {
                if let Some(term) = groups.host.hosted(group).and_then(|hosted| hosted.term()) {
                    drop(term.lift_fences(&groups.peers));
                }
            }),
            Frame::Report(Report { groups, live_ids, next_id }) => {
                self.peers.gossip.write().note(from, groups);
                self.host.kept.retain(|server, id, _| {
                    server != from || id >= next_id || live_ids.binary_search(&id).is_ok()
                });
            }
            Frame::Follow(request) => self.in_background(move |groups| {
                if let Some(hosted) = groups.host.hosted(request.group) {
                    hosted.store.follow(from, request);
                }
            }),
            Frame::Changes(batch) => self.deliver(batch, false),
            Frame::LastChanges(batch) => self.deliver(batch, true),
            Frame::LogEnds(ends) => self.host.witness.lock().note(from, &ends),
            Frame::Inquire => {
                let ends = self.host.witness.lock().testify(from);
                self.peers.send(from, Lane::Leadership, Frame::Testimony(ends));
            }
            Frame::Testimony(ends) => self.host.inquiry.lock().note_testimony(from, ends),
        }
    }

    fn deliver(self: &Arc<Self>, batch: ChangeBatch, is_last: bool) {
        self.in_background(move |groups| groups.router.followings.deliver(batch, is_last));
    }

    fn in_background(self: &Arc<Self>, work: impl FnOnce(&Self) + Send + 'static) {
        let groups = Arc::clone(self);
        self.peers.env.spawn(Box::new(move || work(&groups)));
    }

    fn spawn(self: &Arc<Self>, name: &str, work: impl FnOnce(&Arc<Self>) + Send + 'static) {
        let groups = Arc::clone(self);
        self.peers.spawn(name, move |_| work(&groups));
    }

    fn release_retired(&self) {
        if !self.peers.directory().retired.is_empty() {
            let cut = StoredCut::last_in(self.peers.env.root_snapshot().as_ref()).ok().flatten();
            self.peers.release_retired(cut.map(|cut| cut.catalog));
        }
    }

    fn follow_catalog(self: &Arc<Self>) {
        // The director also converts the tables with ranges.
        let is_needed = || self.may_exist() || self.peers.env.has_range_tables();
        while !(is_needed() && self.peers.load_directory().state.is_some()) {
            if !self.peers.next_round() {
                return;
            }
        }
        for id in GroupFiles::list(&self.host.folder) {
            Keeper::of(&self.host, id);
        }
        self.spawn("groups-report", |groups| {
            while !groups.peers.is_stopped() {
                if groups.peers.run_any() {
                    groups.host.report();
                }
                std::thread::park_timeout(REPORT_PERIOD);
            }
        });
        // A disk that hangs must not delay the reports.
        self.spawn("groups-witness", |groups| {
            while !groups.peers.is_stopped() {
                std::thread::park_timeout(STORE_PERIOD);
                groups.host.store_witness();
            }
        });
        self.spawn("groups-direct", |groups| {
            while groups.peers.next_round() {
                if let Ok(director) = groups.director() {
                    director.round(&groups.peers);
                }
            }
        });
        loop {
            for (id, _) in self
                .peers
                .load_directory()
                .groups
                .iter()
                .filter(|(_, config)| config.shard.replicas.contains(&self.peers.own))
            {
                Keeper::of(&self.host, *id);
            }
            self.host.inquire();
            self.release_retired();
            self.host.kept.expire(&self.peers);
            self.router.followings.check();
            if !self.peers.next_round() {
                return;
            }
        }
    }
}

impl OwnServer for Groups {
    fn handle(self: Arc<Self>, from: ServerId, frame: Frame) {
        self.dispatch(from, frame);
    }

    fn has_replica(&self, group: GroupId) -> bool {
        self.host.hosted(group).is_some()
    }
}
