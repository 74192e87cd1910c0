//! `photondb top`: a live view of servers, issues, queries and data in a terminal.
//!
//! Invariants: only workers wait for the network, so keys work while a server does not answer. Control characters
//! never reach the terminal. The terminal is restored after errors, panics and the signals that end a program. Tables are
//! read one page at a time, by their primary keys.
//!
//! Does not know about: server internals, the command line. It sends ordinary queries with its user's permissions.

mod app;
mod browser;
mod listing;
mod screen;
mod session;
mod snapshot;
mod terminal;
mod text;

use std::io;

use photondb_client::ClientError;

pub use session::Session;
pub use terminal::{once, run};

/// Why the view has ended.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TopError {
    /// The server does not answer.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// No part of the overview can be read, usually for lack of permissions.
    #[error("{0}")]
    Refused(String),
    /// The terminal cannot be read or written.
    #[error("cannot use the terminal: {0}")]
    Terminal(#[from] io::Error),
    /// A worker has panicked.
    #[error("a thread of the view has failed")]
    Worker,
}
