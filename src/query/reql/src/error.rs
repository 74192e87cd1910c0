//! Errors of queries, as returned to clients.

use std::fmt;

use photondb_datum::{DatumError, DatumErrorKind, Text};
use photondb_reason::Reason;

/// A step from a term to one of its arguments.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Frame {
    /// The positional argument with this number, from 0.
    Position(u32),
    /// The optional argument with this name.
    Optarg(Text),
}

/// The steps from the root of a query to the term that caused an error.
pub type Backtrace = Vec<Frame>;

/// The kind of an error, by which drivers choose the exception.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorKind {
    /// The driver sent something that is not a valid query.
    Client,
    /// The query is malformed; nothing was evaluated.
    Compile,
    /// An invariant of the server was violated.
    Internal,
    /// A limit was exceeded.
    ResourceLimit,
    /// The query is invalid for these values.
    QueryLogic,
    /// Something does not exist. `default` handles this error.
    NonExistence,
    /// The operation certainly did not happen.
    OpFailed,
    /// The operation may or may not have happened.
    OpIndeterminate,
    /// Raised by `r.error`.
    User,
    /// The user does not have the permission.
    Permission,
}

/// The response type of an error on the wire.
pub mod response_type {
    /// The driver sent an invalid message.
    pub const CLIENT_ERROR: u8 = 16;
    /// The query could not be compiled.
    pub const COMPILE_ERROR: u8 = 17;
    /// The evaluation failed.
    pub const RUNTIME_ERROR: u8 = 18;
}

const KINDS: [ErrorKind; 8] = [
    ErrorKind::Internal,
    ErrorKind::ResourceLimit,
    ErrorKind::QueryLogic,
    ErrorKind::NonExistence,
    ErrorKind::OpFailed,
    ErrorKind::OpIndeterminate,
    ErrorKind::User,
    ErrorKind::Permission,
];

impl ErrorKind {
    /// The type of the response that contains the error.
    pub const fn response_type(self) -> u8 {
        match self {
            Self::Client => response_type::CLIENT_ERROR,
            Self::Compile => response_type::COMPILE_ERROR,
            _ => response_type::RUNTIME_ERROR,
        }
    }

    /// The error code of a runtime error. Other errors have none.
    pub const fn code(self) -> Option<u32> {
        match self {
            Self::Client | Self::Compile => None,
            Self::Internal => Some(1_000_000),
            Self::ResourceLimit => Some(2_000_000),
            Self::QueryLogic => Some(3_000_000),
            Self::NonExistence => Some(3_100_000),
            Self::OpFailed => Some(4_100_000),
            Self::OpIndeterminate => Some(4_200_000),
            Self::User => Some(5_000_000),
            Self::Permission => Some(6_000_000),
        }
    }

    /// The kind for a response type and an error code. A runtime error with an unknown code is
    /// treated as an internal one.
    pub fn from_wire(response_type: u8, code: Option<u32>) -> Option<Self> {
        match response_type {
            response_type::CLIENT_ERROR => Some(Self::Client),
            response_type::COMPILE_ERROR => Some(Self::Compile),
            response_type::RUNTIME_ERROR => {
                Some(KINDS.into_iter().find(|kind| kind.code() == code).unwrap_or(Self::Internal))
            }
            _ => None,
        }
    }

    /// The name of the exception in drivers.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Client => "ReqlDriverError",
            Self::Compile => "ReqlServerCompileError",
            Self::Internal => "ReqlInternalError",
            Self::ResourceLimit => "ReqlResourceLimitError",
            Self::QueryLogic => "ReqlQueryLogicError",
            Self::NonExistence => "ReqlNonExistenceError",
            Self::OpFailed => "ReqlOpFailedError",
            Self::OpIndeterminate => "ReqlOpIndeterminateError",
            Self::User => "ReqlUserError",
            Self::Permission => "ReqlPermissionsError",
        }
    }
}

/// The error of a query: kind, reason, message and location.
// Not derived by `thiserror`, which would treat the field `backtrace` as a Rust backtrace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReqlError {
    /// The kind of the error.
    pub kind: ErrorKind,
    /// What code decides by, where the kind is not enough.
    pub reason: Reason,
    /// The message. The same text as RethinkDB's, if it has this error.
    pub message: String,
    /// The location, as a path from the root of the query.
    pub backtrace: Backtrace,
}

impl ReqlError {
    /// An error without a location.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, reason: Reason::Other, message: message.into(), backtrace: Backtrace::new() }
    }

    /// The same error with a reason.
    #[must_use]
    pub fn because(mut self, reason: Reason) -> Self {
        self.reason = reason;
        self
    }

    /// The error after which a client should run its whole transaction again. Drivers recognize it by its beginning.
    pub fn conflict(explanation: impl fmt::Display) -> Self {
        Self::op_failed(format!("Transaction conflict: {explanation}")).because(Reason::Conflict)
    }

    /// The error of a server that is shutting down.
    pub fn stopping() -> Self {
        Self::op_failed("The server is shutting down.").because(Reason::Stopping)
    }

    /// The same error with a location.
    #[must_use]
    pub fn at(mut self, backtrace: Backtrace) -> Self {
        self.backtrace = backtrace;
        self
    }

    /// The same error, with a step added at the start of its path.
    #[must_use]
    pub fn below(mut self, frame: Frame) -> Self {
        self.backtrace.insert(0, frame);
        self
    }

    /// An error of the driver.
    pub fn client(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Client, message)
    }

    /// A malformed query.
    pub fn compile(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Compile, message)
    }

    /// An invalid operation.
    pub fn logic(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::QueryLogic, message)
    }

    /// Something that does not exist.
    pub fn non_existence(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::NonExistence, message)
    }

    /// An exceeded limit.
    pub fn resource_limit(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::ResourceLimit, message)
    }

    /// An operation that did not happen.
    pub fn op_failed(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::OpFailed, message)
    }

    /// An operation with an unknown outcome.
    pub fn op_indeterminate(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::OpIndeterminate, message)
    }

    /// An error from `r.error`.
    pub fn user(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::User, message)
    }

    /// A violated invariant of the server.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Internal, message)
    }

    /// A missing permission.
    pub fn permission(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Permission, message)
    }

    /// Whether `default` handles it: something does not exist, or null was used as another type,
    /// which evaluation reports in the same way.
    pub fn is_non_existence(&self) -> bool {
        self.kind == ErrorKind::NonExistence
    }
}

impl fmt::Display for ReqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ReqlError {}

impl From<DatumError> for ReqlError {
    /// The error for an invalid value. The caller adds the location.
    fn from(error: DatumError) -> Self {
        let kind = match error.kind() {
            DatumErrorKind::Logic => ErrorKind::QueryLogic,
            DatumErrorKind::NonExistence => ErrorKind::NonExistence,
            DatumErrorKind::ResourceLimit => ErrorKind::ResourceLimit,
            DatumErrorKind::Internal => ErrorKind::Internal,
        };
        Self::new(kind, error.to_string())
    }
}

impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Position(position) => write!(f, "{position}"),
            Self::Optarg(name) => write!(f, "{}", name.as_str()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_survive_the_wire() {
        for kind in KINDS.into_iter().chain([ErrorKind::Client, ErrorKind::Compile]) {
            assert_eq!(ErrorKind::from_wire(kind.response_type(), kind.code()), Some(kind));
        }
        assert_eq!(ErrorKind::from_wire(1, None), None);
        assert_eq!(ErrorKind::from_wire(18, Some(7)), Some(ErrorKind::Internal));
    }
}
