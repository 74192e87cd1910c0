//! What the person who starts the server decides, and no assistant can change.

use std::time::Duration;

/// Whether queries may change something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// They only read, whatever their user may do.
    ReadOnly,
    /// They have all permissions of their user.
    ReadWrite,
}

/// The settings of a server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// Whether the tools that run queries may write.
    pub access: Access,
    /// The database of calls that name none.
    pub database: String,
    /// Maximum number of rows in the result of a call.
    pub rows_max: usize,
    /// Maximum size of these rows, in bytes.
    pub bytes_max: usize,
    /// Maximum duration of a call.
    pub time_max: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            access: Access::ReadOnly,
            database: "test".to_owned(),
            rows_max: 100,
            // A result fills the context of a model, so it must be far smaller than one for a program.
            bytes_max: 50_000,
            time_max: Duration::from_secs(30),
        }
    }
}
