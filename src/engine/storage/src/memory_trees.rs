//! Trees that reach no log, data file or backup.
//!
//! They share batches, snapshots and forks with the stored trees, and differ only in their ids. Their roots are outside the
//! catalog, so no checkpoint finds them, and [`Snapshot::trees`] leaves them out. They are empty when an engine opens.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;

use crate::batch::{Batch, Operation, OperationRef, OperationRefs, malformed_record};
use crate::descent::{FoundLeaf, leaf_of};
use crate::engine::{Engine, Snapshot};
use crate::error::StorageError;
use crate::fork::Fork;
use crate::node::{Root, Value};
use crate::range::{Direction, KeyRange};
use crate::reserve::Purpose;
use crate::tree::Writer;
use crate::view::View;

/// The ids from here up to twice this are in memory. The first one belongs to no tree.
const FIRST_ID: u64 = 1 << 40;
/// The memory that an entry is assumed to need, apart from its key and its value.
const ENTRY_BYTES: usize = 32;
/// The size of a batch of entries that are written again. The writes of all tables wait while one is replicated.
const RESENT_BYTES: usize = 1 << 20;

/// The id of the tree in memory that has the number of another one.
pub fn in_memory(tree: TreeId) -> TreeId {
    TreeId(tree.0 | FIRST_ID)
}

/// The reverse of [`in_memory`].
pub fn number(tree: TreeId) -> u64 {
    tree.0 & !FIRST_ID
}

/// Whether a tree is only in memory.
#[inline]
pub fn is_in_memory(tree: TreeId) -> bool {
    tree.0 / FIRST_ID == 1
}

/// The trees in memory that are not empty, with their estimated sizes in bytes.
pub fn sizes(snapshot: &dyn Snapshot) -> Vec<(TreeId, usize)> {
    let view = View::behind(snapshot);
    view.memory_trees.0.iter().flat_map(|trees| trees.iter()).map(|(id, tree)| (*id, tree.bytes)).collect()
}

/// What may be written to a disk of a sealed batch. `None` if that is all of it.
pub fn stored_part(record: &[u8]) -> Option<Bytes> {
    if !OperationRefs::new(record).any(|operation| operation.is_in_memory()) {
        return None;
    }

    let mut stored = Vec::new();
    let mut operations = OperationRefs::new(record);
    let mut start = 0;
    while let Some(operation) = operations.next() {
        if !operation.is_in_memory() {
            stored.extend_from_slice(record.get(start..operations.offset()).unwrap_or_default());
        }
        start = operations.offset();
    }

    Some(if stored.is_empty() { empty_record() } else { stored.into() })
}

/// Keeps the position of a batch in the log, where each record needs an operation.
pub(crate) fn empty_record() -> Bytes {
    let mut batch = Batch::new();
    batch.drop_tree(TreeId(FIRST_ID));
    batch.into_encoded()
}

/// By how many bytes a batch would change the size of some trees in memory.
pub fn growth(snapshot: &dyn Snapshot, batch: &Batch, trees: &[TreeId]) -> Result<isize, StorageError> {
    let mut growth = 0;
    for operation in batch.operations() {
        let (tree, key, new) = match operation {
            Operation::Put { tree, key, value } if trees.contains(&tree) => (tree, key, Some(value)),
            Operation::Delete { tree, key } if trees.contains(&tree) => (tree, key, None),
            _ => continue,
        };
        let size =
            |value: Option<Bytes>| value.map_or(0, |value| entry_bytes(&key, value.len())).cast_signed();
        growth += size(new) - size(snapshot.get(tree, &key)?);
    }
    Ok(growth)
}

fn entry_bytes(key: &[u8], value_bytes: usize) -> usize {
    key.len() + value_bytes + ENTRY_BYTES
}

/// Writes some entries of a tree again, from a key on. In a cluster, this gives them to the servers that have lost them.
/// Returns the key at which to continue.
pub fn resend(engine: &dyn Engine, tree: TreeId, start: Bytes) -> Result<Option<Bytes>, StorageError> {
    let mut batch = Batch::new();
    batch.set_purpose(Purpose::Maintaining);

    let fork = Fork::new(engine.snapshot());
    let mut cursor =
        fork.snapshot().range(tree, KeyRange::new(Included(start.clone()), Unbounded), Direction::Forward);
    let next = loop {
        match cursor.next()? {
            Some((key, value)) if batch.bytes() < RESENT_BYTES => batch.put(tree, key, value),
            rest => break rest.map(|(key, _)| key),
        }
    };
    drop(cursor);

    // A newer value must not be overwritten.
    let is_sent = batch.is_empty() || engine.append_if(batch, fork.read_set())?.is_some();
    Ok(if is_sent { next } else { Some(start) })
}

/// The trees in memory of one state or view. Most engines have none.
#[derive(Clone, Default)]
pub(crate) struct MemoryTrees(Option<Arc<BTreeMap<TreeId, MemoryTree>>>);

#[derive(Clone, Default)]
struct MemoryTree {
    root: Root,
    bytes: usize,
}

impl MemoryTrees {
    pub(crate) fn root(&self, tree: TreeId) -> Root {
        self.0.as_ref().and_then(|trees| trees.get(&tree)).map(|tree| tree.root.clone()).unwrap_or_default()
    }

    pub(crate) fn apply(&mut self, operation: OperationRef<'_>) -> Result<(), StorageError> {
        let trees = Arc::make_mut(self.0.get_or_insert_default());
        match operation {
            OperationRef::Put { tree, key, value } => trees.entry(tree).or_default().set(key, Some(value))?,
            OperationRef::Delete { tree, key } => {
                let changed = trees.entry(tree).or_default();
                changed.set(key, None)?;
                if changed.root.count == 0 {
                    trees.remove(&tree);
                }
            }
            OperationRef::DropTree { tree } => drop(trees.remove(&tree)),
            OperationRef::Push { .. } | OperationRef::Malformed => return Err(malformed_record()),
        }

        self.0.take_if(|trees| trees.is_empty());
        Ok(())
    }
}

impl MemoryTree {
    fn set(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), StorageError> {
        self.bytes -= self.value_bytes(key).map_or(0, |old| entry_bytes(key, old));
        self.bytes += value.map_or(0, |new| entry_bytes(key, new.len()));

        // Without checkpoints there is one epoch, and nothing to free or to write.
        let mut writer =
            Writer { store: None, epoch: 0, freed: &mut Vec::new(), dirty_bytes: &mut 0, record_bytes: 0 };
        match value {
            // A slice would keep its whole record in memory.
            Some(value) => writer.put(&mut self.root, key, Bytes::copy_from_slice(value)).map(drop),
            None => writer.delete(&mut self.root, key).map(drop),
        }
    }

    fn value_bytes(&self, key: &[u8]) -> Option<usize> {
        let Ok(Some(FoundLeaf::Memory(leaf))) = leaf_of(None, self.root.node.as_ref()?, key) else {
            return None;
        };
        match leaf.value(leaf.search(key).ok()?)? {
            Value::Inline(bytes) => Some(bytes.len()),
            Value::Large(large) => Some(large.bytes.len()),
            Value::Slot(_) | Value::Tree(_) => None,
        }
    }
}
