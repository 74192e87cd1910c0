//! Collecting facts about the cells of a column.

use photondb_datum::json::{self, ParseLimits};

use super::moment::{WrittenTime, compact_date};
use super::number::{DecimalMark, WrittenNumber, split_unit};
use super::spelling::Spellings;
use super::truth::{spreadsheet_truth, truth};
use crate::json::{has_more_values, rounded_number};
use crate::message::excerpt;

/// Cells with more values are not parsed as JSON, which takes much more memory than their text.
const CELL_VALUES_MAX: usize = 1_000_000;
/// Cells that represent a missing value in columns that do not contain text.
const MISSING: [&str; 12] =
    ["n/a", "na", "nan", "-", "--", "\u{2013}", "\u{2014}", "\\n", "nil", "none", ".", "#nv"];
/// Maximum length of these texts in bytes.
const MISSING_BYTES_MAX: usize = 4;
/// Number of decimals of a second that a declared column holds beyond the milliseconds.
const MICROSECOND_DIGITS: usize = 3;

/// A cell with its line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The line, from 1.
    pub line: u64,
    /// The cell, truncated.
    pub text: String,
}

/// A cell that shows a property of its column. It is boxed, because a table may have very many columns.
pub type Example = Option<Box<Sample>>;

impl Sample {
    /// The start of a cell.
    pub fn new(text: &str, line: u64) -> Box<Self> {
        Box::new(Self { line, text: excerpt(text) })
    }

    /// Keeps the cell that is first in the file.
    pub fn keep(example: &mut Example, text: &str, line: u64) {
        if example.as_ref().is_none_or(|sample| line < sample.line) {
            *example = Some(Self::new(text, line));
        }
    }
}

/// Counts cells with two possible interpretations: numbers with a decimal point or comma, and dates
/// with the day or the month first.
#[derive(Clone, Debug, Default)]
pub struct Ways {
    /// Number of cells that are valid in at least one way.
    pub either: u64,
    /// Number of cells that are valid in the first way.
    pub first: u64,
    /// Number of cells that are valid in the second way.
    pub second: u64,
    /// A cell with different meanings in both ways.
    pub unclear: Example,
    /// A cell that is only valid in the second way.
    pub second_only: Example,
    /// Whether there is a cell that cannot have any other meaning.
    pub is_second_certain: bool,
}

impl Ways {
    fn add<T: PartialEq>(&mut self, first: Option<T>, second: Option<T>, text: &str, line: u64) {
        self.either += 1;
        self.first += u64::from(first.is_some());
        self.second += u64::from(second.is_some());
        if first.is_none() {
            Sample::keep(&mut self.second_only, text, line);
        } else if second.is_some() && first != second {
            Sample::keep(&mut self.unclear, text, line);
        }
    }
}

/// Facts about the cells of a column.
#[derive(Clone, Debug)]
pub struct ColumnFacts {
    /// Number of cells with a value.
    pub values: u64,
    /// Number of cells that represent a missing value: `n/a`, or errors of a spreadsheet.
    pub missing: u64,
    /// One of them.
    pub missing_sample: Example,
    /// Number of cells with `null`.
    pub nulls: u64,
    /// Number of cells with `true` or `false`.
    pub truths: u64,
    /// Number of cells with `true` or `false` in another language.
    pub other_truths: u64,
    /// Number of cells with a JSON array or object.
    pub structures: u64,
    /// Numbers, with a decimal point or a decimal comma.
    pub numbers: Ways,
    /// Dates, with the day or the month first.
    pub dates: Ways,
    /// Number of numbers that could be dates such as 20241231.
    pub compact_dates: u64,
    /// A cell that can only be text.
    pub text: Example,
    /// Number of cells that are numbers with the same unit.
    pub with_unit: u64,
    /// This unit.
    pub unit: String,
    /// These numbers without their unit.
    pub unit_numbers: Ways,
    /// A number that is a code, such as 007.
    pub code: Example,
    /// A whole number that is too large to be exact.
    pub rounded: Example,
    /// A fraction with more digits than a number can hold.
    pub imprecise: Example,
    /// A date with a year of two digits.
    pub short_year: Example,
    /// A time with digits below a millisecond that are not zero.
    pub fine_time: Example,
    /// Whether a time has such digits below a microsecond.
    pub has_nanoseconds: bool,
    /// A cell such as `inf`. It does not count among the values, because it fits numbers as well as times.
    pub infinite: Example,
    /// The spellings of the numbers with a decimal point and with a decimal comma.
    spellings: [Option<Box<Spellings>>; 2],
    /// The sums of the numbers, interpreted with a decimal point and with a decimal comma.
    pub sums: [f64; 2],
    /// The lowest number.
    pub least: f64,
    /// The highest number.
    pub greatest: f64,
}

impl Default for ColumnFacts {
    fn default() -> Self {
        Self {
            values: 0,
            missing: 0,
            missing_sample: None,
            nulls: 0,
            truths: 0,
            other_truths: 0,
            structures: 0,
            numbers: Ways::default(),
            dates: Ways::default(),
            compact_dates: 0,
            text: None,
            with_unit: 0,
            unit: String::new(),
            unit_numbers: Ways::default(),
            code: None,
            rounded: None,
            imprecise: None,
            short_year: None,
            fine_time: None,
            has_nanoseconds: false,
            infinite: None,
            spellings: [None, None],
            sums: [0.0; 2],
            least: f64::INFINITY,
            greatest: f64::NEG_INFINITY,
        }
    }
}

