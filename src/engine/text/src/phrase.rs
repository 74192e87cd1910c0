//! Phrases: documents that contain some words one after the other.

use bytes::Bytes;
use photondb_table::{IndexReader, TableError};

use crate::payload::Frequency;
use crate::postings::{Postings, document_count};
use crate::query::Word;

/// The documents that contain a phrase.
pub(crate) struct PhrasePostings {
    /// The words with their positions in the phrase. The rarest first, because it decides which
    /// documents are examined.
    words: Vec<(u32, Postings)>,
    /// Where the phrase begins in the current document. Empty at the end.
    starts: Vec<u32>,
    positions: Vec<u32>,
}

impl PhrasePostings {
    pub(crate) fn new(index: &IndexReader<'_>, words: &[Word]) -> Result<Self, TableError> {
        let mut counted = Vec::with_capacity(words.len());
        for (position, word) in words.iter().enumerate() {
            counted.push((document_count(index, word)?, position as u32, Postings::of_word(index, word)?));
        }
        counted.sort_by_key(|(count, ..)| *count);
        let words = counted.into_iter().map(|(_, position, postings)| (position, postings)).collect();
        let mut phrase = Self { words, starts: Vec::new(), positions: Vec::new() };
        phrase.find()?;
        Ok(phrase)
    }

    pub(crate) fn document(&self) -> Option<&Bytes> {
        self.words.first().and_then(|(_, rarest)| rarest.document())
    }

    pub(crate) fn advance(&mut self) -> Result<(), TableError> {
        if let Some((_, rarest)) = self.words.first_mut() {
            rarest.advance()?;
        }
        self.find()
    }

    pub(crate) fn seek(&mut self, document: &[u8]) -> Result<(), TableError> {
        if self.document().is_none_or(|found| **found >= *document) {
            return Ok(());
        }
        if let Some((_, rarest)) = self.words.first_mut() {
            rarest.seek(document)?;
        }
        self.find()
    }

    pub(crate) fn frequency(&self) -> Frequency {
        let document_length = self.words.first().map_or(0, |(_, word)| word.frequency().document_length);
        Frequency { count: self.starts.len() as u32, document_length }
    }

    /// The positions at which the phrase begins in the current document.
    pub(crate) fn starts(&self) -> &[u32] {
        &self.starts
    }

    /// Moves from the current document of the rarest word to the first one with the phrase.
    fn find(&mut self) -> Result<(), TableError> {
        while let Some(document) = self.document().cloned() {
            match self.later_document(&document)? {
                Some(Some(later)) => {
                    if let Some((_, rarest)) = self.words.first_mut() {
                        rarest.seek(&later)?;
                    }
                }
                // A word occurs in no further document.
                Some(None) => break,
                None if self.find_starts()? => return Ok(()),
                None => {
                    if let Some((_, rarest)) = self.words.first_mut() {
                        rarest.advance()?;
                    }
                }
            }
        }
        self.words.clear();
        self.starts.clear();
        Ok(())
    }

    /// If a word is not in a document, returns the next document that contains it.
    fn later_document(&mut self, document: &Bytes) -> Result<Option<Option<Bytes>>, TableError> {
        for (_, word) in self.words.iter_mut().skip(1) {
            if !word.contains(document)? {
                return Ok(Some(word.document().cloned()));
            }
        }
        Ok(None)
    }

    /// Finds the phrase in the current document of all words.
    fn find_starts(&mut self) -> Result<bool, TableError> {
        let Self { words, starts, positions } = self;
        starts.clear();
        for (number, (offset, word)) in words.iter_mut().enumerate() {
            positions.clear();
            word.positions(positions)?;
            let begins = positions.iter().filter_map(|position| position.checked_sub(*offset));
            if number == 0 {
                starts.extend(begins);
            } else {
                let mut begins = begins.peekable();
                starts.retain(|start| {
                    while begins.next_if(|begin| begin < start).is_some() {}
                    begins.peek() == Some(start)
                });
            }
        }
        Ok(!starts.is_empty())
    }
}

/// Whether a list of positions for each word of a phrase contains the phrase.
pub(crate) fn is_in(words: &[Vec<u32>]) -> bool {
    let Some((first, others)) = words.split_first() else { return false };
    first.iter().any(|start| {
        let follows = |(number, positions): (usize, &Vec<u32>)| {
            positions.binary_search(&(start + 1 + number as u32)).is_ok()
        };
        others.iter().enumerate().all(follows)
    })
}
