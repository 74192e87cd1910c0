//! Loading the pages that a batch changes.

use bytes::Bytes;
use photondb_base::TreeId;
use smallvec::SmallVec;

use crate::batch::{OperationRef, OperationRefs, malformed_record};
use crate::bulk::BULK_BYTES_MIN;
use crate::error::StorageError;
use crate::node::Root;
use crate::path::Path;
use crate::shared::Shared;
use crate::view::{View, tree_key};

/// Trees of a batch for which a path is kept. Tables rarely have more indexes.
const WARM_TREES: usize = 8;

/// The trees that a batch changes, while their pages are loaded.
#[derive(Default)]
pub(crate) struct WarmTrees(SmallVec<[(TreeId, Root, Option<Path>); WARM_TREES]>);

impl WarmTrees {
    /// Loads the pages on the path to a key. A batch changes a document and its index entries in
    /// turn, so the path to the previous key is kept for each tree once it has a second key.
    pub(crate) fn warm(&mut self, view: &View, tree: TreeId, key: &[u8]) -> Result<(), StorageError> {
        match self.0.iter_mut().find(|(known, ..)| *known == tree) {
            Some((_, root, path)) => {
                path.get_or_insert_default().warm(view, root, key)?;
            }
            None => {
                // This snapshot ends with the commit, so it need not remember the root.
                let root = view.catalog_root(&tree_key(tree))?;
                view.warm(&root, key)?;
                if self.0.len() == WARM_TREES {
                    self.0.remove(0);
                }
                self.0.push((tree, root, None));
            }
        }
        Ok(())
    }
}

impl Shared {
    /// Loads the pages that the batch will change, without holding a lock. An unreadable page thus
    /// fails the batch before it is logged, and applying the batch never waits for the disk. Returns the size of its bulk values.
    pub(crate) fn warm(&self, record: &Bytes) -> Result<u64, StorageError> {
        let view = self.view();
        view.check()?;
        let mut trees = WarmTrees::default();
        let mut bulk_bytes = 0;
        for operation in OperationRefs::new(record) {
            match operation {
                OperationRef::Put { tree, key, value } => {
                    trees.warm(&view, tree, key)?;
                    if value.len() >= BULK_BYTES_MIN {
                        bulk_bytes += value.len() as u64;
                    }
                }
                OperationRef::Delete { tree, key } => trees.warm(&view, tree, key)?,
                OperationRef::DropTree { tree } => {
                    view.find(&view.catalog, &tree_key(tree))?;
                }
                // Finding the number of a push loads its pages.
                OperationRef::Push { .. } => {}
                OperationRef::Malformed => return Err(malformed_record()),
            }
        }
        Ok(bulk_bytes)
    }
}
