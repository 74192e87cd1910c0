//! Finding the ends of lines, in input that arrives in pieces. Each byte is scanned once.

use photondb_sql_value::budget::check_room;
use photondb_sql_value::{Error, Result, SqlState};

use super::{CopyFormat, bad_format};

/// Maximum length of a line in bytes, with the line breaks inside its values.
pub const COPY_LINE_BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
pub(super) struct Lines {
    buffer: Vec<u8>,
    /// Where the next line begins.
    start: usize,
    /// Where the search for its end continues.
    scanned: usize,
    is_quoted: bool,
    /// The ending of the first line, which all others must have.
    ending: Option<&'static [u8]>,
    /// The number of line breaks that have been scanned.
    breaks: u64,
    /// The number of the line of the file in which the current row begins, from 1.
    pub(super) number: u64,
    /// Whether all input has arrived.
    pub(super) is_complete: bool,
}

impl Lines {
    pub(super) fn push(&mut self, bytes: &[u8], format: &CopyFormat) {
        if self.start > 0 {
            self.buffer.drain(..self.start);
            self.scanned -= std::mem::take(&mut self.start);
        }
        format.encoding.decode(bytes, &mut self.buffer);
    }

    pub(super) fn pending_bytes(&self) -> usize {
        self.buffer.len() - self.start
    }

    /// The next complete line, without its ending.
    pub(super) fn next(&mut self, format: &CopyFormat) -> Result<Option<&[u8]>> {
        if self.scanned == self.start {
            self.number = self.breaks + 1;
        }
        let ending = self.scan(format);
        let line = self.start..self.scanned;
        if line.len() > COPY_LINE_BYTES_MAX {
            let message = format!("a line of COPY has more than {COPY_LINE_BYTES_MAX} bytes");
            return Err(
                Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).with_hint("A quote may not be closed.")
            );
        }
        check_room(line.len())?;
        match ending {
            // psql ends the marker with a newline, whatever the file has.
            Some(ending)
                if *self.ending.get_or_insert(ending) != ending
                    && self.buffer[line.clone()] != *super::END_MARKER =>
            {
                let hint = if format.is_csv {
                    "Quote values that contain line breaks."
                } else {
                    "Write line breaks in values as \\r and \\n."
                };
                return Err(bad_format("the line does not end as the first line does").with_hint(hint));
            }
            Some(ending) => self.scanned += ending.len(),
            None if self.is_complete && !line.is_empty() => {}
            None => return Ok(None),
        }
        self.start = self.scanned;
        self.breaks += 1;
        Ok(Some(&self.buffer[line]))
    }

    /// Advances to the ending of the line and returns it, if it has arrived.
    fn scan(&mut self, format: &CopyFormat) -> Option<&'static [u8]> {
        let (quote, escape) = if format.is_csv { (format.quote, format.escape) } else { (b'\\', b'\\') };
        loop {
            let rest = &self.buffer[self.scanned..];
            let special = if quote == escape {
                memchr::memchr3(b'\n', b'\r', quote, rest)
            } else {
                rest.iter().position(|byte| [b'\n', b'\r', quote, escape].contains(byte))
            };
            self.scanned += special.unwrap_or(rest.len());
            let byte = rest[special?];
            let next = self.buffer.get(self.scanned + 1).copied();
            if byte != b'\n' && next.is_none() && !self.is_complete {
                return None;
            }
            match byte {
                b'\n' | b'\r' if self.is_quoted => {
                    self.breaks += u64::from(byte == b'\n' || next != Some(b'\n'))
                }
                b'\n' => return Some(b"\n"),
                b'\r' if next == Some(b'\n') => return Some(b"\r\n"),
                b'\r' => return Some(b"\r"),
                _ if !format.is_csv => self.scanned += usize::from(next.is_some()),
                _ if self.is_quoted && byte == escape && (next == Some(quote) || next == Some(escape)) => {
                    self.scanned += 1
                }
                _ => self.is_quoted ^= byte == quote,
            }
            self.scanned += 1;
        }
    }
}
