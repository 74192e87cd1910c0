//! Detecting the type of a column from the facts about its cells.

use std::ops::RangeInclusive;

use photondb_datum::pseudo::CivilDate;

use super::column::{Reading, TimeNumber};
use super::facts::{ColumnFacts, Sample, Ways};
use super::meaning::{contains_codes, contains_dates, is_redundant, may_contain_dates};
use super::moment::{DateOrder, WrittenTime, YEAR_PIVOT};
use super::number::DecimalMark;
use super::spelling::Suspicion;
use crate::message::{Advice, Message, OptionName};
use crate::value::ColumnType;

/// In a column of times, smaller numbers are spreadsheet dates. As seconds, they would all be on
/// the first two days of 1970.
const SERIAL_MAX: f64 = 100_000.0;
/// In a column of times, numbers from here on are milliseconds. As seconds, they would be after the
/// year 5138.
const MILLISECONDS_MIN: f64 = 1e11;
/// Spreadsheet dates from 1927 to 2119, for columns whose names say that they contain dates.
const SERIAL_RANGE: RangeInclusive<f64> = 10_000.0..=80_000.0;
/// Spreadsheet dates from 1990 to 2064, for columns that may also contain other numbers.
const SERIAL_RANGE_LIKELY: RangeInclusive<f64> = 32_874.0..=60_000.0;

/// How a column is read, with a note if that may be unexpected.
type Inference = (Reading, Option<Message>);

/// Conventions that apply to all cells of a file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conventions {
    /// The decimal mark of numbers.
    pub decimal: Option<DecimalMark>,
    /// Whether an option has specified it.
    pub is_decimal_given: bool,
    /// Whether the day or the month is first in dates.
    pub dates: Option<DateOrder>,
    /// The separator between cells.
    pub separator: u8,
    /// Whether the file was written by an export.
    pub is_export: bool,
}

/// Why the type of a column cannot be determined.
pub struct Ambiguity {
    /// The line of an ambiguous cell.
    pub line: u64,
    /// The possible interpretations, and the options that choose between them.
    pub message: Message,
}

impl Conventions {
    /// Determines the conventions that are not specified, from columns that can only be interpreted
    /// in one way.
    pub fn learn(&mut self, columns: &[&ColumnFacts]) {
        if self.decimal.is_none() {
            let one_way = |facts: &ColumnFacts| {
                let numbers = &facts.numbers;
                match (numbers.first == facts.values, numbers.second == facts.values) {
                    (true, false) => Some(DecimalMark::Point),
                    // In a file with commas as separators, such cells may be lists.
                    (false, true) if self.separator != b',' || numbers.is_second_certain => {
                        Some(DecimalMark::Comma)
                    }
                    _ => None,
                }
            };
            // Codes such as 192.168.100.200 say nothing about the numbers of the file.
            let numbers = columns
                .iter()
                .copied()
                .filter(|facts| facts.are_numbers() && likely_code(facts, false).is_none());
            self.decimal = agreed(numbers.filter_map(one_way));
        }
        if self.dates.is_none() {
            let one_way = |facts: &ColumnFacts| match (
                facts.dates.first == facts.values,
                facts.dates.second == facts.values,
            ) {
                (true, false) => Some(DateOrder::DayFirst),
                (false, true) => Some(DateOrder::MonthFirst),
                _ => None,
            };
            self.dates =
                agreed(columns.iter().copied().filter(|facts| facts.are_dates()).filter_map(one_way));
        }
        if self.dates.is_none() && self.decimal == Some(DecimalMark::Comma) {
            // Countries that write the month first use decimal points.
            self.dates = Some(DateOrder::DayFirst);
        }
    }

