//! The documents that contain a word, a phrase or a word with some prefix, in ascending order.

use bytes::Bytes;
use photondb_table::{IndexEntries, IndexReader, KeyRange, TableError};

use crate::payload::{self, Frequency, key_of};
use crate::phrase::PhrasePostings;
use crate::prefix::PrefixPostings;
use crate::query::{Phrase, Word};

/// Number of documents that a search skips one by one before it looks up a later one in the tree.
const STEPS_MAX: usize = 4;

/// An iterator over the documents that contain a word, a prefix or a phrase, in ascending order.
pub(crate) enum Postings {
    Word(Box<WordPostings>),
    Prefix(Box<PrefixPostings>),
    Phrase(Box<PhrasePostings>),
}

impl Postings {
    /// The documents that contain a phrase, at its first document.
    pub(crate) fn of_phrase(index: &IndexReader<'_>, phrase: &Phrase) -> Result<Self, TableError> {
        match phrase.0.as_slice() {
            [word] => Self::of_word(index, word),
            words => Ok(Self::Phrase(Box::new(PhrasePostings::new(index, words)?))),
        }
    }

    /// The documents that contain a word, at its first document.
    pub(crate) fn of_word(index: &IndexReader<'_>, word: &Word) -> Result<Self, TableError> {
        Ok(match word {
            Word::Whole(word) => Self::Word(Box::new(WordPostings::new(index, word)?)),
            Word::Prefix { start, whole } => {
                Self::Prefix(Box::new(PrefixPostings::new(index, start, whole)?))
            }
        })
    }

    /// The encoded primary key of the current document. `None` at the end.
    pub(crate) fn document(&self) -> Option<&Bytes> {
        match self {
            Self::Word(word) => word.current.as_ref().map(|(document, _)| document),
            Self::Prefix(prefix) => prefix.document(),
            Self::Phrase(phrase) => phrase.document(),
        }
    }

    /// Moves to the next document.
    pub(crate) fn advance(&mut self) -> Result<(), TableError> {
        match self {
            Self::Word(word) => word.advance(),
            Self::Prefix(prefix) => prefix.advance(),
            Self::Phrase(phrase) => phrase.advance(),
        }
    }

    /// Moves to a document, or to the next one if it is not contained. Never moves back.
    pub(crate) fn seek(&mut self, document: &[u8]) -> Result<(), TableError> {
        match self {
            Self::Word(word) => word.seek(document),
            Self::Prefix(prefix) => prefix.seek(document),
            Self::Phrase(phrase) => phrase.seek(document),
        }
    }

    /// Moves like [`Self::seek`]. Returns whether the document is contained.
    pub(crate) fn contains(&mut self, document: &[u8]) -> Result<bool, TableError> {
        self.seek(document)?;
        Ok(self.document().is_some_and(|found| **found == *document))
    }

    /// How often the current document contains the word or phrase.
    pub(crate) fn frequency(&self) -> Frequency {
        match self {
            Self::Word(word) => {
                word.current.as_ref().map_or(Frequency::default(), |(_, payload)| payload::frequency(payload))
            }
            Self::Prefix(prefix) => prefix.frequency(),
            Self::Phrase(phrase) => phrase.frequency(),
        }
    }

    /// Appends the positions of the word in the current document, in ascending order.
    pub(crate) fn positions(&mut self, out: &mut Vec<u32>) -> Result<(), TableError> {
        match self {
            Self::Word(word) => {
                if let Some((_, payload)) = &word.current {
                    payload::positions(payload, out);
                }
                Ok(())
            }
            Self::Prefix(prefix) => prefix.positions(out),
            Self::Phrase(phrase) => {
                out.extend_from_slice(phrase.starts());
                Ok(())
            }
        }
    }
}

/// The smallest key after that of a document.
pub(crate) fn just_after(document: &[u8]) -> Vec<u8> {
    [document, &[0]].concat()
}

/// Number of documents that contain a word. For a prefix, documents count once for each of its words.
pub(crate) fn document_count(index: &IndexReader<'_>, word: &Word) -> Result<u64, TableError> {
    match word {
        Word::Whole(word) => index.count(&KeyRange::prefix(key_of(word))),
        Word::Prefix { start, whole } => {
            let mut count = index.count(&KeyRange::prefix(start.clone()))?;
            if !whole.starts_with(start.as_str()) {
                count += index.count(&KeyRange::prefix(key_of(whole)))?;
            }
            Ok(count)
        }
    }
}

/// The documents that contain a single word.
pub(crate) struct WordPostings {
    key: Vec<u8>,
    entries: IndexEntries,
    /// The current document, and the payload of its entry.
    current: Option<(Bytes, Bytes)>,
}

impl WordPostings {
    fn new(index: &IndexReader<'_>, word: &str) -> Result<Self, TableError> {
        let key = key_of(word);
        let mut entries = index.entries(KeyRange::prefix(key.clone()));
        let current = entries.next_document()?;
        Ok(Self { key, entries, current })
    }

    fn advance(&mut self) -> Result<(), TableError> {
        self.current = self.entries.next_document()?;
        Ok(())
    }

    fn seek(&mut self, document: &[u8]) -> Result<(), TableError> {
        for _ in 0..STEPS_MAX {
            match &self.current {
                Some((found, _)) if **found < *document => self.advance()?,
                _ => return Ok(()),
            }
        }
        if self.current.as_ref().is_some_and(|(found, _)| **found < *document) {
            self.entries.seek(&self.key, document);
            self.advance()?;
        }
        Ok(())
    }
}
