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
    /// The data of the only voter ends before its log begins.
    #[error(
        "the data of this server is older than its replication log in the folder `cluster`. Restore the whole directory from the same snapshot"
    )]
    DataOlderThanLog,
    /// The log is missing or ends before the data, and no other voter has its entries.
    #[error(
        "the replication log in the folder `cluster/log` is missing or older than the data, so the last acknowledged writes may be lost. Put that folder back. To continue without these writes, run `photondb cluster repair -d DIRECTORY`, and start the server again"
    )]
    LogLost,
    /// This server and the leader have committed different changes.
    #[error(
        "this server and the leader of its cluster have accepted different writes, because servers were started from older snapshots of their directories. To give up the writes that only this server has, start it with --join and a new data directory. To keep its data instead, stop all other servers and run `photondb cluster repair` here"
    )]
    Diverged,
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
