//! Which replica of a group should move next, so that lost ones are rebuilt and all servers have equally many.
//!
//! The root's leader asks for one move at a time, and describes the cluster anew after it. Invariants:
//!
//! * A move changes one member of one group, and only while that group has a leader and copies to no other server.
//! * No server receives more than [`COPIES_PER_SERVER_MAX`] copies at once, and the cluster no more than [`COPIES_MAX`].
//! * Nothing is balanced while a server is away, because it probably returns with its replicas.
//! * Each balancing move makes the cluster more even, so they come to an end.

use std::collections::BTreeMap;

use photondb_catalog::{ServerId, ShardConfig};

/// Maximum number of replicas that are copied at the same time.
pub const COPIES_MAX: usize = 4;
/// The same for one receiver.
pub const COPIES_PER_SERVER_MAX: usize = 2;

/// Whether a server can have replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// It runs, and follows the root.
    Ready,
    /// It has not been that for a short time.
    Away,
    /// It has been gone for so long that its replicas are rebuilt.
    Lost,
}

/// A member of the cluster.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// Its tags, in ascending order.
    pub tags: Vec<String>,
    /// Whether it can have replicas.
    pub presence: Presence,
}

/// How far a group has reached its servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It has no leader, or its tables are moving.
    Blocked,
    /// These ready servers lack their replicas so far.
    Copying(Vec<ServerId>),
    /// A former member has yet to be removed.
    Shrinking,
    /// Its members are those that the catalog names.
    Settled,
}

/// A group, as one of the shards of its tables.
#[derive(Clone, Debug)]
pub struct Group {
    /// Its id.
    pub id: u64,
    /// Its servers in the catalog.
    pub shard: ShardConfig,
    /// How far it has reached them.
    pub condition: Condition,
}

/// A cluster with groups.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// All members.
    pub servers: BTreeMap<ServerId, Candidate>,
    /// The groups that are shards of the same tables.
    pub sets: Vec<Vec<Group>>,
}

/// Why a replica moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Its server is lost.
    Healing,
    /// Its server has too many.
    Balancing,
    /// Its server leads too many groups. Both servers keep their replicas.
    Leadership,
}

/// A change of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaMove {
    /// The position of its set.
    pub set: usize,
    /// Its position there.
    pub shard: usize,
    /// The server that gives something up.
    pub from: ServerId,
    /// The server that takes it.
    pub to: ServerId,
    /// Why.
    pub reason: Reason,
}

impl Cluster {
    /// The next move, unless all is well or must wait.
    pub fn next_move(&self) -> Option<ReplicaMove> {
        self.healing_move().or_else(|| self.balancing_move())
    }

    /// Describes the cluster after the catalog has logged a move.
    pub fn apply(&mut self, ReplicaMove { set, shard, from, to, reason }: ReplicaMove) {
        let group = &mut self.sets[set][shard];
        if reason == Reason::Leadership {
            group.shard.primary = to;
        } else {
            group.shard.replace(from, to);
            group.condition = Condition::Copying(vec![to]);
        }
    }

    fn groups(&self) -> impl Iterator<Item = &Group> {
        self.sets.iter().flatten()
    }

    fn with_presence(&self, wanted: Presence) -> impl Iterator<Item = (ServerId, &Candidate)> {
        self.servers.iter().filter(move |(_, it)| it.presence == wanted).map(|(id, it)| (*id, it))
    }

    /// The ready servers that can take a further copy now.
    fn free_receivers(&self) -> Vec<ServerId> {
        let copies = self.groups().flat_map(|group| match &group.condition {
            Condition::Copying(receivers) => receivers.as_slice(),
            _ => &[],
        });
        let copies: Vec<_> = copies.collect();
        let is_free = |server: &ServerId| {
            copies.len() < COPIES_MAX
                && copies.iter().filter(|it| **it == server).count() < COPIES_PER_SERVER_MAX
        };
        self.with_presence(Presence::Ready).map(|(id, _)| id).filter(is_free).collect()
    }

