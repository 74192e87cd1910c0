//! Reading the records of a table: cells between separators, with or without quotes.

use std::fmt;
use std::io::Read;
use std::str::FromStr;

use photondb_base::limits::VALUE_BYTES_MAX;

use crate::error::FileError;
use crate::message::{Advice, Message};

/// Number of bytes read at once.
const READ_BYTES: usize = 64 * 1024;
/// Maximum number of cells in a row. Each column takes several hundred bytes while its type is detected.
pub const CELLS_MAX: usize = 200_000;
/// Maximum number of spaces between a closing quote and the end of its cell.
const PADDING_BYTES_MAX: usize = 64 * 1024;
const QUOTE: u8 = b'"';

/// The separator between the cells of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delimiter(u8);

impl Delimiter {
    /// Each line is one cell. This byte does not occur in UTF-8.
    pub const NONE: Self = Self(0xff);
    pub(crate) const COMMA: Self = Self(b',');

    pub(crate) fn byte(self) -> u8 {
        self.0
    }
}

impl FromStr for Delimiter {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.as_bytes() {
            b"none" => Ok(Self::NONE),
            b"\\t" => Ok(Self(b'\t')),
            [byte] if !b"\"\r\n".contains(byte) => Ok(Self(*byte)),
            _ => Err(format!("`{text}` should be one character of ASCII, \\t or none")),
        }
    }
}

impl fmt::Display for Delimiter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::NONE => formatter.write_str("none"),
            Self(byte) => write!(formatter, "{}", char::from(byte)),
        }
    }
}

/// What a quote at the start of a cell means.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Quoting {
    /// The cell goes on to the closing quote, across separators and lines.
    #[default]
    Enclosing,
    /// It is an ordinary character.
    Literal,
}

/// A row of a table. It is reused for all rows.
#[derive(Clone, Debug, Default)]
pub struct Record {
    text: String,
    /// End offset of each cell, and whether it has quotes.
    cells: Vec<(usize, bool)>,
    /// The line on which the record begins, from 1.
    pub line: u64,
    /// Whether the text ends in the record, without a line break.
    pub is_unterminated: bool,
}

impl Record {
    /// The number of cells.
    pub fn len(&self) -> usize {
        self.cells.len()
    }

    /// The exact text of the cells, and whether they have quotes.
    pub fn exact_cells(&self) -> impl Iterator<Item = (&str, bool)> {
        let mut start = 0;
        self.cells.iter().map(move |(end, is_quoted)| {
            let cell = self.text.get(start..*end).unwrap_or_default();
            start = *end;
            (cell, *is_quoted)
        })
    }

    /// The cells without surrounding spaces, also inside of quotes. Types are detected from these.
    pub fn cells(&self) -> impl Iterator<Item = &str> {
        self.exact_cells().map(|(cell, _)| trimmed(cell))
    }

    /// Whether it spans several lines that would each have so many cells without their quotes. Two stray quotes have then
    /// probably joined some rows.
    pub fn may_be_several_rows(&self, separator: u8, columns: usize) -> bool {
        if columns < 2 || !self.text.contains('\n') && !self.text.contains('\r') {
            return false;
        }

        let separator = char::from(separator).to_string();
        let cells: Vec<&str> = self.exact_cells().map(|(cell, _)| cell).collect();
        let text = cells.join(&separator);
        let lines: Vec<&str> = text.split(['\n', '\r']).filter(|line| !line.is_empty()).collect();
        lines.len() > 1 && lines.iter().all(|line| line.split(&separator).count() == columns)
    }

    /// Adds an empty cell at the start.
    pub fn insert_blank(&mut self) {
        self.cells.insert(0, (0, false));
    }

    /// Whether it only contains white space, and none of it in quotes.
    pub fn is_blank(&self) -> bool {
        self.text.chars().all(is_blank)
            && self.exact_cells().all(|(cell, is_quoted)| cell.is_empty() || !is_quoted)
    }
}

