//! Trees that belong to a database, but are stored by other engines.
//!
//! A backup of such a database ends at a *cut*: a position in the log of its own engine, together with the state that the other
//! engines have at that position.

use std::sync::Arc;

use bytes::Bytes;

use crate::{Batch, Engine, LogEntry, LogMark, LogPosition, Snapshot, StorageError, TreeId};

/// The entries of a tree, in ascending order.
pub type ExternalEntries = Box<dyn Iterator<Item = Result<(Bytes, Bytes), StorageError>> + Send>;

/// The changes of all engines between two cuts, in the order in which a restore applies them.
pub type MergedLog = Box<dyn Iterator<Item = Result<MergedChange, StorageError>> + Send>;

/// Provides what a backup needs beyond the trees of one engine, which each method receives. They may block.
pub trait ExternalTrees: Send + Sync {
    /// Whether there are any, so that the log of the engine lacks some changes.
    fn exist(&self) -> bool;

    /// The newest state of all trees. `None` if the engine is complete by itself.
    fn gather(&self, engine: &dyn Engine) -> Result<Option<Gathered>, StorageError>;

    /// The position of a cut that has all writes so far.
    fn cut(&self, engine: &dyn Engine) -> Result<CutResult<LogPosition>, StorageError>;

    /// Whether nothing has been written since the cut at a position. False if that cannot be found out.
    fn is_unchanged_since(&self, engine: &dyn Engine, cut: LogPosition) -> bool;

    /// The changes between two cuts. `None` if the log of the engine has them all.
    fn changes(
        &self,
        engine: &dyn Engine,
        after: LogMark,
        end: LogMark,
    ) -> Result<CutResult<Option<MergedLog>>, StorageError>;
}

/// A result, or the reason why only a full backup is possible.
pub type CutResult<T> = Result<T, String>;

/// What turns a snapshot into a database that needs no other engine.
pub struct Gathered {
    /// The trees of the engine.
    pub snapshot: Arc<dyn Snapshot>,
    /// Changes of these.
    pub changes: Batch,
    /// The further trees, each with its number of entries.
    pub trees: Vec<(TreeId, u64, ExternalEntries)>,
    /// Whether the snapshot is at a cut, so that increments can follow it.
    pub is_cut: bool,
}

/// An item of a [`MergedLog`].
pub enum MergedChange {
    /// A record of the engine's own log, with what its commits have changed in the other engines.
    Record(LogEntry),
    /// A commit in one of the other engines.
    External {
        /// When it was made, in milliseconds since 1970.
        time_ms: u64,
        /// What it has changed.
        batch: Batch,
    },
}
