//! How partitioned tables appear in backups: as tables of the root. They keep their settings, so a cluster partitions them again.

use std::sync::Arc;

use photondb_base::{IndexKind, TableId};
use photondb_storage::{Batch, Operation, Snapshot, TreeId};
use photondb_table::PartitionLayout;

use super::{Partitioning, Result};
use crate::codec::{self, HEADER, METADATA_TREE, TABLE};
use crate::record::{Fields, view};
use crate::{Table, load};

/// The trees of a table that a backup merges from its groups.
pub struct PartitionedTrees {
    /// The table.
    pub table: TableId,
    /// Its groups.
    pub layout: PartitionLayout,
    /// The tree of its documents.
    pub documents: TreeId,
    /// That tree, and those of the indexes whose parts fit together.
    pub trees: Vec<TreeId>,
}

/// What an operation in the log of the root does to the metadata.
pub enum CatalogChange {
    /// Gives it this version.
    Version(u64),
    /// Creates or changes a table.
    Table(Box<Table>),
    /// Drops a table.
    Dropped(TableId),
}

impl CatalogChange {
    /// `None` for all other operations.
    pub fn of(operation: &Operation) -> Result<Option<Self>> {
        Ok(match operation {
            Operation::Put { tree: METADATA_TREE, key, value } if key[..] == [HEADER] => {
                Some(Self::Version(Fields::of(view(value)?).whole("version")?))
            }
            Operation::Put { tree: METADATA_TREE, key, value } if key.first() == Some(&TABLE) => {
                Some(Self::Table(Box::new(codec::decode_table(value)?)))
            }
            Operation::Delete { tree: METADATA_TREE, key } if key.first() == Some(&TABLE) => {
                key.last_chunk().map(|id| Self::Dropped(TableId(u128::from_be_bytes(*id))))
            }
            _ => None,
        })
    }
}

impl Table {
    fn in_root(&self) -> Self {
        Self {
            partitioning: Partitioning {
                by: self.partitioning.by,
                listed: self.partitioning.listed,
                ..Partitioning::default()
            },
            ..self.clone()
        }
    }

    /// Adds its record as an increment has it. That contains the documents of groups without their index entries, so the
    /// indexes are built again after a restore.
    pub fn put_for_increment(&self, batch: &mut Batch) {
        let mut table = self.in_root();
        if self.partitioning.home.is_some() {
            table.indexes.values_mut().for_each(|index| Arc::make_mut(index).ready = false);
            table.hidden_indexes_mut().for_each(|index| index.ready = false);
            table.expiry.iter_mut().for_each(|expiry| expiry.ready = false);
        }
        codec::put_table(batch, &table);
    }
}

/// The changes that give all tables of a snapshot their home in the root, and the trees that they need there.
pub fn gather_partitions(snapshot: &dyn Snapshot) -> Result<(Batch, Vec<PartitionedTrees>)> {
    let mut batch = Batch::new();
    let mut gathered = Vec::new();
    let Some(state) = load::load(snapshot)? else { return Ok((batch, gathered)) };
    for stored in state.partitioned_tables() {
        let mut table = stored.in_root();
        if let Some(layout) = stored.partitioning.layout() {
            table.row_trees().for_each(|tree| batch.drop_tree(tree));
            // Each group has its own statistics and graphs, so these indexes are built again.
            for index in table.indexes.values_mut().filter(|index| matches!(index.kind, IndexKind::Named(_)))
            {
                Arc::make_mut(index).ready = false;
            }

            let ready = table
                .layout_in_groups()
                .indexes
                .into_iter()
                .filter(|index| index.ready)
                .map(|index| index.tree);
            let expiry = table.expiry.iter().filter(|expiry| expiry.ready).map(|expiry| expiry.tree);
            gathered.push(PartitionedTrees {
                table: table.id,
                layout,
                documents: table.tree,
                trees: ready.chain(expiry).chain([table.tree]).collect(),
            });
        }
        codec::put_table(&mut batch, &table);
    }
    Ok((batch, gathered))
}

/// The changes after which a [gathered](gather_partitions) snapshot can take documents without their index entries.
pub fn gather_rows(snapshot: &dyn Snapshot) -> Result<Batch> {
    let mut batch = Batch::new();
    let Some(state) = load::load(snapshot)? else { return Ok(batch) };
    for table in state.partitioned_tables().filter(|table| table.partitioning.home.is_some()) {
        let indexes: Vec<_> = table.row_trees().filter(|tree| *tree != table.tree).collect();
        if !indexes.is_empty() {
            indexes.into_iter().for_each(|tree| batch.drop_tree(tree));
            table.put_for_increment(&mut batch);
        }
    }
    Ok(batch)
}
