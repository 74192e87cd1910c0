//! Errors of the client.

use std::io;
use std::path::PathBuf;

use photondb_reql::{Reason, ReqlError};
use photondb_wire::{ClientHandshakeError, FrameTooLarge};
use rustls::AlertDescription;

use crate::UnreadableRow;

/// The error code for a wrong password.
const WRONG_PASSWORD: i64 = 12;

/// Errors of a connection or a query.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The query failed. The connection can still be used.
    #[error(transparent)]
    Query(#[from] ReqlError),
    /// The server refused the connection.
    #[error(transparent)]
    Handshake(#[from] ClientHandshakeError),
    /// A network error or a timeout.
    #[error("connection failed: {}", describe(.0))]
    Io(#[from] io::Error),
    /// A file with certificates or keys cannot be used.
    #[error("{} cannot be used for TLS: {reason}", .path.display())]
    Certificates {
        /// The file.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// The server closed the connection.
    #[error("the server closed the connection")]
    Closed,
    /// A response is above the client's limit.
    #[error("a response of {size} bytes exceeds the limit of {bytes_max}", size = .0.size, bytes_max = .0.bytes_max)]
    ResponseTooLarge(FrameTooLarge),
    /// A query is too long for a frame.
    #[error("a query of {0} bytes is too large to be sent")]
    QueryTooLarge(usize),
    /// The server sent an invalid response.
    #[error("malformed response: {0}")]
    Malformed(&'static str),
    /// A response has a row that is no valid value.
    #[error("{0}")]
    UnreadableRow(UnreadableRow),
    /// The host name has no address.
    #[error("no address for {0}")]
    UnknownHost(String),
}

/// Unix reports the timeout of a socket as "Resource temporarily unavailable".
fn describe(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::WouldBlock => "timed out waiting for the server".to_owned(),
        _ => error.to_string(),
    }
}

impl ClientError {
    /// Whether the server has answered the handshake in another protocol than that of current drivers.
    pub fn is_other_protocol(&self) -> bool {
        matches!(self, Self::Handshake(ClientHandshakeError::Refused { code: ..0, .. }))
    }

    /// Whether a response did not arrive in time. It may still arrive later.
    pub fn is_timeout(&self) -> bool {
        matches!(self, Self::Io(error)
            if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut))
    }

    /// Whether the server requires a client certificate, and none was sent.
    pub fn wants_certificate(&self) -> bool {
        let Self::Io(error) = self else { return false };
        let error = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        matches!(error, Some(rustls::Error::AlertReceived(AlertDescription::CertificateRequired)))
    }

    /// Whether no server is listening at the address.
    pub fn is_refused(&self) -> bool {
        matches!(self, Self::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused)
    }

    /// Whether the password was wrong.
    pub fn is_wrong_password(&self) -> bool {
        matches!(self, Self::Handshake(ClientHandshakeError::Refused { code: WRONG_PASSWORD, .. }))
    }

    /// Whether a transaction has failed because of a conflict. It has written nothing, and can be repeated.
    pub fn is_conflict(&self) -> bool {
        self.query().is_some_and(|error| error.reason == Reason::Conflict)
    }

    /// The error of the query, if the query failed.
    pub fn query(&self) -> Option<&ReqlError> {
        match self {
            Self::Query(error) => Some(error),
            _ => None,
        }
    }
}
