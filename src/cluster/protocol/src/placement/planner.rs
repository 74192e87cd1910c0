//! Chooses the next move of a replica: healing comes first, then the tags of tables, then even loads.

use std::collections::BTreeMap;

use photondb_base::{BrokenInvariant, GroupId, invariant};
use photondb_catalog::{ServerId, ShardConfig, Shortfall};

use super::cluster::{Cluster, Group, Presence, Set};

/// Maximum number of replicas that are copied at the same time.
pub const COPIES_MAX: usize = 4;
/// The same for one receiver.
pub const COPIES_PER_SERVER_MAX: usize = 2;
/// Balancing leaves a replica room to grow to so many times its size.
const GROWTH_FACTOR: u64 = 2;

/// Why a replica moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Its server is lost.
    Healing,
    /// Its server cannot take it.
    FailedCopy,
    /// Another tag lacks a replica.
    Tags,
    /// Its server has too many.
    Balancing,
    /// Its server leads too many groups. Both servers keep their replicas.
    Leadership,
}

/// A change of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaMove {
    /// The group.
    pub group: GroupId,
    /// The server that gives something up.
    pub from: ServerId,
    /// The server that takes it.
    pub to: ServerId,
    /// Why.
    pub reason: Reason,
}

/// What a group lacks to replace a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A leader.
    NoLeader,
    /// A server that its tags allow, and that has no replica of it yet.
    NoServer,
    /// Such a server with room.
    NoRoom,
}

