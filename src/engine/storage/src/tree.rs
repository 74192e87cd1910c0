//! Changing trees: copy-on-write for nodes that a snapshot or a checkpoint uses, otherwise in
//! place.

use std::cmp::Ordering;
use std::sync::Arc;

use bytes::Bytes;
use photondb_seal::OVERHEAD_BYTES;

use crate::cold::is_cold;
use crate::descent::{leaf_of, store_of};
use crate::error::StorageError;
use crate::internal::{Child, Internal};
use crate::leaf::Leaf;
use crate::leaf_list::Stamp;
use crate::link::DiskNode;
use crate::node::{Body, Freed, LargeValue, MemoryNode, NodeRef, Root, Value, Written, child_index};
use crate::page::{INLINE_BYTES_MAX, NODE_BYTES_MAX};
use crate::pointer::Pointer;
use crate::run::Run;
use crate::store::{DATA, Store};
use crate::view::malformed_catalog;

/// Smaller nodes are merged with a neighbour if possible.
const MERGE_BYTES: usize = NODE_BYTES_MAX / 4;
/// Largest size of a merged node, so that it does not split again soon.
const MERGED_BYTES_MAX: usize = NODE_BYTES_MAX * 3 / 4;

/// The engine state that changes of trees use and update.
pub(crate) struct Writer<'a> {
    /// The store of nodes on disk. `None` for an engine in memory.
    pub store: Option<&'a Store>,
    pub epoch: u64,
    pub freed: &'a mut Vec<Freed>,
    /// Memory that is only released by a checkpoint, in bytes.
    pub dirty_bytes: &'a mut u64,
    /// Length of the record of which values are slices.
    pub record_bytes: usize,
}

struct Split {
    key: Bytes,
    node: NodeRef,
    count: u64,
}

struct Inserted {
    /// Number of new keys.
    added: u64,
    split: Option<Split>,
}

