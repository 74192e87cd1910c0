//! Raft for one server, as a state machine without threads, disks, connections and clocks.

mod invariants;
mod options;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use photondb_storage::{Batch, Engine, Poison};
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, Entry, EntryType, Message, MessageType};
use raft::{CAMPAIGN_TRANSFER, Config, RawNode, StateRole};

pub use self::options::NodeOptions;
use crate::apply::{self, Applied, Committed};
use crate::elections::{ELECTION_TICKS, Elections, TIMEOUT_TICKS_MAX};
use crate::error::ReplicaError;
use crate::format::encoded;
use crate::log::{EntryId, RaftLog};
use crate::member::{Member, Members};
use crate::priority::Priority;
use crate::progress::Role;
use crate::reads::{Confirmations, Lease};
use crate::recovery::{Recovery, open_log};
use crate::save::Save;
use crate::upkeep::{Peer, UPKEEP_TICKS};

/// Interval of [`Node::tick`], in which all timeouts are measured.
pub const TICK: Duration = Duration::from_millis(50);
/// Interval in ticks at which a leader asks the others for a confirmation that it leads, which is also a heartbeat.
/// Three fit into an election timeout, and two into a lease. These messages are most of the work of an idle server.
const CONFIRMATION_TICKS: usize = 4;
/// Interval in ticks of the library's own heartbeats. They matter only until the leader has committed its first entry,
/// because it gets no confirmations before. Each is sent together with a request for a confirmation, so that idle servers
/// exchange fewer packets.
const HEARTBEAT_TICKS: usize = 2 * CONFIRMATION_TICKS;
/// Maximum size of the entries in a message, in bytes. A single entry may be larger.
const MESSAGE_BYTES_MAX: u64 = 1024 * 1024;
/// Maximum number of messages that a follower has not answered. They are in memory until then.
const MESSAGES_IN_FLIGHT_MAX: usize = 32;
/// A follower accepts no further entries while so many bytes are committed and not applied.
const UNAPPLIED_BYTES_MAX: usize = 256 * 1024 * 1024;

/// What has to be done after calls of a node, in this order.
#[derive(Debug, Default)]
pub struct Ready {
    /// The new role, if it has changed.
    pub role: Option<Role>,
    /// The outcome of the proposals that wait is unknown, so waiting for them must end.
    pub abandons_proposals: bool,
    /// Messages to send, with their receivers. They may be lost.
    pub messages: Vec<(u64, Bytes)>,
    /// Changes of the stored log. Writing them may take long, and must not delay the calls of the node.
    pub saves: Vec<Save>,
    /// Entries to apply. This may take long, too.
    pub committed: Vec<Committed>,
    /// The last call of [`Node::confirm`] that has succeeded, and with it all earlier ones.
    pub confirmed: Option<u64>,
    /// The leader's log no longer contains the entries that this server lacks, so it must copy all data.
    pub is_behind: bool,
}

/// Why a proposal was refused. It has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// This server does not lead in the term of the proposal.
    NotLeading,
    /// The disk of this server is full.
    Full,
}

/// Raft for one server.
pub struct Node {
    pub(crate) raft: RawNode<RaftLog>,
    pub(crate) options: NodeOptions,
    pub(crate) now: Duration,
    ticks: u64,
    elections: Elections,
    pub(crate) role: Role,
    /// When this server was elected, if it leads.
    pub(crate) elected: Duration,
    /// The last applied entry.
    pub(crate) applied: EntryId,
    /// The last applied entry that is durable.
    pub(crate) durable: u64,
    /// The servers according to the last applied entry.
    pub(crate) members: Members,
    /// The servers according to the last committed entry.
    committed_members: Members,
    /// The highest number that this server has given to another one.
    last_number: u64,
    /// What this server knows about others.
    pub(crate) peers: BTreeMap<u64, Peer>,
    /// The saves that are under way, and when they began.
    pub(crate) saving: VecDeque<(u64, Duration)>,
    /// Size of the committed entries that are not applied yet.
    unapplied_bytes: usize,
    /// Since when the disk is full.
    pub(crate) full_since: Option<Duration>,
    /// Whether only the reserve of the disk is left, which suffices for deletions.
    pub(crate) is_on_reserve: bool,
    /// The last entry that this server has proposed.
    pub(crate) proposed: u64,
    /// The last committed entry that the other servers know.
    announced: u64,
    /// The last entry that they may know to be committed, if this server leads.
    announceable: u64,
    /// Whether proposals were abandoned in this term. They can still take effect, so nothing may be
    /// evaluated any more in this term.
    pub(crate) has_abandoned: bool,
    pub(crate) recovery: Recovery,
    confirmations: Confirmations,
    /// The last term in which this server has tried to hand the leadership over. The message to the
    /// successor may arrive at any time, so there is no lease in that term.
    pub(crate) resigned: u64,
    pub(crate) out: Ready,
    /// That of the data. A broken invariant in any layer ends the node, so that another server leads.
    poison: Poison,
}

