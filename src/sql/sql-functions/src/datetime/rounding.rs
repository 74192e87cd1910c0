//! Truncates times to units and bins, and carries between the parts of intervals.

use photondb_sql_value::datetime::{
    CivilDate, DAY_US, Unit, checked_timestamp, days_from_civil, is_finite_timestamp, out_of_range,
};
use photondb_sql_value::{Error, Interval, Result, TimeZone, Value};

use super::calendar::monday;
use super::extraction::{Field, unknown_unit};
use super::zone;
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{INTERVAL, TEXT, TIMESTAMP, TIMESTAMPTZ};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("date_trunc", &[TEXT, TIMESTAMP], TIMESTAMP, |call| truncate(call, zone(call))),
    scalar("date_trunc", &[TEXT, TIMESTAMPTZ], TIMESTAMPTZ, |call| truncate(call, zone(call))).stable(),
    scalar("date_trunc", &[TEXT, TIMESTAMPTZ, TEXT], TIMESTAMPTZ, |call| {
        truncate(call, &TimeZone::lookup(call.text(2)?)?)
    }),
    scalar("date_trunc", &[TEXT, INTERVAL], INTERVAL, |call| match unit(call.text(0)?)? {
        Unit::Week => Err(Error::unsupported("unit \"week\" for type interval")),
        unit => Ok(call.interval(1)?.truncate(unit).into()),
    }),
    scalar("date_bin", &[INTERVAL, TIMESTAMP, TIMESTAMP], TIMESTAMP, bin),
    scalar("date_bin", &[INTERVAL, TIMESTAMPTZ, TIMESTAMPTZ], TIMESTAMPTZ, bin),
    scalar("justify_hours", &[INTERVAL], INTERVAL, justify_hours),
    scalar("justify_days", &[INTERVAL], INTERVAL, |call| {
        let interval = call.interval(0)?;
        Ok(Interval { micros: interval.micros, ..justify(Interval { micros: 0, ..interval })? }.into())
    }),
    scalar("justify_interval", &[INTERVAL], INTERVAL, |call| Ok(justify(call.interval(0)?)?.into())),
];

fn unit(name: &str) -> Result<Unit> {
    match Field::parse(name)? {
        Field::Unit(unit) => Ok(unit),
        _ => Err(unknown_unit(name)),
    }
}

fn truncate(call: &Call<'_>, zone: &TimeZone) -> Result<Value> {
    let unit = unit(call.text(0)?)?;
    let micros = call.timestamp(1)?;
    if !is_finite_timestamp(micros) {
        return Ok(Value::Timestamp(micros));
    }
    let local = zone.to_local(micros);
    let days = local.div_euclid(DAY_US);
    let first_day = match unit {
        _ if unit < Unit::Day => {
            return Ok(Value::Timestamp(micros - local.rem_euclid(unit.length().micros)));
        }
        Unit::Day => days,
        Unit::Week => monday(days),
        _ => {
            let date = CivilDate::from_days(days);
            let months = date.year * 12 + i64::from(date.month) - 1;
            // Decades begin with the year 0, but centuries and millennia with the year 1.
            let origin = if unit >= Unit::Century { 12 } else { 0 };
            let first = months - (months - origin).rem_euclid(unit.length().months.into());
            days_from_civil(first.div_euclid(12), first.rem_euclid(12) as u32 + 1, 1)
        }
    };
    zone.to_utc(checked_timestamp(first_day, 0)?).map(Value::Timestamp)
}

fn bin(call: &Call<'_>) -> Result<Value> {
    let stride = call.interval(0)?;
    let micros = call.timestamp(1)?;
    let origin = call.timestamp(2)?;
    if !is_finite_timestamp(micros) {
        return Ok(Value::Timestamp(micros));
    } else if stride.months != 0 {
        return Err(Error::unsupported("a stride with months or years"));
    }
    let width =
        i64::try_from(stride.span()).ok().filter(|width| *width > 0).ok_or_else(|| out_of_range("stride"))?;
    let distance = micros
        .checked_sub(origin)
        .filter(|_| is_finite_timestamp(origin))
        .ok_or_else(|| out_of_range("origin"))?;
    checked_timestamp(0, micros.saturating_sub(distance.rem_euclid(width))).map(Value::Timestamp)
}

fn justify_hours(call: &Call<'_>) -> Result<Value> {
    let interval = call.interval(0)?;
    let micros = Interval { months: 0, ..interval }.span();
    Ok(Interval::new(interval.months, micros / i128::from(DAY_US), micros % i128::from(DAY_US))?.into())
}

fn justify(interval: Interval) -> Result<Interval> {
    let days = (interval.span() / i128::from(DAY_US)) as i64;
    Interval::new(
        days / Interval::MONTH_DAYS,
        days % Interval::MONTH_DAYS,
        interval.span() % i128::from(DAY_US),
    )
}
