//! The replica of a server: a [`Node`](crate::Node) that runs.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::{Clock, Random, SystemClock, SystemRandom};
use photondb_storage::{Engine, ReadSet, Snapshot, StorageError, WhenReached};

use crate::apply::{self, Applied};
use crate::driver::{Driver, Setup, report_failure};
use crate::error::ReplicaError;
use crate::log::{EntryId, RaftLog};
use crate::log_store::{LogStore, LogTrees};
use crate::member::{Member, Members};
use crate::node::NodeOptions;
use crate::priority::Priority;
use crate::progress::{Role, Status};
use crate::proposals::{Done, Proposal, Proposals};
use crate::reads::Lease;
use crate::recovery::Verdict;
use crate::repair::Repair;
use crate::runner::{Caller, Runner};

/// Sends the messages of a replica, and is notified of changes. The calls must not block. They come from any thread that
/// uses the replica.
pub trait Links: Send + Sync {
    /// Sends messages to another server. They may be lost.
    fn send(&self, to: u64, messages: Vec<Bytes>);

    /// The role of this server has changed.
    fn role_changed(&self, role: Role);

    /// The leader's log no longer contains the entries that this server lacks, so it must copy all data.
    /// Until then it continues to vote.
    fn is_behind(&self);

    /// This replica cannot continue until the process starts again. The other servers go on without it.
    fn has_failed(&self);
}

/// Options of a replica.
pub struct ReplicaOptions {
    /// The number of this server among the members.
    pub number: u64,
    /// The engine with the replicated trees.
    pub engine: Arc<dyn Engine>,
    /// The place of the log, in another engine.
    pub log: LogStore,
    /// The connections to other servers.
    pub links: Arc<dyn Links>,
    /// Maximum size of the log in bytes while another server copies the data. If there are more changes meanwhile,
    /// that server has to begin again.
    pub log_bytes_max: usize,
    /// See [`NodeOptions::priority`].
    pub priority: Priority,
    /// See [`NodeOptions::timeout_factor`].
    pub timeout_factor: f64,
}

/// What a leader spends on the other servers.
#[derive(Clone, Copy, Debug)]
pub struct Upkeep {
    /// Maximum size of the log in bytes while no server copies the data.
    pub kept_bytes_max: usize,
    /// The other servers learn from the next change that earlier ones are committed. If none follows within this time, they
    /// receive a message about that. With `None`, that waits for the next tick.
    pub announcement_delay: Option<Duration>,
}

impl Default for Upkeep {
    /// For followers that deliver changefeeds.
    fn default() -> Self {
        Self { kept_bytes_max: usize::MAX, announcement_delay: Some(Duration::from_millis(2)) }
    }
}

/// The part of a server that has found the disk full.
#[derive(Clone, Copy)]
pub(crate) enum Finder {
    /// The job that stores the Raft log.
    Log,
    /// The job that applies changes.
    Data,
    /// The job that syncs them.
    Sync,
    /// The caller of [`Replica::set_full`].
    Server,
}

/// What the jobs and the users of a replica share.
#[derive(Default)]
pub(crate) struct Shared {
    clock: SystemClock,
    pub(crate) status: Mutex<Status>,
    pub(crate) proposals: Proposals,
    /// Why writes are refused, by [`Finder`].
    full: Mutex<[Option<StorageError>; 4]>,
    lease_term: AtomicU64,
    lease_until_us: AtomicU64,
    /// Whether the other servers do not know yet which changes are committed.
    pub(crate) has_unannounced: AtomicBool,
}

impl Shared {
    pub(crate) fn now_us(&self) -> u64 {
        self.clock.monotonic_us()
    }

    pub(crate) fn set_lease(&self, lease: Lease) {
        if self.lease_term.load(Ordering::Relaxed) != lease.term {
            // Readers that see the new end also see the new term.
            self.lease_until_us.store(0, Ordering::Release);
            self.lease_term.store(lease.term, Ordering::Release);
        }
        self.lease_until_us.store(lease.until.as_micros() as u64, Ordering::Release);
    }

