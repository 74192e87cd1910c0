//! The check of an enum type's values. The binder passes the labels and the name of the type.

use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{TEXT, TEXT_ARRAY};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("enum_in", &[TEXT, TEXT_ARRAY, TEXT], TEXT, checked),
    scalar("enum_in", &[TEXT_ARRAY, TEXT_ARRAY, TEXT], TEXT_ARRAY, checked),
];

/// The error for a text that is no label of an enum type.
pub fn invalid_label(type_name: &str, text: &str) -> Error {
    Error::new(
        SqlState::INVALID_TEXT_REPRESENTATION,
        format!("invalid input value for enum {type_name}: \"{text:.200}\""),
    )
}

fn checked(call: &Call<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let values = if let Value::Array(elements) = value { elements } else { std::slice::from_ref(value) };
    let labels = call.array(1)?;
    let mut texts = values.iter().filter_map(Value::as_text);
    match texts.find(|text| labels.iter().all(|label| label.as_text() != Some(text))) {
        Some(text) => Err(invalid_label(call.text(2)?, text)),
        None => Ok(value.clone()),
    }
}
