//! Times: an instant in seconds since 1970, with the time zone in which it is displayed.

use super::civil::{CivilDate, days_from_civil, days_in_month};
use super::{PseudoType, REQL_TYPE, number_field, print_object};
use crate::datum::Datum;
use crate::error::DatumError;
use crate::object::{Object, ObjectBuilder};
use crate::packed::Zone;
use crate::text::Text;
use crate::view::ObjectRef;

/// Seconds since 1970.
const EPOCH_TIME: &str = "epoch_time";
/// `+hh:mm` or `-hh:mm`.
const TIMEZONE: &str = "timezone";
/// The time zone of UTC.
pub const TIME_ZONE_UTC: &str = "+00:00";

/// The range of valid years.
const YEAR_MIN: i64 = 1400;
const YEAR_MAX: i64 = 10_000;
const DAY_SECONDS: i64 = 86_400;

/// Why text or numbers are not a valid time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    /// A year outside of the valid range.
    #[error("Error in time logic: Year is out of valid range: 1400..9999.")]
    Year,
    /// An invalid month.
    #[error("Error in time logic: Month number is out of range 1..12.")]
    Month,
    /// A day above 31 or below 1.
    #[error("Error in time logic: Day of month value is out of range 1..31.")]
    DayOfMonth,
    /// A day that the month does not have.
    #[error("Error in time logic: Day of month is not valid for year.")]
    DayOfMonthForYear,
    /// A day that the year does not have.
    #[error("Error in time logic: Day of year value is out of range 1..366.")]
    DayOfYear,
    /// A year that ISO 8601 cannot print.
    #[error("Year `{0}` out of valid ISO 8601 range [0, 9999].")]
    YearNotPrintable(i64),
    /// An incomplete date, time or time zone.
    #[error(
        "Invalid time zone string `{0}`. Valid time zones are `+hh:mm`, `-hh:mm`, `+hhmm`, `-hhmm`, `+hh`, `-hh` \
         and `Z`."
    )]
    Truncated(String),
    /// Another character instead of a digit.
    #[error("Invalid date string `{text}` (got `{found}` but expected a digit).")]
    NoDigit {
        /// The date, time or time zone.
        text: String,
        /// The character found.
        found: char,
    },
    /// A date with one hyphen.
    #[error("Date string `{0}` must have 0 or 2 hyphens.")]
    Hyphens(String),
    /// A time with one colon.
    #[error("Time string `{0}` must have 0 or 2 colons.")]
    Colons(String),
    /// Text after the date, time or time zone.
    #[error("Garbage characters `{garbage}` at end of {what} string `{text}`.")]
    Garbage {
        /// The additional text.
        garbage: String,
        /// `date`, `time` or `timezone`.
        what: &'static str,
        /// The whole text.
        text: String,
    },
    /// A week date, such as `2013-W27`.
    #[error(
        "Due to limitations in the boost time library we use for parsing, we cannot support ISO week dates \
         right now.  Sorry about that!  Please use years, calendar dates, or ordinal dates instead."
    )]
    WeekDate,
    /// Hours, minutes or seconds out of range.
    #[error("Failed to parse `{text}` (`{normalised}`) as ISO 8601 time.")]
    Unparseable {
        /// The text.
        text: String,
        /// The time as it was understood.
        normalised: String,
    },
    /// There is no time zone in the text, and no default.
    #[error("ISO 8601 string has no time zone, and no default time zone was provided.")]
    NoTimeZone,
    /// An invalid default time zone.
    #[error("Invalid ISO 8601 timezone: `{0}+00`.")]
    DefaultTimeZone(String),
    /// An offset of minus zero.
    #[error("`{0}` is not a valid time offset.")]
    NegativeZeroOffset(String),
    /// An offset without a sign.
    #[error("Timezone `{0}` does not start with `-` or `+`.")]
    NoSign(String),
    /// An offset of 24 hours or more.
    #[error("Hours out of range in `{0}`.")]
    OffsetHours(String),
    /// An offset with 60 or more minutes.
    #[error("Minutes out of range in `{0}`.")]
    OffsetMinutes(String),
}

/// A valid time zone offset, printed as `+hh:mm`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeZone {
    negative: bool,
    hours: u8,
    minutes: u8,
}

impl TimeZone {
    /// The UTC time zone.
    pub const UTC: Self = Self { negative: false, hours: 0, minutes: 0 };

