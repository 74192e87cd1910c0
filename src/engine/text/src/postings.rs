//! The documents that contain a word, a prefix, a phrase or one of several, in ascending order.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use photondb_table::{IndexEntries, IndexReader, KeyRange, TableError, VisibleDocuments};

use crate::layout::stem_key;
use crate::payload::{Decoder, Frequency};
use crate::phrase::PhrasePostings;
use crate::query::{Phrase, Word};
use crate::scope::Scope;
use crate::union::{TermSet, UnionPostings};

/// Number of documents that a search skips one by one before it looks up a later one in the tree.
const STEPS_MAX: usize = 4;
/// Number of terms up to which comparing the documents of all is faster than merging them with a heap.
const ALTERNATIVES_MAX: usize = 4;

/// An index that is searched.
pub(crate) struct Source<'a> {
    pub(crate) index: &'a IndexReader<'a>,
    pub(crate) decoder: Decoder,
    pub(crate) scope: Scope,
    /// The first visible documents, if they are too many for a scope. This source then has hidden documents, too.
    pub(crate) sample: Option<Box<Source<'a>>>,
    /// The numbers of sets of terms that the search has opened, and of their terms. They limit its memory.
    pub(crate) opened: Cell<(usize, usize)>,
}

impl<'a> Source<'a> {
    pub(crate) fn new(index: &'a IndexReader<'a>, decoder: Decoder) -> Self {
        let of_scope = |scope| Self { index, decoder, scope, sample: None, opened: Cell::default() };
        match index.visible() {
            None => of_scope(Scope::All),
            Some(VisibleDocuments::All(keys)) => of_scope(Scope::Only(Arc::clone(keys))),
            Some(VisibleDocuments::Sample(keys)) => {
                let sample = of_scope(Scope::Only(Arc::clone(keys)));
                Self { sample: Some(Box::new(sample)), ..of_scope(Scope::All) }
            }
        }
    }

    /// The source that the statistics of a ranking are taken from.
    pub(crate) fn counted(&self) -> &Self {
        self.sample.as_deref().unwrap_or(self)
    }

    /// Number of entries whose keys begin with a prefix.
    pub(crate) fn count(&self, prefix: Vec<u8>) -> Result<u64, TableError> {
        self.scope.count(self.index, prefix)
    }

    /// Number of documents that contain a word. That of its most frequent stem if it has two. For a prefix,
    /// documents count once for each of its terms.
    pub(crate) fn word_count(&self, word: &Word) -> Result<u64, TableError> {
        if let Some(terms) = self.prefix_terms(word) {
            return terms.count(self);
        }
        let count = |stem: &String| self.count(stem_key(stem));
        word.stems.iter().try_fold(0, |most, stem| Ok(count(stem)?.max(most)))
    }

    /// The number of documents with the rarest word of a phrase.
    pub(crate) fn phrase_count(&self, phrase: &Phrase) -> Result<u64, TableError> {
        phrase.0.iter().try_fold(u64::MAX, |rarest, word| Ok(self.word_count(word)?.min(rarest)))
    }

    /// The terms that a word stands for, if it is a prefix.
    fn prefix_terms(&self, word: &Word) -> Option<TermSet> {
        let prefix = word.prefix.as_ref()?;
        let others = word.stems.iter().filter(|stem| !stem.starts_with(prefix));
        let keys = others.map(|stem| stem_key(stem)).collect();
        Some(TermSet { keys, prefixes: vec![prefix.clone()] })
    }

    /// The documents that contain a word.
    pub(crate) fn word(&self, word: &Word) -> Result<Postings, TableError> {
        match self.prefix_terms(word) {
            Some(terms) => self.terms(&terms),
            None => Postings::any(word.stems.iter().map(|stem| self.term(stem_key(stem)))),
        }
    }

    /// The documents that contain any of some phrases.
    pub(crate) fn phrases(&self, phrases: &[Phrase]) -> Result<Postings, TableError> {
        Postings::any(phrases.iter().map(|phrase| match phrase.0.as_slice() {
            [word] => self.word(word),
            words => Ok(Postings::Phrase(Box::new(PhrasePostings::new(self, words)?))),
        }))
    }

    /// The documents that contain any of some terms.
    pub(crate) fn terms(&self, terms: &TermSet) -> Result<Postings, TableError> {
        // The two ways give other frequencies, so the terms of hidden documents must not decide between them.
        if self.sample.is_none() && terms.prefixes.is_empty() && terms.keys.len() <= ALTERNATIVES_MAX {
            return Postings::any(terms.keys.iter().map(|key| self.term(key.clone())));
        }
        Ok(Postings::Union(Box::new(UnionPostings::new(self, terms)?)))
    }

