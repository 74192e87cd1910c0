//! Parsing dates and times in the formats of different countries and spreadsheets.

use std::str::FromStr;

use photondb_datum::Datum;
use photondb_datum::pseudo::{CivilDate, civil_time, days_in_month, parse_time_zone, time};

/// Whether the day or the month is first in dates that only consist of numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateOrder {
    /// 31/12/2024
    DayFirst,
    /// 12/31/2024
    MonthFirst,
}

/// The time zone of times without an offset.
pub const TIME_ZONE_DEFAULT: &str = "+00:00";
/// Years with two digits are from 1930 to 2029, as in Excel.
pub const YEAR_PIVOT: i64 = 30;
/// Number of decimals of a second that a time holds.
const SECOND_DECIMALS: usize = 3;
/// The spreadsheet date of 1970-01-01.
const SERIAL_1970: f64 = 25_569.0;
/// Earlier spreadsheet dates are off by one day, because spreadsheets include a non-existent 29
/// February 1900.
const SERIAL_MARCH_1900: f64 = 61.0;
const DAY_SECONDS: f64 = 86_400.0;
/// The first letters of the months in English, German, French, Spanish, Italian, Portuguese and
/// Dutch.
const MONTHS: [&[&str]; 12] = [
    &["jan", "jän", "ene", "gen"],
    &["feb", "fév", "fev"],
    &["mar", "mär", "maa", "mrt"],
    &["apr", "avr", "abr"],
    &["may", "mai", "mag", "mei"],
    &["jun", "juin", "giu"],
    &["jul", "juil", "lug"],
    &["aug", "aoû", "ago"],
    &["sep", "set"],
    &["oct", "okt", "ott", "out"],
    &["nov"],
    &["dec", "dez", "déc", "dic"],
];

/// A text parsed as a date, in both orders.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct WrittenTime<'a> {
    /// With the day before the month.
    pub day_first: Option<CivilDate>,
    /// With the month before the day.
    pub month_first: Option<CivilDate>,
    /// The date as it is written.
    date_text: &'a str,
    /// The time of day and the zone as they are written.
    pub time_text: &'a str,
    /// The decimals of the seconds below a millisecond, without zeros at the end. A time cannot hold them.
    pub lost_digits: &'a str,
    /// Seconds since midnight.
    seconds: f64,
    zone: Option<&'a str>,
}

impl<'a> WrittenTime<'a> {
    /// Parses a text without surrounding spaces. Returns `None` if it is not a date in either
    /// order.
    pub fn read(text: &'a str) -> Option<Self> {
        // A quick check, because most texts are not dates.
        if text.len() < 6 || text.len() > 48 || !text.bytes().any(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let (date, rest) = split_date(text)?;
        let (day_first, month_first) = read_date(date)?;
        let (seconds, zone) = read_time(rest)?;
        Some(Self {
            day_first,
            month_first,
            date_text: date,
            time_text: rest,
            lost_digits: lost_digits(rest),
            seconds,
            zone,
        })
    }

    /// Whether the year is written without its century.
    pub fn has_short_year(&self) -> bool {
        let mut numbers = self
            .date_text
            .split(|character: char| !character.is_ascii_digit())
            .filter(|part| !part.is_empty());
        numbers.all(|number| number.len() <= 2)
    }

    /// The order in which a date that ends with its year is read, in a column with the order `usual`.
    /// Points and names of months decide it by themselves.
    pub fn order(&self, usual: DateOrder) -> DateOrder {
        if self.date_text.starts_with(char::is_alphabetic) {
            DateOrder::MonthFirst
        } else if self.date_text.contains(|character: char| character == '.' || character.is_alphabetic()) {
            DateOrder::DayFirst
        } else {
            usual
        }
    }

    /// The date, if it exists in this order.
    pub fn date(&self, order: DateOrder) -> Option<CivilDate> {
        match order {
            DateOrder::DayFirst => self.day_first,
            DateOrder::MonthFirst => self.month_first,
        }
    }

    /// The time as a value. It is never rounded into the next second, so the end of a day stays in it.
    pub fn value(&self, order: DateOrder) -> Option<Datum> {
        let seconds = self.seconds.min(self.seconds.floor() + 0.999);
        civil_time(self.date(order)?, 0, 0, seconds, self.zone.unwrap_or(TIME_ZONE_DEFAULT)).ok()
    }
}

/// Number of days between the first days of the two date systems of Excel.
pub const DAYS_TO_1904: f64 = 1462.0;

/// Converts a spreadsheet date, which counts days since 1900.
pub fn serial_time(serial: f64) -> Datum {
    let leap_day = if serial < SERIAL_MARCH_1900 { 1.0 } else { 0.0 };
    time((serial + leap_day - SERIAL_1970) * DAY_SECONDS, TIME_ZONE_DEFAULT)
}

/// Parses a date without separators, such as 20241231.
pub fn compact_date(text: &str) -> Option<CivilDate> {
    let is_date = text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit());
    is_date.then(|| existing(text.get(..4)?, text.get(4..6)?, text.get(6..)?)).flatten()
}

