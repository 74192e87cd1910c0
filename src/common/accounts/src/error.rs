//! The errors of this crate.

use thiserror::Error;

/// Why a request about accounts failed. No text contains a secret.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum AccountError {
    /// The request is malformed.
    #[error("{0}")]
    Invalid(String),
    /// A password, token or code is not accepted.
    #[error("{0}")]
    Refused(&'static str),
    /// A credential is genuine, but its session or account no longer counts.
    #[error("{0}")]
    Revoked(&'static str),
    /// A token is genuine, but too old.
    #[error("The token has expired.")]
    Expired,
    /// The caller may not do this, or the settings rule it out.
    #[error("{0}")]
    Forbidden(String),
    /// The caller has a second factor, and has not shown it.
    #[error("This needs a code of your second factor.")]
    CodeRequired,
    /// There is no such account or provider.
    #[error("{0}")]
    NotFound(String),
    /// The request contradicts what is stored.
    #[error("{0}")]
    Conflict(String),
    /// The client has to wait for so many seconds.
    #[error("Too many attempts. Try again in {0} seconds.")]
    TooMany(u64),
    /// The database or a provider cannot answer now. This says nothing about the credential.
    #[error("{0}")]
    Unavailable(String),
}

pub(crate) type Result<T> = std::result::Result<T, AccountError>;

pub(crate) fn invalid(message: impl Into<String>) -> AccountError {
    AccountError::Invalid(message.into())
}

pub(crate) fn unavailable(message: impl Into<String>) -> AccountError {
    AccountError::Unavailable(message.into())
}