    fn has_lease(&self, term: u64) -> bool {
        self.lease_until_us.load(Ordering::Acquire) > self.now_us()
            && self.lease_term.load(Ordering::Acquire) == term
    }

    /// Notes whether the disk is full. Returns whether any [`Finder`] considers it full.
    pub(crate) fn note_full(&self, finder: Finder, error: Option<StorageError>) -> bool {
        let mut full = self.full.lock();
        full[finder as usize] = error;
        full.iter().any(Option::is_some)
    }

    pub(crate) fn has_found_full(&self, finder: Finder) -> bool {
        self.full.lock()[finder as usize].is_some()
    }

    /// Why writes are refused, if the disk is full.
    pub(crate) fn full(&self) -> Option<StorageError> {
        self.full.lock().iter().flatten().next().cloned()
    }
}

pub(crate) enum Input {
    Message(Bytes),
    /// There are new proposals. Only the first and the last expected one are announced.
    Proposed,
    /// Calls back when a majority has confirmed that this server leads in a term.
    Confirm {
        term: u64,
        done: WhenReached,
    },
    Add(Member),
    Remove(u64),
    SuspendVote(u64),
    Update(u64, Member),
    Saved(u64),
    Applied(Applied),
    AppliedDurably(u64),
    /// Whether the disk is full.
    Full(bool),
    /// Whether only the reserve of the disk is left.
    OnReserve(bool),
    Copied {
        to: u64,
        ok: bool,
    },
    Verify(Verdict),
    Resign,
    EndTerm(u64),
    Priority(Priority),
    SpareLogBytes(usize),
    Announce,
    Tick,
    Alarm,
    /// Ends the node, so that another one can continue.
    Repair,
    /// An engine can no longer be used.
    Failed,
    Stop,
}

impl Input {
    /// Discards an input for a node that has ended.
    pub(crate) fn refuse(self) {
        if let Self::Confirm { done, .. } = self {
            done(Err(StorageError::LeadershipLost));
        }
    }
}

/// The replica of a server. Dropping it stops it.
pub struct Replica {
    /// A repair replaces it.
    runner: RwLock<Arc<Runner>>,
    shared: Arc<Shared>,
    engine: Arc<dyn Engine>,
    /// What a repair needs, until the replica is stopped. It keeps the engine of the log open.
    for_repair: Mutex<Option<(NodeOptions, Setup)>>,
    /// Held during a repair.
    repairing: Mutex<()>,
}

impl Replica {
    /// Makes an engine the first server of a new cluster.
    pub fn found(
        engine: &dyn Engine,
        log: &dyn Engine,
        trees: LogTrees,
        member: Member,
    ) -> Result<(), ReplicaError> {
        let first = EntryId { index: 1, term: 1 };
        apply::begin(engine, first, &Members::single(member))?;
        RaftLog::create(log, trees, first)
    }

    /// Starts the replica of a member.
    pub fn start(options: ReplicaOptions) -> Result<Self, ReplicaError> {
        Self::start_with(options, Upkeep::default(), Verdict::Intact)
    }

    /// The same with another upkeep, and with a verdict that may be pending.
    pub fn start_with(
        options: ReplicaOptions,
        upkeep: Upkeep,
        verdict: Verdict,
    ) -> Result<Self, ReplicaError> {
        let ReplicaOptions { number, engine, log, links, log_bytes_max, priority, timeout_factor } = options;
        let seed = SystemRandom::default().next_u64();
        let mut node = NodeOptions {
            priority,
            timeout_factor,
            log_trees: log.trees(),
            verdict,
            ..NodeOptions::new(number, seed)
        };
        node.log_bytes_max = node.log_bytes_max.min(upkeep.kept_bytes_max);
        node.log_bytes_during_copy_max = node.log_bytes_during_copy_max.min(log_bytes_max);

        let shared = Arc::<Shared>::default();
        let setup = Setup {
            engine: Arc::clone(&engine),
            log,
            links,
            shared: Arc::clone(&shared),
            announcement_delay: upkeep.announcement_delay,
        };
        let runner = Runner::start(Driver::open(node, setup.clone())?, Arc::clone(&shared))?;
        Ok(Self {
            runner: RwLock::new(runner),
            shared,
            engine,
            for_repair: Mutex::new(Some((node, setup))),
            repairing: Mutex::default(),
        })
    }

