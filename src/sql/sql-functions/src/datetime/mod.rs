//! The operators and functions of dates, times and intervals.

pub(crate) mod arithmetic;
pub(crate) mod calendar;
pub(crate) mod construction;
pub(crate) mod extraction;
pub(crate) mod rounding;
pub(crate) mod schedule;

use std::sync::LazyLock;

use photondb_sql_value::{Kind, TimeZone};

use crate::call::Call;

/// The zone in which a call's timestamps are read. Those without a zone behave as if they were in UTC.
pub(crate) fn zone<'a>(call: &Call<'a>) -> &'a TimeZone {
    static UTC: LazyLock<TimeZone> = LazyLock::new(TimeZone::default);
    let has_zone = call.types.iter().any(|argument| argument.kind == Kind::Timestamptz);
    if has_zone { call.environment.time_zone() } else { &UTC }
}
