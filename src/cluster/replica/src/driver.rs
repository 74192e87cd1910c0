//! Calls the node, and carries out what it decides. Never waits for a disk, because the other servers would elect another
//! leader meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_storage::{Engine, StorageError, WhenReached};

use crate::apply::{Applier, Committed};
use crate::error::ReplicaError;
use crate::log_store::LogStore;
use crate::node::{Node, NodeOptions, Refusal, TICK};
use crate::pool::Pool;
use crate::progress::Role;
use crate::proposals::{Done, Proposal};
use crate::replica::{Input, Links, Shared};
use crate::runner::{Caller, Runner};
use crate::save::Save;
use crate::workers::{ApplyQueue, Unsynced, sync_job};

/// While earlier changes are under way, further ones wait up to this time. Then they share messages and syncs, which
/// cost more than the changes themselves.
const GATHER_MAX: Duration = Duration::from_millis(4);
/// After a commit, its writers often write again. The next proposal waits for them at most as long as the commit took,
/// which is what they would lose by missing it. That limit is at least this time, and at most [`GATHER_MAX`].
const REGROUP_MIN: Duration = Duration::from_micros(800);
/// Fewer writers are not waited for, because they probably work independently.
const GROUP_MIN: usize = 4;
/// Interval at which the status is updated.
const STATUS_PERIOD: Duration = Duration::from_millis(500);
/// Interval at which applied entries are synced to disk. The Raft log keeps them until then. Longer intervals make
/// longer syncs, which delay those of the Raft log on the same disk.
const SYNC_PERIOD: Duration = Duration::from_millis(250);
/// A tick that follows another one sooner is ignored, because leases rely on their length. That happens after one has waited.
const TICK_MIN: Duration = TICK.saturating_sub(Duration::from_millis(2));
/// Committed entries up to this size in bytes are applied by the worker that then stores the next ones, which takes less time
/// than waking a second worker.
const BRIEF_APPLY_BYTES_MAX: usize = 16 * 1024;

/// What the nodes of a replica have in common. A repair needs a new node.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) log: LogStore,
    pub(crate) links: Arc<dyn Links>,
    pub(crate) shared: Arc<Shared>,
    /// See [`Upkeep::announcement_delay`](crate::Upkeep::announcement_delay).
    pub(crate) announcement_delay: Option<Duration>,
}

/// Why a node ends.
pub(crate) enum End {
    Stopped,
    /// Another node will continue.
    Repair,
    Failed(ReplicaError),
}

pub(crate) struct Driver {
    node: Node,
    engine: Arc<dyn Engine>,
    log: LogStore,
    links: Arc<dyn Links>,
    shared: Arc<Shared>,
    announcement_delay: Option<Duration>,
    apply_queue: Arc<ApplyQueue>,
    ticked_at: Instant,
    stated_at: Instant,
    /// The last applied entry, if no job syncs it yet.
    unsynced: Option<Unsynced>,
    /// When the last sync of applied entries has ended. `None` during one.
    synced_at: Option<Instant>,
    /// The alarm that the pool has.
    alarm: Option<Instant>,
    /// The callers that wait for a confirmation, by its number.
    confirming: Vec<(u64, WhenReached)>,
    /// When the first proposal has arrived that the node does not know yet, or when it could have been proposed.
    proposed_at: Option<Instant>,
    /// Number of writers whose batches are proposed and not committed.
    under_way: usize,
    /// When the node received the last proposals.
    handed_over_at: Instant,
    /// How long it took to commit the last proposals that are committed.
    commit_time: Duration,
    /// When the first change was committed that the other servers do not know to be committed.
    committed_at: Option<Instant>,
}

/// How much of a time is left that has begun at a moment. `None` if it has not begun.
fn remaining(begun: Option<Instant>, time: Duration) -> Option<Duration> {
    begun.map(|begun| time.saturating_sub(begun.elapsed()))
}

