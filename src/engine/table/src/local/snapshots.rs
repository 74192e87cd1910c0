//! Snapshots of this server's shards.

use std::sync::Arc;

use photondb_base::{LogId, LogPositions};
use photondb_storage::Snapshot;

use crate::error::TableError;
use crate::read::ReadSnapshot;

/// The log of this server, which all its shards share.
pub(crate) const LOG: LogId = LogId(0);

/// The state of a [`ReadSnapshot`] of these shards.
struct LocalSnapshot(Arc<dyn Snapshot>);

pub(crate) fn to_read_snapshot(snapshot: Arc<dyn Snapshot>) -> ReadSnapshot {
    let positions = LogPositions::of(LOG, snapshot.position());
    ReadSnapshot::new(positions, Arc::new(LocalSnapshot(snapshot)))
}

pub(crate) fn of_read_snapshot(snapshot: &ReadSnapshot) -> Result<Arc<dyn Snapshot>, TableError> {
    let state = snapshot.state::<LocalSnapshot>().ok_or(TableError::ForeignSnapshot)?;
    Ok(state.0.clone())
}
