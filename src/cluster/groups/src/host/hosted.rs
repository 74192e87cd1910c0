//! A running replica: its terms as the leader, and the members of its group.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread::sleep;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::{GroupId, TableId};
use photondb_catalog::{ServerId, ShardConfig};
use photondb_protocol::leader::Leader;
use photondb_protocol::placement::{Attraction, Distances};
use photondb_protocol::records::{EPOCH, progress};
use photondb_protocol::{Answer, Declined, Participant, ViewId};
use photondb_replica::{
    FollowedEngine, Links, Member, Members, Priority, Replica, ReplicaError, ReplicaOptions, Role, Status,
    Upkeep, Verdict, is_about_leadership,
};
use photondb_storage::Engine;
use photondb_table::{Shards, TableError};
use uuid::Uuid;

use crate::Result;
use crate::blocking::{now, run};
use crate::directory::GroupConfig;
use crate::environment::Lane;
use crate::gossip::{Figures, GroupReport, MemberReport};
use crate::host::Host;
use crate::host::files::GroupFiles;
use crate::host::logs::{Membership, OpenLog, lost_log};
use crate::host::store::Store;
use crate::host::term::Term;
use crate::message::Frame;
use crate::peers::Peers;

/// The Raft log that a leader keeps in memory for a replica that is away, and for one that copies the data.
const LOG_BYTES: usize = 16 << 20;
const LOG_BYTES_DURING_COPY: usize = 256 << 20;
/// A replica is ready if it lacks at most so many entries.
const LAG_MAX: u64 = 1000;
/// How long a leader that leaves waits for the running writes and commits.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a leader waits for its successor.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause after a handover has failed, because each attempt interrupts writes.
const HANDOVER_RETRY_PAUSE: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(10);

pub(crate) struct Hosted {
    pub(crate) epoch: u64,
    /// The number of this server among the members.
    pub(super) number: u64,
    pub(crate) store: Arc<Store>,
    pub(crate) log: OpenLog,
    pub(crate) replica: Arc<Replica>,
    pub(super) links: Arc<GroupLinks>,
    /// A copy of [`Status::has_forgotten`], which is cheap enough for each read.
    has_forgotten: AtomicBool,
    term: RwLock<Option<Arc<Term>>>,
    figures: Mutex<Figures>,
    failed_handover: Mutex<Option<Instant>>,
    attraction: Mutex<Attraction>,
}

pub(super) struct GroupLinks {
    peers: Weak<Peers>,
    id: GroupId,
    epoch: u64,
    /// The servers by their numbers.
    servers: RwLock<BTreeMap<u64, ServerId>>,
    /// The last sender that is none of them: a leader that has joined after the entries that this replica has.
    stranger: Mutex<Option<ServerId>>,
    pub(super) is_behind: AtomicBool,
    pub(super) has_failed: AtomicBool,
}

impl Links for GroupLinks {
    fn send(&self, to: u64, messages: Vec<Bytes>) {
        // A replica ignores messages for other numbers.
        let server = self.servers.read().get(&to).copied().or_else(|| *self.stranger.lock());
        let Some((peers, server)) = self.peers.upgrade().zip(server) else { return };
        let (leadership, entries): (Vec<_>, Vec<_>) =
            messages.into_iter().partition(|message| is_about_leadership(message));
        for (lane, messages) in [(Lane::Leadership, leadership), (Lane::Entries, entries)] {
            if !messages.is_empty() {
                peers.send(server, lane, Frame::Raft((self.id, self.epoch, messages)));
            }
        }
    }

    fn role_changed(&self, _: Role) {
        self.peers.upgrade().iter().for_each(|peers| peers.wake());
    }

    fn is_behind(&self) {
        self.is_behind.store(true, Ordering::Release);
    }

    fn has_failed(&self) {
        self.has_failed.store(true, Ordering::Release);
    }
}

