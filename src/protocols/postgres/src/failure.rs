//! What can interrupt the handling of a message.

use std::io;

use photondb_server::access::AccessError;
use photondb_sql_value::{Error, SqlState};

/// The result of a step of a connection.
pub(crate) type Outcome<T = ()> = Result<T, Failure>;

#[derive(Clone)]
pub(crate) enum Failure {
    /// A statement has failed, and the session continues. The context is the place in the input of `COPY`.
    Statement { error: Error, context: Option<String> },
    /// The client gets the reason why its connection ends.
    Fatal(Error),
    /// The client has left.
    Closed,
}

impl Failure {
    pub(crate) fn fatal(state: SqlState, message: impl Into<String>) -> Self {
        Self::Fatal(Error::new(state, message))
    }

    pub(crate) fn with_context(self, context: String) -> Self {
        match self {
            Self::Statement { error, .. } => Self::Statement { error, context: Some(context) },
            other => other,
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Statement { error, context: None }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        tracing::debug!(%error, "connection ended");
        Self::Closed
    }
}

impl From<&AccessError> for Failure {
    fn from(error: &AccessError) -> Self {
        let state = match error {
            AccessError::Network(_) => SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
            _ => SqlState::TOO_MANY_CONNECTIONS,
        };
        Self::fatal(state, error.to_string())
    }
}
