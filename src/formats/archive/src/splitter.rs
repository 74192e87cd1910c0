//! Finding the documents in JSON text that arrives in parts.

use std::io::{self, Read};

use photondb_base::limits::VALUE_BYTES_MAX;

use crate::error::ArchiveError;

/// Number of bytes read at once.
const READ_BYTES: usize = 256 * 1024;
/// Maximum length of a comment between documents in bytes.
const NOTE_BYTES_MAX: usize = 64 * 1024;
/// Precedes each document in JSON text sequences (RFC 7464).
const RECORD_SEPARATOR: u8 = 0x1e;

/// Finds the documents in a JSON array, or in a sequence of JSON objects with or without line
/// breaks. The text arrives in parts. Comments, the code fences of Markdown and commas without a
/// following document are skipped.
pub struct Splitter {
    name: String,
    buffer: Vec<u8>,
    /// The start of the unread part of the buffer, and the number of bytes before the buffer.
    start: usize,
    offset: u64,
    at_end: bool,
    row: u64,
    /// Number of line breaks before `start`.
    lines: u64,
    /// The last document: its length before `start`, and the line on which it begins, from 1.
    document_bytes: usize,
    document_line: u64,
    place: Place,
    scan: Scan,
    document_bytes_max: usize,
    may_be_empty: bool,
}

/// What follows in the text.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Start,
    /// An object of a sequence.
    Line,
    /// The first item of an array, or its end.
    FirstItem,
    Item,
    /// The comma after an item of an array, or its end.
    AfterItem,
    AfterArray,
}

/// The part of an incomplete document that was examined.
#[derive(Clone, Copy, Default)]
struct Scan {
    at: usize,
    depth: usize,
    text: ScannedText,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum ScannedText {
    #[default]
    Plain,
    String,
    LineComment,
    Comment,
}

/// The result of [`Splitter::advance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// The next document is complete.
    Document,
    /// More text is needed.
    Incomplete,
    /// There are no more documents.
    End,
}

