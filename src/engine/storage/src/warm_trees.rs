//! Loading the pages that a batch changes.

use photondb_base::TreeId;
use smallvec::SmallVec;

use crate::error::StorageError;
use crate::node::Root;
use crate::path::Path;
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
