//! Dates, times, intervals and zones. The calendar is Gregorian for all years, and the year 0 is 1 BC.

mod abbreviations;
mod input;
mod interval;
mod interval_input;
mod output;
mod unit;
mod zone;

pub(crate) use input::{parse_date, parse_time, parse_timestamp};
pub use interval::Interval;
pub use output::OffsetText;
pub(crate) use output::{DateText, IsoDuration, TimeText, TimestampStyle, TimestampText};
pub use photondb_datum::pseudo::{CivilDate, days_from_civil, days_in_month};
pub use unit::Unit;
pub use zone::TimeZone;

use crate::{Error, Result, SqlState};

/// The microseconds of a second.
pub const SECOND_US: i64 = 1_000_000;
/// The microseconds of a minute.
pub const MINUTE_US: i64 = 60 * SECOND_US;
/// The microseconds of an hour.
pub const HOUR_US: i64 = 60 * MINUTE_US;
/// The microseconds of a day.
pub const DAY_US: i64 = 24 * HOUR_US;
/// The earliest date, 24 November 4714 BC, from which Julian days count.
pub const FIRST_DAY: i64 = -2_440_588;
/// 1 January 2000, from which the binary forms count.
pub(crate) const WIRE_EPOCH_DAY: i64 = 10_957;
/// The latest date, at the end of the year 5,874,897.
const LAST_DAY: i64 = 2_145_042_905;
/// Timestamps end with the year 294,246. That leaves room for the offset of any zone.
const TIMESTAMP_END_DAY: i64 = 106_751_982;

/// The English names of the months.
pub const MONTH_NAMES: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
/// The English names of the days, from Sunday on.
pub const DAY_NAMES: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// Reports a date, time or interval that cannot be represented.
pub fn out_of_range(what: &str) -> Error {
    Error::new(SqlState::DATETIME_FIELD_OVERFLOW, format!("{what} out of range"))
}

/// Whether a timestamp is neither `infinity` nor `-infinity`.
pub fn is_finite_timestamp(micros: i64) -> bool {
    !matches!(micros, i64::MIN | i64::MAX)
}

/// Whether a date is neither `infinity` nor `-infinity`.
pub fn is_finite_date(days: i32) -> bool {
    !matches!(days, i32::MIN | i32::MAX)
}

/// The date that is this many days after the start of 1970.
pub fn checked_date(days: i64) -> Result<i32> {
    if (FIRST_DAY..=LAST_DAY).contains(&days) { Ok(days as i32) } else { Err(out_of_range("date")) }
}

/// The timestamp that is this many days and microseconds after the start of 1970.
pub fn checked_timestamp(days: i64, micros: i64) -> Result<i64> {
    let sum = days.checked_mul(DAY_US).and_then(|midnight| midnight.checked_add(micros));
    sum.filter(|sum| (FIRST_DAY * DAY_US..TIMESTAMP_END_DAY * DAY_US).contains(sum))
        .ok_or_else(|| out_of_range("timestamp"))
}

/// The date with these fields, which must exist.
pub fn date_from_fields(year: i64, month: i64, day: i64) -> Result<i32> {
    let exists = i32::try_from(year).is_ok()
        && (1..=12).contains(&month)
        && (1..=days_in_month(year, month as u32).into()).contains(&day);
    if !exists {
        return Err(out_of_range("date/time field value"));
    }
    checked_date(days_from_civil(year, month as u32, day as u32))
}

/// The time with these fields. A leap second runs over into the next minute, and the day ends with `24:00:00`.
pub fn time_from_fields(hour: i64, minute: i64, second_us: i64) -> Result<i64> {
    let exists =
        (0..=24).contains(&hour) && (0..60).contains(&minute) && (0..=MINUTE_US).contains(&second_us);
    let time = exists.then(|| hour * HOUR_US + minute * MINUTE_US + second_us);
    time.filter(|time| *time <= DAY_US).ok_or_else(|| out_of_range("date/time field value"))
}

/// The timestamp at which a date begins.
pub fn midnight(date: i32) -> Result<i64> {
    match date {
        i32::MIN => Ok(i64::MIN),
        i32::MAX => Ok(i64::MAX),
        _ => checked_timestamp(date.into(), 0),
    }
}

/// The date of a timestamp.
pub fn timestamp_date(micros: i64) -> i32 {
    match micros {
        i64::MIN => i32::MIN,
        i64::MAX => i32::MAX,
        _ => micros.div_euclid(DAY_US) as i32,
    }
}
