//! Reading a tree by the positions of its entries, in groups of the leaves below one node.

use std::any::Any;
use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use photondb_base::TreeId;

use crate::cold::{self, is_cold};
use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::handle::Handle;
use crate::leaf_list::LeafList;
use crate::node::{Body, Root, Value};
use crate::page::{StoredValue, touch_starts};
use crate::range::KeyRange;
use crate::store::DATA;
use crate::stub::{FETCH_BYTES_MAX, value_bytes};
use crate::view::{TreeSnapshot, View};

/// [`LeafGroup::values`] stops after the leaf that reaches one of these numbers, so that all stay in the processor's cache.
const WINDOW_LEAVES_MAX: usize = 16;
const WINDOW_VALUES_MAX: usize = 256;

/// The groups of one tree in a snapshot. Holds the snapshot. In a fork, only [`LeafGroups::record`] records a read.
pub struct LeafGroups {
    view: Arc<View>,
    tree: TreeId,
    root: Root,
}

/// Recognizes a tree whose entries have not changed. It holds no snapshot.
pub struct TreeVersion(Arc<LeafList>);

/// The leaves below one node of level 1. None of them is read until one of its values is needed.
pub struct LeafGroup {
    view: Arc<View>,
    tree: TreeId,
    node: Handle,
    identity: u64,
    lower_bound: Bytes,
    positions: Range<u64>,
    leaves: OnceCell<Arc<LeafList>>,
    /// The last leaf that was read, with its index and the positions of its entries in the group.
    leaf: Option<(Handle, usize, Range<usize>)>,
    /// The leaves of the last values that were read together, with the indexes of these.
    window: Vec<(Handle, Range<usize>)>,
    /// The last value, if it could not be borrowed from its leaf.
    fetched: Bytes,
    cold: ColdValues,
}

/// The values of consecutive cold stubs in one leaf.
#[derive(Default)]
struct ColdValues {
    /// The position of the first one in the group.
    start: usize,
    values: Vec<Option<Bytes>>,
}

impl ColdValues {
    /// The value at a position in the group, which is at `index` in its leaf. Reads further ahead the longer the reader
    /// takes all values.
    #[cold]
    fn get(
        &mut self,
        view: &Arc<View>,
        tree: TreeId,
        (leaf, index): (&Handle, usize),
        position: usize,
    ) -> Result<Bytes, StorageError> {
        let known = position.checked_sub(self.start).and_then(|offset| self.values.get(offset)?.clone());
        if let Some(value) = known {
            return Ok(value);
        }
        let count = if position == self.start + self.values.len() { 4 * self.values.len() + 1 } else { 1 };
        let (mut stubs, mut bytes) = (Vec::new(), 0);
        for index in (index..leaf.count()).take(count) {
            let Some(Value::Inline(stub)) = leaf.value(index) else { break };
            if !is_cold(&stub) || bytes > FETCH_BYTES_MAX {
                break;
            }
            bytes += value_bytes(&stub);
            stubs.push(stub);
        }
        let stubs: Vec<&[u8]> = stubs.iter().map(|stub| &stub[..]).collect();
        *self = Self { start: position, values: cold::fetch(Arc::clone(view), tree, &stubs)? };
        self.values.first().cloned().flatten().ok_or_else(wrong_count)
    }
}

impl LeafGroups {
    /// Finds the root of the tree.
    pub fn new(snapshot: &dyn Snapshot, tree: TreeId) -> Result<Self, StorageError> {
        let view = View::behind(snapshot);
        Ok(Self { root: view.root(tree)?, view, tree })
    }

    /// Number of entries in the tree.
    pub fn count(&self) -> u64 {
        self.root.count
    }

    /// The version of the tree. `None` if it is empty.
    pub fn version(&self) -> Option<TreeVersion> {
        let parent = AtomicU64::new(self.root.node.as_ref()?.identity());
        let list = Arc::new(LeafList { parent, identities: Box::default(), ends: Box::default() });
        if let Some(store) = &self.view.store {
            store.leaf_lists.register(&list);
        }
        Some(TreeVersion(list))
    }

    /// Whether the tree certainly has the entries of a version.
    pub fn has_version(&self, version: &TreeVersion) -> bool {
        self.root.node.as_ref().is_some_and(|top| top.identity() == version.0.parent.load(Ordering::Relaxed))
    }

