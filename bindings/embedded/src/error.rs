//! The errors of calls, and the codes by which programs distinguish them.

use std::io;
use std::path::PathBuf;

use photondb::OpenError;
use photondb_datum::DatumError;
use photondb_firebase::TreeError;
use photondb_reql::{Reason, ReqlError};
use photondb_server::ServerError;
use photondb_server::protocol::LoginError;
use photondb_storage::StorageError;
use photondb_sync::SyncError;
use thiserror::Error;

/// Why a call has failed.
#[derive(Debug, Error)]
pub(crate) enum Error {
    #[error("The database is closed.")]
    Closed,
    #[error("The database was opened before this process was forked. Open it after the fork.")]
    Forked,
    #[error(
        "The directory {} is in use by {}. Only one process can open it; others can connect to the port of its `listen()`.",
        directory.display(),
        holder.map_or("another process".to_owned(), |id| format!("process {id}")),
    )]
    Locked { directory: PathBuf, holder: Option<u32> },
    #[error("PhotonDB has panicked, which is a bug: {0}")]
    Panic(String),
    #[error("{0}")]
    Invalid(String),
    /// The server of a replica does not answer.
    #[error("{0}")]
    Unreachable(String),
    /// The server of a replica refuses its token or one of its shapes.
    #[error("{0}")]
    Denied(String),
    #[error(transparent)]
    Sync(#[from] SyncError),
    #[error("{}", .0.message)]
    Query(#[from] ReqlError),
    #[error(transparent)]
    Value(#[from] DatumError),
    #[error(transparent)]
    Tree(#[from] TreeError),
    #[error(transparent)]
    Login(#[from] LoginError),
    #[error("Cannot open the database: {0}")]
    Open(#[from] OpenError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Listen(#[from] ServerError),
    #[error(transparent)]
    System(#[from] io::Error),
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

impl Error {
    /// A mistake in the arguments or options of a query.
    pub(crate) fn invalid(error: ReqlError) -> Self {
        Self::Invalid(error.message)
    }

    pub(crate) fn unknown_operation(name: &str) -> Self {
        Self::Invalid(format!("This handle has no operation `{name}`."))
    }

    /// Why a query has failed. Other errors have only their code.
    pub(crate) fn reason(&self) -> Reason {
        match self {
            Self::Query(error) => error.reason,
            _ => Reason::Other,
        }
    }

    /// Errors of queries have the names of the drivers' exceptions.
    pub(crate) fn code(&self) -> &'static str {
        match self {
            Self::Closed => "Closed",
            Self::Forked => "Forked",
            Self::Locked { .. } => "Locked",
            Self::Panic(_) => "Panic",
            Self::Query(error) => error.kind.name(),
            Self::Unreachable(_) => "Unreachable",
            Self::Sync(SyncError::Invalid(_) | SyncError::Catalog(_)) => "Invalid",
            Self::Denied(_) | Self::Tree(TreeError::Denied) => "Denied",
            Self::Login(_) | Self::Tree(TreeError::InvalidToken(_) | TreeError::ExpiredToken) => "Credential",
            Self::Tree(error) if error.is_refusal() => "Invalid",
            Self::Invalid(_) | Self::Value(_) => "Invalid",
            Self::Sync(_)
            | Self::Tree(_)
            | Self::Open(_)
            | Self::Storage(_)
            | Self::Listen(_)
            | Self::System(_) => "Failed",
        }
    }
}
