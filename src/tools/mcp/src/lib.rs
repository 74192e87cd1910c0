//! A server of the Model Context Protocol, with which coding assistants use a database and read its manual.
//!
//! Invariants: only messages of the protocol reach the standard output. Every call is answered soon after its time
//! limit, whatever the database does. No result exceeds the limits of size, and one that was cut says so. A tool that
//! is announced as read-only asks the [`Database`] for [`Access::ReadOnly`].
//!
//! Does not know about: connections, logins and the languages of queries, which are behind [`Database`].

mod database;
mod deadline;
mod manual;
mod options;
mod output;
mod server;
mod stdio;
mod tools;

pub use database::{Database, Failure, Query};
pub use deadline::Deadline;
pub use options::{Access, Options};
pub use output::Output;
pub use stdio::{ServeError, serve};
