//! Servers whose directory was restored from an older snapshot, as a whole or in part.
//!
//! Raft assumes that a server keeps what it has acknowledged. One that has forgotten entries finds out at its start, if its
//! log does not fit its data, or from the heartbeats, which name the last entry that it has acknowledged. It then stores
//! a *floor*. Until its log has reached the floor again, it is no candidate, and only votes for servers that have.
//!
//! Without a leader, a replica cannot find out by itself. So it may start with a pending [`Verdict`], which its server supplies.

use bytes::Bytes;
use photondb_storage::{Batch, Engine};
use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, StateRole};

use crate::apply;
use crate::error::ReplicaError;
use crate::format::encoded;
use crate::log::{COPY_REQUESTED, EntryId, RaftLog};
use crate::log_store::LogTrees;
use crate::member::Members;
use crate::node::Node;
use crate::save::Save;

/// The key of the floor.
const FLOOR: &[u8] = b"floor";
/// The key that marks a floor from a [`Verdict`]. Such a floor also holds for the only voter.
const RESTORED: &[u8] = b"restored";
/// The floor of a server that has lost its log, until a leader reaches it.
const UNKNOWN: EntryId = EntryId { index: u64::MAX, term: u64::MAX };

/// What a server has found out about the files with which a replica has started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Nothing yet. The replica ignores all messages, and starts no election.
    Pending,
    /// Nobody knows of anything that they lack.
    Intact,
    /// They may lack acknowledged entries. The replica votes again when it has caught up with a leader.
    Restored,
}

/// What a server knows about the history of its directory.
#[derive(Default)]
pub(crate) struct Recovery {
    /// See [`Status::is_unverified`](crate::Status::is_unverified).
    pub(crate) is_unverified: bool,
    /// See [`Status::opened`](crate::Status::opened).
    pub(crate) opened: Option<u64>,
    /// See [`Status::was_restored`](crate::Status::was_restored).
    pub(crate) was_restored: bool,
    /// No entry that this server has acknowledged is later. `None` if it has forgotten none.
    floor: Option<EntryId>,
    /// Whether this server and a leader have committed different entries.
    pub(crate) has_diverged: bool,
    /// Whether the data is a new copy, of which no leader knows yet.
    has_new_copy: bool,
    has_requested_copy: bool,
    has_explained_waiting: bool,
}

fn voters(members: &Members) -> Vec<u64> {
    members.conf_state().voters
}

fn floor_batch(trees: LogTrees, floor: Option<EntryId>) -> Batch {
    let mut batch = Batch::new();
    match floor {
        Some(floor) => batch.put(trees.state, FLOOR, floor.encode()),
        None => {
            batch.delete(trees.state, FLOOR);
            batch.delete(trees.state, RESTORED);
        }
    }
    batch
}

/// Fails if some data has no log, or if its only voter would not start with this one. Changes nothing.
pub fn check_log(data: &dyn Engine, log: &dyn Engine, trees: LogTrees) -> Result<(), ReplicaError> {
    let Some((applied, members)) = apply::read(data)? else { return Ok(()) };
    let stored = RaftLog::read(log, trees, members.conf_state())?;
    if voters(&members).len() == 1 {
        return log_of_only_voter(stored, applied).map(drop);
    }
    stored.map(drop).ok_or(ReplicaError::LogLost)
}

/// The only voter has no leader to catch up with, so its log must continue its data.
fn log_of_only_voter(stored: Option<RaftLog>, applied: EntryId) -> Result<RaftLog, ReplicaError> {
    let log = stored.ok_or(ReplicaError::LogLost)?;
    if applied.index < log.start().index {
        return Err(ReplicaError::DataOlderThanLog);
    }
    log.continuing(applied).ok_or(ReplicaError::LogLost)
}

/// Reads the log of a server. Begins a new one if it does not continue the data, and other voters have the entries.
pub(crate) fn open_log(
    engine: &dyn Engine,
    trees: LogTrees,
    own: u64,
    applied: EntryId,
    members: &Members,
) -> Result<(RaftLog, Recovery), ReplicaError> {
    let snapshot = engine.snapshot();
    let stored_floor =
        snapshot.get(trees.state, FLOOR)?.map(|floor| EntryId::decode(&floor).unwrap_or(UNKNOWN));
    let is_copy = snapshot.get(trees.state, COPY_REQUESTED)?.is_some();
    let is_restored = snapshot.get(trees.state, RESTORED)?.is_some();
    let voters = voters(members);
    let (log, lost) = match RaftLog::read(engine, trees, members.conf_state())? {
        stored if voters == [own] => (Some(log_of_only_voter(stored, applied)?), None),
        Some(log) if applied.index < log.start().index => (None, Some(log.last())),
        log => match log.and_then(|log| log.continuing(applied)) {
            Some(log) => (Some(log), None),
            // A new server has no log yet, and does not vote.
            None => (None, (!is_copy && voters.contains(&own)).then_some(UNKNOWN)),
        },
    };
    // A repair has given up what the only voter had lost before.
    let floor = stored_floor.max(lost).filter(|_| voters != [own] || is_restored);
    if floor != stored_floor {
        engine.wait_durable(engine.append(floor_batch(trees, floor))?)?;
    }
    if lost.is_some() {
        tracing::warn!(
            "the data and the replication log of this server do not belong together, or the log is lost. It catches up with the leader"
        );
    }
    let recovery = Recovery {
        is_unverified: true,
        opened: log.as_ref().filter(|_| floor.is_none()).map(|log| log.last().index),
        floor,
        has_new_copy: is_copy && log.is_none(),
        has_explained_waiting: is_restored,
        ..Recovery::default()
    };
    if let Some(log) = log {
        return Ok((log, recovery));
    }
    RaftLog::create(engine, trees, applied)?;
    let log = RaftLog::load(engine, trees, applied, members.conf_state())?;
    Ok((log.ok_or(ReplicaError::Damaged("the new log is missing"))?, recovery))
}

