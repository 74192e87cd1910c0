//! Finding the terms that a word may have been meant to be.
//!
//! A typo is a letter that is missing, added or wrong, or two neighbors that are swapped. An automaton recognizes the
//! terms with few typos. It also computes the next term that it would accept, so a search skips through the sorted
//! terms of an index and reads only a few of them.

use photondb_table::{KeyRange, TableError};

use crate::analyzer::Terms;
use crate::layout::{after_term, prefix_key, term_of};
use crate::postings::Source;
use crate::union::TermSet;

/// Number of letters from which a word can have one typo.
const ONE_TYPO_LETTERS_MIN: usize = 4;
/// Number of letters from which a word can have two typos.
const TWO_TYPOS_LETTERS_MIN: usize = 8;
/// Number of letters up to which a word can have typos. The automaton has a bit for each.
const LETTERS_MAX: usize = 60;
const TYPOS_MAX: usize = 2;

/// A word that may have typos.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Misspelling {
    /// The different letters in ascending order. Each has bit *n* set if it is letter number *n*, from 1.
    letters: Vec<(char, u64)>,
    length: usize,
    typos: usize,
    /// What the term must begin with.
    start: String,
    /// Whether the term can continue after the word.
    is_prefix: bool,
    is_likely: bool,
}

/// The state after some letters of a term. Each array has an element for each number of typos.
#[derive(Clone, Copy)]
struct State {
    /// Bit *n* is set if these letters match the first *n* of the word.
    matched: [u64; TYPOS_MAX + 1],
    /// Bit *n* is set if they do so when the next letter completes a swap.
    swapping: [u64; TYPOS_MAX + 1],
}

impl Misspelling {
    /// The ways to look for a word with typos, the most likely first. `is_prefix` is whether it may be unfinished.
    pub(crate) fn all(word: &Terms, is_prefix: bool) -> Vec<Self> {
        let (form, length) = (word.form.as_str(), word.form.chars().count());
        // Numbers and codes must be exact.
        if !(ONE_TYPO_LETTERS_MIN..=LETTERS_MAX).contains(&length) || form.contains(char::is_numeric) {
            return Vec::new();
        }
        let mut all = vec![Self { is_likely: true, ..Self::new(form, 1, false) }];
        if is_prefix {
            all.push(Self::new(form, 1, true));
        }
        // Documents may contain the word only with other endings.
        if word.stem() != form && (ONE_TYPO_LETTERS_MIN..=LETTERS_MAX).contains(&word.stem().chars().count())
        {
            all.push(Self::new(word.stem(), 1, false));
        }
        if length >= TWO_TYPOS_LETTERS_MIN {
            all.push(Self { start: form.chars().take(1).collect(), ..Self::new(form, 2, is_prefix) });
        }
        all
    }

    fn new(word: &str, typos: usize, is_prefix: bool) -> Self {
        let mut letters: Vec<(char, u64)> = Vec::new();
        for (number, letter) in word.chars().enumerate() {
            match letters.binary_search_by_key(&letter, |(known, _)| *known) {
                Ok(at) => letters[at].1 |= 2 << number,
                Err(at) => letters.insert(at, (letter, 2 << number)),
            }
        }
        Self {
            letters,
            length: word.chars().count(),
            typos,
            start: String::new(),
            is_prefix,
            is_likely: false,
        }
    }

    /// Whether it is worth looking for even if documents match in a better way.
    pub(crate) fn is_likely(&self) -> bool {
        self.is_likely
    }

    fn places(&self, letter: char) -> u64 {
        self.letters.iter().find(|(known, _)| *known == letter).map_or(0, |(_, places)| *places)
    }

    fn first_state() -> State {
        State { matched: [0b1, 0b11, 0b111], swapping: [0; TYPOS_MAX + 1] }
    }

    /// The state after a letter with these places in the word. `None` if no term can match any more.
    fn step(&self, state: &State, places: u64) -> Option<State> {
        let mut next =
            State { matched: [state.matched[0] << 1 & places, 0, 0], swapping: [0; TYPOS_MAX + 1] };
        for typos in 1..=self.typos {
            let fewer = state.matched[typos - 1];
            let right = state.matched[typos] << 1 & places;
            let (added, wrong, missing) = (fewer, fewer << 1, next.matched[typos - 1] << 1);
            let swapped = state.swapping[typos] & places << 1;
            next.matched[typos] = (right | added | wrong | missing | swapped) & ((2 << self.length) - 1);
            next.swapping[typos] = fewer << 2 & places;
        }
        (next.matched[self.typos] != 0).then_some(next)
    }

    fn accepts(&self, state: &State) -> bool {
        state.matched[self.typos] >> self.length & 1 == 1
    }