/// Removes surrounding spaces from a cell. Line breaks are kept.
pub fn trimmed(cell: &str) -> &str {
    let is_plain = |byte: Option<&u8>| byte.is_none_or(|byte| byte.is_ascii_graphic());
    if is_plain(cell.as_bytes().first()) && is_plain(cell.as_bytes().last()) {
        return cell;
    }
    cell.trim_matches(|character: char| is_blank(character) && !matches!(character, '\n' | '\r'))
}

/// Whether a character is white space, or marks the end of a file of DOS.
fn is_blank(character: char) -> bool {
    character.is_whitespace() || character == '\u{1a}'
}

/// Reads records from UTF-8 text.
pub struct Records<R> {
    source: R,
    name: String,
    separator: u8,
    quoting: Quoting,
    buffer: Vec<u8>,
    start: usize,
    at_end: bool,
    /// The current line.
    line: u64,
    /// The last line ended with a carriage return, which a line feed may follow.
    after_return: bool,
    row_bytes_max: usize,
}

/// The position inside of a cell.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    /// At the start, or after spaces only.
    Start,
    Plain,
    Quoted,
    /// After a quote in a quoted cell. It either ends the cell, or is the first of a doubled quote.
    AfterQuote,
}

/// Facts about the current quoted cell.
#[derive(Clone, Copy, Default)]
struct Quoted {
    /// The line of its opening quote.
    line: u64,
    /// Whether it contains a quote that is not doubled, as in `"a "b" c"`.
    has_loose_quote: bool,
}

impl<R: Read> Records<R> {
    /// Reads the records of a source. `name` is its name for errors.
    pub fn new(name: &str, source: R, separator: u8) -> Self {
        Self {
            source,
            name: name.to_owned(),
            separator,
            quoting: Quoting::default(),
            buffer: Vec::new(),
            start: 0,
            at_end: false,
            line: 1,
            after_return: false,
            row_bytes_max: VALUE_BYTES_MAX,
        }
    }

    /// Sets what quotes mean.
    pub fn with_quoting(self, quoting: Quoting) -> Self {
        Self { quoting, ..self }
    }

    /// Sets the maximum length of a row in bytes.
    pub fn with_row_bytes_max(self, row_bytes_max: usize) -> Self {
        Self { row_bytes_max, ..self }
    }

    /// Reads the next record. Returns `false` at the end. Empty lines are records, too.
    pub fn read(&mut self, record: &mut Record) -> Result<bool, FileError> {
        let mut text = std::mem::take(&mut record.text).into_bytes();
        text.clear();
        record.cells.clear();
        if self.after_return && self.peek()? == Some(b'\n') {
            self.start += 1;
        }
        self.after_return = false;
        if self.peek()?.is_none() {
            return Ok(false);
        }
        record.line = self.line;
        record.is_unterminated = false;
        while self.read_cell(&mut text, record)? {
            if record.len() >= CELLS_MAX {
                let text = format!("the row has more than {CELLS_MAX} cells");
                return Err(FileError::line(&self.name, record.line, text));
            }
        }
        record.text = String::from_utf8(text)
            .map_err(|_| FileError::line(&self.name, record.line, "the text is not UTF-8"))?;
        Ok(true)
    }

