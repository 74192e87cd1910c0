//! Full-text indexes: documents are found by the words of their texts, and ranked by BM25.
//!
//! An index has one entry for each different word of a document, with the positions of the word. A search
//! merges the entries of its words in the order of documents.
//!
//! Invariants:
//! * Entries depend only on the text and the options of the index. They are stored in the batch of their
//!   document, so a search finds every write that precedes it.
//! * Texts and queries are divided into words by the same [`Analyzer`]. If it changes, its
//!   [version](ANALYZER_VERSION) must change, too: then indexes are built again.
//! * A search holds only the best matches in memory, however many documents contain a word.
//!
//! Does not know about: the evaluator, and how entries are stored.

#![deny(missing_docs)]

mod analyzer;
mod document;
mod highlight;
mod language;
mod limits;
mod matching;
mod method;
mod payload;
mod phrase;
mod postings;
mod prefix;
mod query;
mod ranking;
mod statistics;

pub use analyzer::{ANALYZER_VERSION, Analyzer};
pub use language::Language;
pub use limits::{PREFIX_WORDS_MAX, QUERY_WORDS_MAX, WORD_BYTES_MAX};
pub use method::TextMethod;