impl Driver {
    pub(crate) fn open(options: NodeOptions, setup: Setup) -> Result<Self, ReplicaError> {
        let Setup { engine, log, links, shared, announcement_delay } = setup;
        let node = Node::open(options, engine.as_ref(), log.engine().as_ref())?;
        *shared.status.lock() = node.status();
        let now = Instant::now();
        Ok(Self {
            node,
            apply_queue: ApplyQueue::new(Applier::open(Arc::clone(&engine))?),
            engine,
            log,
            links,
            shared,
            announcement_delay,
            ticked_at: now,
            stated_at: now,
            unsynced: None,
            synced_at: Some(now),
            alarm: None,
            confirming: Vec::new(),
            proposed_at: None,
            under_way: 0,
            handed_over_at: now,
            commit_time: Duration::ZERO,
            committed_at: None,
        })
    }

    /// Handles some inputs, and carries out what follows from them. If the node ends, the later ones are left.
    pub(crate) fn round(
        &mut self,
        inputs: &mut impl Iterator<Item = Input>,
        runner: &Arc<Runner>,
        caller: Caller,
    ) -> Result<(), End> {
        for input in inputs {
            self.handle(input, runner)?;
        }
        self.propose_if_due(runner);
        self.announce_if_due();
        let has_started_job = self.advance(runner).map_err(End::Failed)?;

        // A worker takes the alarm over at the end of its job, which saves waking one.
        if self.set_alarm(runner) && caller == Caller::Other && !has_started_job {
            Pool::shared().watch_alarms();
        }
        Ok(())
    }

    /// Ends all waiting.
    pub(crate) fn end(
        mut self: Box<Self>,
        end: &End,
        unhandled: impl Iterator<Item = Input>,
        runner: &Arc<Runner>,
    ) {
        self.shared.set_lease(Default::default());
        if !matches!(end, End::Repair) {
            self.shared.proposals.refuse_further();
        }
        self.abandon_all(runner);
        unhandled.for_each(Input::refuse);

        if let End::Failed(error) = end {
            report_failure(&self.shared, self.links.as_ref(), error);
        }
    }

    fn handle(&mut self, input: Input, runner: &Arc<Runner>) -> Result<(), End> {
        match input {
            Input::Message(message) => self.node.receive(message),
            Input::Proposed => self.proposed_at = self.proposed_at.or_else(|| Some(Instant::now())),
            Input::Confirm { term, done } => match self.node.role() == (Role::Leader { term }) {
                true => self.confirming.push((self.node.confirm(), done)),
                false => done(Err(StorageError::LeadershipLost)),
            },
            Input::Add(member) => self.node.add(&member),
            Input::Remove(number) => self.node.remove(number),
            Input::Update(number, member) => self.node.update(number, &member),
            Input::Saved(number) => self.node.saved(number),
            Input::Applied(applied) => {
                self.unsynced = Some(Unsynced { position: applied.position, index: applied.id.index });
                self.node.applied(applied);
            }
            Input::AppliedDurably(index) => {
                self.synced_at = Some(Instant::now());
                self.node.applied_durably(index);
            }
            Input::Full(is_full) => self.node.set_full(is_full),
            Input::OnReserve(is_on_reserve) => self.node.is_on_reserve = is_on_reserve,
            Input::Copied { to, ok } => self.node.copied(to, ok),
            Input::SuspendVote(number) => self.node.suspend_vote(number),
            Input::Verify(verdict) => {
                self.node.verify(verdict).map_err(End::Failed)?;
                *self.shared.status.lock() = self.node.status();
            }
            Input::Resign => self.node.resign(),
            Input::EndTerm(term) => self.node.end_term(term),
            Input::Priority(priority) => self.node.set_priority(priority),
            Input::SpareLogBytes(bytes) => self.node.options.spare_log_bytes_max = bytes,
            Input::Announce => self.node.announce(),
            Input::Tick => self.tick(runner),
            Input::Alarm => self.alarm = None,
            Input::Repair => return Err(End::Repair),
            Input::Failed => return Err(End::Failed(ReplicaError::Stopped)),
            Input::Stop => return Err(End::Stopped),
        }
        Ok(())
    }