    /// The type of a column, with a note if it may be unexpected.
    pub fn infer(&self, name: &str, facts: &ColumnFacts) -> Result<Inference, Ambiguity> {
        if facts.values == 0 {
            return Ok((Reading::Text, None));
        }
        let other_truths = if self.is_export { 0 } else { facts.other_truths };
        if facts.truths + other_truths == facts.values {
            return Ok((Reading::Truth, None));
        }
        if facts.structures == facts.values {
            return Ok((Reading::Json, None));
        }
        if facts.are_dates() {
            return Ok(match self.date_order(name, facts)? {
                Some(order) => (Reading::Time(order, TimeNumber::Seconds), None),
                None => text_because(name, "its dates have different formats", None),
            });
        }
        if facts.are_numbers() {
            return self.infer_number(name, facts);
        }
        let literals = facts.numbers.first + facts.truths + facts.structures;
        if self.is_export && literals == facts.values {
            return Ok((Reading::Literal, None));
        }
        // If the decimal mark is unclear, the column remains text.
        if facts.with_unit == facts.values
            && is_redundant(name, &facts.unit)
            && let Ok(Some(mark)) = self.decimal_mark(name, &facts.unit_numbers, false)
        {
            let note = Message::new(format!("`{name}` is imported without `{}`", facts.unit));
            return Ok((Reading::Number(mark), Some(note.with(Advice::keep_text(name)))));
        }
        if facts.with_unit == facts.values {
            let reason = format!("its numbers are combined with `{}`", facts.unit);
            return Ok(text_because(name, &reason, Some("import only the numbers")));
        }
        Ok((Reading::Text, odd_cell(name, facts)))
    }

    fn infer_number(&self, name: &str, facts: &ColumnFacts) -> Result<Inference, Ambiguity> {
        if let Some(large) = &facts.rounded {
            let reason = format!("a number would round {} on line {}", large.text, large.line);
            return Ok(text_because(name, &reason, None));
        }
        if facts.code.is_some() || (contains_codes(name) && facts.least >= 1000.0) {
            return Ok((Reading::Text, None));
        }
        let has_decimal_commas = self.decimal == Some(DecimalMark::Comma);
        if let Some(Sample { text, line }) = likely_code(facts, has_decimal_commas) {
            let reason = format!("cells such as `{text}` on line {line} look like codes");
            return Ok(text_because(name, &reason, Some("import numbers")));
        }
        let as_times = |kind: TimeNumber, what: &str| {
            let note = Message::new(format!("`{name}` contains {what}, which are imported as times"));
            let advice = Advice::column_type(name, ColumnType::Number, "keep the numbers");
            Ok((Reading::Time(DateOrder::DayFirst, kind), Some(note.with(advice))))
        };
        if facts.compact_dates == facts.values && contains_dates(name) {
            return as_times(TimeNumber::Compact, "dates without separators");
        }
        if are_within(facts, &SERIAL_RANGE) && contains_dates(name) {
            return as_times(TimeNumber::Days, "spreadsheet dates");
        }
        let Some(mark) = self.decimal_mark(name, &facts.numbers, false)? else {
            return Ok(text_because(name, "its numbers have different formats", None));
        };
        Ok((
            Reading::Number(mark),
            lost_spelling(name, facts, mark).or_else(|| serial_dates_note(name, facts)),
        ))
    }

    /// How to convert the cells of a column whose type the user has specified.
    pub fn given(&self, name: &str, kind: ColumnType, facts: &ColumnFacts) -> Result<Reading, Ambiguity> {
        Ok(match kind {
            ColumnType::String | ColumnType::Auto => Reading::Text,
            ColumnType::Bool => Reading::Truth,
            ColumnType::Json => Reading::Json,
            ColumnType::Number => {
                let has_unit = facts.with_unit == facts.values;
                let numbers = if has_unit { &facts.unit_numbers } else { &facts.numbers };
                Reading::Number(self.decimal_mark(name, numbers, true)?.unwrap_or(DecimalMark::Point))
            }
            ColumnType::Time => {
                let numbers = match facts.numbers.either {
                    0 => TimeNumber::Seconds,
                    count if count == facts.compact_dates => TimeNumber::Compact,
                    _ if facts.least >= 1.0 && facts.greatest < SERIAL_MAX => TimeNumber::Days,
                    _ if facts.least >= MILLISECONDS_MIN => TimeNumber::Milliseconds,
                    _ => TimeNumber::Seconds,
                };
                Reading::Time(self.date_order(name, facts)?.unwrap_or(DateOrder::DayFirst), numbers)
            }
        })
    }

