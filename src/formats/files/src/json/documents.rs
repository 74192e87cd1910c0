//! Reading documents from JSON text that arrives in parts.

use std::collections::BTreeMap;

use photondb_archive::{Splitter, Step};
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, DatumError, Text};

use super::features::{FeatureFilter, are_features};
use super::geometry::Geometries;
use super::scan::{extended_json_type, has_more_values, rounded_number};
use super::tidy::{Tidied, tidy};
use super::wrapper;
use crate::destination::{Destination, type_name};
use crate::error::FileError;
use crate::message::{Advice, Message, Occurrences, OptionName, limited};
use crate::{Format, ReadOptions, Row};

/// Number of documents whose fields are compared with those of the destination.
const COMPARED_DOCUMENTS_MAX: u64 = 1000;
/// Maximum number of characters of the text in the message about an error.
const SHOWN_CHARACTERS_MAX: usize = 40;

/// The documents of a JSON text in any supported arrangement.
pub struct JsonDocuments {
    name: String,
    splitter: Splitter,
    /// Removes everything but the features of a GeoJSON collection.
    filter: Option<FeatureFilter>,
    /// Converts geometry, if the documents are features.
    geometries: Option<Geometries>,
    destination: Option<Destination>,
    values_max: Option<usize>,
    refuses_non_finite: bool,
    /// Whether the text begins with an object, which may be a wrapper around the documents.
    may_be_wrapper: bool,
    /// Number of documents so far.
    count: u64,
    /// Whole numbers that lost precision.
    rounded: Occurrences,
    /// Numbers that JSON cannot express.
    non_finite: Occurrences,
    /// Values in MongoDB's Extended JSON.
    extended: Occurrences,
    /// The note about the only document, if it seems to contain the real ones.
    wrapper: Option<Message>,
    /// Notes about fields that have another type in the destination.
    mismatches: BTreeMap<Text, Message>,
}

/// The result of [`JsonDocuments::next_row`].
pub enum NextRow {
    /// The next document.
    Row(Row),
    /// More text is needed.
    Incomplete,
    /// There are no more documents.
    End,
}

impl JsonDocuments {
    /// `name` is the name of the source for errors, and `head` the start of the text.
    pub fn new(name: &str, format: Format, head: &[u8], options: &ReadOptions) -> Self {
        let is_collection = format != Format::Ndjson && are_features(head);
        let first_bracket = head.iter().find(|byte| matches!(byte, b'{' | b'['));
        let mut splitter = Splitter::new(name);
        if format == Format::Ndjson {
            splitter = splitter.with_empty_allowed();
        }
        if let Some(bytes) = options.document_bytes_max {
            splitter = splitter.with_document_bytes_max(bytes);
        }
        Self {
            name: name.to_owned(),
            splitter,
            filter: is_collection.then(FeatureFilter::default),
            geometries: (is_collection || format == Format::GeoJson).then(Geometries::default),
            destination: options.destination.clone(),
            values_max: options.document_values_max,
            refuses_non_finite: options.refuses_non_finite,
            may_be_wrapper: format == Format::Json && !is_collection && first_bracket == Some(&b'{'),
            count: 0,
            rounded: Occurrences::default(),
            non_finite: Occurrences::default(),
            extended: Occurrences::default(),
            wrapper: None,
            mismatches: BTreeMap::new(),
        }
    }

    /// Adds a part of the text.
    pub fn push(&mut self, text: &mut [u8]) {
        if let Some(filter) = &mut self.filter {
            filter.apply(text);
        }
        self.splitter.push(text);
    }

    /// Declares that no more text follows.
    pub fn finish(&mut self) {
        self.splitter.finish();
    }

    /// The line on which the last document begins, from 1.
    pub fn line(&self) -> u64 {
        self.splitter.line()
    }

    /// The next document.
    pub fn next_row(&mut self) -> Result<NextRow, FileError> {
        match self.splitter.advance().map_err(|error| FileError::json(&self.name, error))? {
            Step::Document => {}
            Step::Incomplete => return Ok(NextRow::Incomplete),
            Step::End => return Ok(NextRow::End),
        }
        let line = self.line();
        let mut document = self.parse()?;
        if let Some(kind) = extended_json_type(self.splitter.document()) {
            self.extended.add(line, || kind.to_owned());
            self.check_extended_key(&document)?;
        }
        if let Some(geometries) = &mut self.geometries {
            document = geometries.convert(document, line);
        }
        self.count += 1;
        let key = self.destination.as_ref().map(Destination::primary_key);
        self.wrapper =
            (self.may_be_wrapper && self.count == 1).then(|| wrapper::note(&document, key)).flatten();
        if self.count <= COMPARED_DOCUMENTS_MAX {
            self.compare(&document);
        }
        Ok(NextRow::Row(Row { document, line }))
    }

