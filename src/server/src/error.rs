//! Errors of the server itself.

use std::io;
use std::net::{IpAddr, SocketAddr};

use photondb_storage::StorageError;
use thiserror::Error;

use crate::tls::TlsError;

/// An error of the server itself. Errors of queries are [`photondb_reql::ReqlError`]s.
#[derive(Debug, Error)]
pub enum ServerError {
    /// The server cannot listen on a port.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// Other machines could reach the server at this address, and `admin` has no password.
    #[error(
        "the user `admin` has no password, so the server does not listen on {0}, where other machines could reach it"
    )]
    NoPassword(IpAddr),
    /// The port of a listening socket cannot be determined.
    #[error("cannot determine the port of a listener: {0}")]
    LocalAddress(io::Error),
    /// A certificate or a key is invalid.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The storage engine failed while the server stopped.
    #[error("the storage engine did not stop cleanly: {0}")]
    Storage(#[from] StorageError),
}
