//! Writes dates, times and intervals, as with `DateStyle = ISO` and `IntervalStyle = postgres`.

use std::fmt::{Display, Formatter, Result};

use super::{
    CivilDate, DAY_US, HOUR_US, Interval, MINUTE_US, SECOND_US, TimeZone, is_finite_timestamp, timestamp_date,
};

pub(crate) struct DateText(pub(crate) i32);

impl Display for DateText {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        match self.0 {
            i32::MIN => out.write_str("-infinity"),
            i32::MAX => out.write_str("infinity"),
            days => write_date(days, out, |_| Ok(())),
        }
    }
}

/// Writes a date, then the time, then the era if it is BC.
fn write_date(days: i32, out: &mut Formatter<'_>, time: impl Fn(&mut Formatter<'_>) -> Result) -> Result {
    let CivilDate { year, month, day } = CivilDate::from_days(days.into());
    write!(out, "{:04}-{month:02}-{day:02}", if year > 0 { year } else { 1 - year })?;
    time(out)?;
    out.write_str(if year > 0 { "" } else { " BC" })
}

/// Microseconds as `HH:MM:SS` and a fraction, without a sign.
pub(crate) struct TimeText(pub(crate) i64);

impl Display for TimeText {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        let seconds = (self.0 / SECOND_US).abs();
        write!(out, "{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)?;
        write_fraction(self.0, out)
    }
}

fn write_fraction(micros: i64, out: &mut Formatter<'_>) -> Result {
    let mut fraction = (micros % SECOND_US).abs();
    if fraction == 0 {
        return Ok(());
    }
    let mut width = 6;
    while fraction % 10 == 0 {
        fraction /= 10;
        width -= 1;
    }
    write!(out, ".{fraction:0width$}")
}

/// Displays seconds east of Greenwich as `+05:30`, without minutes and seconds that are zero.
pub struct OffsetText(pub i64);

impl Display for OffsetText {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        let seconds = self.0.abs();
        write!(out, "{}{:02}", if self.0 < 0 { '-' } else { '+' }, seconds / 3600)?;
        match (seconds / 60 % 60, seconds % 60) {
            (0, 0) => Ok(()),
            (minutes, 0) => write!(out, ":{minutes:02}"),
            (minutes, seconds) => write!(out, ":{minutes:02}:{seconds:02}"),
        }
    }
}

#[derive(PartialEq)]
pub(crate) enum TimestampStyle {
    Sql,
    /// With `T` before the time, and always with the minutes of the offset.
    Json,
}

pub(crate) struct TimestampText<'a> {
    pub(crate) micros: i64,
    pub(crate) zone: Option<&'a TimeZone>,
    pub(crate) style: TimestampStyle,
}

impl Display for TimestampText<'_> {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        if !is_finite_timestamp(self.micros) {
            return DateText(timestamp_date(self.micros)).fmt(out);
        }
        let is_json = self.style == TimestampStyle::Json;
        let offset = self.zone.map(|zone| zone.offset_seconds(self.micros));
        let local = self.micros.saturating_add(offset.unwrap_or(0) * SECOND_US);
        write_date(timestamp_date(local), out, |out| {
            out.write_str(if is_json { "T" } else { " " })?;
            TimeText(local.rem_euclid(DAY_US)).fmt(out)?;
            let Some(offset) = offset else { return Ok(()) };
            OffsetText(offset).fmt(out)?;
            out.write_str(if is_json && offset % 3600 == 0 { ":00" } else { "" })
        })
    }
}

impl Display for Interval {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        // A positive part shows its sign after a negative one.
        let prefix = |previous: i32, is_negative: bool| match (previous, is_negative) {
            (0, false) => "",
            (0, true) => "-",
            (_, true) => " -",
            (..0, false) => " +",
            _ => " ",
        };
        let mut previous = 0;
        for (count, unit) in [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")] {
            if count != 0 {
                let plural = if count == 1 { "" } else { "s" };
                write!(out, "{}{} {unit}{plural}", prefix(previous, count < 0), count.unsigned_abs())?;
                previous = count;
            }
        }
        if self.micros != 0 || previous == 0 {
            write!(out, "{}{}", prefix(previous, self.micros < 0), TimeText(self.micros))?;
        }
        Ok(())
    }
}

/// An interval in ISO 8601, as it is stored.
pub(crate) struct IsoDuration(pub(crate) Interval);

impl Display for IsoDuration {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        if self.0 == Interval::default() {
            return out.write_str("PT0S");
        }
        let Interval { months, days, micros } = self.0;
        let part = |out: &mut Formatter<'_>, count: i64, unit| {
            if count == 0 { Ok(()) } else { write!(out, "{count}{unit}") }
        };
        out.write_str("P")?;
        part(out, (months / 12).into(), 'Y')?;
        part(out, (months % 12).into(), 'M')?;
        part(out, days.into(), 'D')?;
        out.write_str(if micros == 0 { "" } else { "T" })?;
        part(out, micros / HOUR_US, 'H')?;
        part(out, micros / MINUTE_US % 60, 'M')?;
        if micros % MINUTE_US != 0 {
            write!(out, "{}{}", if micros < 0 { "-" } else { "" }, (micros / SECOND_US % 60).abs())?;
            write_fraction(micros, out)?;
            out.write_str("S")?;
        }
        Ok(())
    }
}
