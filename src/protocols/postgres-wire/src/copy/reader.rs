//! Reading the rows of `COPY FROM`.

use photondb_sql_value::budget::Tally;
use photondb_sql_value::{Environment, Error, Result, SqlState, Value, parse_text};

use super::binary::BinaryRows;
use super::fields::Fields;
use super::format::Header;
use super::lines::Lines;
use super::{CopyFormat, END_MARKER, bad_format};

/// Number of characters of a line or value that an error quotes.
const QUOTED_CHARACTERS_MAX: usize = 100;

/// Turns the pieces of a file into rows.
pub struct CopyReader {
    format: CopyFormat,
    lines: Lines,
    /// Replaces the lines in the binary format.
    binary: Option<BinaryRows>,
    unescaped: Vec<u8>,
    has_seen_end_marker: bool,
    /// What follows the number of the line in the context of an error.
    culprit: String,
}

impl CopyReader {
    /// A reader at the start of a file.
    pub fn new(format: CopyFormat) -> Self {
        Self {
            binary: format.is_binary.then(BinaryRows::default),
            format,
            lines: Lines::default(),
            unescaped: Vec::new(),
            has_seen_end_marker: false,
            culprit: String::new(),
        }
    }

    /// Adds a piece of the file.
    pub fn push(&mut self, bytes: &[u8]) {
        if let Some(binary) = &mut self.binary {
            binary.push(bytes);
        } else if !self.has_seen_end_marker {
            self.lines.push(bytes, &self.format);
        }
    }

    /// Marks the end of the file, which completes its last row.
    pub fn finish(&mut self) {
        self.lines.is_complete = true;
    }

    /// The size of the input that no row has taken yet.
    pub fn pending_bytes(&self) -> usize {
        self.binary.as_ref().map_or_else(|| self.lines.pending_bytes(), BinaryRows::pending_bytes)
    }

    /// The next row, or `None` if none is complete.
    pub fn next_row(&mut self, environment: &dyn Environment) -> Result<Option<Vec<Value>>> {
        if let Some(binary) = &mut self.binary {
            let row = binary.next(&self.format.columns, self.lines.is_complete);
            self.lines.number = binary.rows + u64::from(row.is_err());
            return row;
        }
        while !self.has_seen_end_marker {
            let Some(line) = self.lines.next(&self.format)? else { break };
            if line == END_MARKER {
                self.has_seen_end_marker = true;
                break;
            }
            let header = std::mem::replace(&mut self.format.header, Header::Absent);
            let fields = Fields::new(line, &self.format, &mut self.unescaped);
            let row = match header {
                Header::Present => continue,
                Header::Matching => check_header(fields, &self.format).map(|()| None),
                Header::Absent => parse_row(fields, &self.format, environment, &mut self.culprit).map(Some),
            };
            match row {
                Ok(None) => {}
                Ok(row) => return Ok(row),
                Err(error) => {
                    let cause = Fields::new(line, &self.format, &mut self.unescaped).check_structure().err();
                    if self.culprit.is_empty() || cause.is_some() {
                        self.culprit =
                            format!(": \"{:.QUOTED_CHARACTERS_MAX$}\"", String::from_utf8_lossy(line));
                    }
                    return Err(with_likely_cause(cause.unwrap_or(error), line, &self.format));
                }
            }
        }
        Ok(None)
    }

    /// The number of the line in which the row that was just read begins.
    pub fn line_number(&self) -> u64 {
        self.lines.number
    }

    /// Where reading has failed, such as `line 2, column id: "x"`.
    pub fn error_context(&self) -> String {
        format!("line {}{}", self.lines.number, self.culprit)
    }
}

fn parse_row(
    mut fields: Fields<'_>,
    format: &CopyFormat,
    environment: &dyn Environment,
    culprit: &mut String,
) -> Result<Vec<Value>> {
    let mut row = Vec::with_capacity(format.columns.len());
    let mut memory = Tally::default();
    for column in &format.columns {
        let value = match fields.next(column)? {
            None => Value::Null,
            Some(text) => parse_text(text, column.ty, environment).inspect_err(|_| {
                *culprit = format!(", column {}: \"{text:.QUOTED_CHARACTERS_MAX$}\"", column.name);
            })?,
        };
        memory.add(value.size_bytes())?;
        row.push(value);
    }
    fields.finish().map(|()| row)
}

fn check_header(mut fields: Fields<'_>, format: &CopyFormat) -> Result<()> {
    for column in &format.columns {
        let name = fields.next(column)?.unwrap_or(&format.null);
        if name != column.name {
            return Err(bad_format(format!(
                "the header has \"{name:.QUOTED_CHARACTERS_MAX$}\" in place of \"{}\"",
                column.name
            )));
        }
    }
    fields.finish()
}

/// Adds a hint if the line looks as if the file had other options.
fn with_likely_cause(error: Error, line: &[u8], format: &CopyFormat) -> Error {
    let separates_columns =
        |delimiter: u8| line.split(|byte| *byte == delimiter).count() == format.columns.len();
    let delimiters = [(b';', "';'"), (b'\t', "E'\\t'"), (b',', "','"), (b'|', "'|'")];
    let delimiter = delimiters.iter().find(|(byte, _)| line.contains(byte) && separates_columns(*byte));
    let first_field = line.split(|byte| *byte == format.delimiter).next().unwrap_or_default();
    if line.contains(&0) {
        error.with_hint("The file may be UTF-16. Save it as UTF-8.")
    } else if error.state() == SqlState::CHARACTER_NOT_IN_REPERTOIRE {
        error.with_hint("Save the file as UTF-8, or add an option such as ENCODING 'WIN1252'.")
    } else if line.starts_with("\u{feff}".as_bytes()) {
        error.with_hint("The line begins with a byte order mark. Save the file without it.")
    } else if line.is_empty() {
        error.with_hint("An empty line counts as a row. Remove it.")
    } else if let Some((_, literal)) = delimiter.filter(|_| !separates_columns(format.delimiter)) {
        error.with_hint(format!("The file may need the option DELIMITER {literal}."))
    } else if format
        .columns
        .first()
        .is_some_and(|column| first_field.eq_ignore_ascii_case(column.name.as_bytes()))
    {
        error.with_hint("The line looks like a header. The option HEADER skips the first line of the file.")
    } else {
        error
    }
}
