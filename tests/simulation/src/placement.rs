//! Simulates automatic sharding: servers join, restart and are destroyed, while the planner moves the replicas of groups.
//!
//! A group is reduced to its members and the progress of its copies. The checks use these, not what the planner believes.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::{Random, SeededRandom};
use photondb_catalog::{ServerId, ShardConfig};
use photondb_protocol::placement::{
    COPIES_MAX, COPIES_PER_SERVER_MAX, Candidate, Cluster, Condition, Group, Presence, Reason,
};

use crate::Violation;

const REPLICAS: usize = 3;
/// The rounds with failures, and those within which the cluster must have come to rest afterwards.
const ROUNDS: u64 = 200;
const RESTING_ROUNDS_MAX: u64 = 2000;
/// After so many rounds, a server that is down counts as lost.
const HEAL_AFTER: u64 = 12;
const COPY_ROUNDS_MAX: u64 = 6;

/// A rule that the simulated leader can break on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlacementMistake {
    /// It takes a group for settled as soon as the catalog has its new servers.
    IgnoreCopies,
    /// It gives up a server as soon as that is down.
    HealAtOnce,
    /// It does not tell the planner about tags.
    IgnoreTags,
}

/// What has happened in a run without an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlacementSummary {
    /// Replicas of lost servers that were rebuilt.
    pub healed: u64,
    /// Replicas that have moved between running servers.
    pub balanced: u64,
    /// Changes of primaries.
    pub handed_over: u64,
}

struct Server {
    tag: &'static str,
    /// The round in which it has stopped, and the one in which it returns.
    down: Option<(u64, u64)>,
}

struct RaftGroup {
    shard: ShardConfig,
    /// The servers with all data.
    members: BTreeSet<ServerId>,
    /// The rounds that each copy still takes.
    copies: BTreeMap<ServerId, u64>,
    /// The tag of its first servers.
    tag: &'static str,
}

struct World {
    random: SeededRandom,
    mistake: Option<PlacementMistake>,
    round: u64,
    servers: BTreeMap<ServerId, Server>,
    sets: Vec<Vec<RaftGroup>>,
    summary: PlacementSummary,
}

/// Simulates a cluster that grows and loses servers. Returns the first error.
pub fn run_placement(seed: u64, mistake: Option<PlacementMistake>) -> Result<PlacementSummary, Violation> {
    let mut world = World::new(seed, mistake);
    world.run().map(|()| world.summary).map_err(|detail| Violation {
        seed,
        detail,
        events: Default::default(),
    })
}

impl World {
    fn new(seed: u64, mistake: Option<PlacementMistake>) -> Self {
        let random = SeededRandom::new(seed);
        let mut world = Self {
            random,
            mistake,
            round: 0,
            servers: BTreeMap::new(),
            sets: Vec::new(),
            summary: Default::default(),
        };

        for tag in ["east", "west"] {
            let first: Vec<_> = (0..REPLICAS).map(|_| world.add_server(tag)).collect();
            let group = |number: u64| RaftGroup {
                shard: ShardConfig {
                    primary: first[number as usize % REPLICAS],
                    replicas: first.clone(),
                    nonvoting: Vec::new(),
                },
                members: first.iter().copied().collect(),
                copies: BTreeMap::new(),
                tag,
            };
            for _ in 0..=world.random.below(3) {
                world.sets.push((0..=world.random.below(8)).map(group).collect());
            }
        }
        world
    }

    fn add_server(&mut self, tag: &'static str) -> ServerId {
        let id = ServerId(self.servers.len() as u128 + 1);
        self.servers.insert(id, Server { tag, down: None });
        id
    }

    fn is_up(&self, server: ServerId) -> bool {
        self.servers[&server].down.is_none()
    }

    fn has_leader(&self, group: &RaftGroup) -> bool {
        2 * group.members.iter().filter(|member| self.is_up(**member)).count() > group.members.len()
    }

