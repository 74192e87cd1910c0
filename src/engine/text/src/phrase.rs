//! Phrases: documents that contain some words one after the other.

use bytes::Bytes;
use photondb_table::TableError;

use crate::payload::{Decoder, Frequency};
use crate::phrase_state::{PhraseState, Places};
use crate::postings::{Postings, Source};
use crate::query::Word;

/// Number of occurrences for which memory is kept from one document to the next.
const OCCURRENCES_KEPT: usize = 1024;

/// The documents that contain a phrase.
pub(crate) struct PhrasePostings {
    /// The different words with their places in the phrase. The rarest first, because it decides which
    /// documents are examined.
    words: Vec<(Places, Postings)>,
    /// Number of words, including repetitions.
    length: usize,
    decoder: Decoder,
    /// The weighted number of phrases in the current document.
    count: f32,
    /// Positions in a document, each with the number of a word.
    occurrences: Vec<(u32, u8)>,
}

impl PhrasePostings {
    pub(crate) fn new(source: &Source<'_>, phrase: &[Word]) -> Result<Self, TableError> {
        let mut counted = Vec::with_capacity(phrase.len());
        for (first, word) in phrase.iter().enumerate() {
            if !phrase[..first].contains(word) {
                let mut places = Places::default();
                (first..phrase.len())
                    .filter(|place| phrase[*place] == *word)
                    .for_each(|place| places.insert(place));
                counted.push((source.word_count(word)?, places, source.word(word)?));
            }
        }
        counted.sort_by_key(|(count, ..)| *count);
        let words = counted.into_iter().map(|(_, places, postings)| (places, postings)).collect();
        let mut postings = Self {
            words,
            length: phrase.len(),
            decoder: source.decoder,
            count: 0.0,
            occurrences: Vec::new(),
        };
        postings.find()?;
        Ok(postings)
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
        Frequency { count: self.count, document_length }
    }

    /// Moves from the current document of the rarest word to the first one with the phrase.
    fn find(&mut self) -> Result<(), TableError> {
        while let Some(document) = self.document().cloned() {
            TableError::check_cancelled()?;
            match self.later_document(&document)? {
                Some(Some(later)) => {
                    if let Some((_, rarest)) = self.words.first_mut() {
                        rarest.seek(&later)?;
                    }
                }
                // A word occurs in no further document.
                Some(None) => break,
                None if self.count_phrases()? => return Ok(()),
                None => {
                    if let Some((_, rarest)) = self.words.first_mut() {
                        rarest.advance()?;
                    }
                }
            }
        }
        self.words.clear();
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

    /// Counts the phrases in the current document of all words. Returns whether there are any.
    fn count_phrases(&mut self) -> Result<bool, TableError> {
        let Self { words, occurrences, .. } = self;
        for (number, (_, word)) in (0..=u8::MAX).zip(words.iter_mut()) {
            word.positions(&mut |position| occurrences.push((position, number)))?;
            TableError::check_cancelled()?;
        }
        // This sort merges the ascending runs.
        occurrences.sort_by_key(|(position, _)| *position);
        let mut state = PhraseState::new(self.length);
        self.count = 0.0;
        for word in occurrences.chunk_by(|left, right| left.0 == right.0) {
            TableError::check_cancelled()?;
            let (position, mut fits) = (word[0].0, Places::default());
            word.iter().for_each(|(_, number)| fits.extend(&words[usize::from(*number)].0));
            if state.read(position, &fits) {
                self.count += self.decoder.weight(position);
            }
        }
        occurrences.clear();
        occurrences.shrink_to(OCCURRENCES_KEPT);
        Ok(self.count > 0.0)
    }
}
