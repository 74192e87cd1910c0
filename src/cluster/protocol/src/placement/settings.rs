//! The steps that bring partitioned tables to the servers that their settings name.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::{GroupId, TableId};
use photondb_catalog::{Catalog, CatalogError, GroupSet, PartitionStep, ServerId, ShardConfig, State, Table};
use photondb_table::{PartitionBy, TableError};

/// Where a table should be. `None` is the root.
pub type Destination = Option<(PartitionBy, Vec<ShardConfig>)>;

pub(super) fn destination(state: &State, table: &Table, leaving: &[ServerId]) -> Destination {
    table.partitioning.by.map(|by| (by, state.wanted_shards(table, leaving)))
}

pub(super) fn is_at(set: Option<&Arc<GroupSet>>, destination: &Destination) -> bool {
    set.map(|set| (&set.by, &set.shards)) == destination.as_ref().map(|(by, shards)| (by, shards))
}

/// Whether some servers are more than half of the voters of a shard.
pub fn has_majority(shard: &ShardConfig, counts: impl Fn(ServerId) -> bool) -> bool {
    2 * shard.voting().filter(|server| counts(*server)).count() > shard.voting().count()
}

/// Takes servers that leave out of the settings of tables. Then, if all tables of a set agree on other servers, Raft changes its
/// members, and no table has to be copied.
pub fn follow_settings(catalog: &Catalog, leaving: &[ServerId]) -> Result<(), CatalogError> {
    for table in catalog.state().partitioned_tables() {
        catalog.move_replicas(table.id, leaving)?;
    }

    let state = catalog.state();
    let mut wishes = BTreeMap::<GroupId, Option<Vec<ShardConfig>>>::new();
    for table in state.partitioned_tables() {
        for set in table.partitioning.sets() {
            let wish = wished_servers(&state, table, set, leaving);
            let agreed = wishes.entry(set.first).or_insert_with(|| wish.clone());
            if *agreed != wish {
                *agreed = None;
            }
        }
    }

    for (first, shards) in wishes.into_iter().filter_map(|(first, wish)| Some((first, wish?))) {
        catalog.partition_step(PartitionStep::SetReplicas(first, shards))?;
    }
    Ok(())
}

/// The other servers with which a set would suit a table.
fn wished_servers(
    state: &State,
    table: &Table,
    set: &Arc<GroupSet>,
    leaving: &[ServerId],
) -> Option<Vec<ShardConfig>> {
    let (by, shards) = destination(state, table, leaving)?;
    let is_home = table.partitioning.home.as_ref() == Some(set);
    if !is_home || by != set.by || shards.len() != set.shards.len() || shards == set.shards {
        return None;
    }

    let others = state.sharing_tables(table.database, &shards);
    let can_share = others.iter().flat_map(|other| other.partitioning.sets()).any(|set| set.shards == shards);
    // A removal should not wait for the copy of a table.
    (!can_share || !leaving.is_empty()).then_some(shards)
}

/// Logs the beginning of an attempt to move a table. Returns the states before and after that, or `None` if there is nothing to copy.
pub fn begin_move(
    catalog: &Catalog,
    table: TableId,
    destination: &Destination,
    shares_targets: bool,
) -> Result<Option<(State, State)>, CatalogError> {
    let state = catalog.state();
    let partitioning = &state.table_by_id(table).ok_or(TableError::NoTable(table))?.partitioning;
    if partitioning.moving.is_some() {
        // An earlier leader has begun it, and its notes are lost.
        return catalog.partition_step(PartitionStep::Cancel(table)).map(|_| None);
    }
    if is_at(partitioning.home.as_ref(), destination) {
        return Ok(None);
    }

    let shards = destination.clone().map(|(_, shards)| shards).unwrap_or_default();
    if !shards.iter().all(|shard| has_majority(shard, |server| state.is_connected(server))) {
        return Err(
            TableError::unavailable("Too few of the servers for its partitions are connected.").into()
        );
    }
    catalog.partition_step(PartitionStep::Begin { table, shards, shares_targets }).map(Some)
}