    /// The index of the last entry that an engine contains, or 0 if it belongs to no cluster. A copy of another
    /// server's data must only replace data that is older.
    pub fn applied_in(engine: &dyn Engine) -> Result<u64, ReplicaError> {
        Ok(Self::index_of(engine.snapshot().as_ref())?)
    }

    /// The same for a snapshot.
    pub fn index_of(snapshot: &dyn Snapshot) -> Result<u64, StorageError> {
        Ok(apply::read_applied(snapshot)?.map_or(0, |applied| applied.index))
    }

    /// The members according to the data of an engine. Empty if it belongs to no cluster.
    pub fn members_in(engine: &dyn Engine) -> Result<Members, ReplicaError> {
        Ok(apply::read(engine)?.map(|(_, members)| members).unwrap_or_default())
    }

    /// The last entry whose changes the engine contains.
    pub fn applied(&self) -> Result<u64, ReplicaError> {
        Self::applied_in(self.engine.as_ref())
    }

    /// Handles a message from another server.
    pub fn receive(&self, message: Bytes) {
        self.send(Input::Message(message));
    }

    /// Proposes an encoded batch. It is refused unless this server still leads in the given term. `done`
    /// receives the result.
    pub(crate) fn propose(&self, term: u64, number: [u8; 16], batch: Vec<u8>, done: Done) {
        if self.shared.proposals.add(Proposal { term, number, batch }, done) {
            self.send(Input::Proposed);
        }
    }

    /// Like [`Replica::propose`], unless an earlier batch changes something in `reads`. Returns whether it was proposed.
    pub(crate) fn propose_if(
        &self,
        proposal: Proposal,
        done: Done,
        reads: ReadSet,
    ) -> Result<bool, StorageError> {
        let added = self.shared.proposals.add_if(proposal, done, self.engine.as_ref(), reads)?;
        if added == Some(true) {
            self.send(Input::Proposed);
        }
        Ok(added.is_some())
    }

    /// Makes the entries that this server proposes from now on carry their times.
    pub fn stamp_times(&self) {
        self.shared.proposals.stamp_times();
    }

    /// Whether this server certainly leads in a term, so that no other one has accepted writes.
    pub fn has_lease(&self, term: u64) -> bool {
        self.shared.has_lease(term)
    }

    /// Calls `done` when the other servers have confirmed that this one leads in a term, or when it no longer
    /// does.
    pub fn when_confirmed(&self, term: u64, done: WhenReached) {
        self.send(Input::Confirm { term, done });
    }

    /// Why writes are refused, if the disk is full.
    pub(crate) fn full(&self) -> Option<StorageError> {
        self.shared.full()
    }

    /// Refuses writes with an error, or accepts them again. A server should do that while there is still
    /// some space, because it needs a little to take part in elections and to finish earlier writes. Must be
    /// called regularly, because it also reports to the peers whether the engine has reached its reserve.
    pub fn set_full(&self, error: Option<StorageError>) {
        let is_full = self.shared.note_full(Finder::Server, error);
        self.send(Input::Full(is_full));
        self.send(Input::OnReserve(self.engine.headroom().is_full));
    }

    /// Adds a server that copies the data. It votes as soon as it is up to date. Only the leader can
    /// do that. The members contain the server, with its number, when this has taken effect.
    pub fn add(&self, member: Member) {
        self.send(Input::Add(member));
    }

    /// Removes another server. Only the leader can do that.
    pub fn remove(&self, number: u64) {
        self.send(Input::Remove(number));
    }

