//! Reading documents from JSON files in any supported arrangement.

mod digits;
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

use crate::declared::DeclaredColumn;
use crate::destination::Destination;
use crate::error::FileError;
use crate::format::refuse_other_language;
use crate::message::{Advice, Message, OptionName, excerpt};
use crate::source::Source;
use crate::text::{Encoding, TextReader, Transcoder};
use crate::{Description, Format, ReadOptions, Row, RowReader};
use digits::{NUMBER_TAIL_BYTES, has_long_number};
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
}

impl JsonRows {
    /// Opens a source. `name` is its name for errors. Unless it is a pipe, the whole text is checked first.
    pub fn open(
        name: &str,
        source: &mut Source,
        format: Format,
        options: &ReadOptions,
    ) -> Result<Self, FileError> {
        let reading = |error| FileError::reading(name, error);
        let (head, _) = source.head().map_err(reading)?;
        let encoding = Encoding::for_file(name, &head, options.encoding)?;
        let mut text = Vec::new();
        Transcoder::new(encoding).push(&head, false, &mut text).map_err(|error| error.of_file(name))?;
        if !text.trim_ascii_start().starts_with(b"{") && !text.trim_ascii_start().starts_with(b"[") {
            refuse_other_language(name, &String::from_utf8_lossy(&text))?;
        }

        let start = |input, documents| Self {
            name: name.to_owned(),
            input: TextReader::new(input, encoding),
            buffer: vec![0; READ_BYTES],
            documents,
            description: Description { encoding: encoding.name(), ..Description::default() },
        };
        let mut needed_columns = Vec::new();
        if !source.is_pipe() {
            source.keep().map_err(reading)?;
            let input = TextReader::new(source.open_uncounted().map_err(reading)?, encoding);
            let has_long_numbers = check_text(input).map_err(reading)?;
            if has_long_numbers && options.destination.as_ref().is_some_and(Destination::is_planned) {
                let documents = JsonDocuments::new(name, format, &text, options).with_survey();
                needed_columns = start(source.open_uncounted().map_err(reading)?, documents).survey();
                needed_columns.retain(|column| options.wants(&column.name));
            }
        }

        let documents = JsonDocuments::new(name, format, &text, options).with_columns(&needed_columns);
        let mut rows = start(source.open().map_err(reading)?, documents);
        rows.description.needed_columns = needed_columns;
        Ok(rows)
    }

    /// The columns that a new table needs. An error ends the survey; it recurs when the documents are read.
    fn survey(mut self) -> Vec<DeclaredColumn> {
        while let Ok(Some(_)) = self.next_row() {}
        self.documents.needed_columns()
    }
}

/// Reads a text to its end, which fails if it is invalid in its encoding. Returns whether it may have long numbers.
fn check_text(mut input: impl Read) -> std::io::Result<bool> {
    let mut part = Vec::new();
    let mut has_long_numbers = false;
    while input.by_ref().take(READ_BYTES as u64).read_to_end(&mut part)? > 0 {
        has_long_numbers = has_long_numbers || has_long_number(&part);
        // A number may continue in the next part.
        part.drain(..part.len().saturating_sub(NUMBER_TAIL_BYTES));
    }
    Ok(has_long_numbers)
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
        let declared = self.description.needed_columns.iter().map(DeclaredColumn::needed_note);
        declared.chain(self.documents.notes()).collect()
    }
}

/// The notes for a text that [`parse_json`] has read as `value`, and that is stored as it is written.
/// `primary_key` is that of the table which receives the documents.
pub fn notes_on_json(text: &[u8], value: &Datum, primary_key: &str) -> Vec<Message> {
    let mut notes = Vec::new();
    if let Some(number) = rounded_number(text) {
        let advice = Advice::set(OptionName::Format, Format::Json.name(), "import them as strings");
        notes.push(
            Message::new(format!("the text has rounded integers, such as {}", excerpt(number))).with(advice),
        );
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