    /// The conventions of the cells in a column that the table declares. Where the file leaves no room for others,
    /// they are those of SQL.
    pub fn declared(&self, name: &str, kind: ColumnType, facts: &ColumnFacts) -> Result<Reading, Ambiguity> {
        if kind != ColumnType::Number {
            return self.given(name, kind, facts);
        }
        let has_unit = facts.values > 0 && facts.with_unit == facts.values;
        let numbers = if has_unit { &facts.unit_numbers } else { &facts.numbers };
        let mark = self.decimal_mark(name, numbers, false)?.or(self.decimal);
        Ok(Reading::Number(mark.unwrap_or(DecimalMark::Point)))
    }

    /// The decimal mark that is valid for all numbers of a column. `None` if there is none.
    fn decimal_mark(
        &self,
        name: &str,
        numbers: &Ways,
        is_given: bool,
    ) -> Result<Option<DecimalMark>, Ambiguity> {
        let (point, comma) = (numbers.first == numbers.either, numbers.second == numbers.either);
        let ambiguity = |sample: &Sample, text: String| Ambiguity {
            line: sample.line,
            message: Message::new(text)
                .with(Advice::set(OptionName::Decimal, "point", ""))
                .with(Advice::set(OptionName::Decimal, "comma", ""))
                .with(Advice::keep_text(name)),
        };
        if let Some(mark) = self.decimal.filter(|_| self.is_decimal_given) {
            let fits = if mark == DecimalMark::Point { point } else { comma };
            return Ok(fits.then_some(mark));
        }
        match (point, comma, &numbers.unclear, &numbers.second_only) {
            (true, true, Some(sample), _) => match self.decimal {
                Some(mark) => Ok(Some(mark)),
                // Programs write decimal points. In countries with decimal commas, the separator is
                // a semicolon.
                None if !sample.text.contains(',') && (is_given || self.separator != b';') => {
                    Ok(Some(DecimalMark::Point))
                }
                None => Err(ambiguity(
                    sample,
                    format!("`{name}` contains `{}`, which could be a fraction or thousands", sample.text),
                )),
            },
            (true, ..) => Ok(Some(DecimalMark::Point)),
            (false, true, _, Some(sample))
                if self.separator == b','
                    && self.decimal != Some(DecimalMark::Comma)
                    && sample.text.contains(',') =>
            {
                Err(ambiguity(
                    sample,
                    format!("`{name}` contains `{}`, which could be a fraction or two values", sample.text),
                ))
            }
            (false, true, ..) => Ok(Some(DecimalMark::Comma)),
            (false, false, ..) => Ok(None),
        }
    }

    /// The order that is valid for all dates of a column. `None` if there is none.
    fn date_order(&self, name: &str, facts: &ColumnFacts) -> Result<Option<DateOrder>, Ambiguity> {
        let dates = &facts.dates;
        match (dates.first == dates.either, dates.second == dates.either, &dates.unclear) {
            (true, true, Some(sample)) => match self.dates {
                Some(order) => Ok(Some(order)),
                None => Err(Ambiguity {
                    line: sample.line,
                    message: Message::new(format!(
                        "`{name}` contains `{}`, where the day or the month could be first",
                        sample.text
                    ))
                    .with(Advice::set(OptionName::Dates, "day-first", ""))
                    .with(Advice::set(OptionName::Dates, "month-first", ""))
                    .with(Advice::keep_text(name)),
                }),
            },
            (true, ..) => Ok(Some(DateOrder::DayFirst)),
            (false, true, _) => Ok(Some(DateOrder::MonthFirst)),
            (false, false, _) => Ok(None),
        }
    }
}

/// A column that stays text. With a `purpose`, the note suggests the type number.
fn text_because(name: &str, reason: &str, purpose: Option<&str>) -> Inference {
    let mut note = Message::new(format!("`{name}` is text because {reason}"));
    note.advice.extend(purpose.map(|purpose| Advice::column_type(name, ColumnType::Number, purpose)));
    (Reading::Text, Some(note))
}

