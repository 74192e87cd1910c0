//! Vectors, with the text and the limits of pgvector.

use crate::text::parse_float;
use crate::{Error, Kind, Result, SqlState, Value};

/// Maximum number of dimensions of a vector.
pub const MAX_VECTOR_DIMENSIONS: usize = 16_000;

pub(crate) fn parse(text: &str) -> Result<Value> {
    let list = text.trim_ascii().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let list = list.ok_or_else(|| Error::invalid_input(Kind::Vector, text))?.trim_ascii();
    collect(
        list.split(',')
            .filter(|_| !list.is_empty())
            .map(|number| Ok(parse_float(number, Kind::Float8)? as f32)),
    )
}

pub(crate) fn collect(numbers: impl Iterator<Item = Result<f32>>) -> Result<Value> {
    let numbers = numbers.take(MAX_VECTOR_DIMENSIONS + 1).collect::<Result<Vec<_>>>()?;
    if numbers.len() > MAX_VECTOR_DIMENSIONS {
        let message = format!("a vector can have at most {MAX_VECTOR_DIMENSIONS} dimensions");
        Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message))
    } else if numbers.is_empty() || !numbers.iter().all(|number| number.is_finite()) {
        Err(Error::new(SqlState::DATA_EXCEPTION, "a vector must consist of one or more finite numbers"))
    } else {
        Ok(Value::Vector(numbers.into()))
    }
}
