//! What a leader does for the other servers: it shortens the log, repeats
//! lost requests, and hands the leadership over if it can no longer write.

use std::time::Duration;

use raft::eraftpb::ConfChangeType;
use raft::{ProgressState, SnapshotStatus};

use crate::member::Member;
use crate::node::Node;
use crate::priority::Priority;
use crate::progress::{Follower, Role, Status};
use crate::save::Save;

/// Interval of the upkeep in ticks.
pub(crate) const UPKEEP_TICKS: u64 = 10;
/// A server that has not answered for so long counts as disconnected.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// If a server is still connected so many rounds after the leader has asked it to copy the data, it may not
/// have received the request, which is repeated.
const MISSED_ROUNDS_MIN: u32 = 10;
/// How long the leader keeps the changes for a server that copies the data and does not answer.
const COPY_TIMEOUT: Duration = Duration::from_secs(600);
/// If the disk of the leader has not stored anything for so long, another server should lead.
const STALL_MAX: Duration = Duration::from_secs(5);
/// How long writes wait for space on the disk, if they were accepted before it was full.
const FULL_PATIENCE: Duration = Duration::from_secs(5);

/// What a server knows about another one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Peer {
    /// When it last answered.
    pub(crate) heard: Duration,
    /// Whether its disk is full.
    pub(crate) is_full: bool,
    /// For how many rounds it has been up to date, with the same priority.
    pub(crate) steady_rounds: u32,
    /// The priority that it has reported to this leader.
    pub(crate) priority: Option<Priority>,
    /// For how many rounds it has been connected and has had to copy the data.
    copying_rounds: u32,
    /// Since when it has been joining.
    joining_since: Option<Duration>,
    /// Until when it may need the changes since its copy of the data.
    copying_until: Duration,
}

impl Peer {
    pub(crate) fn new(now: Duration) -> Self {
        Self { heard: now, ..Self::default() }
    }
}

impl Node {
    /// Changes the name or the address of a server. Only the leader can do that.
    pub fn update(&mut self, number: u64, member: &Member) {
        let Some((_, votes)) = self.members.by_number.get(&number) else { return };
        let kind = if *votes { ConfChangeType::AddNode } else { ConfChangeType::AddLearnerNode };
        self.change(kind, number, member.encode());
    }

    pub(crate) fn peer(&mut self, number: u64) -> &mut Peer {
        self.peers.entry(number).or_default()
    }

    /// How long another server has not answered this leader.
    pub(crate) fn silence(&self, number: u64) -> Duration {
        let heard = self.peers.get(&number).map_or(Duration::ZERO, |peer| peer.heard);
        self.now.saturating_sub(heard.max(self.elected))
    }

    /// The state of the cluster, as this server sees it.
    pub fn status(&self) -> Status {
        let is_leader = matches!(self.role, Role::Leader { .. });
        let followers = if is_leader { self.followers() } else { Vec::new() };
        Status {
            own: self.options.number,
            role: self.role,
            is_elected: self.elected_term().is_some(),
            has_forgotten: self.has_forgotten(),
            was_restored: self.recovery.was_restored,
            is_unverified: self.recovery.is_unverified,
            opened: self.recovery.opened,
            kept: self.raft.raft.raft_log.committed.min(self.raft.raft.raft_log.persisted),
            has_diverged: false,
            members: self.members.clone(),
            last: self.raft.store().last(),
            committed: self.raft.raft.raft_log.committed,
            applied: self.applied.index,
            successor: self.successor(&followers),
            followers,
        }
    }

    pub(crate) fn followers(&self) -> Vec<Follower> {
        let others = self.raft.raft.prs().iter().filter(|(number, _)| **number != self.options.number);
        let follower = |(number, progress): (&u64, &raft::Progress)| Follower {
            number: *number,
            matched: progress.matched,
            is_connected: self.silence(*number) < SILENCE_MAX,
            is_full: self.peers.get(number).is_some_and(|peer| peer.is_full),
        };
        let mut followers: Vec<_> = others.map(follower).collect();
        followers.sort_by_key(|follower| follower.number);
        followers
    }

    /// Hands the leadership over to the server with the highest priority, and among equals to the most up to date.
    pub fn resign(&mut self) {
        let votes = |follower: &&Follower| self.votes(follower.number) && follower.is_connected;
        let followers = self.followers();
        let rank = |f: &&Follower| (!f.is_full, self.current_priority(f.number), f.matched);
        let best = followers.iter().filter(votes).max_by_key(rank).map(|follower| follower.number);
        if let Some(best) = self.successor(&followers).or(best) {
            self.transfer(best);
        }
    }

    /// Ends a term of this server without a successor. An election follows.
    pub fn end_term(&mut self, term: u64) {
        if self.elected_term() == Some(term) {
            self.raft.raft.become_follower(term, 0);
        }
    }

    fn transfer(&mut self, successor: u64) {
        if let Role::Leader { term } = self.role {
            self.resigned = term;
            self.raft.transfer_leader(successor);
        }
    }

    pub(crate) fn votes(&self, number: u64) -> bool {
        self.members.by_number.get(&number).is_some_and(|(_, votes)| *votes)
    }

