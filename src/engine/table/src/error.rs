//! Errors of tables, of single rows, and of programs.

use std::error::Error;
use std::fmt;

use photondb_base::{Cancel, IndexId, TableId};
use photondb_datum::DatumError;
use photondb_reason::{Entity, Reason};
use photondb_storage::StorageError;
use thiserror::Error as ThisError;

/// Identifies the [`TableError::Limit`] for the size of a transaction.
pub(crate) const TRANSACTION_SIZE: &str = "MiB of documents and index entries in one transaction";

/// An error of an operation on a table.
#[derive(Debug, ThisError)]
pub enum TableError {
    /// The table is not served by this process.
    #[error("the table {0} is not available: it was dropped or never opened here")]
    NoTable(TableId),
    /// The table does not have this index.
    #[error("the index {0} is not available: it was dropped or never created")]
    NoIndex(IndexId),
    /// The index is still being built.
    #[error("the index {0} was accessed before its construction was finished")]
    IndexNotReady(IndexId),
    /// The stored function of the index cannot be loaded.
    #[error("the index {index} cannot be used: {source}")]
    IndexBroken {
        /// The index.
        index: IndexId,
        /// The error when loading its function.
        source: RowError,
    },
    /// A query that the index does not understand, or a document whose entries it cannot compute.
    #[error("{0}")]
    IndexQuery(RowError),
    /// The stored write hook cannot be loaded.
    #[error("the write hook of the table cannot be used: {0}")]
    WriteHookBroken(RowError),
    /// A write to the table of a view.
    #[error(
        "Cannot write to a view. Change the tables that it reads, or remove it from the `views` of its source."
    )]
    ReadOnly,
    /// A value that cannot be used as a key. The message is RethinkDB's.
    #[error(transparent)]
    Key(#[from] DatumError),
    /// The program of a read has failed.
    #[error(transparent)]
    Program(#[from] ProgramError),
    /// A limit was exceeded.
    #[error("the limit of {max} {what} was reached")]
    Limit {
        /// What is limited.
        what: &'static str,
        /// The limit.
        max: usize,
    },
    /// The query was cancelled during a long search or a wait.
    #[error("the search was cancelled")]
    Cancelled,
    /// Something that a transaction depends on has changed since it began. It has written nothing.
    #[error("something that the transaction has read has changed")]
    Conflict,
    /// The receipt of a transaction exists already, so it has written nothing.
    #[error("a write with the same key has been stored already")]
    AlreadyStored,
    /// The table is in other Raft groups than the operation has assumed, or they hold back its writes. It has had no effect.
    #[error("The table has moved to other servers meanwhile. Run the query again.")]
    Moved,
    /// Something that partitioned tables cannot do.
    #[error("{0} is not possible across partitions.")]
    AcrossPartitions(&'static str),
    /// A snapshot that was made by other shards.
    #[error("the snapshot does not belong to these shards")]
    ForeignSnapshot,
    /// The storage engine has failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// An error of a shard on another server.
    #[error(transparent)]
    Remote(#[from] RemoteError),
}

impl TableError {
    /// Fails if the query that this thread works for has been cancelled.
    #[inline]
    pub fn check_cancelled() -> Result<(), Self> {
        if Cancel::is_current_cancelled() { Err(Self::Cancelled) } else { Ok(()) }
    }

    /// The error of an operation that has had no effect, and may succeed later.
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::Remote(RemoteError { kind: RemoteErrorKind::Unavailable, message: message.into() })
    }

    /// Whether the operation may have taken effect although it failed.
    pub fn is_outcome_unknown(&self) -> bool {
        matches!(self, Self::Storage(StorageError::LeadershipLost))
    }

    /// Whether only servers that cannot be reached have a document.
    pub fn is_shard_lost(&self) -> bool {
        matches!(self, Self::Storage(StorageError::Unreachable))
    }

    /// Whether the disk is full.
    pub fn is_full(&self) -> bool {
        matches!(self, Self::Storage(error) if error.is_full())
    }

    /// Whether the operation may succeed later or on another server, without a repair.
    pub fn is_unavailable(&self) -> bool {
        match self {
            Self::NoTable(_) | Self::NoIndex(_) | Self::IndexNotReady(_) | Self::IndexBroken { .. } => true,
            Self::Conflict | Self::ReadOnly | Self::Moved | Self::AcrossPartitions(_) => true,
            Self::Storage(StorageError::Cold(_)) => true,
            Self::Storage(error) => error.is_full() || self.is_shard_lost(),
            Self::Remote(error) => error.kind == RemoteErrorKind::Unavailable,
            Self::IndexQuery(_)
            | Self::WriteHookBroken(_)
            | Self::Key(_)
            | Self::Program(_)
            | Self::Limit { .. }
            | Self::Cancelled
            | Self::AlreadyStored
            | Self::ForeignSnapshot => false,
        }
    }
}

impl From<&TableError> for Reason {
    fn from(error: &TableError) -> Self {
        match error {
            TableError::NoTable(_) | TableError::Moved => Self::Dropped(Entity::Table),
            TableError::AcrossPartitions(_) => Self::AcrossPartitions,
            TableError::NoIndex(_) => Self::Dropped(Entity::Index),
            TableError::ReadOnly => Self::ReadOnly,
            TableError::Limit { what: TRANSACTION_SIZE, .. } => Self::TransactionTooLarge,
            TableError::Cancelled => Self::Cancelled,
            TableError::Conflict => Self::Conflict,
            TableError::AlreadyStored => Self::AlreadyStored,
            TableError::Storage(error) => storage_reason(error),
            TableError::IndexNotReady(_)
            | TableError::IndexBroken { .. }
            | TableError::IndexQuery(_)
            | TableError::WriteHookBroken(_)
            | TableError::Key(_)
            | TableError::Program(_)
            | TableError::Limit { .. }
            | TableError::ForeignSnapshot
            | TableError::Remote(_) => Self::Other,
        }
    }
}

/// The reason of an error of the storage engine.
pub fn storage_reason(error: &StorageError) -> Reason {
    match error {
        _ if error.is_full() => Reason::DiskFull,
        StorageError::Io { .. } | StorageError::Cold(_) => Reason::Io,
        StorageError::LeadershipLost => Reason::LeaderLost,
        _ => Reason::Other,
    }
}

/// An error of a shard on another server, without its cause.
#[derive(Clone, Debug, PartialEq, Eq, ThisError)]
#[error("{message}")]
pub struct RemoteError {
    /// Its kind.
    pub kind: RemoteErrorKind,
    /// The message.
    pub message: String,
}

/// The kinds of errors that callers distinguish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemoteErrorKind {
    /// The operation is invalid for its values.
    Logic,
    /// Null was used instead of a value.
    Absent,
    /// A limit was exceeded.
    Limit,
    /// The operation may succeed later, without a repair.
    Unavailable,
    /// Anything else.
    Internal,
}

/// Why a row was refused. A write counts these errors and reports the first message.
#[derive(Clone, Debug, PartialEq, Eq, ThisError)]
#[error("{message}")]
pub struct RowError {
    /// The message for the user. The same text as RethinkDB's, if it has this error.
    pub message: String,
}

impl RowError {
    /// An error with a message.
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into() }
    }
}

impl From<DatumError> for RowError {
    fn from(error: DatumError) -> Self {
        Self::new(error.to_string())
    }
}

/// An error of the evaluator. This crate passes it on without knowing its type.
pub struct ProgramError(Box<dyn Error + Send + Sync>);

impl ProgramError {
    /// Wraps an error of the evaluator.
    pub fn new(error: impl Error + Send + Sync + 'static) -> Self {
        Self(Box::new(error))
    }

    /// The wrapped error, if it has this type.
    pub fn downcast_ref<E: Error + 'static>(&self) -> Option<&E> {
        self.0.downcast_ref()
    }

    /// The same, as an owned value.
    pub fn downcast<E: Error + 'static>(self) -> Result<E, Self> {
        self.0.downcast::<E>().map(|error| *error).map_err(Self)
    }
}

impl fmt::Debug for ProgramError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl fmt::Display for ProgramError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl Error for ProgramError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source()
    }
}
