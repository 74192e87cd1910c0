//! The types `json`, which is text as it was written, and `jsonb`, which is a tree.

pub(crate) mod access;
pub(crate) mod construction;
pub(crate) mod containment;
pub(crate) mod mixed;
pub(crate) mod modification;
pub(crate) mod path;

use photondb_sql_value::{Json, Result, Value};

use crate::limits::limited;

/// A new tree as a result, unless it is too large or too deep.
fn checked(json: Json) -> Result<Value> {
    let value = limited(json.clone())?;
    json.check_depth().map(|()| value)
}

/// The element that an index denotes, if it exists. Negative ones count from the end.
fn element_index(index: i64, length: usize) -> Option<usize> {
    usize::try_from(if index < 0 { index + length as i64 } else { index })
        .ok()
        .filter(|index| *index < length)
}

/// A step of a path as an index.
fn parse_index(step: &str) -> Option<i64> {
    step.trim_start().parse::<i32>().ok().map(i64::from)
}

/// The elements of an array. Any other value counts as an array of itself.
fn as_elements(json: &Json) -> &[Json] {
    if let Json::Array(elements) = json { elements } else { std::slice::from_ref(json) }
}
