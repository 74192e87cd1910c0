//! Writing the rows of `COPY TO`.

use std::borrow::Cow;

use photondb_sql_value::{Environment, Result, Value, write_text};

use super::format::Header;
use super::{CopyFormat, END_MARKER, ESCAPES};
use crate::output::check_row_size;

/// Turns rows into lines.
pub struct CopyWriter {
    format: CopyFormat,
    line: Vec<u8>,
    text: Vec<u8>,
    /// The header of the binary format, until it is written. Clients expect it in one message with what follows.
    signature: &'static [u8],
}

impl CopyWriter {
    /// A writer for a format.
    pub fn new(format: CopyFormat) -> Self {
        let signature = if format.is_binary { super::binary::HEADER } else { &[] };
        Self { format, line: Vec::new(), text: Vec::new(), signature }
    }

    /// The line with the names of the columns, if there is one.
    pub fn header(&mut self) -> Result<Option<Cow<'_, [u8]>>> {
        if self.format.is_binary || self.format.header == Header::Absent {
            return Ok(None);
        }
        self.line.clear();
        for column in &self.format.columns {
            write_field(column.name.as_bytes(), false, &self.format, &mut self.line);
            self.line.push(self.format.delimiter);
        }
        self.end_line().map(Some)
    }

    /// The line of a row.
    pub fn row(&mut self, row: &[Value], environment: &dyn Environment) -> Result<Cow<'_, [u8]>> {
        self.line.clear();
        if self.format.is_binary {
            self.line.extend(std::mem::take(&mut self.signature));
            super::binary::write_row(row, &self.format.columns, &mut self.line)?;
            return Ok(Cow::Borrowed(&self.line));
        }
        for (value, column) in row.iter().zip(&self.format.columns) {
            if value.is_null() {
                self.line.extend(self.format.null.as_bytes());
            } else {
                self.text.clear();
                write_text(value, column.ty, environment, &mut self.text)?;
                write_field(&self.text, column.forces_quote, &self.format, &mut self.line);
            }
            self.line.push(self.format.delimiter);
            check_row_size(self.line.len())?;
        }
        self.end_line()
    }

    /// What follows the rows, if anything does.
    pub fn trailer(&self) -> Option<Vec<u8>> {
        self.format.is_binary.then(|| [self.signature, super::binary::TRAILER].concat())
    }

    /// Replaces the last delimiter by a newline.
    fn end_line(&mut self) -> Result<Cow<'_, [u8]>> {
        self.line.pop();
        self.line.push(b'\n');
        self.format.encoding.encode(&self.line)
    }
}

fn write_field(text: &[u8], forces_quote: bool, format: &CopyFormat, line: &mut Vec<u8>) {
    let CopyFormat { quote, escape, delimiter, .. } = *format;
    if !format.is_csv {
        for &byte in text {
            match ESCAPES.iter().find(|(_, control)| *control == byte) {
                Some((letter, _)) => line.extend([b'\\', *letter]),
                None if byte == b'\\' || byte == delimiter => line.extend([b'\\', byte]),
                None => line.push(byte),
            }
        }
        return;
    }
    let needs_quotes = forces_quote
        || text == format.null.as_bytes()
        || text == END_MARKER && format.columns.len() == 1
        || text.iter().any(|&byte| byte == delimiter || byte == quote || byte == b'\n' || byte == b'\r');
    if !needs_quotes {
        line.extend(text);
        return;
    }
    line.push(quote);
    for &byte in text {
        if byte == quote || byte == escape {
            line.push(escape);
        }
        line.push(byte);
    }
    line.push(quote);
}
