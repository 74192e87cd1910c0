//! Errors of replicas.

use photondb_storage::StorageError;
use thiserror::Error;

/// Why an operation of a replica failed.
#[derive(Debug, Error)]
pub enum ReplicaError {
    /// The storage engine failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The Raft library refused an operation.
    #[error("Raft: {0}")]
    Raft(#[from] raft::Error),
    /// The stored log or the list of members is incomplete or unreadable.
    #[error("the replication log is damaged: {0}")]
    Damaged(&'static str),
    /// An engine can no longer be used.
    #[error("the data or the replication log can no longer be read or written")]
    Stopped,
    /// The Raft library has found a contradiction.
    #[error("the state of the replica is contradictory")]
    Contradiction,
    /// A thread cannot be started.
    #[error("cannot start a thread: {0}")]
    Thread(std::io::Error),
}