pub(super) fn failure(error: ReplicaError) -> TableError {
    match error {
        ReplicaError::Storage(error) => error.into(),
        ReplicaError::LogLost => lost_log(),
        other => TableError::unavailable(other.to_string()),
    }
}

/// A server as a member of a group. Its name and address are those in the root.
pub(super) fn member(server: ServerId) -> Member {
    Member { id: Uuid::from_u128(server.0), name: server.to_string(), address: String::new() }
}

fn servers(members: &Members) -> BTreeMap<u64, ServerId> {
    members.by_number.iter().map(|(number, (member, _))| (*number, ServerId(member.id.as_u128()))).collect()
}

/// The epoch of some data, and the number of a server in it.
pub(super) fn identity(disk: &dyn Engine, server: ServerId) -> Result<Option<(u64, u64)>> {
    let epoch = progress(disk.snapshot().as_ref(), EPOCH)?.unwrap_or(0);
    Ok(Replica::members_in(disk).map_err(failure)?.named(&server.to_string()).map(|number| (epoch, number)))
}

impl Hosted {
    /// Starts the replica in a folder. `None` if it has no data, or this server is no member there.
    pub(super) fn open(host: &Arc<Host>, id: GroupId, files: &GroupFiles) -> Result<Option<Self>> {
        let Some(path) = files.data() else { return Ok(None) };
        let disk = host.peers.env.open_engine(&path)?;
        let Some((epoch, number)) = identity(disk.as_ref(), host.peers.own)? else {
            return Ok(disk.shut_down().map(|()| None)?);
        };
        let log = OpenLog::open(host, files, Membership { group: id, epoch, number })?;
        let store = Store::open(&host.peers, id, Arc::clone(&disk))?;
        let servers = RwLock::new(servers(&Replica::members_in(disk.as_ref()).map_err(failure)?));
        let engine = Arc::new(FollowedEngine::new(disk));
        engine.set_read_replica(Some(Arc::clone(&store) as _));
        let links = Arc::new(GroupLinks {
            peers: Arc::downgrade(&host.peers),
            id,
            epoch,
            servers,
            stranger: Mutex::default(),
            is_behind: AtomicBool::new(false),
            has_failed: AtomicBool::new(false),
        });
        let options = ReplicaOptions {
            number,
            engine,
            log: log.store.clone(),
            links: Arc::clone(&links) as _,
            log_bytes_max: LOG_BYTES_DURING_COPY,
            priority: Priority::Voter,
            timeout_factor: host.peers.env.timeout_factor(),
        };
        // Feeds and current reads use the leader, so no client waits until a follower applies an entry.
        let upkeep = Upkeep { kept_bytes_max: LOG_BYTES, announcement_delay: None };
        let verdict = host.inquiry.lock().first_verdict(id);
        let replica = match Replica::start_with(options, upkeep, verdict) {
            Ok(replica) => Arc::new(replica),
            Err(error) => {
                // A repair opens the data again.
                store.reader.shut_down();
                store.disk.shut_down()?;
                return Err(failure(error));
            }
        };
        let status = replica.status();
        host.inquiry.lock().note_opened(id, epoch, &status);
        Ok(Some(Self {
            has_forgotten: AtomicBool::new(status.has_forgotten),
            epoch,
            number,
            store,
            log,
            replica,
            links,
            term: RwLock::default(),
            figures: Mutex::default(),
            failed_handover: Mutex::default(),
            attraction: Mutex::default(),
        }))
    }

    /// Stops the replica. The engines stay open.
    pub(super) fn stop(&self) {
        self.stop_replicating();
        self.store.reader.shut_down();
    }

    /// The same, but reads that have begun can continue.
    pub(super) fn stop_replicating(&self) {
        self.replica.stop();
        self.end_term();
    }

    /// Whether it lacks writes that it has acknowledged, so that it must not serve.
    pub(crate) fn has_forgotten(&self) -> bool {
        self.has_forgotten.load(Ordering::Acquire)
    }

