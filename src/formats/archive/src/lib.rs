//! Reading and writing dumps in RethinkDB's archive format, and reading rows from text files.
//!
//! * [`Archive`] reads a dump: first its list of tables, then the documents of selected ones.
//! * [`ArchiveWriter`] writes a dump that RethinkDB's own tools can restore.
//! * [`Documents`] reads rows from JSON, either an array or a sequence of objects. [`Splitter`] finds
//!   them in text that arrives in parts.
//! * [`TableDescription`] is the content of a dump about a table, except its documents.
//!
//! Invariants: archives are untrusted. Memory is bounded by one document and the descriptions of
//! the tables, whatever an archive claims. Errors name the member, the row and the byte at which
//! the content becomes invalid.
//!
//! Does not know about: servers, how a table is created or filled.

mod description;
mod documents;
mod error;
mod member;
mod reader;
mod splitter;
mod writer;

pub use description::{IndexDescription, TableDescription};
pub use documents::Documents;
pub use error::ArchiveError;
pub use reader::{Archive, ArchivedTable};
pub use splitter::{Splitter, Step};
pub use writer::{ArchiveWriter, TableSpool};