impl Node {
    /// Whether this server lacks entries that it may have acknowledged.
    pub(crate) fn has_forgotten(&self) -> bool {
        self.recovery.floor.is_some()
    }

    /// Acts on a verdict. [`Verdict::Restored`] may also follow [`Verdict::Intact`].
    pub fn verify(&mut self, verdict: Verdict) -> Result<(), ReplicaError> {
        match verdict {
            Verdict::Pending => {}
            Verdict::Intact => {
                let was_unverified = std::mem::take(&mut self.recovery.is_unverified);
                let is_alone = self.members.by_number.keys().eq([&self.options.number]);
                if was_unverified && is_alone && !self.has_forgotten() {
                    // A single server need not wait for the election timeout.
                    self.raft.campaign()?;
                }
            }
            Verdict::Restored => {
                self.recovery.is_unverified = false;
                self.recovery.floor = Some(UNKNOWN);
                // Whoever gives the verdict also explains it.
                self.recovery.has_explained_waiting = true;
                self.abstain();

                let mut batch = floor_batch(self.options.log_trees, self.recovery.floor);
                batch.put(self.options.log_trees.state, RESTORED, []);
                self.save_durably(batch, Vec::new());
            }
        }
        Ok(())
    }

    /// Compares a message with the history of this server. Returns whether Raft may handle it.
    pub(crate) fn check_history(&mut self, message: &mut Message) -> bool {
        match message.msg_type {
            _ if self.recovery.is_unverified => false,
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => self.may_vote_for(message),
            MessageType::MsgTimeoutNow => !self.has_forgotten(),
            MessageType::MsgHeartbeatResponse if message.term == self.raft.raft.term => {
                self.correct_progress(message);
                true
            }
            MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot
                if message.term >= self.raft.raft.term =>
            {
                if !self.agrees_with_leader(message) {
                    return false;
                }
                if message.msg_type == MessageType::MsgHeartbeat {
                    self.check_heartbeat(message);
                }
                true
            }
            _ => true,
        }
    }

    fn may_vote_for(&self, request: &Message) -> bool {
        let last = EntryId { index: request.index, term: request.log_term };
        // Of two voters, both have stored every committed entry.
        self.recovery.floor.is_none_or(|floor| last >= floor || voters(&self.members).len() == 2)
    }

    /// Whether a leader has the entries that this server has committed, as far as its message shows.
    fn agrees_with_leader(&mut self, message: &Message) -> bool {
        if self.elected_term().is_some() && self.raft.raft.prs().is_singleton() {
            // This server has elected itself with the members of an earlier time.
            self.recovery.has_diverged = true;
            return false;
        }
        let log = &self.raft.raft.raft_log;
        let start = self.raft.store().start();
        let (previous, commit) = match message.snapshot.as_ref().map(|snapshot| snapshot.get_metadata()) {
            Some(wanted) => ((wanted.index, wanted.term), wanted.index),
            None => ((message.index, message.log_term), message.commit),
        };
        let previous = Some(previous).filter(|(_, term)| *term != 0);
        let entries =
            previous.into_iter().chain(message.entries.iter().map(|entry| (entry.index, entry.term)));
        let conflict = entries.take_while(|(index, _)| *index <= log.committed).find(|(index, term)| {
            if *index < start.index { *term > start.term } else { !log.match_term(*index, *term) }
        });
        // Before it has committed the entry, the leader may just not know that it was deposed.
        self.recovery.has_diverged |= conflict.is_some_and(|(index, _)| index <= commit);
        conflict.is_none()
    }

