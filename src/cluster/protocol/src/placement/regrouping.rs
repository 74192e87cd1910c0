//! The copies of tables that the root's leader begins by itself: it converts tables with ranges, and splits those that have grown.
//!
//! This only changes settings. The [schedule](super::MoveSchedule) or the backfills follow them, also under a later leader.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{
    Catalog, CatalogError, PartitionStep, Regrouping, ServerId, ShardConfig, State, Table,
};

use super::Observation;

/// The condition of a table that an earlier release has divided into ranges of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RangeCondition {
    /// It has this many ranges, and the connected servers have all their documents.
    Divided(usize),
    /// They lack some.
    Unavailable,
    /// Some of them are still backfilling their whole copies.
    Gathering,
}

/// What a call of [`regroup`] has done, and what it could not do.
#[derive(Debug, Default)]
pub struct Regrouped {
    /// The table whose settings it has changed.
    pub begun: Option<(Arc<Table>, Regrouping)>,
    /// The tables for which a disk is too small.
    pub lacking_room: Vec<TableId>,
}

/// Begins the next conversion or split, if one is due. `bytes_of` estimates the size of a table's rows and indexes.
pub fn regroup(
    catalog: &Catalog,
    observation: &Observation,
    ranges: &[(TableId, RangeCondition)],
    bytes_of: impl Fn(TableId) -> Option<u64>,
) -> Result<Regrouped, CatalogError> {
    let state = catalog.state();
    let mut regrouped = Regrouped::default();

    // The servers only report their free space, so two copies could each count on the same.
    let is_gathering = ranges.iter().any(|(_, condition)| *condition == RangeCondition::Gathering);
    if is_gathering || state.partitioned_tables().any(|table| state.is_moving(table)) {
        return Ok(regrouped);
    }

    let conversions = ranges.iter().filter_map(|(id, condition)| {
        let table = state.table_by_id(*id)?;
        Some((table, conversion(&state, table, *condition)?))
    });
    let splits = state.partitioned_tables().filter(|table| is_due_for_split(&state, table, &bytes_of));
    for (table, regrouping) in
        conversions.chain(splits.filter_map(|table| Some((table, state.split(table)?))))
    {
        let Some(bytes) = bytes_of(table.id) else { continue };
        if !has_room(&state, observation, table, &regrouping, bytes) {
            regrouped.lacking_room.push(table.id);
            continue;
        }

        match catalog.partition_step(PartitionStep::Regroup(Arc::clone(table), regrouping.clone())) {
            // Such a table must not keep the others waiting.
            Err(CatalogError::Partitions(_)) => continue,
            result => result?,
        };
        regrouped.begun = Some((Arc::clone(table), regrouping));
        break;
    }
    Ok(regrouped)
}

fn conversion(state: &State, table: &Table, condition: RangeCondition) -> Option<Regrouping> {
    let RangeCondition::Divided(ranges) = condition else { return None };
    if table.partitioning.is_used() {
        return None;
    }

    // A user has asked for other shards without partitions, which no server makes any more.
    if ranges != table.shards.len() {
        return Some(Regrouping::WholeCopies);
    }
    if state.is_upgraded() { state.conversion(table) } else { None }
}

fn is_due_for_split(state: &State, table: &Table, bytes_of: impl Fn(TableId) -> Option<u64>) -> bool {
    let Some(bytes_max) = state.automatic_sharding().and_then(|settings| settings.split_above_bytes) else {
        return false;
    };

    // Healing comes first.
    let mut replicas = table.shards.iter().flat_map(|shard| &shard.replicas);
    if !state.is_upgraded() || !replicas.all(|server| state.is_connected(*server)) {
        return false;
    }

    // The average decides, because no number of partitions divides the rows of one large prefix.
    let is_large = || bytes_of(table.id).is_some_and(|bytes| bytes / table.shards.len() as u64 > bytes_max);
    state.has_outgrown_groups(table) || is_large()
}

fn has_room(
    state: &State,
    observation: &Observation,
    table: &Table,
    regrouping: &Regrouping,
    bytes: u64,
) -> bool {
    let share = |shards: &[ShardConfig], server: ServerId| {
        let own = shards.iter().filter(|shard| shard.replicas.contains(&server)).count();
        bytes * own as u64 / shards.len() as u64
    };
    state.servers().all(|server| {
        let needed = match regrouping {
            Regrouping::Partitions(_, shards) => share(shards, server.id),
            Regrouping::WholeCopies if table.shards.len() == 1 => bytes,
            Regrouping::WholeCopies => bytes - share(&table.shards, server.id),
        };
        let room = observation.servers.get(&server.id).and_then(|report| report.room_bytes);

        // Pages are not full.
        needed == 0 || !state.is_full(server.id) && room.is_none_or(|room| needed + needed / 4 <= room)
    })
}
