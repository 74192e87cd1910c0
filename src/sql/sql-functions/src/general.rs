//! Functions that belong to no single type: extremes, counts of nulls, UUIDs, sizes and sleeping.

use std::cmp::Ordering;
use std::time::{Duration, Instant};

use photondb_sql_value::budget::check_time;
use photondb_sql_value::{Error, Numeric, Result, Value, write_binary};
use uuid::Uuid;

use crate::call::{Call, count_value, to_count, wrong_type};
use crate::function::{Function, scalar};
use crate::types::{ANY, COMPATIBLE, FLOAT8, INT4, INT8, INTERVAL, NUMERIC, RECORD, TEXT, UUID, VOID};

/// How often a sleeping statement checks for cancellation.
const SLEEP_STEP: Duration = Duration::from_millis(10);

/// Each is 1,024 times the one before.
const SIZE_UNITS: [&str; 6] = ["bytes", "kB", "MB", "GB", "TB", "PB"];

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("greatest", &[COMPATIBLE], COMPATIBLE, |call| extreme(call, Ordering::Greater))
        .variadic()
        .called_on_null(),
    scalar("least", &[COMPATIBLE], COMPATIBLE, |call| extreme(call, Ordering::Less))
        .variadic()
        .called_on_null(),
    scalar("num_nulls", &[ANY], INT4, |call| count_arguments(call, true)).variadic().called_on_null(),
    scalar("num_nonnulls", &[ANY], INT4, |call| count_arguments(call, false)).variadic().called_on_null(),
    scalar("record_field", &[RECORD, INT4], ANY, record_field),
    scalar("gen_random_uuid", &[], UUID, random_uuid).volatile(),
    scalar("uuid_generate_v4", &[], UUID, random_uuid).volatile(),
    scalar("uuidv7", &[], UUID, |_| Ok(Value::Uuid(Uuid::now_v7().into_bytes()))).volatile(),
    // Connection pools call this. No advisory lock can be held, so there is nothing to release.
    scalar("pg_sleep", &[FLOAT8], VOID, |call| sleep(call, call.float(0)?)).volatile(),
    scalar("pg_sleep_for", &[INTERVAL], VOID, |call| sleep(call, call.interval(0)?.span() as f64 / 1e6))
        .volatile(),
    scalar("pg_size_pretty", &[INT8], TEXT, |call| pretty_size(&call.int(0)?.into())),
    scalar("pg_size_pretty", &[NUMERIC], TEXT, |call| pretty_size(call.numeric(0)?)),
    scalar("pg_size_bytes", &[TEXT], INT8, parse_size),
    scalar("pg_column_size", &[ANY], INT4, column_size).stable(),
];

fn extreme(call: &Call<'_>, wanted: Ordering) -> Result<Value> {
    let mut best = &Value::Null;
    for value in call.arguments.iter().filter(|value| !value.is_null()) {
        check_time(1)?;
        if best.is_null() || value.compare(best) == wanted {
            best = value;
        }
    }
    Ok(best.clone())
}

fn count_arguments(call: &Call<'_>, is_null: bool) -> Result<Value> {
    Ok(count_value(call.arguments.iter().filter(|value| value.is_null() == is_null).count()))
}

fn random_uuid(_: &Call<'_>) -> Result<Value> {
    Ok(Value::Uuid(Uuid::new_v4().into_bytes()))
}

fn sleep(call: &Call<'_>, seconds: f64) -> Result<Value> {
    let duration = Duration::try_from_secs_f64(seconds.max(0.0)).unwrap_or(Duration::MAX);
    let start = Instant::now();
    while let Some(rest) = duration.checked_sub(start.elapsed()) {
        call.environment.check_cancelled()?;
        std::thread::sleep(rest.min(SLEEP_STEP));
    }
    Ok(Value::text(""))
}

fn unit_bytes(unit: usize) -> Numeric {
    Numeric::from(1_i64 << (10 * unit))
}

/// Uses the first unit in which the size is less than ten of the next.
fn pretty_size(bytes: &Numeric) -> Result<Value> {
    let mut size = bytes.clone();
    let mut unit = 0;
    while unit + 1 < SIZE_UNITS.len() && size.abs().compare(&10_240_i64.into()).is_ge() {
        unit += 1;
        size = bytes.div_to_scale(&unit_bytes(unit), 0)?;
    }
    Ok(format!("{size} {}", SIZE_UNITS[unit]).into())
}

fn parse_size(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?.trim();
    let invalid = || Error::invalid_parameter(format!("invalid size: \"{text}\""));
    let number = text.trim_end_matches(char::is_alphabetic);
    let name = &text[number.len()..];
    let unit = SIZE_UNITS
        .iter()
        .position(|unit| name.is_empty() || unit.eq_ignore_ascii_case(name))
        .ok_or_else(invalid)?;
    let bytes = Numeric::parse(number.trim()).map_err(|_| invalid())?.mul(&unit_bytes(unit))?;
    crate::numbers::integer::checked(call, bytes.to_i64())
}

/// The size of the binary form, with four bytes for the length if that varies.
fn column_size(call: &Call<'_>) -> Result<Value> {
    let ty = call.type_at(0)?;
    let mut bytes = Vec::new();
    write_binary(call.value(0)?, ty, &mut bytes)?;
    Ok(count_value(usize::try_from(ty.size()).unwrap_or(bytes.len() + 4)))
}

/// The field at an index from 0. The binder sets the type of the result, and this checks it.
fn record_field(call: &Call<'_>) -> Result<Value> {
    let Value::Record(record) = call.value(0)? else { return Err(wrong_type()) };
    match record.values.iter().zip(&record.types).nth(to_count(call.int(1)?)) {
        Some((value, ty)) if ty.without_modifier() == call.result.without_modifier() => Ok(value.clone()),
        _ => Err(Error::unsupported("selecting a field whose type is not known in advance")),
    }
}
