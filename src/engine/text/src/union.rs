//! Documents that contain any of many terms, such as those with a prefix.
//!
//! The documents of the terms are merged, with a few entries of each term read ahead, so that neither the number of
//! terms nor that of documents decides how much memory is needed.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use bytes::Bytes;
use photondb_table::{IndexEntries, KeyRange, TableError};

use crate::analyzer::Analyzer;
use crate::characters::Class;
use crate::layout::{after_term, is_form, prefix_key, stem_key, term_of};
use crate::limits::{PREFIX_ENTRIES_MAX, PREFIX_WORDS_MAX, QUERY_TERMS_MAX, WORD_BYTES_MAX};
use crate::payload::{Decoder, Frequency};
use crate::postings::{Source, just_after};
use crate::query::refused;
use crate::scope::Scope;
use crate::tokens::Token;

/// Number of entries that are read ahead for a word at least.
const AHEAD_MIN: usize = 4;
/// Number of entries that are read ahead for a word at most.
const AHEAD_MAX: usize = 1024;
/// The factor by which a word's next read is longer than the previous one.
const AHEAD_GROWTH: usize = 4;

/// A set of terms.
#[derive(Clone, Debug, Default)]
pub(crate) struct TermSet {
    /// The keys of single terms.
    pub(crate) keys: Vec<Vec<u8>>,
    /// Each stands for all terms that begin with it. None of them is among `keys` or has another prefix.
    pub(crate) prefixes: Vec<String>,
}

impl TermSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.prefixes.is_empty()
    }

    /// Replaces the keys of words as they are written by those of their stems, which also stand for their other endings.
    pub(crate) fn replace_forms(&mut self, analyzer: &mut Analyzer) {
        for key in self.keys.iter_mut().filter(|key| is_form(key)) {
            let Some(form) = term_of(key) else { continue };
            let token = Token { place: 0..form.len(), class: Class::Letter, term: None };
            let stem = analyzer.terms(form, &token).stem();
            // A word that was cut off has lost the ending that its stem depends on.
            if form.len() + char::MAX_LEN_UTF8 <= WORD_BYTES_MAX {
                *key = stem_key(stem);
            }
        }
        self.keys.sort_unstable();
        self.keys.dedup();
        self.keys.retain(|key| !self.prefixes.iter().any(|prefix| key.starts_with(&prefix_key(prefix))));
    }

    /// Number of entries. A document counts once for each of its terms.
    pub(crate) fn count(&self, source: &Source<'_>) -> Result<u64, TableError> {
        let prefixes = self.prefixes.iter().map(|prefix| prefix_key(prefix));
        self.keys.iter().cloned().chain(prefixes).map(|key| source.count(key)).sum()
    }
}

/// The documents that contain any term of a set.
pub(crate) struct UnionPostings {
    decoder: Decoder,
    scope: Scope,
    entries: IndexEntries,
    words: Vec<WordAhead>,
    /// The next document of each word that is not in `current`, with the number of the word.
    next: BinaryHeap<Reverse<(Bytes, usize)>>,
    /// The words in the current document.
    current: Vec<usize>,
    ahead_max: usize,
}

/// A word, and its next documents.
struct WordAhead {
    key: Bytes,
    documents: VecDeque<(Bytes, Frequency)>,
    /// Number of entries to read next. It grows while the word's documents are needed one after the other.
    ahead: usize,
    /// Whether there are no documents after these.
    is_complete: bool,
}

impl UnionPostings {
    pub(crate) fn new(source: &Source<'_>, terms: &TermSet) -> Result<Self, TableError> {
        let mut postings = Self {
            decoder: source.decoder,
            scope: source.scope.clone(),
            entries: source.index.entries(KeyRange::all()),
            words: Vec::new(),
            next: BinaryHeap::new(),
            current: Vec::new(),
            ahead_max: AHEAD_MIN,
        };
        for key in &terms.keys {
            postings.add(Bytes::copy_from_slice(key))?;
        }
        let (sets, known) = source.opened.get();
        for prefix in &terms.prefixes {
            postings.add_prefix(prefix, QUERY_TERMS_MAX.saturating_sub(known))?;
        }
        source.opened.set((sets + 1, known + postings.words.len()));
        postings.ahead_max =
            (PREFIX_ENTRIES_MAX / (sets + 1) / postings.words.len().max(1)).clamp(AHEAD_MIN, AHEAD_MAX);
        postings.collect();
        Ok(postings)
    }

