//! The thread that calls the node. It never waits for a disk, because the other servers would elect another
//! leader meanwhile.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_storage::{StorageError, WhenReached};

use crate::apply::Committed;
use crate::error::ReplicaError;
use crate::node::{Node, Refusal, TICK};
use crate::progress::Role;
use crate::proposals::Proposal;
use crate::repair::Repair;
use crate::replica::{Input, Links, Shared};
use crate::save::Save;

/// Maximum number of inputs that are handled together. Their entries share one sync to disk.
const INPUTS_PER_ROUND_MAX: usize = 4096;
/// While earlier changes are under way, further ones wait up to this time. Then they share messages and syncs, which
/// cost more than the changes themselves.
const GATHER_MAX: Duration = Duration::from_millis(4);
/// After a commit, its writers often write again. The next proposal waits for them at most as long as the commit took,
/// which is what they would lose by missing it. That limit is at least this time, and at most [`GATHER_MAX`].
const REGROUP_MIN: Duration = Duration::from_micros(800);
/// Fewer writers are not waited for, because they probably work independently.
const GROUP_MIN: usize = 4;
/// The other servers learn from the next change that earlier ones are committed. If none follows within this time, they
/// receive a message about that.
const ANNOUNCEMENT_DELAY: Duration = Duration::from_millis(2);
/// Interval at which the status is updated.
const STATUS_PERIOD: Duration = Duration::from_millis(500);

/// A repair, and who waits for it.
pub(crate) type RepairRequest = (Repair, Sender<()>);

pub(crate) struct Driver {
    node: Node,
    links: Arc<dyn Links>,
    saves: Sender<Save>,
    committed: Sender<Vec<Committed>>,
    shared: Arc<Shared>,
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
    pub(crate) fn new(
        node: Node,
        links: Arc<dyn Links>,
        saves: Sender<Save>,
        committed: Sender<Vec<Committed>>,
        shared: Arc<Shared>,
    ) -> Self {
        Self {
            node,
            links,
            saves,
            committed,
            shared,
            confirming: Vec::new(),
            proposed_at: None,
            under_way: 0,
            handed_over_at: Instant::now(),
            commit_time: Duration::ZERO,
            committed_at: None,
        }
    }

    /// Returns when the replica is stopped, or with a repair that was requested.
    pub(crate) fn run(mut self, inputs: &Receiver<Input>) -> Result<Option<RepairRequest>, ReplicaError> {
        // The Raft library panics when it finds a contradiction.
        let result = catch_unwind(AssertUnwindSafe(|| self.work(inputs)));
        self.shared.set_lease(Default::default());
        self.shared.proposals.abandon();
        self.end_confirmations(u64::MAX, &Err(StorageError::LeadershipLost));
        result.unwrap_or(Err(ReplicaError::Contradiction))
    }

    fn work(&mut self, inputs: &Receiver<Input>) -> Result<Option<RepairRequest>, ReplicaError> {
        let (mut ticked_at, mut stated_at) = (Instant::now(), Instant::now());
        loop {
            let until_tick = TICK.saturating_sub(ticked_at.elapsed());
            let deadlines = [
                remaining(self.proposed_at, self.gathering_max()),
                remaining(self.committed_at, ANNOUNCEMENT_DELAY),
            ];
            match inputs.recv_timeout(deadlines.into_iter().flatten().fold(until_tick, Duration::min)) {
                Ok(input) => {
                    let more = inputs.try_iter().take(INPUTS_PER_ROUND_MAX);
                    for input in std::iter::once(input).chain(more) {
                        match input {
                            Input::Stop => return Ok(None),
                            Input::Repair(request) => return Ok(Some(request)),
                            Input::Failed => return Err(ReplicaError::Stopped),
                            input => self.handle(input),
                        }
                    }
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(None),
            }
            if ticked_at.elapsed() >= TICK {
                ticked_at = Instant::now();
                self.node.tick(Duration::from_micros(self.shared.now_us()));
            }
            self.propose_if_due();
            self.announce_if_due();
            let is_status_due = stated_at.elapsed() >= STATUS_PERIOD;
            if self.advance()? || is_status_due {
                stated_at = Instant::now();
                *self.shared.status.lock() = self.node.status();
            }
        }
    }

    fn handle(&mut self, input: Input) {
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
            Input::Applied(applied) => self.node.applied(applied),
            Input::AppliedDurably(index) => self.node.applied_durably(index),
            Input::Full(is_full) => self.node.set_full(is_full),
            Input::OnReserve(is_on_reserve) => self.node.is_on_reserve = is_on_reserve,
            Input::Copied { to, ok } => self.node.copied(to, ok),
            Input::Resign => self.node.resign(),
            Input::EndTerm(term) => self.node.end_term(term),
            Input::Priority(priority) => self.node.set_priority(priority),
            Input::SpareLogBytes(bytes) => self.node.options.spare_log_bytes_max = bytes,
            Input::Announce => self.node.announce(),
            Input::Repair(_) | Input::Failed | Input::Stop => {}
        }
    }

