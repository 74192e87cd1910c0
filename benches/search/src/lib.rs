//! Compares full-text searches with those of SQLite's FTS5, which Python includes, vector searches with
//! those of hnswlib, and time series with PostgreSQL and DuckDB.
//!
//! Invariants: both search the same texts, which depend only on a seed or on the files of this project.
//!
//! Does not know about: how either of them works.

#![deny(missing_docs)]

mod corpus;
mod error;
mod photondb_side;
mod processor;
mod query;
mod reference;
pub mod series;
mod sqlite_side;
pub mod vectors;

pub use corpus::{generated, paragraphs};
pub use error::{SearchError, exit_code};
pub use photondb_side::PhotonDb;
pub use processor::processor_seconds;
pub use query::Query;
pub use reference::Reference;
pub use sqlite_side::{Sqlite, SqliteReport};

/// The note after a figure that has a goal.
pub fn verdict(is_met: bool) -> &'static str {
    if is_met { "" } else { "  misses the goal" }
}