impl Splitter {
    /// Creates a splitter. `name` is the name of the source for errors.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            buffer: Vec::new(),
            start: 0,
            offset: 0,
            at_end: false,
            row: 0,
            lines: 0,
            document_bytes: 0,
            document_line: 0,
            place: Place::Start,
            scan: Scan::default(),
            document_bytes_max: VALUE_BYTES_MAX,
            may_be_empty: false,
        }
    }

    /// Sets the maximum length of a document's text. Longer documents are refused.
    #[must_use]
    pub fn with_document_bytes_max(mut self, bytes: usize) -> Self {
        self.document_bytes_max = bytes;
        self
    }

    /// Accepts an empty source, which contains no documents. This is valid if each document has its
    /// own line.
    #[must_use]
    pub fn with_empty_allowed(mut self) -> Self {
        self.may_be_empty = true;
        self
    }

    /// Number of bytes up to the end of the last document.
    pub fn bytes_read(&self) -> u64 {
        self.offset + self.start as u64
    }

    /// The line on which the last document begins, from 1.
    pub fn line(&self) -> u64 {
        self.document_line
    }

    /// The text of the last document. Only its brackets have been checked.
    pub fn document(&self) -> &[u8] {
        self.buffer.get(self.start - self.document_bytes..self.start).unwrap_or_default()
    }

    /// The error for the last document. `offset` is the position of the error in its text.
    pub fn document_error(&self, offset: usize, detail: String) -> ArchiveError {
        let offset = self.bytes_read() - self.document_bytes as u64 + offset as u64;
        ArchiveError::Row { name: self.name.clone(), row: self.row, line: self.document_line, offset, detail }
    }

    /// Appends text.
    pub fn push(&mut self, part: &[u8]) {
        self.forget_read();
        self.buffer.extend_from_slice(part);
    }

    /// Declares that no more text follows.
    pub fn finish(&mut self) {
        self.at_end = true;
    }

    /// Appends text from a source.
    pub fn read_from(&mut self, source: &mut impl Read) -> Result<(), ArchiveError> {
        self.forget_read();
        let before = self.buffer.len();
        // For a long document, each read doubles the buffer.
        let wanted = READ_BYTES.max(before) as u64;
        let read: io::Result<usize> = source.by_ref().take(wanted).read_to_end(&mut self.buffer);
        self.at_end = read.map_err(ArchiveError::io("read", &self.name))? == 0;
        Ok(())
    }

    fn forget_read(&mut self) {
        self.buffer.drain(..self.start);
        self.offset += self.start as u64;
        (self.start, self.document_bytes) = (0, 0);
    }

    /// Moves to the next document.
    pub fn advance(&mut self) -> Result<Step, ArchiveError> {
        loop {
            let blank = |byte: &&u8| matches!(**byte, b' ' | b'\t' | b'\r' | b'\n' | RECORD_SEPARATOR);
            self.pass(self.unread().iter().take_while(blank).count());
            let Some(byte) = self.unread().first().copied() else {
                return if self.at_end { self.end() } else { Ok(Step::Incomplete) };
            };
            if matches!(byte, b'/' | b'#' | b'`') {
                match self.note_bytes()? {
                    None => return Ok(Step::Incomplete),
                    Some(0) => {}
                    Some(length) => {
                        self.pass(length);
                        continue;
                    }
                }
            }
            let wanted = match (self.place, byte) {
                (Place::Start | Place::Line | Place::FirstItem | Place::Item, b'{') => {
                    let Some(length) = self.object_bytes()? else { return Ok(Step::Incomplete) };
                    self.row += 1;
                    self.document_line = self.lines + 1;
                    self.pass(length);
                    self.document_bytes = length;
                    let is_line = matches!(self.place, Place::Start | Place::Line);
                    self.place = if is_line { Place::Line } else { Place::AfterItem };
                    return Ok(Step::Document);
                }
                (Place::Start, b'[') => {
                    self.pass_to(Place::FirstItem);
                    continue;
                }
                (Place::FirstItem | Place::Item | Place::AfterItem, b']') => {
                    self.pass_to(Place::AfterArray);
                    continue;
                }
                (Place::AfterItem, b',') => {
                    self.pass_to(Place::Item);
                    continue;
                }
                (Place::Line, b',') => {
                    self.pass_to(Place::Line);
                    continue;
                }
                (Place::Start, _) => "an array of documents or a document",
                (Place::AfterItem, _) => "`,` or `]`",
                (Place::AfterArray, _) => "the end of the text after the array",
                (Place::Line | Place::FirstItem | Place::Item, _) => "a document, which starts with {",
            };
            return Err(self.error(format!("expected {wanted}, found `{}`", byte.escape_ascii())));
        }
    }

    fn end(&self) -> Result<Step, ArchiveError> {
        match self.place {
            Place::Start if !self.may_be_empty => {
                Err(self.error("the text is empty; an empty list of documents is []"))
            }
            Place::Start | Place::Line | Place::AfterArray => Ok(Step::End),
            Place::FirstItem | Place::Item | Place::AfterItem => Err(self.error("the array is not closed")),
        }
    }

    /// Length of the comment or code fence that begins here. 0 if there is none, `None` if more text
    /// is needed.
    fn note_bytes(&self) -> Result<Option<usize>, ArchiveError> {
        let unread = self.unread();
        let end_of = |end: &[u8]| {
            let mut parts = unread.windows(end.len()).skip(end.len());
            parts.position(|part| part == end).map(|found| found + 2 * end.len())
        };
        let length = match unread {
            [b'/', b'*', ..] => end_of(b"*/"),
            [b'/', b'/', ..] | [b'#', ..] => end_of(b"\n"),
            // The name of the language follows.
            [b'`', b'`', b'`', ..] => {
                unread.iter().position(|byte| *byte != b'`' && !byte.is_ascii_alphanumeric())
            }
            [b'/'] | [b'`'] | [b'`', b'`'] if !self.at_end => None,
            _ => Some(0),
        };
        if length.unwrap_or(unread.len()) > NOTE_BYTES_MAX {
            return Err(self.error(format!("the comment is longer than {NOTE_BYTES_MAX} bytes")));
        }
        Ok(length.or_else(|| self.at_end.then_some(unread.len())))
    }

    /// Length of the object that begins here. Found by counting brackets. `None` if more text is
    /// needed.
    fn object_bytes(&mut self) -> Result<Option<usize>, ArchiveError> {
        let Scan { mut at, mut depth, mut text } = self.scan;
        let unread = self.unread();
        while let Some(byte) = unread.get(at) {
            at += 1;
            match (text, byte) {
                (ScannedText::String, b'"') => text = ScannedText::Plain,
                // Skips the escaped character, which may not have arrived yet.
                (ScannedText::String, b'\\') => at += 1,
                (ScannedText::String, _) => {}
                (ScannedText::Plain, b'"') => text = ScannedText::String,
                (ScannedText::Plain, b'{' | b'[') => depth += 1,
                (ScannedText::Plain, b'}' | b']') => {
                    depth -= 1;
                    if depth == 0 {
                        self.check_length(at)?;
                        self.scan = Scan::default();
                        return Ok(Some(at));
                    }
                }
                (ScannedText::Plain, b'/') | (ScannedText::Comment, b'*') => {
                    let next = unread.get(at);
                    if next.is_none() && !self.at_end {
                        at -= 1;
                        break;
                    }
                    let changed = match (text, next) {
                        (ScannedText::Plain, Some(b'/')) => ScannedText::LineComment,
                        (ScannedText::Plain, Some(b'*')) => ScannedText::Comment,
                        (ScannedText::Comment, Some(b'/')) => ScannedText::Plain,
                        _ => continue,
                    };
                    text = changed;
                    at += 1;
                }
                (ScannedText::LineComment, b'\n') => text = ScannedText::Plain,
                _ => {}
            }
        }
        self.check_length(unread.len())?;
        if self.at_end {
            return Err(self.error("a document is not closed"));
        }
        self.scan = Scan { at, depth, text };
        Ok(None)
    }

    fn check_length(&self, bytes: usize) -> Result<(), ArchiveError> {
        if bytes <= self.document_bytes_max {
            return Ok(());
        }
        Err(self.error(format!("the document is longer than {} bytes", self.document_bytes_max)))
    }

    /// Advances by one byte.
    fn pass_to(&mut self, place: Place) {
        self.pass(1);
        self.place = place;
    }

    /// Advances by some bytes.
    fn pass(&mut self, bytes: usize) {
        let passed = self.unread().get(..bytes).unwrap_or_default();
        self.lines += passed.iter().filter(|byte| **byte == b'\n').count() as u64;
        self.start += bytes;
        self.document_bytes = 0;
    }

    fn unread(&self) -> &[u8] {
        self.buffer.get(self.start..).unwrap_or_default()
    }

    fn error(&self, detail: impl Into<String>) -> ArchiveError {
        let (name, offset) = (self.name.clone(), self.bytes_read());
        ArchiveError::Row { name, row: self.row + 1, line: self.lines + 1, offset, detail: detail.into() }
    }
}