    /// Passes on what the inquiry of this server has found out.
    pub(super) fn follow_inquiry(&self, host: &Host) {
        let Some(verdict) = host.inquiry.lock().take_verdict(self.store.id) else { return };
        if verdict == Verdict::Restored {
            tracing::warn!(
                group = self.store.id.0,
                "the directory of this server is older than what it has acknowledged. Its replica of a partition neither votes nor serves until it has caught up with a leader"
            );
        }
        self.replica.verify(verdict);
    }

    pub(crate) fn receive(&self, from: ServerId, messages: Vec<Bytes>) {
        if !self.links.servers.read().values().any(|server| *server == from) {
            *self.links.stranger.lock() = Some(from);
        }
        messages.into_iter().for_each(|message| self.replica.receive(message));
    }

    pub(crate) fn term(&self) -> Option<Arc<Term>> {
        self.term.read().clone()
    }

    fn end_term(&self) {
        let Some(term) = self.term.write().take() else { return };
        term.update(Participant::end);
        // A term has only one set of tables, because the proposals of this one may still take effect.
        self.replica.end_term(term.number);
        term.writer.shut_down();
    }

    pub(crate) fn report(&self) -> GroupReport {
        let status = self.replica.status();
        let is_leading = self.term().is_some_and(|term| status.role == Role::Leader { term: term.number });
        let members = status.members.by_number.iter().map(|(number, (member, votes))| MemberReport {
            number: *number,
            server: member.id.as_u128(),
            votes: *votes,
            is_ready: is_ready(&status, *number),
        });
        GroupReport {
            id: self.store.id,
            epoch: self.epoch,
            last: (status.last.term, status.last.index),
            is_elected: status.is_elected,
            is_leading,
            members: members.collect(),
            last_number: status.members.last_number,
            figures: if is_leading { self.figures.lock().clone() } else { Figures::default() },
        }
    }

    /// Adds a server that the catalog wants. It is declined until that has taken effect.
    pub(super) fn admit(&self, host: &Host, server: ServerId) -> Answer<()> {
        let members = Replica::members_in(self.store.disk.as_ref()).map_err(failure)?;
        if let Some(number) = members.named(&server.to_string()) {
            // From now on, the log is kept for its copy.
            self.replica.copied(number, false);
            return Ok(());
        }
        if host
            .peers
            .directory()
            .groups
            .get(&self.store.id)
            .is_some_and(|config| config.shard.replicas.contains(&server))
        {
            self.replica.add(member(server));
        }
        Err(Declined::Retry)
    }

    /// Follows the role that Raft gives this replica. `last_term` is the last one that it has begun.
    pub(super) fn follow_role(&self, host: &Arc<Host>, last_term: &mut u64) -> Result<()> {
        let status = self.replica.status();
        self.has_forgotten.store(status.has_forgotten, Ordering::Release);
        *self.links.servers.write() =
            servers(&Replica::members_in(self.store.disk.as_ref()).map_err(failure)?);
        if self.term().is_some_and(|term| status.role != (Role::Leader { term: term.number })) {
            self.end_term();
            host.report();
        }
        if let Role::Leader { term } = status.role
            && term > *last_term
        {
            *last_term = term;
            if self.store.records().row_log_bytes > 0 {
                self.replica.stamp_times();
            }
            *self.term.write() = Some(
                Term::begin(&self.replica, &self.store, term).inspect_err(|_| self.replica.end_term(term))?,
            );
            self.measure();
            host.report();
            tracing::info!(group = self.store.id.0, term, "this server leads a partition");
        }
        Ok(())
    }

