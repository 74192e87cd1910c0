//! Which servers vote, and which should lead.
//!
//! Each server reports its own priority in its answers to heartbeats. A leader only gives way to a higher one, so servers
//! whose settings disagree cannot pass the leadership back and forth.

use std::time::Duration;

use raft::eraftpb::{ConfChange, ConfChangeType, Message};

use crate::member::NONVOTING_CHANGE;
use crate::node::Node;
use crate::progress::Follower;

/// A new server votes when it lacks at most this many entries.
const LAG_OF_VOTERS_MAX: u64 = 1000;
/// A server gets or loses its vote after it was up to date for this many rounds of the upkeep in a row.
const STEADY_ROUNDS_MIN: u32 = 3;
/// It takes the leadership over after this many, which are ten seconds.
const SUCCESSOR_ROUNDS_MIN: u32 = 20;
/// A server that has answered within this time has done so after those steady rounds began.
const RECENT: Duration = Duration::from_millis(500);

/// The part that a server wants to have in elections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    /// It receives all changes, and counts towards no quorum.
    Nonvoting = 1,
    /// It votes, and may lead.
    #[default]
    Voter = 2,
    /// It should lead whenever it can.
    Preferred = 3,
    /// It should lead instead of a preferred server, because the work currently comes from its neighbourhood.
    Attracting = 4,
}

impl Priority {
    /// The library ignores this field of answers to heartbeats. Earlier versions send 0.
    pub(crate) fn write_to(self, answer: &mut Message) {
        answer.log_term = self as u64;
    }

    pub(crate) fn read_from(answer: &Message) -> Self {
        let is_sent = |priority: &Self| *priority as u64 == answer.log_term;
        [Self::Nonvoting, Self::Preferred, Self::Attracting].into_iter().find(is_sent).unwrap_or_default()
    }
}

impl Node {
    /// Changes the priority of this server.
    pub fn set_priority(&mut self, priority: Priority) {
        self.options.priority = priority;
    }

    /// Gives servers that are up to date a vote, or takes it away, according to their priorities.
    pub(crate) fn adjust_votes(&mut self) {
        let committed = self.raft.raft.raft_log.committed;
        let followers = self.followers();
        for follower in &followers {
            let number = follower.number;
            let is_steady = self.members.by_number.contains_key(&number)
                && follower.is_connected
                && follower.matched > 0
                && follower.matched + LAG_OF_VOTERS_MAX >= committed;
            let peer = self.peer(number);
            peer.steady_rounds = if is_steady { peer.steady_rounds.saturating_add(1) } else { 0 };
            let Some(priority) = peer.priority.filter(|_| peer.steady_rounds >= STEADY_ROUNDS_MIN) else {
                continue;
            };
            if priority > Priority::Nonvoting {
                if !self.votes(number) {
                    self.change(ConfChangeType::AddNode, number, Vec::new());
                }
            } else if !self.members.nonvoting.contains(&number) {
                self.take_vote(number, &followers);
            }
        }
    }

    /// Takes the vote from a server that does not answer this leader. It gets the vote back when it has caught up.
    pub fn suspend_vote(&mut self, number: u64) {
        let followers = self.followers();
        let is_silent = followers.iter().any(|follower| follower.number == number && !follower.is_connected);
        if is_silent && self.votes(number) {
            self.take_vote(number, &followers);
        }
    }

    /// Does nothing if the other voters could not commit afterwards.
    fn take_vote(&mut self, number: u64, followers: &[Follower]) {
        if self.has_quorum_without(number, followers) {
            self.propose_change(ConfChange {
                change_type: ConfChangeType::AddLearnerNode,
                node_id: number,
                id: NONVOTING_CHANGE,
                ..ConfChange::default()
            });
        }
    }

    /// Whether this leader can still commit when a follower has no vote.
    fn has_quorum_without(&self, number: u64, followers: &[Follower]) -> bool {
        let others = || followers.iter().filter(|other| other.number != number && self.votes(other.number));
        let able = 1 + others().filter(|other| self.silence(other.number) < RECENT && !other.is_full).count();
        2 * able > 1 + others().count()
    }

    /// The priority of a follower. It only counts as preferred while it can take over at once.
    pub(crate) fn current_priority(&self, number: u64) -> Priority {
        let peer = self.peers.get(&number).copied().unwrap_or_default();
        let is_ready = peer.steady_rounds > 0 && self.silence(number) < RECENT;
        let priority = peer.priority.unwrap_or_default();
        if is_ready { priority } else { priority.min(Priority::Voter) }
    }

    /// A healthy voter with a higher priority than this leader.
    pub(crate) fn successor(&self, followers: &[Follower]) -> Option<u64> {
        let rank = |follower: &Follower| {
            let peer = self.peers.get(&follower.number)?;
            let is_healthy = self.silence(follower.number) < RECENT
                && !follower.is_full
                && peer.steady_rounds >= SUCCESSOR_ROUNDS_MIN;
            let priority = peer.priority.filter(|priority| *priority > self.options.priority)?;
            (is_healthy && self.votes(follower.number)).then_some((
                priority,
                follower.matched,
                follower.number,
            ))
        };
        followers.iter().filter_map(rank).max().map(|(_, _, number)| number)
    }
}