    /// Reads a cell. Returns `false` after the last one of a record.
    fn read_cell(&mut self, text: &mut Vec<u8>, record: &mut Record) -> Result<bool, FileError> {
        let (start, mut place, mut quoted) = (text.len(), Place::Start, Quoted::default());
        let more = loop {
            let Some(byte) = self.peek()? else {
                if place == Place::Quoted {
                    return Err(self.unclosed(quoted.line));
                }
                record.is_unterminated = true;
                break false;
            };
            match place {
                Place::Start if byte == QUOTE && self.quoting == Quoting::Enclosing => {
                    // Spaces before the quote do not belong to the cell.
                    text.truncate(start);
                    quoted.line = self.line;
                    place = Place::Quoted;
                    self.start += 1;
                }
                Place::Start if byte == b' ' && self.separator != b' ' => {
                    text.push(byte);
                    self.start += 1;
                }
                Place::Start | Place::Plain => {
                    place = Place::Plain;
                    let separator = self.separator;
                    let unread = self.unread();
                    let length = unread.iter().position(|byte| is_end(*byte, separator));
                    text.extend_from_slice(&unread[..length.unwrap_or(unread.len())]);
                    self.start += length.unwrap_or(unread.len());
                    if length.is_some() {
                        break self.end_cell();
                    }
                }
                Place::Quoted => {
                    let unread = self.unread();
                    let length = unread.iter().position(|byte| *byte == QUOTE).unwrap_or(unread.len());
                    let part = &unread[..length];
                    let lines = part.iter().filter(|byte| **byte == b'\n').count() as u64;
                    text.extend_from_slice(part);
                    if length < unread.len() {
                        place = Place::AfterQuote;
                        self.start += 1;
                    }
                    self.start += length;
                    self.line += lines;
                    if quoted.has_loose_quote && self.line > quoted.line {
                        return Err(self.unclosed(quoted.line));
                    }
                }
                Place::AfterQuote if byte == QUOTE => {
                    text.push(QUOTE);
                    place = Place::Quoted;
                    self.start += 1;
                }
                Place::AfterQuote if is_end(byte, self.separator) => break self.end_cell(),
                Place::AfterQuote if self.blanks_before_end()? => {}
                // The quote belongs to the text. If this is on a later line, the quote probably
                // begins another cell, and the previous one was never closed.
                Place::AfterQuote => {
                    quoted.has_loose_quote = true;
                    if self.line > quoted.line {
                        return Err(self.unclosed(quoted.line));
                    }
                    text.push(QUOTE);
                    place = Place::Quoted;
                }
            }
            self.check_length(text, record)?;
        };
        self.check_length(text, record)?;
        record.cells.push((text.len(), matches!(place, Place::Quoted | Place::AfterQuote)));
        Ok(more)
    }

    fn check_length(&self, text: &[u8], record: &Record) -> Result<(), FileError> {
        if text.len() <= self.row_bytes_max {
            return Ok(());
        }
        let text = format!("the row is longer than {} bytes; is a quote not closed?", self.row_bytes_max);
        Err(FileError::line(&self.name, record.line, text))
    }

    /// Moves past the end of a cell. Returns `false` if the record ends, too.
    fn end_cell(&mut self) -> bool {
        let byte = self.unread().first().copied();
        self.start += 1;
        if byte == Some(self.separator) {
            return true;
        }
        self.after_return = byte == Some(b'\r');
        self.line += 1;
        false
    }

    /// Skips spaces between the closing quote and the end of a cell, if nothing else is there.
    fn blanks_before_end(&mut self) -> Result<bool, FileError> {
        let mut count = 0;
        loop {
            match self.unread().get(count).copied() {
                Some(b' ') if count < PADDING_BYTES_MAX => count += 1,
                None if self.fill()? => {}
                byte => {
                    let is_end = byte.is_none_or(|byte| is_end(byte, self.separator));
                    let blanks = if is_end { count } else { 0 };
                    self.start += blanks;
                    return Ok(blanks > 0);
                }
            }
        }
    }

    fn unclosed(&self, line: u64) -> FileError {
        let detail = "a quote is opened here and not closed at the end of the cell; close it, or double the quotes within a quoted cell";
        FileError::advised(&self.name, line, Message::new(detail).with(Advice::no_quotes()))
    }

    fn unread(&self) -> &[u8] {
        self.buffer.get(self.start..).unwrap_or_default()
    }

    fn peek(&mut self) -> Result<Option<u8>, FileError> {
        if self.start == self.buffer.len() {
            self.fill()?;
        }
        Ok(self.buffer.get(self.start).copied())
    }

