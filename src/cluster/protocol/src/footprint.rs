//! What an operation reads and writes in one group.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use photondb_storage::{Batch, ReadSet, TreeId};

use crate::records::TableRecord;

/// The keys, ranges and whole trees that an operation reads and writes.
#[derive(Default)]
pub(crate) struct Footprint {
    read_ranges: Option<ReadSet>,
    read_trees: BTreeSet<TreeId>,
    written_keys: BTreeMap<TreeId, BTreeSet<Bytes>>,
    written_trees: BTreeSet<TreeId>,
}

impl Footprint {
    pub(crate) fn of_reads(reads: ReadSet) -> Self {
        Self { read_ranges: Some(reads), ..Self::default() }
    }

    pub(crate) fn of_commit(reads: ReadSet, writes: &Batch) -> Self {
        let mut footprint = Self::of_reads(reads);
        for (tree, key) in writes.keys() {
            footprint.written_keys.entry(tree).or_default().insert(Bytes::copy_from_slice(key));
        }
        footprint
    }

    /// A write that has not been evaluated, so that its index entries are unknown. Without `keys`, its rows are unknown too.
    pub(crate) fn of_write(table: &TableRecord, keys: Option<BTreeSet<Bytes>>) -> Self {
        let unique_indexes = table.layout.indexes.iter().filter(|index| index.kind.is_unique());
        let mut footprint = Self {
            read_trees: unique_indexes.map(|index| index.tree).collect(),
            written_trees: table.trees().collect(),
            ..Self::default()
        };

        if let Some(keys) = keys {
            footprint.written_trees.remove(&table.layout.tree);
            footprint.written_keys.insert(table.layout.tree, keys);
        }
        footprint
    }

    /// Anything in some trees.
    pub(crate) fn of_trees(trees: BTreeSet<TreeId>) -> Self {
        Self { read_trees: trees.clone(), written_trees: trees, ..Self::default() }
    }

    /// Whether this may write something on which the other depends.
    pub(crate) fn disturbs(&self, other: &Self) -> bool {
        self.written_trees.iter().any(|tree| other.reads_in(*tree))
            || self.written_keys.iter().any(|(tree, keys)| other.depends_on(*tree, keys))
    }

    fn reads_in(&self, tree: TreeId) -> bool {
        self.read_trees.contains(&tree) || self.read_ranges.as_ref().is_some_and(|reads| reads.has_tree(tree))
    }

    fn depends_on(&self, tree: TreeId, keys: &BTreeSet<Bytes>) -> bool {
        let has_read =
            |reads: &ReadSet| reads.has_tree(tree) && keys.iter().any(|key| reads.contains(tree, key));
        self.read_trees.contains(&tree)
            || self.written_keys.get(&tree).is_some_and(|written| !written.is_disjoint(keys))
            || self.read_ranges.as_ref().is_some_and(has_read)
    }
}
