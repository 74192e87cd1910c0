//! Why a server of a cluster ends.

use photondb_catalog::CatalogError;
use photondb_mesh::ClusterError;
use photondb_replica::ReplicaError;
use photondb_server::ServerError;
use photondb_server::database::OpenError;
use photondb_storage::StorageError;
use thiserror::Error;

/// Why a server of a cluster cannot run.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum MemberError {
    /// The data cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The server cannot listen.
    #[error(transparent)]
    Server(#[from] ServerError),
    /// Other servers cannot be reached, or the files of the member are unusable.
    #[error("{0}")]
    Cluster(String),
    /// There is no cluster to join now: no other server can be reached, or they have no leader.
    #[error("{0}")]
    Alone(String),
}

impl From<ClusterError> for MemberError {
    fn from(error: ClusterError) -> Self {
        Self::Cluster(error.to_string())
    }
}

impl From<ReplicaError> for MemberError {
    fn from(error: ReplicaError) -> Self {
        Self::Cluster(error.to_string())
    }
}

impl From<CatalogError> for MemberError {
    fn from(error: CatalogError) -> Self {
        Self::Open(error.into())
    }
}

impl From<StorageError> for MemberError {
    fn from(error: StorageError) -> Self {
        Self::Open(error.into())
    }
}

/// Why a server has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// It was asked to stop.
    Stopped,
    /// It was disconnected for so long that it has to copy all data again. The next start does that.
    Behind,
    /// An administrator has requested a repair. The next start carries it out.
    Repair,
}
