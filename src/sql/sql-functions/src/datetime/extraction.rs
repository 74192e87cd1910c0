//! `extract` and `date_part`.

use photondb_sql_value::datetime::{
    CivilDate, DAY_US, FIRST_DAY, HOUR_US, MINUTE_US, SECOND_US, Unit, is_finite_date, is_finite_timestamp,
};
use photondb_sql_value::{Error, Interval, Kind, Numeric, Result, Value};

use super::calendar::{iso_week, iso_weekday, period_number};
use super::zone;
use crate::call::{Call, wrong_type};
use crate::function::{Function, scalar};
use crate::types::{BOOL, DATE, FLOAT8, INTERVAL, NUMERIC, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("extract", &[TEXT, DATE], NUMERIC, extract),
    scalar("extract", &[TEXT, TIME], NUMERIC, extract),
    scalar("extract", &[TEXT, TIMESTAMP], NUMERIC, extract),
    scalar("extract", &[TEXT, TIMESTAMPTZ], NUMERIC, extract).stable(),
    scalar("extract", &[TEXT, INTERVAL], NUMERIC, extract),
    scalar("date_part", &[TEXT, DATE], FLOAT8, extract),
    scalar("date_part", &[TEXT, TIME], FLOAT8, extract),
    scalar("date_part", &[TEXT, TIMESTAMP], FLOAT8, extract),
    scalar("date_part", &[TEXT, TIMESTAMPTZ], FLOAT8, extract).stable(),
    scalar("date_part", &[TEXT, INTERVAL], FLOAT8, extract),
    scalar("isfinite", &[DATE], BOOL, |call| Ok(is_finite_date(call.date(0)?).into())),
    scalar("isfinite", &[TIMESTAMP], BOOL, |call| Ok(is_finite_timestamp(call.timestamp(0)?).into())),
    scalar("isfinite", &[TIMESTAMPTZ], BOOL, |call| Ok(is_finite_timestamp(call.timestamp(0)?).into())),
    scalar("isfinite", &[INTERVAL], BOOL, |_| Ok(true.into())),
];

#[derive(Clone, Copy)]
pub(super) enum Field {
    Unit(Unit),
    Epoch,
    Julian,
    IsoYear,
    Weekday,
    IsoWeekday,
    DayOfYear,
    Offset,
    OffsetHour,
    OffsetMinute,
}

impl Field {
    pub(super) fn parse(name: &str) -> Result<Self> {
        Ok(match name {
            _ if let Some(unit) = Unit::parse(name) => Self::Unit(unit),
            "epoch" => Self::Epoch,
            "julian" => Self::Julian,
            "isoyear" => Self::IsoYear,
            "dow" => Self::Weekday,
            "isodow" => Self::IsoWeekday,
            "doy" => Self::DayOfYear,
            "timezone" => Self::Offset,
            "timezone_hour" => Self::OffsetHour,
            "timezone_minute" => Self::OffsetMinute,
            _ if name.bytes().any(|byte| byte.is_ascii_uppercase()) => {
                Self::parse(&name.to_ascii_lowercase())?
            }
            _ => return Err(unknown_unit(name)),
        })
    }

    /// Whether it grows with time instead of repeating.
    fn is_monotonic(self) -> bool {
        matches!(self, Self::Epoch | Self::Julian | Self::IsoYear)
            || matches!(self, Self::Unit(unit) if unit >= Unit::Year)
    }
}

pub(super) fn unknown_unit(name: &str) -> Error {
    Error::invalid_parameter(format!("unit \"{name:.200}\" not recognized"))
}