    fn tick(&mut self, runner: &Arc<Runner>) {
        if self.ticked_at.elapsed() < TICK_MIN {
            return;
        }
        self.ticked_at = Instant::now();
        self.node.tick(Duration::from_micros(self.shared.now_us()));

        if self.synced_at.is_some_and(|synced_at| synced_at.elapsed() >= SYNC_PERIOD)
            && let Some(last) = self.unsynced.take()
        {
            self.synced_at = None;
            Pool::shared().run(sync_job(Arc::clone(&self.engine), last, runner.begin_work()));
        }
    }

    /// Gives the pool the next deadline. Returns whether that is a new one.
    fn set_alarm(&mut self, runner: &Arc<Runner>) -> bool {
        let proposal = self.proposed_at.map(|begun| begun + self.gathering_max());
        let announcement = self.committed_at.zip(self.announcement_delay).map(|(begun, delay)| begun + delay);
        let next = proposal.into_iter().chain(announcement).min();
        if next == self.alarm {
            return false;
        }
        self.alarm = next;
        Pool::shared().set_alarm(Arc::downgrade(runner) as _, next);
        next.is_some()
    }

    /// How long proposals wait for further ones.
    fn gathering_max(&self) -> Duration {
        if self.node.is_proposing() { GATHER_MAX } else { self.commit_time.clamp(REGROUP_MIN, GATHER_MAX) }
    }

    /// Proposes the batches that have arrived, unless they should wait for earlier or further ones.
    fn propose_if_due(&mut self, runner: &Arc<Runner>) {
        let is_proposing = self.node.is_proposing();
        if !is_proposing && self.under_way > 0 {
            self.commit_time = self.handed_over_at.elapsed();
            let returning = std::mem::take(&mut self.under_way);
            self.shared.proposals.expect(if returning < GROUP_MIN { 0 } else { returning });
            self.proposed_at = self.proposed_at.map(|_| Instant::now());
        }
        let left = remaining(self.proposed_at, self.gathering_max());
        let is_due = |left: Duration| left.is_zero() || !is_proposing && self.shared.proposals.are_complete();
        if !left.is_some_and(is_due) {
            return;
        }
        (self.proposed_at, self.handed_over_at) = (None, Instant::now());
        let (proposals, writers) = self.shared.proposals.take();
        self.under_way += writers;
        let mut proposals = proposals.into_iter().peekable();
        while let Some(Proposal { term, .. }) = proposals.peek() {
            let term = *term;
            let of_term = std::iter::from_fn(|| proposals.next_if(|next| next.term == term));
            let batches = of_term.map(|proposal| (proposal.number, proposal.batch)).collect();
            self.propose(term, batches, runner);
        }
    }

    fn propose(&mut self, term: u64, batches: Vec<([u8; 16], Bytes)>, runner: &Arc<Runner>) {
        let numbers: Vec<[u8; 16]> = batches.iter().map(|(number, _)| *number).collect();
        let refused = match self.node.propose_all(term, batches) {
            Ok(()) => return,
            Err(Refusal::NotLeading) => None,
            Err(Refusal::Full) => self.shared.full(),
        };
        let writers = numbers.into_iter().flat_map(|number| self.shared.proposals.take_writers(number));
        fail_writers(writers.collect(), refused.unwrap_or(StorageError::LeadershipLost), runner);
    }

    /// Sends the other servers the position up to which the log is committed, unless the next change soon contains it.
    fn announce_if_due(&mut self) {
        let left = self.announcement_delay.and_then(|delay| remaining(self.committed_at, delay));
        if left.is_some_and(|left| left.is_zero()) {
            self.node.announce();
        }
        let has_unannounced = self.node.has_unannounced();
        self.committed_at = has_unannounced.then(|| self.committed_at.unwrap_or_else(Instant::now));
        self.shared.has_unannounced.store(has_unannounced, Ordering::Release);
    }

