//! Writes a table as the only sheet of a workbook. What its numbers and dates cannot hold exactly is text.

use std::fs::File;
use std::path::Path;

use photondb_datum::pseudo::{epoch_microseconds, epoch_time};
use photondb_datum::{Datum, json};
use photondb_files::{DeclaredColumn, FINE_TIME_FORMAT, scaled_format, serial_of_time};
use photondb_table::ScalarType;
use rust_xlsxwriter::{Format, Workbook, Worksheet, XlsxError};

use super::FileWriter;
use super::losses::Losses;
use super::table_file::TableFile;
use crate::command_error::CommandError;

/// The limits of a sheet.
const ROWS_MAX: u32 = 1_048_576;
const COLUMNS_MAX: usize = 16_384;
const SHEET_NAME_CHARACTERS_MAX: usize = 31;
/// Wide enough for a date with its time, which would otherwise be shown as `###`.
const COLUMN_WIDTH: f64 = 24.0;
const DAY_SECONDS: f64 = 86_400.0;

/// The content of a cell.
enum Cell {
    Empty,
    Text(String),
    Number(f64),
    /// A decimal, with the format that shows its trailing zeros.
    Scaled(f64, String),
    Bool(bool),
    /// Days, in one of the [`TimeFormat`]s.
    Time(f64, TimeFormat),
}

#[derive(Clone, Copy)]
enum TimeFormat {
    Date,
    Seconds,
    Milliseconds,
    Microseconds,
    OfDay,
}

/// The patterns of the [`TimeFormat`]s, in their order.
const TIME_PATTERNS: [&str; 5] =
    ["yyyy-mm-dd", "yyyy-mm-dd hh:mm:ss", "yyyy-mm-dd hh:mm:ss.000", FINE_TIME_FORMAT, "hh:mm:ss"];

/// Writes the rows of a table. They go to a temporary file until the end.
pub struct WorkbookFile<'a> {
    out: &'a mut File,
    workbook: Workbook,
    columns: Vec<Column<'a>>,
    time_formats: [Format; TIME_PATTERNS.len()],
    row: u32,
    losses: Losses,
}

struct Column<'a> {
    name: &'a str,
    declared: Option<&'a DeclaredColumn>,
    is_json: bool,
}

impl<'a> WorkbookFile<'a> {
    /// Begins the sheet with the names of the columns. `folder` is for the temporary file.
    pub fn new(
        out: &'a mut File,
        file: &'a TableFile<'a>,
        json_columns: &[String],
        folder: &Path,
    ) -> Result<Self, CommandError> {
        if file.columns.len() > COLUMNS_MAX {
            return Err(CommandError::Refused(format!(
                "a sheet has at most {COLUMNS_MAX} columns; use --fields"
            )));
        }
        let columns = file.columns.iter().zip(file.declarations());
        let columns =
            columns.map(|(name, declared)| Column { name, declared, is_json: json_columns.contains(name) });
        let mut workbook = Workbook::new();
        workbook.set_tempdir(folder).map_err(refused)?;
        begin_sheet(workbook.add_worksheet_with_constant_memory().map_err(refused)?, file)
            .map_err(refused)?;
        Ok(Self {
            out,
            workbook,
            columns: columns.collect(),
            time_formats: TIME_PATTERNS.map(|pattern| Format::new().set_num_format(pattern)),
            row: 0,
            losses: Losses::default(),
        })
    }
}

fn begin_sheet(sheet: &mut Worksheet, file: &TableFile<'_>) -> Result<(), XlsxError> {
    // The sheet keeps its default name if Excel does not allow that of the table.
    sheet.set_name(file.table.table.chars().take(SHEET_NAME_CHARACTERS_MAX).collect::<String>()).ok();
    sheet.set_freeze_panes(1, 0)?;
    let bold = Format::new().set_bold();
    for (position, name) in (0..).zip(&file.columns) {
        sheet.set_column_width(position, COLUMN_WIDTH)?;
        sheet.write_string_with_format(0, position, name, &bold)?;
    }
    Ok(())
}

fn refused(error: XlsxError) -> CommandError {
    CommandError::Refused(error.to_string())
}

impl FileWriter for WorkbookFile<'_> {
    fn push(&mut self, document: Datum) -> Result<(), CommandError> {
        self.row += 1;
        let row = self.row;
        if row >= ROWS_MAX {
            return Err(CommandError::Refused(format!(
                "a sheet has at most {ROWS_MAX} rows; use another format"
            )));
        }
        let sheet = self.workbook.worksheet_from_index(0).map_err(refused)?;
        let mut is_empty = true;
        for (position, column) in (0..).zip(&self.columns) {
            let Some(value) = document.get(column.name) else { continue };
            let in_column = |text: String| CommandError::Refused(format!("`{}`: {text}", column.name));
            let written = match column.cell(&value, &mut self.losses).map_err(in_column)? {
                Cell::Empty => continue,
                Cell::Text(text) => sheet.write_string(row, position, text),
                Cell::Number(number) => sheet.write_number(row, position, number),
                Cell::Scaled(number, format) => sheet.write_number_with_format(
                    row,
                    position,
                    number,
                    &Format::new().set_num_format(format),
                ),
                Cell::Bool(flag) => sheet.write_boolean(row, position, flag),
                Cell::Time(days, format) => {
                    sheet.write_number_with_format(row, position, days, &self.time_formats[format as usize])
                }
            };
            written.map_err(|error| in_column(error.to_string()))?;
            is_empty = false;
        }
        if let Some(first) = self.columns.first().filter(|_| is_empty) {
            self.losses.add(first.name, "rows without any value are empty lines, which an import skips");
        }
        Ok(())
    }

    fn finish(mut self: Box<Self>) -> Result<Losses, CommandError> {
        self.workbook.save_to_writer(&mut *self.out).map_err(refused)?;
        Ok(self.losses)
    }
}

