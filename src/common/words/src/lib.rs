//! Words: where they begin and end, their plain spellings and their stems. [`search`] makes the values of PostgreSQL's
//! text search of them.
//!
//! Invariants:
//! * Results depend on nothing but the arguments. Indexes store them, so other results need a new version of the entries
//!   of text indexes.
//! * Nothing recurses over its input.
//!
//! Does not know about: documents, indexes or SQL's other types.

#![deny(missing_docs)]

pub mod characters;
pub mod folding;
pub mod language;
pub mod search;
pub mod tokens;