impl Node {
    /// Reads the state of a member from its engines. If the data was copied from another server, begins a
    /// new log.
    pub fn open(options: NodeOptions, engine: &dyn Engine, log: &dyn Engine) -> Result<Self, ReplicaError> {
        let (applied, members) =
            apply::read(engine)?.ok_or(ReplicaError::Damaged("the list of members is missing"))?;
        let (stored, recovery) = open_log(log, options.log_trees, options.number, applied, &members)?;
        let config = Config {
            id: options.number,
            election_tick: options.scaled(ELECTION_TICKS),
            max_election_tick: options.scaled(TIMEOUT_TICKS_MAX) + 1,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied: applied.index,
            max_size_per_msg: MESSAGE_BYTES_MAX,
            max_inflight_msgs: MESSAGES_IN_FLIGHT_MAX,
            check_quorum: true,
            pre_vote: true,
            // Instead of a message for each commit, further changes announce it.
            skip_bcast_commit: true,
            ..Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let mut node = Self {
            raft: RawNode::new(&config, stored, &logger)?,
            elections: Elections::new(options.seed),
            options,
            now: Duration::ZERO,
            ticks: 0,
            role: Role::Unknown,
            elected: Duration::ZERO,
            applied,
            durable: applied.index,
            committed_members: members.clone(),
            members,
            last_number: 0,
            peers: BTreeMap::new(),
            saving: VecDeque::new(),
            unapplied_bytes: 0,
            full_since: None,
            is_on_reserve: false,
            proposed: 0,
            announced: 0,
            announceable: applied.index,
            has_abandoned: false,
            recovery,
            confirmations: Confirmations::default(),
            resigned: 0,
            out: Ready::default(),
            poison: engine.poison().clone(),
        };
        node.verify(options.verdict)?;
        Ok(node)
    }

    /// Must be called every [`TICK`], with the time since any fixed moment. After a pause, a single call is
    /// enough: other servers need time to answer before this one starts an election.
    pub fn tick(&mut self, now: Duration) {
        self.now = now;
        self.ticks += 1;
        if self.recovery.is_unverified {
            return;
        }
        let raft = &mut self.raft.raft;
        // The library would draw the timeout from the system.
        self.elections.note_leader(raft.leader_id);
        let voters = self.members.by_number.iter().filter(|(_, (_, votes))| *votes);
        let timeout = self.elections.timeout(self.options.number, voters.map(|(number, _)| *number));
        let timeout = self.options.scaled(if raft.promotable() { timeout } else { TIMEOUT_TICKS_MAX });
        raft.set_randomized_election_timeout(timeout);
        let is_candidate = raft.state != StateRole::Leader && raft.election_elapsed + 1 >= timeout;
        if is_candidate && self.members.nonvoting.contains(&self.options.number) && !raft.promotable() {
            // The library would let it follow a lost leader for ever.
            raft.become_follower(raft.term, 0);
        } else if is_candidate && self.has_forgotten() {
            self.abstain();
        } else if !is_candidate || self.saving.is_empty() {
            // A server that waits for its disk could neither store its vote nor lead.
            if is_candidate {
                self.elections.note_start();
            }
            self.raft.tick();
        }
        let is_due = self.raft.raft.heartbeat_elapsed().is_multiple_of(CONFIRMATION_TICKS);
        if matches!(self.role, Role::Leader { .. }) && is_due {
            self.confirm();
        }
        self.announce();
        if self.ticks.is_multiple_of(UPKEEP_TICKS) {
            self.maintain();
        }
    }

    /// Handles a message from another server.
    pub fn receive(&mut self, message: Bytes) {
        let Ok(mut message) = Message::parse_from_carllerche_bytes(&message) else { return };
        // Another server may have had this address before.
        if message.to != self.options.number || !self.check_history(&mut message) {
            return;
        }
        let committed = self.raft.raft.raft_log.committed;
        match message.msg_type {
            // Changes are only valid on the server that has evaluated them, so followers forward none.
            MessageType::MsgPropose | MessageType::MsgReadIndex => return,
            // Before it was restarted, this server may have confirmed a leader, whose lease relies on that.
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote
                if self.ticks < ELECTION_TICKS as u64 && message.context != CAMPAIGN_TRANSFER =>
            {
                return;
            }
            MessageType::MsgTimeoutNow if !self.saving.is_empty() => return,
            MessageType::MsgSnapshot => {
                let wanted = message.take_snapshot().take_metadata();
                let is_known = wanted.index <= committed
                    || self.raft.raft.raft_log.match_term(wanted.index, wanted.term);
                if !is_known && (message.term < self.raft.raft.term || self.request_copy()) {
                    return;
                }
                // This server has the entries already. As a snapshot, the message would commit them, although the
                // leader may not have applied them yet. An empty append gets the same answer without that.
                message.msg_type = MessageType::MsgAppend;
                (message.index, message.log_term) =
                    if is_known { (wanted.index, wanted.term) } else { (0, 0) };
            }
            MessageType::MsgAppend if !has_consecutive_entries(&message) => return,
            // The leader sends them again.
            MessageType::MsgAppend if self.unapplied_bytes > UNAPPLIED_BYTES_MAX => return,
            MessageType::MsgAppendResponse => self.peer(message.from).heard = self.now,
            MessageType::MsgHeartbeatResponse => {
                let (now, is_full) = (self.now, std::mem::take(&mut message.reject));
                let peer = self.peer(message.from);
                (peer.heard, peer.is_full) = (now, is_full);
                let priority = Priority::read_from(&message);
                if peer.priority.replace(priority) != Some(priority) {
                    peer.steady_rounds = 0;
                }
            }
            _ => {}
        }
        if let Err(error) = self.raft.step(message) {
            tracing::debug!(%error, "Raft has refused a message");
        }
    }

    /// Proposes a batch that was evaluated in a term. The number identifies it when it is applied.
    pub fn propose(&mut self, term: u64, number: [u8; 16], batch: Vec<u8>) -> Result<(), Refusal> {
        self.propose_all(term, vec![(number, batch)])
    }

    /// Proposes several batches, which share the messages to other servers. If they are refused, none takes effect.
    pub fn propose_all<B: Into<Bytes>>(
        &mut self,
        term: u64,
        batches: Vec<([u8; 16], B)>,
    ) -> Result<(), Refusal> {
        if self.role != (Role::Leader { term }) || self.raft.raft.term != term {
            return Err(Refusal::NotLeading);
        }
        if self.full_since.is_some() || self.has_abandoned {
            return Err(Refusal::Full);
        }
        let entry = |(number, data): ([u8; 16], B)| Entry {
            context: Bytes::copy_from_slice(&number),
            data: data.into(),
            ..Entry::default()
        };
        let message = Message {
            msg_type: MessageType::MsgPropose,
            from: self.options.number,
            entries: batches.into_iter().map(entry).collect(),
            ..Message::default()
        };
        let raft = &mut self.raft.raft;
        // Raft refuses changes while it hands the leadership over.
        raft.step(message).map_err(|_| Refusal::NotLeading)?;
        self.proposed = raft.raft_log.last_index();
        // The messages with the changes contain it.
        self.announced = self.announceable();
        Ok(())
    }

    /// Whether a proposal of this server is not committed yet.
    pub(crate) fn is_proposing(&self) -> bool {
        self.proposed > self.raft.raft.raft_log.committed
    }

    /// Asks the other servers whether this one still leads. [`Ready::confirmed`] reports when a majority
    /// has confirmed it. There is no answer if the role changes before.
    pub fn confirm(&mut self) -> u64 {
        let number = self.confirmations.begin(self.now);
        self.raft.read_index(number.to_be_bytes().to_vec());
        number
    }

    /// Until when this server may answer reads.
    pub fn lease(&self) -> Lease {
        match self.role {
            Role::Leader { term } if self.elected_term() == Some(term) && self.resigned != term => {
                Lease { term, until: self.confirmations.valid_until() }
            }
            _ => Lease::default(),
        }
    }

    /// Adds a server that copies the data. It votes as soon as it is up to date. Only the leader can do
    /// that.
    pub fn add(&mut self, member: &Member) {
        // A server repeats its request if it receives no answer.
        if self.committed_members.by_number.values().any(|(known, _)| known.id == member.id) {
            return;
        }
        // A number is never used again, even if adding the server fails.
        self.last_number = self.last_number.max(self.members.last_number) + 1;
        self.change(ConfChangeType::AddLearnerNode, self.last_number, member.encode());
    }

    /// Removes another server. Only the leader can do that.
    pub fn remove(&mut self, number: u64) {
        if number != self.options.number {
            self.change(ConfChangeType::RemoveNode, number, Vec::new());
        }
    }

    pub(crate) fn change(&mut self, kind: ConfChangeType, node_id: u64, context: Vec<u8>) {
        self.propose_change(ConfChange {
            change_type: kind,
            node_id,
            context: context.into(),
            ..ConfChange::default()
        });
    }

    pub(crate) fn propose_change(&mut self, change: ConfChange) {
        if matches!(self.role, Role::Leader { .. })
            && let Err(error) = self.raft.propose_conf_change(Vec::new(), change)
        {
            tracing::debug!(%error, "Raft has refused a change of the servers");
        }
    }

    /// Notes that a save is durable.
    pub fn saved(&mut self, number: u64) {
        while self.saving.pop_front_if(|(open, _)| *open <= number).is_some() {}
        self.raft.on_persist_ready(number);
    }

    /// Notes that an entry is applied.
    pub fn applied(&mut self, applied: Applied) {
        self.applied = applied.id;
        self.announceable = self.announceable.max(applied.id.index);
        self.unapplied_bytes = self.unapplied_bytes.saturating_sub(applied.bytes);
        if let Some(members) = applied.members {
            self.members = members;
        }
    }

    /// Notes that the entries up to this index are applied durably.
    pub fn applied_durably(&mut self, index: u64) {
        self.durable = index;
    }

    /// Notes whether the disk is full. Then this server refuses proposals, and hands the leadership over if
    /// the others have space.
    pub fn set_full(&mut self, is_full: bool) {
        self.full_since = is_full.then(|| self.full_since.unwrap_or(self.now));
    }

    /// This server's current role.
    pub fn role(&self) -> Role {
        self.role
    }

    /// The term in which Raft has elected this server, if it leads. It may lack changes of earlier leaders
    /// that are committed, so only [`Role::Leader`] allows it to evaluate anything.
    pub fn elected_term(&self) -> Option<u64> {
        (self.raft.raft.state == StateRole::Leader).then_some(self.raft.raft.term)
    }

    /// What has to be done now. Must be called after other calls, at the latest before the next
    /// [`Node::tick`].
    pub fn ready(&mut self) -> Result<Ready, ReplicaError> {
        if self.recovery.has_diverged {
            return Err(ReplicaError::Diverged);
        }
        if self.poison.broken().is_some() {
            self.poison.check()?;
        }

        while self.raft.has_ready() {
            let mut ready = self.raft.ready();
            self.poison.enforce(self.check_ready(&ready))?;
            for state in ready.take_read_states() {
                let number = state.request_ctx.first_chunk().map_or(0, |number| u64::from_be_bytes(*number));
                self.confirmations.end(number);
                self.out.confirmed = self.out.confirmed.max(Some(number));
            }
            let committed = ready.take_committed_entries();
            if let Some(first) = committed.first()
                && first.entry_type == EntryType::EntryConfChange
                && self.unapplied_bytes == 0
            {
                // Clients do not see it, and the others need it for the next election.
                self.announceable = first.index;
            }
            self.send(ready.take_messages())?;
            let promises = ready.take_persisted_messages();
            let (number, entries, vote) = (ready.number(), ready.take_entries(), ready.hs().cloned());
            let log = self.raft.mut_store();
            let batches = match &vote {
                // Only the commit index has changed, which need not be stored.
                Some(vote) if !ready.must_sync() => {
                    log.commit(vote.commit);
                    Vec::new()
                }
                vote => log.append(entries, vote.as_ref()),
            };
            self.raft.advance_append_async(ready);
            self.save(number, batches, promises)?;
            self.hand_over(committed)?;
        }
        self.poison.enforce(self.check_log_start())?;
        self.check_floor();
        self.update_role();
        Ok(std::mem::take(&mut self.out))
    }

    /// The last committed entry that the other servers may know. They apply no change before the leader: otherwise, a
    /// client could read it at one of them, and an older state at the leader afterwards.
    pub(crate) fn announceable(&self) -> u64 {
        self.raft.raft.raft_log.committed.min(self.announceable)
    }

    /// Whether this server leads and the others do not know all entries that they may apply.
    pub(crate) fn has_unannounced(&self) -> bool {
        self.raft.raft.state == StateRole::Leader && self.announced < self.announceable()
    }

    /// Sends the commit index to the other servers, unless messages with later entries have already carried it. This also
    /// happens at every tick.
    pub fn announce(&mut self) {
        if self.has_unannounced() {
            self.announced = self.announceable();
            self.raft.ping();
        }
    }

    fn send(&mut self, messages: Vec<Message>) -> Result<(), ReplicaError> {
        let (is_full, commit_max) = (self.lacks_space(), self.announceable());
        for mut message in messages {
            self.poison.enforce(self.check_sendable(&message))?;
            self.name_acknowledged(&mut message);
            if message.msg_type == MessageType::MsgHeartbeatResponse {
                self.options.priority.write_to(&mut message);
            }
            self.out.messages.push(encode(message, is_full, commit_max));
        }
        Ok(())
    }

    /// Sends messages when the changes are stored that they promise.
    fn save(&mut self, number: u64, batches: Vec<Batch>, promises: Vec<Message>) -> Result<(), ReplicaError> {
        let is_heartbeat = |message: &Message| message.msg_type == MessageType::MsgHeartbeatResponse;
        let (heartbeats, promises): (Vec<_>, Vec<_>) = promises.into_iter().partition(is_heartbeat);
        self.send(heartbeats)?;
        if batches.is_empty() && self.saving.is_empty() {
            self.send(promises)?;
            self.raft.on_persist_ready(number);
        } else if !batches.is_empty() || !promises.is_empty() {
            let messages =
                promises.into_iter().map(|message| encode(message, false, self.announceable())).collect();
            self.saving.push_back((number, self.now));
            self.out.saves.push(Save { number: Some(number), messages, batches });
        }
        Ok(())
    }

    /// Returns committed entries for applying them.
    fn hand_over(&mut self, entries: Vec<Entry>) -> Result<(), ReplicaError> {
        let Some(last) = entries.last().map(|entry| entry.index) else { return Ok(()) };
        self.poison.enforce(self.check_applicable(last))?;

        for entry in &entries {
            self.unapplied_bytes += entry.data.len();
            if entry.entry_type == EntryType::EntryConfChange {
                let change = ConfChange::parse_from_carllerche_bytes(&entry.data);
                let change =
                    change.map_err(|_| ReplicaError::Damaged("a change of servers is unreadable"))?;
                let members = self.raft.apply_conf_change(&change)?;
                self.raft.mut_store().set_members(members);
                self.committed_members.change(&change);
                self.peers.insert(change.node_id, Peer::new(self.now));
            }
        }
        self.raft.advance_apply_to(last);
        let raft = &mut self.raft.raft;
        if raft.state == StateRole::Leader && !raft.promotable() {
            // This server was removed.
            raft.become_follower(raft.term, 0);
        }
        self.out.committed.extend(entries.into_iter().map(Committed::from));
        Ok(())
    }

    fn update_role(&mut self) {
        let (term, leader) = (self.raft.raft.term, self.raft.raft.leader_id);
        let role = match self.raft.raft.state {
            StateRole::Leader if self.applied.term == term => Role::Leader { term },
            StateRole::Leader => Role::Unknown,
            _ if leader == 0 => Role::Unknown,
            _ => Role::Follower { leader },
        };
        if role != self.role {
            self.role = role;
            self.out.role = Some(role);
            self.confirmations.clear();
            for peer in self.peers.values_mut() {
                peer.priority = None;
                peer.steady_rounds = 0;
            }
            (self.elected, self.has_abandoned) = (self.now, false);
        }
    }
}

/// The library trusts the indexes in a message.
fn has_consecutive_entries(append: &Message) -> bool {
    (1..).zip(&append.entries).all(|(offset, entry)| append.index.checked_add(offset) == Some(entry.index))
}

fn encode(mut message: Message, is_full: bool, commit_max: u64) -> (u64, Bytes) {
    match message.msg_type {
        // The library ignores this field of answers to heartbeats.
        MessageType::MsgHeartbeatResponse => message.reject = is_full,
        MessageType::MsgAppend | MessageType::MsgHeartbeat => message.commit = message.commit.min(commit_max),
        _ => {}
    }
    (message.to, encoded(&message).into())
}

#[cfg(test)]
mod tests;
