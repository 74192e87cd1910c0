//! Snapshots of this server's shards.

use std::sync::{Arc, OnceLock};

use photondb_base::{LogId, LogPositions};
use photondb_storage::Snapshot;

use crate::{PartitionView, ReadSnapshot, TableError};

/// The log of this server, which all its shards share.
pub(crate) const LOG: LogId = LogId(0);

/// The state of a [`ReadSnapshot`] of these shards.
pub(super) struct LocalSnapshot {
    pub(super) trees: Arc<dyn Snapshot>,
    /// The partitions, from their first read on.
    pub(super) view: OnceLock<Arc<dyn PartitionView>>,
    /// The rows of partitioned tables that a transaction has fetched or changed.
    pub(super) overlay: Option<Arc<dyn Snapshot>>,
}

impl LocalSnapshot {
    pub(super) fn new(trees: Arc<dyn Snapshot>) -> Self {
        Self { trees, view: OnceLock::new(), overlay: None }
    }

    pub(super) fn of_view(view: Arc<dyn PartitionView>) -> Self {
        Self { trees: view.root(), view: view.into(), overlay: None }
    }

    pub(super) fn of(snapshot: &ReadSnapshot) -> Result<&Self, TableError> {
        snapshot.state().ok_or(TableError::ForeignSnapshot)
    }

    pub(super) fn share(self) -> ReadSnapshot {
        ReadSnapshot::new(LogPositions::of(LOG, self.trees.position()), Arc::new(self))
    }
}

impl From<Arc<dyn Snapshot>> for ReadSnapshot {
    /// A snapshot that the local tables of the same engine can read.
    fn from(trees: Arc<dyn Snapshot>) -> Self {
        to_read_snapshot(trees)
    }
}

pub(crate) fn to_read_snapshot(snapshot: Arc<dyn Snapshot>) -> ReadSnapshot {
    LocalSnapshot::new(snapshot).share()
}

pub(crate) fn of_read_snapshot(snapshot: &ReadSnapshot) -> Result<Arc<dyn Snapshot>, TableError> {
    Ok(LocalSnapshot::of(snapshot)?.trees.clone())
}