    /// The positions in the tree of the keys in a range.
    pub fn positions(&self, range: &KeyRange) -> Result<Range<u64>, StorageError> {
        self.view.ranks(&self.root, range).map(|(start, end)| start..end)
    }

    /// The key at a position.
    pub fn key(&self, position: u64) -> Result<Bytes, StorageError> {
        self.view.select(&self.root, position)?.ok_or_else(wrong_count)
    }

    /// Records a range as read, if the snapshot belongs to a fork.
    pub fn record(&self, range: &KeyRange) {
        if let Some(reads) = &self.view.reads {
            reads.add_range(self.tree, range);
        }
    }

    /// The group with the entry at a position. `None` if the tree has at most one leaf.
    pub fn containing(&self, position: u64) -> Result<Option<LeafGroup>, StorageError> {
        let Some(top) = &self.root.node else { return Ok(None) };
        let mut node = self.view.load(top)?;
        let mut identity = top.identity();
        let mut lower_bound = Bytes::new();
        let mut positions = 0..self.root.count;
        while node.level() > 1 {
            let mut child = 0;
            while child + 1 < node.count() && positions.start + node.child_entries(child) <= position {
                positions.start += node.child_entries(child);
                child += 1;
            }
            positions.end = positions.start + node.child_entries(child);
            identity = child_identity(&node, child);
            if child > 0 {
                lower_bound = node.key(child);
            }
            node = self.view.load_child(&node, child)?.ok_or_else(wrong_count)?;
        }
        Ok((!node.is_leaf() && positions.contains(&position)).then(|| LeafGroup {
            view: Arc::clone(&self.view),
            node,
            identity,
            lower_bound,
            positions,
            leaves: OnceCell::new(),
            leaf: None,
            window: Vec::new(),
            fetched: Bytes::new(),
            tree: self.tree,
            cold: ColdValues::default(),
        }))
    }
}

impl LeafGroup {
    /// A key that no entry is below. It stays the same while the entries change. It may keep a page in memory.
    pub fn lower_bound(&self) -> &Bytes {
        &self.lower_bound
    }

    /// The positions of its entries in the tree.
    pub fn positions(&self) -> Range<u64> {
        self.positions.clone()
    }

    /// Number of its entries.
    pub fn count(&self) -> usize {
        (self.positions.end - self.positions.start) as usize
    }

    /// Whether it certainly has the entries of the group from which a list was made.
    pub fn has_leaves(&self, list: &LeafList) -> bool {
        list.parent.load(Ordering::Relaxed) == self.identity
    }

    /// The identities of its leaves.
    pub fn leaves(&self) -> Arc<LeafList> {
        let list = self.leaves.get_or_init(|| {
            let children = 0..self.node.count();
            let mut total = 0;
            let end = |child| {
                total += self.node.child_entries(child) as u32;
                total
            };
            let list = Arc::new(LeafList {
                parent: AtomicU64::new(self.identity),
                identities: children.clone().map(|child| child_identity(&self.node, child).into()).collect(),
                ends: children.map(end).collect(),
            });
            if let Some(store) = &self.view.store {
                store.leaf_lists.register(&list);
            }
            list
        });
        Arc::clone(list)
    }

    /// Its snapshot, in which single keys are read without a record, and its tree.
    pub fn origin(&self) -> (impl Snapshot + use<>, TreeId) {
        (TreeSnapshot(Arc::clone(&self.view)), self.tree)
    }

