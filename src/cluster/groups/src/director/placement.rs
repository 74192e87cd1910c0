//! Automatic sharding: rebuilds the replicas of lost servers, and gives each server its share.
//!
//! `photondb_protocol::placement` chooses and logs the moves. This describes the cluster to it, and reports what is under way.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use photondb_base::GroupId;
use photondb_base::progress::{Subject, WorkKind};
use photondb_catalog::{CatalogError, ServerId, ShardConfig, State};
use photondb_protocol::placement::{self, Observation, Obstacle, Round, ServerReport};
use photondb_table::TableSizes;

use super::Director;
use crate::blocking::now;
use crate::gossip::{GroupReport, SILENCE_MAX};
use crate::peers::Peers;

/// What an entry of an index is assumed to take.
const INDEX_ENTRY_BYTES: u64 = 32;

/// A replica that automatic sharding or a user is moving to another server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ReplicaMoveStatus {
    /// Its group.
    pub group: GroupId,
    /// The server that loses it.
    pub from: ServerId,
    /// The server that gets it.
    pub to: ServerId,
    /// The time since this leader has noticed the move.
    pub duration: Duration,
}

/// The estimated size of rows with their index entries.
pub(super) fn stored_bytes(sizes: &TableSizes) -> u64 {
    sizes.document_bytes + INDEX_ENTRY_BYTES * sizes.index_entries
}

/// The members of a group that the catalog no longer names.
fn surplus<'a>(report: &'a GroupReport, shard: &'a ShardConfig) -> impl Iterator<Item = ServerId> + 'a {
    let members = report.members.iter().map(|member| ServerId(member.server));
    members.filter(|server| !shard.replicas.contains(server))
}

impl Director {
    /// Begins the next moves of replicas. Must be called about once a second.
    pub(super) fn heal_and_balance(&self, peers: &Peers) -> Result<(), CatalogError> {
        let state = self.root.catalog.state();
        if state.automatic_sharding().is_none() {
            self.blocked_healings.lock().clear();
            return Ok(());
        }
        self.note_replacements(peers);

        // A new leader has yet to hear from the others.
        if self.begun.elapsed() < SILENCE_MAX {
            return Ok(());
        }

        let (catalog, poison) = (&self.root.catalog, self.root.engine.poison());
        let Round { moves, obstacles } =
            self.healer.lock().round(catalog, poison, &observe(peers, &state), &self.leaving())?;

        let name = |id| state.server_by_id(id).map(|server| server.name.to_string()).unwrap_or_default();
        for next in moves {
            tracing::info!(group = next.group.0, from = name(next.from), to = name(next.to), reason = ?next.reason, "a partition moves");
        }
        self.note_obstacles(&obstacles);
        Ok(())
    }

    fn note_obstacles(&self, obstacles: &[(GroupId, Obstacle)]) {
        let mut blocked = self.blocked_healings.lock();
        if self.has_ended.load(Ordering::Acquire) {
            return;
        }

        blocked.retain(|group, _| obstacles.iter().any(|(other, _)| other == group));
        for (group, obstacle) in obstacles {
            let begin = || self.root.catalog.tracker().begin(WorkKind::Healing, Subject::Group(*group));
            blocked.entry(*group).or_insert_with(begin).waits_for(match obstacle {
                Obstacle::NoLeader => "a majority of the group's replicas",
                Obstacle::NoServer => "a further server that the tags of its tables allow",
                Obstacle::NoRoom => "a server with room for the replica",
            });
        }
    }

    fn note_replacements(&self, peers: &Peers) {
        let directory = peers.directory();
        let mut known = self.replacing_since.lock();
        known.retain(|group, _| directory.groups.contains_key(group));
        for (group, config) in &directory.groups {
            let Some((_, report)) = peers.leader(*group) else { continue };
            if surplus(&report, &config.shard).next().is_some() {
                known.entry(*group).or_insert_with(Instant::now);
            } else {
                known.remove(group);
            }
        }
    }

    /// The groups that are replacing a member.
    pub(crate) fn replica_moves(&self, peers: &Peers) -> Vec<ReplicaMoveStatus> {
        let directory = peers.directory();
        let describe = |(group, since): (&GroupId, &Instant)| {
            let shard = &directory.groups.get(group)?.shard;
            let (_, report) = peers.leader(*group)?;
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

pub(super) fn observe(peers: &Peers, state: &State) -> Observation {
    let mut observation = Observation { now: now(), ..Observation::default() };
    for server in state.servers() {
        // This server cannot tell what was before its own start.
        let silence = peers.gossip.read().silence(server.id).min(peers.started_at.elapsed());
        let silence = (silence >= SILENCE_MAX).then_some(silence);
        observation.servers.insert(server.id, ServerReport { silence, ..peers.env.server_report(server.id) });
    }

    for group in peers.directory().groups.keys() {
        let Some((_, report)) = peers.leader(*group) else { continue };
        let members = report.members.iter().map(|member| placement::Member {
            server: ServerId(member.server),
            votes: member.votes,
            is_ready: member.is_ready,
        });
        let sizes = report.figures.iter().map(|(_, sizes)| stored_bytes(sizes));
        observation
            .groups
            .insert(*group, placement::GroupReport { members: members.collect(), bytes: sizes.sum() });
    }
    observation
}
