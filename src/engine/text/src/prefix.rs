//! Prefixes: documents that contain a word which begins with some letters.
//!
//! A prefix can stand for many words. Their documents are merged, with a few entries of each word read
//! ahead, so that neither the number of words nor that of documents decides how much memory is needed.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use bytes::Bytes;
use photondb_table::{IndexEntries, IndexReader, KeyRange, TableError};

use crate::limits::{PREFIX_ENTRIES_MAX, PREFIX_WORDS_MAX};
use crate::payload::{self, Frequency, WORD_END, key_of};
use crate::postings::just_after;
use crate::query::refused;

/// Number of entries that are read ahead for a word at least.
const AHEAD_MIN: usize = 4;
/// Number of entries that are read ahead for a word at most.
const AHEAD_MAX: usize = 1024;

/// The documents that contain a word with some prefix.
pub(crate) struct PrefixPostings {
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
    /// Whether there are no documents after these.
    is_complete: bool,
}

impl PrefixPostings {
    pub(crate) fn new(index: &IndexReader<'_>, start: &str, whole: &str) -> Result<Self, TableError> {
        let mut postings = Self {
            entries: index.entries(KeyRange::all()),
            words: Vec::new(),
            next: BinaryHeap::new(),
            current: Vec::new(),
            ahead_max: AHEAD_MIN,
        };
        if !whole.starts_with(start) {
            postings.add(Bytes::from(key_of(whole)))?;
        }
        let mut after = Bytes::copy_from_slice(start.as_bytes());
        while let Some(key) = postings.entries.key_from(&after)? {
            if !key.starts_with(start.as_bytes()) {
                break;
            }
            if postings.words.len() == PREFIX_WORDS_MAX {
                let message = format!(
                    "`{start}*` stands for more than {PREFIX_WORDS_MAX} words.  Add letters to find fewer."
                );
                return Err(refused(message));
            }
            // The next word is after all entries of this one.
            let mut end = key.to_vec();
            if let Some(last) = end.last_mut() {
                *last = WORD_END + 1;
            }
            after = end.into();
            postings.add(Bytes::copy_from_slice(&key))?;
        }
        postings.ahead_max = (PREFIX_ENTRIES_MAX / postings.words.len().max(1)).clamp(AHEAD_MIN, AHEAD_MAX);
        postings.collect();
        Ok(postings)
    }

    fn add(&mut self, key: Bytes) -> Result<(), TableError> {
        let number = self.words.len();
        self.words.push(WordAhead { key, documents: VecDeque::new(), is_complete: false });
        self.expect(number, &[])
    }

    pub(crate) fn document(&self) -> Option<&Bytes> {
        let word = self.words.get(*self.current.first()?)?;
        word.documents.front().map(|(document, _)| document)
    }

    pub(crate) fn advance(&mut self) -> Result<(), TableError> {
        for number in std::mem::take(&mut self.current) {
            if let Some(word) = self.words.get_mut(number) {
                let passed = word.documents.pop_front();
                let next = passed.map(|(document, _)| just_after(&document));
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
        let words = self.current.iter().filter_map(|number| self.words.get(*number)?.documents.front());
        words.fold(Frequency::default(), |sum, (_, word)| Frequency {
            count: sum.count + word.count,
            document_length: word.document_length,
        })
    }

    /// Appends the positions of all words in the current document, in ascending order.
    pub(crate) fn positions(&mut self, out: &mut Vec<u32>) -> Result<(), TableError> {
        let Some(document) = self.document().cloned() else { return Ok(()) };
        for number in &self.current {
            let Some(word) = self.words.get(*number) else { continue };
            self.entries.seek(&word.key, &document);
            if let Some((_, payload)) = self.entries.next_document()? {
                payload::positions(&payload, out);
            }
        }
        out.sort_unstable();
        Ok(())
    }

    /// Adds the next document of a word to `next`. If none is known, reads some from `document` on.
    fn expect(&mut self, number: usize, document: &[u8]) -> Result<(), TableError> {
        let Some(word) = self.words.get_mut(number) else { return Ok(()) };
        if word.documents.is_empty() && !word.is_complete {
            self.entries.seek(&word.key, document);
            while word.documents.len() < self.ahead_max {
                let Some((next, payload)) = self.entries.next_document_of(&word.key)? else {
                    word.is_complete = true;
                    break;
                };
                // Copied, because it would keep a whole page in memory.
                word.documents.push_back((Bytes::copy_from_slice(&next), payload::frequency(&payload)));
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
