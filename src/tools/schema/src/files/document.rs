//! A TOML file as a value, with the line of each of its parts.

use std::collections::BTreeMap;

use photondb_catalog::{NameKind, check_name, check_sql_table_name};
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::keeping_microseconds;
use photondb_datum::{Datum, Text};
use photondb_reql::Ast;
use photondb_reql::text::TextQuery;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::error::Mistake;
use crate::model::fields;

/// Maximum size of a file.
pub const FILE_BYTES_MAX: usize = 16 << 20;
/// The only key of a table whose string is the JSON of a value that TOML lacks, such as null.
pub(super) const JSON_KEY: &str = "$value";
/// Larger whole numbers would be rounded.
pub(super) const EXACT_INTEGER_MAX: u64 = 1 << 53;

/// Decodes a file. It is UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it.
pub fn text_of_file(path: &str, bytes: &[u8]) -> Result<String, Mistake> {
    let text = photondb_files::decode(bytes, None).map_err(|error| {
        Mistake::new(path, error.line() as usize, "This is not Unicode. Save the file as UTF-8.")
    })?;
    Ok(text.into_owned())
}

/// Checks the size of a file, and unifies its line ends: a function must not differ between checkouts on Windows and elsewhere.
pub(super) fn normalized(path: &str, text: &str) -> Result<String, Mistake> {
    if text.len() > FILE_BYTES_MAX {
        return Err(Mistake::new(path, 1, format!("A file can have at most {FILE_BYTES_MAX} bytes.")));
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Where the parts of a file are. A *place* is a path such as `columns[2].type`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Source {
    pub file: String,
    lines: BTreeMap<String, usize>,
}

impl Source {
    pub(super) fn of_file(path: &str) -> Self {
        Self { file: path.to_owned(), lines: BTreeMap::new() }
    }

    pub(super) fn set_line(&mut self, place: &str, line: usize) {
        self.lines.entry(place.to_owned()).or_insert(line);
    }

    /// Lets a place of the long form, and those within it, have the lines of a place that the file has.
    pub(super) fn alias(&mut self, long: &str, written: &str) {
        let within = self
            .lines
            .range(written.to_owned()..)
            .map_while(|(place, line)| Some((place.strip_prefix(written)?, *line)));
        let places: Vec<_> = within.map(|(rest, line)| (format!("{long}{rest}"), line)).collect();
        places.into_iter().for_each(|(place, line)| self.set_line(&place, line));
    }

    /// The line of a place, or else of the nearest one around it.
    pub fn line(&self, mut place: &str) -> usize {
        loop {
            if let Some(line) = self.lines.get(place) {
                return *line;
            }
            let Some(end) = place.rfind(['.', '[']) else { return 1 };
            place = &place[..end];
        }
    }

    pub fn mistake(&self, place: &str, message: impl Into<String>) -> Mistake {
        Mistake::new(&self.file, self.line(place), message)
    }

    /// Finds the line for a message of the server's parsers about a setting. They quote places and keys in backticks.
    pub(super) fn locate(&self, setting: &str, message: &impl ToString) -> Mistake {
        let message = message.to_string();
        let mut place = setting.to_owned();
        let quoted: Vec<&str> = message.split('`').skip(1).step_by(2).collect();

        // The place comes first. A wrong key follows it, or else the list of the right ones.
        let last = quoted.last().filter(|last| message.ends_with(&format!("found `{last}`.")));
        for word in quoted.first().into_iter().chain(last.or(quoted.get(1))) {
            let is_within = word.strip_prefix(setting).is_some_and(|rest| rest.starts_with(['.', '[']));
            let key = format!(".{word}");
            let mut inner =
                self.lines.keys().filter(|known| known.starts_with(&place) && known.ends_with(&key));
            if is_within || place.is_empty() {
                place = (*word).to_owned();
            } else if let Some(found) = inner.next() {
                place = found.clone();
            }
        }
        self.mistake(&place, message)
    }
}

/// A parsed file.
pub(super) struct Document {
    pub root: Datum,
    pub source: Source,
}

impl Document {
    pub fn parse(path: &str, text: &str) -> Result<Self, Mistake> {
        let text = normalized(path, text)?;
        let mut converter = Converter {
            line_ends: text.match_indices('\n').map(|(offset, _)| offset).collect(),
            source: Source::of_file(path),
            text: &text,
        };
        let table = DeTable::parse(&text).map_err(|error| {
            let line = converter.line_at(error.span().map_or(0, |span| span.start));
            Mistake::new(path, line, format!("This is not TOML: {}.", error.message()))
        })?;
        let root = converter.table("", table.get_ref())?;
        Ok(Self { root, source: converter.source })
    }

    /// The name of its database or table. By default, it is that of the file.
    pub fn name(&self, kind: NameKind, file_name: &str) -> Result<String, Mistake> {
        let name = self.text("name", self.root.get("name"))?.unwrap_or_else(|| file_name.to_owned());
        self.check_name(kind, &name, "name")?;
        Ok(name)
    }

    pub fn check_name(&self, kind: NameKind, name: &str, place: &str) -> Result<(), Mistake> {
        let checked =
            if kind == NameKind::Table { check_sql_table_name(name) } else { check_name(kind, name) };
        checked.map_err(|error| self.source.mistake(place, error.to_string()))
    }

    pub fn repeats(&self, name: &str, other: &Source) -> Mistake {
        self.source.mistake("name", format!("{} describes `{name}`, too.", other.file))
    }

    pub fn expected(&self, place: &str, what: &str) -> Mistake {
        self.source.mistake(place, format!("In `{place}`: Expected {what}."))
    }

    pub fn text(&self, place: &str, value: Option<Datum>) -> Result<Option<String>, Mistake> {
        let text = |value: Datum| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
        value
            .map(|value| text(value).ok_or_else(|| self.expected(place, "a string that is not empty")))
            .transpose()
    }

    pub fn flag(&self, place: &str, value: Option<Datum>) -> Result<Option<bool>, Mistake> {
        value.map(|value| value.as_bool().ok_or_else(|| self.expected(place, "true or false"))).transpose()
    }

    /// The fields of a table of TOML that may be missing.
    pub fn fields(&self, place: &str, value: Option<Datum>) -> Result<Vec<(Text, Datum)>, Mistake> {
        match value {
            Some(value) if !value.is_plain_object() => Err(self.expected(place, "keys with values")),
            value => Ok(fields(value)),
        }
    }

    /// Fails unless a value is a table of TOML with only `known` keys.
    pub fn check_keys(&self, place: &str, value: &Datum, known: &[&str]) -> Result<(), Mistake> {
        let fields = self.fields(place, Some(value.clone()))?;
        let Some((key, _)) = fields.iter().find(|(key, _)| !known.contains(&key.as_str())) else {
            return Ok(());
        };
        let within = if place.is_empty() { String::new() } else { format!("In `{place}`: ") };
        let message = format!("{within}Unexpected key `{key}`. The keys are {}.", known.join(", "));
        Err(self.source.mistake(&child(place, key), message))
    }

    /// Parses the ReQL in a string.
    pub fn query(&self, place: &str, text: &str) -> Result<Ast, Mistake> {
        TextQuery::parse(text).map(|query| query.ast).map_err(|error| {
            let line = match self.source.lines.get(&content_place(place)) {
                Some(first) => {
                    first + text.bytes().take(error.span.start).filter(|byte| *byte == b'\n').count()
                }
                None => self.source.line(place),
            };
            Mistake::new(&self.source.file, line, format!("In `{place}`: {}", error.message))
        })
    }
}

pub(super) fn child(place: &str, key: &str) -> String {
    if place.is_empty() { key.to_owned() } else { format!("{place}.{key}") }
}

/// The place of the first character in a string of several lines.
fn content_place(place: &str) -> String {
    format!("{place}[text]")
}

struct Converter<'a> {
    text: &'a str,
    line_ends: Vec<usize>,
    source: Source,
}

impl Converter<'_> {
    fn line_at(&self, offset: usize) -> usize {
        self.line_ends.partition_point(|end| *end < offset) + 1
    }

    fn table(&mut self, place: &str, table: &DeTable<'_>) -> Result<Datum, Mistake> {
        let mut fields = Vec::new();
        for (key, value) in table {
            let place = child(place, key.get_ref());
            self.source.lines.insert(place.clone(), self.line_at(key.span().start));
            if key.get_ref() == "$reql_type$" {
                return Err(self
                    .source
                    .mistake(&place, format!("Write such a value as JSON in `{JSON_KEY}`.")));
            }
            fields.push((Text::from(key.get_ref().as_ref()), self.value(&place, value)?));
        }

        match fields.as_slice() {
            [(key, Datum::String(text))] if key.as_str() == JSON_KEY && !place.is_empty() => {
                keeping_microseconds(|| json::parse(text.as_bytes(), ParseLimits::default()))
                    .map_err(|error| self.source.mistake(place, format!("In `{place}`: {error}")))
            }
            _ => Ok(Datum::object(fields)),
        }
    }

    fn value(&mut self, place: &str, value: &Spanned<DeValue<'_>>) -> Result<Datum, Mistake> {
        let invalid = |problem: &str| self.source.mistake(place, format!("In `{place}`: {problem}"));
        match value.get_ref() {
            DeValue::Boolean(flag) => Ok(Datum::Bool(*flag)),
            DeValue::Datetime(time) => Ok(time.to_string().into()),
            DeValue::Integer(digits) => match i64::from_str_radix(digits.as_str(), digits.radix()) {
                Ok(number) if number.unsigned_abs() <= EXACT_INTEGER_MAX => Ok(Datum::Number(number as f64)),
                _ => Err(invalid("Write a whole number beyond 2^53 as a string.")),
            },
            DeValue::Float(digits) => match digits.as_str().parse::<f64>() {
                Ok(number) if number.is_finite() => Ok(Datum::Number(number)),
                _ => Err(invalid("Expected a finite number.")),
            },
            DeValue::String(text) => {
                let written = self.text.get(value.span()).unwrap_or_default();
                if written.contains('\n') {
                    // A line break directly after the quotes is no part of the string.
                    let skipped = usize::from(written.get(3..4) == Some("\n"));
                    self.source
                        .lines
                        .insert(content_place(place), self.line_at(value.span().start) + skipped);
                }
                Ok(Datum::from(text.as_ref()))
            }
            DeValue::Array(elements) => {
                let mut converted = Vec::new();
                for (position, element) in elements.iter().enumerate() {
                    let place = format!("{place}[{position}]");
                    self.source.lines.insert(place.clone(), self.line_at(element.span().start));
                    converted.push(self.value(&place, element)?);
                }
                Ok(Datum::array(converted))
            }
            DeValue::Table(table) => self.table(place, table),
        }
    }
}
