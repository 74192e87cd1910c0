//! Reading documents from JSON text one by one.

use std::io::Read;

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::keeping_microseconds;
use photondb_datum::{Datum, DatumError};

use crate::error::ArchiveError;
use crate::splitter::{Splitter, Step};

/// Reads documents from a JSON array, or from a sequence of JSON objects with or without line
/// breaks. Keeps at most one document and a part of the following text in memory.
pub struct Documents<R> {
    source: R,
    splitter: Splitter,
    /// An error ends the iteration.
    has_failed: bool,
    keeps_microseconds: bool,
}

impl<R: Read> Documents<R> {
    /// Reads documents from a source. `name` is its name for errors.
    pub fn new(name: impl Into<String>, source: R) -> Self {
        Self { source, splitter: Splitter::new(name), has_failed: false, keeps_microseconds: false }
    }

    /// Sets the maximum length of a document's text. Longer documents are refused.
    #[must_use]
    pub fn with_document_bytes_max(mut self, bytes: usize) -> Self {
        self.splitter = self.splitter.with_document_bytes_max(bytes);
        self
    }

    /// Does not round times to milliseconds.
    pub(crate) fn with_microseconds(self) -> Self {
        Self { keeps_microseconds: true, ..self }
    }

    /// Accepts an empty source, which contains no documents. This is valid if each document has its
    /// own line.
    #[must_use]
    pub fn with_empty_allowed(mut self) -> Self {
        self.splitter = self.splitter.with_empty_allowed();
        self
    }

    /// Number of bytes read up to the end of the last document.
    pub fn bytes_read(&self) -> u64 {
        self.splitter.bytes_read()
    }

    /// The line on which the last document begins, from 1.
    pub fn line(&self) -> u64 {
        self.splitter.line()
    }

    /// The text of the next document. Only its brackets have been checked.
    pub fn next_text(&mut self) -> Result<Option<&[u8]>, ArchiveError> {
        loop {
            match self.splitter.advance()? {
                Step::Document => return Ok(Some(self.splitter.document())),
                Step::Incomplete => self.splitter.read_from(&mut self.source)?,
                Step::End => return Ok(None),
            }
        }
    }

    /// The next document.
    pub fn next_document(&mut self) -> Result<Option<Datum>, ArchiveError> {
        let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
        let keeps_microseconds = self.keeps_microseconds;
        let parsed = match self.next_text()? {
            None => return Ok(None),
            Some(text) if keeps_microseconds => keeping_microseconds(|| json::parse(text, limits)),
            Some(text) => json::parse(text, limits),
        };
        parsed.map(Some).map_err(|error| {
            let offset = match &error {
                DatumError::Json { offset, .. } => *offset,
                _ => 0,
            };
            self.splitter.document_error(offset, error.to_string())
        })
    }
}

impl<R: Read> Iterator for Documents<R> {
    type Item = Result<Datum, ArchiveError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_failed {
            return None;
        }
        let next = self.next_document();
        self.has_failed = next.is_err();
        next.transpose()
    }
}
