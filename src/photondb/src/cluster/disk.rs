//! The disk of a cluster's server: space that is reserved, and copies of the leader's data.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use photondb_cluster::prepare_copy;
use photondb_replica::Replica;
use photondb_sharding::{Sharding, rescue_documents};
use photondb_storage::{DiskEngine, DiskSpace, Engine, OpenOptions, RealDisk, StorageError};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::timeout;

use super::MemberError;

/// The last space on a disk is reserved for elections and for writes that are under way: this many bytes, or on
/// a small disk this part of it.
const RESERVED_BYTES: u64 = 64 << 20;
const RESERVED_PARTS: u64 = 50;

/// Copies the data of the leader while this server continues to vote. Returns whether it is complete.
pub(super) fn copy_again(directory: PathBuf) -> JoinHandle<bool> {
    spawn_blocking(move || match prepare_copy(&directory) {
        Ok(()) => true,
        Err(error) => {
            tracing::warn!(%error, "the data could not be copied; trying again");
            false
        }
    })
}

/// Waits for the end of a copy, if there is one. Returns whether it is complete.
pub(super) async fn finished(copying: &mut Option<JoinHandle<bool>>) -> bool {
    match copying {
        Some(copying) => copying.await.unwrap_or(false),
        None => std::future::pending().await,
    }
}

/// Returns whether the copy of a server's data is newer than what it has. If so, adds the documents that the copy lacks.
/// Damaged data counts as old.
pub(super) fn accept_copy(copy: &Path, own: &Path) -> Result<bool, MemberError> {
    let open = |directory: &Path| {
        let engine = DiskEngine::open(OpenOptions::new(Arc::new(RealDisk::open(directory)?)))?;
        Ok::<_, StorageError>((Replica::index_of(engine.snapshot().as_ref())?, engine))
    };
    let Ok((copied, copy)) = open(copy) else { return Ok(false) };
    let is_newer = match open(own) {
        Ok((applied, own)) => {
            if copied > applied {
                rescue_documents(own.snapshot().as_ref(), &copy)?;
            }
            own.close()?;
            copied > applied
        }
        Err(StorageError::Corrupt { .. } | StorageError::LogMissing { .. }) => true,
        // This server may have the only replica of a shard.
        Err(error) => return Err(error.into()),
    };
    copy.close()?;
    Ok(is_newer)
}

/// Why the server must refuse all writes, even deletions, if there is little space left.
pub(super) fn full(directory: &Path) -> Option<StorageError> {
    let space = DiskSpace::measure(directory)?;
    let is_full = space.available_bytes < RESERVED_BYTES.min(space.total_bytes / RESERVED_PARTS);
    is_full.then(|| StorageError::Full { file: directory.display().to_string(), operation: "add data to" })
}

/// How a server that was disconnected for too long copies all data.
pub(super) enum CopyPlan {
    /// Beside its old data, with which it continues to vote.
    Beside,
    /// After removing its old data.
    Instead,
    /// Not until there is more space, because the old data may contain the only copies of documents.
    Wait,
}

/// Decides how to copy the data, and logs that.
pub(super) fn copy_plan(directory: &Path, sharding: &Sharding) -> CopyPlan {
    let data_bytes = directory.join("data").metadata().map_or(0, |data| data.len());
    // The copy arrives as a backup first.
    let needed_bytes = 3 * data_bytes + RESERVED_BYTES;
    let plan = match DiskSpace::measure(directory) {
        Some(space) if space.available_bytes > needed_bytes => CopyPlan::Beside,
        _ if sharding.is_redundant() => CopyPlan::Instead,
        _ => {
            tracing::error!(
                needed_bytes,
                "this server was disconnected for too long and must copy all data, but has too little free space, and may have the only copy of a shard"
            );
            return CopyPlan::Wait;
        }
    };
    tracing::warn!("this server was disconnected for too long, and copies all data again");
    plan
}

/// Stores the applied changes, so that the next start need not apply them again.
pub(super) async fn write_checkpoint(engine: Arc<dyn Engine>) {
    if let Ok(Err(error)) = spawn_blocking(move || engine.checkpoint()).await {
        tracing::warn!(%error, "no checkpoint was written; the replication log still has the changes");
    }
}

/// The engines of a member that serves, and the replica that writes to them.
pub(super) struct OpenStorage {
    engines: [Arc<dyn Engine>; 2],
    replica: Option<Arc<Replica>>,
}

impl OpenStorage {
    /// How long the replica may take to end. It can be waiting for disk space or for a peer, and then fails by the closed disk.
    const REPLICA_TIMEOUT: Duration = Duration::from_secs(2);

    pub(super) fn new(engine: &Arc<dyn Engine>, log: &Arc<dyn Engine>) -> Self {
        Self { engines: [Arc::clone(engine), Arc::clone(log)], replica: None }
    }

    pub(super) fn attach(&mut self, replica: &Arc<Replica>) {
        self.replica = Some(Arc::clone(replica));
    }

    /// Ends their threads and releases the directory, although tasks that are still ending may refer to them.
    pub(super) async fn close(self) {
        if let Some(replica) = self.replica {
            drop(timeout(Self::REPLICA_TIMEOUT, spawn_blocking(move || replica.shut_down())).await);
        }
        for engine in self.engines {
            if let Ok(Err(error)) = spawn_blocking(move || engine.shut_down()).await {
                tracing::warn!(%error, "the log could not be closed");
            }
        }
    }
}
