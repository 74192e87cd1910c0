//! The encoding of a text: the given one, else that of its byte order mark, else UTF-8. It is never guessed.

use std::borrow::Cow;
use std::str::FromStr;

use encoding_rs::UTF_8;
use thiserror::Error;

use crate::error::FileError;
use crate::format::refuse_binary;
use crate::message::{Advice, Message, OptionName, SettingValue};

/// A text encoding, with the names of the WHATWG Encoding Standard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(pub(super) &'static encoding_rs::Encoding);

/// Why bytes are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum EncodingError {
    /// A line is invalid in the encoding.
    #[error("line {line} is not {} text", .encoding.name())]
    Invalid {
        /// The encoding.
        encoding: Encoding,
        /// The line, from 1.
        line: u64,
    },
    /// UTF-16 without a mark can be valid UTF-8, in which it would have other characters.
    #[error("the text has zero bytes, so it is binary, or UTF-16 without a byte order mark")]
    ZeroBytes,
    /// The text contradicts the given encoding.
    #[error("the text begins with the byte order mark of {}", .0.name())]
    OtherMark(Encoding),
}

impl Encoding {
    /// UTF-8.
    pub const UTF_8: Self = Self(UTF_8);

    /// The name of the encoding.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// The encoding of a text that begins with `head`.
    pub fn choose(head: &[u8], given: Option<Self>) -> Result<Self, EncodingError> {
        let marked = encoding_rs::Encoding::for_bom(head).map(|(encoding, _)| Self(encoding));
        match (given, marked) {
            (Some(given), Some(marked)) if given != marked => Err(EncodingError::OtherMark(marked)),
            (Some(encoding), _) | (None, Some(encoding)) => Ok(encoding),
            (None, None) if first_line(head).contains(&0) => Err(EncodingError::ZeroBytes),
            (None, None) => Ok(Self::UTF_8),
        }
    }

    /// The same for a file, which may be of a binary format. `name` is its name for errors.
    pub(crate) fn for_file(name: &str, head: &[u8], given: Option<Self>) -> Result<Self, FileError> {
        refuse_binary(name, head)?;
        Self::choose(head, given).map_err(|error| error.of_file(name))
    }

    /// The start of a text, from which its format is detected. Invalid bytes are replaced.
    pub(crate) fn sample(self, head: &[u8]) -> Cow<'_, str> {
        self.0.decode_with_bom_removal(head).0
    }
}

/// Converts a whole text, and removes its byte order mark.
pub fn decode(bytes: &[u8], given: Option<Encoding>) -> Result<Cow<'_, str>, EncodingError> {
    let encoding = Encoding::choose(bytes, given)?;
    let (text, is_invalid) = encoding.0.decode_with_bom_removal(bytes);
    if is_invalid {
        let valid = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
        return Err(EncodingError::Invalid { encoding, line: valid.matches('\n').count() as u64 + 1 });
    }
    Ok(text)
}

/// The first line, with both bytes that its line break would have in UTF-16.
fn first_line(head: &[u8]) -> &[u8] {
    memchr::memchr(b'\n', head).and_then(|end| head.get(..end + 2)).unwrap_or(head)
}

impl EncodingError {
    /// The line, from 1.
    pub fn line(self) -> u64 {
        match self {
            Self::Invalid { line, .. } => line,
            Self::ZeroBytes | Self::OtherMark(_) => 1,
        }
    }

    pub(crate) fn of_file(self, name: &str) -> FileError {
        let other = Advice::new(OptionName::Encoding, SettingValue::Placeholder("NAME"), "name its encoding");
        let message = match self {
            Self::Invalid { encoding, .. } if encoding == Encoding::UTF_8 => {
                Message::new("the text is not UTF-8, but may be in an older encoding such as windows-1252")
                    .with(other)
            }
            Self::Invalid { encoding, .. } => {
                Message::new(format!("the text is not {}", encoding.name())).with(other)
            }
            Self::ZeroBytes => Message::new(self.to_string()).with(other),
            Self::OtherMark(marked) => Message::new(self.to_string()).with(Advice::set(
                OptionName::Encoding,
                marked.name().to_ascii_lowercase(),
                "",
            )),
        };
        FileError::advised(name, self.line(), message)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf_16_needs_its_mark_or_its_name() {
        for text in ["id,name\n1,Ann\n", "名前\n山田\n"] {
            let units: [fn(u16) -> [u8; 2]; 2] = [u16::to_le_bytes, u16::to_be_bytes];
            for (name, unit) in ["utf-16le", "utf-16be"].into_iter().zip(units) {
                let wide = |text: &str| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
                let marked = wide(&format!("\u{feff}{text}"));
                let encoding: Encoding = name.parse().expect("known");
                assert_eq!(decode(&marked, None).as_deref(), Ok(text));
                assert_eq!(decode(&wide(text), Some(encoding)).as_deref(), Ok(text));
                assert_eq!(decode(&wide(text), None), Err(EncodingError::ZeroBytes));
                assert_eq!(decode(&marked, Some(Encoding::UTF_8)), Err(EncodingError::OtherMark(encoding)));
            }
        }
        assert!(decode(b"id,name\n1,Ann\0\n", None).is_ok(), "a value may have a zero byte");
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