    /// How long proposals wait for further ones.
    fn gathering_max(&self) -> Duration {
        if self.node.is_proposing() { GATHER_MAX } else { self.commit_time.clamp(REGROUP_MIN, GATHER_MAX) }
    }

    /// Proposes the batches that have arrived, unless they should wait for earlier or further ones.
    fn propose_if_due(&mut self) {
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
            self.propose(term, batches);
        }
    }

    fn propose(&mut self, term: u64, batches: Vec<([u8; 16], Bytes)>) {
        let numbers: Vec<[u8; 16]> = batches.iter().map(|(number, _)| *number).collect();
        let refused = match self.node.propose_all(term, batches) {
            Ok(()) => return,
            Err(Refusal::NotLeading) => None,
            Err(Refusal::Full) => self.shared.full(),
        };
        let refused = refused.unwrap_or(StorageError::LeadershipLost);
        numbers.into_iter().for_each(|number| self.shared.proposals.finish(number, Err(refused.clone())));
    }

    /// Sends the other servers the position up to which the log is committed, unless the next change soon contains it.
    fn announce_if_due(&mut self) {
        if remaining(self.committed_at, ANNOUNCEMENT_DELAY).is_some_and(|left| left.is_zero()) {
            self.node.announce();
        }
        let has_unannounced = self.node.has_unannounced();
        self.committed_at = has_unannounced.then(|| self.committed_at.unwrap_or_else(Instant::now));
        self.shared.has_unannounced.store(has_unannounced, Ordering::Release);
    }

    /// Carries out what the node has decided. Returns whether its role has changed.
    fn advance(&mut self) -> Result<bool, ReplicaError> {
        let ready = self.node.ready()?;
        // Before the messages that may let another server lead.
        self.shared.set_lease(self.node.lease());
        if let Some(role) = ready.role {
            if !matches!(role, Role::Leader { .. }) {
                self.shared.proposals.abandon();
                self.end_confirmations(u64::MAX, &Err(StorageError::LeadershipLost));
            }
            *self.shared.status.lock() = self.node.status();
            self.links.role_changed(role);
        }
        if ready.abandons_proposals {
            self.shared.proposals.abandon();
        }
        send(self.links.as_ref(), ready.messages);
        for save in ready.saves {
            // The other threads end after this one, or after a failure, which they report.
            drop(self.saves.send(save));
        }
        if !ready.committed.is_empty() {
            drop(self.committed.send(ready.committed));
        }
        if let Some(number) = ready.confirmed {
            self.end_confirmations(number, &Ok(()));
        }
        if ready.is_behind {
            self.links.is_behind();
        }
        Ok(ready.role.is_some())
    }

    fn end_confirmations(&mut self, up_to: u64, result: &Result<(), StorageError>) {
        for (_, done) in self.confirming.extract_if(.., |(number, _)| *number <= up_to) {
            done(result.clone());
        }
    }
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
