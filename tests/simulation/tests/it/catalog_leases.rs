//! Catalog leases with lost and reordered messages, a slow clock and elections: while a follower trusts its lease, it has every
//! change. The log is a model, in which the leader counts its changes.

use std::time::Duration;

use photondb_base::{Random, SeededRandom};
use photondb_replica::{CatalogLease, LeaseHolders, LeaseRequest};

const FOLLOWER: u64 = 2;
const SEEDS: u64 = 300;
const STEPS: usize = 2000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mistake {
    UnawaitedLease,
    ForgottenInElection,
    GrantDuringChange,
    OvertakenGrant,
}

enum Message {
    Request(LeaseRequest),
    Grant(LeaseRequest, u64),
    /// These have the number of their change.
    Recall(u64),
    Confirmation(u64),
}

#[derive(Default)]
struct World {
    mistake: Option<Mistake>,
    now: Duration,
    messages: Vec<Message>,
    holders: LeaseHolders,
    last_change: u64,
    /// The numbers of the changes that are under way, and from when on they may be applied.
    changes: Vec<(u64, Duration)>,
    applied_at_leader: u64,
    applied_at_follower: u64,
    lease: CatalogLease,
}

impl World {
    fn follower_time(&self) -> Duration {
        self.now * 85 / 100
    }

    fn makes(&self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake)
    }

    fn step(&mut self, random: &SeededRandom) {
        self.now += Duration::from_millis(random.below(100));
        match random.below(100) {
            0 => self.elect(),
            1..4 => self.begin_change(),
            4..20 => self.messages.push(Message::Request(self.lease.request(self.follower_time()))),
            20..40 => {
                for _ in self.changes.extract_if(.., |(_, due)| *due <= self.now) {
                    self.applied_at_leader += 1;
                    self.holders.end_change();
                }
            }
            _ if self.messages.is_empty() => {}
            _ => {
                let message = self.messages.swap_remove(random.below(self.messages.len() as u64) as usize);
                if random.below(8) > 0 {
                    self.deliver(message);
                }
            }
        }
    }

    fn elect(&mut self) {
        self.changes.clear();
        self.holders = LeaseHolders::default();
        if !self.makes(Mistake::ForgottenInElection) {
            self.holders.grant(FOLLOWER, self.now);
        }
    }

    fn begin_change(&mut self) {
        self.last_change += 1;
        let holder = self.holders.begin_change(self.now).pop();
        self.messages.extend(holder.map(|_| Message::Recall(self.last_change)));
        let awaited = holder.filter(|_| !self.makes(Mistake::UnawaitedLease));
        self.changes.push((self.last_change, awaited.map_or(self.now, |(_, until)| until)));
    }

    fn deliver(&mut self, message: Message) {
        match message {
            Message::Request(request) => {
                if self.holders.grant(FOLLOWER, self.now) || self.makes(Mistake::GrantDuringChange) {
                    self.messages.push(Message::Grant(request, self.applied_at_leader));
                }
            }
            Message::Grant(request, index) => {
                self.applied_at_follower = self.applied_at_follower.max(index);
                let fresh = self.lease.request(self.follower_time());
                self.lease.granted(if self.makes(Mistake::OvertakenGrant) { fresh } else { request });
            }
            Message::Recall(change) => {
                self.lease.recall();
                self.messages.push(Message::Confirmation(change));
            }
            Message::Confirmation(change) => {
                if let Some((_, due)) = self.changes.iter_mut().find(|(number, _)| *number == change) {
                    *due = self.now;
                    self.holders.recalled(FOLLOWER);
                }
            }
        }
    }
}

/// The number of steps with a valid lease, or the first seed with a stale one.
fn simulate(mistake: Option<Mistake>) -> Result<usize, u64> {
    let mut leased = 0;
    for seed in 0..SEEDS {
        let random = SeededRandom::new(seed);
        let mut world = World { mistake, ..World::default() };
        for _ in 0..STEPS {
            world.step(&random);
            if world.lease.is_valid(world.follower_time()) {
                if world.applied_at_follower < world.applied_at_leader {
                    return Err(seed);
                }
                leased += 1;
            }
        }
    }
    Ok(leased)
}

#[test]
fn a_follower_with_a_lease_has_every_change() {
    assert!(simulate(None).expect("no stale lease") > SEEDS as usize * STEPS / 4);
}

#[test]
fn broken_rules_are_found() {
    for mistake in [
        Mistake::UnawaitedLease,
        Mistake::ForgottenInElection,
        Mistake::GrantDuringChange,
        Mistake::OvertakenGrant,
    ] {
        assert!(simulate(Some(mistake)).is_err(), "{mistake:?}");
    }
}
