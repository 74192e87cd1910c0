//! The limits of text indexes.

/// Maximum length of a word in an index in bytes. Longer words are cut off, in texts and in queries.
pub(crate) const WORD_BYTES_MAX: usize = 64;
/// Maximum number of different terms of a document. One with more is left out, and counted as skipped.
pub(crate) const DOCUMENT_TERMS_MAX: usize = 500_000;
/// Number of fields that can have weights of their own. Further ones count as the last of these.
pub(crate) const FIELDS_MAX: usize = 16;
/// The highest weight of a field. The lowest is its reciprocal.
pub(crate) const WEIGHT_MAX: f64 = 1000.0;
/// Maximum length of a query in bytes.
pub(crate) const QUERY_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of words in a query.
pub(crate) const QUERY_WORDS_MAX: usize = 256;
/// Maximum number of words in a list of synonyms.
pub(crate) const SYNONYM_WORDS_MAX: usize = 100_000;
/// Maximum number of words that synonyms add to a query.
pub(crate) const QUERY_SYNONYM_WORDS_MAX: usize = 1024;
/// Maximum number of different stems, and of different forms, that a prefix such as `data*` can stand for.
pub(crate) const PREFIX_WORDS_MAX: usize = 50_000;
/// Maximum number of terms that all prefixes of a query stand for. A ranked search can count each twice.
pub(crate) const QUERY_TERMS_MAX: usize = 4 * PREFIX_WORDS_MAX;
/// Approximate number of entries that a search reads ahead for all words of its first prefix together. Further
/// prefixes get fewer.
pub(crate) const PREFIX_ENTRIES_MAX: usize = 65_536;
/// Number of words in a highlighted excerpt, unless the query asks for another one.
pub(crate) const EXCERPT_WORDS: usize = 30;
/// Maximum number of words in an excerpt.
pub(crate) const EXCERPT_WORDS_MAX: usize = 10_000;
/// Maximum length of a tag around highlighted words in bytes.
pub(crate) const TAG_BYTES_MAX: usize = 256;
