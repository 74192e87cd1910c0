//! Looking up many keys of one tree.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;

use crate::error::StorageError;
use crate::node::Root;
use crate::path::{Path, Reached};
use crate::pending::Entries;
use crate::seen::Watcher;
use crate::view::View;

/// Finds values of one tree by their keys. Holds its snapshot. A key near the previous one, ideally
/// the next key, is found without descending from the root.
pub struct Lookup {
    view: Arc<View>,
    tree: TreeId,
    /// Set by the first lookup.
    root: Option<Root>,
    path: Path,
    /// The index of the previous key in its leaf, or where it would be inserted.
    index: usize,
    watcher: Option<Box<Watcher>>,
}

impl Lookup {
    pub(crate) fn new(view: Arc<View>, tree: TreeId) -> Self {
        Self { view, tree, root: None, path: Path::default(), index: 0, watcher: None }
    }

    pub(crate) fn watched_by(self, watcher: Watcher) -> Self {
        Self { watcher: Some(Box::new(watcher)), ..self }
    }

    pub(crate) fn into_view(self) -> Arc<View> {
        self.view
    }

    /// The value of a key.
    pub fn get(&mut self, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        if let Some(reads) = &self.view.reads {
            reads.add_key(self.tree, key);
        }
        if let Some(watcher) = &self.watcher {
            watcher.note(Entries::Key(self.tree, key))?;
        }
        let root = match &self.root {
            Some(root) => root,
            None => self.root.insert(self.view.root(self.tree)?),
        };
        let reached = self.path.seek(&self.view, root, key)?;
        let Some(leaf) = self.path.leaf() else { return Ok(None) };
        let found = match reached {
            Reached::Nothing => return Ok(None),
            Reached::SameLeaf => leaf.search_near(self.index, key),
            Reached::OtherLeaf => leaf.search(key),
        };
        self.index = found.unwrap_or_else(|index| index);
        match found {
            Ok(index) => leaf.value(index).map(|value| self.view.bytes(value)).transpose(),
            Err(_) => Ok(None),
        }
    }
}
