//! Fitting any number of shards into the groups that the servers can run.
//!
//! A table gets a group for each shard while its servers have room for them. Otherwise, its shards share fewer groups. Those beyond
//! the number of its servers would spread no further work anyway.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::{GroupId, TableId};

use super::servers::group_counts;
use crate::{ServerId, ShardConfig, State, Table};

/// Maximum number of groups on one server. Each has its own files, and a share of the cache.
pub(super) const GROUPS_PER_SERVER_MAX: usize = 32;
/// Beyond so many, a table gets no more groups than it has servers. The rest is left for tables with other replicas.
const ROOMY_GROUPS_MAX: usize = 24;

impl Table {
    /// The number of shards that users see.
    pub fn shard_count(&self) -> usize {
        self.partitioning.listed.unwrap_or(self.shards.len())
    }

    /// Repeats what is known about each of its groups for each shard that users see.
    pub fn for_each_shard<T: Clone>(&self, of_groups: &[T]) -> Vec<T> {
        of_groups.iter().cycle().take(self.shard_count()).cloned().collect()
    }
}

impl State {
    /// The shards of a table as users see them.
    pub fn listed_shards(&self, table: &Table) -> Vec<ShardConfig> {
        table.for_each_shard(&self.placement(table))
    }

    /// Gives a table some shards, or as many groups for them as fit.
    pub fn fit_shards(&self, table: &mut Table, shards: Vec<ShardConfig>) {
        let count = shards.len();
        // The last release would show the groups as the shards.
        if table.partitioning.by.is_none() || !self.is_upgraded() {
            table.shards = shards;
        } else if table.partitioning.listed.is_none() || shards != self.listed_shards(table) {
            table.shards = self.fitted(table.id, shards);
        }
        table.partitioning.listed = (table.shards.len() < count).then_some(count);
    }

    /// The sets of groups that exist once all tables, except one, are where their settings say.
    pub(super) fn planned_sets(&self, except: Option<TableId>) -> Vec<&[ShardConfig]> {
        let is_counted = |table: &Table| table.partitioning.by.is_some() && Some(table.id) != except;
        let tables = || self.partitioned_tables().filter(|table| is_counted(table));
        let homes = tables()
            .filter_map(|table| table.partitioning.home.as_ref().filter(|home| home.shards == table.shards));
        let homes: BTreeMap<GroupId, &[ShardConfig]> =
            homes.map(|home| (home.first, home.shards.as_slice())).collect();

        let mut sets: Vec<&[ShardConfig]> = homes.into_values().collect();
        for table in tables() {
            // Near the limit, a table shares any set with its shards.
            if !sets.contains(&table.shards.as_slice()) {
                sets.push(table.shards.as_slice());
            }
        }
        sets
    }

    /// The groups for the `wanted` shards of a table. They only use the servers of these.
    pub(super) fn fitted(&self, table: TableId, wanted: Vec<ShardConfig>) -> Vec<ShardConfig> {
        let others = self.planned_sets(Some(table));
        let stays_within = |set: &[ShardConfig], groups_max: usize| {
            let counts = group_counts(others.iter().copied().chain([set]));
            others.contains(&set) || servers_of(set).iter().all(|server| counts[server] <= groups_max)
        };
        if stays_within(&wanted, ROOMY_GROUPS_MAX) {
            return wanted;
        }

        let useful = wanted.len().min(servers_of(&wanted).len());
        let shared = others.iter().filter(|set| can_stand_for(set, &wanted)).max_by_key(|set| set.len());
        let shared_count = shared.map_or(0, |set| set.len());

        // Own groups are only worth their room if they spread the table further than the shared ones.
        let mut own = (shared_count + 1..=useful).rev().map(|count| most_even(&wanted, count));
        let own = own.find(|set| stays_within(set, GROUPS_PER_SERVER_MAX));

        // The check of the command refuses the wanted ones.
        own.or_else(|| shared.map(|set| set.to_vec())).unwrap_or(wanted)
    }
}

fn servers_of(shards: &[ShardConfig]) -> BTreeSet<ServerId> {
    shards.iter().flat_map(|shard| shard.replicas.iter().copied()).collect()
}

/// Whether a set has no more groups and no other servers than the wanted shards, and survives the same failures.
fn can_stand_for(set: &[ShardConfig], wanted: &[ShardConfig]) -> bool {
    let has_same_replicas = |(own, wanted): (&ShardConfig, &ShardConfig)| {
        own.replicas.len() == wanted.replicas.len()
            && own.nonvoting.len() == wanted.nonvoting.len()
            && own.request == wanted.request
    };
    set.len() <= wanted.len()
        && set.iter().cycle().zip(wanted).all(has_same_replicas)
        && servers_of(set).is_subset(&servers_of(wanted))
}

/// So many of some shards, with their primaries and their replicas on as many servers as possible.
fn most_even(shards: &[ShardConfig], count: usize) -> Vec<ShardConfig> {
    let mut chosen: Vec<ShardConfig> = Vec::new();
    for _ in 0..count {
        let loads = group_counts([chosen.as_slice()].into_iter());
        let crowding = |shard: &&ShardConfig| {
            let primaries = chosen.iter().filter(|other| other.primary == shard.primary).count();
            (primaries, shard.replicas.iter().filter_map(|server| loads.get(server)).sum::<usize>())
        };
        let next = shards.iter().min_by_key(crowding).cloned();
        chosen.extend(next);
    }
    chosen
}
