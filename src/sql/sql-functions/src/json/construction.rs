//! Making JSON from SQL values. The type of the call's result decides between `json` and `jsonb`.

use std::sync::Arc;

use photondb_sql_value::budget::collect;
use photondb_sql_value::json::write_string;
use photondb_sql_value::{Environment, Error, Json, Kind, Result, SqlState, Type, Value, to_text};

use super::checked;
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::limits::{append, check_size};
use crate::types::{ANY, ARRAY, BOOL, ELEMENT, JSON, JSONB, RECORD, TEXT_ARRAY};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("to_json", &[ELEMENT], JSON, to_json).stable(),
    scalar("row_to_json", &[RECORD, BOOL], JSON, to_json).optional(1).stable(),
    scalar("array_to_json", &[ARRAY, BOOL], JSON, to_json).optional(1).stable(),
    scalar("to_jsonb", &[ELEMENT], JSONB, to_jsonb).stable(),
    scalar("json_build_array", &[ANY], JSON, build_array).optional(1).variadic().called_on_null().stable(),
    scalar("jsonb_build_array", &[ANY], JSONB, build_array).optional(1).variadic().called_on_null().stable(),
    scalar("json_build_object", &[ANY], JSON, build_object).optional(1).variadic().called_on_null().stable(),
    scalar("jsonb_build_object", &[ANY], JSONB, build_object)
        .optional(1)
        .variadic()
        .called_on_null()
        .stable(),
    scalar("json_object", &[TEXT_ARRAY, TEXT_ARRAY], JSON, object_from_arrays).optional(1),
    scalar("jsonb_object", &[TEXT_ARRAY, TEXT_ARRAY], JSONB, object_from_arrays).optional(1),
];

/// Writes the type `json`, whose spacing clients can see.
struct Writer<'a> {
    text: String,
    environment: &'a dyn Environment,
}

impl<'a> Writer<'a> {
    fn new(call: &Call<'a>, start: &str) -> Self {
        Self { text: start.into(), environment: call.environment }
    }

    fn separate(&mut self, index: usize, separator: &str) {
        self.text.push_str(if index == 0 { "" } else { separator });
    }

    /// The separator stands between the members of the outermost array or record.
    fn write(&mut self, value: &Value, ty: Type, separator: &str) -> Result<()> {
        match value {
            Value::Array(elements) => {
                self.text.push('[');
                for (index, element) in elements.iter().enumerate() {
                    self.separate(index, separator);
                    self.write(element, ty.element(), ",")?;
                }
                append(&mut self.text, "]")
            }
            Value::Record(record) => {
                self.text.push('{');
                for (index, ((name, ty), value)) in
                    record.names.iter().zip(&record.types).zip(&record.values).enumerate()
                {
                    self.separate(index, separator);
                    write_string(name, &mut self.text);
                    self.text.push(':');
                    self.write(value, *ty, ",")?;
                }
                append(&mut self.text, "}")
            }
            Value::Text(text) if ty.kind == Kind::Json => append(&mut self.text, text),
            Value::Float(number) if number.is_finite() => {
                append(&mut self.text, &to_text(value, ty, self.environment)?)
            }
            _ => append(&mut self.text, &Json::from_value(value, ty, self.environment)?.to_text()?),
        }
    }
}

fn to_json(call: &Call<'_>) -> Result<Value> {
    let separator = if call.optional(1, Call::bool)? == Some(true) { ",\n " } else { "," };
    let mut writer = Writer::new(call, "");
    writer.write(call.value(0)?, call.type_at(0)?, separator)?;
    Ok(writer.text.into())
}

fn to_jsonb(call: &Call<'_>) -> Result<Value> {
    checked(Json::from_value(call.value(0)?, call.type_at(0)?, call.environment)?)
}

/// The values with the types of the call's arguments, which repeat for the rows of an aggregate.
fn with_types<'a>(
    values: &'a [Value],
    call: &Call<'a>,
) -> Result<impl Iterator<Item = (&'a Value, Type)> + use<'a>> {
    let mut bytes = 0;
    for value in values {
        bytes += value.size_bytes();
        check_size(bytes)?;
    }
    Ok(values.iter().zip(call.types.iter().copied().cycle()))
}

/// An array of the values. In `json`, `line_break` precedes each array and record but the first.
pub(crate) fn array(values: &[Value], call: &Call<'_>, line_break: &str) -> Result<Value> {
    let elements = with_types(values, call)?;
    if call.result.kind == Kind::Jsonb {
        let elements = elements.map(|(value, ty)| Json::from_value(value, ty, call.environment));
        return checked(Json::Array(collect(elements, Json::size_bytes)?));
    }
    let mut writer = Writer::new(call, "[");
    for (index, (value, ty)) in elements.enumerate() {
        writer.separate(index, ", ");
        if matches!(value, Value::Array(_) | Value::Record(_)) {
            writer.separate(index, line_break);
        }
        writer.write(value, ty, ",")?;
    }
    Ok((writer.text + "]").into())
}

/// An object of alternating keys and values. In `json`, `margin` stands inside both braces.
pub(crate) fn object(values: &[Value], call: &Call<'_>, margin: &str) -> Result<Value> {
    let mut values = with_types(values, call)?;
    let fields = std::iter::from_fn(|| values.next().zip(values.next()));
    if call.result.kind == Kind::Jsonb {
        let fields = fields.map(|(key, (value, ty))| {
            Ok((key_text(key, call)?, Json::from_value(value, ty, call.environment)?))
        });
        return checked(Json::object(collect(fields, |(key, value)| key.len() + value.size_bytes())?));
    }
    let mut writer = Writer::new(call, &format!("{{{margin}"));
    for (index, (key, (value, ty))) in fields.enumerate() {
        writer.separate(index, ", ");
        write_string(&key_text(key, call)?, &mut writer.text);
        writer.text.push_str(" : ");
        writer.write(value, ty, ",")?;
    }
    Ok((writer.text + margin + "}").into())
}

fn key_text((key, ty): (&Value, Type), call: &Call<'_>) -> Result<Arc<str>> {
    if key.is_null() || ty.is_array || matches!(ty.kind, Kind::Json | Kind::Jsonb | Kind::Record) {
        return Err(Error::invalid_parameter(
            "the key of a JSON object cannot be null, an array, a record or JSON",
        ));
    }
    Ok(match Json::from_value(key, ty, call.environment)? {
        Json::String(text) => text.into_text(),
        Json::Bool(flag) => flag.to_string().into(),
        _ => to_text(key, ty, call.environment)?.into(),
    })
}

fn build_array(call: &Call<'_>) -> Result<Value> {
    array(call.arguments, call, "")
}

fn build_object(call: &Call<'_>) -> Result<Value> {
    if !call.arguments.len().is_multiple_of(2) {
        return Err(Error::invalid_parameter("the arguments must be pairs of a key and a value"));
    }
    object(call.arguments, call, "")
}

fn object_from_arrays(call: &Call<'_>) -> Result<Value> {
    let first = call.array(0)?;
    let values = match call.optional(1, Call::array)? {
        None if first.len().is_multiple_of(2) => first.to_vec(),
        Some(second) if first.len() == second.len() => {
            first.iter().zip(second.iter()).flat_map(|(key, value)| [key, value]).cloned().collect()
        }
        _ => {
            return Err(Error::new(SqlState::ARRAY_SUBSCRIPT_ERROR, "the numbers of keys and values differ"));
        }
    };
    if values.iter().step_by(2).any(Value::is_null) {
        return Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "the key of a JSON object cannot be null"));
    }
    object(&values, &Call { types: &[Kind::Text.into()], ..*call }, "")
}
