//! Automatic sharding: logs the moves of replicas that the planner chooses.

use std::collections::BTreeMap;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_catalog::{Catalog, CatalogError, PartitionStep, ServerId, ShardConfig, State};
use photondb_storage::Poison;

use super::Observation;
use super::cluster::{Cluster, Presence, Set};
use super::planner::{Obstacle, Reason, ReplicaMove};

/// Each move makes the transactions on its tables start again, so a round has only a few.
const MOVES_PER_ROUND: usize = 4;
/// For so long after a failed copy, a server only gets replicas that no other one can rebuild.
const SHUNNING_TIME: Duration = Duration::from_secs(600);

/// Heals and balances during one term of the root.
#[derive(Default)]
pub struct Healer {
    /// When a copy to each server was given up.
    shunned: BTreeMap<ServerId, Duration>,
}

/// What a round has done, and what it could not do.
#[derive(Debug, Default)]
pub struct Round {
    /// The moves that it has logged.
    pub moves: Vec<ReplicaMove>,
    /// The groups that should replace a replica, and cannot.
    pub obstacles: Vec<(GroupId, Obstacle)>,
}

impl Healer {
    /// Logs the next moves of replicas, if automatic sharding is on. `leaving` are the servers that are being removed, and `poison`
    /// is that of the catalog's engine.
    pub fn round(
        &mut self,
        catalog: &Catalog,
        poison: &Poison,
        observation: &Observation,
        leaving: &[ServerId],
    ) -> Result<Round, CatalogError> {
        let mut round = Round::default();
        let Some(settings) = catalog.state().automatic_sharding() else { return Ok(round) };
        self.shunned.retain(|_, since| observation.now < *since + SHUNNING_TIME);

        loop {
            let state = catalog.state();
            let cluster = Cluster::describe(&state, observation, settings.heal_after, leaving, &self.shunned);
            let next = if round.moves.len() < MOVES_PER_ROUND { cluster.next_move() } else { None };
            let found = next.and_then(|next| {
                let (set, group) = cluster.groups_with_sets().find(|(_, group)| group.id == next.group)?;
                Some((next, set, group))
            });
            let Some((next, set, group)) = found else {
                round.obstacles = cluster.obstacles();
                relieve_settings(catalog, &cluster)?;
                return Ok(round);
            };

            poison.enforce(cluster.check_move(set, group, next))?;
            let (first, before) = (set.stored.first, set.stored.shards.clone());
            catalog.partition_step(PartitionStep::Rearrange {
                first,
                before,
                after: shards_after(&state, set, next),
            })?;
            if next.reason == Reason::FailedCopy {
                self.shunned.insert(next.from, observation.now);
            }
            round.moves.push(next);
        }
    }
}

fn shards_after(state: &State, set: &Set<'_>, next: ReplicaMove) -> Vec<ShardConfig> {
    let mut shards = set.stored.shards.clone();
    for (shard, _) in shards.iter_mut().zip(&set.groups).filter(|(_, group)| group.id == next.group) {
        if next.reason == Reason::Leadership {
            shard.primary = next.to;
            continue;
        }
        shard.replace(next.from, next.to);

        // A replica that stood in for another tag has had that one's role, and need not be the one that returns.
        if let Some(request) = shard.request.clone()
            && state.shortfall(shard, &request).replicas == 0
        {
            state.assign_roles(shard, &request);
        }
    }
    state.keep_request(&mut shards, set.request.as_ref());
    shards
}

/// Names other servers in the settings of tables that have no group on them, and would wait for them for ever.
fn relieve_settings(catalog: &Catalog, cluster: &Cluster<'_>) -> Result<(), CatalogError> {
    let state = cluster.state;
    let lost = cluster.with_presence(Presence::Lost).map(|(id, _)| id);
    let mut leaving: Vec<_> = lost.collect();
    if !leaving.is_empty() {
        for table in state.tables().filter(|table| table.is_on_all_servers()) {
            catalog.move_replicas(table.id, &leaving)?;
        }
    }

    // The groups of a move that is under way are healed like any others.
    leaving.extend(cluster.servers.iter().filter(|(_, it)| it.room_bytes.is_none()).map(|(id, _)| *id));
    if leaving.is_empty() {
        return Ok(());
    }
    for table in state.partitioned_tables() {
        if table.partitioning.by.is_some() && table.partitioning.moving.is_none() && state.is_moving(table) {
            catalog.move_replicas(table.id, &leaving)?;
        }
    }
    Ok(())
}