    /// Notes that another server has finished copying the data from this one, or has failed.
    pub fn copied(&mut self, to: u64, ok: bool) {
        let status = if ok { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.raft.report_snapshot(to, status);
        self.peer(to).copying_until = self.now + COPY_TIMEOUT;
    }

    pub(crate) fn maintain(&mut self) {
        if self.elected_term().is_some() {
            self.repeat_requests();
        }
        if matches!(self.role, Role::Leader { .. }) {
            self.repeat_commit();
            self.adjust_votes();
            self.make_way();
        }
        self.shorten_log();
    }

    /// Removes old entries. More are kept as long as a server needs them that copies the data, or has just done that.
    fn shorten_log(&mut self) {
        let members: Vec<u64> = self.members.by_number.keys().copied().collect();
        let stored = members.into_iter().filter_map(|number| self.stored_after_copy(number));
        let unneeded = stored.min().unwrap_or(u64::MAX).min(self.durable);
        let spare = unneeded.min(self.stored_by_all());
        let limits = [
            (spare, self.options.spare_log_bytes_max),
            (unneeded, self.options.log_bytes_max),
            (self.durable, self.options.log_bytes_during_copy_max),
        ];
        for (index, bytes_max) in limits {
            if let Some(batch) = self.raft.mut_store().shorten(index, bytes_max) {
                self.out.saves.push(Save { number: None, messages: Vec::new(), batches: vec![batch] });
            }
        }
    }

    /// The last entry that no server is known to lack.
    fn stored_by_all(&self) -> u64 {
        if self.elected_term().is_none() {
            return u64::MAX;
        }
        self.raft.raft.prs().iter().map(|(_, progress)| progress.matched).min().unwrap_or(u64::MAX)
    }

    /// The last entry that a server is known to have, if it copies the data or has not caught up since.
    fn stored_after_copy(&mut self, number: u64) -> Option<u64> {
        let has_joined = self.members.has_joined(number);
        let (now, durable, silence) = (self.now, self.durable, self.silence(number));
        let (is_elected, is_follower) =
            (self.elected_term().is_some(), matches!(self.role, Role::Follower { .. }));
        let progress = self.raft.raft.prs().get(number).filter(|_| is_elected);
        let matched = progress.map_or(0, |progress| progress.matched);
        let peer = self.peer(number);
        if is_follower || matched >= durable {
            peer.copying_until = Duration::ZERO;
        }
        peer.joining_since = if has_joined { None } else { peer.joining_since.or(Some(now)) };
        // Only the leader hears from servers that are joining. The others keep the log for some time, because one of
        // them may have to take over.
        let absence = peer.joining_since.map(|since| if is_elected { silence } else { now - since });
        let is_joining = absence.is_some_and(|absence| absence < COPY_TIMEOUT);
        (is_joining || now < peer.copying_until).then_some(matched)
    }

    /// Asks servers again that have to copy the data and may not know it.
    fn repeat_requests(&mut self) {
        let wanted = |progress: &raft::Progress| progress.state == ProgressState::Snapshot;
        let wanted = self.raft.raft.prs().iter().filter(|(_, progress)| wanted(progress));
        let wanted: Vec<u64> = wanted.map(|(number, _)| *number).collect();
        for (number, peer) in &mut self.peers {
            peer.copying_rounds = if wanted.contains(number) { peer.copying_rounds + 1 } else { 0 };
        }
        for number in wanted {
            if self.silence(number) >= SILENCE_MAX {
                continue;
            }
            self.peer(number).copying_until = self.now + COPY_TIMEOUT;
            if self.peer(number).copying_rounds >= MISSED_ROUNDS_MIN {
                self.raft.report_snapshot(number, SnapshotStatus::Failure);
            }
        }
    }

    /// Sends the commit index in an append to connected followers that have not confirmed it. Heartbeats announce it
    /// sooner, but have a connection of their own, which can stall for seconds after an outage. Meanwhile, a follower
    /// would store each entry, and apply it only with the next one.
    fn repeat_commit(&mut self) {
        let commit = self.announceable();
        let lacks_commit = |progress: &raft::Progress| {
            progress.state == ProgressState::Replicate && progress.committed_index < commit
        };
        for follower in self.followers() {
            if follower.is_connected && self.raft.raft.prs().get(follower.number).is_some_and(lacks_commit) {
                self.raft.raft.send_append(follower.number);
            }
        }
    }

    /// Whether a server with more space should lead.
    pub(crate) fn lacks_space(&self) -> bool {
        self.full_since.is_some() || self.is_on_reserve
    }

    /// If this leader cannot write, hands the leadership over, provided that the others can do without it.
    /// Otherwise it continues to answer reads.
    fn make_way(&mut self) {
        let stalled = self.saving.front().is_some_and(|(_, began)| self.now - *began > STALL_MAX);
        if self.lacks_space() || stalled {
            let is_able = |f: &&Follower| self.votes(f.number) && f.is_connected && !f.is_full;
            let followers = self.followers();
            let able: Vec<_> = followers.iter().filter(is_able).collect();
            let voters = self.members.by_number.values().filter(|(_, votes)| *votes).count();
            if able.len() > voters / 2
                && let Some(best) = able.iter().max_by_key(|follower| follower.matched)
            {
                self.transfer(best.number);
            }
        }
        match self.full_since {
            Some(since) if self.now - since > FULL_PATIENCE && self.proposed > self.applied.index => {
                self.out.abandons_proposals |= !self.has_abandoned;
                self.has_abandoned = true;
            }
            // The next term begins after the abandoned proposals have been applied or dropped.
            None if self.has_abandoned => {
                let raft = &mut self.raft.raft;
                raft.become_follower(raft.term, 0);
            }
            _ => {}
        }
    }
}
