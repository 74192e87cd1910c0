//! The cells of a converted sheet. Each has a type of its own, and only strings have quotes.

use photondb_datum::Datum;
use photondb_datum::pseudo::{TIME_ZONE_UTC, parse_iso8601};

use super::column::{Column, Reading};
use super::facts::{ColumnFacts, Example, Sample};
use super::inference::serial_dates_note;
use super::layout::is_total_label;
use super::meaning::is_redundant;
use super::records::Record;
use super::survey::{FileRecords, Table};
use crate::destination::{Destination, type_name};
use crate::error::FileError;
use crate::message::{Advice, Message, Occurrences, excerpt};
use crate::value::ColumnType;

/// Replaces line breaks, so that the lines of the table are the rows of the sheet. XML forbids this character.
pub const LINE_BREAK: &str = "\u{ffff}";
/// Replaces carriage returns in the same way.
pub const CARRIAGE_RETURN: &str = "\u{fffe}";
const TYPES: [ColumnType; 4] = [ColumnType::String, ColumnType::Number, ColumnType::Bool, ColumnType::Time];

/// A cell with an error such as `#DIV/0!`.
pub struct ErrorCell {
    pub line: u64,
    /// Its position in its record.
    pub column: usize,
    pub error: calamine::CellErrorType,
}

/// The cell for a string of a sheet. One with only blanks is empty.
pub fn quote_sheet_text(text: &str) -> String {
    if text.trim().is_empty() {
        return String::new();
    }
    format!("\"{}\"", text.replace('"', "\"\"").replace('\n', LINE_BREAK).replace('\r', CARRIAGE_RETURN))
}

fn own_value(cell: &str, is_quoted: bool) -> Option<Datum> {
    match cell {
        "" => None,
        _ if is_quoted => Some(Datum::string(cell.replace(LINE_BREAK, "\n").replace(CARRIAGE_RETURN, "\r"))),
        "true" | "false" => Some(Datum::Bool(cell == "true")),
        _ => match cell.parse() {
            Ok(number) => Datum::number(number).ok(),
            Err(_) => parse_iso8601(cell, Some(TIME_ZONE_UTC)).ok(),
        },
    }
}

/// The value of a cell. It is converted if the user has chosen another type for its column.
pub fn value(column: &Column, cell: &str, is_quoted: bool) -> Result<Option<Datum>, String> {
    if let Some(declared) = &column.declared {
        return match own_value(cell, is_quoted) {
            None => Ok(declared.null()),
            Some(Datum::String(text)) => column.value(&text, true),
            Some(Datum::Number(_)) if declared.column.keeps_digits() => declared.column.parse(cell).map(Some),
            // Unlike the value, the text has the microseconds.
            Some(own)
                if own.is_time() && (declared.column.has_timestamps() || declared.column.has_texts()) =>
            {
                Ok(Some(Datum::string(cell)))
            }
            own => Ok(own),
        };
    }
    match own_value(cell, is_quoted) {
        Some(own) if column.reading != Reading::Literal && type_name(&own) != Some(column.type_name()) => {
            column.value(own.as_str().unwrap_or(cell), is_quoted)
        }
        own => Ok(own),
    }
}

/// The label of a row with only numbers after a text such as `Subtotal` or `North Total`.
fn total_label(record: &Record) -> Option<&str> {
    let mut cells = record.exact_cells().filter(|(cell, _)| !cell.is_empty());
    let (label, _) = cells.next().filter(|(_, is_text)| *is_text)?;
    let is_total =
        |word: &str| is_total_label(word) || word.trim_end_matches(':').eq_ignore_ascii_case("subtotal");
    (record.len() > 1 && cells.all(|(_, is_text)| !is_text) && label.split(' ').any(is_total))
        .then_some(label)
}

/// The first cell of each type in a column.
#[derive(Clone, Default)]
pub struct CellTypes([Example; TYPES.len()]);

impl CellTypes {
    /// Examines all columns of a table, and notes the totals among its rows.
    pub fn collect(
        table: &Table,
        mut records: FileRecords,
        notes: &mut Vec<Message>,
    ) -> Result<Vec<Self>, FileError> {
        let mut columns = vec![Self::default(); table.names.len()];
        let mut record = Record::default();
        let mut totals = Occurrences::default();
        while table.read_values(&mut records, &mut record)? {
            if let Some(label) = total_label(&record) {
                totals.add(record.line, || label.to_owned());
            }
            for (Self(examples), (cell, is_quoted)) in columns.iter_mut().zip(record.exact_cells()) {
                let found = own_value(cell, is_quoted).and_then(|value| type_name(&value));
                if let Some(position) = TYPES.iter().position(|kind| Some(kind.name()) == found) {
                    Sample::keep(&mut examples[position], cell, record.line);
                }
            }
        }
        notes.extend(
            totals.note("rows that may be totals", "these are imported, so sums may count values twice"),
        );
        Ok(columns)
    }

    /// The name of the column's type, and a note if it may not be the expected one.
    pub fn describe(
        &self,
        column: &Column,
        facts: &ColumnFacts,
        destination: Option<&Destination>,
    ) -> (&'static str, Option<Message>) {
        if column.reading != Reading::Literal {
            return (column.type_name(), None);
        }
        let name = excerpt(&column.name);
        let has_odd_cells = facts.missing > 0 || facts.infinite.is_some();
        let conversion = if has_odd_cells || facts.code.is_some() || facts.rounded.is_some() {
            None
        } else if facts.are_numbers()
            || facts.with_unit == facts.values && is_redundant(&column.name, &facts.unit)
        {
            Some(Advice::column_type(&column.name, ColumnType::Number, "import numbers"))
        } else {
            facts.are_dates().then(|| Advice::column_type(&column.name, ColumnType::Time, "import times"))
        };
        let mut found =
            TYPES.iter().zip(&self.0).filter_map(|(kind, example)| Some((kind.name(), example.as_ref()?)));
        match (found.next(), found.next()) {
            (Some((kind, first)), Some((other_kind, second))) => {
                let text = format!(
                    "`{name}` has cells of different types, which they keep: the {kind} `{}` on line {}, and the {other_kind} `{}` on line {}",
                    first.text, first.line, second.text, second.line
                );
                (
                    "mixed",
                    Some(
                        Message { text, advice: Vec::from_iter(conversion) }
                            .with(Advice::keep_text(&column.name)),
                    ),
                )
            }
            (Some((kind, first)), None) if kind == ColumnType::String.name() && conversion.is_some() => {
                let text = format!("`{name}` is text, because the workbook stores `{}` as text", first.text);
                (kind, Some(Message { text, advice: Vec::from_iter(conversion) }))
            }
            (Some((kind, _)), None) => {
                let dates =
                    serial_dates_note(&column.name, facts).filter(|_| kind == ColumnType::Number.name());
                (kind, destination.and_then(|known| known.mismatch(&column.name, kind)).or(dates))
            }
            (None, _) => (ColumnType::String.name(), None),
        }
    }
}
