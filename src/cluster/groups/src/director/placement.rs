//! Automatic sharding: rebuilds the replicas of lost servers, and gives each server its share.
//!
//! `photondb_protocol::placement` chooses the moves. This describes the cluster to it, and logs them in the catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_catalog::{
    CatalogError, GroupSet, PartitionStep, ReplicaMoves, Server, ServerId, ShardConfig, State,
};
use photondb_protocol::placement::{Candidate, Cluster, Condition, Group, Presence, ReplicaMove};

use super::Director;
use crate::gossip::{GroupReport, SILENCE_MAX};
use crate::groups::Groups;
use crate::status::ReplicaMoveStatus;

/// Each move makes the transactions on its tables start again, so a round has only a few.
const MOVES_PER_ROUND: usize = 4;

/// The members of a group that the catalog no longer names.
fn surplus<'a>(report: &'a GroupReport, shard: &'a ShardConfig) -> impl Iterator<Item = ServerId> + 'a {
    let members = report.members.iter().map(|member| ServerId(member.server));
    members.filter(|server| !shard.replicas.contains(server))
}

impl Director {
    /// Begins the next moves of replicas. Must be called about once a second.
    pub(super) fn heal_and_balance(&self, groups: &Groups) -> Result<(), CatalogError> {
        let state = self.root.catalog.state();
        let Some(settings) = state.automatic_sharding() else { return Ok(()) };
        self.note_replacements(groups);

        // A new leader has yet to hear from the others, and a removal moves replicas by itself.
        if self.begun.elapsed() < SILENCE_MAX || !self.leaving.lock().is_empty() {
            return Ok(());
        }

        let mut cluster = describe(groups, &state, settings.heal_after);
        for _ in 0..MOVES_PER_ROUND {
            let Some(next) = cluster.next_move() else { break };
            self.log_move(&state, &mut cluster, next)?;
        }
        self.relieve_lost_servers(&state, &cluster)
    }

    /// Names other servers in the settings of unpartitioned tables, which `wait` would otherwise never find ready.
    fn relieve_lost_servers(&self, state: &State, cluster: &Cluster) -> Result<(), CatalogError> {
        let lost = cluster.servers.iter().filter(|(_, server)| server.presence == Presence::Lost);
        let moves = ReplicaMoves { leaving: lost.map(|(id, _)| *id).collect(), balances: false };
        if moves.leaving.is_empty() {
            return Ok(());
        }

        for table in state.tables().filter(|table| table.is_on_all_servers()) {
            self.root.catalog.move_replicas(table.id, &moves)?;
        }
        Ok(())
    }

    fn log_move(&self, state: &State, cluster: &mut Cluster, next: ReplicaMove) -> Result<(), CatalogError> {
        let shards =
            |cluster: &Cluster| cluster.sets[next.set].iter().map(|group| group.shard.clone()).collect();
        let before = shards(cluster);
        cluster.apply(next);
        let first = cluster.sets[next.set][0].id;
        self.root.catalog.partition_step(PartitionStep::Rearrange {
            first,
            before,
            after: shards(cluster),
        })?;

        let name = |id| state.server_by_id(id).map(|server| server.name.to_string()).unwrap_or_default();
        let group = first + next.shard as u64;
        tracing::info!(group, from = name(next.from), to = name(next.to), reason = ?next.reason, "a partition moves");
        Ok(())
    }

    fn note_replacements(&self, groups: &Groups) {
        let directory = groups.directory();
        let mut known = self.replacing_since.lock();
        known.retain(|group, _| directory.groups.contains_key(group));
        for (group, config) in &directory.groups {
            let Some((_, report)) = groups.leader(*group) else { continue };
            if surplus(&report, &config.shard).next().is_some() {
                known.entry(*group).or_insert_with(Instant::now);
            } else {
                known.remove(group);
            }
        }
    }

    /// The groups that are replacing a member.
    pub(crate) fn replica_moves(&self, groups: &Groups) -> Vec<ReplicaMoveStatus> {
        let directory = groups.directory();
        let describe = |(group, since): (&u64, &Instant)| {
            let shard = &directory.groups.get(group)?.shard;
            let (_, report) = groups.leader(*group)?;
            let from = surplus(&report, shard).next()?;

            // The newest member has the highest number, and one that has not joined yet has none.
            let number = |server: &ServerId| {
                report
                    .members
                    .iter()
                    .find(|member| member.server == server.0)
                    .map_or(u64::MAX, |member| member.number)
            };
            let to = shard.replicas.iter().copied().max_by_key(number)?;
            Some(ReplicaMoveStatus { group: *group, from, to, duration: since.elapsed() })
        };
        self.replacing_since.lock().iter().filter_map(describe).collect()
    }
}

fn describe(groups: &Groups, state: &State, heal_after: Duration) -> Cluster {
    let candidate = |server: &Arc<Server>| {
        let mut tags: Vec<_> = server.tags.iter().map(ToString::to_string).collect();
        tags.sort_unstable();
        (server.id, Candidate { tags, presence: presence(groups, state, server.id, heal_after) })
    };
    let servers: BTreeMap<_, _> = state.servers().map(candidate).collect();

    let mut sets = BTreeMap::<u64, &Arc<GroupSet>>::new();
    let mut moving = BTreeSet::new();
    for table in state.partitioned_tables() {
        let is_moving =
            state.is_moving(table) || table.partitioning.sets().any(|set| set.shards != table.shards);
        for set in table.partitioning.sets() {
            sets.insert(set.first, set);
            moving.extend(is_moving.then_some(set.first));
        }
    }

    let describe_set = |set: &Arc<GroupSet>| {
        let describe_group = |(id, shard): (u64, &ShardConfig)| {
            let report = groups.leader(id).filter(|_| !moving.contains(&set.first));
            let condition =
                report.map_or(Condition::Blocked, |(_, report)| condition(&report, shard, &servers));
            Group { id, shard: shard.clone(), condition }
        };
        set.groups().zip(&set.shards).map(describe_group).collect()
    };
    let sets = sets.into_values().map(describe_set).collect();
    Cluster { servers, sets }
}

fn presence(groups: &Groups, state: &State, server: ServerId, heal_after: Duration) -> Presence {
    // This server cannot tell what was before its own start.
    let silence = groups.gossip.read().silence(server).min(groups.started_at.elapsed());
    if silence < SILENCE_MAX && state.member(server).is_some_and(|member| member.is_ready) {
        Presence::Ready
    } else if silence > heal_after && !state.is_connected(server) {
        Presence::Lost
    } else {
        Presence::Away
    }
}

fn condition(
    report: &GroupReport,
    shard: &ShardConfig,
    servers: &BTreeMap<ServerId, Candidate>,
) -> Condition {
    let is_present = |server: &ServerId| servers.get(server).is_some_and(|it| it.presence == Presence::Ready);
    let lacking =
        shard.replicas.iter().copied().filter(|server| is_present(server) && !report.is_ready(*server));
    let receivers: Vec<_> = lacking.collect();
    if !receivers.is_empty() {
        Condition::Copying(receivers)
    } else if surplus(report, shard).next().is_some() {
        Condition::Shrinking
    } else {
        Condition::Settled
    }
}