    fn term(&self, key: Vec<u8>) -> Result<Postings, TableError> {
        let mut entries = self.index.entries(KeyRange::prefix(key.clone()));
        let scope = self.scope.clone();
        let current = scope.next(&mut entries, &key)?;
        Ok(Postings::Term(Box::new(TermPostings { key, decoder: self.decoder, scope, entries, current })))
    }
}

/// An iterator over documents in ascending order. It begins at its first document.
pub(crate) enum Postings {
    Term(Box<TermPostings>),
    Union(Box<UnionPostings>),
    Phrase(Box<PhrasePostings>),
    /// The documents of a few alternatives.
    Any(Vec<Postings>),
}

impl Postings {
    fn any(alternatives: impl Iterator<Item = Result<Self, TableError>>) -> Result<Self, TableError> {
        let mut alternatives = alternatives.collect::<Result<Vec<_>, _>>()?;
        alternatives.retain(|postings| postings.document().is_some());
        Ok(if alternatives.len() == 1 { alternatives.remove(0) } else { Self::Any(alternatives) })
    }

    /// The encoded primary key of the current document. `None` at the end.
    pub(crate) fn document(&self) -> Option<&Bytes> {
        match self {
            Self::Term(term) => term.current.as_ref().map(|(document, _)| document),
            Self::Union(union) => union.document(),
            Self::Phrase(phrase) => phrase.document(),
            Self::Any(alternatives) => alternatives.iter().filter_map(Self::document).min(),
        }
    }

    /// Moves to the next document.
    pub(crate) fn advance(&mut self) -> Result<(), TableError> {
        match self {
            Self::Term(term) => term.advance(),
            Self::Union(union) => union.advance(),
            Self::Phrase(phrase) => phrase.advance(),
            Self::Any(alternatives) => current(alternatives).try_for_each(Self::advance),
        }
    }

    /// Moves to a document, or to the next one if it is not contained. Never moves back.
    pub(crate) fn seek(&mut self, document: &[u8]) -> Result<(), TableError> {
        match self {
            Self::Term(term) => term.seek(document),
            Self::Union(union) => union.seek(document),
            Self::Phrase(phrase) => phrase.seek(document),
            Self::Any(alternatives) => {
                alternatives.iter_mut().try_for_each(|postings| postings.seek(document))
            }
        }
    }

    /// Moves like [`Self::seek`]. Returns whether the document is contained.
    pub(crate) fn contains(&mut self, document: &[u8]) -> Result<bool, TableError> {
        self.seek(document)?;
        Ok(self.document().is_some_and(|found| **found == *document))
    }

    /// How often the current document contains the word or phrase, or the most frequent alternative.
    pub(crate) fn frequency(&self) -> Frequency {
        match self {
            Self::Term(term) => term
                .current
                .as_ref()
                .map_or(Frequency::default(), |(_, payload)| term.decoder.frequency(payload)),
            Self::Union(union) => union.frequency(),
            Self::Phrase(phrase) => phrase.frequency(),
            Self::Any(alternatives) => {
                let document = self.document();
                let found = alternatives.iter().filter(|postings| postings.document() == document);
                found
                    .map(Self::frequency)
                    .max_by(|left, right| left.count.total_cmp(&right.count))
                    .unwrap_or_default()
            }
        }
    }

    /// Calls `visit` for the positions of a word in the current document, in any order and perhaps repeatedly.
    /// Phrases have none.
    pub(crate) fn positions(&mut self, visit: &mut dyn FnMut(u32)) -> Result<(), TableError> {
        match self {
            Self::Term(term) => {
                term.current.iter().for_each(|(_, payload)| term.decoder.positions(payload, visit));
                Ok(())
            }
            Self::Union(union) => union.positions(visit),
            Self::Phrase(_) => Ok(()),
            Self::Any(alternatives) => {
                current(alternatives).try_for_each(|postings| postings.positions(visit))
            }
        }
    }
}

/// The alternatives that are at the first document of them all.
fn current(alternatives: &mut [Postings]) -> impl Iterator<Item = &mut Postings> {
    let first = alternatives.iter().filter_map(Postings::document).min().cloned();
    alternatives.iter_mut().filter(move |postings| first.is_some() && postings.document() == first.as_ref())
}

/// The smallest key after that of a document.
pub(crate) fn just_after(document: &[u8]) -> Vec<u8> {
    [document, &[0]].concat()
}

/// The documents that contain a single term.
pub(crate) struct TermPostings {
    key: Vec<u8>,
    decoder: Decoder,
    scope: Scope,
    entries: IndexEntries,
    /// The current document, and the payload of its entry.
    current: Option<(Bytes, Bytes)>,
}

impl TermPostings {
    fn advance(&mut self) -> Result<(), TableError> {
        self.current = match &self.scope {
            // The range of the entries has only this key.
            Scope::All => self.entries.next_document()?,
            scope => scope.next(&mut self.entries, &self.key)?,
        };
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