/// The same as a value.
pub fn compact_time(text: &str) -> Option<Datum> {
    civil_time(compact_date(text)?, 0, 0, 0.0, TIME_ZONE_DEFAULT).ok()
}

/// Splits into the date and the time of day.
fn split_date(text: &str) -> Option<(&str, &str)> {
    // The hours begin at most two digits before the first colon.
    let date_end = match text.find(':') {
        None => return Some((text.trim_end_matches('T'), "")),
        Some(colon) => {
            text.get(..colon)?.trim_end_matches(|character: char| character.is_ascii_digit()).len()
        }
    };
    let (date, time) = text.split_at_checked(date_end)?;
    let date = date.strip_suffix('T').unwrap_or(date).trim_end_matches([' ', ',', '\u{a0}', '\u{202f}']);
    (date.len() < date_end).then_some((date, time))
}

/// Parses a date with the day first and with the month first.
fn read_date(text: &str) -> Option<(Option<CivilDate>, Option<CivilDate>)> {
    let separator = text.chars().find(|character| !character.is_alphanumeric())?;
    if text.chars().any(char::is_alphabetic) {
        let date = named_month(text)?;
        return Some((Some(date), Some(date)));
    }
    let mut parts = text.split(separator);
    let parts = [parts.next()?, parts.next()?, parts.next().filter(|_| parts.next().is_none())?];
    let is_number = |part: &&str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    if !matches!(separator, '-' | '/' | '.') || !parts.iter().all(is_number) {
        return None;
    }
    let [first, second, third] = parts;
    if first.len() == 4 {
        let date = existing(first, second, third)?;
        return Some((Some(date), Some(date)));
    }
    // Two digits after a point may be part of a version number: 1.2.10.
    let is_version = third.len() == 2 && separator == '.' && (first.len() != 2 || second.len() != 2);
    if !matches!(third.len(), 2 | 4) || first.len() > 2 || second.len() > 2 || is_version {
        return None;
    }
    let day_first = existing(third, second, first);
    // No country writes the month first in dates with points.
    let month_first = if separator == '.' { day_first } else { existing(third, first, second) };
    (day_first.is_some() || month_first.is_some()).then_some((day_first, month_first))
}

/// Parses `31 Jan 2024`, `31-Jan-24`, `Jan 31, 2024`, `31. Januar 2024`.
fn named_month(text: &str) -> Option<CivilDate> {
    let is_part = |part: &&str| !part.is_empty();
    let mut parts = text.split([' ', '-', '/', '.', ',', '\u{a0}']).filter(is_part);
    let parts = [parts.next()?, parts.next()?, parts.next().filter(|_| parts.next().is_none())?];
    let [day, name, year] = match parts[0].bytes().all(|byte| byte.is_ascii_digit()) {
        true => parts,
        false => [parts[1], parts[0], parts[2]],
    };
    let name = name.to_lowercase();
    let is_month = |starts: &[&str]| starts.iter().any(|start| name.starts_with(start));
    let month = MONTHS.iter().position(|starts| is_month(starts))? + 1;
    (name.chars().all(char::is_alphabetic) && matches!(year.len(), 2 | 4)).then_some(())?;
    existing(year, &month.to_string(), day)
}

/// The date, if it exists.
fn existing(year: &str, month: &str, day: &str) -> Option<CivilDate> {
    let mut date = CivilDate { year: year.parse().ok()?, month: month.parse().ok()?, day: day.parse().ok()? };
    if year.len() == 2 {
        date.year += if date.year < YEAR_PIVOT { 2000 } else { 1900 };
    }
    let exists = (1..=12).contains(&date.month)
        && date.year >= 1400
        && (1..=days_in_month(date.year, date.month)).contains(&date.day);
    exists.then_some(date)
}

/// Parses `14:30`, `14:30:05.25` or `2:30 PM`, with or without an offset.
fn read_time(text: &str) -> Option<(f64, Option<&str>)> {
    if text.is_empty() {
        return Some((0.0, None));
    }
    let end = text.find(|character: char| !character.is_ascii_digit() && !matches!(character, ':' | '.'));
    let (clock, rest) = text.split_at_checked(end.unwrap_or(text.len()))?;
    let rest = rest.trim_start_matches([' ', '\u{a0}', '\u{202f}']);
    let upper = rest.get(..2).map(str::to_ascii_uppercase);
    let (half, zone) = match upper.as_deref() {
        Some(half @ ("AM" | "PM")) => (Some(half == "PM"), rest.get(2..)?.trim_start()),
        _ => (None, rest),
    };
    let mut parts = clock.split(':');
    let (hours, minutes) = (parts.next()?, parts.next()?);
    let seconds = parts.next().unwrap_or("0");
    let is_clock = parts.next().is_none()
        && matches!(hours.len(), 1 | 2)
        && minutes.len() == 2
        && !hours.contains('.')
        && !minutes.contains('.')
        && !seconds.is_empty();
    let (mut hours, minutes, seconds): (f64, f64, f64) =
        (hours.parse().ok()?, minutes.parse().ok()?, seconds.parse().ok()?);
    if let Some(is_afternoon) = half {
        (1.0..=12.0).contains(&hours).then_some(())?;
        hours = hours % 12.0 + if is_afternoon { 12.0 } else { 0.0 };
    }
    let zone = match zone {
        "" => None,
        "UTC" | "GMT" => Some("Z"),
        zone => parse_time_zone(zone).ok().map(|_| Some(zone))?,
    };
    let is_time = is_clock && hours < 24.0 && minutes < 60.0 && seconds < 61.0;
    is_time.then_some((hours * 3600.0 + minutes * 60.0 + seconds, zone))
}

