//! The limits of text indexes.

/// Maximum length of a word in an index in bytes. Longer words are cut off, in texts and in queries.
pub const WORD_BYTES_MAX: usize = 64;
/// Maximum number of words in a query.
pub const QUERY_WORDS_MAX: usize = 256;
/// Maximum number of different words that a prefix such as `data*` can stand for.
pub const PREFIX_WORDS_MAX: usize = 50_000;
/// Approximate number of entries that a search reads ahead for all words of a prefix together.
pub(crate) const PREFIX_ENTRIES_MAX: usize = 65_536;
/// Number of words in a highlighted excerpt.
pub(crate) const EXCERPT_WORDS: usize = 30;
