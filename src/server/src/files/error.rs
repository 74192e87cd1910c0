//! Why a request about a file fails.

use photondb_catalog::CatalogError;
use photondb_exec::AccessError;
use photondb_frames::QueryError;
use photondb_reql::ReqlError;
use photondb_table::TableError;
use serde::{Deserialize, Serialize};

use crate::own_rows::WriteError;

/// Why a request about a file fails. All but the last travel in its reply.
#[derive(Debug, Deserialize, Serialize, thiserror::Error)]
pub enum FileError {
    /// It does not exist, or the principal may not know that.
    #[error("There is no such file, or you may not read it.")]
    NotFound,
    /// The request makes no sense.
    #[error("{0}")]
    Invalid(String),
    /// The principal may write no column of files.
    #[error("{0}")]
    Forbidden(String),
    /// It exceeds the size of a column, or a quota.
    #[error("{0}")]
    TooLarge(String),
    /// No column accepts its media type, or it has no thumbnail.
    #[error("{0}")]
    WrongType(String),
    /// Bytes were sent for another place than the end of an upload, which is this one.
    #[error("The upload continues at byte {0}.")]
    Offset(u64),
    /// It would leave too little of the disk to other writes.
    #[error("The server's disk has no room for this file.")]
    NoRoom,
    /// A thumbnail has taken too long.
    #[error("The server is busy with thumbnails. Try again.")]
    Busy,
    /// The database or the cluster has failed.
    #[error("{}", .0.error.message)]
    #[serde(skip)]
    Query(QueryError),
}

impl From<QueryError> for FileError {
    fn from(failure: QueryError) -> Self {
        Self::Query(failure)
    }
}

impl From<ReqlError> for FileError {
    fn from(error: ReqlError) -> Self {
        Self::Query(error.into())
    }
}

impl From<TableError> for FileError {
    fn from(error: TableError) -> Self {
        match AccessError::from(error) {
            AccessError::Query(error) => error.into(),
            AccessError::Refused(row) => ReqlError::op_failed(row.message).into(),
        }
    }
}

impl From<CatalogError> for FileError {
    fn from(error: CatalogError) -> Self {
        ReqlError::op_failed(error.to_string()).into()
    }
}

impl From<WriteError> for FileError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Table(error) => error.into(),
            WriteError::Refused(message) => ReqlError::op_failed(message).into(),
        }
    }
}