    /// Seconds to add to UTC.
    pub fn offset_seconds(self) -> i64 {
        let seconds = i64::from(self.hours) * 3600 + i64::from(self.minutes) * 60;
        if self.negative { -seconds } else { seconds }
    }
}

impl std::fmt::Display for TimeZone {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let sign = if self.negative { '-' } else { '+' };
        write!(f, "{sign}{:02}:{:02}", self.hours, self.minutes)
    }
}

/// Parses `Z`, `+hh`, `+hhmm` or `+hh:mm`.
pub fn parse_time_zone(text: &str) -> Result<TimeZone, TimeError> {
    if text == "Z" {
        return Ok(TimeZone::UTC);
    }
    let mut digits = super::iso8601::Digits::new(text);
    let negative = digits.skip('-');
    if !negative && !digits.skip('+') {
        return Err(TimeError::NoSign(text.to_owned()));
    }
    let hours = digits.number(2)? as u8;
    let mut minutes = 0;
    if !digits.at_end() {
        digits.skip(':');
        minutes = digits.number(2)? as u8;
        digits.end("timezone")?;
    }
    if hours > 24 {
        return Err(TimeError::OffsetHours(text.to_owned()));
    }
    if minutes > 59 {
        return Err(TimeError::OffsetMinutes(text.to_owned()));
    }
    if negative && hours == 0 && minutes == 0 {
        return Err(TimeError::NegativeZeroOffset(text.to_owned()));
    }
    Ok(TimeZone { negative, hours, minutes })
}

/// Rounds to milliseconds, the precision of times.
pub fn round_to_milliseconds(seconds: f64) -> f64 {
    let rounded = (seconds * 1000.0).round() / 1000.0;
    if rounded.is_finite() { rounded } else { seconds }
}

/// Creates a time from seconds since 1970 and a valid time zone.
pub fn time(epoch_seconds: f64, time_zone: &str) -> Datum {
    let zone = match time_zone {
        TIME_ZONE_UTC => Text::from_static(TIME_ZONE_UTC),
        other => Text::from(other),
    };
    time_from(epoch_seconds, zone)
}

/// Creates a time in UTC without rounding.
pub(crate) fn exact_time(epoch_seconds: f64) -> Datum {
    build(epoch_seconds, Text::from_static(TIME_ZONE_UTC))
}

fn time_from(epoch_seconds: f64, time_zone: Text) -> Datum {
    build(round_to_milliseconds(epoch_seconds), time_zone)
}

fn build(epoch_seconds: f64, time_zone: Text) -> Datum {
    let mut builder = ObjectBuilder::with_capacity(3);
    builder.insert(Text::from_static(REQL_TYPE), Datum::String(Text::from_static("TIME")));
    builder.insert(Text::from_static(EPOCH_TIME), Datum::Number(epoch_seconds));
    builder.insert(Text::from_static(TIMEZONE), Datum::String(time_zone));
    Datum::Object(builder.build())
}

/// Creates a time from a date and a time of day in a time zone.
pub fn civil_time(
    date: CivilDate,
    hours: i64,
    minutes: i64,
    seconds: f64,
    time_zone: &str,
) -> Result<Datum, TimeError> {
    // RethinkDB constructs the day first and the year last.
    check_day(date)?;
    check_month(date)?;
    check_date(date)?;
    let zone = parse_time_zone(time_zone)?;
    let days = days_from_civil(date.year, date.month, date.day);
    // The sign of either part applies to both.
    let sign = if hours < 0 || minutes < 0 { -1 } else { 1 };
    let of_day = sign * (hours.abs() * 3600 + minutes.abs() * 60);
    let whole = days * DAY_SECONDS + of_day - zone.offset_seconds();
    Ok(time(whole as f64 + seconds, &zone.to_string()))
}

/// Fails for dates that do not exist.
pub(super) fn check_date(date: CivilDate) -> Result<(), TimeError> {
    if !(YEAR_MIN..=YEAR_MAX).contains(&date.year) {
        return Err(TimeError::Year);
    }
    check_month(date)?;
    check_day(date)?;
    if date.day > days_in_month(date.year, date.month) {
        return Err(TimeError::DayOfMonthForYear);
    }
    Ok(())
}

fn check_month(date: CivilDate) -> Result<(), TimeError> {
    if (1..=12).contains(&date.month) { Ok(()) } else { Err(TimeError::Month) }
}

