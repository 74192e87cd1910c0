//! Draws the leadership of a group to the root's leader, while the group is busy with joint commits.
//!
//! The root's leader coordinates each of them. If the group's leader is near it, reading and asking to prepare cross no distance,
//! and two round trips remain: to the group's followers, and to the root's. Each replica decides for itself, and only raises its
//! own priority. So no message and no entry of the catalog is needed, and a wrong decision costs nothing but a handover.

use std::time::Duration;

/// Servers are distant from this round trip on. Below it, spreading the leaders' work gains more than the shorter way.
const DISTANT: Duration = Duration::from_millis(10);
/// The traffic is judged after periods of this length.
const PERIOD: Duration = Duration::from_secs(2);
/// A period needs so many joint commits.
const COMMITS_MIN: u64 = 4;
/// It may have so many entries for each of them. One takes up to two itself, and other writes need no coordinator.
const ENTRIES_PER_COMMIT_MAX: u64 = 8;
/// The leadership stays for so long after such a period, because each handover makes transactions start again.
const LINGERING_TIME: Duration = Duration::from_secs(60);

/// What a replica has applied so far.
#[derive(Clone, Copy, Debug, Default)]
pub struct Traffic {
    /// The index of its last entry.
    pub entries: u64,
    /// The number of joint commits since it was opened.
    pub joint_commits: u64,
}

/// The round trips from a replica to two servers. Each is `None` if that server is not connected.
#[derive(Clone, Copy, Debug)]
pub struct Distances {
    /// To the leader of the root.
    pub root_leader: Option<Duration>,
    /// To the server that the catalog has chosen to lead the group.
    pub primary: Option<Duration>,
}

/// Whether one replica should lead its group instead of the primary.
#[derive(Default)]
pub struct Attraction {
    period: Option<Period>,
    until: Duration,
}

struct Period {
    begun: Duration,
    traffic: Traffic,
    /// Whether each step has found this server near the root's leader, and far from the primary. A busy machine answers late now and then.
    is_better_placed: bool,
}

impl Attraction {
    /// Returns whether the replica should lead. Must be called about twice a second.
    pub fn step(&mut self, traffic: Traffic, distances: Distances, now: Duration) -> bool {
        let next_period = || Period { begun: now, traffic, is_better_placed: true };
        let period = self.period.get_or_insert_with(next_period);
        period.is_better_placed &= distances.root_leader.is_some_and(|time| time < DISTANT)
            && distances.primary.is_some_and(|time| time >= DISTANT);

        if now >= period.begun + PERIOD {
            if period.is_better_placed && is_mostly_joint(period.traffic, traffic) {
                self.until = now + LINGERING_TIME;
            }
            *period = next_period();
        }

        // The root has elected a server elsewhere, whose neighbours should not have to wait.
        if distances.root_leader.is_some_and(|time| time >= DISTANT) {
            self.until = now;
        }
        now < self.until
    }
}

fn is_mostly_joint(before: Traffic, after: Traffic) -> bool {
    let commits = after.joint_commits - before.joint_commits;
    commits >= COMMITS_MIN && after.entries - before.entries <= ENTRIES_PER_COMMIT_MAX * commits
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(500);
    const FAR: Option<Duration> = Some(Duration::from_millis(40));
    const NEAR: Option<Duration> = Some(Duration::from_millis(1));
    const BESIDE_ROOT: Distances = Distances { root_leader: NEAR, primary: FAR };
    const JOINT: Traffic = Traffic { entries: 4, joint_commits: 2 };

    #[derive(Default)]
    struct Replica {
        attraction: Attraction,
        traffic: Traffic,
        now: Duration,
    }

    impl Replica {
        /// Whether it wants to lead after some time with this traffic in each step.
        fn run(&mut self, time: Duration, added: Traffic, distances: Distances) -> bool {
            let end = self.now + time;
            loop {
                self.now += STEP;
                self.traffic.entries += added.entries;
                self.traffic.joint_commits += added.joint_commits;
                let should_lead = self.attraction.step(self.traffic, distances, self.now);
                if self.now >= end {
                    return should_lead;
                }
            }
        }
    }

    #[test]
    fn joint_commits_draw_the_leadership_until_they_have_ended_for_a_while() {
        let mut replica = Replica::default();
        assert!(!replica.run(PERIOD, JOINT, BESIDE_ROOT));
        assert!(replica.run(STEP, JOINT, BESIDE_ROOT));

        assert!(replica.run(LINGERING_TIME - STEP, Traffic::default(), BESIDE_ROOT));
        assert!(!replica.run(STEP, Traffic::default(), BESIDE_ROOT));
    }

    #[test]
    fn other_traffic_and_other_places_draw_nothing() {
        let cases = [
            (Traffic { entries: 100, joint_commits: 2 }, BESIDE_ROOT),
            (Traffic { entries: 1, joint_commits: 0 }, BESIDE_ROOT),
            (JOINT, Distances { root_leader: NEAR, primary: NEAR }),
            (JOINT, Distances { root_leader: FAR, primary: FAR }),
            (JOINT, Distances { root_leader: NEAR, primary: None }),
        ];
        for (traffic, distances) in cases {
            assert!(!Replica::default().run(10 * PERIOD, traffic, distances), "{traffic:?} {distances:?}");
        }
    }

    #[test]
    fn late_answers_of_a_near_primary_draw_nothing() {
        let mut replica = Replica::default();
        for _ in 0..10 {
            assert!(!replica.run(PERIOD - STEP, JOINT, BESIDE_ROOT));
            assert!(!replica.run(STEP, JOINT, Distances { primary: NEAR, ..BESIDE_ROOT }));
        }
    }

    #[test]
    fn the_wish_outlasts_an_election_unless_a_distant_server_wins() {
        let mut replica = Replica::default();
        assert!(replica.run(2 * PERIOD, JOINT, BESIDE_ROOT));
        assert!(replica.run(2 * PERIOD, JOINT, Distances { root_leader: None, ..BESIDE_ROOT }));
        assert!(!replica.run(STEP, JOINT, Distances { root_leader: FAR, ..BESIDE_ROOT }));
    }
}