    /// Fails if the set would have more than `terms_max` terms.
    fn add_prefix(&mut self, prefix: &str, terms_max: usize) -> Result<(), TableError> {
        let start = prefix_key(prefix);
        let mut after = start.clone();
        let (mut stems, mut forms) = (0, 0);
        while let Some(key) = self.entries.key_from(&after)?.filter(|key| key.starts_with(&start)) {
            TableError::check_cancelled()?;
            after = after_term(&key);
            if !self.add(Bytes::copy_from_slice(&key))? {
                continue;
            }

            *(if is_form(&key) { &mut forms } else { &mut stems }) += 1;
            if stems.max(forms) > PREFIX_WORDS_MAX {
                let message = format!(
                    "`{prefix}*` stands for more than {PREFIX_WORDS_MAX} words.  Add letters to find fewer."
                );
                return Err(refused(message));
            }
            if self.words.len() > terms_max {
                return Err(refused(
                    "The prefixes of the search stand for too many words.  Add letters to find fewer.",
                ));
            }
        }
        Ok(())
    }

    /// Adds a term, if it has any documents in the scope. Returns whether it has.
    fn add(&mut self, key: Bytes) -> Result<bool, TableError> {
        let number = self.words.len();
        self.words.push(WordAhead { key, documents: VecDeque::new(), ahead: AHEAD_MIN, is_complete: false });
        self.expect(number, &[])?;
        Ok(self.words.pop_if(|word| word.documents.is_empty()).is_none())
    }

    pub(crate) fn document(&self) -> Option<&Bytes> {
        let word = self.words.get(*self.current.first()?)?;
        word.documents.front().map(|(document, _)| document)
    }

    pub(crate) fn advance(&mut self) -> Result<(), TableError> {
        while let Some(number) = self.current.pop() {
            if let Some(word) = self.words.get_mut(number) {
                let last = word.documents.pop_front().filter(|_| word.documents.is_empty());
                if last.is_some() {
                    word.ahead = (word.ahead * AHEAD_GROWTH).min(self.ahead_max);
                }
                let next = last.map(|(document, _)| just_after(&document));
                self.expect(number, &next.unwrap_or_default())?;
            }
        }
        self.collect();
        Ok(())
    }

    pub(crate) fn seek(&mut self, document: &[u8]) -> Result<(), TableError> {
        if self.document().is_none_or(|current| **current >= *document) {
            return Ok(());
        }
        let mut previous = std::mem::take(&mut self.current);
        while let Some(Reverse((next, number))) = self.next.peek()
            && **next < *document
        {
            previous.push(*number);
            self.next.pop();
        }
        for number in previous {
            if let Some(word) = self.words.get_mut(number) {
                while word.documents.front().is_some_and(|(next, _)| **next < *document) {
                    word.documents.pop_front();
                }
                self.expect(number, document)?;
            }
        }
        self.collect();
        Ok(())
    }

    pub(crate) fn frequency(&self) -> Frequency {
        // A word can be found by its stem and by its form.
        let (mut stems, mut forms, mut document_length) = (0.0, 0.0, 0);
        for word in self.current.iter().filter_map(|number| self.words.get(*number)) {
            let Some((_, frequency)) = word.documents.front() else { continue };
            *(if is_form(&word.key) { &mut forms } else { &mut stems }) += frequency.count;
            document_length = frequency.document_length;
        }
        Frequency { count: f32::max(stems, forms), document_length }
    }

    /// Calls `visit` for the positions of each term in the current document.
    pub(crate) fn positions(&mut self, visit: &mut dyn FnMut(u32)) -> Result<(), TableError> {
        let Some(document) = self.document().cloned() else { return Ok(()) };
        for number in &self.current {
            let Some(word) = self.words.get(*number) else { continue };
            self.entries.seek(&word.key, &document);
            if let Some((_, payload)) = self.entries.next_document()? {
                self.decoder.positions(&payload, visit);
            }
        }
        Ok(())
    }

    /// Adds the next document of a word to `next`. If none is known, reads some from `document` on.
    fn expect(&mut self, number: usize, document: &[u8]) -> Result<(), TableError> {
        let Some(word) = self.words.get_mut(number) else { return Ok(()) };
        if word.documents.is_empty() && !word.is_complete {
            self.entries.seek(&word.key, document);
            while word.documents.len() < word.ahead {
                let Some((next, payload)) = self.scope.next(&mut self.entries, &word.key)? else {
                    word.is_complete = true;
                    break;
                };
                // Copied, because it would keep a whole page in memory.
                word.documents.push_back((Bytes::copy_from_slice(&next), self.decoder.frequency(&payload)));
            }
        }
        if let Some((next, _)) = word.documents.front() {
            self.next.push(Reverse((next.clone(), number)));
        }
        Ok(())
    }

    /// Moves the words of the next document from `next` to `current`.
    fn collect(&mut self) {
        let Some(Reverse((document, first))) = self.next.pop() else { return };
        self.current.push(first);
        while let Some(Reverse((next, number))) = self.next.peek()
            && *next == document
        {
            self.current.push(*number);
            self.next.pop();
        }
    }
}
