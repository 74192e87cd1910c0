//! Splitting a line into fields, and removing their quotes and escapes.

use photondb_sql_value::Result;

use super::format::Column;
use super::{CopyFormat, ESCAPES, bad_format};
use crate::request::check_text;

pub(super) struct Fields<'a> {
    format: &'a CopyFormat,
    /// `None` after the last field.
    rest: Option<&'a [u8]>,
    unescaped: &'a mut Vec<u8>,
}

impl<'a> Fields<'a> {
    pub(super) fn new(line: &'a [u8], format: &'a CopyFormat, unescaped: &'a mut Vec<u8>) -> Self {
        let has_fields = !line.is_empty() || !format.columns.is_empty();
        Self { format, rest: has_fields.then_some(line), unescaped }
    }

    /// The text of the next field, or `None` for NULL.
    pub(super) fn next(&mut self, column: &Column) -> Result<Option<&str>> {
        let format = self.format;
        let rest =
            self.rest.ok_or_else(|| bad_format(format!("missing data for column \"{}\"", column.name)))?;
        let special = if format.is_csv { format.quote } else { b'\\' };
        let mut length = memchr::memchr2(format.delimiter, special, rest).unwrap_or(rest.len());
        let mut text = &rest[..length];
        if rest.get(length) == Some(&special) {
            self.unescaped.clear();
            let unescape = if format.is_csv { unquote_csv } else { unescape_text };
            length = rest.len() - unescape(rest, format, self.unescaped)?.len();
            text = self.unescaped;
        }
        self.rest = rest.get(length + 1..);
        let null = format.null.as_bytes();
        let is_null = if rest[..length] == *null {
            !column.forces_not_null
        } else {
            column.forces_null && text == null
        };
        if is_null { Ok(None) } else { check_text(text).map(Some) }
    }

    /// Fails if the line has too many fields or a malformed one, which often explains why a value is invalid.
    pub(super) fn check_structure(mut self) -> Result<()> {
        for column in &self.format.columns {
            if self.rest.is_some() {
                self.next(column)?;
            }
        }
        self.finish()
    }

    /// Checks that no field is left.
    pub(super) fn finish(self) -> Result<()> {
        self.rest.map_or(Ok(()), |_| Err(bad_format("extra data after last expected column")))
    }
}

/// Reads a field of CSV, and returns what follows it.
fn unquote_csv<'a>(mut rest: &'a [u8], format: &CopyFormat, output: &mut Vec<u8>) -> Result<&'a [u8]> {
    let CopyFormat { quote, escape, delimiter, .. } = *format;
    let mut is_quoted = false;
    loop {
        match *rest {
            [] if is_quoted => return Err(bad_format("unterminated CSV quoted field")),
            [] => return Ok(rest),
            [byte, ..] if byte == delimiter && !is_quoted => return Ok(rest),
            [byte, next, ..] if is_quoted && byte == escape && (next == quote || next == escape) => {
                output.push(next);
                rest = &rest[1..];
            }
            [byte, ..] if byte == quote => is_quoted = !is_quoted,
            [byte, ..] => output.push(byte),
        }
        rest = &rest[1..];
    }
}

/// Reads a field of the text format, and returns what follows it.
fn unescape_text<'a>(mut rest: &'a [u8], format: &CopyFormat, output: &mut Vec<u8>) -> Result<&'a [u8]> {
    loop {
        let (byte, after) = match *rest {
            [] | [b'\\'] => return Ok(&[]),
            [byte, ..] if byte == format.delimiter => return Ok(rest),
            [b'\\', b'.', ..] => return Err(bad_format("the end-of-copy marker is not alone on its line")),
            [b'\\', b'0'..=b'7', ..] => take_number(&rest[1..], 8, 3),
            [b'\\', b'x', digit, ..] if digit.is_ascii_hexdigit() => take_number(&rest[2..], 16, 2),
            [b'\\', letter, ..] => {
                let known = ESCAPES.iter().find(|(known, _)| *known == letter);
                (known.map_or(letter, |(_, byte)| *byte), &rest[2..])
            }
            [byte, ..] => (byte, &rest[1..]),
        };
        output.push(byte);
        rest = after;
    }
}

/// Returns the lowest byte of the number at the start, and what follows it.
fn take_number(bytes: &[u8], radix: u32, digits_max: usize) -> (u8, &[u8]) {
    let digits = bytes.iter().take(digits_max).map_while(|byte| char::from(*byte).to_digit(radix));
    (digits.clone().fold(0, |number, digit| number * radix + digit) as u8, &bytes[digits.count()..])
}