fn check_day(date: CivilDate) -> Result<(), TimeError> {
    if (1..=31).contains(&date.day) { Ok(()) } else { Err(TimeError::DayOfMonth) }
}

/// The instant of a time, in seconds since 1970.
pub fn epoch_time(time: &Object) -> f64 {
    epoch_time_of(time.view())
}

pub(crate) fn epoch_time_of(time: ObjectRef<'_>) -> f64 {
    match time.usual_time() {
        Some((seconds, _)) => seconds,
        None => number_field(time, EPOCH_TIME).unwrap_or(0.0),
    }
}

/// The time zone of a time, as text.
pub fn time_zone(time: &Object) -> Text {
    if time.view().usual_time().is_some_and(|(_, zone)| zone == TIME_ZONE_UTC.as_bytes()) {
        return Text::from_static(TIME_ZONE_UTC);
    }
    match time.get(TIMEZONE) {
        Some(Datum::String(zone)) => zone,
        _ => Text::from_static(TIME_ZONE_UTC),
    }
}

/// The same instant with another time zone.
pub fn in_time_zone(time: &Object, time_zone: &str) -> Result<Datum, TimeError> {
    let zone = parse_time_zone(time_zone)?;
    Ok(build(epoch_time(time), Text::from(zone.to_string())))
}

/// The components of a time in its own time zone.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TimeParts {
    /// The date.
    pub date: CivilDate,
    /// 0 to 23.
    pub hours: u32,
    /// 0 to 59.
    pub minutes: u32,
    /// At least 0 and less than 60, with milliseconds.
    pub seconds: f64,
    /// The fraction of the second, in microseconds.
    pub(super) microseconds: i64,
    /// The offset from UTC.
    pub time_zone: TimeZone,
    /// Days since 1970.
    days: i64,
}

impl TimeParts {
    /// 1 for Monday to 7 for Sunday.
    pub fn day_of_week(&self) -> u32 {
        ((self.days + 3).rem_euclid(7) + 1) as u32
    }

    /// Number of the day in its year, from 1.
    pub fn day_of_year(&self) -> u32 {
        self.date.day_of_year()
    }

    /// The beginning of the day, in seconds since 1970.
    pub fn midnight(&self) -> f64 {
        (self.days * DAY_SECONDS - self.time_zone.offset_seconds()) as f64
    }

    /// The seconds without their fraction.
    pub(super) fn whole_seconds(&self) -> u32 {
        self.seconds.floor() as u32
    }
}

/// Microseconds since 1970, rounded. The type has space for results that are out of range.
fn microseconds_of(epoch_seconds: f64) -> i128 {
    let whole = epoch_seconds.trunc();
    let half = if epoch_seconds < 0.0 { -0.5 } else { 0.5 };
    let fraction = epoch_seconds * 1_000_000.0 - whole * 1_000_000.0 + half;
    (whole as i128).saturating_mul(1_000_000).saturating_add(fraction as i128)
}

/// Hours, minutes and seconds of a time in its own time zone. Unlike the date, these exist for
/// every time. Outside of the calendar they are computed from an overflowing counter of
/// microseconds, as in RethinkDB.
pub fn clock(time: &Object) -> Result<(f64, f64, f64), TimeError> {
    /// Day 0 of RethinkDB's counter, in days before 1970.
    const COUNTER_DAYS: i128 = 2_440_588;
    let zone = parse_time_zone(&time_zone(time))?;
    let epoch = epoch_time(time);
    let start = COUNTER_DAYS * i128::from(DAY_SECONDS) + i128::from(zone.offset_seconds());
    let counter = microseconds_of(epoch).saturating_add(start * 1_000_000) as i64;
    let of_day = (counter % (DAY_SECONDS * 1_000_000)).abs() / 1_000_000;
    let fraction = (epoch.fract() * 1000.0).round().clamp(-999.0, 999.0) / 1000.0;
    Ok(((of_day / 3600) as f64, (of_day / 60 % 60) as f64, (of_day % 60) as f64 + fraction))
}

/// Splits a time into its components in its own time zone.
pub fn time_parts(time: &Object) -> Result<TimeParts, TimeError> {
    parts_of(epoch_time(time), parse_time_zone(&time_zone(time))?)
}

