//! Dividing a text into words.

use std::ops::Range;

use unicode_segmentation::UnicodeSegmentation;

use crate::characters::Class;

/// Signs that belong to a single letter before them, as in `C++` and `F#`.
const SIGNS: [&str; 5] = ["++", "#", "＋＋", "＃", "♯"];

/// A word as it is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// Its bytes in the text.
    pub place: Range<usize>,
    /// The class of its first character.
    pub class: Class,
    /// The term that a custom analyzer has chosen.
    pub term: Option<Box<str>>,
}

impl Token {
    /// Whether it is a single character of a script without spaces, and thus usually a part of a word.
    pub fn is_unspaced(&self) -> bool {
        matches!(self.class, Class::Unspaced | Class::Ideograph)
    }
}

/// The words of a text: runs of letters and digits, emoji, and each character of a script without spaces.
pub struct Tokens<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Tokens<'a> {
    /// Begins to read a text.
    pub fn new(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// The class and the length of the character at a byte.
    #[inline]
    fn class_at(&self, at: usize) -> Option<(Class, usize)> {
        let byte = *self.text.as_bytes().get(at)?;
        let character = if byte.is_ascii() { char::from(byte) } else { self.text[at..].chars().next()? };
        Some((Class::of(character), character.len_utf8()))
    }

    /// The end of the last visible character of a word that continues at `end`.
    fn word_end(&self, mut end: usize, has_more_letters: bool) -> usize {
        let mut at = end;
        while let Some((class, length)) = self.class_at(at) {
            at += length;
            match class {
                Class::Latin | Class::Letter if has_more_letters => end = at,
                Class::Mark => end = at,
                Class::Invisible => {}
                _ => break,
            }
        }
        end
    }

    /// The length of the signs after a single letter. Those between letters, as in `a#b`, are punctuation.
    fn signs_at(&self, at: usize) -> usize {
        let signs = SIGNS.iter().find(|signs| self.text[at..].starts_with(**signs));
        let is_last = |length: &usize| !matches!(self.class_at(at + length), Some((Class::Latin, _)));
        signs.map(|signs| signs.len()).filter(is_last).unwrap_or(0)
    }
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        loop {
            let start = self.at;
            let (class, length) = self.class_at(start)?;
            let second = start + length;
            self.at = match class {
                Class::Separator | Class::Mark | Class::Invisible => {
                    self.at = second;
                    continue;
                }
                Class::Latin | Class::Letter => match self.word_end(second, true) {
                    end if end == second && class == Class::Latin => end + self.signs_at(end),
                    end => end,
                },
                Class::Unspaced | Class::Ideograph => self.word_end(second, false),
                Class::Emoji => start + self.text[start..].graphemes(true).next().map_or(length, str::len),
            };
            return Some(Token { place: start..self.at, class, term: None });
        }
    }
}
