//! Streams whose trees are only in memory: their limit, and how the servers of a cluster come to have the same rows.
//!
//! A server that starts has lost these trees. As a follower, it has the leader send them again before it reads. As a new
//! leader, it cannot know what the others have, so it drops them on all servers.

use std::collections::BTreeMap;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::packed;
use photondb_storage::{Batch, Direction, Engine, KeyRange, Purpose, Snapshot, StorageError, memory_trees};

use super::LocalShards;
use super::effect::Effect;
use super::table::TableState;
use crate::declarations::TableType;
use crate::error::TableError;

impl TableState {
    fn trees(&self) -> impl Iterator<Item = TreeId> {
        self.indexes.iter().map(|index| index.tree).chain([self.layout.tree])
    }

    /// Fails if a batch would make a stream in memory grow beyond its limit.
    pub(super) fn check_room(&self, engine: &dyn Engine, batch: &Batch) -> Result<(), TableError> {
        let Some(TableType::Stream { memory_mb: Some(limit), .. }) = self.table_type() else { return Ok(()) };
        let trees: Vec<_> = self.trees().collect();
        let snapshot = engine.snapshot();
        let growth = memory_trees::growth(snapshot.as_ref(), batch, &trees)?;
        let sizes = memory_trees::sizes(snapshot.as_ref());
        let used: usize = sizes.iter().filter(|(tree, _)| trees.contains(tree)).map(|(_, bytes)| bytes).sum();

        let max = limit as usize;
        if growth > 0 && used.saturating_add_signed(growth) > max << 20 {
            return Err(TableError::Limit { what: "MiB for the rows of this stream (its memory_mb)", max });
        }
        Ok(())
    }
}

impl LocalShards {
    /// Empties a stream in memory on all servers. No query may have run yet.
    pub(super) fn drop_memory_trees(&self, state: &TableState) -> Result<(), TableError> {
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Freeing);
        state.trees().for_each(|tree| batch.drop_tree(tree));
        self.engine().append(batch)?;
        Ok(())
    }

    pub(super) fn resend_trees(&self) -> Result<(), TableError> {
        let tables = self.tables.opened();
        let trees = memory_trees::sizes(self.engine().snapshot().as_ref());
        for (tree, _) in trees {
            // Writers would make every attempt conflict. A tree without a table belongs to an open transaction.
            let table = tables.iter().find(|table| table.state().trees().any(|own| own == tree));
            let mut next = Some(Bytes::new());
            while let Some(start) = next {
                let _alone = table.map(|table| table.gate.enter_alone());
                next = memory_trees::resend(self.engine(), tree, start)?;
            }
        }
        Ok(())
    }
}

/// The changes of the documents in a tree that a batch has dropped.
pub(super) fn differences(
    tree: TreeId,
    before: &dyn Snapshot,
    after: &dyn Snapshot,
) -> Result<Vec<Effect>, StorageError> {
    let mut changed = BTreeMap::new();
    for snapshot in [before, after] {
        let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
        while let Some((key, _)) = cursor.next()? {
            let versions = [before.get(tree, &key)?, after.get(tree, &key)?];
            if versions.first() != versions.last() {
                changed.insert(key, versions.map(|stored| packed::decode(stored?).ok()));
            }
        }
    }
    Ok(changed.into_iter().map(|(key, [old, new])| Effect { key, old, new, origin: None }).collect())
}
