//! What a view remembers about the trees that have been read: the root, and the path of the last search.
//!
//! A subquery opens a cursor for each row. Each one continues from the path that the previous one has left, so it loads only
//! the nodes in which its own path differs.

use std::sync::OnceLock;

use parking_lot::Mutex;
use photondb_base::TreeId;

use crate::error::StorageError;
use crate::node::Root;
use crate::path::Path;

/// Bits of an id that choose a place on each level.
const LEVEL_BITS: u32 = 2;
const PLACES: usize = 1 << LEVEL_BITS;

/// A trie by the bits of the ids. It only grows, so readers need no lock.
#[derive(Default)]
pub(crate) struct KnownTrees([OnceLock<Box<KnownTree>>; PLACES]);

/// A tree of a view. It never changes, so a path through it stays valid.
pub(crate) struct KnownTree {
    id: TreeId,
    pub(crate) root: Root,
    spare_path: Mutex<Path>,
    below: KnownTrees,
}

impl KnownTrees {
    /// The entry of a tree. `find_root` is only called if there is none yet.
    #[inline]
    pub(crate) fn get(
        &self,
        id: TreeId,
        find_root: impl Fn() -> Result<Root, StorageError>,
    ) -> Result<&KnownTree, StorageError> {
        let mut level = self;
        let mut bits = id.0;
        loop {
            #[allow(clippy::indexing_slicing, reason = "a remainder is in bounds")]
            let place = &level.0[bits as usize % PLACES];
            let known = match place.get() {
                Some(known) => known,
                None => {
                    let root = find_root()?;
                    // Another thread may be faster, even with another tree.
                    place.get_or_init(|| {
                        Box::new(KnownTree { id, root, spare_path: Mutex::default(), below: Self::default() })
                    })
                }
            };
            if known.id == id {
                return Ok(known);
            }
            level = &known.below;
            bits >>= LEVEL_BITS;
        }
    }
}

/// A copy of a view finds its trees again.
impl Clone for KnownTrees {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl KnownTree {
    /// The path that the last reader has left, or else an empty one.
    pub(crate) fn take_path(&self) -> Path {
        self.spare_path.try_lock().map(|mut spare| std::mem::take(&mut *spare)).unwrap_or_default()
    }

    /// Leaves a path through this tree to the next reader.
    pub(crate) fn leave_path(&self, path: &mut Path) {
        if let Some(mut spare) = self.spare_path.try_lock() {
            std::mem::swap(&mut *spare, path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_root_of_each_tree_is_found_once() {
        let trees = KnownTrees::default();
        let ids = (0..100).chain((8..64).map(|bit| 1 << bit)).chain([u64::MAX]);
        for id in ids.clone() {
            let known = trees.get(TreeId(id), || Ok(Root { node: None, count: id })).unwrap();
            assert_eq!(known.root.count, id);
        }
        for id in ids {
            assert_eq!(trees.get(TreeId(id), || panic!("{id} is known")).unwrap().root.count, id);
        }
    }
}
