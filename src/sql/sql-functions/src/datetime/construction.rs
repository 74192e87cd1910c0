//! Times from the clock, from their fields, and from other zones.

use std::time::UNIX_EPOCH;

use photondb_sql_value::datetime::{
    DAY_US, SECOND_US, Unit, checked_timestamp, date_from_fields, out_of_range, time_from_fields,
    timestamp_date,
};
use photondb_sql_value::{
    CastContext, Error, Interval, Kind, Result, TimeZone, Value, cast, parse_text, to_text,
};

use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{DATE, FLOAT8, INT4, INTERVAL, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("now", &[], TIMESTAMPTZ, now).stable(),
    scalar("transaction_timestamp", &[], TIMESTAMPTZ, now).stable(),
    scalar("current_timestamp", &[INT4], TIMESTAMPTZ, now).optional(1).stable(),
    scalar("localtimestamp", &[INT4], TIMESTAMP, now).optional(1).stable(),
    scalar("localtime", &[INT4], TIME, now).optional(1).stable(),
    scalar("current_date", &[], DATE, |call| Ok(Value::Date(timestamp_date(local_now(call))))).stable(),
    scalar("statement_timestamp", &[], TIMESTAMPTZ, |call| {
        Ok(Value::Timestamp(call.environment.statement_time()))
    })
    .stable(),
    scalar("clock_timestamp", &[], TIMESTAMPTZ, clock).volatile(),
    scalar("make_date", &[INT4; 3], DATE, |call| date(call).map(Value::Date)),
    scalar("make_time", &[INT4, INT4, FLOAT8], TIME, |call| time(call, 0).map(Value::Time)),
    scalar("make_timestamp", &[INT4, INT4, INT4, INT4, INT4, FLOAT8], TIMESTAMP, timestamp),
    scalar("make_timestamptz", &[INT4, INT4, INT4, INT4, INT4, FLOAT8, TEXT], TIMESTAMPTZ, zoned_timestamp)
        .optional(1)
        .stable(),
    scalar("make_interval", &[INT4, INT4, INT4, INT4, INT4, INT4, FLOAT8], INTERVAL, interval).optional(7),
    scalar("to_timestamp", &[FLOAT8], TIMESTAMPTZ, from_epoch),
    scalar("timezone", &[TEXT, TIMESTAMPTZ], TIMESTAMP, at_time_zone),
    scalar("timezone", &[TEXT, TIMESTAMP], TIMESTAMPTZ, at_time_zone),
    scalar("timezone", &[INTERVAL, TIMESTAMPTZ], TIMESTAMP, at_time_zone),
    scalar("timezone", &[INTERVAL, TIMESTAMP], TIMESTAMPTZ, at_time_zone),
];

pub(super) fn local_now(call: &Call<'_>) -> i64 {
    call.environment.time_zone().to_local(call.environment.transaction_time())
}

/// The start of the transaction in the type of the result, with an optional precision.
fn now(call: &Call<'_>) -> Result<Value> {
    let mut target = call.result;
    target.modifier = call.optional(0, Call::int)?.map_or(-1, |digits| digits.min(6) as i32);
    let now = Value::Timestamp(call.environment.transaction_time());
    cast(now, Kind::Timestamptz.into(), target, CastContext::Explicit, call.environment)
}

fn clock(_: &Call<'_>) -> Result<Value> {
    Ok(Value::Timestamp(UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64))
}

/// Negative years are BC.
fn date(call: &Call<'_>) -> Result<i32> {
    match call.int(0)? {
        0 => Err(out_of_range("date field value")),
        year => date_from_fields(year + i64::from(year < 0), call.int(1)?, call.int(2)?),
    }
}

fn time(call: &Call<'_>, first: usize) -> Result<i64> {
    time_from_fields(call.int(first)?, call.int(first + 1)?, micros(call.float(first + 2)?)?)
}

fn micros(seconds: f64) -> Result<i64> {
    let micros = (seconds * 1e6).round_ties_even();
    if micros.abs() < i64::MAX as f64 { Ok(micros as i64) } else { Err(out_of_range("number of seconds")) }
}

fn timestamp(call: &Call<'_>) -> Result<Value> {
    checked_timestamp(date(call)?.into(), time(call, 3)?).map(Value::Timestamp)
}

fn zoned_timestamp(call: &Call<'_>) -> Result<Value> {
    let local = checked_timestamp(date(call)?.into(), time(call, 3)?)?;
    match call.optional(6, Call::text)? {
        None => call.environment.time_zone().to_utc(local).map(Value::Timestamp),
        Some(name) if name.starts_with(char::is_alphabetic) => {
            TimeZone::lookup(name)?.to_utc(local).map(Value::Timestamp)
        }
        // An offset counts eastward here, as it does in a literal.
        Some(offset) => {
            let local = to_text(&Value::Timestamp(local), Kind::Timestamp.into(), call.environment)?;
            let parsed = parse_text(&format!("{local} {offset}"), call.result, call.environment);
            parsed
                .map_err(|_| Error::invalid_parameter(format!("time zone \"{offset:.200}\" not recognized")))
        }
    }
}

fn interval(call: &Call<'_>) -> Result<Value> {
    let mut sum = Interval::new(0, 0, micros(call.optional(6, Call::float)?.unwrap_or(0.0))?)?;
    for (index, unit) in
        [Unit::Year, Unit::Month, Unit::Week, Unit::Day, Unit::Hour, Unit::Minute].iter().enumerate()
    {
        sum = sum.add_multiple(unit.length(), call.optional(index, Call::int)?.unwrap_or(0))?;
    }
    Ok(sum.into())
}

fn from_epoch(call: &Call<'_>) -> Result<Value> {
    let seconds = call.float(0)?;
    if seconds.is_infinite() {
        return Ok(Value::Timestamp(if seconds < 0.0 { i64::MIN } else { i64::MAX }));
    }
    let day_seconds = (DAY_US / SECOND_US) as f64;
    checked_timestamp(seconds.div_euclid(day_seconds) as i64, micros(seconds.rem_euclid(day_seconds))?)
        .map(Value::Timestamp)
}

fn at_time_zone(call: &Call<'_>) -> Result<Value> {
    let zone = match call.value(0)? {
        Value::Text(name) => TimeZone::lookup(name)?,
        Value::Interval(Interval { months: 0, days: 0, micros }) => TimeZone::fixed(micros / SECOND_US)?,
        _ => return Err(Error::invalid_parameter("an interval time zone must not include months or days")),
    };
    Ok(Value::Timestamp(match call.timestamp(1)? {
        infinity @ (i64::MIN | i64::MAX) => infinity,
        utc if call.result.kind == Kind::Timestamp => checked_timestamp(0, zone.to_local(utc))?,
        local => zone.to_utc(local)?,
    }))
}