impl Writer<'_> {
    /// Whether a node of this size must be split. Few are large enough for sealing to matter.
    fn is_overfull(&self, bytes: usize) -> bool {
        bytes > NODE_BYTES_MAX - OVERHEAD_BYTES
            && bytes > self.store.map_or(NODE_BYTES_MAX, Store::node_bytes_max)
    }

    /// Sets a key. Returns whether it is new.
    pub(crate) fn put(&mut self, root: &mut Root, key: &[u8], value: Bytes) -> Result<bool, StorageError> {
        let value = self.value_of(value);
        self.put_value(root, key, value)
    }

    /// Sets a key, and those that follow it in a run and belong to the same leaf.
    pub(crate) fn put_run(
        &mut self,
        root: &mut Root,
        key: &[u8],
        value: Bytes,
        run: &mut Run<'_, '_>,
    ) -> Result<(), StorageError> {
        let value = self.value_of(value);
        self.put_first(root, key, value, Some(run)).map(drop)
    }

    pub(crate) fn put_value(
        &mut self,
        root: &mut Root,
        key: &[u8],
        value: Value,
    ) -> Result<bool, StorageError> {
        Ok(self.put_first(root, key, value, None)? > 0)
    }

    /// Sets a key, and perhaps further ones. Returns how many are new.
    fn put_first(
        &mut self,
        root: &mut Root,
        key: &[u8],
        value: Value,
        run: Option<&mut Run<'_, '_>>,
    ) -> Result<u64, StorageError> {
        let Some(node) = &mut root.node else {
            let leaf = MemoryNode::leaf(self.epoch, Leaf::of_one(key, value));
            self.account(0, leaf.memory_bytes());
            *root = Root { node: Some(NodeRef::Memory(Arc::new(leaf))), count: 1 };
            return Ok(1);
        };
        let may_merge = is_cold_stub(&value);
        let inserted = self.insert(node, key, value, run, None)?;
        root.count += inserted.added;
        if let Some(split) = inserted.split
            && let Some(left) = root.node.take()
        {
            let level = match &left {
                NodeRef::Memory(node) => node.level + 1,
                NodeRef::Disk(_) => 1,
            };
            let left = Child { count: root.count - split.count, node: left };
            let right = Child { count: split.count, node: split.node };
            let top = MemoryNode::internal(self.epoch, level, Internal::of_two(left, &split.key, right));
            self.account(0, top.memory_bytes());
            root.node = Some(NodeRef::Memory(Arc::new(top)));
        }
        if may_merge {
            self.collapse(root)?;
        }
        Ok(inserted.added)
    }

    /// Removes a key. Returns whether it existed.
    pub(crate) fn delete(&mut self, root: &mut Root, key: &[u8]) -> Result<bool, StorageError> {
        let Some(node) = &mut root.node else { return Ok(false) };
        // Deleting a missing key should not mark its path as changed.
        if !self.contains(node, key)? {
            return Ok(false);
        }
        self.remove(node, key)?;
        root.count -= 1;
        if root.count == 0 {
            // The last entry removed its leaf and every node above it, all of which were dirty.
            root.node = None;
            return Ok(true);
        }
        self.collapse(root)?;
        Ok(true)
    }

    /// The root of the tree under a catalog key, to change it. `None` if it does not exist.
    pub(crate) fn root_mut<'n>(
        &mut self,
        node: &'n mut NodeRef,
        key: &[u8],
    ) -> Result<Option<&'n mut Root>, StorageError> {
        let node = self.writable(node)?;
        let found = node.search(key);
        match &mut node.body {
            Body::Leaf(leaf) => match found {
                Ok(index) => leaf.root_mut(index).map(Some).ok_or_else(malformed_catalog),
                Err(_) => Ok(None),
            },
            Body::Internal(internal) => match internal.child_mut(child_index(found)) {
                Some(child) => self.root_mut(&mut child.node, key),
                None => Ok(None),
            },
        }
    }

    /// Marks the node at a level on the path to a key as changed, so that it is rewritten.
    pub(crate) fn rewrite(&mut self, node: &mut NodeRef, key: &[u8], level: u8) -> Result<(), StorageError> {
        let node = self.writable(node)?;
        if node.level <= level {
            return Ok(());
        }
        let index = child_index(node.search(key));
        match &mut node.body {
            Body::Internal(internal) => match internal.child_mut(index) {
                Some(child) => self.rewrite(&mut child.node, key, level),
                None => Ok(()),
            },
            Body::Leaf(_) => Ok(()),
        }
    }

    /// Makes a node changeable in place, copying it if necessary.
    pub(crate) fn writable<'n>(&mut self, node: &'n mut NodeRef) -> Result<&'n mut MemoryNode, StorageError> {
        if let NodeRef::Disk(DiskNode { pointer, .. }) = node {
            let memory = self.load(pointer)?;
            self.account(0, memory.memory_bytes());
            self.freed.push(Freed::Pointer(*pointer));
            *node = NodeRef::Memory(Arc::new(memory));
        }
        match node {
            NodeRef::Memory(memory) => {
                let is_shared = Arc::strong_count(memory) > 1;
                let memory = Arc::make_mut(memory);
                memory.stamp = Stamp::default();
                if is_shared || memory.epoch != self.epoch {
                    self.account(0, memory.memory_bytes());
                }
                if memory.epoch != self.epoch {
                    self.freed.push(Freed::Written(std::mem::take(&mut memory.written)));
                    memory.epoch = self.epoch;
                }
                Ok(memory)
            }
            // Replaced by a memory node above.
            NodeRef::Disk(disk) => {
                Err(StorageError::corrupt(DATA, disk.pointer.offset, "a node did not load"))
            }
        }
    }

    /// Frees the slot of a removed value that was stored outside its leaf.
    fn release_value(&mut self, value: Option<Value>) {
        match value {
            Some(Value::Slot(pointer)) => self.freed.push(Freed::Pointer(pointer)),
            Some(Value::Large(large)) if large.epoch != self.epoch => {
                self.freed.push(Freed::Written(large.written.clone()));
            }
            Some(Value::Large(large)) => self.account(large.bytes.len(), 0),
            Some(Value::Inline(_) | Value::Tree(_)) | None => {}
        }
    }

    fn value_of(&mut self, bytes: Bytes) -> Value {
        if bytes.len() <= INLINE_BYTES_MAX { Value::Inline(bytes) } else { self.large(bytes) }
    }

    fn large(&mut self, bytes: Bytes) -> Value {
        self.account(0, bytes.len());
        // Copy it if it is a small part of a long record, which would otherwise stay in memory.
        let is_part = bytes.len() < self.record_bytes / 2;
        let bytes = if is_part { Bytes::copy_from_slice(&bytes) } else { bytes };
        Value::Large(Arc::new(LargeValue { epoch: self.epoch, written: Written::default(), bytes }))
    }

    /// Updates the amount of memory that only a checkpoint releases.
    fn account(&mut self, before: usize, after: usize) {
        *self.dirty_bytes = (*self.dirty_bytes + after as u64).saturating_sub(before as u64);
    }

    fn store(&self, pointer: &Pointer) -> Result<&Store, StorageError> {
        store_of(self.store, pointer)
    }

    fn load(&self, pointer: &Pointer) -> Result<MemoryNode, StorageError> {
        let page = self.store(pointer)?.page(pointer)?;
        MemoryNode::from_page(&page, self.epoch).ok_or_else(|| {
            StorageError::corrupt(DATA, pointer.offset, "a node has a child without a pointer")
        })
    }

    fn contains(&self, node: &NodeRef, key: &[u8]) -> Result<bool, StorageError> {
        Ok(leaf_of(self.store, node, key)?.is_some_and(|leaf| leaf.search(key).is_ok()))
    }

    /// Sets a key below a node whose range ends at `end`, and those of the run that belong to the same leaf.
    fn insert(
        &mut self,
        node: &mut NodeRef,
        key: &[u8],
        value: Value,
        run: Option<&mut Run<'_, '_>>,
        end: Option<&[u8]>,
    ) -> Result<Inserted, StorageError> {
        let node = self.writable(node)?;
        let found = node.search(key);
        let before = node.memory_bytes();
        let (added, at) = match &mut node.body {
            Body::Leaf(leaf) => {
                let first = self.set(leaf, found, key, value);
                match run {
                    Some(run) => self.set_following(leaf, key, first, run, end),
                    None => first,
                }
            }
            Body::Internal(internal) => {
                let index = child_index(found);
                if index == 0 && key < internal.key(0) {
                    // The key is below all existing ones, which happens after the first child was
                    // removed. The child's key must stay below the one that a split would insert
                    // after it.
                    internal.set_key(0, &[]);
                }
                let Some((child, child_end)) = internal.child_with_end(index) else {
                    return Ok(Inserted { added: 0, split: None });
                };
                let may_merge = is_cold_stub(&value);
                let inserted = self.insert(&mut child.node, key, value, run, child_end.or(end))?;
                child.count += inserted.added;
                let Some(split) = inserted.split else {
                    if may_merge && index > 0 {
                        self.merge_if_small(internal, index - 1);
                    }
                    return Ok(Inserted { added: inserted.added, split: None });
                };
                child.count -= split.count;
                internal.insert(index + 1, &split.key, Child { count: split.count, node: split.node });
                (inserted.added, index + 1)
            }
        };
        let split = (self.is_overfull(node.bytes()) && node.count() > 1)
            .then(|| split(node, at, end.is_none(), self.epoch));
        self.account(before, node.memory_bytes());
        if let Some(Split { node: NodeRef::Memory(right), .. }) = &split {
            self.account(0, right.memory_bytes());
        }
        Ok(Inserted { added, split })
    }

    /// Sets a key of a leaf, given the result of a search for it. Returns the number of new keys and the index.
    fn set(
        &mut self,
        leaf: &mut Leaf,
        found: Result<usize, usize>,
        key: &[u8],
        value: Value,
    ) -> (u64, usize) {
        match found {
            Ok(index) => {
                let old = leaf.replace(index, value);
                self.release_value(old);
                (0, index)
            }
            Err(index) => {
                leaf.insert(index, key, value);
                (1, index)
            }
        }
    }

    /// Sets the keys that follow the last one in a run, until the leaf is full. Returns the number of all new
    /// keys and the last index.
    fn set_following(
        &mut self,
        leaf: &mut Leaf,
        first: &[u8],
        (mut added, mut at): (u64, usize),
        run: &mut Run<'_, '_>,
        end: Option<&[u8]>,
    ) -> (u64, usize) {
        let mut last = first;
        while !self.is_overfull(leaf.bytes())
            && let Some((key, value)) = run.next_put(last, end)
        {
            // Ascending keys often belong side by side.
            let next = at + 1;
            if next == leaf.count() && leaf.push(key, value) {
                (added, at, last) = (added + 1, next, key);
                continue;
            }

            let value = self.value_of(run.shared(value));
            let is_next = next >= leaf.count() || leaf.compare(next, key) == Ordering::Greater;
            let found = if is_next { Err(next) } else { leaf.search(key) };
            let (is_new, index) = self.set(leaf, found, key, value);
            (added, at, last) = (added + is_new, index, key);
        }
        (added, at)
    }

    fn remove(&mut self, node: &mut NodeRef, key: &[u8]) -> Result<(), StorageError> {
        let node = self.writable(node)?;
        let found = node.search(key);
        match &mut node.body {
            Body::Leaf(leaf) => {
                if let Ok(index) = found {
                    let old = leaf.remove(index);
                    self.release_value(old);
                }
            }
            Body::Internal(internal) => {
                let index = child_index(found);
                let Some(child) = internal.child_mut(index) else { return Ok(()) };
                self.remove(&mut child.node, key)?;
                child.count -= 1;
                if child.count == 0 {
                    let child = internal.remove(index);
                    if let Some(Child { node: NodeRef::Memory(memory), .. }) = child {
                        self.account(memory.memory_bytes(), 0);
                    }
                } else if let NodeRef::Memory(memory) = &child.node
                    && memory.bytes() < MERGE_BYTES
                    && internal.count() > 1
                {
                    let left = if index + 1 < internal.count() { index } else { index - 1 };
                    self.merge_if_small(internal, left);
                }
            }
        }
        Ok(())
    }

    /// Merges a child with its right neighbour if they fit into one node. If one cannot be read, they stay apart, and queries
    /// that need it report the error.
    fn merge_if_small(&mut self, internal: &mut Internal, left: usize) {
        if let Ok(true) = self.fits_merged(internal, left)
            && let Err(error) = self.merge(internal, left)
        {
            tracing::debug!(%error, "two small nodes could not be merged");
        }
    }

    fn fits_merged(&self, internal: &Internal, left: usize) -> Result<bool, StorageError> {
        let mut sum = 0;
        for child in internal.children().iter().skip(left).take(2) {
            sum += match &child.node {
                NodeRef::Memory(memory) => memory.bytes(),
                NodeRef::Disk(DiskNode { pointer, .. }) => {
                    if pointer.length as usize > MERGED_BYTES_MAX {
                        return Ok(false);
                    }
                    self.store(pointer)?.page(pointer)?.plain_length()
                }
            };
        }
        Ok(sum <= MERGED_BYTES_MAX)
    }

    /// Merges a child with its right neighbour. After an error both are unchanged.
    fn merge(&mut self, internal: &mut Internal, left: usize) -> Result<(), StorageError> {
        for index in [left + 1, left] {
            if let Some(child) = internal.child_mut(index) {
                self.writable(&mut child.node)?;
            }
        }
        let key = Bytes::copy_from_slice(internal.key(left + 1));
        let Some(Child { count, node: NodeRef::Memory(right) }) = internal.remove(left + 1) else {
            return Ok(());
        };
        let Some(child) = internal.child_mut(left) else { return Ok(()) };
        child.count += count;
        let target = self.writable(&mut child.node)?;
        let before = target.memory_bytes() + right.memory_bytes();
        match (&mut target.body, Arc::unwrap_or_clone(right).body) {
            (Body::Leaf(leaf), Body::Leaf(more)) => leaf.append(more),
            (Body::Internal(internal), Body::Internal(more)) => internal.append(&key, more),
            _ => {}
        }
        self.account(before, target.memory_bytes());
        Ok(())
    }

    /// Removes root nodes that have only one child.
    fn collapse(&mut self, root: &mut Root) -> Result<(), StorageError> {
        while let Some(NodeRef::Memory(memory)) = &mut root.node {
            match &memory.body {
                Body::Internal(internal) if internal.count() == 1 => {
                    let only = internal.child(0).map(|child| child.node.clone());
                    if memory.epoch != self.epoch {
                        self.freed.push(Freed::Written(memory.written.clone()));
                    }
                    root.node = only;
                }
                _ => break,
            }
        }
        Ok(())
    }
}

