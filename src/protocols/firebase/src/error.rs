//! The errors of trees.

use photondb_reql::{ErrorKind, Reason, ReqlError};
use photondb_server::auth::EXPIRED;
use photondb_server::protocol::{LoginError, QueryError};
use photondb_tree::{Node, ValueError};
use thiserror::Error;

/// Why a request has failed. The text is meant for the client.
#[derive(Clone, Debug, Error, PartialEq)]
pub enum TreeError {
    /// A path, value, query or name is not valid.
    #[error("{0}")]
    Invalid(String),
    /// Rules cannot be stored.
    #[error("{line}:{column}: {message}")]
    Rules {
        /// What is wrong.
        message: String,
        /// Counted from 1.
        line: u32,
        /// Counted from 1.
        column: u32,
    },
    /// A query needs an index that the rules do not name.
    #[error("Index not defined, add \".indexOn\": \"{index}\", for path \"{path}\", to the rules")]
    NoIndex {
        /// The child path, or `.value`.
        index: String,
        /// The path of the query.
        path: String,
    },
    /// A result or a write is beyond a limit. Nothing was changed.
    #[error("{0}")]
    TooBig(String),
    /// The rules or the credential do not allow it.
    #[error("Permission denied")]
    Denied,
    /// A key or token is not accepted, or was revoked.
    #[error("{0}")]
    InvalidToken(String),
    /// A key or token has expired.
    #[error("{EXPIRED}")]
    ExpiredToken,
    /// The namespace with this name does not exist.
    #[error("The namespace `{0}` does not exist. An administrator creates it by storing its rules.")]
    NoNamespace(String),
    /// The value does not have the expected hash.
    #[error("The value has changed.")]
    Stale {
        /// A sequence of the journal that includes the write of the current value.
        sequence: u64,
        /// The current value.
        current: Node,
    },
    /// The client has to wait. Nothing was done.
    #[error("{0}")]
    TooManyRequests(String),
    /// The request cannot run now, for example without a leader. Nothing was written.
    #[error("{0}")]
    Unavailable(String),
    /// A write may or may not have happened.
    #[error("{0}")]
    Indeterminate(String),
    /// A fault of the server, or of rows that a query has written.
    #[error("{0}")]
    Internal(String),
}

pub(crate) type Result<T> = std::result::Result<T, TreeError>;

impl TreeError {
    /// Whether the request itself was refused, so that it has written nothing and would be refused again.
    pub fn is_refusal(&self) -> bool {
        !self.is_passing() && !matches!(self, Self::Indeterminate(_) | Self::Internal(_))
    }

    /// Whether nothing was done, and the same request may succeed later.
    pub fn is_passing(&self) -> bool {
        matches!(self, Self::TooManyRequests(_) | Self::Unavailable(_))
    }

    /// The error for the reason why a login has ended or is refused.
    pub(crate) fn of_credential(error: ReqlError) -> Self {
        if error.reason == Reason::Expired { Self::ExpiredToken } else { Self::InvalidToken(error.message) }
    }
}

impl From<ValueError> for TreeError {
    fn from(error: ValueError) -> Self {
        match error {
            ValueError::Encoding => Self::Internal(error.to_string()),
            _ => Self::Invalid(error.to_string()),
        }
    }
}

impl From<ReqlError> for TreeError {
    fn from(error: ReqlError) -> Self {
        match error.reason {
            Reason::RateLimited => Self::TooManyRequests(error.message),
            Reason::Other
            | Reason::Missing(_)
            | Reason::Dropped(_)
            | Reason::NameTaken
            | Reason::Violation(_)
            | Reason::ReadOnly
            | Reason::AcrossPartitions
            | Reason::Conflict
            | Reason::NoTransaction
            | Reason::TransactionTooLarge
            | Reason::Cancelled
            | Reason::Stopping
            | Reason::LeaderLost
            | Reason::NoProcedure
            | Reason::Expired
            | Reason::OutOfMemory
            | Reason::Overloaded
            | Reason::Paused
            | Reason::AlreadyStored
            | Reason::KeyReused
            | Reason::RulesChanged
            | Reason::DiskFull
            | Reason::Io
            | Reason::OutdatedStatement
            | Reason::PositionLost
            | Reason::NeedsLeader
            | Reason::TransactionLost
            | Reason::TemporaryTablesLost
            | Reason::NotTransactional
            | Reason::UnreadableMessage
            | Reason::Unterminated => match error.kind {
                ErrorKind::ResourceLimit => Self::TooBig(error.message),
                // Calls run as the server, so a lack of permission means that the leader does not know this protocol yet.
                ErrorKind::OpFailed | ErrorKind::Permission => Self::Unavailable(error.message),
                ErrorKind::OpIndeterminate => Self::Indeterminate(error.message),
                // The following lines may quote rows, which the client may not see.
                _ => Self::Internal(error.message.lines().next().unwrap_or_default().to_owned()),
            },
        }
    }
}

impl From<QueryError> for TreeError {
    fn from(failure: QueryError) -> Self {
        failure.error.into()
    }
}

impl From<LoginError> for TreeError {
    fn from(error: LoginError) -> Self {
        match error {
            _ if error.is_expired() => Self::ExpiredToken,
            LoginError::Wrong | LoginError::Refused(_) | LoginError::Credential(_) => {
                Self::InvalidToken(error.to_string())
            }
            LoginError::TooMany(_) => Self::TooManyRequests(error.to_string()),
            LoginError::Stopping | LoginError::Unavailable | LoginError::Busy(_) => {
                Self::Unavailable(error.to_string())
            }
        }
    }
}

impl From<TreeError> for ReqlError {
    fn from(error: TreeError) -> Self {
        let message = error.to_string();
        match error {
            TreeError::Unavailable(_) | TreeError::TooManyRequests(_) => Self::op_failed(message),
            TreeError::Indeterminate(_) => Self::op_indeterminate(message),
            TreeError::TooBig(_) => Self::resource_limit(message),
            _ => Self::logic(message),
        }
    }
}