    fn healing_move(&self) -> Option<ReplicaMove> {
        let receivers = self.free_receivers();
        let total = Loads::of(self.groups(), holders);
        for (from, lost) in self.with_presence(Presence::Lost) {
            for (set, groups) in self.sets.iter().enumerate() {
                let of_set = Loads::of(groups.iter(), holders);
                for (shard, group) in groups.iter().enumerate() {
                    let can_change = matches!(group.condition, Condition::Shrinking | Condition::Settled);
                    if !can_change || !group.shard.replicas.contains(&from) {
                        continue;
                    }

                    // The best server is worth waiting for, or balancing would copy the replica again.
                    let fitting = self.with_presence(Presence::Ready).filter(|(to, candidate)| {
                        !group.shard.replicas.contains(to) && self.is_like_one_of(candidate, groups)
                    });
                    let best = fitting.min_by_key(|(to, candidate)| {
                        (
                            candidate.tags != lost.tags,
                            of_set.get(*to),
                            total.get(*to),
                            !receivers.contains(to),
                        )
                    });
                    if let Some((to, _)) = best.filter(|(to, _)| receivers.contains(to)) {
                        return Some(ReplicaMove { set, shard, from, to, reason: Reason::Healing });
                    }
                }
            }
        }
        None
    }

    /// Tags keep rows off other servers, so a replica only moves to one with all the tags of a server that has such rows.
    fn is_like_one_of(&self, candidate: &Candidate, groups: &[Group]) -> bool {
        let mut own = groups.iter().flat_map(holders).filter_map(|server| self.servers.get(server));
        own.any(|own| own.tags.iter().all(|tag| candidate.tags.contains(tag)))
    }

    fn balancing_move(&self) -> Option<ReplicaMove> {
        if self.with_presence(Presence::Away).next().is_some() {
            return None;
        }

        let receivers = self.free_receivers();
        let can_copy = |group: &Group, to| receivers.contains(&to) && !group.shard.replicas.contains(&to);
        if let Some(copy) = self.evening_move(Reason::Balancing, holders, can_copy) {
            return Some(copy);
        }

        // Copies change the leaders as well, so those come last.
        if self.groups().any(|group| matches!(group.condition, Condition::Copying(_) | Condition::Shrinking))
        {
            return None;
        }
        let can_lead = |group: &Group, to| group.shard.voting().any(|voter| voter == to);
        self.evening_move(Reason::Leadership, primary, can_lead)
    }

    /// The move that evens a load out most: within a set, or else in the whole cluster without making the set less even.
    fn evening_move(
        &self,
        reason: Reason,
        load: fn(&Group) -> &[ServerId],
        can_take: impl Fn(&Group, ServerId) -> bool,
    ) -> Option<ReplicaMove> {
        let total = Loads::of(self.groups(), load);
        let mut best = None;
        for (set, groups) in self.sets.iter().enumerate() {
            let of_set = Loads::of(groups.iter(), load);
            for (shard, group) in
                groups.iter().enumerate().filter(|(_, it)| it.condition == Condition::Settled)
            {
                for (from, to) in load(group).iter().flat_map(|from| self.peers(*from).map(|to| (*from, to)))
                {
                    let gain = (of_set.surplus(from, to), total.surplus(from, to));
                    let is_better = gain >= (1, 2) && best.is_none_or(|(known, _)| gain > known);
                    if is_better && can_take(group, to) {
                        best = Some((gain, ReplicaMove { set, shard, from, to, reason }));
                    }
                }
            }
        }
        best.map(|(_, found)| found)
    }

    /// The ready servers with the same tags as a ready one.
    fn peers(&self, server: ServerId) -> impl Iterator<Item = ServerId> {
        let own = self.servers.get(&server).filter(|it| it.presence == Presence::Ready);
        let is_peer = move |other: &Candidate| own.is_some_and(|own| own.tags == other.tags);
        self.with_presence(Presence::Ready).filter(move |(_, other)| is_peer(other)).map(|(id, _)| id)
    }
}

fn holders(group: &Group) -> &[ServerId] {
    &group.shard.replicas
}

fn primary(group: &Group) -> &[ServerId] {
    std::slice::from_ref(&group.shard.primary)
}

/// How many replicas or leaders each server has.
struct Loads(BTreeMap<ServerId, usize>);

impl Loads {
    fn of<'a>(groups: impl Iterator<Item = &'a Group>, load: fn(&Group) -> &[ServerId]) -> Self {
        let mut counts = BTreeMap::new();
        groups.flat_map(load).for_each(|server| *counts.entry(*server).or_default() += 1);
        Self(counts)
    }

    fn get(&self, server: ServerId) -> usize {
        self.0.get(&server).copied().unwrap_or(0)
    }

    fn surplus(&self, from: ServerId, to: ServerId) -> usize {
        self.get(from).saturating_sub(self.get(to))
    }
}
