//! `to_char` of timestamps and intervals.

use photondb_sql_value::datetime::{
    CivilDate, DAY_NAMES, DAY_US, FIRST_DAY, HOUR_US, MINUTE_US, MONTH_NAMES, OffsetText, SECOND_US,
    is_finite_timestamp,
};
use photondb_sql_value::{Error, Interval, Kind, Result, SqlState, TimeZone, Value};

use super::time_template::{self, Field, Item, Pattern};
use super::{ordinal_suffix, roman, template};
use crate::call::Call;
use crate::datetime::calendar::{iso_week, iso_weekday, iso_year_start, period_number};

pub(super) fn to_char(call: &Call<'_>) -> Result<Value> {
    let template = template(call)?;
    let parts = match *call.value(0)? {
        _ if template.is_empty() => return Ok(Value::Null),
        Value::Timestamp(micros) if is_finite_timestamp(micros) => {
            let has_zone = call.type_at(0)?.kind == Kind::Timestamptz;
            Parts::from_timestamp(micros, has_zone.then(|| call.environment.time_zone()))
        }
        Value::Interval(interval) => Parts::from_interval(interval),
        _ => return Ok(Value::Null),
    };
    let mut out = String::new();
    for item in time_template::parse(template) {
        match item {
            Item::Separator(character) | Item::Literal(character) => out.push(character),
            Item::ExactSpacing => {}
            Item::Pattern(pattern) => {
                let text =
                    if pattern.field.is_number() { parts.digits(&pattern) } else { parts.word(&pattern) };
                out += &text.ok_or_else(|| {
                    Error::new(
                        SqlState::INVALID_DATETIME_FORMAT,
                        format!("an interval has no value for \"{}\"", pattern.keyword),
                    )
                })?;
            }
        }
    }
    Ok(out.into())
}

#[derive(Default)]
struct Parts<'a> {
    /// Days since 1970. An interval has no place in the calendar.
    days: Option<i64>,
    year: i64,
    month: i64,
    day: i64,
    day_of_year: i64,
    time_us: i64,
    offset_seconds: i64,
    zone_and_instant: Option<(&'a TimeZone, i64)>,
}

impl<'a> Parts<'a> {
    fn from_timestamp(micros: i64, zone: Option<&'a TimeZone>) -> Self {
        let local = zone.map_or(micros, |zone| zone.to_local(micros));
        let days = local.div_euclid(DAY_US);
        let date = CivilDate::from_days(days);
        Self {
            days: Some(days),
            year: date.year,
            month: date.month.into(),
            day: date.day.into(),
            day_of_year: date.day_of_year().into(),
            time_us: local.rem_euclid(DAY_US),
            offset_seconds: (local - micros) / SECOND_US,
            zone_and_instant: zone.zip(Some(micros)),
        }
    }

    fn from_interval(interval: Interval) -> Self {
        let months = i64::from(interval.months);
        let day = i64::from(interval.days);
        Self {
            year: months / 12,
            month: months % 12,
            day,
            day_of_year: months * Interval::MONTH_DAYS + day,
            time_us: interval.micros,
            ..Self::default()
        }
    }

    fn number(&self, pattern: &Pattern) -> Option<i64> {
        let last_digits = |year: i64| {
            let year = if self.days.is_some() { period_number(year, 1).abs() } else { year };
            if (1..4).contains(&pattern.width) { year % 10i64.pow(pattern.width as u32) } else { year }
        };
        Some(match pattern.field {
            Field::Year | Field::YearWithComma => last_digits(self.year),
            Field::IsoYear => last_digits(iso_week(self.days?).0),
            Field::Century if self.days.is_some() => period_number(self.year, 100),
            Field::Century => self.year / 100,
            Field::Quarter => (self.month - 1) / 3 + 1,
            Field::Month => self.month,
            Field::WeekOfYear => (self.day_of_year - 1) / 7 + 1,
            Field::WeekOfMonth => (self.day - 1) / 7 + 1,
            Field::IsoWeek => iso_week(self.days?).1,
            Field::Day => self.day,
            Field::DayOfYear => self.day_of_year,
            Field::IsoDayOfYear => self.days? - iso_year_start(iso_week(self.days?).0) + 1,
            Field::Weekday => iso_weekday(self.days?) % 7 + 1,
            Field::IsoWeekday => iso_weekday(self.days?),
            Field::Julian => self.days? - FIRST_DAY,
            Field::Hour24 => self.time_us / HOUR_US,
            Field::Hour12 => Some(self.time_us / HOUR_US % 12).filter(|hour| *hour != 0).unwrap_or(12),
            Field::Minute => self.time_us / MINUTE_US % 60,
            Field::Second => self.time_us / SECOND_US % 60,
            Field::SecondOfDay => self.time_us / SECOND_US,
            Field::Fraction => self.time_us % SECOND_US / 10i64.pow(6 - pattern.width as u32),
            _ => self.days.map(|_| self.offset_seconds.abs() / 60 % 60)?,
        })
    }

    fn digits(&self, pattern: &Pattern) -> Option<String> {
        let number = self.number(pattern)?;
        let width = match pattern.field {
            Field::Quarter if self.month == 0 => return Some(String::new()),
            Field::Fraction | Field::OffsetMinute => pattern.width,
            _ if !pattern.is_padded => 0,
            Field::Day | Field::DayOfYear | Field::WeekOfYear => pattern.width,
            _ => pattern.width + usize::from(number < 0),
        };
        let mut text = match pattern.field {
            Field::YearWithComma => format!("{},{:03}", number / 1000, number % 1000),
            _ => format!("{number:0width$}"),
        };
        text.extend(pattern.ordinal.map(|case| case.apply(ordinal_suffix(&text))));
        Some(text)
    }

    fn word(&self, pattern: &Pattern) -> Option<String> {
        let word = match pattern.field {
            Field::Meridiem => pattern.alternatives()[usize::from(self.time_us % DAY_US >= 12 * HOUR_US)],
            _ if self.days.is_none() => return None,
            Field::Era => pattern.alternatives()[usize::from(self.year <= 0)],
            Field::MonthName => MONTH_NAMES[self.month as usize - 1],
            Field::RomanMonth => &roman(self.month as usize),
            Field::DayName => DAY_NAMES[iso_weekday(self.days?) as usize % 7],
            Field::Zone => {
                &self.zone_and_instant.map(|(zone, instant)| zone.abbreviation(instant)).unwrap_or_default()
            }
            Field::OffsetHour => return Some(format!("{:.3}", OffsetText(self.offset_seconds).to_string())),
            _ => {
                let offset = OffsetText(self.offset_seconds / 60 * 60).to_string();
                return Some(if pattern.is_padded {
                    offset
                } else {
                    offset.replace("+0", "+").replace("-0", "-")
                });
            }
        };
        let word = pattern.case.apply(if pattern.width == 3 { &word[..3] } else { word });
        Some(if pattern.is_padded { format!("{word:0$}", pattern.width) } else { word })
    }
}
