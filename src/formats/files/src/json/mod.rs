//! Reading documents from JSON files in any supported arrangement.

mod documents;
mod exact;
mod extended;
mod features;
mod geometry;
mod lexer;
mod path;
mod scan;
mod tidy;
mod wrapper;

use std::io::Read;

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, DatumError};

pub use exact::{may_lose_digits, quote_numbers, with_exact_values};
pub use extended::quote_long_integers;
pub use features::are_features;
pub use path::DocumentPath;
pub use scan::{has_more_values, rounded_number};

use crate::error::FileError;
use crate::format::refuse_other_language;
use crate::message::Message;
use crate::source::Source;
use crate::text::{Encoding, TextReader, Transcoder};
use crate::{Description, Format, ReadOptions, Row, RowReader};
use documents::{JsonDocuments, NextRow};
use tidy::Tidied;

/// Number of bytes read at once.
const READ_BYTES: usize = 64 * 1024;

/// The documents of a JSON file.
pub struct JsonRows {
    name: String,
    input: TextReader<Box<dyn Read + Send>>,
    buffer: Vec<u8>,
    documents: JsonDocuments,
    description: Description,
    encoding_note: Option<Message>,
}

impl JsonRows {
    /// Opens a source. `name` is its name for errors.
    pub fn open(
        name: &str,
        source: &mut Source,
        format: Format,
        options: &ReadOptions,
    ) -> Result<Self, FileError> {
        let reading = |error| FileError::reading(name, error);
        let encoding = Encoding::find(name, source, options.encoding)?;
        let (head, _) = source.head().map_err(reading)?;
        let mut text = Vec::new();
        // Errors in the encoding are reported later, when the text is read.
        Transcoder::new(encoding).push(&head, false, &mut text).ok();
        if !text.trim_ascii_start().starts_with(b"{") && !text.trim_ascii_start().starts_with(b"[") {
            refuse_other_language(name, &String::from_utf8_lossy(&text))?;
        }
        Ok(Self {
            name: name.to_owned(),
            input: TextReader::new(source.open().map_err(reading)?, encoding),
            buffer: vec![0; READ_BYTES],
            documents: JsonDocuments::new(name, format, &text, options),
            encoding_note: encoding.note().filter(|_| options.encoding.is_none()),
            description: Description { encoding: encoding.name(), ..Description::default() },
        })
    }
}

impl RowReader for JsonRows {
    fn next_row(&mut self) -> Result<Option<Row>, FileError> {
        loop {
            match self.documents.next_row()? {
                NextRow::Row(row) => {
                    self.description.primary_key = self.documents.primary_key();
                    return Ok(Some(row));
                }
                NextRow::Incomplete => {
                    let read = self.input.read(&mut self.buffer);
                    let count = read.map_err(|error| FileError::reading(&self.name, error))?;
                    match self.buffer.get_mut(..count).filter(|text| !text.is_empty()) {
                        Some(text) => self.documents.push(text),
                        None => self.documents.finish(),
                    }
                }
                NextRow::End => return Ok(None),
            }
        }
    }

    fn description(&self) -> &Description {
        &self.description
    }

    fn notes(&self) -> Vec<Message> {
        self.documents.notes().into_iter().chain(self.encoding_note.clone()).collect()
    }
}

/// The notes for a text that [`parse_json`] has read as `value`, and that is stored as it is written.
/// Quick checks rule them out for nearly all texts, so that these are not read twice.
/// `primary_key` is that of the table which receives the documents.
pub fn notes_on_json(text: &[u8], value: &Datum, primary_key: &str) -> Vec<Message> {
    let mut notes = Vec::new();
    if rounded_number(text).is_some() {
        let options = ReadOptions { as_written: true, ..ReadOptions::default() };
        // Without the head of the text, features and wrappers are not looked for.
        let mut documents = JsonDocuments::new("", Format::Json, b"", &options);
        documents.push(&mut text.to_vec());
        documents.finish();
        while let Ok(NextRow::Row(_)) = documents.next_row() {}
        notes = documents.notes();
    }
    if let Some(kind) = scan::extended_json_type(text) {
        notes.push(extended::unconverted_note(kind));
    }
    notes.extend(wrapper::note(value, &wrapper::collections(value, Some(primary_key))));
    notes
}

/// Parses JSON that may contain comments, code fences and commas before closing brackets. Returns a
/// message if it is invalid.
pub fn parse_json(text: &[u8]) -> Result<Datum, String> {
    let parse = |text: &[u8]| {
        json::parse(text, ParseLimits::default())
            .map_err(|error| (documents::explained(text, 1, &error), error))
    };
    match parse(text) {
        Err((message, DatumError::Json { .. })) => match tidy::tidy(text) {
            // A number must not become null without a message to the user.
            Tidied { non_finite: Some(_), .. } => Err(message),
            Tidied { text, .. } => parse(&text).map_err(|(message, _)| message),
        },
        parsed => parsed.map_err(|(message, _)| message),
    }
}
