//! What partitioned tables cannot have.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_table::{PartitionBy, TableType};

use super::Result;
use super::servers::group_counts;
use crate::command::Edit;
use crate::{AUTH_DATABASE, CatalogError, ShardConfig, State, TREE_DATABASE, Table};

/// Maximum number of groups on one server. Each has its own threads and files.
pub(super) const GROUPS_PER_SERVER_MAX: usize = 32;

/// The databases of accounts, Firebase, FluxionDB and Redis.
const ROOT_DATABASES: [&str; 4] = [AUTH_DATABASE, TREE_DATABASE, "fluxion", "keys"];

fn refusal(state: &State, table: &Table, feature: &str) -> CatalogError {
    CatalogError::Partitions(format!("Table `{}.{}`: {feature}.", state.database_name(table), table.name))
}

pub(super) fn is_root_database(name: &str) -> bool {
    ROOT_DATABASES.contains(&name)
}

pub(crate) fn check(old: &State, edit: &mut Edit, needs_whole_log: bool) -> Result<()> {
    check_tables(old, &edit.state, needs_whole_log && !edit.state.allows_ordinary_partitions())?;

    let changed = old.changed_tables(&edit.state);
    let feature = changed.into_iter().find_map(|(_, table)| later_feature(table?));
    feature.map_or(Ok(()), |feature| edit.require_ordinary_partitions_level(feature))
}

fn check_tables(old: &State, new: &State, refuses_groups: bool) -> Result<()> {
    for (before, table) in old.changed_tables(new) {
        let Some(table) = table else { continue };
        let database = new.database_name(table);
        let targets = table.rollups.iter().filter_map(|rollup| new.table(&database, &rollup.rule.into).ok());
        for table in targets.chain([table]).filter(|table| table.partitioning.is_used()) {
            if let Some(feature) = root_feature(new, table) {
                return Err(refusal(new, table, &format!("{feature} not possible across partitions")));
            }
            check_owners(new, table)?;
        }
        let has_more_groups = |before: &Arc<Table>| {
            before.partitioning.by.is_none() || replica_count(before) < replica_count(table)
        };
        if new.is_member && table.partitioning.by.is_some() && before.is_none_or(has_more_groups) {
            if refuses_groups {
                return Err(CatalogError::NeedsUpgrade("Partitioned tables beside a continuous backup"));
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
            is_root_database(&state.database_name(table)),
            "the tables of accounts, Redis, Firebase and FluxionDB are",
        ),
        (table.view.is_some() || !table.dependents.is_empty(), "live materialised views are"),
        (!table.rollups.is_empty() || state.source_rollup(table).is_some(), "rollups are"),
        (table.sync.is_replica, "the tables of an application's replica are"),
        // Each group deletes its expired rows by itself, so the root could not log that.
        (table.sync.change_log.is_some() && table.expiry.is_some(), "a change log together with `ttl` is"),
        (table.is_tiered, "cold storage is"),
        (is_stream, "a stream table is"),
    ];
    features.into_iter().find(|(is_used, _)| *is_used).map(|(_, feature)| feature)
}

/// The quota and the erasure of a user need all rows in one group.
fn check_owners(state: &State, table: &Table) -> Result<()> {
    let mut declared = table.declared.iter().flat_map(|layout| layout.in_force());
    if table.partitioning.by == Some(PartitionBy::Key) && declared.any(|it| it.is_per_user()) {
        return Err(refusal(
            state,
            table,
            "the rows of one user cannot be spread across partitions. Use `partition: \"prefix\"`",
        ));
    }
    Ok(())
}

/// What a partitioned table has, now, during a move or afterwards, that servers below cluster level 4 would not enforce.
fn later_feature(table: &Table) -> Option<&'static str> {
    if table.partitioning.is_used() && table.sync.change_log.is_some() {
        return Some("Change logs of partitioned tables");
    }

    let wanted = table.partitioning.by.map(|by| (by, table.shards.len()));
    let mut placements = table.partitioning.sets().map(|set| (set.by, set.shards.len())).chain(wanted);
    let has_spread_values = placements.any(|(by, shards)| {
        let mut unique = table.indexes.values().filter(|index| index.kind.is_unique());
        shards > 1 && unique.any(|index| !by.keeps_together(table.declared.as_deref(), &index.name))
    });
    has_spread_values.then_some("Unique indexes across partitions")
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
            "A server would have {count} Raft groups, and the limit is {GROUPS_PER_SERVER_MAX}. Use more servers, or fewer shards for the table or in `default_shards`. Tables can share their groups if they have the same shards and replicas."
        ))),
    }
}

/// The groups store the rows of a transaction before they follow its definitions. So it may add indexes, which they
/// [get beforehand](super::Partitioning::pending), but must not change what an index or the primary key reads.
pub(crate) fn check_branch(old: &State, new: &State) -> Result<()> {
    for (before, after) in old.changed_tables(new) {
        let (Some(before), Some(after)) = (before, after) else { continue };
        if before.partitioning.home.is_none() {
            continue;
        }

        let is_unchanged = before.indexes == after.indexes
            && before.declarations() == after.declarations()
            && after.proposal.is_none();
        if !is_unchanged && !old.allows_ordinary_partitions() {
            return Err(CatalogError::NeedsUpgrade("Definitions of partitioned tables within a transaction"));
        }

        let has_other_function = before.indexes.values().any(|known| {
            after.indexes.values().any(|index| index.id == known.id && index.function != known.function)
        });
        if has_other_function || before.primary_key != after.primary_key || before.rules != after.rules {
            let feature = "keys and rules cannot be changed across partitions within a transaction. Run the statement by itself";
            return Err(refusal(old, before, feature));
        }
    }
    Ok(())
}
