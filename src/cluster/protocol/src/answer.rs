//! The result of a request to a group.

use bytes::Bytes;
use photondb_table::TableError;

/// Why a request has no result.
#[derive(Debug)]
pub enum Declined {
    /// It has had no effect, and may succeed later or at another server.
    Retry,
    /// It has failed.
    Failed(TableError),
}

impl<E: Into<TableError>> From<E> for Declined {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

/// The result of a request to a group.
pub type Answer<T = Bytes> = Result<T, Declined>;