impl Cluster<'_> {
    /// The next move, unless all is well or must wait.
    pub(super) fn next_move(&self) -> Option<ReplicaMove> {
        self.healing_move().or_else(|| self.move_to_tags()).or_else(|| self.balancing_move())
    }

    /// The groups that should replace a replica, and cannot.
    pub(super) fn obstacles(&self) -> Vec<(GroupId, Obstacle)> {
        let total = Loads::of(self.groups(), holders);
        let obstacle = |(set, group): (&Set<'_>, &Group<'_>)| {
            let (from, reason) = self.replica_to_replace(group)?;
            Some((group.id, self.successor(set, group, (from, reason), &total).err()?))
        };
        self.groups_with_sets().filter_map(obstacle).collect()
    }

    pub(super) fn groups_with_sets(&self) -> impl Iterator<Item = (&Set<'_>, &Group<'_>)> {
        self.sets.iter().flat_map(|set| set.groups.iter().map(move |group| (set, group)))
    }

    pub(super) fn check_move(
        &self,
        set: &Set<'_>,
        group: &Group<'_>,
        next: ReplicaMove,
    ) -> Result<(), BrokenInvariant> {
        let ReplicaMove { from, to, reason, .. } = next;
        let replicas = &group.shard.replicas;
        invariant!(group.report.is_some(), "{next:?} changes a group with a leader");
        invariant!(group.receivers.is_empty(), "{next:?} changes a group that copies nothing");
        invariant!(self.is(to, Presence::Ready), "{next:?} chooses a server that runs");
        invariant!(
            replicas.contains(&from) && replicas.contains(&to) == (reason == Reason::Leadership),
            "{next:?} keeps the number of replicas"
        );

        let is_allowed = self.state.may_take(&set.stored.shards, self.servers[&to].server);
        invariant!(is_allowed || self.have_same_tags(from, to), "{next:?} keeps rows within their tags");
        Ok(())
    }

    /// Whether a server can take a further copy now, beside those of some groups.
    fn is_free(&self, server: ServerId, counts: fn(&Group<'_>) -> bool) -> bool {
        let copies = || self.groups().filter(|group| counts(group)).flat_map(Group::newcomers);
        copies().count() < COPIES_MAX && copies().filter(|it| *it == server).count() < COPIES_PER_SERVER_MAX
    }

    /// Whether a server has room for so much, after the copies that are on their way to it.
    fn has_room(&self, server: ServerId, bytes: u64) -> bool {
        let arriving = self.groups().filter(|group| group.receivers.contains(&server));
        let needed = bytes + arriving.map(Group::disk_bytes).sum::<u64>();
        self.servers[&server].room_bytes.is_some_and(|room| room >= needed)
    }

    fn replica_to_replace(&self, group: &Group<'_>) -> Option<(ServerId, Reason)> {
        let lost = group.shard.replicas.iter().find(|server| self.is(**server, Presence::Lost));
        let failed = group.failed.first().map(|server| (*server, Reason::FailedCopy));
        lost.map(|server| (*server, Reason::Healing)).or(failed)
    }

    fn healing_move(&self) -> Option<ReplicaMove> {
        let total = Loads::of(self.groups(), holders);
        self.groups_with_sets().filter(|(_, group)| group.receivers.is_empty()).find_map(|(set, group)| {
            let (from, reason) = self.replica_to_replace(group)?;
            let to = self.successor(set, group, (from, reason), &total).ok()?;

            // The best server is worth waiting for, or balancing would copy the replica again.
            let is_free = match group.is_degraded() {
                true => self.is_free(to, |group| group.is_degraded()),
                false => self.is_free(to, |_| true),
            };
            (is_free || group.has_data_on(to)).then_some(ReplicaMove { group: group.id, from, to, reason })
        })
    }

    /// The best server for a replica that is lost, or cannot be copied.
    fn successor(
        &self,
        set: &Set<'_>,
        group: &Group<'_>,
        (from, reason): (ServerId, Reason),
        total: &Loads,
    ) -> Result<ServerId, Obstacle> {
        if group.report.is_none() {
            return Err(Obstacle::NoLeader);
        }

        let mut allowed: Vec<ServerId> = Vec::new();
        for (to, candidate) in self.with_presence(Presence::Ready) {
            // Otherwise, two servers that fail would pass the replica back and forth.
            let has_failed_too =
                candidate.is_shunned && reason == Reason::FailedCopy && !group.has_data_on(to);
            if !group.shard.replicas.contains(&to)
                && self.state.may_take(&set.stored.shards, candidate.server)
                && !has_failed_too
            {
                allowed.push(to);
            }
        }
        if allowed.is_empty() {
            return Err(Obstacle::NoServer);
        }

        let of_set = Loads::of(set.groups.iter(), holders);
        let rank = |to: &ServerId| {
            (
                !group.has_data_on(*to),
                self.servers[to].is_shunned,
                self.shortfall_after(set, group, from, *to),
                !self.have_same_tags(from, *to),
                of_set.get(*to),
                total.get(*to),
                !self.is_free(*to, |_| true),
            )
        };
        let fits = |to: &ServerId| group.has_data_on(*to) || self.has_room(*to, group.disk_bytes());
        allowed.into_iter().filter(fits).min_by_key(rank).ok_or(Obstacle::NoRoom)
    }

    fn shortfall_after(&self, set: &Set<'_>, group: &Group<'_>, from: ServerId, to: ServerId) -> Shortfall {
        self.state.shortfall_after(group.shard, set.request.as_deref(), from, to)
    }

    /// Whether a server should get a copy that can wait.
    fn is_fit(&self, server: ServerId, group: &Group<'_>, bytes: u64) -> bool {
        !group.shard.replicas.contains(&server)
            && !self.servers[&server].is_shunned
            && self.has_room(server, bytes)
            && self.is_free(server, |_| true)
    }

    /// Returns a replica to a tag that has too few.
    fn move_to_tags(&self) -> Option<ReplicaMove> {
        let total = Loads::of(self.groups(), holders);
        let can_change = |(set, group): &(&Set<'_>, &Group<'_>)| {
            !set.has_moving_table && group.is_settled() && !group.is_degraded()
        };
        self.groups_with_sets().filter(can_change).find_map(|(set, group)| {
            let lacking = self.state.shortfall(group.shard, group.shard.request.as_ref()?).replicas;
            if lacking == 0 {
                return None;
            }

            let of_set = Loads::of(set.groups.iter(), holders);
            let ready = self.with_presence(Presence::Ready).map(|(to, _)| to);
            let receivers = ready.filter(|to| self.is_fit(*to, group, group.disk_bytes()));
            let pairs = receivers.flat_map(|to| group.shard.replicas.iter().map(move |from| (*from, to)));
            let ranked = pairs.map(|(from, to)| {
                (self.shortfall_after(set, group, from, to), of_set.get(to), total.get(to), from, to)
            });
            let (shortfall, _, _, from, to) = ranked.min()?;
            (shortfall.replicas < lacking).then_some(ReplicaMove {
                group: group.id,
                from,
                to,
                reason: Reason::Tags,
            })
        })
    }

    fn balancing_move(&self) -> Option<ReplicaMove> {
        if self.with_presence(Presence::Away).next().is_some() {
            return None;
        }

        let can_copy = |group: &Group<'_>, to| self.is_fit(to, group, GROWTH_FACTOR * group.disk_bytes());
        if let Some(copy) = self.evening_move(Reason::Balancing, holders, can_copy) {
            return Some(copy);
        }

        // Copies change the leaders as well, so those come last.
        let is_changing = |(set, group): (&Set<'_>, &Group<'_>)| {
            !set.has_moving_table && group.report.is_some() && !group.is_settled()
        };
        if self.groups_with_sets().any(is_changing) {
            return None;
        }
        let can_lead = |group: &Group<'_>, to| {
            group.shard.voting().any(|voter| voter == to) && self.servers[&to].room_bytes.is_some()
        };
        self.evening_move(Reason::Leadership, primary, can_lead)
    }

    /// The move that evens a load out most: within a set, or else in the whole cluster without making the set less even.
    fn evening_move(
        &self,
        reason: Reason,
        load: Load,
        can_take: impl Fn(&Group<'_>, ServerId) -> bool,
    ) -> Option<ReplicaMove> {
        let total = Loads::of(self.groups(), load);
        let mut best = None;
        for set in self.sets.iter().filter(|set| !set.has_moving_table) {
            let of_set = Loads::of(set.groups.iter(), load);
            for group in set.groups.iter().filter(|group| group.is_settled()) {
                let senders = load(group.shard).iter().filter(|from| self.is(**from, Presence::Ready));
                let pairs =
                    senders.flat_map(|from| self.with_presence(Presence::Ready).map(|(to, _)| (*from, to)));
                for (from, to) in pairs {
                    let gain = (of_set.surplus(from, to), total.surplus(from, to));
                    let is_better = gain >= (1, 2) && best.is_none_or(|(known, _)| gain > known);
                    if is_better && self.have_same_tags(from, to) && can_take(group, to) {
                        best = Some((gain, ReplicaMove { group: group.id, from, to, reason }));
                    }
                }
            }
        }
        best.map(|(_, found)| found)
    }
}

/// The servers that a shard makes work of some kind.
type Load = fn(&ShardConfig) -> &[ServerId];

fn holders(shard: &ShardConfig) -> &[ServerId] {
    &shard.replicas
}

fn primary(shard: &ShardConfig) -> &[ServerId] {
    std::slice::from_ref(&shard.primary)
}

/// How many replicas or leaders each server has.
struct Loads(BTreeMap<ServerId, usize>);

impl Loads {
    fn of<'a, 'b: 'a>(groups: impl Iterator<Item = &'a Group<'b>>, load: Load) -> Self {
        let mut counts = BTreeMap::new();
        groups
            .flat_map(|group| load(group.shard))
            .for_each(|server| *counts.entry(*server).or_default() += 1);
        Self(counts)
    }

    fn get(&self, server: ServerId) -> usize {
        self.0.get(&server).copied().unwrap_or(0)
    }

    fn surplus(&self, from: ServerId, to: ServerId) -> usize {
        self.get(from).saturating_sub(self.get(to))
    }
}