    /// The work that is due about twice a second.
    pub(super) fn maintain(&self, host: &Arc<Host>, config: &GroupConfig) -> Answer<()> {
        let shard = &config.shard;
        self.store.trim();
        self.replica.set_full(host.peers.env.disk_full());
        self.replica.set_priority(self.priority(&host.peers, config));
        let Some(term) = self.term() else { return Ok(()) };
        self.measure();
        let status = self.replica.status();
        let surplus = surplus_member(&status, shard);
        surplus
            .filter(|number| *number != self.number)
            .into_iter()
            .for_each(|number| self.replica.remove(number));
        let is_running = |view: ViewId| {
            host.kept.contains((view.server, view.number, self.store.id))
                && host.peers.gossip.read().is_connected(view.server)
        };
        term.update(|participant| participant.end_reservations(|view| !is_running(view)));

        // A leader that cannot settle its commits, as on a full disk, must still be able to leave.
        drop(term.resolve(&host.peers));
        let may_try =
            self.failed_handover.lock().is_none_or(|failed| failed.elapsed() > HANDOVER_RETRY_PAUSE);
        if term.update(|participant| participant.is_ending())
            || may_try && (status.successor.is_some() || surplus == Some(self.number))
        {
            self.leave();
            self.end_term();
            return Ok(());
        }
        term.lift_fences(&host.peers)?;
        term.end_idle_watches()
    }

    fn priority(&self, peers: &Peers, config: &GroupConfig) -> Priority {
        let shard = &config.shard;
        if shard.primary == peers.own {
            return Priority::Preferred;
        }
        if shard.nonvoting.contains(&peers.own) {
            return Priority::Nonvoting;
        }
        if config.is_placed_by_tags {
            return Priority::Voter;
        }

        let distances = Distances {
            root_leader: peers.leader_of_root().and_then(|server| peers.round_trip(server)),
            primary: peers.round_trip(shard.primary),
        };
        let is_attracting = self.attraction.lock().step(self.store.traffic(), distances, now());
        if is_attracting { Priority::Attracting } else { Priority::Voter }
    }

    fn measure(&self) {
        let sizes = |id: &TableId| Some((*id, self.store.reader.sizes(*id).ok()?));
        let figures = self.store.records().tables.keys().filter_map(sizes).collect();
        *self.figures.lock() = figures;
    }

    /// Finishes the running writes, and hands the leadership over if another replica can take it.
    pub(crate) fn leave(&self) {
        let status = self.replica.status();
        let has_successor = status
            .members
            .by_number
            .iter()
            .any(|(number, (_, votes))| *votes && *number != self.number && is_ready(&status, *number));
        let Some(term) = self.term().filter(|_| has_successor) else { return };
        term.update(Participant::end);
        run(term.wait_until(DRAIN_TIMEOUT, |participant| participant.is_idle()));
        self.replica.resign();
        let begun = Instant::now();
        while !matches!(self.replica.status().role, Role::Follower { .. }) {
            if begun.elapsed() > HANDOVER_TIMEOUT {
                *self.failed_handover.lock() = Some(begun);
                return;
            }
            sleep(POLL);
        }
    }
}

fn is_ready(status: &Status, number: u64) -> bool {
    let follows = status.followers.iter().any(|follower| {
        follower.number == number
            && follower.is_connected
            && follower.matched > 0
            && follower.matched + LAG_MAX >= status.committed
    });
    number == status.own || follows && status.members.has_joined(number)
}

/// A member that the catalog does not want, and that the group can do without. The leader comes last.
fn surplus_member(status: &Status, shard: &ShardConfig) -> Option<u64> {
    let servers = servers(&status.members);
    let votes = |number: &u64| status.members.by_number.get(number).is_some_and(|(_, votes)| *votes);
    let is_complete = shard.voting().all(|wanted| {
        servers.iter().any(|(number, server)| *server == wanted && votes(number) && is_ready(status, *number))
    });
    let can_go = |leaving: &u64| {
        let voters = || servers.keys().filter(|number| *number != leaving && votes(number));
        let has_quorum = 2 * voters().filter(|number| is_ready(status, **number)).count() > voters().count();
        has_quorum && (is_complete || !votes(leaving))
    };
    let unwanted =
        servers.iter().filter(|(_, server)| !shard.replicas.contains(server)).map(|(number, _)| *number);
    unwanted.filter(can_go).min_by_key(|number| (*number == status.own, is_ready(status, *number)))
}
