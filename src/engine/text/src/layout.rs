//! The keys of an index. Those of the two versions do not overlap, so a tree can have both during a conversion.

use std::ops::Bound;

use bytes::Bytes;
use photondb_table::{IndexEntry, IndexReader, KeyRange, TableError};

/// Ends a stem in a key. Without a language, each word is its own stem.
pub(crate) const STEM_END: char = '\0';
/// Ends the form of a word that has another stem. Only prefixes and typos look for it.
pub(crate) const FORM_END: char = '\x01';

/// The key of the entry that contains the version of the complete entries.
const VERSION_KEY: &[u8] = &[2];
/// The key of documents with too many words. It is the first key of version 2: no text contains this byte or a
/// higher one.
pub(crate) const SKIPPED_KEY: &[u8] = &[0xf8];

/// A version of the analyzer and of the entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    /// Has neither forms nor fields.
    First = 1,
    /// The current one.
    Second = 2,
}

impl Version {
    /// The version of the complete entries in an index, if it has any that are known.
    pub(crate) fn stored(index: &IndexReader<'_>) -> Result<Option<Self>, TableError> {
        Ok(match index.get(VERSION_KEY, &[])?.as_deref() {
            Some([1]) => Some(Self::First),
            Some([2]) => Some(Self::Second),
            _ => None,
        })
    }

    /// The entry that declares the entries of this version complete.
    pub(crate) fn entry(self) -> IndexEntry {
        IndexEntry::new(VERSION_KEY, vec![self as u8])
    }

    /// The bytes before a term in a key.
    pub(crate) fn term_mark(self) -> &'static [u8] {
        match self {
            Self::First => &[],
            Self::Second => &[0xfa],
        }
    }

    /// The first byte of the keys for statistics.
    pub(crate) fn statistics_mark(self) -> u8 {
        match self {
            Self::First => 1,
            Self::Second => 0xf9,
        }
    }

    /// What the keys of all terms with a prefix begin with.
    pub(crate) fn prefix_key(self, prefix: &str) -> Vec<u8> {
        [self.term_mark(), prefix.as_bytes()].concat()
    }

    /// The key of a stem.
    pub(crate) fn stem_key(self, stem: &str) -> Vec<u8> {
        [self.term_mark(), stem.as_bytes(), &[STEM_END as u8]].concat()
    }

    /// The term in a key. `None` for other keys.
    pub(crate) fn term(self, key: &[u8]) -> Option<&str> {
        str::from_utf8(key.strip_prefix(self.term_mark())?).ok()?.strip_suffix([STEM_END, FORM_END])
    }

    /// The keys of all entries of documents.
    pub(crate) fn ranges(self) -> Vec<KeyRange> {
        let second = || Bytes::from_static(SKIPPED_KEY);
        match self {
            Self::First => {
                let terms = KeyRange::new(Bound::Excluded(VERSION_KEY.into()), Bound::Excluded(second()));
                vec![KeyRange::prefix(vec![self.statistics_mark()]), terms]
            }
            Self::Second => vec![KeyRange::new(Bound::Included(second()), Bound::Unbounded)],
        }
    }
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
