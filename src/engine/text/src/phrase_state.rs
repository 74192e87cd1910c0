//! Recognizing a phrase in a sequence of words, in linear time (the algorithm Shift-And).

use crate::limits::QUERY_WORDS_MAX;

/// A set of places in a phrase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Places([u64; QUERY_WORDS_MAX.div_ceil(64)]);

impl Places {
    pub(crate) fn insert(&mut self, place: usize) {
        self.0[place / 64] |= 1 << (place % 64);
    }

    pub(crate) fn extend(&mut self, other: &Self) {
        self.0.iter_mut().zip(other.0).for_each(|(bits, other)| *bits |= other);
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// How much of a phrase the last words have matched.
pub(crate) struct PhraseState {
    length: usize,
    /// The places up to which the phrase matches the words that end at `position`.
    matched: Places,
    position: u32,
}

impl PhraseState {
    /// The state for a phrase of 1 to [`QUERY_WORDS_MAX`] words.
    pub(crate) fn new(length: usize) -> Self {
        Self { length, matched: Places::default(), position: 0 }
    }

    /// Reads a word that fits some places. Positions must ascend, but words that fit no place can be left out.
    /// Returns whether the phrase ends here.
    pub(crate) fn read(&mut self, position: u32, fits: &Places) -> bool {
        if position != self.position.wrapping_add(1) {
            self.matched = Places::default();
        }
        self.position = position;
        let mut carry = 1;
        for (bits, fits) in self.matched.0.iter_mut().zip(fits.0).take(self.length.div_ceil(64)) {
            (*bits, carry) = ((*bits << 1 | carry) & fits, *bits >> 63);
        }
        let last = self.length - 1;
        self.matched.0[last / 64] >> (last % 64) & 1 == 1
    }
}
