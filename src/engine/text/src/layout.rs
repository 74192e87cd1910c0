//! The keys of an index.

use std::ops::Bound;

use bytes::Bytes;
use photondb_table::{IndexEntry, IndexReader, KeyRange, TableError};

/// Ends a stem in a key. Without a language, each word is its own stem.
pub(crate) const STEM_END: char = '\0';
/// Ends the form of a word that has another stem. Only prefixes and typos look for it.
pub(crate) const FORM_END: char = '\x01';

/// The version of the analyzer and of the entries.
const VERSION: u8 = 2;
/// The key of the entry that contains the version of the complete entries.
const VERSION_KEY: &[u8] = &[2];
/// The key of documents with too many words. It is the first key of any document.
pub(crate) const SKIPPED_KEY: &[u8] = &[0xf8];
/// The first byte of the keys for statistics.
pub(crate) const STATISTICS_MARK: u8 = 0xf9;
/// The bytes before a term in a key.
pub(crate) const TERM_MARK: &[u8] = &[0xfa];

/// The entry that declares an index complete.
pub(crate) fn version_entry() -> IndexEntry {
    IndexEntry::new(VERSION_KEY, vec![VERSION])
}

/// Whether an index is complete, and has only entries of this version.
pub(crate) fn is_current(index: &IndexReader<'_>) -> Result<bool, TableError> {
    if index.get(VERSION_KEY, &[])?.as_deref() != Some(&[VERSION]) {
        return Ok(false);
    }

    // An interrupted conversion from version 1 has left its entries around the one with the version.
    let start = Bound::Included(Bytes::from_static(&[1]));
    Ok(index.count(&KeyRange::new(start, Bound::Excluded(Bytes::from_static(SKIPPED_KEY))))? == 1)
}

/// The functions of `IndexMethod` that follow from this layout: how an index is built, and when it is outdated.
macro_rules! index_lifecycle {
    () => {
        fn build(&self, _index: &IndexReader<'_>) -> Result<Vec<photondb_table::IndexEntry>, TableError> {
            Ok(vec![$crate::layout::version_entry()])
        }

        fn is_built_in_order(&self) -> bool {
            true
        }

        fn is_current(&self, index: &IndexReader<'_>) -> Result<bool, TableError> {
            $crate::layout::is_current(index)
        }
    };
}
pub(crate) use index_lifecycle;

/// What the keys of all terms with a prefix begin with.
pub(crate) fn prefix_key(prefix: &str) -> Vec<u8> {
    [TERM_MARK, prefix.as_bytes()].concat()
}

/// The key of a stem.
pub(crate) fn stem_key(stem: &str) -> Vec<u8> {
    [TERM_MARK, stem.as_bytes(), &[STEM_END as u8]].concat()
}

/// The term in a key. `None` for other keys.
pub(crate) fn term_of(key: &[u8]) -> Option<&str> {
    str::from_utf8(key.strip_prefix(TERM_MARK)?).ok()?.strip_suffix([STEM_END, FORM_END])
}

/// Whether a key is that of a form, and not of a stem.
pub(crate) fn is_form(key: &[u8]) -> bool {
    key.last() == Some(&(FORM_END as u8))
}

/// The smallest key after all entries of the term with this key.
pub(crate) fn after_term(key: &[u8]) -> Vec<u8> {
    let mut after = key.to_vec();
    if let Some(end) = after.last_mut() {
        *end = end.saturating_add(1);
    }
    after
}