    fn run(&mut self) -> Result<(), String> {
        let mut busy_at = 0;
        while self.round < ROUNDS.max(busy_at) + 2 * HEAL_AFTER {
            self.round += 1;
            if self.round > ROUNDS + RESTING_ROUNDS_MAX {
                return Err("the replicas do not stop moving".to_owned());
            }
            if self.round < ROUNDS && self.random.below(10) == 0 {
                self.change_servers();
            }

            self.advance_groups();
            if self.plan()? || self.sets.iter().flatten().any(|group| !group.copies.is_empty()) {
                busy_at = self.round;
            }
            self.check_shards()?;
        }
        self.check_rest()
    }

    /// A server joins, restarts or is destroyed. No group loses its quorum for good, and each tag keeps enough servers.
    fn change_servers(&mut self) {
        let chosen = ServerId(u128::from(self.random.below(self.servers.len() as u64)) + 1);
        let tag = self.servers[&chosen].tag;
        let is_whole = |group: &RaftGroup| group.members.iter().all(|member| self.is_up(*member));
        let peers = self.servers.values().filter(|server| server.tag == tag && server.down.is_none()).count();

        let returns_at = match self.random.below(3) {
            0 => {
                self.add_server(tag);
                return;
            }
            1 => self.round + 1 + self.random.below(HEAL_AFTER - 1),
            _ if peers > REPLICAS && self.sets.iter().flatten().all(is_whole) => u64::MAX,
            _ => return,
        };
        if let Some(server) = self.servers.get_mut(&chosen) {
            server.down.get_or_insert((self.round, returns_at));
        }
    }

    /// What Raft does: it copies to the servers that the catalog names, and then removes the others.
    fn advance_groups(&mut self) {
        for server in self.servers.values_mut() {
            server.down.take_if(|(_, returns_at)| *returns_at <= self.round);
        }

        let mut sets = std::mem::take(&mut self.sets);
        for group in sets.iter_mut().flatten() {
            group.copies.retain(|server, _| group.shard.replicas.contains(server) && self.is_up(*server));
            if !self.has_leader(group) {
                continue;
            }

            for &server in group.shard.replicas.iter().filter(|server| self.is_up(**server)) {
                if !group.members.contains(&server) {
                    *group.copies.entry(server).or_insert_with(|| 1 + self.random.below(COPY_ROUNDS_MAX)) -=
                        1;
                }
            }
            group
                .members
                .extend(group.copies.extract_if(.., |_, rounds| *rounds == 0).map(|(server, _)| server));
            if group.shard.replicas.iter().all(|server| group.members.contains(server) && self.is_up(*server))
            {
                group.members.retain(|member| group.shard.replicas.contains(member));
            }
        }
        self.sets = sets;
    }

    fn describe(&self) -> Cluster {
        let candidate = |(id, server): (&ServerId, &Server)| {
            let presence = match server.down {
                None => Presence::Ready,
                Some(_) if self.mistake == Some(PlacementMistake::HealAtOnce) => Presence::Lost,
                Some((since, _)) if self.round - since > HEAL_AFTER => Presence::Lost,
                Some(_) => Presence::Away,
            };
            let is_tagged = self.mistake != Some(PlacementMistake::IgnoreTags);
            (
                *id,
                Candidate { tags: is_tagged.then(|| server.tag.to_owned()).into_iter().collect(), presence },
            )
        };
        let group =
            |group: &RaftGroup| Group { id: 0, shard: group.shard.clone(), condition: self.condition(group) };
        Cluster {
            servers: self.servers.iter().map(candidate).collect(),
            sets: self.sets.iter().map(|set| set.iter().map(group).collect()).collect(),
        }
    }

    fn receivers(&self, group: &RaftGroup) -> Vec<ServerId> {
        let wanted = group.shard.replicas.iter().copied();
        wanted.filter(|server| self.is_up(*server) && !group.members.contains(server)).collect()
    }

