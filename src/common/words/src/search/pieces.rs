//! Joins words to the larger pieces that PostgreSQL's lexemes stand for: compounds, numbers and addresses.

use std::collections::VecDeque;
use std::ops::Range;

use crate::characters::Class;
use crate::tokens::{Token, Tokens};

/// Longer text in angle brackets is no tag. This bounds the search for its end.
const TAG_BYTES_MAX: usize = 4096;
/// The same for the name of an entity such as `&amp;`.
const ENTITY_BYTES_MAX: usize = 32;
/// Maximum number of words that are joined to one piece.
const JOINED_WORDS_MAX: usize = 32;

/// What a piece of a text is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PieceKind {
    /// Letters, which have a stem.
    Word,
    /// A number or a version, such as `-3.14`.
    Number,
    /// Letters with digits, a host or a mail address.
    Name,
    /// Words with hyphens between them. Each also follows as a piece of its own.
    Compound,
    /// A tag of HTML, which has no lexeme and no position.
    Tag,
}

/// A piece of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// Its bytes.
    pub place: Range<usize>,
    /// What it is.
    pub kind: PieceKind,
}

/// The pieces of a text, in their order.
pub fn pieces(text: &str) -> impl Iterator<Item = Piece> {
    let mut reader = Reader { text, at: 0, found: VecDeque::new() };
    std::iter::from_fn(move || {
        while reader.found.is_empty() && reader.at < text.len() {
            reader.read();
        }
        reader.found.pop_front()
    })
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    found: VecDeque<Piece>,
}

impl Reader<'_> {
    fn add(&mut self, place: Range<usize>, kind: PieceKind) {
        self.at = self.at.max(place.end);
        self.found.push_back(Piece { place, kind });
    }

    /// Reads what begins with the next character.
    fn read(&mut self) {
        let start = self.at;
        let rest = &self.text[self.at..];
        if let Some(length) = tag_length(rest) {
            return self.add(start..start + length, PieceKind::Tag);
        }
        if let Some(length) = entity_length(rest) {
            self.at += length;
            return;
        }

        let sign = usize::from(rest.starts_with(['-', '+']));
        match self.word_at(start + sign) {
            Some(word) if sign == 0 && !is_spaced(&word) => self.add(word.place, PieceKind::Name),
            Some(word) if sign == 0 || self.kind_of(&word.place) == PieceKind::Number => {
                self.read_joined(start, word.place);
            }
            _ => self.at += rest.chars().next().map_or(1, char::len_utf8),
        }
    }

    /// Reads a word, with those that punctuation joins to it. A sign may precede it, at `start`.
    fn read_joined(&mut self, start: usize, first: Range<usize>) {
        let kind = self.kind_of(&first);
        let rest = &self.text[first.end..];
        if kind == PieceKind::Word && rest.starts_with("://") {
            self.at = first.end;
            return;
        }
        if let Some(end) = self.address_end(&first) {
            return self.add(first.start..end, PieceKind::Name);
        }

        if kind == PieceKind::Number {
            let parts = self.joined(&first, &['.']).into_iter();
            let last = parts.take_while(|part| self.kind_of(part) == PieceKind::Number).last();
            return self.add(start..last.map_or(first.end, |part| part.end), kind);
        }

        let mut parts = self.joined(&first, &['-']);
        parts.truncate(parts.iter().take_while(|part| self.kind_of(part) != PieceKind::Number).count());
        if let [_, .., last] = &parts[..] {
            self.add(first.start..last.end, PieceKind::Compound);
        }
        for part in parts {
            let kind = self.kind_of(&part);
            self.add(part, kind);
        }
    }

    /// The end of the host or the mail address that begins with a word.
    fn address_end(&self, first: &Range<usize>) -> Option<usize> {
        const JOINERS: &[char] = &['.', '-', '_'];
        let host_end = |parts: &[Range<usize>]| {
            let is_top_level = |part: &&Range<usize>| {
                let is_plain = self.text[(*part).clone()].bytes().all(|byte| byte.is_ascii_alphabetic());
                is_plain && part.len() >= 2 && self.text[..part.start].ends_with('.')
            };
            parts[1..].iter().rfind(is_top_level).map(|part| part.end)
        };

        let parts = self.joined(first, JOINERS);
        let end = parts.last()?.end;
        let domain = if self.text[end..].starts_with('@') { self.word_at(end + 1) } else { None };
        let address_end = domain.and_then(|domain| host_end(&self.joined(&domain.place, JOINERS)));
        address_end.or_else(|| host_end(&parts)).filter(|end| self.text[first.start..*end].is_ascii())
    }

    /// A word, and those that follow it with a single joiner before each.
    fn joined(&self, first: &Range<usize>, joiners: &[char]) -> Vec<Range<usize>> {
        let next = |previous: &Range<usize>| {
            self.text[previous.end..].strip_prefix(joiners)?;
            self.word_at(previous.end + 1).filter(is_spaced).map(|word| word.place)
        };
        std::iter::successors(Some(first.clone()), next).take(JOINED_WORDS_MAX).collect()
    }

    /// The word that begins exactly at a byte.
    fn word_at(&self, start: usize) -> Option<Token> {
        let rest = &self.text[start..];
        if matches!(Class::of(rest.chars().next()?), Class::Separator | Class::Mark | Class::Invisible) {
            return None;
        }
        let token = Tokens::new(rest).next()?;
        Some(Token { place: start..start + token.place.end, ..token })
    }

    fn kind_of(&self, word: &Range<usize>) -> PieceKind {
        match self.text[word.clone()].bytes().filter(u8::is_ascii_digit).count() {
            0 => PieceKind::Word,
            digits if digits == word.len() => PieceKind::Number,
            _ => PieceKind::Name,
        }
    }
}

fn is_spaced(word: &Token) -> bool {
    matches!(word.class, Class::Latin | Class::Letter)
}

/// The length of the tag or the comment of HTML with which a text begins.
fn tag_length(text: &str) -> Option<usize> {
    let inner = text.strip_prefix('<')?;
    let name = inner.strip_prefix(['/', '?', '!']).unwrap_or(inner);
    let after_name =
        name.trim_start_matches(|next: char| next.is_ascii_alphanumeric() || ":_.-".contains(next));
    let has_name = name.starts_with(|first: char| first.is_ascii_alphabetic()) || inner.starts_with("!--");
    if !has_name || !after_name.starts_with(|next: char| next.is_ascii_whitespace() || "/>".contains(next)) {
        return None;
    }

    let end = inner.bytes().take(TAG_BYTES_MAX).position(|byte| matches!(byte, b'<' | b'>'))?;
    inner[end..].starts_with('>').then_some(end + 2)
}

/// The length of the entity of HTML with which a text begins.
fn entity_length(text: &str) -> Option<usize> {
    let name = text.strip_prefix('&')?.bytes().take(ENTITY_BYTES_MAX);
    let length = name.take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'#').count();
    (length > 0 && text[1 + length..].starts_with(';')).then_some(length + 2)
}
