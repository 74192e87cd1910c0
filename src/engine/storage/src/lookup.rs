//! Looking up many keys of one tree.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;

use crate::error::StorageError;
use crate::path::{Path, Reached};
use crate::pending::Entries;
use crate::seen::Watcher;
use crate::view::View;

/// Finds values of one tree by their keys. Holds its snapshot. A key near the previous one, ideally
/// the next key, is found without descending from the root.
pub struct Lookup {
    view: Arc<View>,
    tree: TreeId,
    path: Path,
    /// The index of the previous key in its leaf, or where it would be inserted.
    index: usize,
    /// 1 or -1 while the keys are neighbours in the tree, and otherwise 0.
    stride: isize,
    watcher: Option<Box<Watcher>>,
}

impl Lookup {
    pub(crate) fn new(view: Arc<View>, tree: TreeId) -> Self {
        Self { view, tree, path: Path::default(), index: 0, stride: 0, watcher: None }
    }

    pub(crate) fn watched_by(mut self, watcher: Watcher) -> Self {
        self.watcher = Some(Box::new(watcher));
        self
    }

    pub(crate) fn into_view(self) -> Arc<View> {
        Arc::clone(&self.view)
    }

    /// The value of a key.
    pub fn get(&mut self, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        if let Some(reads) = &self.view.reads {
            reads.add_key(self.tree, key);
        }
        if let Some(watcher) = &self.watcher {
            watcher.note(Entries::Key(self.tree, key))?;
        }
        let Some(index) = self.find(key)? else { return Ok(None) };
        let value = self.path.leaf().and_then(|leaf| leaf.value(index));
        value.map(|value| self.view.bytes(value)).transpose()
    }

    /// Leads the path to the leaf of a key, and returns its index there.
    fn find(&mut self, key: &[u8]) -> Result<Option<usize>, StorageError> {
        // An index by time mostly has the documents of ascending keys in their order, and is read in both directions.
        let expected = self.index.wrapping_add_signed(self.stride);
        if self.stride != 0
            && let Some(leaf) = self.path.leaf()
            && expected < leaf.count()
            && leaf.compare(expected, key).is_eq()
        {
            self.index = expected;
            return Ok(Some(expected));
        }

        let tree = self.view.tree(self.tree)?;
        if self.path.leaf().is_none() {
            self.path = tree.take_path();
        }
        let reached = self.path.seek(&self.view, &tree.root, key)?;
        let Some(leaf) = self.path.leaf() else { return Ok(None) };
        let found = match reached {
            Reached::Nothing => return Ok(None),
            Reached::SameLeaf => leaf.search_near(self.index, key),
            Reached::OtherLeaf => leaf.search(key),
        };

        let index = found.unwrap_or_else(|index| index);
        self.stride = match (reached, index.wrapping_sub(self.index).cast_signed()) {
            (Reached::SameLeaf, stride @ (1 | -1)) => stride,
            (Reached::OtherLeaf, _) if index == 0 => 1,
            (Reached::OtherLeaf, _) if index + 1 == leaf.count() => -1,
            _ => 0,
        };
        self.index = index;
        Ok(found.ok())
    }
}

impl Drop for Lookup {
    fn drop(&mut self) {
        self.view.leave_path(self.tree, &mut self.path);
    }
}