    /// The value at a position in the group. Ascending positions are the cheapest.
    #[inline]
    pub fn value(&mut self, position: usize) -> Result<StoredValue<'_>, StorageError> {
        self.read::<false>(position)
    }

    /// The same, but with the value of a cold stub instead of the stub.
    #[inline]
    pub fn resolved_value(&mut self, position: usize) -> Result<StoredValue<'_>, StorageError> {
        self.read::<true>(position)
    }

    /// The stored values at the first of some positions. They end before one that only [`LeafGroup::value`] can read.
    ///
    /// Reading a value takes several misses of the processor's cache, each of which depends on the last one. Here, each step
    /// is taken for all values before the next, so that their misses overlap.
    pub fn values(&mut self, positions: Range<usize>) -> Result<Vec<&[u8]>, StorageError> {
        self.window.clear();
        let mut next = positions.start;
        while next < positions.end
            && self.window.len() < WINDOW_LEAVES_MAX
            && next - positions.start < WINDOW_VALUES_MAX
        {
            if !self.leaf.as_ref().is_some_and(|(_, _, entries)| entries.contains(&next)) {
                self.enter_leaf(next)?;
            }
            let (leaf, _, entries) = self.leaf.as_ref().ok_or_else(wrong_count)?;
            let end = entries.end.min(positions.end);
            self.window.push((leaf.clone(), next - entries.start..end - entries.start));
            next = end;
            if !matches!(leaf, Handle::Shared(..)) && !leaf.can_borrow_all_values() {
                break;
            }
        }

        let first_values = self.window.iter().filter_map(|(leaf, indexes)| leaf.stored(indexes.start));
        std::hint::black_box(first_values.map(|value| value.bytes.len()).sum::<usize>());

        let mut values = Vec::with_capacity(next - positions.start);
        'leaves: for (leaf, indexes) in &self.window {
            for index in indexes.clone() {
                let Some(value) = leaf.stored(index) else { break 'leaves };
                values.push(value.bytes);
            }
        }
        touch_starts(values.iter().copied());
        Ok(values)
    }

    #[inline]
    fn read<const RESOLVES: bool>(&mut self, position: usize) -> Result<StoredValue<'_>, StorageError> {
        if !self.leaf.as_ref().is_some_and(|(_, _, entries)| entries.contains(&position)) {
            self.enter_leaf(position)?;
            if let Some((leaf, _, entries)) = &self.leaf
                && entries.start == position
            {
                leaf.touch_values();
            }
        }
        let (leaf, _, entries) = self.leaf.as_ref().ok_or_else(wrong_count)?;
        let index = position - entries.start;
        if let Some(value) = leaf.stored(index).filter(|value| !(RESOLVES && is_cold(value.bytes))) {
            return Ok(value);
        }
        self.fetched = self.view.bytes(leaf.value(index).ok_or_else(wrong_count)?)?;
        if RESOLVES && is_cold(&self.fetched) {
            self.fetched = self.cold.get(&self.view, self.tree, (leaf, index), position)?;
        }
        Ok(StoredValue { bytes: &self.fetched, storage: &self.fetched })
    }

    fn enter_leaf(&mut self, position: usize) -> Result<(), StorageError> {
        let (mut child, mut start) = match self.leaf.take() {
            Some((_, child, entries)) if entries.end <= position => (child + 1, entries.end),
            _ => (0, 0),
        };
        while child + 1 < self.node.count() && start + self.node.child_entries(child) as usize <= position {
            start += self.node.child_entries(child) as usize;
            child += 1;
        }
        let leaf = self.view.load_child(&self.node, child)?;
        let leaf = leaf.filter(|leaf| position < start + leaf.count()).ok_or_else(wrong_count)?;
        let entries = start..start + leaf.count();
        self.leaf = Some((leaf.shareable(), child, entries));
        Ok(())
    }
}

/// The cache that all readers of a data file share, whichever engines wrap its own. It lives as long as one of them
/// holds it. If there is none, `create` may return one, which is not shared for an engine in memory.
pub fn shared_cache<T: Any + Send + Sync>(
    snapshot: &dyn Snapshot,
    create: impl FnOnce() -> Option<Arc<T>>,
) -> Option<Arc<T>> {
    let view = View::behind(snapshot);
    let Some(store) = &view.store else { return create() };
    let mut slot = store.shared_cache.lock();
    let existing = slot.as_ref().and_then(|cache| cache.upgrade()?.downcast().ok());
    existing.or_else(|| create().inspect(|cache| *slot = Some(Arc::<T>::downgrade(cache))))
}

#[inline]
fn child_identity(node: &Handle, index: usize) -> u64 {
    let identity = match node {
        Handle::Page(page) => page.child(index).map(|(pointer, _)| pointer.offset),
        Handle::Memory(node) | Handle::Shared(node, _) => match &node.body {
            Body::Internal(internal) => internal.child(index).map(|child| child.node.identity()),
            Body::Leaf(_) => None,
        },
    };
    identity.unwrap_or_default()
}

#[cold]
fn wrong_count() -> StorageError {
    StorageError::corrupt(DATA, 0, "a node has fewer entries than its parent counts")
}