impl Column<'_> {
    /// The cell for a stored value. Returns a message if there is none.
    fn cell(&self, value: &Datum, losses: &mut Losses) -> Result<Cell, String> {
        let as_json = || json::to_string(value).map(Cell::Text).map_err(|error| error.to_string());
        let cell = match (self.declared, value) {
            (Some(_), Datum::Null) => Cell::Empty,
            (Some(declared), _) => self.declared_cell(declared, value, losses)?,
            _ if self.is_json => as_json()?,
            (None, Datum::Null) => {
                losses.add(self.name, "nulls are empty cells, like missing values");
                Cell::Empty
            }
            (None, Datum::String(text)) => Cell::Text(text.to_string()),
            (None, Datum::Number(number)) => Cell::Number(*number),
            (None, Datum::Bool(flag)) => Cell::Bool(*flag),
            (None, _) => {
                losses.add_zone(self.name, value);
                self.time_cell(value, losses).map_or_else(as_json, Ok)?
            }
        };
        match &cell {
            Cell::Text(text) if text.contains(['\u{fffe}', '\u{ffff}']) => {
                return Err("a workbook cannot hold the characters U+FFFE and U+FFFF".to_owned());
            }
            Cell::Text(text) if text.trim().is_empty() => {
                losses.add(self.name, "texts that are empty or blank are imported as missing values");
            }
            _ => {}
        }
        Ok(cell)
    }

    fn declared_cell(
        &self,
        declared: &DeclaredColumn,
        value: &Datum,
        losses: &mut Losses,
    ) -> Result<Cell, String> {
        let text = || declared.text(value).map(Cell::Text);
        match value {
            _ if declared.column_type.is_array || declared.has_json() => text(),
            Datum::Bool(flag) => Ok(Cell::Bool(*flag)),
            Datum::Number(number) if declared.column_type.scalar != ScalarType::BigInt => {
                Ok(Cell::Number(*number))
            }
            // NaN and the infinities.
            _ if declared.has_floats() => text(),
            _ if declared.has_numbers() => {
                let digits = declared.text(value)?;
                let fraction = digits.split_once('.').map_or("", |(_, fraction)| fraction);
                let has_zeros = declared.keeps_digits() && fraction.ends_with('0');
                Ok(match (short_number(&digits), scaled_format(fraction.len())) {
                    (Some(number), _) if !has_zeros => Cell::Number(number),
                    (Some(number), Some(format)) => Cell::Scaled(number, format),
                    _ => {
                        losses.add(self.name, "numbers with more than 15 digits are written as text");
                        Cell::Text(digits)
                    }
                })
            }
            _ if declared.has_dates() => match self.time_cell(value, losses) {
                Some(Cell::Time(days, _)) if !declared.has_timestamps() => {
                    Ok(Cell::Time(days, TimeFormat::Date))
                }
                cell => cell.map_or_else(text, Ok),
            },
            Datum::String(clock) if declared.column_type.scalar == ScalarType::Time => seconds_of_day(clock)
                .map_or_else(text, |seconds| Ok(Cell::Time(seconds / DAY_SECONDS, TimeFormat::OfDay))),
            Datum::String(own) if declared.has_texts() => Ok(Cell::Text(own.to_string())),
            _ => text(),
        }
    }

    /// The cell for a time, if a workbook has an exact date for it.
    fn time_cell(&self, value: &Datum, losses: &mut Losses) -> Option<Cell> {
        let microseconds = epoch_microseconds(epoch_time(value.as_object().filter(|_| value.is_time())?));
        let Some((microseconds, days)) = microseconds.zip(microseconds.and_then(serial_of_time)) else {
            losses.add(self.name, "times that have no exact date in a workbook are written as text");
            return None;
        };
        let format = if microseconds % 1_000_000 == 0 {
            TimeFormat::Seconds
        } else if microseconds % 1000 == 0 {
            TimeFormat::Milliseconds
        } else {
            losses.add(self.name, "times have microseconds, which other programs round");
            TimeFormat::Microseconds
        };
        Some(Cell::Time(days, format))
    }
}

/// The value of a decimal of which spreadsheets keep all digits.
fn short_number(text: &str) -> Option<f64> {
    let digits = text.replace(['-', '.'], "");
    let is_short = digits.trim_matches('0').len() <= f64::DIGITS as usize;
    text.parse().ok().filter(|number: &f64| {
        is_short && number.abs() < 1e15 && (number.is_normal() || digits.trim_matches('0').is_empty())
    })
}

/// The seconds of `HH:MM:SS` before the end of the day. `None` with a fraction.
fn seconds_of_day(clock: &str) -> Option<f64> {
    let seconds = clock.split(':').try_fold(0, |sum, part| Some(sum * 60 + part.parse::<u32>().ok()?))?;
    Some(f64::from(seconds)).filter(|seconds| *seconds < DAY_SECONDS)
}