/// The same for a [usual time](ObjectRef::usual_time), with its zone. `None` for other values, and instead of an error.
pub fn usual_time_parts(time: ObjectRef<'_>) -> Option<(TimeParts, &[u8; 6])> {
    if time.pseudo_type() != Some(PseudoType::Time) {
        return None;
    }
    let (seconds, zone) = time.usual_time()?;
    let offset = parse_time_zone(std::str::from_utf8(zone).ok()?).ok()?;
    Some((parts_of(seconds, offset).ok()?, zone))
}

fn parts_of(epoch_seconds: f64, zone: TimeZone) -> Result<TimeParts, TimeError> {
    let microseconds = i64::try_from(microseconds_of(epoch_seconds)).ok();
    let microseconds = microseconds
        .and_then(|microseconds| microseconds.checked_add(zone.offset_seconds() * 1_000_000))
        .ok_or(TimeError::Year)?;
    let whole = microseconds.div_euclid(1_000_000);
    let days = whole.div_euclid(DAY_SECONDS);
    let of_day = whole.rem_euclid(DAY_SECONDS);
    let date = CivilDate::from_days(days);
    if !(YEAR_MIN..=YEAR_MAX).contains(&date.year) {
        return Err(TimeError::Year);
    }
    let microseconds = microseconds.rem_euclid(1_000_000);
    // The time of a declared column must not be rounded to the next second.
    let fraction = (microseconds as f64 / 1000.0).round().min(999.0) / 1000.0;
    Ok(TimeParts {
        date,
        hours: (of_day / 3600) as u32,
        minutes: (of_day / 60 % 60) as u32,
        seconds: (of_day % 60) as f64 + fraction,
        microseconds,
        time_zone: zone,
        days,
    })
}

/// The midnight before a time, in its time zone.
pub fn date(time: &Object) -> Result<Datum, TimeError> {
    Ok(time_from(time_parts(time)?.midnight(), time_zone(time)))
}

/// Seconds since the midnight before a time, in its time zone.
pub fn time_of_day(time: &Object) -> Result<f64, TimeError> {
    let parts = time_parts(time)?;
    let seconds = f64::from(parts.hours * 3600 + parts.minutes * 60) + parts.seconds;
    Ok(round_to_milliseconds(seconds))
}

/// Whether [`sanitize`] accepts a time with these fields and changes nothing, as for nearly all that drivers send. `false`
/// for some unusual valid zones.
pub(crate) fn is_normal_time(seconds: f64, zone: &Zone) -> bool {
    is_normal_zone(zone) && round_to_milliseconds(seconds) == seconds
}

pub(crate) fn is_normal_zone(zone: &Zone) -> bool {
    matches!(zone, [b'+' | b'-', b'0' | b'1', b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9'])
        && zone != b"-00:00"
}

/// Checks the object form of a time. Returns the normalised time if it differs.
pub(super) fn sanitize(object: &Object) -> Result<Option<Datum>, DatumError> {
    let invalid = |reason: String| DatumError::InvalidTime { reason, printed: print_object(object) };
    let (mut seconds, mut zone, mut changed) = (None, None, false);
    for (key, value) in object {
        match (key.as_str(), &value) {
            (REQL_TYPE, _) => {}
            (EPOCH_TIME, Datum::Number(number)) => {
                let rounded = super::microseconds::normalized(*number);
                changed |= rounded != *number;
                seconds = Some(rounded);
            }
            (TIMEZONE, Datum::String(text)) => match parse_time_zone(text) {
                Ok(parsed) => {
                    let normalised = parsed.to_string();
                    changed |= *text != *normalised;
                    zone = Some(normalised);
                }
                Err(_) => {
                    return Err(invalid(format!("invalid timezone string `{}`", value.print_truncated())));
                }
            },
            (EPOCH_TIME | TIMEZONE, _) => {
                let expected = if key.as_str() == EPOCH_TIME { "number" } else { "string" };
                return Err(invalid(format!(
                    "field `{key}` must be a {expected} (got `{}` of type {})",
                    value.print_truncated(),
                    value.type_name()
                )));
            }
            _ => return Err(invalid(format!("unrecognized field `{key}`"))),
        }
    }
    let seconds = seconds.ok_or_else(|| invalid(format!("no field `{EPOCH_TIME}`")))?;
    let zone = zone.ok_or_else(|| invalid(format!("no field `{TIMEZONE}`")))?;
    Ok(changed.then(|| build(seconds, zone.into())))
}
