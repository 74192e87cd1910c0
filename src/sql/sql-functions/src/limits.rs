//! The size limit of results.

use photondb_sql_value::budget::{Reservation, check_room, hold};
use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::function::{Rows, single_column};

/// The largest string, array or JSON value that a function builds.
pub const MAX_RESULT_BYTES: usize = 64 << 20;

/// Fails if a result is too large for any statement, or if this one has no memory or time left for it.
pub(crate) fn check_size(bytes: usize) -> Result<()> {
    if bytes <= MAX_RESULT_BYTES {
        return check_room(bytes);
    }
    let message = format!("the result of a function would be larger than {} MiB", MAX_RESULT_BYTES >> 20);
    Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message))
}

/// The value, unless it is too large.
pub(crate) fn limited(value: impl Into<Value>) -> Result<Value> {
    let value = value.into();
    check_size(value.size_bytes()).map(|()| value)
}

/// Appends to a result, unless it would become too large.
pub(crate) fn append(result: &mut String, text: &str) -> Result<()> {
    check_size(result.len() + text.len()).map(|()| result.push_str(text))
}

/// Collects values, and stops as soon as they are too large together.
pub(crate) fn collect(values: impl IntoIterator<Item = Result<Value>>) -> Result<Vec<Value>> {
    let mut bytes = 0;
    let count = |value: Result<Value>| {
        let value = value?;
        bytes += value.size_bytes();
        check_size(bytes).map(|()| value)
    };
    values.into_iter().map(count).collect()
}

/// An array of the values, unless it is too large.
pub(crate) fn collect_array(values: impl IntoIterator<Item = Value>) -> Result<Value> {
    collect(values.into_iter().map(Ok)).map(Value::from)
}

/// The rows of a set function that has computed all its values. They count for as long as the rows exist.
pub(crate) fn held_rows(values: Vec<Value>) -> Result<Rows> {
    let memory = hold(values.iter().map(Value::size_bytes).sum())?;
    holding(memory, values.into_iter())
}

/// Rows that give some memory back when they are dropped.
pub(crate) fn holding(
    memory: Option<Reservation>,
    values: impl Iterator<Item = Value> + Send + 'static,
) -> Result<Rows> {
    single_column(values.inspect(move |_| {
        let _kept = &memory;
    }))
}
