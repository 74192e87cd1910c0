//! The next time of a schedule.

use photondb_schedule::Schedule;
use photondb_sql_value::datetime::SECOND_US;
use photondb_sql_value::{Error, Result, Value};

use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{TEXT, TIMESTAMPTZ};

pub(crate) static FUNCTIONS: &[Function] =
    &[scalar("next_time", &[TEXT, TEXT, TIMESTAMPTZ], TIMESTAMPTZ, next_time).optional(1).stable()];

fn next_time(call: &Call<'_>) -> Result<Value> {
    let after = call.optional(2, Call::timestamp)?.unwrap_or_else(|| call.environment.transaction_time());
    let next = Schedule::parse(call.text(0)?, call.text(1)?)
        .and_then(|schedule| schedule.next_after(after.div_euclid(SECOND_US)))
        .map_err(|error| Error::invalid_parameter(error.to_string()))?;
    Ok(Value::Timestamp(next * SECOND_US))
}