    fn condition(&self, group: &RaftGroup) -> Condition {
        let receivers = self.receivers(group);
        if !self.has_leader(group) {
            Condition::Blocked
        } else if self.mistake == Some(PlacementMistake::IgnoreCopies) {
            Condition::Settled
        } else if !receivers.is_empty() {
            Condition::Copying(receivers)
        } else if group.members.iter().any(|member| !group.shard.replicas.contains(member)) {
            Condition::Shrinking
        } else {
            Condition::Settled
        }
    }

    /// One round of the root's leader. Returns whether it has changed anything.
    fn plan(&mut self) -> Result<bool, String> {
        let mut cluster = self.describe();
        let mut has_moved = false;
        while let Some(next) = cluster.next_move() {
            let group = &self.sets[next.set][next.shard];
            if self.servers[&next.to].tag != group.tag {
                return Err(format!("{next:?} takes rows to a server with another tag"));
            }
            if self.servers[&next.from].down.is_some_and(|(_, returns_at)| returns_at != u64::MAX) {
                return Err(format!("{next:?} copies the replica of a server that only restarts"));
            }
            if !self.receivers(group).is_empty() {
                return Err(format!("{next:?} changes a group that is still copying"));
            }

            cluster.apply(next);
            self.sets[next.set][next.shard].shard = cluster.sets[next.set][next.shard].shard.clone();
            *match next.reason {
                Reason::Healing => &mut self.summary.healed,
                Reason::Balancing => &mut self.summary.balanced,
                Reason::Leadership => &mut self.summary.handed_over,
            } += 1;
            has_moved = true;
            self.check_new_copies(next.to, next.reason)?;
        }
        Ok(has_moved)
    }

    /// A server that returns resumes its copies, so the limits only hold for the moment at which a further one begins.
    fn check_new_copies(&self, receiver: ServerId, reason: Reason) -> Result<(), String> {
        let led = self.sets.iter().flatten().filter(|group| self.has_leader(group));
        let copies: Vec<_> = led.flat_map(|group| self.receivers(group)).collect();
        let own = copies.iter().filter(|server| **server == receiver).count();
        if reason != Reason::Leadership && (copies.len() > COPIES_MAX || own > COPIES_PER_SERVER_MAX) {
            return Err(format!("too many replicas are copied at once: {copies:?}"));
        }
        Ok(())
    }

    fn check_shards(&self) -> Result<(), String> {
        let is_valid = |group: &&RaftGroup| {
            let distinct: BTreeSet<_> = group.shard.replicas.iter().collect();
            distinct.len() == REPLICAS && distinct.contains(&group.shard.primary)
        };
        match self.sets.iter().flatten().find(|group| !is_valid(group)) {
            Some(group) => Err(format!("a group has the servers {:?}", group.shard)),
            None => Ok(()),
        }
    }

    fn check_rest(&self) -> Result<(), String> {
        for group in self.sets.iter().flatten() {
            if group.members.len() != REPLICAS || !group.members.iter().all(|member| self.is_up(*member)) {
                return Err(format!("a group ends with the members {:?}", group.members));
            }
        }

        for tag in ["east", "west"] {
            let sets: Vec<_> = self.sets.iter().filter(|set| set[0].tag == tag).collect();
            sets.iter().try_for_each(|set| self.check_even(tag, &set.iter().collect::<Vec<_>>()))?;
            self.check_even(tag, &sets.into_iter().flatten().collect::<Vec<_>>())?;
        }
        Ok(())
    }

    fn check_even(&self, tag: &str, groups: &[&RaftGroup]) -> Result<(), String> {
        let running = self.servers.iter().filter(|(_, server)| server.tag == tag && server.down.is_none());
        let load = |id| groups.iter().filter(|group| group.members.contains(id)).count();
        let loads: Vec<_> = running.map(|(id, _)| load(id)).collect();
        if loads.iter().max().zip(loads.iter().min()).is_some_and(|(most, fewest)| most - fewest > 1) {
            return Err(format!("the servers end with {loads:?} replicas"));
        }
        Ok(())
    }
}
