//! When a server starts an election.
//!
//! If two servers started one together, each would vote for itself, and neither might win. So after a leader has failed,
//! the servers take turns, in the order of their numbers. Usually the first one wins. If an election fails nevertheless,
//! its servers wait for random times.

use photondb_base::{Random, SeededRandom};

/// For so many ticks after a message of the leader, a server votes for no other one.
pub(crate) const ELECTION_TICKS: usize = 12;
/// Ticks between the turns of two servers, which are enough for an election.
const TURN_TICKS: usize = 4;
/// The last turn. In a larger cluster, further servers share it.
const TURNS_MAX: usize = 6;

/// The longest timeout.
pub(crate) const TIMEOUT_TICKS_MAX: usize = ELECTION_TICKS + 1 + TURNS_MAX * TURN_TICKS;

pub(crate) struct Elections {
    /// Should differ between servers and starts.
    seed: u64,
    /// The last leader.
    leader: u64,
    /// The elections since then that this server has started.
    started: u64,
}

impl Elections {
    pub(crate) fn new(seed: u64) -> Self {
        Self { seed, leader: 0, started: 0 }
    }

    /// Notes which server leads; 0 if that is unknown.
    pub(crate) fn note_leader(&mut self, leader: u64) {
        if leader != 0 {
            (self.leader, self.started) = (leader, 0);
        }
    }

    pub(crate) fn note_start(&mut self) {
        self.started += 1;
        // Other random times for each election.
        self.seed = self.seed.wrapping_add(1);
    }

    /// Number of ticks without a message of the leader after which a server starts an election.
    pub(crate) fn timeout(&self, own: u64, voters: impl Iterator<Item = u64>) -> usize {
        let delay = if self.started == 0 {
            voters.filter(|voter| *voter < own && *voter != self.leader).count().min(TURNS_MAX) * TURN_TICKS
        } else {
            SeededRandom::new(self.seed).below(ELECTION_TICKS as u64) as usize
        };
        // The ticks of the others are at other moments. After one more, they have also waited long enough to vote.
        ELECTION_TICKS + 1 + delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_take_turns_after_a_leader_has_failed() {
        let timeout = |own, leader| {
            let mut elections = Elections::new(own);
            elections.note_leader(leader);
            elections.timeout(own, 1..=3)
        };
        assert_eq!([1, 2].map(|own| timeout(own, 3)), [13, 17]);
        assert_eq!([2, 3].map(|own| timeout(own, 1)), [13, 17]);
        assert_eq!([1, 2, 3].map(|own| timeout(own, 0)), [13, 17, 21]);
    }

    #[test]
    fn later_elections_start_at_random() {
        let mut elections = Elections::new(7);
        elections.note_leader(2);
        let timeouts: Vec<usize> = (0..50)
            .map(|_| {
                elections.note_start();
                elections.timeout(1, 1..=3)
            })
            .collect();
        assert!(timeouts.iter().all(|timeout| (13..25).contains(timeout)), "{timeouts:?}");
        assert!((13..25).all(|timeout| timeouts.contains(&timeout)), "{timeouts:?}");
        elections.note_leader(3);
        assert_eq!(elections.timeout(1, 1..=3), 13);
        assert_eq!(elections.timeout(50, 1..=50), TIMEOUT_TICKS_MAX);
    }
}
