//! `tsvector`: the lexemes of a text with their positions.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::fmt;

use super::scanner::{Scanner, is_space, write_quoted};
use super::{Error, Operand, POSITION_MAX, check_lexeme};

/// A lexeme keeps only its first positions.
const POSITIONS_MAX: usize = 256;
/// Maximum size of a vector, in which a position takes two bytes.
pub(super) const VECTOR_BYTES_MAX: usize = (1 << 20) - 1;

/// How important an occurrence is. `as u8` gives its number in binary forms.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// The lowest weight, which is not written.
    #[default]
    D,
    /// The third.
    C,
    /// The second.
    B,
    /// The highest.
    A,
}

impl Weight {
    /// All weights, from the lowest.
    pub const ALL: [Self; 4] = [Self::D, Self::C, Self::B, Self::A];

    /// The weight with a letter in either case.
    pub fn from_letter(letter: char) -> Option<Self> {
        Self::ALL.into_iter().find(|weight| weight.letter() == letter.to_ascii_uppercase())
    }

    /// Its capital letter.
    pub fn letter(self) -> char {
        ['D', 'C', 'B', 'A'][self as usize]
    }
}

/// An occurrence of a lexeme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The number of the word in its text, from 1.
    pub number: u16,
    /// How important it is.
    pub weight: Weight,
}

impl Position {
    /// The position of a word, which is at most [`POSITION_MAX`].
    pub fn new(number: u32, weight: Weight) -> Self {
        Self { number: number.min(POSITION_MAX.into()) as u16, weight }
    }
}

/// A normalized word.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lexeme<'a> {
    /// Its spelling.
    pub text: Cow<'a, str>,
    /// Where it occurs, if that is known.
    pub positions: Vec<Position>,
}

/// Different lexemes in the order of their bytes, each with ascending positions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TsVector<'a>(Vec<Lexeme<'a>>);

impl<'a> TsVector<'a> {
    /// Sorts lexemes and merges equal ones. A repeated position has the highest of its weights.
    pub fn new(mut lexemes: Vec<Lexeme<'a>>) -> Result<Self, Error> {
        lexemes.sort_by(|left, right| left.text.cmp(&right.text));
        lexemes.dedup_by(|later, earlier| {
            let is_same = later.text == earlier.text;
            if is_same {
                earlier.positions.append(&mut later.positions);
            }
            is_same
        });

        let mut bytes = 0;
        for Lexeme { text, positions } in &mut lexemes {
            check_lexeme(text)?;
            positions.sort_unstable_by_key(|position| (position.number, Reverse(position.weight)));
            positions.dedup_by_key(|position| position.number);
            positions.truncate(POSITIONS_MAX);
            if positions.first().is_some_and(|first| first.number == 0) {
                return Err(Error::Syntax);
            }
            bytes += text.len() + 2 * positions.len();
        }
        if bytes > VECTOR_BYTES_MAX { Err(too_large()) } else { Ok(Self(lexemes)) }
    }

    /// Reads a text such as `cat:3 'fat':2A,4`.
    pub fn parse(text: &'a str) -> Result<Self, Error> {
        let mut scanner = Scanner { rest: text };
        let mut lexemes = Vec::new();
        while scanner.peek_visible().is_some() {
            let text = scanner.word(&[])?;
            let positions = if scanner.eat(':') { read_positions(&mut scanner)? } else { Vec::new() };
            lexemes.push(Lexeme { text, positions });
            if lexemes.len() > VECTOR_BYTES_MAX {
                return Err(too_large());
            }
        }
        Self::new(lexemes)
    }

    /// Its lexemes.
    pub fn lexemes(&self) -> &[Lexeme<'a>] {
        &self.0
    }

    /// Its lexemes, to make another vector of them.
    pub fn into_lexemes(self) -> Vec<Lexeme<'a>> {
        self.0
    }

    /// The lexemes that are spelled as an operand demands. Its weights are not compared.
    pub fn find(&self, operand: &Operand) -> &[Lexeme<'a>] {
        let rest = &self.0[self.0.partition_point(|lexeme| *lexeme.text < *operand.text)..];
        &rest[..rest.partition_point(|lexeme| operand.fits(&lexeme.text))]
    }

    /// Appends a vector, whose positions then follow those of this one.
    pub fn concat(mut self, mut other: Self) -> Result<Self, Error> {
        let ends = self.0.iter().filter_map(|lexeme| lexeme.positions.last());
        let offset = ends.map(|position| u32::from(position.number)).max().unwrap_or(0);
        for position in other.0.iter_mut().flat_map(|lexeme| &mut lexeme.positions) {
            *position = Position::new(offset + u32::from(position.number), position.weight);
        }

        self.0.append(&mut other.0);
        Self::new(self.0)
    }
}

pub(super) fn too_large() -> Error {
    Error::TooLarge(format!("string is too long for tsvector (max {VECTOR_BYTES_MAX} bytes)"))
}

fn read_positions(scanner: &mut Scanner<'_>) -> Result<Vec<Position>, Error> {
    let mut positions = Vec::new();
    loop {
        let number = scanner.number().ok_or(Error::Syntax)?;
        positions.push(Position::new(number, scanner.take(Weight::from_letter).unwrap_or_default()));
        if !scanner.eat(',') {
            let is_complete = scanner.rest.chars().next().is_none_or(is_space);
            return if is_complete { Ok(positions) } else { Err(Error::Syntax) };
        }
    }
}

impl fmt::Display for TsVector<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, lexeme) in self.0.iter().enumerate() {
            out.write_str(if index == 0 { "" } else { " " })?;
            write_quoted(&lexeme.text, out)?;
            for (index, position) in lexeme.positions.iter().enumerate() {
                write!(out, "{}{}", if index == 0 { ':' } else { ',' }, position.number)?;
                if position.weight != Weight::D {
                    write!(out, "{}", position.weight.letter())?;
                }
            }
        }
        Ok(())
    }
}