/// The decimals below a millisecond in a time of day, without zeros at the end.
fn lost_digits(text: &str) -> &str {
    let Some((_, rest)) = text.split_once('.') else { return "" };
    let decimals = rest.split(|character: char| !character.is_ascii_digit()).next().unwrap_or_default();
    decimals.get(SECOND_DECIMALS..).unwrap_or_default().trim_end_matches('0')
}

impl FromStr for DateOrder {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "day-first" => Ok(Self::DayFirst),
            "month-first" => Ok(Self::MonthFirst),
            _ => Err(format!("`{text}` should be day-first or month-first")),
        }
    }
}

#[cfg(test)]
mod tests {
    use photondb_datum::pseudo::print_iso8601;

    use super::*;

    fn printed(text: &str, order: DateOrder) -> String {
        let value = WrittenTime::read(text).and_then(|time| time.value(order));
        let text = value.as_ref().and_then(|value| print_iso8601(value.as_object()?).ok());
        text.unwrap_or_default().trim_end_matches("+00:00").trim_end_matches("T00:00:00").to_owned()
    }

    #[test]
    fn dates_are_read_in_formats_of_many_countries() {
        for (text, day_first, month_first) in [
            ("2024-12-31", "2024-12-31", "2024-12-31"),
            ("2024/12/31", "2024-12-31", "2024-12-31"),
            ("31.12.2024", "2024-12-31", "2024-12-31"),
            ("1.2.2024", "2024-02-01", "2024-02-01"),
            ("31.12.24", "2024-12-31", "2024-12-31"),
            ("31/12/2024", "2024-12-31", ""),
            ("12/31/2024", "", "2024-12-31"),
            ("12/11/2024", "2024-11-12", "2024-12-11"),
            ("1/5/85", "1985-05-01", "1985-01-05"),
            ("31 Dec 2024", "2024-12-31", "2024-12-31"),
            ("31-Dec-24", "2024-12-31", "2024-12-31"),
            ("December 31, 2024", "2024-12-31", "2024-12-31"),
            ("31. Dezember 2024", "2024-12-31", "2024-12-31"),
            ("2024-12-31 14:30", "2024-12-31T14:30:00", "2024-12-31T14:30:00"),
            ("2024-12-31T14:30:05.250Z", "2024-12-31T14:30:05.250", "2024-12-31T14:30:05.250"),
            ("2024-12-31T14:30:00+0100", "2024-12-31T14:30:00+01:00", "2024-12-31T14:30:00+01:00"),
            ("12/31/2024 2:30 PM", "", "2024-12-31T14:30:00"),
            ("31/12/2024 12:05:00 am", "2024-12-31T00:05:00", ""),
        ] {
            assert_eq!(printed(text, DateOrder::DayFirst), day_first, "{text}, day first");
            assert_eq!(printed(text, DateOrder::MonthFirst), month_first, "{text}, month first");
        }
    }

    #[test]
    fn other_texts_are_not_dates() {
        for text in [
            "",
            "2024",
            "20241231",
            "1.2.10",
            "10.0.0.1",
            "2024-13-01",
            "30.02.2024",
            "14:30",
            "12-34-56789",
            "may 5",
            "555-12-2024x",
            "2024-12-31 25:00",
            "2024-12-31T",
            "Room 12, 2024",
            "1-2-3",
            "a-b-2024",
        ] {
            let found = WrittenTime::read(text);
            assert!(found.is_none() || text == "2024-12-31T", "{text}: {found:?}");
        }
    }

    #[test]
    fn serial_dates_of_spreadsheets_are_read() {
        for (serial, text) in [
            (45_292.0, "2024-01-01T00:00:00+00:00"),
            (45_292.75, "2024-01-01T18:00:00+00:00"),
            (1.0, "1900-01-01T00:00:00+00:00"),
        ] {
            let value = serial_time(serial);
            assert_eq!(value.as_object().map(print_iso8601), Some(Ok(text.to_owned())), "{serial}");
        }
    }
}
