//! The strings in which times of day and intervals are stored.

use std::fmt::Write;

const SECOND_US: i64 = 1_000_000;
const MINUTE_US: i64 = 60 * SECOND_US;
const HOUR_US: i64 = 60 * MINUTE_US;
const FRACTION_DIGITS_MAX: usize = 6;

/// Converts `HH:MM`, or the same with seconds and their fraction, to `HH:MM:SS` with the shortest fraction.
pub(super) fn time_of_day(text: &str) -> Option<String> {
    let mut parts = text.splitn(3, ':');
    let hours = digits(parts.next().filter(|hours| hours.len() <= 2)?)?;
    let minutes = digits(parts.next().filter(|minutes| minutes.len() == 2)?)?;
    let seconds_us = match parts.next() {
        Some(seconds) if seconds.find('.').unwrap_or(seconds.len()) != 2 => return None,
        Some(seconds) => microseconds(seconds)?,
        None => 0,
    };
    let is_valid = minutes < 60
        && seconds_us < MINUTE_US
        && hours * HOUR_US + minutes * MINUTE_US + seconds_us <= 24 * HOUR_US;
    is_valid.then(|| format!("{hours:02}:{minutes:02}:{:02}{}", seconds_us / SECOND_US, fraction(seconds_us)))
}

/// Converts a duration in ISO 8601 to the form that PostgreSQL writes. Months, days and the time are kept apart, and
/// each number may be negative.
pub(super) fn interval(text: &str) -> Option<String> {
    let [months, days, time_us] = interval_parts(text)?;
    write_interval(months, days, time_us).ok()
}

/// The length by which SQL compares intervals, with months of 30 days.
pub(super) fn interval_length_us(text: &str) -> Option<i128> {
    let [months, days, time_us] = interval_parts(text)?;
    Some(i128::from(months * 30 + days) * i128::from(24 * HOUR_US) + i128::from(time_us))
}

/// The months, days and microseconds of a duration.
fn interval_parts(text: &str) -> Option<[i64; 3]> {
    let rest = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (date, time) = rest.split_once('T').unwrap_or((rest, ""));
    let [years, months, weeks, days] = fields(date, ['Y', 'M', 'W', 'D'])?;
    let [hours, minutes, seconds] = fields(time, ['H', 'M', 'S'])?;
    let whole = |field: &str, factor: i64| signed(field, digits)?.checked_mul(factor);
    let months = i32::try_from(whole(years, 12)?.checked_add(whole(months, 1)?)?).ok()?;
    let days = i32::try_from(whole(weeks, 7)?.checked_add(whole(days, 1)?)?).ok()?;
    let time_us = whole(hours, HOUR_US)?.checked_add(whole(minutes, MINUTE_US)?)?;
    let time_us = time_us.checked_add(signed(seconds, microseconds)?)?;
    Some([months.into(), days.into(), time_us])
}

fn write_interval(months: i64, days: i64, time_us: i64) -> Result<String, std::fmt::Error> {
    if (months, days, time_us) == (0, 0, 0) {
        return Ok("PT0S".to_owned());
    }
    let write = |out: &mut String, fields: &[(i64, char)]| {
        let mut present = fields.iter().filter(|(number, _)| *number != 0);
        present.try_for_each(|(number, unit)| write!(out, "{number}{unit}"))
    };
    let mut out = "P".to_owned();
    write(&mut out, &[(months / 12, 'Y'), (months % 12, 'M'), (days, 'D')])?;
    if time_us != 0 {
        out.push('T');
    }
    write(&mut out, &[(time_us / HOUR_US, 'H'), (time_us % HOUR_US / MINUTE_US, 'M')])?;
    let seconds_us = (time_us % MINUTE_US).abs();
    if seconds_us != 0 {
        let sign = if time_us < 0 { "-" } else { "" };
        write!(out, "{sign}{}{}S", seconds_us / SECOND_US, fraction(seconds_us))?;
    }
    Ok(out)
}

/// The numbers before some units, which must be in this order. A missing one is `0`.
fn fields<const N: usize>(mut text: &str, units: [char; N]) -> Option<[&str; N]> {
    let numbers = units.map(|unit| match text.split_once(unit) {
        Some((number, rest)) => {
            text = rest;
            number
        }
        None => "0",
    });
    text.is_empty().then_some(numbers)
}

fn signed(text: &str, parse: fn(&str) -> Option<i64>) -> Option<i64> {
    text.strip_prefix('-').map_or_else(|| parse(text), |magnitude| Some(-parse(magnitude)?))
}

fn digits(text: &str) -> Option<i64> {
    text.bytes().all(|digit| digit.is_ascii_digit()).then(|| text.parse().ok())?
}

/// Parses seconds with an optional fraction.
fn microseconds(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let missing_digits = FRACTION_DIGITS_MAX.checked_sub(fraction.len())?;
    digits(whole)?.checked_mul(SECOND_US)?.checked_add(digits(fraction)? * 10i64.pow(missing_digits as u32))
}

/// The point and the digits of the fraction of a second. Empty for a whole one.
fn fraction(seconds_us: i64) -> String {
    format!(".{:06}", seconds_us % SECOND_US).trim_end_matches('0').trim_end_matches('.').to_owned()
}
