//! Changed copies of JSON values.

use std::collections::HashSet;

use photondb_sql_value::json::{raw_elements, raw_fields, write_string};
use photondb_sql_value::{Error, Json, Result, SqlState, Value};

use super::{as_elements, checked, element_index, parse_index};
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::limits::append;
use crate::types::{BOOL, INT4, JSON, JSONB, TEXT, TEXT_ARRAY};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("||", &[JSONB, JSONB], JSONB, concatenate),
    scalar("jsonb_concat", &[JSONB, JSONB], JSONB, concatenate),
    scalar("-", &[JSONB, TEXT], JSONB, remove_keys),
    scalar("-", &[JSONB, TEXT_ARRAY], JSONB, remove_keys),
    scalar("-", &[JSONB, INT4], JSONB, remove_element),
    scalar("#-", &[JSONB, TEXT_ARRAY], JSONB, |call| edit_argument(call, Edit::Remove)),
    scalar("jsonb_set", &[JSONB, TEXT_ARRAY, JSONB, BOOL], JSONB, |call| set(call, call.jsonb(2)?))
        .optional(1),
    scalar("jsonb_set_lax", &[JSONB, TEXT_ARRAY, JSONB, BOOL, TEXT], JSONB, set_lax)
        .optional(2)
        .called_on_null(),
    scalar("jsonb_insert", &[JSONB, TEXT_ARRAY, JSONB, BOOL], JSONB, insert).optional(1),
    scalar("jsonb_strip_nulls", &[JSONB], JSONB, |call| Ok(strip_nulls(call.jsonb(0)?).into())),
    scalar("json_strip_nulls", &[JSON], JSON, strip_nulls_in_text),
    scalar("jsonb_pretty", &[JSONB], TEXT, pretty),
];

/// What happens at the end of a path.
#[derive(Clone, Copy)]
enum Edit<'a> {
    Remove,
    Replace(&'a Json),
    ReplaceOrAdd(&'a Json),
    InsertBefore(&'a Json),
    InsertAfter(&'a Json),
}

impl<'a> Edit<'a> {
    /// The value to add if the last step of the path finds nothing.
    fn addition(self) -> Option<&'a Json> {
        match self {
            Self::Remove | Self::Replace(_) => None,
            Self::ReplaceOrAdd(new) | Self::InsertBefore(new) | Self::InsertAfter(new) => Some(new),
        }
    }

    /// The values that take the place of one that a step has found.
    fn replacements(self, old: &Json, rest: &[Value]) -> Result<Vec<Json>> {
        Ok(match self {
            _ if !rest.is_empty() => vec![self.apply(old, rest)?],
            Self::Remove => Vec::new(),
            Self::Replace(new) | Self::ReplaceOrAdd(new) => vec![new.clone()],
            Self::InsertBefore(new) => vec![new.clone(), old.clone()],
            Self::InsertAfter(new) => vec![old.clone(), new.clone()],
        })
    }

    fn apply(self, json: &Json, path: &[Value]) -> Result<Json> {
        let Some((step, rest)) = path.split_first() else { return Ok(json.clone()) };
        let step = step
            .as_text()
            .ok_or_else(|| Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "a path element is null"))?;
        let addition = self.addition().filter(|_| rest.is_empty()).cloned();
        match json {
            Json::Object(fields) => {
                let values = json
                    .get(step)
                    .map_or(Ok(Vec::from_iter(addition)), |old| self.replacements(old, rest))?;
                if values.len() > 1 {
                    return Err(
                        Error::invalid_parameter("cannot replace existing key").with_hint("Use jsonb_set.")
                    );
                }
                let others = fields.iter().filter(|(key, _)| **key != *step).cloned();
                Ok(Json::object(others.chain(values.into_iter().map(|value| (step.into(), value))).collect()))
            }
            Json::Array(elements) => {
                let index = parse_index(step).ok_or_else(|| Error::invalid_input("integer", step))?;
                let parts: [&[Json]; 3] = match element_index(index, elements.len()) {
                    Some(index) => [
                        &elements[..index],
                        &self.replacements(&elements[index], rest)?,
                        &elements[index + 1..],
                    ],
                    None if index < 0 => [&[], addition.as_slice(), elements],
                    None => [elements, addition.as_slice(), &[]],
                };
                Ok(Json::Array(parts.concat().into()))
            }
            _ => Ok(json.clone()),
        }
    }
}

fn scalar_target() -> Error {
    Error::invalid_parameter("cannot change a part of a JSON scalar")
}

fn edit_argument(call: &Call<'_>, edit: Edit<'_>) -> Result<Value> {
    match call.jsonb(0)? {
        Json::Array(elements) if elements.is_empty() && edit.addition().is_none() => call.value(0).cloned(),
        Json::Object(fields) if fields.is_empty() && edit.addition().is_none() => call.value(0).cloned(),
        json @ (Json::Array(_) | Json::Object(_)) => checked(edit.apply(json, call.array(1)?)?),
        _ => Err(scalar_target()),
    }
}

fn set(call: &Call<'_>, new: &Json) -> Result<Value> {
    let may_add = call.optional(3, Call::bool)?.unwrap_or(true);
    edit_argument(call, if may_add { Edit::ReplaceOrAdd(new) } else { Edit::Replace(new) })
}

fn set_lax(call: &Call<'_>) -> Result<Value> {
    if [0, 1, 3].iter().any(|index| call.arguments.get(*index).is_some_and(Value::is_null)) {
        return Ok(Value::Null);
    }
    let treatment = call.arguments.get(4).map_or(Some("use_json_null"), Value::as_text);
    match (call.optional(2, Call::jsonb)?, treatment) {
        (Some(new), Some(_)) => set(call, new),
        (_, Some("use_json_null")) => set(call, &Json::Null),
        (_, Some("delete_key")) => edit_argument(call, Edit::Remove),
        (_, Some("return_target")) => call.value(0).cloned(),
        (_, Some("raise_exception")) => {
            Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "the new value is null"))
        }
        _ => Err(Error::invalid_parameter(
            "expected use_json_null, delete_key, return_target or raise_exception",
        )),
    }
}

