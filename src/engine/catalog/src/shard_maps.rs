//! Turning the placement of a table into its shard map, by which the servers of a cluster store its documents.
//!
//! A table gets a map when it is created with several shards in a cluster, or is reconfigured or rebalanced there while it
//! has several. It keeps the map until it is dropped.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, TableId, TreeId};
use photondb_datum::Datum;
use photondb_datum::key::encode_primary_bound;
use photondb_storage::cold::ColdPlace;
use photondb_storage::stub::is_shard_stub;
use photondb_storage::{KeyRange, Snapshot};
use photondb_table::cold::Ledger;
use photondb_table::{Shard, ShardMap};

use crate::catalog::{Applied, Catalog, CatalogEditor, new_uuid};
use crate::codec::FORMAT_VERSION_SHARD_MAPS;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::{ShardConfig, Table};
use crate::replica_moves::{self, ReplicaMoves};
use crate::tables::store;

/// Where the shards of a table start.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Starts {
    /// Where they do now, unless their number changes.
    Kept,
    /// Where they divide the documents evenly.
    Balanced,
}

impl CatalogEditor<'_> {
    /// Executes `rebalance`: gives all shards of a table equally many documents, or all servers equally many of its partitions.
    pub fn rebalance_table(&self, id: TableId) -> Result<Applied<()>, CatalogError> {
        Ok(self.execute(Command::RebalanceTable(id))?.map(|_, _| ()))
    }

    /// Deletes documents that no server has any more, by their encoded primary keys. Their index entries cannot be found
    /// without them, so all indexes of the table are built again.
    pub fn erase_documents(&self, table: TableId, keys: Vec<Bytes>) -> Result<Applied<()>, CatalogError> {
        self.erase(table, keys, false)
    }

    /// The same for documents whose cold files are lost. No thread may work on the table's files meanwhile.
    pub fn erase_cold_documents(
        &self,
        table: TableId,
        keys: Vec<Bytes>,
    ) -> Result<Applied<()>, CatalogError> {
        self.erase(table, keys, true)
    }

    fn erase(&self, table: TableId, keys: Vec<Bytes>, are_cold: bool) -> Result<Applied<()>, CatalogError> {
        let count = self.catalog.state().table_by_id(table).map_or(0, |table| table.trees().count());
        let indexes = (0..count).map(|_| IndexId(new_uuid(self.catalog.random.as_ref()))).collect();
        Ok(self.execute(Command::EraseDocuments { table, keys, are_cold, indexes })?.map(|_, _| ()))
    }
}

impl Catalog {
    /// The number of documents in each shard of a table. `None` if it has no shard map.
    pub fn rows_by_shard(&self, table: &Table) -> Result<Option<Vec<u64>>, CatalogError> {
        let snapshot = self.engine.snapshot();
        let Some(map) = ShardMap::read(snapshot.as_ref(), table.tree)? else { return Ok(None) };
        Ok(Some(map.ranges().map(|keys| snapshot.count(table.tree, &keys)).collect::<Result<_, _>>()?))
    }
}

/// Stores the map for the placement of a table, if it has or needs one.
pub(crate) fn update(edit: &mut Edit, table: &Table, starts: Starts) -> Result<(), CatalogError> {
    if table.partitioning.is_used() {
        return Ok(());
    }
    let needs_map = edit.state.is_member && table.shards.len() > 1;
    if !needs_map && edit.state.format_version < FORMAT_VERSION_SHARD_MAPS {
        return Ok(());
    }
    let snapshot = edit.engine.snapshot();
    let starts = match ShardMap::read(snapshot.as_ref(), table.tree)? {
        None if !needs_map => return Ok(()),
        Some(old) if starts == Starts::Kept && old.shards.len() == table.shards.len() => {
            old.shards.into_iter().map(|shard| shard.start).collect()
        }
        _ => balanced_starts(snapshot.as_ref(), table.tree, table.shards.len())?,
    };
    let replicas = |shard: &ShardConfig| {
        let others = shard.replicas.iter().filter(|server| **server != shard.primary);
        let all = std::iter::once(&shard.primary).chain(others).map(|server| server.0);
        // A table with a single shard is on all servers.
        all.filter(|_| table.shards.len() > 1).collect()
    };
    let shards = starts
        .into_iter()
        .zip(&table.shards)
        .map(|(start, shard)| Shard { start, replicas: replicas(shard) });
    ShardMap { table: table.id, tree: table.tree, shards: shards.collect() }.put(&mut edit.batch);
    edit.state.require_format(FORMAT_VERSION_SHARD_MAPS);
    Ok(())
}