/// A cell that shows that a column of numbers probably contains codes.
fn likely_code(facts: &ColumnFacts, has_decimal_commas: bool) -> Option<&Sample> {
    let mark = if facts.numbers.first == facts.values { DecimalMark::Point } else { DecimalMark::Comma };
    match facts.spellings(mark)?.suspicion(has_decimal_commas)? {
        Suspicion::Likely(sample) => Some(sample),
        Suspicion::Possible(_) | Suspicion::TrailingZero(_) => None,
    }
}

/// The note about a cell whose spelling may mean something, and is lost in a number.
fn lost_spelling(name: &str, facts: &ColumnFacts, mark: DecimalMark) -> Option<Message> {
    let (sample, doubt) = match facts.spellings(mark)?.suspicion(true)? {
        Suspicion::TrailingZero(sample) => (sample, "loses its last zero, which matters in a version"),
        Suspicion::Likely(sample) | Suspicion::Possible(sample) => (sample, "could be a code"),
    };
    let text =
        format!("`{name}` is imported as numbers, but `{}` on line {} {doubt}", sample.text, sample.line);
    Some(Message::new(text).with(Advice::keep_text(name)))
}

/// The notes about what is assumed or lost in a column of times.
pub fn time_notes(name: &str, facts: &ColumnFacts, order: DateOrder) -> impl Iterator<Item = Message> {
    let years = facts.short_year.as_deref().and_then(|sample| short_year(name, sample, order));
    let digits = facts.fine_time.as_deref().map(|Sample { text, line }| {
        format!(
            "`{name}` is rounded to milliseconds, so smaller digits are dropped, first in `{text}` on line {line}"
        )
    });
    years.into_iter().chain(digits).map(|text| Message::new(text).with(Advice::keep_text(name)))
}

/// The note about years with two digits in a column of times.
pub fn short_year_note(name: &str, facts: &ColumnFacts, order: DateOrder) -> Option<Message> {
    short_year(name, facts.short_year.as_deref()?, order).map(Message::new)
}

/// Explains how a date with a year of two digits is read.
fn short_year(name: &str, Sample { text, line }: &Sample, order: DateOrder) -> Option<String> {
    let time = WrittenTime::read(text)?;
    let CivilDate { year, month, day } = time.date(order)?;
    let parts = match time.order(order) {
        DateOrder::DayFirst => "day, month, year",
        DateOrder::MonthFirst => "month, day, year",
    };
    // Sort codes and version numbers resemble dates such as 20-11-12.
    let is_like_code = text.split(['-', '.']).all(|part| part.len() <= 2);
    let doubt = if is_like_code { ", but could be a code" } else { "" };
    Some(format!(
        "`{name}` has years with two digits, which are taken to be from {} to {}: \
         `{text}` on line {line} is read as {parts} ({year}-{month:02}-{day:02}){doubt}",
        1900 + YEAR_PIVOT,
        1999 + YEAR_PIVOT
    ))
}

/// The common value, if all are equal.
fn agreed<T: PartialEq>(mut values: impl Iterator<Item = T>) -> Option<T> {
    let first = values.next()?;
    values.all(|value| value == first).then_some(first)
}

/// The note about the cell because of which a column of numbers or dates is treated as text.
fn odd_cell(name: &str, facts: &ColumnFacts) -> Option<Message> {
    let (count, what) = match facts.numbers.either >= facts.dates.either {
        true => (facts.numbers.either, "number"),
        false => (facts.dates.either, "time"),
    };
    let odd = facts.text.as_ref().filter(|_| count > 1 && count * 2 > facts.values)?;
    Some(Message::new(format!(
        "`{name}` is text because of `{}` on line {}; all other values have the type {what}",
        odd.text, odd.line
    )))
}

fn are_within(facts: &ColumnFacts, range: &RangeInclusive<f64>) -> bool {
    range.contains(&facts.least) && range.contains(&facts.greatest)
}

/// The note for a column of numbers whose name and range suggest dates.
pub fn serial_dates_note(name: &str, facts: &ColumnFacts) -> Option<Message> {
    (are_within(facts, &SERIAL_RANGE_LIKELY) && may_contain_dates(name)).then(|| {
        Message::new(format!("`{name}` contains numbers that could be spreadsheet dates"))
            .with(Advice::column_type(name, ColumnType::Time, "import them as times"))
    })
}
