//! Reading trees: a view of all trees, referred to by a catalog root.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{LogPosition, TreeId};

use crate::cold::Generation;
use crate::cursor::Cursor;
use crate::descent::{FoundLeaf, leaf_of, store_of};
use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::handle::Handle;
use crate::held::SweepGuard;
use crate::known_trees::{KnownTree, KnownTrees};
use crate::lookup::Lookup;
use crate::memory_trees::{MemoryTrees, is_in_memory};
use crate::node::{Body, NodeRef, Root, Value, child_index};
use crate::page::Page;
use crate::path::Path;
use crate::pointer::Pointer;
use crate::range::{Direction, KeyRange};
use crate::read_set::ReadLog;
use crate::store::{DATA, Store};

/// Shared by the snapshots of an epoch. Slots freed in that epoch or later are not reused while it
/// is referenced.
#[derive(Debug, Default)]
pub(crate) struct EpochGuard;

/// Everything that a snapshot needs to read.
#[derive(Clone)]
pub(crate) struct View {
    pub catalog: Root,
    pub memory_trees: MemoryTrees,
    pub position: LogPosition,
    pub store: Option<Arc<Store>>,
    /// Set if applying a record failed halfway. The trees cannot be trusted then.
    pub broken: Option<StorageError>,
    /// Keeps slots from being reused. Shared by the snapshots of an epoch.
    pub _guard: Arc<EpochGuard>,
    /// Shows that written nodes may still be in memory because of this view.
    pub _sweep: Arc<SweepGuard>,
    /// Keeps cold files from being deleted.
    pub generation: Arc<Generation>,
    pub trees: KnownTrees,
    /// Where lookups and cursors record what they read, if this is the view of a fork.
    pub reads: Option<Arc<ReadLog>>,
}

/// The catalog key of a tree.
pub(crate) fn tree_key(tree: TreeId) -> [u8; 9] {
    let mut key = [0; 9];
    if let Some(id) = key.get_mut(1..) {
        id.copy_from_slice(&tree.0.to_be_bytes());
    }
    key
}

/// The tree of a catalog key. `None` for other kinds of keys.
pub(crate) fn tree_of_key(key: &[u8]) -> Option<TreeId> {
    match key.split_first()? {
        (0, id) => Some(TreeId(u64::from_be_bytes(id.try_into().ok()?))),
        _ => None,
    }
}

/// The trees of a borrowed snapshot, for a longer time. They fetch no values for stubs.
pub fn shared(snapshot: &dyn Snapshot) -> Arc<dyn Snapshot> {
    Arc::new(TreeSnapshot(View::behind(snapshot)))
}

impl View {
    /// The view that a snapshot reads. Other crates can wrap a snapshot, but its lookups still come from here.
    pub(crate) fn behind(snapshot: &dyn Snapshot) -> Arc<Self> {
        snapshot.lookup(TreeId(0)).into_view()
    }

    fn store(&self, pointer: &Pointer) -> Result<&Store, StorageError> {
        store_of(self.store.as_deref(), pointer)
    }

    /// Reads a node.
    pub(crate) fn page(&self, pointer: &Pointer) -> Result<Page, StorageError> {
        self.store(pointer)?.page(pointer)
    }

    /// Reads a value in a slot, bypassing the cache.
    pub(crate) fn read(&self, pointer: &Pointer) -> Result<Bytes, StorageError> {
        self.store(pointer)?.read(pointer)
    }

    pub(crate) fn check(&self) -> Result<(), StorageError> {
        self.broken.clone().map_or(Ok(()), Err)
    }

    pub(crate) fn load(&self, node: &NodeRef) -> Result<Handle, StorageError> {
        match node {
            NodeRef::Disk(disk) => {
                Ok(Handle::Page(self.store(&disk.pointer)?.linked_page(&disk.link, &disk.pointer)?))
            }
            NodeRef::Memory(node) => Ok(Handle::Memory(node.clone())),
        }
    }

    /// Child `index` of a node, if it exists.
    pub(crate) fn load_child(&self, node: &Handle, index: usize) -> Result<Option<Handle>, StorageError> {
        match node {
            Handle::Page(page) => match self.store.as_deref() {
                Some(store) => Ok(store.child(page, index)?.map(Handle::Page)),
                None => Ok(None),
            },
            Handle::Memory(node) | Handle::Shared(node, _) => match &node.body {
                Body::Internal(internal) => {
                    internal.child(index).map(|child| self.load(&child.node)).transpose()
                }
                Body::Leaf(_) => Ok(None),
            },
        }
    }

