//! The disk of a cluster's server: space that is reserved, and copies of the leader's data.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use photondb_mesh::{ClusterError, MemberFiles, Mesh, prepare_copy, set_data_aside};
use photondb_replica::Replica;
use photondb_seal::KeyRing;
use photondb_sharding::{Sharding, rescue_documents};
use photondb_storage::{DiskEngine, DiskSpace, Engine, OpenOptions, RealDisk, StorageError};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::timeout;

use crate::error::{Ended, MemberError};
use crate::standing::Standing;

/// The last space on a disk is reserved for elections and for writes that are in flight: this many bytes, or on
/// a small disk this part of it.
const RESERVED_BYTES: u64 = 64 << 20;
const RESERVED_PARTS: u64 = 50;

/// Replicas are not placed into the space that the engines keep for deletions: this many bytes, or this part of a small disk.
const UNPLACED_BYTES: u64 = 256 << 20;
const UNPLACED_PARTS: u64 = 8;

/// The copy of all data that a member needs after it was disconnected for too long.
pub(crate) struct DataCopy {
    directory: PathBuf,
    keys: Option<KeyRing>,
    /// Whether the leader has asked for one.
    is_requested: bool,
    /// Returns whether the copy is complete.
    running: Option<JoinHandle<bool>>,
}

impl DataCopy {
    pub(crate) fn new(directory: PathBuf, keys: Option<KeyRing>) -> Self {
        Self { directory, keys, is_requested: false, running: None }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Waits until the leader asks for a copy, or the running one ends. Returns whether one is complete.
    pub(crate) async fn next_event(&mut self, mesh: &Mesh, standing: &Standing) -> bool {
        let Some(running) = &mut self.running else {
            mesh.until_behind().await;
            standing.fall_behind();
            self.is_requested = true;
            return false;
        };
        let is_complete = running.await.unwrap_or(false);
        self.running = None;
        is_complete
    }

    /// Begins a copy if the leader has asked for one. Returns [`Ended::Behind`] if the next start has to take it.
    pub(crate) fn begin_if_requested(
        &mut self,
        sharding: &Sharding,
        is_needed: bool,
    ) -> Result<Option<Ended>, MemberError> {
        if !(std::mem::take(&mut self.is_requested) && is_needed) {
            return Ok(None);
        }
        match copy_plan(&self.directory, sharding) {
            CopyPlan::Beside => {
                let directory = self.directory.clone();
                let keys = self.keys.clone();
                let warn = |error: &ClusterError| tracing::warn!(%error, "the data could not be copied; trying again");
                self.running = Some(spawn_blocking(move || {
                    prepare_copy(&directory, keys.as_ref()).inspect_err(warn).is_ok()
                }));
            }
            CopyPlan::Instead => {
                MemberFiles::set_needs_copy(&self.directory, true)?;
                return Ok(Some(Ended::Behind));
            }
            // The leader repeats its request.
            CopyPlan::Wait => {}
        }
        Ok(None)
    }
}

/// Returns whether the copy of a server's data is newer than what it has. If so, adds the documents that the copy lacks.
/// Damaged data counts as old, and is set aside.
pub(crate) fn accept_copy(copy: &Path, own: &Path, keys: Option<&KeyRing>) -> Result<bool, MemberError> {
    let open = |directory: &Path| {
        let engine = DiskEngine::open(OpenOptions::new(Arc::new(RealDisk::open(directory, keys)?)))?;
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
        Err(StorageError::Corrupt { .. } | StorageError::LogMissing { .. }) => {
            // Its documents cannot be rescued, and the copy has only stubs for the shards of this server.
            set_data_aside(own)?;
            true
        }
        // This server may have the only replica of a shard.
        Err(error) => return Err(error.into()),
    };
    copy.close()?;
    Ok(is_newer)
}

/// Why the server must refuse all writes, even deletions, if there is little space left.
pub(crate) fn full(directory: &Path) -> Option<StorageError> {
    let space = DiskSpace::measure(directory)?;
    let is_full = space.available_bytes < RESERVED_BYTES.min(space.total_bytes / RESERVED_PARTS);
    is_full.then(|| StorageError::Full { file: directory.display().to_string(), operation: "add data to" })
}

/// How much the disk can take in further replicas.
pub(crate) fn room_bytes(directory: &Path) -> Option<u64> {
    let space = DiskSpace::measure(directory)?;
    Some(space.available_bytes.saturating_sub(UNPLACED_BYTES.min(space.total_bytes / UNPLACED_PARTS)))
}

/// How a server that was disconnected for too long copies all data.
enum CopyPlan {
    /// Beside its old data, with which it continues to vote.
    Beside,
    /// After removing its old data.
    Instead,
    /// Not until there is more space, because the old data may contain the only copies of documents.
    Wait,
}

/// Decides how to copy the data, and logs that.
fn copy_plan(directory: &Path, sharding: &Sharding) -> CopyPlan {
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
pub(crate) async fn write_checkpoint(engine: Arc<dyn Engine>) {
    if let Ok(Err(error)) = spawn_blocking(move || engine.checkpoint()).await {
        tracing::warn!(%error, "no checkpoint was written; the replication log still has the changes");
    }
}

/// The engines of a member that serves, and the replica that writes to them.
pub(crate) struct OpenStorage {
    engines: [Arc<dyn Engine>; 2],
    replica: Option<Arc<Replica>>,
    pub(crate) groups: Option<Arc<photondb_groups::Groups>>,
}

impl OpenStorage {
    /// How long the replica may take to end. It can be waiting for disk space or for a peer, and then fails by the closed disk.
    const REPLICA_TIMEOUT: Duration = Duration::from_secs(2);

    pub(crate) fn new(engine: &Arc<dyn Engine>, log: &Arc<dyn Engine>) -> Self {
        Self { engines: [Arc::clone(engine), Arc::clone(log)], replica: None, groups: None }
    }

    pub(crate) fn attach(&mut self, replica: &Arc<Replica>) {
        self.replica = Some(Arc::clone(replica));
    }

    /// Ends their threads and releases the directory, although tasks that are still ending may refer to them.
    pub(crate) async fn close(self) {
        if let Some(replica) = self.replica {
            drop(timeout(Self::REPLICA_TIMEOUT, spawn_blocking(move || replica.shut_down())).await);
        }
        if let Some(groups) = self.groups {
            drop(spawn_blocking(move || groups.shut_down()).await);
        }
        for engine in self.engines {
            if let Ok(Err(error)) = spawn_blocking(move || engine.shut_down()).await {
                tracing::warn!(%error, "the log could not be closed");
            }
        }
    }
}