    /// Reads more input. Returns `false` at the end.
    fn fill(&mut self) -> Result<bool, FileError> {
        if self.at_end {
            return Ok(false);
        }
        self.buffer.drain(..self.start);
        self.start = 0;
        let before = self.buffer.len();
        self.buffer.resize(before + READ_BYTES, 0);
        let count = self.source.read(&mut self.buffer[before..]);
        let count = count.map_err(|error| FileError::reading(&self.name, error))?;
        self.buffer.truncate(before + count);
        self.at_end = count == 0;
        Ok(!self.at_end)
    }
}

fn is_end(byte: u8, separator: u8) -> bool {
    byte == separator || byte == b'\n' || byte == b'\r'
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns one byte for each read.
    struct Slow<'a>(&'a [u8]);

    impl Read for Slow<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
            let length = buffer.len().min(1);
            self.0.read(&mut buffer[..length])
        }
    }

    fn read(source: impl Read) -> Result<Vec<(u64, Vec<String>)>, String> {
        let (mut records, mut record) = (Records::new("a.csv", source, b','), Record::default());
        let mut found = Vec::new();
        while records.read(&mut record).map_err(|error| error.to_string())? {
            found.push((record.line, record.exact_cells().map(|(cell, _)| cell.to_owned()).collect()));
        }
        Ok(found)
    }

    #[test]
    fn records_and_their_lines() {
        for (text, expected) in [
            ("", vec![]),
            ("a,b", vec![(1, vec!["a", "b"])]),
            ("a,b\n", vec![(1, vec!["a", "b"])]),
            ("a,b\r\nc,\r\n", vec![(1, vec!["a", "b"]), (2, vec!["c", ""])]),
            ("a\rb\r", vec![(1, vec!["a"]), (2, vec!["b"])]),
            ("a\n\nb\n", vec![(1, vec!["a"]), (2, vec![""]), (3, vec!["b"])]),
            ("\"a,\"\"b\"\"\",c\n", vec![(1, vec!["a,\"b\"", "c"])]),
            ("\"a\nb\",c\nd\n", vec![(1, vec!["a\nb", "c"]), (3, vec!["d"])]),
            ("a, \"b, c\" , d\n", vec![(1, vec!["a", "b, c", " d"])]),
            ("5\" pipe,\"\"\n", vec![(1, vec!["5\" pipe", ""])]),
            ("\"say \"hi\" now\",x\n", vec![(1, vec!["say \"hi\" now", "x"])]),
            ("\"\"", vec![(1, vec![""])]),
        ] {
            let expected: Vec<(u64, Vec<String>)> = expected
                .into_iter()
                .map(|(line, cells)| (line, cells.into_iter().map(str::to_owned).collect()))
                .collect();
            assert_eq!(read(text.as_bytes()), Ok(expected.clone()), "{text:?}");
            assert_eq!(read(Slow(text.as_bytes())), Ok(expected), "{text:?}, byte by byte");
        }
    }

    #[test]
    fn blanks_may_separate_cells() {
        let (mut records, mut record) =
            (Records::new("a", "\"a b\" 1  2\n".as_bytes(), b' '), Record::default());
        assert!(records.read(&mut record).expect("reads"));
        assert_eq!(record.cells().collect::<Vec<_>>(), ["a b", "1", "", "2"]);
    }

    #[test]
    fn an_open_quote_is_an_error_at_its_line() {
        for text in [
            "a,b\n1,\"x\n2,y\n",
            "a,b\n1,\"x\n2,\"y\"\n",
            "a,b\n1,\"x\n2,\"\"\n3,z\n",
            "a,b\n1,\"x \"y\n2,z\n",
            "a,b\n1,\"x\" y\n2,\"z\"\n",
        ] {
            let error = read(text.as_bytes()).expect_err(text);
            assert!(error.starts_with("a.csv: line 2: a quote is opened here"), "{text:?}: {error}");
            assert_eq!(read(Slow(text.as_bytes())), Err(error), "{text:?}, byte by byte");
        }
    }
}
