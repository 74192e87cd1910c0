//! Weeks and eras. Days count from 1970, and the year 0 is 1 BC.

use photondb_sql_value::datetime::{CivilDate, days_from_civil};

/// 1 for Monday to 7 for Sunday.
pub(crate) fn iso_weekday(days: i64) -> i64 {
    (days + 3).rem_euclid(7) + 1
}

pub(crate) fn monday(days: i64) -> i64 {
    days + 1 - iso_weekday(days)
}

/// The year and the number of the week. A week belongs to the year of its Thursday.
pub(crate) fn iso_week(days: i64) -> (i64, i64) {
    let thursday = CivilDate::from_days(monday(days) + 3);
    (thursday.year, thursday.day_of_year().div_ceil(7).into())
}

/// The Monday of the first week of a year.
pub(crate) fn iso_year_start(year: i64) -> i64 {
    monday(days_from_civil(year, 1, 4))
}

/// The number of the year, century or millennium, for `length` 1, 100 or 1000. It is negative BC, and never 0.
pub(crate) fn period_number(year: i64, length: i64) -> i64 {
    (year - 1).div_euclid(length) + i64::from(year > 0)
}