    /// Finds out whether this server still has the entry that it has acknowledged last, and lets the heartbeat commit only
    /// entries that are certainly those of the leader.
    fn check_heartbeat(&mut self, heartbeat: &mut Message) {
        let (log, last) = (&self.raft.raft.raft_log, self.raft.store().last());
        let committed = log.committed;
        // Earlier versions only send the commit index. The term is also missing if the leader has removed the entry.
        let acknowledged = heartbeat.index.max(heartbeat.commit);
        let has_entry = match heartbeat.log_term {
            _ if acknowledged <= committed => Some(true),
            _ if acknowledged > log.last_index() => Some(false),
            0 => (last.term == heartbeat.term).then_some(true),
            term => Some(log.match_term(acknowledged, term)),
        };
        if has_entry != Some(true) {
            heartbeat.commit = heartbeat.commit.min(committed);
        }
        let is_lost = has_entry == Some(false);
        if !is_lost && self.recovery.floor != Some(UNKNOWN) {
            return;
        }
        if !self.has_forgotten() {
            self.recovery.was_restored = true;
            tracing::warn!(
                "the directory of this server is older than what it has acknowledged, as after a restored snapshot. It catches up with the leader"
            );
        }
        // A log with an entry of this term also contains all that were committed in earlier ones.
        let floor = Some(EntryId { index: acknowledged, term: heartbeat.term });
        self.recovery.floor = self.recovery.floor.filter(|known| *known != UNKNOWN).max(floor);
        let notice = is_lost.then(|| (heartbeat.from, encoded(&self.notice_of_loss(heartbeat)).into()));
        self.save_durably(
            floor_batch(self.options.log_trees, self.recovery.floor),
            notice.into_iter().collect(),
        );
    }

    /// The answer to a heartbeat that makes the leader send the lost entries again.
    fn notice_of_loss(&self, heartbeat: &Message) -> Message {
        let mut notice = Message { to: heartbeat.from, from: heartbeat.to, ..Message::default() };
        if heartbeat.index == 0 {
            // Earlier versions only forget what they know about a follower in a new term, which this brings about.
            (notice.msg_type, notice.term) = (MessageType::MsgAppendResponse, heartbeat.term + 1);
        } else {
            (notice.msg_type, notice.term) = (MessageType::MsgHeartbeatResponse, heartbeat.term);
            (notice.reject_hint, notice.reject) = (heartbeat.index, self.lacks_space());
            self.options.priority.write_to(&mut notice);
        }
        notice
    }

    /// Names in a heartbeat the last entry that its receiver has acknowledged. The library ignores these fields.
    pub(crate) fn name_acknowledged(&self, message: &mut Message) {
        if message.msg_type == MessageType::MsgHeartbeat {
            let progress = self.raft.raft.prs().get(message.to);
            let is_current = message.term == self.raft.raft.term;
            message.index = progress.filter(|_| is_current).map_or(0, |progress| progress.matched);
            message.log_term = self.raft.raft.raft_log.term(message.index).unwrap_or(0);
            message.commit = message.commit.min(message.index);
        }
    }

    /// Lets a leader search again where the log of a follower ends, if that has lost entries or has copied the data.
    fn correct_progress(&mut self, response: &Message) {
        let (start, last) = (self.raft.store().start().index, self.raft.raft.raft_log.last_index());
        let is_leader = self.raft.raft.state == StateRole::Leader;
        let Some(progress) = self.raft.raft.mut_prs().get_mut(response.from).filter(|_| is_leader) else {
            return;
        };
        let has_lost = (1..=progress.matched).contains(&response.reject_hint);
        let has_copied = progress.state == ProgressState::Snapshot && response.commit >= start;
        if has_lost {
            progress.matched = 0;
        }
        if has_lost || has_copied {
            progress.become_probe();
            progress.next_idx = last + 1;
        }
    }

    /// Handles the leader's request to copy its data. Returns false if this server should first report where its log ends:
    /// earlier versions repeat their request although the copy is new enough.
    pub(crate) fn request_copy(&mut self) -> bool {
        if std::mem::take(&mut self.recovery.has_new_copy) {
            return false;
        }
        if !std::mem::replace(&mut self.recovery.has_requested_copy, true) {
            let mut batch = Batch::new();
            batch.put(self.options.log_trees.state, COPY_REQUESTED, []);
            self.save_durably(batch, Vec::new());
        }
        self.out.is_behind = true;
        true
    }

    /// Gives up the leader instead of starting an election.
    pub(crate) fn abstain(&mut self) {
        let raft = &mut self.raft.raft;
        raft.become_follower(raft.term, 0);
        if !std::mem::replace(&mut self.recovery.has_explained_waiting, true) {
            tracing::warn!(
                "this server has lost changes that it had acknowledged, and waits for a leader that has them. Start all other servers. If they cannot elect one, run `photondb cluster repair` at the server with the newest data"
            );
        }
    }

    /// Removes the floor if the log has reached it.
    pub(crate) fn check_floor(&mut self) {
        if self.recovery.floor.take_if(|floor| self.raft.store().last() >= *floor).is_some() {
            tracing::info!("this server has all changes again that it had acknowledged");
            self.save_durably(floor_batch(self.options.log_trees, None), Vec::new());
        }
    }

    /// Stores a change after all earlier ones, and then sends messages.
    fn save_durably(&mut self, batch: Batch, messages: Vec<(u64, Bytes)>) {
        // The library numbers its saves from 1.
        self.out.saves.push(Save { number: Some(0), messages, batches: vec![batch] });
    }
}
