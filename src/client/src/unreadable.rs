//! Rows that RethinkDB stores and sends, but that are no values here. Most have half of a surrogate pair in a string.

use std::fmt::{self, Write};

use photondb_datum::json::{self, JsonErrorKind};
use photondb_datum::{Datum, DatumError};

use crate::response::LIMITS;

/// Number of characters of a row that its error shows.
const QUOTED_MAX: usize = 200;
/// The length of `\uXXXX`.
const ESCAPE_BYTES: usize = 6;

/// A row of a response that cannot be read. The other rows can.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableRow {
    text: String,
    reason: String,
}

impl UnreadableRow {
    /// `text` is from [`with_escapes`].
    pub(crate) fn new(text: &str, error: &DatumError) -> Self {
        let reason = match error {
            DatumError::Json { kind: JsonErrorKind::Surrogate, .. } => {
                "it has half of a surrogate pair, or bytes that are not UTF-8".to_owned()
            }
            other => other.to_string(),
        };
        Self { text: text.to_owned(), reason }
    }

    /// What is wrong with it.
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// The JSON text of one of its fields. Halves of surrogate pairs are escape sequences.
    pub fn field(&self, name: &str) -> Option<&str> {
        field(&self.text, name)
    }

    /// The row with U+FFFD for each half and each invalid byte. `None` if something else is wrong with it.
    pub fn mended(&self) -> Option<Datum> {
        let unit = |text: &str| u16::from_str_radix(text.get(..ESCAPE_BYTES)?.strip_prefix("\\u")?, 16).ok();
        let mut mended = String::with_capacity(self.text.len());
        let mut rest = self.text.as_str();
        while let Some(start) = rest.find('\\') {
            let (before, escape) = rest.split_at(start);
            mended.push_str(before);

            let (text, length) = match (unit(escape), escape.get(ESCAPE_BYTES..).and_then(unit)) {
                (Some(0xD800..0xDC00), Some(0xDC00..0xE000)) => {
                    (&escape[..2 * ESCAPE_BYTES], 2 * ESCAPE_BYTES)
                }
                (Some(0xD800..0xE000), _) => ("\u{FFFD}", ESCAPE_BYTES),
                _ => (escape.get(..2)?, 2),
            };
            mended.push_str(text);
            rest = &escape[length..];
        }
        mended.push_str(rest);
        json::parse(mended.as_bytes(), LIMITS).ok()
    }
}

impl fmt::Display for UnreadableRow {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "a row cannot be read: {}: {:.QUOTED_MAX$}", self.reason, self.text)
    }
}

/// JSON as Unicode. An encoded half becomes its escape sequence, and any other invalid byte that of a second half.
pub(crate) fn with_escapes(mut bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    while let Some(chunk) = bytes.utf8_chunks().next() {
        text.push_str(chunk.valid());
        let (unit, rest) = match &bytes[chunk.valid().len()..] {
            [] => break,
            [0xED, high @ 0xA0..=0xBF, low @ 0x80..=0xBF, rest @ ..] => {
                (0xD000 | (u16::from(high & 0x3F) << 6) | u16::from(low & 0x3F), rest)
            }
            [byte, rest @ ..] => (0xDC00 | u16::from(*byte), rest),
        };
        write!(text, "\\u{unit:04x}").expect("a string takes any text");
        bytes = rest;
    }
    text
}

/// The texts of the elements of an array, or those of the names and values of an object in turn.
pub(crate) fn parts(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut depth = 0usize;
    let mut start = 0;
    let mut is_in_string = false;
    let mut bytes = text.bytes().enumerate();
    while let Some((position, byte)) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            b'"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            b'[' | b'{' => {
                depth += 1;
                if depth == 1 {
                    start = position + 1;
                }
            }
            b',' | b':' | b']' | b'}' => {
                if depth == 1 {
                    parts.push(text[start..position].trim());
                    start = position + 1;
                }
                if matches!(byte, b']' | b'}') {
                    depth = depth.saturating_sub(1);
                }
            }
            _ => {}
        }
    }
    parts.retain(|part| !part.is_empty());
    parts
}

/// The text of a field of an object.
pub(crate) fn field<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    if !object.trim_start().starts_with('{') {
        return None;
    }
    let is_name =
        |text: &str| json::parse(text.as_bytes(), LIMITS).is_ok_and(|found| found.as_str() == Some(name));
    parts(object).chunks_exact(2).find(|field| is_name(field[0])).map(|field| field[1])
}
