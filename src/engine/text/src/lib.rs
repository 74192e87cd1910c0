//! Full-text indexes: documents are found by the words of their texts, and ranked by BM25.
//!
//! The analyzer turns each word into terms: its stem, and its form in plain letters. An index has one entry for each
//! different term of a document, with its positions. A search merges the entries of its terms in the order of
//! documents. [`LexemeMethod`] keeps the lexemes of SQL's `tsvector` in the same way.
//!
//! Invariants:
//! * Entries depend only on the text, and the language or the analyzer of the index. They are stored in the batch of their
//!   document, so a search finds every write that precedes it.
//! * Texts and queries are divided into words by the same analyzer. If its results change, the entries need a new
//!   version (`layout.rs`), and existing indexes are built again.
//! * A search holds only the best matches in memory, however many documents contain a word.
//! * If a search is given the visible documents, the ranks of their matches depend on no others. With all of them, it reads
//!   the index as if it had only their entries (`scope.rs`). With a sample, it counts in that, and assumes that every word occurs.
//!
//! Does not know about: the evaluator, and how entries are stored.

#![deny(missing_docs)]

mod analyzer;
mod custom;
mod document;
mod finder;
mod hangul;
mod highlight;
mod layout;
mod lexemes;
mod limits;
mod matching;
mod method;
mod options;
mod payload;
mod phrase;
mod phrase_state;
mod postings;
mod query;
mod ranking;
mod scope;
mod scoring;
mod statistics;
mod synonyms;
mod syntax;
mod typos;
mod union;

use photondb_words::{characters, folding, language, tokens};

pub use custom::{AnalyzerError, CustomAnalyzer, Word};
pub use language::Language;
pub use lexemes::LexemeMethod;
pub use method::TextMethod;