    /// Parses the text of the last document.
    fn parse(&mut self) -> Result<Datum, FileError> {
        let (text, line) = (self.splitter.document(), self.splitter.line());
        if let Some(values_max) = self.values_max.filter(|values_max| has_more_values(text, *values_max)) {
            let text = format!("the document has more than {values_max} values");
            return Err(FileError::line(&self.name, line, text));
        }
        if let Some(number) = rounded_number(text) {
            self.rounded.add(line, || number.to_owned());
        }
        let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
        match json::parse(text, limits) {
            Err(DatumError::Json { .. }) => {}
            parsed => return parsed.map_err(|error| self.error(text, &error)),
        }
        let Tidied { text, non_finite } = tidy(text);
        let document = json::parse(&text, limits).map_err(|error| self.error(&text, &error))?;
        match non_finite {
            Some(number) if self.refuses_non_finite => {
                let advice = Advice::set(OptionName::Format, Format::Json.name(), "import it as null");
                let message = Message::new(format!("JSON cannot express `{number}`")).with(advice);
                return Err(FileError::advised(&self.name, line, message));
            }
            Some(number) => self.non_finite.add(line, || number),
            None => {}
        }
        Ok(document)
    }

    /// Fails if the primary key is a value of MongoDB, such as `{"$oid": …}`.
    fn check_extended_key(&self, document: &Datum) -> Result<(), FileError> {
        let Some(key) = self.destination.as_ref().map(Destination::primary_key) else { return Ok(()) };
        if !document.get(key).is_some_and(|value| value.is_plain_object()) {
            return Ok(());
        }
        let text = format!(
            "`{key}` on line {} is an object in MongoDB's Extended JSON, which cannot be a primary key: choose another key, or export `{key}` as a string",
            self.line()
        );
        Err(FileError::whole(&self.name, text))
    }

    /// Notes the fields of a document that have another type in the destination.
    fn compare(&mut self, document: &Datum) {
        let Some(destination) = self.destination.as_ref().filter(|known| !known.is_empty()) else { return };
        for (field, value) in document.as_object().into_iter().flat_map(|object| object.iter()) {
            if let Some(note) = type_name(&value).and_then(|kind| destination.mismatch(&field, kind)) {
                self.mismatches.entry(field).or_insert(note);
            }
        }
    }

    /// Messages about results that users may not expect.
    pub fn notes(&self) -> Vec<Message> {
        let notes = [
            self.rounded.note("documents with rounded integers", "write them as strings to keep them exact"),
            self.non_finite
                .note("documents with numbers that JSON cannot express", "these are imported as null"),
            self.extended.note(
                "documents with values in MongoDB's Extended JSON",
                "these are imported as objects, not as the ids, times or numbers that they stand for",
            ),
            self.wrapper.clone(),
        ];
        let crs = self.filter.as_ref().and_then(FeatureFilter::crs);
        let geometries = self.geometries.iter().flat_map(|geometries| geometries.notes(crs.as_ref()));
        let mismatches = limited(self.mismatches.values().cloned());
        notes.into_iter().flatten().chain(geometries).chain(mismatches).collect()
    }

    /// The error for the last document.
    fn error(&self, text: &[u8], error: &DatumError) -> FileError {
        let offset = if let DatumError::Json { offset, .. } = error { *offset } else { 0 };
        FileError::Json(self.splitter.document_error(offset, explained(text, self.line(), error)))
    }
}

/// Explains an error in a JSON text with the invalid part. `first_line` is the line on which the text
/// begins.
pub fn explained(text: &[u8], first_line: u64, error: &DatumError) -> String {
    let DatumError::Json { kind, offset, .. } = error else { return error.to_string() };
    let (before, after) = text.split_at_checked(*offset).unwrap_or((text, &[]));
    let after = after.get(..SHOWN_CHARACTERS_MAX * size_of::<char>()).unwrap_or(after);
    let found = String::from_utf8_lossy(after.split(|byte| *byte == b'\n').next().unwrap_or(after));
    let found: String = found.trim_end().chars().take(SHOWN_CHARACTERS_MAX).collect();
    let place = match before.iter().filter(|byte| **byte == b'\n').count() as u64 {
        0 => String::new(),
        lines => format!(" on line {}", first_line + lines),
    };
    format!("invalid JSON at `{found}`{place}: {kind}")
}
