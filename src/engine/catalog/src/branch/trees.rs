//! The numbers of trees that are set aside for branches.
//!
//! A reservation is stored until its branch ends. Whatever is in the trees of one that a stopped server or a former leader
//! has left belongs to no table.

use std::collections::HashSet;
use std::ops::Range;

use photondb_base::TreeId;
use photondb_storage::memory_trees::in_memory;
use photondb_storage::{Batch, Direction, KeyRange, Purpose, Snapshot};
use photondb_table::delete_sequences;

use super::Result;
use crate::catalog::Catalog;
use crate::command::Edit;
use crate::error::CatalogError;

/// Has the end of each reservation, by its first number.
const RESERVATIONS: TreeId = TreeId(9);

pub(crate) fn reserve(edit: &mut Edit, count: u64) {
    let first = edit.state.next_tree;
    edit.state.next_tree += count;
    edit.batch.put(RESERVATIONS, first.to_be_bytes(), edit.state.next_tree.to_be_bytes());
}

pub(crate) fn reserved(snapshot: &dyn Snapshot) -> Result<Vec<Range<u64>>> {
    let number = |bytes: &[u8]| {
        bytes.try_into().map(u64::from_be_bytes).map_err(|_| CatalogError::Damaged("a reservation of trees"))
    };
    let mut cursor = snapshot.range(RESERVATIONS, KeyRange::all(), Direction::Forward);
    let mut ranges = Vec::new();
    while let Some((first, end)) = cursor.next()? {
        ranges.push(number(&first)?..number(&end)?);
    }
    Ok(ranges)
}

/// Ends reservations, and drops the trees in them that are not `kept`. A range may lack the numbers that were never used.
pub(super) fn end_reservations(batch: &mut Batch, ranges: &[Range<u64>], kept: &HashSet<TreeId>) {
    for range in ranges {
        batch.delete(RESERVATIONS, range.start.to_be_bytes());
        for tree in range
            .clone()
            .map(TreeId)
            .flat_map(|tree| [tree, in_memory(tree)])
            .filter(|tree| !kept.contains(tree))
        {
            batch.drop_tree(tree);
            delete_sequences(batch, tree);
        }
    }
}

impl Catalog {
    /// Drops what the branches of a stopped server or a former leader have left.
    pub(crate) fn drop_reserved_trees(&self) {
        if let Err(error) =
            reserved(self.engine.snapshot().as_ref()).and_then(|ranges| self.drop_trees(&ranges))
        {
            tracing::warn!(%error, "the tables of unfinished transactions take space until a restart");
        }
    }

    pub(super) fn drop_trees(&self, ranges: &[Range<u64>]) -> Result<()> {
        if !ranges.is_empty() {
            let mut batch = Batch::new();
            end_reservations(&mut batch, ranges, &HashSet::new());
            batch.set_purpose(Purpose::Freeing);
            self.engine.commit(batch)?;
        }
        Ok(())
    }
}