    /// Whether a term matches.
    pub(crate) fn matches(&self, term: &str) -> bool {
        let mut state = Self::first_state();
        for letter in term.chars() {
            let Some(next) = self.step(&state, self.places(letter)) else { return false };
            state = next;
            if self.is_prefix && self.accepts(&state) {
                break;
            }
        }
        self.accepts(&state) && term.starts_with(&self.start)
    }

    /// The smallest letter above `after` with which a term can still match, and the state after it.
    fn next_letter(&self, state: &State, after: char) -> Option<(char, State)> {
        if self.step(state, 0).is_some() {
            let letter = (after..=char::MAX).nth(1)?;
            return Some((letter, self.step(state, self.places(letter))?));
        }
        let mut later = self.letters.iter().filter(|(letter, _)| *letter > after);
        later.find_map(|(letter, places)| Some((*letter, self.step(state, *places)?)))
    }

    /// The smallest match after all terms that begin with the letters of `path`. Each has the state before it.
    fn next_match(&self, path: &mut Vec<(char, State)>) -> Option<String> {
        let (mut letter, mut state) = loop {
            let (letter, before) = path.pop()?;
            if let Some(next) = self.next_letter(&before, letter) {
                break next;
            }
        };
        let mut term: String = path.iter().map(|(letter, _)| letter).collect();
        loop {
            term.push(letter);
            if self.accepts(&state) {
                return Some(term);
            }
            (letter, state) = self.next_letter(&state, ' ')?;
        }
    }

    /// The matching terms of an index.
    pub(crate) fn terms(&self, source: &Source<'_>) -> Result<TermSet, TableError> {
        let mut entries = source.index.entries(KeyRange::prefix(prefix_key(&self.start)));
        let (mut found, mut path) = (TermSet::default(), Vec::new());
        // The keys before the first printable character are no terms.
        let mut from = prefix_key(" ");
        while let Some(key) = entries.key_from(&from)? {
            TableError::check_cancelled()?;
            let Some(term) = term_of(&key) else { break };
            let mut state = Some(Self::first_state());
            let is_open = |state: &State| !(self.is_prefix && self.accepts(state));
            path.clear();
            for letter in term.chars() {
                let Some(before) = state.filter(is_open) else { break };
                path.push((letter, before));
                state = self.step(&before, self.places(letter));
            }
            match state {
                // Longer terms with this beginning may match, too.
                Some(state) if is_open(&state) => {
                    if self.accepts(&state) && source.scope.has_any(source.index, key.to_vec())? {
                        found.keys.push(key.to_vec());
                    }
                    from = after_term(&key);
                    continue;
                }
                Some(_) => {
                    let prefix: String = path.iter().map(|(letter, _)| letter).collect();
                    if source.scope.has_any(source.index, prefix_key(&prefix))? {
                        found.prefixes.push(prefix);
                    }
                }
                None => {}
            }
            let Some(next) = self.next_match(&mut path) else { break };
            from = prefix_key(&next);
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use photondb_base::{Random, SeededRandom};

    use super::*;

    /// The number of typos by its definition.
    fn distance(left: &[u8], right: &[u8]) -> usize {
        match (left, right) {
            ([], rest) | (rest, []) => rest.len(),
            ([a, left_rest @ ..], [b, right_rest @ ..]) if a == b => distance(left_rest, right_rest),
            ([a, left_rest @ ..], [b, right_rest @ ..]) => {
                let is_swap = left_rest.first() == Some(b) && right_rest.first() == Some(a);
                let swapped = is_swap.then(|| distance(&left[2..], &right[2..]));
                let others =
                    [distance(left_rest, right), distance(left, right_rest), distance(left_rest, right_rest)];
                1 + others.into_iter().chain(swapped).min().unwrap_or_default()
            }
        }
    }

    #[test]
    fn the_automaton_counts_typos() {
        let random = SeededRandom::new(2);
        let word = |length: u64| -> String {
            (0..length).map(|_| char::from(b'a' + (random.next_u64() % 3) as u8)).collect()
        };
        for _ in 0..3000 {
            let (typed, term) = (word(4 + random.next_u64() % 3), word(1 + random.next_u64() % 7));
            let to = |end: usize| distance(typed.as_bytes(), &term.as_bytes()[..end]);
            for typos in 1..=TYPOS_MAX {
                assert_eq!(
                    Misspelling::new(&typed, typos, false).matches(&term),
                    to(term.len()) <= typos,
                    "{typed} {term}"
                );
                let is_begun = (0..=term.len()).any(|end| to(end) <= typos);
                assert_eq!(Misspelling::new(&typed, typos, true).matches(&term), is_begun, "{typed}* {term}");
            }
        }
    }
}
