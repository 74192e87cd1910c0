//! The settings that the cluster's leader gives a table by itself: partitions in place of ranges, or more partitions.

use std::sync::Arc;

use photondb_table::PartitionBy;

use super::servers::DEFAULT_REPLICAS;
use super::{Result, set};
use crate::codec::FORMAT_VERSION_SHARED_GROUPS;
use crate::command::Edit;
use crate::placement::SHARDS_MAX;
use crate::tables::store;
use crate::{CatalogError, Replicas, ShardConfig, State, Table, shard_maps};

/// Where a table goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Regrouping {
    /// Into groups on these servers.
    Partitions(PartitionBy, Vec<ShardConfig>),
    /// From its ranges onto every server.
    WholeCopies,
}

impl State {
    /// What becomes of a table with ranges. `None` while too few servers are connected for its partitions.
    pub fn conversion(&self, table: &Table) -> Option<Regrouping> {
        let count = table.shards.len();
        let Some(by) = self.partition_for(table, count, false) else { return Some(Regrouping::WholeCopies) };

        // Any replica of a range could serve it, so two of them have survived a failure. A group needs three voters for that.
        let had = table.shards.iter().map(|shard| shard.replicas.len()).max()?;
        let servers = self.servers().count();
        let voters_min = if had == 1 { 1 } else { DEFAULT_REPLICAS.min(servers) };
        let with_tags = self.replicas_like(&self.placement(table), Some(had));
        let without_tags = Replicas::count(had.clamp(voters_min, servers));

        let placed = [with_tags, without_tags]
            .into_iter()
            .filter_map(|replicas| self.place_partitions(table.database, Some(table), count, &replicas).ok());
        let mut fitted = placed.map(|shards| self.fitted(table.id, shards));
        let shards = fitted.find(|shards| shards.iter().all(|shard| shard.voting().count() >= voters_min))?;
        Some(Regrouping::Partitions(by, shards))
    }

    /// About twice as many partitions for a table. `None` if no further groups fit, or the table follows another one.
    pub fn split(&self, table: &Table) -> Option<Regrouping> {
        if table.is_staged() || self.origin_of(table).is_some() {
            return None;
        }
        let count = (2 * table.shards.len()).min(SHARDS_MAX);
        let replicas = self.replicas_like(&table.shards, None);
        let shards =
            self.fitted(table.id, self.place_partitions(table.database, Some(table), count, &replicas).ok()?);
        let has_more = shards.len() > table.shards.len();
        has_more.then_some(Regrouping::Partitions(table.partitioning.by?, shards))
    }

    /// Whether the shards of a table share so few groups that twice as many would still lead from different servers.
    pub fn has_outgrown_groups(&self, table: &Table) -> bool {
        let servers = self.servers().filter(|server| self.may_store(table, server)).count();
        2 * table.shards.len() <= table.shard_count().min(servers)
    }
}

pub(super) fn apply(edit: &mut Edit, known: &Arc<Table>, regrouping: Regrouping) -> Result<()> {
    let stored = edit.state.table_by_id(known.id).ok_or(CatalogError::TableGone)?;
    if stored.shards != known.shards || stored.partitioning != known.partitioning {
        return Err(CatalogError::Overtaken);
    }

    let mut table = Table::clone(stored);
    match regrouping {
        Regrouping::WholeCopies => shard_maps::gather(edit, &table),
        Regrouping::Partitions(by, shards) => {
            set(edit, &mut table, Some(by))?;
            table.partitioning.listed = Some(table.shard_count()).filter(|count| *count > shards.len());
            table.shards = shards;
            edit.state.require_format(FORMAT_VERSION_SHARED_GROUPS);
        }
    }
    store(edit, table);
    Ok(())
}
