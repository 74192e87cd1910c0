//! Regular expressions of clients, with a bounded cost of parsing and with searches that can be interrupted.
//!
//! A search of `regex-automata` takes up to the size of the pattern times that of the subject, and cannot be stopped. So
//! the library only gets searches for which that product is small. For the others, this crate steps through its automata.
//!
//! Invariants: a search finds the same match and groups either way. The work between two checks is bounded.
//!
//! Does not know about: the syntax of RE2 or PostgreSQL, caches of patterns, queries.

pub mod case;
mod parsing;
mod search;
mod simulation;

pub use parsing::{ParseError, parse};
pub use search::{LimitedSearch, Slots};