    /// Carries out what the node has decided. Returns whether a worker has got a job.
    fn advance(&mut self, runner: &Arc<Runner>) -> Result<bool, ReplicaError> {
        let ready = self.node.ready()?;
        // Before the messages that may let another server lead.
        self.shared.set_lease(self.node.lease());
        if ready.role.is_some() || self.stated_at.elapsed() >= STATUS_PERIOD {
            self.stated_at = Instant::now();
            *self.shared.status.lock() = self.node.status();
        }
        if let Some(role) = ready.role {
            if !matches!(role, Role::Leader { .. }) {
                self.abandon_all(runner);
            }
            self.links.role_changed(role);
        }
        if ready.abandons_proposals {
            fail_writers(self.shared.proposals.abandon(), StorageError::LeadershipLost, runner);
        }

        send(self.links.as_ref(), ready.messages);
        let has_started_job = self.start_jobs(ready.saves, ready.committed, runner);

        if let Some(number) = ready.confirmed {
            self.end_confirmations(number, &Ok(()));
        }
        if ready.is_behind {
            self.links.is_behind();
        }
        Ok(has_started_job)
    }

    /// Passes work on to the workers. Returns false if those that are running take it.
    fn start_jobs(&self, saves: Vec<Save>, committed: Vec<Committed>, runner: &Arc<Runner>) -> bool {
        let is_brief = committed.iter().map(Committed::bytes).sum::<usize>() <= BRIEF_APPLY_BYTES_MAX;
        let applying = if committed.is_empty() { None } else { self.apply_queue.push(committed, runner) };
        let saving = if saves.is_empty() { None } else { self.log.push(saves, &self.links, runner) };

        let pool = Pool::shared();
        match (applying, saving) {
            (None, None) => return false,
            (Some(applying), Some(saving)) if is_brief => pool.run_in_turn(applying, saving),
            (applying, saving) => saving.into_iter().chain(applying).for_each(|job| pool.run(job)),
        }
        true
    }

    /// Ends the waiting for proposals and confirmations, because this server does not lead any more.
    fn abandon_all(&mut self, runner: &Arc<Runner>) {
        fail_writers(self.shared.proposals.abandon(), StorageError::LeadershipLost, runner);
        self.end_confirmations(u64::MAX, &Err(StorageError::LeadershipLost));
    }

    fn end_confirmations(&mut self, up_to: u64, result: &Result<(), StorageError>) {
        for (_, done) in self.confirming.extract_if(.., |(number, _)| *number <= up_to) {
            done(result.clone());
        }
    }
}

/// Reports that a replica has ended. As this server is silent from now on, the others elect another leader.
pub(crate) fn report_failure(shared: &Shared, links: &dyn Links, error: &ReplicaError) {
    tracing::error!(reason = %error, "replication has stopped");
    let mut status = shared.status.lock();
    status.role = Role::Unknown;
    status.has_diverged = matches!(error, ReplicaError::Diverged);
    drop(status);

    links.role_changed(Role::Unknown);
    links.has_failed();
}

/// Sends an error to writers. They release locks then, which the thread that runs the driver may need or hold. So a worker does it.
fn fail_writers(writers: Vec<Done>, error: StorageError, runner: &Arc<Runner>) {
    if writers.is_empty() {
        return;
    }
    let work = runner.begin_work();
    Pool::shared().run(Box::new(move || {
        writers.into_iter().for_each(|done| done(Err(error.clone())));
        drop(work);
    }));
}

/// Sends messages, those for the same server together.
pub(crate) fn send(links: &dyn Links, messages: Vec<(u64, Bytes)>) {
    let mut by_server: BTreeMap<u64, Vec<Bytes>> = BTreeMap::new();
    for (to, message) in messages {
        by_server.entry(to).or_default().push(message);
    }
    for (to, messages) in by_server {
        links.send(to, messages);
    }
}