/// The first keys of shards with equally many documents. With too few documents, keys are assumed to be random UUIDs, as in
/// RethinkDB.
fn balanced_starts(snapshot: &dyn Snapshot, tree: TreeId, shards: usize) -> Result<Vec<Bytes>, CatalogError> {
    let mut starts = vec![Bytes::new()];
    starts.extend(snapshot.split(tree, &KeyRange::all(), shards)?);
    if starts.len() < shards {
        let start = |shard: usize| {
            let digits = format!("{:08x}", (1u64 << 32) * shard as u64 / shards as u64);
            encode_primary_bound(&Datum::string(digits)).ok()
        };
        starts.truncate(1);
        starts.extend((1..shards).filter_map(start));
    }
    Ok(starts)
}

pub(crate) fn rebalance(edit: &mut Edit, id: TableId) -> Result<(), CatalogError> {
    let table = edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?.clone();
    if table.partitioning.home.is_none() {
        return update(edit, &table, Starts::Balanced);
    }

    // Hashes keep the partitions equally large, so only their servers can be uneven.
    for table in edit.state.rebalanced_with(&table) {
        replica_moves::apply(edit, table.id, &ReplicaMoves::BALANCING)?;
    }
    Ok(())
}

pub(crate) fn erase(
    edit: &mut Edit,
    id: TableId,
    keys: &[Bytes],
    are_cold: bool,
    indexes: &[IndexId],
) -> Result<(), CatalogError> {
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    let mut lookup = edit.engine.snapshot().lookup(table.tree);
    for key in keys {
        let Some(stored) = lookup.get(key)? else { continue };
        let place = ColdPlace::of(&stored);
        // Otherwise, a replica has returned or the document was replaced meanwhile.
        let is_lost = if are_cold { place.is_some() } else { is_shard_stub(&stored) };
        if is_lost {
            edit.batch.delete(table.tree, key);
            if let Some(place) = place {
                Ledger(table.tree).note_dead(&mut edit.batch, place);
            }
        }
    }
    let mut unused = indexes.iter();
    let mut renew = |id: &mut IndexId, tree: &mut TreeId, ready: &mut bool| {
        edit.batch.drop_tree(*tree);
        // An index may have been created since the ids were chosen.
        (*id, *tree, *ready) =
            (*unused.next().ok_or(CatalogError::TableGone)?, edit.new_tree_beside(*tree), false);
        Ok::<_, CatalogError>(())
    };
    for index in table.indexes.values_mut().map(Arc::make_mut) {
        renew(&mut index.id, &mut index.tree, &mut index.ready)?;
    }
    for rollup in &mut table.rollups {
        renew(&mut rollup.id, &mut rollup.tree, &mut rollup.ready)?;
    }
    for index in table.hidden_indexes_mut() {
        renew(&mut index.id, &mut index.tree, &mut index.ready)?;
    }
    if let Some(expiry) = &mut table.expiry {
        renew(&mut expiry.id, &mut expiry.tree, &mut expiry.ready)?;
    }
    // The log cannot report these deletions.
    let retention = table.sync.retention();
    crate::sync::replace_log(edit, &mut table, retention);
    store(edit, table);
    crate::views::restart(edit, id)
}
