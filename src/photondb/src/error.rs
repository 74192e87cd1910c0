//! Errors of databases.

use photondb_reql::{Reason, ReqlError};
use photondb_storage::StorageError;
use thiserror::Error;

/// Why a query of an embedded database failed.
#[derive(Debug, Error)]
pub enum RunError {
    /// An error of the query.
    #[error(transparent)]
    Query(#[from] ReqlError),
    /// Changefeeds are only supported for clients of a server.
    #[error("a changefeed cannot be run to its end")]
    Endless,
    /// The writes of the query could not be made durable.
    #[error("the write was carried out but could not be made durable: {0}")]
    NotDurable(#[from] StorageError),
}

impl RunError {
    /// Whether a transaction has failed because of a conflict. It has written nothing, and can be repeated.
    pub fn is_conflict(&self) -> bool {
        matches!(self, Self::Query(error) if error.reason == Reason::Conflict)
    }
}
