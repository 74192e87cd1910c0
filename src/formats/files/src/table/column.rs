//! Converting the cells of a column to values.

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::{parse_iso8601, time};
use photondb_datum::{Datum, Text};

use super::declared::DeclaredCells;
use super::facts::{is_missing, is_null};
use super::moment::{DAYS_TO_1904, DateOrder, TIME_ZONE_DEFAULT, WrittenTime, compact_time, serial_time};
use super::number::{DecimalMark, WrittenNumber, split_unit};
use super::records::trimmed;
use super::truth::{any_truth, truth};
use crate::message::excerpt;
use crate::value::ColumnType;

/// The meaning of numbers in a column of times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeNumber {
    /// Seconds since 1970.
    Seconds,
    /// Milliseconds since 1970.
    Milliseconds,
    /// Spreadsheet dates: days since 1900.
    Days,
    /// The same in a workbook that counts from 1904.
    DaysFrom1904,
    /// Dates such as 20241231.
    Compact,
}

/// How cells are converted to values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    Text,
    Number(DecimalMark),
    Truth,
    Time(DateOrder, TimeNumber),
    Json,
    /// Numbers, booleans and JSON in the same column, as written by an export.
    Literal,
}

/// A column.
#[derive(Clone, Debug)]
pub struct Column {
    /// Its name.
    pub name: Text,
    /// How its cells are converted to values.
    pub reading: Reading,
    /// Whether the user has specified the type. Cells that do not match are then errors.
    pub is_given: bool,
    /// Whether `null` is a value, although the column contains text.
    pub has_nulls: bool,
    /// The common unit of all its numbers, such as `kg`.
    pub unit: String,
    /// Whether `""` is an empty string, because the file has no quotes where a value is missing.
    pub has_empty_texts: bool,
    /// How it is read if the table declares it. `reading` then only has the conventions of the file.
    pub declared: Option<DeclaredCells>,
}

impl Column {
    /// The value of a cell. Surrounding spaces are removed, except from text in quotes. `None` for
    /// an empty cell. Returns a message if it is invalid.
    pub fn value(&self, cell: &str, is_quoted: bool) -> Result<Option<Datum>, String> {
        if let Some(declared) = &self.declared {
            return declared.value(self, cell, is_quoted);
        }
        let is_text = self.reading == Reading::Text;
        let cell = if is_text && is_quoted { cell } else { trimmed(cell) };
        if cell.is_empty() {
            return Ok((is_text && is_quoted && self.has_empty_texts).then(|| Datum::from("")));
        }
        if !self.is_given && (!is_text || self.has_nulls) && is_null(cell) {
            return Ok(Some(Datum::Null));
        }
        if !self.is_given && !is_text && is_missing(cell) {
            return Ok(None);
        }
        let wrong = |what: &str| format!("`{}` is not a {what}", excerpt(cell));
        let value = match self.reading {
            Reading::Text => Datum::string(without_text_mark(cell)),
            Reading::Number(mark) => match WrittenNumber::read(cell).and_then(|number| number.value(mark)) {
                Some(value) => Datum::Number(value),
                None if !self.unit.is_empty() => match split_unit(cell) {
                    Some((unit, number)) if unit == self.unit => {
                        let number = WrittenNumber::read(&number).and_then(|number| number.value(mark));
                        Datum::Number(number.ok_or_else(|| wrong("number"))?)
                    }
                    _ => return Err(wrong("number")),
                },
                None if cell.parse::<f64>().is_ok() => return Err(wrong("finite number")),
                None => return Err(wrong("number")),
            },
            Reading::Truth => {
                Datum::Bool(any_truth(cell).ok_or_else(|| wrong("bool: true, false, yes, no, 1 or 0"))?)
            }
            Reading::Time(order, numbers) => read_time(cell, order, numbers).ok_or_else(|| {
                wrong("time: a date, ISO 8601, seconds since 1970, or a time as written by `export`")
            })?,
            Reading::Json => json::parse(cell.as_bytes(), ParseLimits::default())
                .map_err(|error| format!("`{}` is not valid JSON: {error}", excerpt(cell)))?,
            Reading::Literal => literal(cell).unwrap_or_else(|| Datum::string(cell)),
        };
        Ok(Some(value))
    }

    /// The name of the column's type.
    pub fn type_name(&self) -> &'static str {
        match self.reading {
            Reading::Text => ColumnType::String.name(),
            Reading::Number(_) => ColumnType::Number.name(),
            Reading::Truth => ColumnType::Bool.name(),
            Reading::Time(..) => ColumnType::Time.name(),
            Reading::Json | Reading::Literal => ColumnType::Json.name(),
        }
    }
}

/// Parses a number, a boolean or JSON, as written by an export.
pub fn literal(cell: &str) -> Option<Datum> {
    truth(cell)
        .map(Datum::Bool)
        .or_else(|| json::parse(cell.as_bytes(), ParseLimits::default()).ok())
        .filter(|value| !matches!(value, Datum::String(_)))
}

fn read_time(cell: &str, order: DateOrder, numbers: TimeNumber) -> Option<Datum> {
    if cell.starts_with('{') {
        let parsed = json::parse(cell.as_bytes(), ParseLimits::default()).ok()?;
        return parsed.is_time().then_some(parsed);
    }
    if let Some(written) = WrittenTime::read(cell) {
        return written.value(order);
    }
    if numbers == TimeNumber::Compact {
        return compact_time(cell);
    }
    let number = WrittenNumber::read(cell).and_then(|number| number.point.or(number.comma));
    match number {
        Some(days) if numbers == TimeNumber::Days => Some(serial_time(days)),
        Some(days) if numbers == TimeNumber::DaysFrom1904 => Some(serial_time(days + DAYS_TO_1904)),
        Some(milliseconds) if numbers == TimeNumber::Milliseconds => {
            Some(time(milliseconds / 1000.0, TIME_ZONE_DEFAULT))
        }
        Some(seconds) => Some(time(seconds, TIME_ZONE_DEFAULT)),
        None => parse_iso8601(cell, Some(TIME_ZONE_DEFAULT)).ok(),
    }
}

/// Whether a spreadsheet would treat a text as a formula. Leading apostrophes are ignored.
pub fn is_formula(text: &str) -> bool {
    let formula = text.trim_start_matches('\'');
    formula.len() > 1 && formula.starts_with(['=', '+', '-', '@', '\t', '\r'])
}

/// Removes the apostrophe that prevents a spreadsheet from treating a text as a formula.
pub fn without_text_mark(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|text| is_formula(text)).unwrap_or(cell)
}
