//! Compares this server with recorded responses of RethinkDB.
//!
//! `vectors/` contains queries in their wire form with the responses of RethinkDB;
//! `vectors/README.md` describes the format. [`run_all`] runs every file with new servers and
//! reports for each check whether the response is the same.
//!
//! Invariants: the lines of a file run in order on one connection, with an empty server. A check
//! that cannot run counts as failed. Responses are never changed.
//!
//! Does not know about: the server's crates, the meaning of a query.

mod expected_failures;
mod judge;
mod replay;
mod suite;
mod template;
mod vector;

pub use expected_failures::{ExpectedFailures, ListError};
pub use replay::{Check, FileReport};
pub use suite::{Report, SuiteError, run_all, run_on, run_on_cluster};
pub use vector::{Vector, VectorError, VectorFile};
