//! Reading and writing the lexemes in the texts of vectors and queries.

use std::borrow::Cow;
use std::fmt::{self, Write};

use super::Error;

/// The part of a text that has not been read.
pub(super) struct Scanner<'a> {
    pub rest: &'a str,
}

impl<'a> Scanner<'a> {
    /// Skips white space, and returns the character after it.
    pub fn peek_visible(&mut self) -> Option<char> {
        self.rest = self.rest.trim_start_matches(is_space);
        self.rest.chars().next()
    }

    /// Reads a character if it is next.
    pub fn eat(&mut self, wanted: char) -> bool {
        self.rest.strip_prefix(wanted).map(|rest| self.rest = rest).is_some()
    }

    /// Reads the next character if it has a meaning.
    pub fn take<T>(&mut self, meaning: impl Fn(char) -> Option<T>) -> Option<T> {
        let mut characters = self.rest.chars();
        let value = meaning(characters.next()?)?;
        self.rest = characters.as_str();
        Some(value)
    }

    /// Reads digits. Too many of them give the greatest number.
    pub fn number(&mut self) -> Option<u32> {
        let mut number = self.take(|digit| digit.to_digit(10))?;
        while let Some(digit) = self.take(|digit| digit.to_digit(10)) {
            number = number.saturating_mul(10).saturating_add(digit);
        }
        Some(number)
    }

    /// Reads a word in quotes, or else up to white space, a colon or one of `ends`. A backslash protects any character.
    pub fn word(&mut self, ends: &[char]) -> Result<Cow<'a, str>, Error> {
        let is_quoted = self.eat('\'');
        let is_end = |character: char| match is_quoted {
            true => character == '\'',
            false => character == ':' || is_space(character) || ends.contains(&character),
        };

        let mut word = Cow::Borrowed("");
        if !is_quoted && self.eat(':') {
            word += ":";
        }
        loop {
            let length = self.rest.find(|next| next == '\\' || is_end(next)).unwrap_or(self.rest.len());
            word += &self.rest[..length];
            self.rest = &self.rest[length..];

            if self.eat('\\') {
                word.to_mut().push(self.take(Some).ok_or(Error::Syntax)?);
            } else if is_quoted && !self.eat('\'') {
                return Err(Error::Syntax);
            } else if is_quoted && self.eat('\'') {
                word.to_mut().push('\'');
            } else {
                return if word.is_empty() { Err(Error::Syntax) } else { Ok(word) };
            }
        }
    }
}

pub(super) fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\t'..='\r')
}

pub(super) fn write_quoted(lexeme: &str, out: &mut impl Write) -> fmt::Result {
    out.write_char('\'')?;
    for part in lexeme.split_inclusive(['\'', '\\']) {
        out.write_str(part)?;
        if part.ends_with(['\'', '\\']) {
            out.write_str(&part[part.len() - 1..])?;
        }
    }
    out.write_char('\'')
}
