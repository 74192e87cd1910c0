//! Sums, differences, series and overlaps of times.

use photondb_sql_value::datetime::{
    CivilDate, DAY_US, checked_date, checked_timestamp, days_from_civil, days_in_month, is_finite_date,
    is_finite_timestamp, midnight, out_of_range,
};
use photondb_sql_value::{Error, Interval, Result, TimeZone, Value};

use super::zone;
use crate::call::{Call, wrong_type};
use crate::function::{Function, Rows, scalar, set};
use crate::types::{BOOL, DATE, FLOAT8, INT4, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("+", &[DATE, INT4], DATE, |call| add_days(call.date(0)?, call.int(1)?)),
    scalar("+", &[INT4, DATE], DATE, |call| add_days(call.date(1)?, call.int(0)?)),
    scalar("-", &[DATE, INT4], DATE, |call| add_days(call.date(0)?, -call.int(1)?)),
    scalar("+", &[DATE, TIME], TIMESTAMP, |call| shift(call, 0, Interval::new(0, 0, call.time(1)?)?)),
    scalar("+", &[TIME, DATE], TIMESTAMP, |call| shift(call, 1, Interval::new(0, 0, call.time(0)?)?)),
    scalar("+", &[DATE, INTERVAL], TIMESTAMP, add),
    scalar("+", &[TIME, INTERVAL], TIME, add),
    scalar("+", &[TIMESTAMP, INTERVAL], TIMESTAMP, add),
    scalar("+", &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, add).stable(),
    scalar("+", &[INTERVAL, INTERVAL], INTERVAL, add),
    scalar("+", &[INTERVAL, DATE], TIMESTAMP, add_reversed),
    scalar("+", &[INTERVAL, TIME], TIME, add_reversed),
    scalar("+", &[INTERVAL, TIMESTAMP], TIMESTAMP, add_reversed),
    scalar("+", &[INTERVAL, TIMESTAMPTZ], TIMESTAMPTZ, add_reversed).stable(),
    scalar("-", &[DATE, INTERVAL], TIMESTAMP, subtract),
    scalar("-", &[TIME, INTERVAL], TIME, subtract),
    scalar("-", &[TIMESTAMP, INTERVAL], TIMESTAMP, subtract),
    scalar("-", &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, subtract).stable(),
    scalar("-", &[INTERVAL, INTERVAL], INTERVAL, subtract),
    scalar("-", &[DATE, DATE], INT4, difference),
    scalar("-", &[TIME, TIME], INTERVAL, difference),
    scalar("-", &[TIMESTAMP, TIMESTAMP], INTERVAL, difference),
    scalar("-", &[TIMESTAMPTZ, TIMESTAMPTZ], INTERVAL, difference),
    scalar("-", &[INTERVAL], INTERVAL, |call| Ok(call.interval(0)?.negate()?.into())),
    scalar("*", &[INTERVAL, FLOAT8], INTERVAL, |call| Ok(call.interval(0)?.multiply(call.float(1)?)?.into())),
    scalar("*", &[FLOAT8, INTERVAL], INTERVAL, |call| Ok(call.interval(1)?.multiply(call.float(0)?)?.into())),
    scalar("/", &[INTERVAL, FLOAT8], INTERVAL, |call| Ok(call.interval(0)?.divide(call.float(1)?)?.into())),
    scalar("age", &[TIMESTAMP, TIMESTAMP], INTERVAL, age),
    scalar("age", &[TIMESTAMPTZ, TIMESTAMPTZ], INTERVAL, age).stable(),
    scalar("age", &[TIMESTAMP], INTERVAL, age_today).stable(),
    scalar("age", &[TIMESTAMPTZ], INTERVAL, age_today).stable(),
    set("generate_series", &[TIMESTAMP, TIMESTAMP, INTERVAL], TIMESTAMP, series),
    set("generate_series", &[TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, series).stable(),
    overlap(&[TIME, TIME, TIME, TIME]),
    overlap(&[TIME, INTERVAL, TIME, TIME]),
    overlap(&[TIME, TIME, TIME, INTERVAL]),
    overlap(&[TIME, INTERVAL, TIME, INTERVAL]),
    overlap(&[TIMESTAMP, TIMESTAMP, TIMESTAMP, TIMESTAMP]),
    overlap(&[TIMESTAMP, INTERVAL, TIMESTAMP, TIMESTAMP]),
    overlap(&[TIMESTAMP, TIMESTAMP, TIMESTAMP, INTERVAL]),
    overlap(&[TIMESTAMP, INTERVAL, TIMESTAMP, INTERVAL]),
    overlap(&[TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ]),
    overlap(&[TIMESTAMPTZ, INTERVAL, TIMESTAMPTZ, TIMESTAMPTZ]).stable(),
    overlap(&[TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL]).stable(),
    overlap(&[TIMESTAMPTZ, INTERVAL, TIMESTAMPTZ, INTERVAL]).stable(),
];

const fn overlap(parameters: &'static [crate::TypePattern]) -> Function {
    scalar("overlaps", parameters, BOOL, overlaps).called_on_null()
}

fn add_days(date: i32, days: i64) -> Result<Value> {
    Ok(Value::Date(if is_finite_date(date) { checked_date(i64::from(date) + days)? } else { date }))
}

fn add(call: &Call<'_>) -> Result<Value> {
    shift(call, 0, call.interval(1)?)
}

fn add_reversed(call: &Call<'_>) -> Result<Value> {
    shift(call, 1, call.interval(0)?)
}

fn subtract(call: &Call<'_>) -> Result<Value> {
    shift(call, 0, call.interval(1)?.negate()?)
}

/// Adds an interval to the argument at `index`.
fn shift(call: &Call<'_>, index: usize, interval: Interval) -> Result<Value> {
    Ok(match *call.value(index)? {
        Value::Null => Value::Null,
        Value::Date(date) => Value::Timestamp(shift_timestamp(midnight(date)?, interval, zone(call))?),
        Value::Timestamp(micros) => Value::Timestamp(shift_timestamp(micros, interval, zone(call))?),
        Value::Time(micros) => Value::Time((micros + interval.micros % DAY_US).rem_euclid(DAY_US)),
        Value::Interval(other) => other.checked_add(interval)?.into(),
        _ => return Err(wrong_type()),
    })
}

/// Months and days keep the time on the zone's clocks, while the rest is elapsed time.
fn shift_timestamp(mut micros: i64, interval: Interval, zone: &TimeZone) -> Result<i64> {
    if !is_finite_timestamp(micros) {
        return Ok(micros);
    }
    if interval.months != 0 {
        let local = zone.to_local(micros);
        let date = CivilDate::from_days(local.div_euclid(DAY_US));
        let months = month_count(date) + i64::from(interval.months);
        let year = months.div_euclid(12);
        let month = months.rem_euclid(12) as u32 + 1;
        let days = days_from_civil(year, month, date.day.min(days_in_month(year, month)));
        micros = zone.to_utc(checked_timestamp(days, local.rem_euclid(DAY_US))?)?;
    }
    if interval.days != 0 {
        micros = zone.to_utc(checked_timestamp(interval.days.into(), zone.to_local(micros))?)?;
    }
    checked_timestamp(0, micros.saturating_add(interval.micros))
}

fn month_count(date: CivilDate) -> i64 {
    date.year * 12 + i64::from(date.month) - 1
}

fn difference(call: &Call<'_>) -> Result<Value> {
    match *call.arguments {
        [Value::Date(a), Value::Date(b)] if is_finite_date(a) && is_finite_date(b) => Ok((a - b).into()),
        [Value::Time(a), Value::Time(b)] => Ok(Interval::new(0, 0, a - b)?.into()),
        [Value::Timestamp(a), Value::Timestamp(b)] if is_finite_timestamp(a) && is_finite_timestamp(b) => {
            let micros = a.checked_sub(b).ok_or_else(|| out_of_range("interval"))?;
            Ok(Interval::new(0, micros / DAY_US, micros % DAY_US)?.into())
        }
        _ => Err(out_of_range("difference from infinity")),
    }
}

fn age(call: &Call<'_>) -> Result<Value> {
    let zone = zone(call);
    Ok(calendar_difference(zone.to_local(call.timestamp(0)?), zone.to_local(call.timestamp(1)?))?.into())
}

fn age_today(call: &Call<'_>) -> Result<Value> {
    let today = super::construction::local_now(call).div_euclid(DAY_US) * DAY_US;
    Ok(calendar_difference(today, zone(call).to_local(call.timestamp(0)?))?.into())
}

/// Subtracts field by field. A borrowed month is as long as that of the earlier date.
fn calendar_difference(end: i64, start: i64) -> Result<Interval> {
    if !is_finite_timestamp(end) || !is_finite_timestamp(start) {
        return Err(out_of_range("timestamp"));
    } else if end < start {
        return calendar_difference(start, end)?.negate();
    }
    let first = CivilDate::from_days(start.div_euclid(DAY_US));
    let last = CivilDate::from_days(end.div_euclid(DAY_US));
    let micros = end.rem_euclid(DAY_US) - start.rem_euclid(DAY_US);
    let days = i64::from(last.day) - i64::from(first.day) - i64::from(micros < 0);
    let borrowed = i64::from(days < 0);
    let months = month_count(last) - month_count(first) - borrowed;
    Interval::new(
        months,
        days + borrowed * i64::from(days_in_month(first.year, first.month)),
        micros.rem_euclid(DAY_US),
    )
}

fn series(call: &Call<'_>) -> Result<Rows> {
    let end = call.timestamp(1)?;
    let step = call.interval(2)?;
    let direction = step.span().cmp(&0);
    if direction.is_eq() {
        return Err(Error::invalid_parameter("step size cannot equal zero"));
    }
    let zone = zone(call).clone();
    let all = std::iter::successors(Some(call.timestamp(0)), move |previous| {
        Some(shift_timestamp(*previous.as_ref().ok()?, step, &zone))
    });
    let up_to_end = all.take_while(move |next| !next.as_ref().is_ok_and(|next| next.cmp(&end) == direction));
    Ok(Box::new(up_to_end.map(|micros| Ok(vec![Value::Timestamp(micros?)]))))
}

fn overlaps(call: &Call<'_>) -> Result<Value> {
    // NULL sorts last, so a period with one known bound starts there.
    let period = |index: usize| -> Result<[Value; 2]> {
        let end = match call.value(index + 1)? {
            Value::Interval(length) => shift(call, index, *length)?,
            end => end.clone(),
        };
        let mut bounds = [call.value(index)?.clone(), end];
        bounds.sort_by(Value::compare);
        Ok(bounds)
    };
    let mut periods = [period(0)?, period(2)?];
    periods.sort_by(|a, b| a[0].compare(&b[0]));
    let [[first_start, first_end], [second_start, second_end]] = periods;
    let start_together = first_start == second_start;
    Ok(if !start_together && !first_end.is_null() && second_start.compare(&first_end).is_lt() {
        Value::Bool(true)
    } else if first_end.is_null() || second_end.is_null() {
        Value::Null
    } else {
        Value::Bool(start_together)
    })
}
