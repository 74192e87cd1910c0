//! The catalog and an observation, joined into the description from which the planner chooses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_catalog::{GroupSet, Replicas, Server, ServerId, ShardConfig, State};

use super::{GroupReport, Observation};

/// Whether a server can have replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    /// It runs, and follows the root.
    Ready,
    /// It has not been that for a short time, or it is being removed.
    Away,
    /// It has been gone for so long that its replicas are rebuilt.
    Lost,
}

pub(super) struct Candidate<'a> {
    pub(super) server: &'a Server,
    pub(super) presence: Presence,
    /// `None` if its disk is full.
    pub(super) room_bytes: Option<u64>,
    /// Whether a copy to it has failed lately.
    pub(super) is_shunned: bool,
}

pub(super) struct Group<'a> {
    pub(super) id: GroupId,
    pub(super) shard: &'a ShardConfig,
    /// `None` without a leader.
    pub(super) report: Option<&'a GroupReport>,
    /// The ready servers that lack their replicas so far.
    pub(super) receivers: Vec<ServerId>,
    /// Those that cannot take them.
    pub(super) failed: Vec<ServerId>,
}

/// The groups that are shards of the same tables.
pub(super) struct Set<'a> {
    pub(super) stored: &'a GroupSet,
    pub(super) groups: Vec<Group<'a>>,
    /// The replicas for each tag that its tables were placed by.
    pub(super) request: Option<Arc<Replicas>>,
    /// Whether a table is leaving it, or arriving.
    pub(super) has_moving_table: bool,
}

pub(super) struct Cluster<'a> {
    pub(super) state: &'a State,
    pub(super) servers: BTreeMap<ServerId, Candidate<'a>>,
    pub(super) sets: Vec<Set<'a>>,
}

impl Group<'_> {
    /// The receivers of whole copies. A voter that lags is none, and on a full disk it can lag for ever.
    pub(super) fn newcomers(&self) -> impl Iterator<Item = ServerId> {
        self.receivers
            .iter()
            .copied()
            .filter(|server| !self.report.is_some_and(|report| report.votes(*server)))
    }

    /// Whether its members are those that the catalog names.
    pub(super) fn is_settled(&self) -> bool {
        let has_no_surplus = |report: &GroupReport| {
            report.members.iter().all(|member| self.shard.replicas.contains(&member.server))
        };
        self.receivers.is_empty() && self.failed.is_empty() && self.report.is_some_and(has_no_surplus)
    }

    /// Whether it has fewer running replicas than it should. A replica that only moves runs until its successor does.
    pub(super) fn is_degraded(&self) -> bool {
        let members = self.report.iter().flat_map(|report| &report.members);
        members.filter(|member| member.is_ready).count() < self.shard.replicas.len()
    }

    pub(super) fn has_data_on(&self, server: ServerId) -> bool {
        self.report.is_some_and(|report| report.is_ready(server))
    }

    /// What a replica takes on a disk, where pages are not full.
    pub(super) fn disk_bytes(&self) -> u64 {
        self.report.map_or(0, |report| report.bytes + report.bytes / 4)
    }
}

impl<'a> Cluster<'a> {
    pub(super) fn describe(
        state: &'a State,
        observation: &'a Observation,
        heal_after: Duration,
        leaving: &[ServerId],
        shunned: &BTreeMap<ServerId, Duration>,
    ) -> Self {
        let mut cluster = Self { state, servers: BTreeMap::new(), sets: Vec::new() };
        for server in state.servers() {
            let Some(report) = observation.servers.get(&server.id) else { continue };
            let member = state.member(server.id);
            let presence = match report.silence {
                // Its removal moves its replicas.
                _ if leaving.contains(&server.id) => Presence::Away,
                None if member.is_some_and(|member| member.is_ready) => Presence::Ready,
                Some(silence) if silence > heal_after && !state.is_connected(server.id) => Presence::Lost,
                _ => Presence::Away,
            };
            let is_full = member.is_some_and(|member| member.is_full);
            let room_bytes = if is_full { None } else { Some(report.room_bytes.unwrap_or(u64::MAX)) };
            let is_shunned = shunned.contains_key(&server.id) || !report.failing.is_empty();
            cluster.servers.insert(server.id, Candidate { server, presence, room_bytes, is_shunned });
        }

        let mut sets = BTreeMap::new();
        let mut moving = BTreeSet::new();
        for table in state.partitioned_tables() {
            let is_moving =
                state.is_moving(table) || table.partitioning.sets().any(|set| set.shards != table.shards);
            for set in table.partitioning.sets() {
                sets.insert(set.first, set);
                moving.extend(is_moving.then_some(set.first));
            }
        }

        for stored in sets.into_values() {
            let shards = stored.groups().zip(&stored.shards);
            let groups = shards.map(|(id, shard)| cluster.describe_group(observation, id, shard)).collect();
            let request = state.request_of(&stored.shards);
            cluster.sets.push(Set {
                stored,
                groups,
                request,
                has_moving_table: moving.contains(&stored.first),
            });
        }
        cluster
    }

    fn describe_group(&self, observation: &'a Observation, id: GroupId, shard: &'a ShardConfig) -> Group<'a> {
        let mut group = Group { id, shard, report: None, receivers: Vec::new(), failed: Vec::new() };
        let Some(report) = observation.groups.get(&id) else { return group };
        group.report = Some(report);

        for &server in &shard.replicas {
            if !self.is(server, Presence::Ready) || report.is_ready(server) {
                continue;
            }
            // A voter on a full disk has most of the data, and catches up when there is room again.
            let lacks_room = self.servers[&server].room_bytes.is_none() && !report.votes(server);
            if lacks_room || observation.servers[&server].failing.contains(&id) {
                group.failed.push(server);
            } else {
                group.receivers.push(server);
            }
        }
        group
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = &Group<'a>> {
        self.sets.iter().flat_map(|set| &set.groups)
    }

    pub(super) fn is(&self, server: ServerId, presence: Presence) -> bool {
        self.servers.get(&server).is_some_and(|candidate| candidate.presence == presence)
    }

    pub(super) fn with_presence(&self, wanted: Presence) -> impl Iterator<Item = (ServerId, &Candidate<'a>)> {
        self.servers.iter().filter(move |(_, it)| it.presence == wanted).map(|(id, it)| (*id, it))
    }

    pub(super) fn have_same_tags(&self, first: ServerId, second: ServerId) -> bool {
        let (Some(first), Some(second)) = (self.servers.get(&first), self.servers.get(&second)) else {
            return false;
        };
        let (first, second) = (&first.server.tags, &second.server.tags);
        first.len() == second.len() && first.iter().all(|tag| second.contains(tag))
    }
}