impl ColumnFacts {
    /// Adds a cell without surrounding spaces.
    pub fn add(&mut self, cell: &str, line: u64) {
        if cell.is_empty() {
            return;
        }
        if is_null(cell) {
            self.nulls += 1;
            return;
        }
        if is_missing(cell) {
            self.missing += 1;
            Sample::keep(&mut self.missing_sample, cell, line);
            return;
        }
        if is_infinite(cell) {
            Sample::keep(&mut self.infinite, cell, line);
            return;
        }
        self.values += 1;
        if truth(cell).is_some() {
            self.truths += 1;
        } else if let Some(number) = WrittenNumber::read(cell) {
            self.add_number(&number, cell, line);
        } else if let Some(time) = WrittenTime::read(cell) {
            self.dates.add(time.day_first, time.month_first, cell, line);
            if time.has_short_year() {
                Sample::keep(&mut self.short_year, cell, line);
            }
            if !time.lost_digits.is_empty() {
                Sample::keep(&mut self.fine_time, cell, line);
                self.has_nanoseconds |= time.lost_digits.len() > MICROSECOND_DIGITS;
            }
        } else if is_structure(cell) {
            self.structures += 1;
            if let Some(number) = rounded_number(cell.as_bytes()) {
                Sample::keep(&mut self.rounded, number, line);
            }
        } else {
            Sample::keep(&mut self.text, cell, line);
            self.other_truths += u64::from(spreadsheet_truth(cell).is_some());
            self.add_unit(cell, line);
        }
    }

    fn add_unit(&mut self, cell: &str, line: u64) {
        // Once a cell had no unit, there cannot be a common one.
        if self.with_unit + 1 < self.values {
            return;
        }
        let Some((unit, text)) = split_unit(cell) else { return };
        let Some(number) = WrittenNumber::read(&text).filter(|number| !number.is_rounded) else { return };
        if self.with_unit == 0 {
            self.unit = unit.to_owned();
        }
        if self.unit == unit {
            self.with_unit += 1;
            self.unit_numbers.add(number.point, number.comma, &text, line);
        }
    }

    fn add_number(&mut self, number: &WrittenNumber, cell: &str, line: u64) {
        self.numbers.add(number.point, number.comma, cell, line);
        // 1.234,5 contains both marks, so it cannot be a list.
        self.numbers.is_second_certain |= number.point.is_none() && cell.contains('.');
        if number.is_code {
            Sample::keep(&mut self.code, cell, line);
        }
        if number.is_rounded {
            Sample::keep(&mut self.rounded, cell, line);
        }
        if number.is_imprecise {
            Sample::keep(&mut self.imprecise, cell, line);
        }
        for mark in [DecimalMark::Point, DecimalMark::Comma] {
            if number.value(mark).is_some() {
                self.spellings[mark as usize].get_or_insert_default().add(cell, mark, line);
            }
        }
        self.compact_dates += u64::from(compact_date(cell).is_some());
        let value = number.point.or(number.comma).unwrap_or_default();
        self.sums[0] += number.point.unwrap_or_default();
        self.sums[1] += number.comma.unwrap_or_default();
        self.least = self.least.min(value);
        self.greatest = self.greatest.max(value);
    }

    /// The spellings of the numbers that are valid with a decimal mark.
    pub fn spellings(&self, mark: DecimalMark) -> Option<&Spellings> {
        self.spellings[mark as usize].as_deref()
    }

    /// Whether every cell is a number.
    pub fn are_numbers(&self) -> bool {
        self.values > 0 && self.numbers.either == self.values
    }

    /// Whether every cell is a date.
    pub fn are_dates(&self) -> bool {
        self.values > 0 && self.dates.either == self.values
    }
}

/// Whether a cell contains `null`, as written by RethinkDB's export and by other databases.
pub fn is_null(cell: &str) -> bool {
    matches!(cell, "null" | "NULL")
}

/// Whether a cell represents a missing value: `n/a`, `-`, or an error of a spreadsheet such as
/// `#DIV/0!`.
pub fn is_missing(cell: &str) -> bool {
    let is_error = cell.starts_with('#') && cell.ends_with(['!', '?']) || cell.eq_ignore_ascii_case("#n/a");
    is_error
        || cell.len() <= MISSING_BYTES_MAX && MISSING.iter().any(|missing| cell.eq_ignore_ascii_case(missing))
}

fn is_infinite(cell: &str) -> bool {
    let unsigned = cell.strip_prefix(['+', '-']).unwrap_or(cell);
    unsigned.eq_ignore_ascii_case("inf") || unsigned.eq_ignore_ascii_case("infinity")
}

fn is_structure(cell: &str) -> bool {
    cell.starts_with(['{', '['])
        && !has_more_values(cell.as_bytes(), CELL_VALUES_MAX)
        && json::parse(cell.as_bytes(), ParseLimits::default()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(cells: &[&str]) -> ColumnFacts {
        let mut facts = ColumnFacts::default();
        cells.iter().zip(2..).for_each(|(cell, line)| facts.add(cell, line));
        facts
    }

    #[test]
    fn cells_are_counted_by_type() {
        let numbers = facts(&["1", "", "n/a", "#DIV/0!", "2.5", "null"]);
        assert!(numbers.are_numbers());
        assert_eq!((numbers.values, numbers.missing, numbers.nulls), (2, 2, 1));
        assert_eq!((numbers.numbers.first, numbers.numbers.second), (2, 1));
        assert_eq!((numbers.sums[0], numbers.least, numbers.greatest), (3.5, 1.0, 2.5));
        let dates = facts(&["12/11/2024", "31/12/2024"]);
        assert_eq!((dates.are_dates(), dates.dates.first, dates.dates.second), (true, 2, 1));
        assert_eq!(dates.dates.unclear.map(|sample| sample.line), Some(2));
        let mixed = facts(&["TRUE", "False", "[1]", "x"]);
        assert_eq!((mixed.truths, mixed.structures, mixed.text.map(|sample| sample.line)), (2, 1, Some(5)));
    }
}
