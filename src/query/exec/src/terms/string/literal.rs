//! Patterns that are a fixed text. They need no automaton, so nothing has to be compiled or cached.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::LazyLock;

use memchr::{memchr2_iter, memmem};
use regex_syntax::hir::{Class, Hir, HirKind};

/// Maximum length of a text that is found in any case. The time for longer ones could grow with the
/// product of both lengths.
const ANY_CASE_BYTES_MAX: usize = 64;

/// A text to find, optionally only at the start or end of the subject.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Literal<'a> {
    text: Cow<'a, str>,
    at_start: bool,
    at_end: bool,
    /// Whether upper and lower case are equal. Then the text is ASCII.
    any_case: bool,
}

/// The subject contains characters whose case this module does not know.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Undecided;

impl<'a> Literal<'a> {
    /// Reads a pattern. Returns `None` if it is anything else than a fixed text.
    pub(super) fn parse(pattern: &'a str) -> Option<Self> {
        let (any_case, rest) = pattern.strip_prefix("(?i)").map_or((false, pattern), |rest| (true, rest));
        let (at_start, rest) = rest.strip_prefix('^').map_or((false, rest), |rest| (true, rest));
        let text = unescape(rest)?;
        let (at_end, text) = match text {
            Cow::Borrowed(text) => {
                let without_end = text.strip_suffix('$');
                (without_end.is_some(), Cow::Borrowed(without_end.unwrap_or(text)))
            }
            owned @ Cow::Owned(_) => (false, owned),
        };
        if any_case && (!text.is_ascii() || text.len() > ANY_CASE_BYTES_MAX) {
            return None;
        }
        Some(Self { text, at_start, at_end, any_case })
    }

    /// The longest text that every match of a pattern contains, in upper or lower case.
    pub(super) fn required_by(pattern: &Hir) -> Option<Self> {
        let HirKind::Concat(parts) = pattern.kind() else { return None };
        let mut texts = vec![String::new()];
        for part in parts {
            let text = texts.last_mut()?;
            match part.kind() {
                HirKind::Literal(literal) if literal.0.is_ascii() => {
                    text.extend(literal.0.iter().map(|byte| char::from(*byte)))
                }
                HirKind::Class(class) if let Some(letter) = letter_of(class) => text.push(letter),
                _ => texts.push(String::new()),
            }
        }
        let mut text = texts.into_iter().max_by_key(String::len).filter(|text| !text.is_empty())?;
        text.truncate(ANY_CASE_BYTES_MAX);
        Some(Self { text: text.into(), at_start: false, at_end: false, any_case: true })
    }

    /// The same text, independent of its pattern.
    pub(super) fn into_owned(self) -> Literal<'static> {
        let Self { text, at_start, at_end, any_case } = self;
        Literal { text: Cow::Owned(text.into_owned()), at_start, at_end, any_case }
    }

    /// The text, if it may be anywhere in a subject and its case matters.
    pub(super) fn as_substring(&self) -> Option<&str> {
        (!self.at_start && !self.at_end && !self.any_case).then_some(&self.text)
    }

    /// The first place of the text in a subject.
    pub(super) fn find(&self, subject: &str) -> Result<Option<Range<usize>>, Undecided> {
        // `K` and `S` have forms outside of ASCII.
        let has_other_forms = |byte: u8| matches!(byte | 0x20, b'k' | b's');
        if self.any_case && self.text.bytes().any(has_other_forms) && !subject.is_ascii() {
            return Err(Undecided);
        }
        let (text, subject) = (self.text.as_bytes(), subject.as_bytes());
        let is_equal =
            |part: &[u8]| if self.any_case { part.eq_ignore_ascii_case(text) } else { part == text };
        let Some(last_start) = subject.len().checked_sub(text.len()) else { return Ok(None) };
        let start = match (self.at_start, self.at_end) {
            (true, true) if last_start != 0 => None,
            (true, _) => is_equal(&subject[..text.len()]).then_some(0),
            (false, true) => is_equal(&subject[last_start..]).then_some(last_start),
            (false, false) if self.any_case => find_in_any_case(subject, text),
            (false, false) => memmem::find(subject, text),
        };
        Ok(start.map(|start| start..start + text.len()))
    }
}

