//! What partitioned tables cannot have.

use std::sync::Arc;

use photondb_table::{PartitionBy, TableType};

use super::Result;
use super::fitting::GROUPS_PER_SERVER_MAX;
use super::servers::group_counts;
use crate::codec::{FORMAT_VERSION_ORDINARY_PARTITIONS, FORMAT_VERSION_SHARED_GROUPS};
use crate::command::Edit;
use crate::staging::is_staged;
use crate::{AUTH_DATABASE, CatalogError, State, TREE_DATABASE, Table};

/// The databases of accounts, Firebase, FluxionDB and Redis.
const ROOT_DATABASES: [&str; 4] = [AUTH_DATABASE, TREE_DATABASE, "fluxion", "keys"];

fn refusal(state: &State, table: &Table, feature: &str) -> CatalogError {
    CatalogError::Partitions(format!("Table `{}.{}`: {feature}.", state.database_name(table), table.name))
}

pub(super) fn is_root_database(name: &str) -> bool {
    ROOT_DATABASES.contains(&name)
}

pub(crate) fn check(old: &State, edit: &mut Edit) -> Result<()> {
    check_tables(old, &edit.state)?;

    let changed = old.changed_tables(&edit.state);
    let needed = changed.into_iter().filter_map(|(_, table)| needed_format(table?)).max();
    if let Some(format) = needed {
        edit.state.require_format(format);
    }
    Ok(())
}

fn check_tables(old: &State, new: &State) -> Result<()> {
    for (before, table) in old.changed_tables(new) {
        let Some(table) = table else { continue };
        let database = new.database_name(table);
        let targets = table.rollups.iter().filter_map(|rollup| new.table(&database, &rollup.rule.into).ok());
        for table in targets.chain([table]).filter(|table| table.partitioning.is_used()) {
            if let Some(feature) = root_feature(new, table) {
                let advice = "To keep the table on every server, reconfigure it with `partition: null` and without tags";
                return Err(refusal(
                    new,
                    table,
                    &format!("{feature} not possible across partitions. {advice}"),
                ));
            }
            check_owners(new, table)?;
        }
        let has_more_groups = |before: &Arc<Table>| {
            before.partitioning.by.is_none() || replica_count(before) < replica_count(table)
        };
        if new.is_member && table.partitioning.by.is_some() && before.is_none_or(has_more_groups) {
            check_group_count(new)?;
        }
    }
    Ok(())
}

fn replica_count(table: &Table) -> usize {
    table.shards.iter().map(|shard| shard.replicas.len()).sum()
}

/// Something that only the tables of the root can have.
pub(super) fn root_feature(state: &State, table: &Table) -> Option<&'static str> {
    let is_stream = matches!(table.declarations().table_type, Some(TableType::Stream { .. }));
    let is_source = !table.dependents.is_empty() || !table.rollups.is_empty();
    let features = [
        (
            is_root_database(&state.database_name(table)),
            "the tables of accounts, Redis, Firebase and FluxionDB are",
        ),
        (
            table.view.is_some() || state.source_rollup(table).is_some(),
            "the results of live views and rollups are",
        ),
        // The servers of the last release would write without leaving notes.
        (
            is_source && !state.is_upgraded(),
            "until the upgrade of the cluster is finished, live views and rollups are",
        ),
        (table.sync.is_replica, "the tables of an application's replica are"),
        // Each group deletes its expired rows by itself, so the root could not log that.
        (table.sync.change_log.is_some() && table.expiry.is_some(), "a change log together with `ttl` is"),
        (is_source && table.expiry.is_some(), "live views or rollups together with `ttl` are"),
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

/// The format that the features of a partitioned table need, beyond that of partitions.
fn needed_format(table: &Table) -> Option<u64> {
    let is_source = !table.dependents.is_empty() || !table.rollups.is_empty();
    if is_source && table.partitioning.is_used() {
        return Some(FORMAT_VERSION_SHARED_GROUPS);
    }
    has_ordinary_features(table).then_some(FORMAT_VERSION_ORDINARY_PARTITIONS)
}

/// Whether a table has a change log or unique values across partitions: now, during a move or afterwards.
fn has_ordinary_features(table: &Table) -> bool {
    if table.partitioning.is_used() && table.sync.change_log.is_some() {
        return true;
    }

    let wanted = table.partitioning.by.map(|by| (by, table.shards.len()));
    let mut placements = table.partitioning.sets().map(|set| (set.by, set.shards.len())).chain(wanted);
    placements.any(|(by, shards)| {
        let mut unique = table.indexes.values().filter(|index| index.kind.is_unique());
        shards > 1 && unique.any(|index| !by.keeps_together(table.declared.as_deref(), &index.name))
    })
}

fn check_group_count(state: &State) -> Result<()> {
    let sets = state.planned_sets(None);
    match group_counts(sets.into_iter()).into_values().max().filter(|count| *count > GROUPS_PER_SERVER_MAX) {
        None => Ok(()),
        Some(count) => Err(CatalogError::Partitions(format!(
            "A server would have {count} Raft groups, and the limit is {GROUPS_PER_SERVER_MAX}. Tables can share their groups if they have the same replicas, so give this one those of another table, or add servers."
        ))),
    }
}

/// The groups store the rows of a transaction before they follow its definitions. So it may add indexes, which they
/// [get beforehand](super::Partitioning::pending), but must not change what an index or the primary key reads.
pub(crate) fn check_branch(old: &State, new: &State) -> Result<()> {
    for (before, after) in old.changed_tables(new) {
        let (Some(before), Some(after)) = (before, after) else { continue };

        // A copy gets the rules of its original when it is published.
        if before.partitioning.home.is_none() || is_staged(&before.name) {
            continue;
        }

        let has_other_function = before.indexes.values().any(|known| {
            after.indexes.values().any(|index| index.id == known.id && index.function != known.function)
        });
        let has_other_files =
            !before.file_indexes.iter().map(|it| it.id).eq(after.file_indexes.iter().map(|it| it.id));
        if has_other_files {
            let feature = "columns of files cannot be changed across partitions within a transaction. Run the statement by itself";
            return Err(refusal(old, before, feature));
        }
        if has_other_function || before.primary_key != after.primary_key || before.rules != after.rules {
            let feature = "keys and rules cannot be changed across partitions within a transaction. Run the statement by itself";
            return Err(refusal(old, before, feature));
        }
    }
    Ok(())
}
