//! Reading documents from JSON text that arrives in parts.

use std::borrow::Cow;
use std::collections::BTreeMap;

use photondb_archive::{Splitter, Step};
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, DatumError, Text};

use super::digits::{LongIntegers, NumberSurvey, has_long_number, quote_infinities};
use super::exact::{has_field, rewrite, with_exact_values, with_exact_values_of_file, with_long_numbers};
use super::extended::{ExtendedJson, has_non_finite, unconverted_note};
use super::features::{FeatureFilter, are_features};
use super::geometry::Geometries;
use super::path::{DocumentPath, PathFilter};
use super::scan::{begins_with_mongodb_key, extended_json_type, has_more_values};
use super::tidy::{Tidied, tidy, tidy_with};
use super::wrapper;
use crate::declared::DeclaredColumn;
use crate::destination::{Destination, type_name};
use crate::error::FileError;
use crate::message::{Advice, Message, Occurrences, OptionName, SettingValue, excerpt, limited};
use crate::{Format, ReadOptions, Row};

/// The primary key in MongoDB, and that of a table by default.
const MONGODB_KEY: &str = "_id";
const DEFAULT_KEY: &str = "id";
/// An unreadable first document of this length in bytes may be a wrapper that is too long to be examined.
const LONG_WRAPPER_BYTES_MIN: usize = 1024 * 1024;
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
    /// Numbers that became strings, because a double cannot hold them.
    long_numbers: Occurrences,
    /// Documents in which `NaN` became null.
    non_finite: Occurrences,
    /// Finds the columns that a new table needs, in a first pass.
    survey: Option<NumberSurvey>,
    /// Converts MongoDB's Extended JSON, unless documents are imported as they are written.
    extended: Option<ExtendedJson>,
    /// Whether the user has said that the text is from MongoDB.
    is_extended_requested: bool,
    /// Whether that, or a document with MongoDB's key, has shown it.
    is_from_mongodb: bool,
    /// The first type of MongoDB in a document that is not known to be from there.
    unconverted: Option<&'static str>,
    /// Whether names and values are not fitted to declared columns.
    is_as_written: bool,
    /// Removes everything but the array or the map of the documents.
    path_filter: Option<PathFilter>,
    /// The field for the keys of a map.
    key_field: Text,
    /// Whether the user has chosen that field, and no document has come from a map.
    is_key_field_unused: bool,
    /// The first document, while it is not known whether others follow.
    held: Option<HeldWrapper>,
    /// Whether the splitter is at a document that was not returned yet.
    has_unread_document: bool,
    bytes_pushed: usize,
    primary_key: Option<&'static str>,
    /// The note about the only document, if it seems to contain the real ones.
    wrapper: Option<Message>,
    /// Notes about fields that have another type in the destination.
    mismatches: BTreeMap<Text, Message>,
}

