//! The functions by which plans call stored ones. No statement can name them.
//!
//! Their first three arguments are constants: the id of the stored function's table, its position there, and the fields of
//! its result. Its own arguments follow.

use photondb_sql_value::{Error, Result, RoutineCall, Value};

use crate::call::Call;
use crate::function::{Class, Function, Rows, Volatility, scalar, set};
use crate::limits::held_rows;
use crate::types::TypePattern;

const NAME: &str = "stored function";
const ANY: TypePattern = TypePattern::Any;

static CALLS: [Function; 4] = [
    scalar(NAME, &[ANY], ANY, value).variadic().called_on_null().stable(),
    scalar(NAME, &[ANY], ANY, value).variadic().called_on_null().volatile(),
    set(NAME, &[ANY], ANY, rows).variadic().called_on_null().stable(),
    set(NAME, &[ANY], ANY, rows).variadic().called_on_null().volatile(),
];

/// The function that calls a stored one for a value or for a set. Even an immutable one needs a session, so it is stable.
pub fn stored_call(class: Class, volatility: Volatility) -> &'static Function {
    &CALLS[2 * usize::from(class == Class::Set) + usize::from(volatility == Volatility::Volatile)]
}

impl Function {
    /// Whether it calls a stored function.
    pub fn is_stored_call(&self) -> bool {
        CALLS.iter().any(|known| known == self)
    }
}

fn results(call: &Call<'_>) -> Result<Vec<Value>> {
    let ([Value::Uuid(table), Value::Int(position), fields, arguments @ ..], [_, _, _, types @ ..]) =
        (call.arguments, call.types)
    else {
        return Err(Error::internal("the call of a stored function is malformed"));
    };
    call.environment.call_routine(RoutineCall {
        table: u128::from_be_bytes(*table),
        position: *position as usize,
        arguments,
        types,
        result: call.result,
        fields: if let Value::Record(fields) = fields { Some(fields) } else { None },
    })
}

fn value(call: &Call<'_>) -> Result<Value> {
    Ok(results(call)?.pop().unwrap_or_default())
}

fn rows(call: &Call<'_>) -> Result<Rows> {
    held_rows(results(call)?)
}
