//! Compares PhotonDB's SQL with that of PostgreSQL 15.
//!
//! The files in `logic/` hold statements with the answers that PostgreSQL gave, so the tests run without it.
//! `PHOTONDB_BLESS=1` records them again, and `PHOTONDB_LOGIC=joins,random` selects files by the start of their names.
//!
//! Invariants: both servers are started by the test, listen only on the loopback interface, and have the user
//! `admin`, the database `test`, the collation C and the zone UTC. A server that cannot be set up causes a panic.
//!
//! Does not know about: the server's crates.

mod answer;
pub mod logic;
pub mod random;
mod servers;
pub mod tpch;

pub use answer::Answer;
pub use servers::{PhotonDb, Postgres};

/// Whether tests record PostgreSQL's answers before they compare.
pub fn is_blessing() -> bool {
    std::env::var_os("PHOTONDB_BLESS").is_some_and(|value| value == "1")
}