    /// The bytes of a value.
    pub(crate) fn bytes(&self, value: Value) -> Result<Bytes, StorageError> {
        match value {
            Value::Inline(bytes) => Ok(bytes),
            Value::Large(large) => Ok(large.bytes.clone()),
            Value::Slot(pointer) => self.store(&pointer)?.value(&pointer),
            Value::Tree(_) => Ok(Bytes::new()),
        }
    }

    /// Finds the value of a key below a root.
    pub(crate) fn find(&self, root: &Root, key: &[u8]) -> Result<Option<Value>, StorageError> {
        let Some(leaf) = self.leaf_of(root, key)? else { return Ok(None) };
        let Ok(index) = leaf.search(key) else { return Ok(None) };
        Ok(match leaf {
            FoundLeaf::Memory(leaf) => leaf.value(index),
            FoundLeaf::Page(page) => Handle::Page(page).value(index),
        })
    }

    fn leaf_of<'r>(&self, root: &'r Root, key: &[u8]) -> Result<Option<FoundLeaf<'r>>, StorageError> {
        match &root.node {
            Some(top) => leaf_of(self.store.as_deref(), top, key),
            None => Ok(None),
        }
    }

    /// The root of a tree. It is empty if the tree has no entries.
    pub(crate) fn root(&self, tree: TreeId) -> Result<Root, StorageError> {
        Ok(self.tree(tree)?.root.clone())
    }

    /// A tree with its root.
    #[inline]
    pub(crate) fn tree(&self, tree: TreeId) -> Result<&KnownTree, StorageError> {
        self.check()?;
        self.trees.get(tree, || self.find_root(tree))
    }

    #[inline(never)]
    fn find_root(&self, tree: TreeId) -> Result<Root, StorageError> {
        if is_in_memory(tree) { Ok(self.memory_trees.root(tree)) } else { self.catalog_root(&tree_key(tree)) }
    }

    /// Leaves the path of a reader that has ended to the next reader of its tree.
    pub(crate) fn leave_path(&self, tree: TreeId, path: &mut Path) {
        if path.leaf().is_some()
            && let Ok(tree) = self.tree(tree)
        {
            tree.leave_path(path);
        }
    }

    /// The root under a catalog key.
    pub(crate) fn catalog_root(&self, key: &[u8]) -> Result<Root, StorageError> {
        match self.find(&self.catalog, key)? {
            None => Ok(Root::default()),
            Some(Value::Tree(root)) => Ok(root),
            Some(Value::Inline(bytes)) => Root::decode(&bytes).ok_or_else(malformed_catalog),
            Some(_) => Err(malformed_catalog()),
        }
    }

    /// Loads the pages on the path to a key into the cache.
    pub(crate) fn warm(&self, root: &Root, key: &[u8]) -> Result<(), StorageError> {
        self.leaf_of(root, key).map(drop)
    }

    /// Number of keys below `key`. With `inclusive`, the key itself counts, too.
    fn rank(&self, root: &Root, key: &[u8], inclusive: bool) -> Result<u64, StorageError> {
        let Some(node) = &root.node else { return Ok(0) };
        self.rank_below(self.load(node)?, key, inclusive)
    }

    /// The same among the keys below a node.
    fn rank_below(&self, mut handle: Handle, key: &[u8], inclusive: bool) -> Result<u64, StorageError> {
        let mut rank = 0;
        loop {
            let found = handle.search(key);
            if handle.is_leaf() {
                return Ok(rank
                    + match found {
                        Ok(index) => index as u64 + u64::from(inclusive),
                        Err(index) => index as u64,
                    });
            }
            let index = child_index(found);
            rank += (0..index).map(|before| handle.child_entries(before)).sum::<u64>();
            match self.load_child(&handle, index)? {
                Some(child) => handle = child,
                None => return Ok(rank),
            }
        }
    }

    /// The numbers of the first key in a range and of the first key after it.
    pub(crate) fn ranks(&self, root: &Root, range: &KeyRange) -> Result<(u64, u64), StorageError> {
        let start = match &range.start {
            Bound::Unbounded => 0,
            Bound::Included(key) => self.rank(root, key, false)?,
            Bound::Excluded(key) => self.rank(root, key, true)?,
        };
        let end = match &range.end {
            Bound::Unbounded => root.count,
            Bound::Included(key) => self.rank(root, key, true)?,
            Bound::Excluded(key) => self.rank(root, key, false)?,
        };
        Ok((start, end.max(start)))
    }

    /// Number of keys in a range. Both of its ends share the descent until they part, which most never do.
    fn count(&self, root: &Root, range: &KeyRange) -> Result<u64, StorageError> {
        use Bound::{Excluded, Included};
        let (Some(top), Included(start) | Excluded(start), Included(end) | Excluded(end)) =
            (&root.node, &range.start, &range.end)
        else {
            return self.ranks(root, range).map(|(start, end)| end - start);
        };

        let mut node = self.load(top)?;
        while !node.is_leaf() {
            let index = child_index(node.search(start));
            if index + 1 < node.count() && node.compare(index + 1, end).is_le() {
                break;
            }
            match self.load_child(&node, index)? {
                Some(child) => node = child,
                None => return Ok(0),
            }
        }
        let before = self.rank_below(node.clone(), start, matches!(range.start, Excluded(_)))?;
        let through = self.rank_below(node, end, matches!(range.end, Included(_)))?;
        Ok(through.saturating_sub(before))
    }

    /// Key number `n` of a tree.
    pub(crate) fn select(&self, root: &Root, mut n: u64) -> Result<Option<Bytes>, StorageError> {
        let Some(node) = &root.node else { return Ok(None) };
        let mut handle = self.load(node)?;
        while !handle.is_leaf() {
            let mut index = 0;
            while index + 1 < handle.count() && n >= handle.child_entries(index) {
                n -= handle.child_entries(index);
                index += 1;
            }
            match self.load_child(&handle, index)? {
                Some(child) => handle = child,
                None => return Ok(None),
            }
        }
        let index = usize::try_from(n).unwrap_or(usize::MAX);
        Ok((index < handle.count()).then(|| handle.key(index)))
    }
}