/// A flush replaces documents in ascending order, and would leave nearly empty leaves behind.
#[inline]
fn is_cold_stub(value: &Value) -> bool {
    matches!(value, Value::Inline(bytes) if is_cold(bytes))
}

/// Splits a node around an insertion. Ascending and descending inserts leave full nodes. Otherwise
/// the node is split in the middle. `is_last` is whether it contains the highest keys of its tree.
fn split(node: &mut MemoryNode, inserted_at: usize, is_last: bool, epoch: u64) -> Split {
    let count = node.count();
    let at = |middle: usize| {
        if inserted_at + 1 == count {
            count - 1
        } else if inserted_at == 0 {
            1
        } else {
            middle.clamp(1, count - 1)
        }
    };
    let level = node.level;
    let (key, right) = match &mut node.body {
        Body::Leaf(leaf) => {
            let mut right = leaf.split_off(at(leaf.middle()));
            if inserted_at + 1 == count && is_last {
                right.reserve_like(leaf);
            }
            let (low, high) = (leaf.key(leaf.count().saturating_sub(1)), right.key(0));
            (separator(&low, &high), MemoryNode::leaf(epoch, right))
        }
        Body::Internal(internal) => {
            let right = internal.split_off(at(internal.middle()));
            (Bytes::copy_from_slice(right.key(0)), MemoryNode::internal(epoch, level, right))
        }
    };
    Split { key, count: right.entries_below(), node: NodeRef::Memory(Arc::new(right)) }
}

/// The shortest key that is above `low` and not above `high`.
fn separator(low: &[u8], high: &Bytes) -> Bytes {
    let shared = crate::page::shared_prefix(low, high);
    high.slice(..(shared + 1).min(high.len()))
}
