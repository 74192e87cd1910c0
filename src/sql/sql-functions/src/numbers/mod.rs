//! Arithmetic and mathematical functions.

pub(crate) mod decimal;
pub(crate) mod float;
pub(crate) mod integer;
pub(crate) mod trigonometry;
pub(crate) mod vector;

use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::call::Call;

fn identity(call: &Call<'_>) -> Result<Value> {
    call.value(0).cloned()
}

fn invalid_buckets() -> Error {
    let message = "width_bucket needs a number, two different finite bounds and a count greater than zero";
    Error::new(SqlState::INVALID_ARGUMENT_FOR_WIDTH_BUCKET_FUNCTION, message)
}

fn zero_step() -> Error {
    Error::invalid_parameter("step size cannot equal zero")
}
