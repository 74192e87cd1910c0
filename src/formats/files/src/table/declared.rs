//! The cells of columns that the table declares. They are read as `COPY` reads them, and beyond that with the
//! conventions of other countries.

use photondb_datum::Datum;
use photondb_table::ScalarType;

use super::column::{Column, Reading, without_text_mark};
use super::facts::is_null;
use super::number::{DecimalMark, plain_number, split_unit};
use super::records::trimmed;
use super::truth::any_truth;
use crate::declared::DeclaredColumn;
use crate::value::ColumnType;

/// How the cells of a declared column are read.
#[derive(Clone, Debug)]
pub struct DeclaredCells {
    pub column: DeclaredColumn,
    /// Whether blanks around a text without quotes belong to it.
    pub keeps_blanks: bool,
    /// Whether text that a spreadsheet would treat as a formula begins with an apostrophe.
    pub has_text_marks: bool,
}

/// The type whose conventions apply to the cells of a declared column.
pub fn kind_of(column: &DeclaredColumn) -> ColumnType {
    if column.column_type.is_array || column.has_json() {
        ColumnType::Json
    } else if column.has_numbers() {
        ColumnType::Number
    } else if column.has_dates() {
        ColumnType::Time
    } else if column.column_type.scalar == ScalarType::Boolean {
        ColumnType::Bool
    } else {
        ColumnType::String
    }
}

impl DeclaredCells {
    /// The value of an empty cell. Where null would be refused, the default takes its place.
    pub fn null(&self) -> Option<Datum> {
        (self.column.is_nullable || !self.column.has_default).then_some(Datum::Null)
    }

    /// The value of a cell, with the conventions that were found for its column. Returns a message if it does not fit.
    pub fn value(&self, found: &Column, cell: &str, is_quoted: bool) -> Result<Option<Datum>, String> {
        let declared = &self.column;
        let cell = if self.has_text_marks { without_text_mark(cell) } else { cell };
        let is_text = declared.has_texts() || declared.column_type.scalar == ScalarType::Bytea;
        if is_text && found.reading == Reading::Text {
            let cell = if is_quoted || self.keeps_blanks { cell } else { trimmed(cell) };
            if !is_quoted && (cell.is_empty() || found.has_nulls && cell == "null") {
                return Ok(self.null());
            }
            return declared.parse(cell).map(Some);
        }
        let cell = trimmed(cell);
        if cell.is_empty() || cell == "\\N" || is_null(cell) && (found.has_nulls || !declared.has_json()) {
            return Ok(self.null());
        }
        let value = match found.reading {
            Reading::Number(mark) => self.number(cell, mark, &found.unit),
            Reading::Time(order, _) => declared.parse_in_order(cell, Some(order)),
            Reading::Truth => {
                any_truth(cell).map_or_else(|| declared.parse(cell), |truth| Ok(Datum::Bool(truth)))
            }
            Reading::Text | Reading::Json | Reading::Literal => declared.parse(cell),
        };
        value.map(Some)
    }

    fn number(&self, cell: &str, mark: DecimalMark, unit: &str) -> Result<Datum, String> {
        let as_in_sql = self.column.parse(cell);
        if as_in_sql.is_ok() && (mark == DecimalMark::Point || !cell.contains('.')) {
            return as_in_sql;
        }
        let amount = split_unit(cell).filter(|(found, _)| *found == unit).map(|(_, amount)| amount);
        match plain_number(amount.as_deref().unwrap_or(cell), mark) {
            Some(plain) if plain.trim_end_matches('0').trim_end_matches('.') != cell => {
                self.column.parse(&plain)
            }
            _ => as_in_sql
                .and(Err(format!("`{cell}` has a point, but the numbers of the file have decimal commas"))),
        }
    }
}
