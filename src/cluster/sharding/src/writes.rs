//! When documents were written last.

use std::collections::BTreeSet;
use std::hash::BuildHasher;

use photondb_base::TreeId;
use rustc_hash::FxBuildHasher;

/// Number of slots that all keys share.
const SLOTS: usize = 1 << 18;

/// The recent writes to tables with shard maps.
///
/// Comparing a document with the version on its replicas would not be enough: it may have been changed and changed back,
/// and they may have applied only the first change.
pub(crate) struct Writes {
    /// The last change before the start of this process.
    first: u64,
    /// For each slot, the index of the last change of its keys. Empty until the first one.
    last: Vec<u64>,
    /// The trees that may have documents to evict.
    pub(crate) changed: BTreeSet<TreeId>,
}

impl Writes {
    pub(crate) fn new(first: u64) -> Self {
        Self { first, last: Vec::new(), changed: BTreeSet::new() }
    }

    pub(crate) fn slot(tree: TreeId, key: &[u8]) -> usize {
        FxBuildHasher.hash_one((tree.0, key)) as usize % SLOTS
    }

    pub(crate) fn note(&mut self, tree: TreeId, slot: usize, index: u64) {
        self.last.resize(SLOTS, self.first);
        self.last[slot] = index;
        self.changed.insert(tree);
    }

    /// Whether a document has certainly not been written after an index.
    pub(crate) fn is_unchanged_since(&self, tree: TreeId, key: &[u8], index: u64) -> bool {
        self.last.get(Self::slot(tree, key)).copied().unwrap_or(self.first) <= index
    }
}
