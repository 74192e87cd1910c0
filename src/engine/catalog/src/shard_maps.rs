//! The shard maps of the tables that earlier releases have divided into ranges, and erasing the documents that are lost.
//!
//! No table gets a new map. One that is partitioned loses its map, and one that stays in the root ends with a single range on all servers.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, TableId, TreeId};
use photondb_storage::cold::ColdPlace;
use photondb_storage::stub::is_shard_stub;
use photondb_table::cold::Ledger;
use photondb_table::{Shard, ShardMap};

use crate::ServerId;
use crate::catalog::{Applied, CatalogEditor, new_uuid};
use crate::codec::FORMAT_VERSION_SHARD_MAPS;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::Table;
use crate::tables::store;

impl CatalogEditor<'_> {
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

/// Gives the ranges of a table to the servers that its settings name.
///
/// With another number of shards, as after a repair, the table will be gathered. Until then, only the ranges of lost servers move.
pub(crate) fn follow_servers(edit: &mut Edit, table: &Table) -> Result<(), CatalogError> {
    if table.partitioning.is_used() || edit.state.format_version < FORMAT_VERSION_SHARD_MAPS {
        return Ok(());
    }
    let map = ShardMap::read(edit.engine.snapshot().as_ref(), table.tree)?;
    let Some(mut map) = map else { return Ok(()) };

    let has_same_count = map.shards.len() == table.shards.len() && map.shards.len() > 1;
    let is_named = |server: ServerId| table.shards.iter().any(|shard| shard.replicas.contains(&server));
    let is_lost = |server: &u128| !is_named(ServerId(*server)) && !edit.state.is_connected(ServerId(*server));
    for (range, shard) in map.shards.iter_mut().zip(table.shards.iter().cycle()) {
        if !has_same_count && !range.replicas.iter().any(is_lost) {
            continue;
        }
        let others = shard.replicas.iter().filter(|server| **server != shard.primary);
        range.replicas = std::iter::once(&shard.primary).chain(others).map(|server| server.0).collect();
    }
    map.put(&mut edit.batch);
    Ok(())
}

/// Makes every server backfill all documents of a table.
pub(crate) fn gather(edit: &mut Edit, table: &Table) {
    let everywhere = Shard { start: Bytes::new(), replicas: Vec::new() };
    ShardMap { table: table.id, tree: table.tree, shards: vec![everywhere] }.put(&mut edit.batch);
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
