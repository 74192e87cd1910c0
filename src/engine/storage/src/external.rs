//! Trees that belong to a database, but are stored by other engines.

use bytes::Bytes;

use crate::{Batch, Snapshot, StorageError, TreeId};

/// The entries of a tree, in ascending order.
pub type ExternalEntries = Box<dyn Iterator<Item = Result<(Bytes, Bytes), StorageError>> + Send>;

/// Provides what a backup needs beyond the trees of one engine.
pub trait ExternalTrees: Send + Sync {
    /// Whether there are any, so that the log of the engine lacks some changes.
    fn exist(&self) -> bool;

    /// The trees that belong to a snapshot. `None` if it is complete by itself.
    fn gather(&self, snapshot: &dyn Snapshot) -> Result<Option<Gathered>, StorageError>;
}

/// What turns a snapshot into a database that needs no other engine.
pub struct Gathered {
    /// Changes of its own trees.
    pub changes: Batch,
    /// The further trees, each with its number of entries.
    pub trees: Vec<(TreeId, u64, ExternalEntries)>,
}