/// A document that is only a wrapper if it is the whole file.
struct HeldWrapper {
    row: Row,
    text: Vec<u8>,
    path: DocumentPath,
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
        let is_collection = format != Format::Ndjson && options.documents.is_none() && are_features(head);
        let is_as_written = options.as_written || options.is_export && !options.extended_json;
        let table_key = options.destination.as_ref().map_or(DEFAULT_KEY, Destination::primary_key);
        let first_bracket = head.iter().find(|byte| matches!(byte, b'{' | b'['));
        let mut splitter = Splitter::new(name);
        if format == Format::Ndjson || options.documents.is_some() || options.may_be_empty {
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
            may_be_wrapper: format == Format::Json
                && !is_collection
                && !is_as_written
                && options.documents.is_none()
                && first_bracket == Some(&b'{'),
            count: 0,
            long_numbers: Occurrences::default(),
            survey: None,
            non_finite: Occurrences::default(),
            extended: (!is_as_written).then(|| ExtendedJson::new(options.extended_json)),
            is_extended_requested: options.extended_json,
            is_from_mongodb: options.extended_json,
            unconverted: None,
            is_as_written: options.as_written,
            path_filter: options.documents.clone().map(PathFilter::new),
            key_field: options.key_field.as_deref().unwrap_or(table_key).into(),
            is_key_field_unused: options.key_field.is_some(),
            held: None,
            has_unread_document: false,
            bytes_pushed: 0,
            primary_key: None,
            wrapper: None,
            mismatches: BTreeMap::new(),
        }
    }

    /// Makes it find the [`Self::needed_columns`]. Documents that are imported as they are written need none.
    pub fn with_survey(self) -> Self {
        Self { survey: self.extended.is_some().then(NumberSurvey::default), ..self }
    }

    /// The columns with which a new table keeps the numbers of the documents so far.
    pub fn needed_columns(&self) -> Vec<DeclaredColumn> {
        // The types of MongoDB are objects until they are converted.
        let survey = self.survey.as_ref().filter(|_| !self.is_from_mongodb);
        let found = survey.zip(self.destination.as_ref());
        found.map(|(survey, table)| survey.columns(table.primary_key())).unwrap_or_default()
    }

    /// Reads the documents for a table that also has these columns.
    pub fn with_columns(mut self, needed: &[DeclaredColumn]) -> Self {
        self.destination = self.destination.take().map(|table| {
            let columns = table.columns_with(needed);
            table.with_columns(columns)
        });
        self
    }

    /// Adds a part of the text.
    pub fn push(&mut self, text: &mut [u8]) {
        if let Some(filter) = &mut self.filter {
            filter.apply(text);
        }
        if let Some(filter) = &mut self.path_filter {
            filter.apply(text);
        }
        self.bytes_pushed += text.len();
        self.splitter.push(text);
    }

    /// Declares that no more text follows.
    pub fn finish(&mut self) {
        if let Some(filter) = &mut self.path_filter {
            filter.finish();
        }
        self.splitter.finish();
    }

    /// The line on which the last document begins, from 1.
    pub fn line(&self) -> u64 {
        self.splitter.line()
    }

    /// The field that the documents had as their primary key.
    pub fn primary_key(&self) -> Option<&'static str> {
        self.primary_key
    }

    /// The next document.
    pub fn next_row(&mut self) -> Result<NextRow, FileError> {
        let step =
            if std::mem::take(&mut self.has_unread_document) { Step::Document } else { self.advance()? };
        match (step, self.held.take_if(|_| step != Step::Incomplete)) {
            (Step::Incomplete, _) => return Ok(NextRow::Incomplete),
            (Step::End, None) => return Ok(NextRow::End),
            (Step::End, Some(held)) => self.open_wrapper(held),
            (Step::Document, Some(held)) => {
                self.has_unread_document = true;
                return Ok(self.counted(held.row));
            }
            (Step::Document, None) => {
                let row = self.read_document()?;
                let Some(path) = self.examine_wrapper(&row.document) else { return Ok(self.counted(row)) };
                self.held = Some(HeldWrapper { row, text: self.splitter.document().to_vec(), path });
            }
        }
        self.next_row()
    }

    fn advance(&mut self) -> Result<Step, FileError> {
        let step = self
            .splitter
            .advance()
            .map_err(|error| self.with_path_advice(FileError::json(&self.name, error)))?;
        match self.path_filter.as_ref().and_then(PathFilter::problem) {
            Some((line, text)) if step != Step::Document => {
                Err(FileError::advised(&self.name, line, Message::new(text).with(other_path())))
            }
            _ => Ok(step),
        }
    }

    /// Adds to the error about a long first document that its parts can be read one by one.
    fn with_path_advice(&self, error: FileError) -> FileError {
        match error.line_number() {
            Some(line)
                if self.may_be_wrapper && self.count == 0 && self.bytes_pushed >= LONG_WRAPPER_BYTES_MIN =>
            {
                FileError::advised(
                    &self.name,
                    line,
                    error.message(crate::message::plain_syntax).with(other_path()),
                )
            }
            _ => error,
        }
    }

    /// Returns the path of the real documents, if this one only wraps them. In case of doubt, it gets a note.
    fn examine_wrapper(&mut self, document: &Datum) -> Option<DocumentPath> {
        if !self.may_be_wrapper {
            return None;
        }
        if self.count > 0 {
            self.wrapper = None;
            return None;
        }
        let collections =
            wrapper::collections(document, self.destination.as_ref().map(Destination::primary_key));
        self.wrapper = wrapper::note(document, &collections);
        wrapper::whole_content(&collections).cloned()
    }

    /// Starts again with the documents inside the only one.
    fn open_wrapper(&mut self, HeldWrapper { row, mut text, path }: HeldWrapper) {
        self.wrapper = Some(wrapper::opened_note(&path));
        self.may_be_wrapper = false;
        self.long_numbers = Occurrences::default();
        self.survey = self.survey.take().map(|_| NumberSurvey::default());
        self.non_finite = Occurrences::default();
        self.extended = Some(ExtendedJson::new(self.is_extended_requested));
        self.unconverted = None;
        self.path_filter = Some(PathFilter::new(path));
        self.splitter = Splitter::new(&self.name).with_empty_allowed().with_document_bytes_max(text.len());
        self.push(&mut vec![b'\n'; row.line.saturating_sub(1) as usize]);
        self.push(&mut text);
        self.finish();
    }

    fn counted(&mut self, row: Row) -> NextRow {
        self.count += 1;
        if self.count == 1 && self.extended.as_ref().is_some_and(ExtendedJson::is_used) {
            let has_key = matches!(row.document.get(MONGODB_KEY), Some(Datum::String(_) | Datum::Number(_)));
            self.primary_key = (has_key && row.document.get(DEFAULT_KEY).is_none()).then_some(MONGODB_KEY);
        }
        if self.count <= COMPARED_DOCUMENTS_MAX {
            self.compare(&row.document);
        }
        NextRow::Row(row)
    }

    /// Parses and converts the last document of the splitter.
    fn read_document(&mut self) -> Result<Row, FileError> {
        let line = self.line();
        let text = self.splitter.document();
        if self.extended.is_some() && !self.is_from_mongodb {
            let kind = extended_json_type(text);
            self.is_from_mongodb = self.count == 0 && begins_with_mongodb_key(text)
                || kind.is_some() && has_field(text, MONGODB_KEY);
            self.unconverted = self.unconverted.or(kind.filter(|_| !self.is_from_mongodb));
        }
        if let Some(survey) = &mut self.survey {
            survey.add(text);
        }
        let exact = match self.destination.as_ref().map(Destination::columns) {
            Some(columns) if columns.is_empty() => Cow::Borrowed(text),
            Some(columns) if self.is_as_written => with_exact_values(text, columns),
            Some(columns) => with_exact_values_of_file(text, columns),
            None => Cow::Borrowed(text),
        };
        let replacement = match (self.extended.as_mut().filter(|_| self.is_from_mongodb), exact) {
            // The relaxed mode does not mark long integers.
            (Some(extended), exact) => Some(extended.quote_long_integers(&exact, line)),
            (None, Cow::Owned(exact)) => Some(exact),
            (None, Cow::Borrowed(_)) => None,
        };
        let mut document =
            self.parse(replacement.as_deref()).map_err(|error| self.with_path_advice(error))?;
        if self.is_from_mongodb {
            self.refuse_non_finite(&document, |_, value| has_non_finite(value))?;
        }
        if let Some(extended) = self.extended.as_mut().filter(|_| self.is_from_mongodb) {
            document =
                extended.document(document, line).map_err(|text| FileError::line(&self.name, line, text))?;
        }
        if let Some(geometries) = &mut self.geometries {
            document = geometries.convert(document, line);
        }
        if let Some(key) = self.path_filter.as_mut().and_then(PathFilter::next_key) {
            self.is_key_field_unused = false;
            document = self.with_key(document, key)?;
        }
        Ok(Row { document, line })
    }

    /// Adds the key that a document has in its map.
    fn with_key(&self, document: Datum, key: Text) -> Result<Datum, FileError> {
        match (document.get(&self.key_field), document) {
            (None, Datum::Object(object)) => {
                Ok(Datum::Object(object.with(self.key_field.clone(), Datum::String(key))))
            }
            (Some(own), _) if own.as_str() != Some(key.as_str()) && own.print() != key.as_str() => {
                let text = format!(
                    "the document with the key `{}` has another value in `{}`",
                    excerpt(&key),
                    excerpt(&self.key_field)
                );
                let advice = Advice::new(
                    OptionName::KeyField,
                    SettingValue::Placeholder("FIELD"),
                    "store the keys in another field",
                );
                Err(FileError::advised(&self.name, self.line(), Message::new(text).with(advice)))
            }
            (_, document) => Ok(document),
        }
    }

    /// Parses the text of the last document, or the text that replaces it.
    fn parse(&mut self, replacement: Option<&[u8]>) -> Result<Datum, FileError> {
        let text = replacement.unwrap_or(self.splitter.document());
        let line = self.splitter.line();
        if let Some(values_max) = self.values_max.filter(|values_max| has_more_values(text, *values_max)) {
            let text = format!("the document has more than {values_max} values");
            return Err(FileError::line(&self.name, line, text));
        }

        let column =
            |name: &str| self.destination.as_ref()?.columns().for_field(name, |other| has_field(text, other));
        let is_geometry = |name: &str| self.geometries.is_some() && matches!(name, "geometry" | "bbox");
        let long_integers = if self.extended.is_some() { LongIntegers::All } else { LongIntegers::Rounded };
        let mut exact = Cow::Borrowed(text);
        if has_long_number(text) {
            exact = rewrite(text, |name, value| match column(name) {
                Some(column) if self.is_as_written && column.has_json() => with_long_numbers(value),
                None if !is_geometry(name) => {
                    long_integers.quote(value, |number| self.long_numbers.add(line, || number.to_owned()))
                }
                _ => None,
            });
        }

        let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
        match json::parse(&exact, limits) {
            Err(DatumError::Json { .. }) => {}
            parsed => return parsed.map_err(|error| self.error(&exact, &error)),
        }

        let text = &*rewrite(&exact, |name, value| {
            if self.refuses_non_finite || column(name).is_some_and(|column| column.is_enforced) {
                return None;
            }
            quote_infinities(value, |name| self.long_numbers.add(line, || name.to_owned()))
        });
        let Tidied { text: tidied, non_finite } = tidy(text);
        let document = json::parse(&tidied, limits).map_err(|error| self.error(&tidied, &error))?;
        if non_finite.is_some() && self.destination.as_ref().is_some_and(|table| !table.columns().is_empty())
        {
            // The fields with such numbers are those that depend on their replacement.
            let other = json::parse(&tidy_with(text, b"0").text, limits).unwrap_or(Datum::Null);
            self.refuse_non_finite(&document, |name, value| other.get(name).as_ref() != Some(value))?;
        }
        match non_finite {
            Some(number) if self.refuses_non_finite => {
                let advice =
                    Advice::set(OptionName::Format, Format::Json.name(), "import it as null or a string");
                let message = Message::new(format!("JSON cannot express `{number}`")).with(advice);
                return Err(FileError::advised(&self.name, line, message));
            }
            Some(number) => self.non_finite.add(line, || number),
            None => {}
        }
        Ok(document)
    }

    /// Fails if a declared column would get null in the place of a number that is not finite.
    fn refuse_non_finite(
        &self,
        document: &Datum,
        has_one: impl Fn(&str, &Datum) -> bool,
    ) -> Result<(), FileError> {
        let (Some(table), Some(object)) = (&self.destination, document.as_object()) else { return Ok(()) };
        for (name, value) in object.iter() {
            let column = table.columns().for_field(&name, |other| object.contains_key(other));
            if column.is_some_and(|column| column.is_enforced) && has_one(&name, &value) {
                let text = format!("`{name}`: this column cannot store `NaN` and `Infinity`");
                return Err(FileError::line(&self.name, self.line(), text));
            }
        }
        Ok(())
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
            self.long_numbers.note("numbers that ReQL cannot hold", "these are imported as strings"),
            self.non_finite
                .note("documents with numbers that JSON cannot express", "these are imported as null"),
            self.wrapper.clone(),
            self.unconverted.map(unconverted_note),
            self.path_filter.as_ref().and_then(PathFilter::note),
            self.is_key_field_unused.then(|| {
                Message::new(format!("`{}` gets no keys, because no map is read", self.key_field))
                    .with(other_path())
            }),
        ];
        let crs = self.filter.as_ref().and_then(FeatureFilter::crs);
        let geometries = self.geometries.iter().flat_map(|geometries| geometries.notes(crs.as_ref()));
        let mismatches = limited(self.mismatches.values().cloned());
        let extended = self.extended.iter().flat_map(ExtendedJson::notes);
        notes.into_iter().flatten().chain(extended).chain(geometries).chain(mismatches).collect()
    }

    /// The error for the last document.
    fn error(&self, text: &[u8], error: &DatumError) -> FileError {
        let offset = if let DatumError::Json { offset, .. } = error { *offset } else { 0 };
        FileError::Json(self.splitter.document_error(offset, explained(text, self.line(), error)))
    }
}

fn other_path() -> Advice {
    Advice::new(
        OptionName::Documents,
        SettingValue::Placeholder("PATH"),
        "name the array or the map of the documents",
    )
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
    let is_from_shell = ["ObjectId(", "ISODate(", "NumberLong("].iter().any(|call| found.contains(call));
    let hint = if is_from_shell {
        " This is the syntax of MongoDB's shell: use mongoexport or EJSON.stringify."
    } else {
        ""
    };
    format!("invalid JSON at `{found}`{place}: {kind}{hint}")
}