fn insert(call: &Call<'_>) -> Result<Value> {
    let edit =
        if call.optional(3, Call::bool)? == Some(true) { Edit::InsertAfter } else { Edit::InsertBefore };
    edit_argument(call, edit(call.jsonb(2)?))
}

fn concatenate(call: &Call<'_>) -> Result<Value> {
    checked(match (call.jsonb(0)?, call.jsonb(1)?) {
        (Json::Object(left), Json::Object(right)) => Json::object([&left[..], &right[..]].concat()),
        (left, right) => Json::Array([as_elements(left), as_elements(right)].concat().into()),
    })
}

fn remove_keys(call: &Call<'_>) -> Result<Value> {
    let keys = call.value(1)?.as_array().unwrap_or(&call.arguments[1..]);
    let keys: HashSet<_> = keys.iter().filter_map(Value::as_text).collect();
    let is_kept = |element: &&Json| !matches!(element, Json::String(text) if keys.contains(&**text));
    Ok(Value::Jsonb(match call.jsonb(0)? {
        Json::Object(fields) => {
            Json::Object(fields.iter().filter(|(key, _)| !keys.contains(&**key)).cloned().collect())
        }
        Json::Array(elements) => Json::Array(elements.iter().filter(is_kept).cloned().collect()),
        _ => return Err(scalar_target()),
    }))
}

fn remove_element(call: &Call<'_>) -> Result<Value> {
    match call.jsonb(0)? {
        array @ Json::Array(_) => Ok(Edit::Remove.apply(array, &[call.int(1)?.to_string().into()])?.into()),
        _ => Err(Error::invalid_parameter("only elements of a JSON array can be deleted by index")),
    }
}

fn strip_nulls(json: &Json) -> Json {
    match json {
        Json::Array(elements) => Json::Array(elements.iter().map(strip_nulls).collect()),
        Json::Object(fields) => {
            let kept = fields.iter().filter(|(_, value)| !matches!(value, Json::Null));
            Json::Object(kept.map(|(key, value)| (key.clone(), strip_nulls(value))).collect())
        }
        scalar => scalar.clone(),
    }
}

fn strip_nulls_in_text(call: &Call<'_>) -> Result<Value> {
    let mut result = String::new();
    write_without_nulls(call.text(0)?.trim(), &mut result)?;
    Ok(result.into())
}

fn write_without_nulls(text: &str, result: &mut String) -> Result<()> {
    if let Some(fields) = raw_fields(text)? {
        result.push('{');
        for (index, (key, value)) in fields.into_iter().filter(|(_, value)| *value != "null").enumerate() {
            result.push_str(if index == 0 { "" } else { "," });
            write_string(&key, result);
            result.push(':');
            write_without_nulls(value, result)?;
        }
        append(result, "}")
    } else if let Some(elements) = raw_elements(text)? {
        result.push('[');
        for (index, element) in elements.into_iter().enumerate() {
            result.push_str(if index == 0 { "" } else { "," });
            write_without_nulls(element, result)?;
        }
        append(result, "]")
    } else if text.starts_with('"') {
        append(result, &Json::parse(text)?.to_string())
    } else {
        append(result, text)
    }
}

fn pretty(call: &Call<'_>) -> Result<Value> {
    let mut result = String::new();
    write_indented(call.jsonb(0)?, "\n", &mut result)?;
    Ok(result.into())
}

/// `line_break` is a newline with the indentation of the current level.
fn write_indented(json: &Json, line_break: &str, result: &mut String) -> Result<()> {
    let (open, members, close): (_, Vec<_>, _) = match json {
        Json::Array(elements) => ("[", elements.iter().map(|value| (None, value)).collect(), "]"),
        Json::Object(fields) => ("{", fields.iter().map(|(key, value)| (Some(key), value)).collect(), "}"),
        scalar => return append(result, &scalar.to_string()),
    };
    let inner_break = format!("{line_break}    ");
    result.push_str(open);
    for (index, (key, value)) in members.into_iter().enumerate() {
        result.extend([if index == 0 { "" } else { "," }, &inner_break]);
        if let Some(key) = key {
            write_string(key, result);
            result.push_str(": ");
        }
        write_indented(value, &inner_break, result)?;
    }
    result.push_str(line_break);
    append(result, close)
}