/// Returns the text of a pattern without special characters, except for a `$` at its end. Only a text
/// with escape sequences is copied.
fn unescape(pattern: &str) -> Option<Cow<'_, str>> {
    let is_special = |byte: u8| {
        matches!(
            byte,
            b'\\' | b'.' | b'+' | b'*' | b'?' | b'(' | b')' | b'|' | b'[' | b']' | b'{' | b'}' | b'^'
        ) || byte == b'$'
    };
    let body = pattern.strip_suffix('$').unwrap_or(pattern);
    if !body.bytes().any(is_special) {
        return Some(Cow::Borrowed(pattern));
    }
    if !pattern.contains('\\') {
        return None;
    }
    let mut text = String::with_capacity(pattern.len());
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => text.push(characters.next().filter(char::is_ascii_punctuation)?),
            _ if character.is_ascii() && is_special(character as u8) => return None,
            _ => text.push(character),
        }
    }
    Some(Cow::Owned(text))
}

/// The ASCII letter of which a class contains nothing but the cases.
fn letter_of(class: &Class) -> Option<char> {
    let Class::Unicode(class) = class else { return None };
    let letter =
        Some(class.ranges().first()?.start().to_ascii_lowercase()).filter(char::is_ascii_alphabetic)?;
    let is_case = |other: char| {
        other.to_ascii_lowercase() == letter
            || matches!((letter, other), ('k', '\u{212a}') | ('s', '\u{17f}'))
    };
    class.iter().all(|range| range.start() == range.end() && is_case(range.start())).then_some(letter)
}

fn find_in_any_case(subject: &[u8], text: &[u8]) -> Option<usize> {
    let Some(offset) = rarest(text) else { return Some(0) };
    let (lower, upper) = (text[offset].to_ascii_lowercase(), text[offset].to_ascii_uppercase());
    let places = subject.get(offset..subject.len() + 1 + offset - text.len())?;
    memchr2_iter(lower, upper, places)
        .find(|start| subject[*start..*start + text.len()].eq_ignore_ascii_case(text))
}

/// The position of the character that probably occurs least in other texts.
fn rarest(text: &[u8]) -> Option<usize> {
    const MOST_FREQUENT_FIRST: &[u8] = b" etaoinsrhldcumfpgwybvkxjqz";
    static RANKS: LazyLock<[u8; 256]> = LazyLock::new(|| {
        let rank =
            |byte: u8| MOST_FREQUENT_FIRST.iter().position(|other| *other == byte.to_ascii_lowercase());
        std::array::from_fn(|byte| rank(byte as u8).unwrap_or(MOST_FREQUENT_FIRST.len()) as u8)
    });
    let ranks = &*RANKS;
    (0..text.len()).max_by_key(|position| ranks[usize::from(text[*position])])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(pattern: &str, subject: &str) -> Option<Result<Option<Range<usize>>, Undecided>> {
        Literal::parse(pattern).map(|literal| literal.find(subject))
    }

    #[test]
    fn literals_are_found() {
        let cases = [
            ("b", "abcb", Some(1..2)),
            ("é", "aéb", Some(1..3)),
            ("", "ab", Some(0..0)),
            ("$", "ab", Some(2..2)),
            ("^$", "", Some(0..0)),
            ("^$", "a", None),
            ("^ab", "abab", Some(0..2)),
            ("^b", "ab", None),
            ("ab$", "abab", Some(2..4)),
            ("^ab$", "ab", Some(0..2)),
            ("^ab$", "abab", None),
            ("abc", "ab", None),
            ("1\\.5\\$", "a 1.5$", Some(2..6)),
            ("(?i)hELlo", "say HeLLO", Some(4..9)),
            ("(?i)^straße", "", None),
            ("(?i)no", "on ON no", Some(6..8)),
            ("(?i)", "ab", Some(0..0)),
            ("(?i)x", "", None),
        ];
        for (pattern, subject, expected) in cases {
            match found(pattern, subject) {
                Some(found) => assert_eq!(found, Ok(expected), "{pattern} {subject}"),
                None => assert!(!pattern.is_ascii(), "{pattern}"),
            }
        }
    }

    #[test]
    fn other_expressions_are_not_literals() {
        for pattern in
            ["a.", "a|b", "a\\d", "a\\", "[a]", "a{2}", "a+$", "^^a", "a$b", "(?i)(a)", "(?s)a", "a\\.$"]
        {
            assert_eq!(found(pattern, ""), None, "{pattern}");
        }
        assert_eq!(found("(?i)mask", "MASK ß"), Some(Err(Undecided)));
        assert_eq!(found("(?i)foot", "FOOT ß"), Some(Ok(Some(0..4))));
        assert_eq!(found(&format!("(?i){}", "a".repeat(ANY_CASE_BYTES_MAX + 1)), ""), None);
    }
}