    /// See [`Node::suspend_vote`](crate::Node::suspend_vote).
    pub fn suspend_vote(&self, number: u64) {
        self.send(Input::SuspendVote(number));
    }

    /// Changes the name or the address of a server. Only the leader can do that.
    pub fn update(&self, number: u64, member: Member) {
        self.send(Input::Update(number, member));
    }

    /// Must be called when another server has finished copying the data from this one, or has failed.
    pub fn copied(&self, to: u64, ok: bool) {
        self.send(Input::Copied { to, ok });
    }

    /// Sends the other servers the position up to which the log is committed. Otherwise they receive it a little later,
    /// together with further changes.
    pub fn announce(&self) {
        if self.shared.has_unannounced.load(Ordering::Acquire) {
            self.send(Input::Announce);
        }
    }

    /// See [`Node::verify`](crate::Node::verify).
    pub fn verify(&self, verdict: Verdict) {
        self.send(Input::Verify(verdict));
    }

    /// Changes the priority of this server.
    pub fn set_priority(&self, priority: Priority) {
        self.send(Input::Priority(priority));
    }

    /// Changes [`NodeOptions::spare_log_bytes_max`].
    pub fn set_spare_log_bytes_max(&self, bytes: usize) {
        self.send(Input::SpareLogBytes(bytes));
    }

    /// Ends a term of this server without a successor. An election follows.
    pub fn end_term(&self, term: u64) {
        self.send(Input::EndTerm(term));
    }

    /// Hands the leadership over.
    pub fn resign(&self) {
        self.send(Input::Resign);
    }

    /// Makes this server the only member, and waits for that. It continues with its new number. After an error, the
    /// replica has stopped.
    pub fn repair(&self, repair: Repair) -> Result<(), ReplicaError> {
        let _alone = self.repairing.lock();
        let (options, setup) = self.for_repair.lock().clone().ok_or(ReplicaError::Stopped)?;
        let runner = self.runner();
        if runner.send(Input::Repair, Caller::Other).is_some() {
            return Err(ReplicaError::Stopped);
        }
        runner.wait_for_end();

        let options = NodeOptions { number: repair.new_number, ..options };
        let repaired = repair
            .run(&setup.engine, setup.log.engine().as_ref(), setup.log.trees())
            .and_then(|()| Runner::start(Driver::open(options, setup.clone())?, Arc::clone(&self.shared)));
        match repaired {
            Ok(runner) => *self.runner.write() = runner,
            Err(error) => {
                self.shared.proposals.refuse_further();
                report_failure(&self.shared, setup.links.as_ref(), &error);
                self.shared
                    .proposals
                    .abandon()
                    .into_iter()
                    .for_each(|done| done(Err(StorageError::LeadershipLost)));
                return Err(error);
            }
        }

        // A stop during the repair has only reached the earlier node.
        if self.for_repair.lock().is_none() {
            self.stop();
            return Err(ReplicaError::Stopped);
        }
        // The new node refuses those of earlier terms.
        self.send(Input::Proposed);
        Ok(())
    }

    /// Stops replication: proposals that still wait end with an error, and their outcome is unknown.
    pub fn stop(&self) {
        let setup = self.for_repair.lock().take();
        self.send(Input::Stop);
        drop(setup);
    }

    /// Stops the replica, and waits until nothing uses its engines for it.
    pub fn shut_down(&self) {
        self.stop();
        let _after_repair = self.repairing.lock();
        self.runner().wait_for_end();
    }

    /// The state of the cluster.
    pub fn status(&self) -> Status {
        self.shared.status.lock().clone()
    }

    /// The engine with the replicated trees.
    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    fn runner(&self) -> Arc<Runner> {
        Arc::clone(&self.runner.read())
    }

    fn send(&self, input: Input) {
        if let Some(refused) = self.runner().send(input, Caller::Other) {
            refused.refuse();
        }
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.stop();
    }
}
