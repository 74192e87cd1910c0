//! The text of a cell in the table that a sheet is converted to.

use calamine::{DataRef, ExcelDateTime};
use photondb_datum::pseudo::{TIME_ZONE_UTC, parse_iso8601, print_iso8601, time};

use super::number_format::{NumberFormat, written_code};
use crate::table::{DAYS_TO_1904, quote_sheet_text, serial_time};

const DAY_MILLISECONDS: f64 = 86_400_000.0;
const DAY_MICROSECONDS: i64 = 86_400_000_000;
/// The serial numbers of 1970-01-01, and of the first day on which all spreadsheets agree.
const SERIAL_1970: i64 = 25_569;
const SERIAL_MARCH_1900: f64 = 61.0;
/// The day after 9999-12-31.
const SERIAL_MAX: f64 = 2_958_466.0;
/// Below this, a number in a format such as `h:mm` is a duration. Above it, the format hides a date.
const CLOCK_DAYS_MAX: f64 = 366.0;

/// The text of a value. Only strings have quotes.
pub fn written(value: &DataRef<'_>, format: Option<&NumberFormat>, counts_from_1904: bool) -> String {
    match (value, format) {
        (DataRef::Float(code), Some(NumberFormat::Code(pattern)))
            if code.fract() == 0.0 && code.is_sign_positive() =>
        {
            quote_sheet_text(&written_code(pattern, *code))
        }
        (DataRef::DateTime(time), Some(NumberFormat::Amount)) if !time.is_duration() => {
            time.as_f64().to_string()
        }
        (DataRef::DateTime(time), Some(NumberFormat::Clock)) if time.as_f64().abs() < CLOCK_DAYS_MAX => {
            quote_sheet_text(&clock(time.as_f64()))
        }
        (DataRef::DateTime(time), Some(NumberFormat::FineTime)) if !counts_from_1904 => {
            written_fine_time(time.as_f64()).unwrap_or_else(|| written_time(time, counts_from_1904))
        }
        (DataRef::Float(number), Some(NumberFormat::Scaled(scale))) => {
            let text = number.to_string();
            let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
            format!("{whole}.{fraction:0<scale$}")
        }
        (DataRef::Float(number), _) => number.to_string(),
        (DataRef::Int(number), _) => number.to_string(),
        (DataRef::Bool(truth), _) => truth.to_string(),
        (DataRef::DateTime(time), _) => written_time(time, counts_from_1904),
        (DataRef::DateTimeIso(text), _)
            if text.contains('-') && parse_iso8601(text, Some(TIME_ZONE_UTC)).is_ok() =>
        {
            text.replace(',', ".")
        }
        (DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text), _) => {
            quote_sheet_text(text)
        }
        (DataRef::SharedString(text), _) => quote_sheet_text(text),
        (DataRef::Error(_) | DataRef::Empty, _) => String::new(),
    }
}

/// The number with which a workbook stores a time in microseconds since 1970. `None` if there is no exact one.
pub fn serial_of_time(microseconds: i64) -> Option<f64> {
    let days = microseconds.div_euclid(DAY_MICROSECONDS) + SERIAL_1970;
    let serial = days as f64 + microseconds.rem_euclid(DAY_MICROSECONDS) as f64 / DAY_MICROSECONDS as f64;
    let read = microseconds_of(serial)?;
    (microseconds % 1000 == 0 || read == microseconds).then_some(serial)
}

fn microseconds_of(serial: f64) -> Option<i64> {
    let of_day = (serial.fract() * DAY_MICROSECONDS as f64).round() as i64;
    (SERIAL_MARCH_1900..SERIAL_MAX)
        .contains(&serial)
        .then(|| (serial as i64 - SERIAL_1970) * DAY_MICROSECONDS + of_day)
}

fn written_fine_time(serial: f64) -> Option<String> {
    let microseconds = microseconds_of(serial)?;
    let second = time(microseconds.div_euclid(1_000_000) as f64, TIME_ZONE_UTC);
    let second = print_iso8601(second.as_object()?).ok()?;
    Some(format!(
        "{}.{:06}{TIME_ZONE_UTC}",
        second.strip_suffix(TIME_ZONE_UTC)?,
        microseconds.rem_euclid(1_000_000)
    ))
}

/// A date in ISO 8601. Times of day and durations have no type in ReQL, and become strings.
fn written_time(time: &ExcelDateTime, counts_from_1904: bool) -> String {
    let days = time.as_f64();
    if !(-SERIAL_MAX..SERIAL_MAX).contains(&days) {
        return days.to_string();
    }
    if time.is_duration() || (0.0..1.0).contains(&days) {
        return format!("\"{}\"", clock(days));
    }
    let serial = if counts_from_1904 { days + DAYS_TO_1904 } else { days };
    // Dates before 1900 count from 1899-12-30, without Excel's 29 February 1900.
    let date = serial_time(if serial < 0.0 { serial - 1.0 } else { serial });
    date.as_object().and_then(|date| print_iso8601(date).ok()).unwrap_or_else(|| days.to_string())
}

fn clock(days: f64) -> String {
    let milliseconds = (days.abs() * DAY_MILLISECONDS).round() as u64;
    let seconds = milliseconds / 1000;
    let sign = if days < 0.0 { "-" } else { "" };
    let whole = format!("{sign}{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    match milliseconds % 1000 {
        0 => whole,
        fraction => format!("{whole}.{fraction:03}"),
    }
}