pub(crate) fn malformed_catalog() -> StorageError {
    StorageError::corrupt(DATA, 0, "the catalog holds something that is not a tree")
}

/// A snapshot: a view that cursors share.
pub(crate) struct TreeSnapshot(pub Arc<View>);

impl Snapshot for TreeSnapshot {
    fn position(&self) -> LogPosition {
        self.0.position
    }

    fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        let found = self.0.find(&self.0.tree(tree)?.root, key)?;
        found.map(|value| self.0.bytes(value)).transpose()
    }

    fn lookup(&self, tree: TreeId) -> Lookup {
        Lookup::new(self.0.clone(), tree)
    }

    fn range(&self, tree: TreeId, range: KeyRange, direction: Direction) -> Cursor {
        Cursor::new(self.0.clone(), tree, range, direction)
    }

    fn count(&self, tree: TreeId, range: &KeyRange) -> Result<u64, StorageError> {
        self.0.count(&self.0.tree(tree)?.root, range)
    }

    fn nth_key(&self, tree: TreeId, range: &KeyRange, n: u64) -> Result<Option<Bytes>, StorageError> {
        let root = &self.0.tree(tree)?.root;
        let (start, end) = self.0.ranks(root, range)?;
        if n >= end - start { Ok(None) } else { self.0.select(root, start + n) }
    }

    fn split(&self, tree: TreeId, range: &KeyRange, parts: usize) -> Result<Vec<Bytes>, StorageError> {
        let root = &self.0.tree(tree)?.root;
        let (start, end) = self.0.ranks(root, range)?;
        let (keys, parts) = (end - start, parts.max(1) as u64);
        let mut cuts = Vec::new();
        let mut last = 0;
        for part in 1..parts {
            let at = (u128::from(keys) * u128::from(part) / u128::from(parts)) as u64;
            if at > last && at < keys {
                cuts.extend(self.0.select(root, start + at)?);
                last = at;
            }
        }
        Ok(cuts)
    }

    fn trees(&self) -> Result<Vec<(TreeId, u64)>, StorageError> {
        self.0.check()?;
        let mut cursor = Cursor::over(
            self.0.clone(),
            self.0.catalog.clone(),
            KeyRange::prefix(&[0][..]),
            Direction::Forward,
        );
        let mut trees = Vec::new();
        while let Some((key, value)) = cursor.next_value()? {
            let root = match value {
                Value::Tree(root) => root,
                Value::Inline(bytes) => Root::decode(&bytes).ok_or_else(malformed_catalog)?,
                _ => return Err(malformed_catalog()),
            };
            trees.push((tree_of_key(&key).ok_or_else(malformed_catalog)?, root.count));
        }
        Ok(trees)
    }
}