fn extract(call: &Call<'_>) -> Result<Value> {
    let name = call.text(0)?;
    let field = Field::parse(name)?;
    let kind = call.type_at(1)?.kind;
    let is_float = call.result.kind == Kind::Float8;
    let infinite = |infinity: f64| match (field.is_monotonic(), is_float) {
        (false, _) => Ok(Value::Null),
        (true, true) => Ok(Value::Float(infinity)),
        (true, false) => Numeric::from_f64(infinity).map(Value::Numeric),
    };
    let number = match *call.value(1)? {
        Value::Date(i32::MIN) | Value::Timestamp(i64::MIN) => return infinite(f64::NEG_INFINITY),
        Value::Date(i32::MAX) | Value::Timestamp(i64::MAX) => return infinite(f64::INFINITY),
        Value::Date(days) => {
            date_field(field, days.into()).or_else(|| time_field(field, 0).filter(|_| is_float))
        }
        Value::Time(micros) => time_field(field, micros),
        Value::Timestamp(micros) => timestamp_field(
            field,
            micros,
            (kind == Kind::Timestamptz).then(|| zone(call).offset_seconds(micros)),
        ),
        Value::Interval(interval) => interval_field(field, interval),
        _ => return Err(wrong_type()),
    };
    let number = number.ok_or_else(|| Error::unsupported(format!("unit \"{name}\" for type {kind}")))?;
    Ok(if is_float { number.to_f64().into() } else { number.into() })
}

fn date_field(field: Field, days: i64) -> Option<Numeric> {
    let date = CivilDate::from_days(days);
    Some(Numeric::from(match field {
        Field::Unit(Unit::Day) => date.day.into(),
        Field::Unit(Unit::Week) => iso_week(days).1,
        Field::Unit(Unit::Month) => date.month.into(),
        Field::Unit(Unit::Quarter) => date.month.div_ceil(3).into(),
        Field::Unit(Unit::Decade) => date.year.div_euclid(10),
        Field::Unit(unit) if unit >= Unit::Year => {
            period_number(date.year, (unit.length().months / 12).into())
        }
        Field::Epoch => days * (DAY_US / SECOND_US),
        Field::Julian => days - FIRST_DAY,
        Field::IsoYear => period_number(iso_week(days).0, 1),
        Field::Weekday => iso_weekday(days) % 7,
        Field::IsoWeekday => iso_weekday(days),
        Field::DayOfYear => date.day_of_year().into(),
        _ => return None,
    }))
}

fn time_field(field: Field, micros: i64) -> Option<Numeric> {
    let (units, scale) = match field {
        Field::Unit(Unit::Microsecond) => (micros % MINUTE_US, 0),
        Field::Unit(Unit::Millisecond) => (micros % MINUTE_US, 3),
        Field::Unit(Unit::Second) => (micros % MINUTE_US, 6),
        Field::Unit(Unit::Minute) => (micros / MINUTE_US % 60, 0),
        Field::Unit(Unit::Hour) => (micros / HOUR_US, 0),
        Field::Epoch => (micros, 6),
        _ => return None,
    };
    Some(Numeric::from_scaled(units.into(), scale))
}

fn timestamp_field(field: Field, micros: i64, offset_seconds: Option<i64>) -> Option<Numeric> {
    let local = micros + offset_seconds.unwrap_or(0) * SECOND_US;
    let days = local.div_euclid(DAY_US);
    let time = local.rem_euclid(DAY_US);
    match field {
        Field::Epoch => time_field(field, micros),
        Field::Julian => Numeric::from(time).div(&DAY_US.into()).ok()?.add(&date_field(field, days)?).ok(),
        Field::Offset => Some(offset_seconds?.into()),
        Field::OffsetHour => Some((offset_seconds? / 3600).into()),
        Field::OffsetMinute => Some((offset_seconds? / 60 % 60).into()),
        _ => time_field(field, time).or_else(|| date_field(field, days)),
    }
}

fn interval_field(field: Field, interval: Interval) -> Option<Numeric> {
    /// A year of 365.25 days is this much longer than twelve months of 30.
    const YEAR_EXCESS_US: i128 = (5 * DAY_US + 6 * HOUR_US) as i128;
    let number = match field {
        Field::Epoch => {
            return Some(Numeric::from_scaled(
                interval.span() + i128::from(interval.months / 12) * YEAR_EXCESS_US,
                6,
            ));
        }
        Field::Unit(Unit::Day) => interval.days,
        Field::Unit(Unit::Month) => interval.months % 12,
        Field::Unit(Unit::Quarter) => interval.months % 12 / 3 + 1,
        Field::Unit(unit) if unit >= Unit::Year => interval.months / unit.length().months,
        _ => return time_field(field, interval.micros),
    };
    Some(i64::from(number).into())
}
