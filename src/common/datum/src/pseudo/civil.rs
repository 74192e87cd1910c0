//! The Gregorian calendar: conversion between dates and days since 1970.
//!
//! `chrono` ends at the year 262,142, but JavaScript's dates reach the year 275,760, and timestamps may be any
//! number. The calendar repeats every 400 years, so dates are moved into the era that begins with
//! the year 0 before `chrono` converts them.

use chrono::{Datelike, NaiveDate};

/// A date of the Gregorian calendar.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CivilDate {
    /// The year in astronomical numbering: year 0 is 1 BC.
    pub year: i64,
    /// 1 to 12.
    pub month: u32,
    /// 1 to 31.
    pub day: u32,
}

/// Number of years after which the calendar repeats.
const ERA_YEARS: i64 = 400;
/// Number of days in these years.
const ERA_DAYS: i64 = 146_097;
/// Number of days from 0000-01-01 to 1970-01-01.
const DAYS_BEFORE_1970: i64 = 719_528;

impl CivilDate {
    /// The date `days` days after 1970-01-01.
    pub fn from_days(days: i64) -> Self {
        let days = days + DAYS_BEFORE_1970;
        let date = NaiveDate::from_epoch_days((days.rem_euclid(ERA_DAYS) - DAYS_BEFORE_1970) as i32)
            .expect("the era is within the range of chrono");
        let year = days.div_euclid(ERA_DAYS) * ERA_YEARS + i64::from(date.year());
        Self { year, month: date.month(), day: date.day() }
    }

    /// Number of the day in its year, from 1.
    pub fn day_of_year(self) -> u32 {
        first_of_month(self.year, self.month).ordinal0() + self.day
    }
}

/// Number of days from 1970-01-01 to a date, whose month must be from 1 to 12.
pub fn days_from_civil(year: i64, month: u32, day: u32) -> i64 {
    let first = i64::from(first_of_month(year, month).to_epoch_days());
    year.div_euclid(ERA_YEARS) * ERA_DAYS + first + i64::from(day) - 1
}

/// Number of days in a month, which must be from 1 to 12.
pub fn days_in_month(year: i64, month: u32) -> u32 {
    first_of_month(year, month).num_days_in_month().into()
}

/// The first day of a month, moved into the era that begins with the year 0.
fn first_of_month(year: i64, month: u32) -> NaiveDate {
    NaiveDate::from_ymd_opt(year.rem_euclid(ERA_YEARS) as i32, month, 1).expect("a month from 1 to 12")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_round_trip() {
        let (mut year, mut month, mut day) = (-401, 1, 1);
        let first = days_from_civil(year, month, day);
        for days in first..first + 365 * 2900 {
            let date = CivilDate::from_days(days);
            assert_eq!((date.year, date.month, date.day), (year, month, day));
            assert_eq!(days_from_civil(year, month, day), days);
            day += 1;
            if day > days_in_month(year, month) {
                day = 1;
                month += 1;
            }
            if month > 12 {
                month = 1;
                year += 1;
            }
        }
        assert_eq!(days_from_civil(1970, 1, 1), 0);
        assert_eq!(days_from_civil(2000, 3, 1), 11_017);
        assert_eq!(CivilDate { year: 2012, month: 12, day: 31 }.day_of_year(), 366);
    }

    #[test]
    fn the_first_and_last_dates_of_javascript_are_converted() {
        for (days, year, month, day) in [(100_000_000, 275_760, 9, 13), (-100_000_000, -271_821, 4, 20)] {
            assert_eq!(CivilDate::from_days(days), CivilDate { year, month, day });
            assert_eq!(days_from_civil(year, month, day), days);
        }
    }
}
