//! What partitioned tables cannot have.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_table::{PartitionBy, TableType};

use super::Result;
use super::servers::group_counts;
use crate::{AUTH_DATABASE, CatalogError, Index, ShardConfig, State, TREE_DATABASE, Table};

/// Maximum number of groups on one server. Each has its own threads and files.
const GROUPS_PER_SERVER_MAX: usize = 32;

/// The databases of accounts, Firebase, FluxionDB and Redis.
const ROOT_DATABASES: [&str; 4] = [AUTH_DATABASE, TREE_DATABASE, "fluxion", "keys"];

fn refusal(state: &State, table: &Table, feature: &str) -> CatalogError {
    CatalogError::Partitions(format!("Table `{}.{}`: {feature}.", state.database_name(table), table.name))
}

pub(crate) fn check(old: &State, new: &State, needs_whole_log: bool) -> Result<()> {
    for (before, table) in old.changed_tables(new) {
        let Some(table) = table else { continue };
        let database = new.database_name(table);
        let targets = table.rollups.iter().filter_map(|rollup| new.table(&database, &rollup.rule.into).ok());
        for table in targets.chain([table]).filter(|table| table.partitioning.is_used()) {
            if let Some(feature) = root_feature(new, table) {
                return Err(refusal(new, table, &format!("{feature} not possible across partitions")));
            }
            check_keys(new, table)?;
        }
        let has_more_groups = |before: &Arc<Table>| {
            before.partitioning.by.is_none() || replica_count(before) < replica_count(table)
        };
        if new.is_member && table.partitioning.by.is_some() && before.is_none_or(has_more_groups) {
            if needs_whole_log {
                return Err(refusal(
                    new,
                    table,
                    "this cluster has a continuous backup, which is not possible across partitions",
                ));
            }
            check_group_count(new)?;
        }
    }
    Ok(())
}

fn replica_count(table: &Table) -> usize {
    table.shards.iter().map(|shard| shard.replicas.len()).sum()
}

/// Something that only the tables of the root can have.
fn root_feature(state: &State, table: &Table) -> Option<&'static str> {
    let is_stream = matches!(table.declarations().table_type, Some(TableType::Stream { .. }));
    let features = [
        (
            ROOT_DATABASES.contains(&state.database_name(table).as_str()),
            "the tables of accounts, Redis, Firebase and FluxionDB are",
        ),
        (table.view.is_some() || !table.dependents.is_empty(), "materialised views are"),
        (!table.rollups.is_empty() || state.source_rollup(table).is_some(), "rollups are"),
        (table.sync.change_log.is_some() || table.sync.is_replica, "a change log is"),
        (table.is_tiered, "cold storage is"),
        (is_stream, "a stream table is"),
    ];
    features.into_iter().find(|(is_used, _)| *is_used).map(|(_, feature)| feature)
}

/// Rows that share a unique value must be in the same group: now, during a move, and afterwards.
fn check_keys(state: &State, table: &Table) -> Result<()> {
    let declared = || table.declared.iter().flat_map(|layout| layout.in_force());
    if table.partitioning.by == Some(PartitionBy::Key) && declared().any(|it| it.is_per_user()) {
        return Err(refusal(
            state,
            table,
            "the rows of one user cannot be spread across partitions. Use `partition: \"prefix\"`",
        ));
    }
    let includes_prefix = |index: &Index| {
        declared().any(|it| {
            it.unique_keys.iter().any(|key| {
                key.name == index.name
                    && it.key_columns.first().is_some_and(|prefix| key.columns.contains(prefix))
            })
        })
    };
    let wanted = table.partitioning.by.map(|by| (by, table.shards.len()));
    let placements = table.partitioning.sets().map(|set| (set.by, set.shards.len())).chain(wanted);
    for (by, _) in placements.filter(|(_, shards)| *shards > 1) {
        if let Some(index) = table
            .indexes
            .values()
            .find(|index| index.kind.is_unique() && !(by == PartitionBy::Prefix && includes_prefix(index)))
        {
            let reason = format!(
                "`{}` cannot be unique across partitions. Use one shard, or `partition: \"prefix\"` and a UNIQUE constraint (one of `unique_keys`) that includes the first column of the primary key",
                index.name
            );
            return Err(refusal(state, table, &reason));
        }
    }
    Ok(())
}

fn check_group_count(state: &State) -> Result<()> {
    let tables = || state.partitioned_tables().filter(|table| table.partitioning.by.is_some());
    let homes = tables()
        .filter_map(|table| table.partitioning.home.as_ref().filter(|home| home.shards == table.shards));
    let homes: BTreeMap<u64, &[ShardConfig]> =
        homes.map(|home| (home.first, home.shards.as_slice())).collect();
    let mut sets: Vec<&[ShardConfig]> = homes.into_values().collect();
    for table in tables() {
        // Near the limit, a table shares any set with its shards.
        if !sets.contains(&table.shards.as_slice()) {
            sets.push(table.shards.as_slice());
        }
    }
    match group_counts(sets.into_iter()).into_values().max().filter(|count| *count > GROUPS_PER_SERVER_MAX) {
        None => Ok(()),
        Some(count) => Err(CatalogError::Partitions(format!(
            "A server would have {count} Raft groups, and the limit is {GROUPS_PER_SERVER_MAX}. Use fewer shards or more servers. Tables can share their groups if they have the same shards and replicas."
        ))),
    }
}

/// The groups only know stored definitions. So a transaction may drop or rename their tables, or refer to them, but no more.
pub(crate) fn check_branch(old: &State, new: &State) -> Result<()> {
    for (before, after) in old.changed_tables(new) {
        let (Some(before), Some(after)) = (before, after) else { continue };
        let is_same = || {
            before.indexes == after.indexes
                && before.declarations() == after.declarations()
                && before.rules == after.rules
                && after.proposal.is_none()
        };
        if before.partitioning.home.is_some() && !is_same() {
            return Err(refusal(
                old,
                before,
                "definitions cannot be changed across partitions within a transaction. Run the statement by itself",
            ));
        }
    }
    Ok(())
}
