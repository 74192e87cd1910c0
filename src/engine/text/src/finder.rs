//! Finding the clauses of a query in a text, word by word and without an index.

use std::collections::HashMap;

use crate::analyzer::Terms;
use crate::phrase_state::{PhraseState, Places};
use crate::query::{Phrase, Query};
use crate::typos::Misspelling;

/// An occurrence of a clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hit {
    /// The number of the clause.
    pub(crate) clause: usize,
    /// The position of the first word.
    pub(crate) first: u32,
    /// The position of the last word.
    pub(crate) last: u32,
}

/// A phrase that is looked for.
struct Pattern {
    clause: usize,
    length: u32,
    state: PhraseState,
    /// The places that the current word fits.
    fits: Places,
}

/// The number of a pattern, and places in it.
type PatternPlaces = (usize, Places);

/// Finds phrases in a sequence of words. Its memory does not depend on the text.
#[derive(Default)]
pub(crate) struct Finder<'a> {
    patterns: Vec<Pattern>,
    stems: HashMap<&'a str, Vec<PatternPlaces>>,
    prefixes: Vec<(&'a str, PatternPlaces)>,
    misspellings: Vec<(usize, &'a Misspelling)>,
    /// The patterns that the current word fits.
    touched: Vec<usize>,
}

impl<'a> Finder<'a> {
    /// Looks for everything that a query wants.
    pub(crate) fn new(query: &'a Query) -> Self {
        let mut finder = Self::default();
        for (number, clause) in query.wanted.iter().enumerate() {
            finder.add(number, &clause.phrases);
            finder.add(number, clause.completion.as_slice());
            finder.misspellings.extend(clause.misspellings.iter().map(|misspelling| (number, misspelling)));
        }
        finder
    }

    /// Also looks for some phrases, as the clause with this number.
    pub(crate) fn add(&mut self, clause: usize, phrases: &'a [Phrase]) {
        for Phrase(words) in phrases {
            let number = self.patterns.len();
            let state = PhraseState::new(words.len());
            self.patterns.push(Pattern {
                clause,
                length: words.len() as u32,
                state,
                fits: Places::default(),
            });
            for (place, word) in words.iter().enumerate() {
                let mut places = Places::default();
                places.insert(place);
                for stem in &word.stems {
                    let patterns = self.stems.entry(stem).or_default();
                    match patterns.last_mut() {
                        Some((last, known)) if *last == number => known.insert(place),
                        _ => patterns.push((number, places)),
                    }
                }
                self.prefixes.extend(word.prefix.as_deref().map(|prefix| (prefix, (number, places))));
            }
        }
    }

    /// Reads the next word, and calls `visit` for each occurrence that ends with it. A phrase only continues at
    /// the next higher position.
    pub(crate) fn read(&mut self, word: &Terms, position: u32, visit: &mut dyn FnMut(Hit)) {
        let whole = word.stems().filter_map(|stem| self.stems.get(stem)).flatten();
        let begun =
            self.prefixes.iter().filter(|(prefix, _)| word.all().any(|term| term.starts_with(prefix)));
        for (number, places) in whole.chain(begun.map(|(_, places)| places)) {
            let pattern = &mut self.patterns[*number];
            if pattern.fits.is_empty() {
                self.touched.push(*number);
            }
            pattern.fits.extend(places);
        }
        for number in self.touched.drain(..) {
            let Pattern { clause, length, state, fits } = &mut self.patterns[number];
            if state.read(position, &std::mem::take(fits)) {
                visit(Hit { clause: *clause, first: position - (*length - 1), last: position });
            }
        }
        for (clause, misspelling) in &self.misspellings {
            if word.all().any(|term| misspelling.matches(term)) {
                visit(Hit { clause: *clause, first: position, last: position });
            }
        }
    }
}
