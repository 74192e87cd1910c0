//! Whether `jsonb` contains a value or has a key.

use photondb_sql_value::{Environment, Json, Result, Value};

use super::as_elements;
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{BOOL, JSONB, TEXT, TEXT_ARRAY};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("@>", &[JSONB, JSONB], BOOL, |call| argument_contains(call, 0, 1)),
    scalar("<@", &[JSONB, JSONB], BOOL, |call| argument_contains(call, 1, 0)),
    scalar("jsonb_contains", &[JSONB, JSONB], BOOL, |call| argument_contains(call, 0, 1)),
    scalar("jsonb_contained", &[JSONB, JSONB], BOOL, |call| argument_contains(call, 1, 0)),
    scalar("?", &[JSONB, TEXT], BOOL, |call| Ok(has_key(call.jsonb(0)?, call.text(1)?).into())),
    scalar("?|", &[JSONB, TEXT_ARRAY], BOOL, |call| Ok(any_key(call, true)?.into())),
    scalar("?&", &[JSONB, TEXT_ARRAY], BOOL, |call| Ok((!any_key(call, false)?).into())),
    scalar("jsonb_exists", &[JSONB, TEXT], BOOL, |call| Ok(has_key(call.jsonb(0)?, call.text(1)?).into())),
    scalar("jsonb_exists_any", &[JSONB, TEXT_ARRAY], BOOL, |call| Ok(any_key(call, true)?.into())),
    scalar("jsonb_exists_all", &[JSONB, TEXT_ARRAY], BOOL, |call| Ok((!any_key(call, false)?).into())),
];

fn argument_contains(call: &Call<'_>, whole: usize, part: usize) -> Result<Value> {
    Ok(Value::Bool(match (call.jsonb(whole)?, call.jsonb(part)?) {
        (whole, part @ (Json::Array(_) | Json::Object(_))) => contains(whole, part, call.environment)?,
        // Only at the top level does an array contain a scalar.
        (whole, scalar) => any_contains(as_elements(whole), scalar, call.environment)?,
    }))
}

fn contains(whole: &Json, part: &Json, environment: &dyn Environment) -> Result<bool> {
    let is_failure = |result: &Result<bool>| !matches!(result, Ok(true));
    let failure = match (whole, part) {
        (Json::Object(_), Json::Object(fields)) => fields
            .iter()
            .map(|(key, part)| whole.get(key).map_or(Ok(false), |whole| contains(whole, part, environment)))
            .find(is_failure),
        (Json::Array(elements), Json::Array(parts)) => {
            parts.iter().map(|part| any_contains(elements, part, environment)).find(is_failure)
        }
        _ => return Ok(whole.compare(part).is_eq()),
    };
    failure.unwrap_or(Ok(true))
}

fn any_contains(elements: &[Json], part: &Json, environment: &dyn Environment) -> Result<bool> {
    environment.check_cancelled()?;
    for element in elements {
        if contains(element, part, environment)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Strings in an array count as keys.
fn has_key(json: &Json, key: &str) -> bool {
    json.get(key).is_some()
        || as_elements(json).iter().any(|element| matches!(element, Json::String(text) if **text == *key))
}

/// Whether any of the keys is present, or whether any is absent.
fn any_key(call: &Call<'_>, is_present: bool) -> Result<bool> {
    for key in call.array(1)?.iter().filter_map(Value::as_text) {
        call.environment.check_cancelled()?;
        if has_key(call.jsonb(0)?, key) == is_present {
            return Ok(true);
        }
    }
    Ok(false)
}
