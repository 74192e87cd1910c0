//! Detecting the encoding of a text.

use std::str::FromStr;

use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE};

use super::code_page::CodePages;
use crate::error::FileError;
use crate::format::refuse_binary;
use crate::message::{Advice, Message};
use crate::source::Source;

/// A text encoding, with the names of the WHATWG Encoding Standard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(pub(super) &'static encoding_rs::Encoding);

/// In UTF-16 text, at least one in this many characters is below 256, because of line breaks,
/// separators and digits.
const UTF_16_SHARE: usize = 12;

impl Encoding {
    /// UTF-8.
    pub const UTF_8: Self = Self(UTF_8);

    /// The name of the encoding.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// Whether it is a legacy code page instead of Unicode.
    pub fn is_code_page(self) -> bool {
        ![UTF_8, UTF_16LE, UTF_16BE].contains(&self.0)
    }

    /// The encoding that a byte order mark specifies.
    pub fn of_mark(head: &[u8]) -> Option<Self> {
        encoding_rs::Encoding::for_bom(head).map(|(encoding, _)| Self(encoding))
    }

    /// The encoding if the start of a text makes it certain: by a byte order mark, or by the
    /// positions of zero bytes. Otherwise UTF-8.
    pub fn of_head(head: &[u8]) -> Self {
        Self::of_mark(head).or_else(|| utf_16(head)).unwrap_or(Self::UTF_8)
    }

    /// The note that a code page was detected, which is never certain.
    pub(crate) fn note(self) -> Option<Message> {
        let text = format!("the file is read as {}", self.name());
        self.is_code_page().then(|| Message::new(text).with(Advice::other_encoding()))
    }

    /// The encoding of a source, unless one is `given`. Fails for files that are not text. `name` is
    /// the name of the source for errors. The code page of Western Europe is only used if no other
    /// one would be as plausible.
    pub(crate) fn find(name: &str, source: &mut Source, given: Option<Self>) -> Result<Self, FileError> {
        let (head, is_whole) = source.head().map_err(|error| FileError::reading(name, error))?;
        refuse_binary(name, &head)?;
        if let Some(given) = given {
            return Ok(given);
        }
        let encoding = Self::of_head(&head);
        if encoding != Self::UTF_8 || is_utf_8(&head, is_whole) {
            return Ok(encoding);
        }
        let mut pages = CodePages::new();
        pages.feed(&head, is_whole);
        pages.encoding(name)
    }

    /// Detects the encoding from the whole text, for files whose start looked like UTF-8.
    pub(crate) fn find_in_whole_text(name: &str, source: &mut Source) -> Result<Self, FileError> {
        let reading = |error| FileError::reading(name, error);
        let mut input = source.open().map_err(reading)?;
        let (mut pages, mut part) = (CodePages::new(), vec![0; 64 * 1024]);
        loop {
            let count = input.read(&mut part).map_err(reading)?;
            pages.feed(part.get(..count).unwrap_or_default(), count == 0);
            if count == 0 {
                return pages.encoding(name);
            }
        }
    }
}

impl FromStr for Encoding {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let lower = text.trim().to_ascii_lowercase();
        let page = lower.strip_prefix("cp").filter(|number| !number.is_empty());
        let found = encoding_rs::Encoding::for_label(lower.as_bytes())
            .or_else(|| encoding_rs::Encoding::for_label(format!("windows-{}", page?).as_bytes()));
        found.map(Self).ok_or_else(|| {
            format!("`{text}` is not a known encoding, such as utf-8, utf-16le, windows-1252 or shift_jis")
        })
    }
}

fn is_utf_8(head: &[u8], is_whole: bool) -> bool {
    match std::str::from_utf8(head) {
        Ok(_) => true,
        // The last character may be incomplete.
        Err(error) => error.error_len().is_none() && !is_whole,
    }
}

/// Detects UTF-16 without a byte order mark: one byte of each pair is often zero, and the other one
/// never.
fn utf_16(head: &[u8]) -> Option<Encoding> {
    let zeros = |offset: usize| head.iter().skip(offset).step_by(2).filter(|byte| **byte == 0).count();
    let (first, second) = (zeros(0), zeros(1));
    let often = |count: usize| count > 0 && count * UTF_16_SHARE >= head.len() / 2;
    match (first, second) {
        (0, second) if often(second) && head.len().is_multiple_of(2) => Some(Encoding(UTF_16LE)),
        (first, 0) if often(first) && head.len().is_multiple_of(2) => Some(Encoding(UTF_16BE)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(text: &str, wide: bool, big_endian: bool) -> Vec<u8> {
        match (wide, big_endian) {
            (false, _) => text.as_bytes().to_vec(),
            (true, false) => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            (true, true) => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        }
    }

    #[test]
    fn encoding_is_detected_by_marks_and_zeros() {
        for text in ["id,name\n1,Ann\n", "号,名前\n1,山田\n2,鈴木\n"] {
            for (wide, big, name) in
                [(false, false, "UTF-8"), (true, false, "UTF-16LE"), (true, true, "UTF-16BE")]
            {
                assert_eq!(Encoding::of_head(&encoded(text, wide, big)).name(), name, "{text}");
                assert_eq!(Encoding::of_head(&encoded(&format!("\u{feff}{text}"), wide, big)).name(), name);
            }
        }
        assert_eq!(Encoding::of_head(b"id,name\n1,Ann\0\n2,Bob\n").name(), "UTF-8", "a single NUL");
    }

    #[test]
    fn encodings_have_several_names() {
        for (text, name) in
            [("cp1252", "windows-1252"), ("Latin1", "windows-1252"), ("utf8", "UTF-8"), ("sjis", "Shift_JIS")]
        {
            assert_eq!(text.parse::<Encoding>().map(Encoding::name), Ok(name), "{text}");
        }
        assert!("klingon".parse::<Encoding>().is_err());
    }
}
