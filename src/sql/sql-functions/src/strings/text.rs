//! Measuring, joining and changing text.

use std::collections::HashMap;

use photondb_pattern::case::{lowercase, to_lower, to_upper, uppercase};
use photondb_sql_value::budget::check_time;
use photondb_sql_value::{Error, Result, SqlState, Value};

use super::slicing::byte_offset;
use crate::call::{Call, count_value, to_count};
use crate::function::{Function, scalar};
use crate::limits::{append, check_size};
use crate::types::{ANY, BOOL, BPCHAR, INT4, NON_ARRAY, TEXT};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("||", &[TEXT, TEXT], TEXT, |call| join(&[call.text(0)?, call.text(1)?])),
    scalar("||", &[TEXT, NON_ARRAY], TEXT, |call| join(&[call.text(0)?, &call.cast_to_text(1)?])).stable(),
    scalar("||", &[NON_ARRAY, TEXT], TEXT, |call| join(&[&call.cast_to_text(0)?, call.text(1)?])).stable(),
    scalar("concat", &[ANY], TEXT, |call| concatenate(call, 0, "")).variadic().called_on_null().stable(),
    scalar("concat_ws", &[TEXT, ANY], TEXT, concatenate_separated).variadic().called_on_null().stable(),
    scalar("length", &[TEXT], INT4, length),
    scalar("char_length", &[TEXT], INT4, length),
    scalar("character_length", &[TEXT], INT4, length),
    scalar("octet_length", &[TEXT], INT4, |call| Ok(count_value(call.text(0)?.len()))),
    scalar("octet_length", &[BPCHAR], INT4, |call| Ok(count_value(call.output_text(0)?.len()))),
    scalar("bit_length", &[TEXT], INT4, |call| Ok(count_value(call.text(0)?.len() * 8))),
    scalar("lower", &[TEXT], TEXT, |call| Ok(lowercase(call.text(0)?).into())),
    scalar("upper", &[TEXT], TEXT, |call| Ok(uppercase(call.text(0)?).into())),
    scalar("initcap", &[TEXT], TEXT, capitalize),
    scalar("reverse", &[TEXT], TEXT, |call| Ok(call.text(0)?.chars().rev().collect::<String>().into())),
    scalar("repeat", &[TEXT, INT4], TEXT, repeat),
    scalar("replace", &[TEXT, TEXT, TEXT], TEXT, replace),
    scalar("translate", &[TEXT, TEXT, TEXT], TEXT, translate),
    scalar("lpad", &[TEXT, INT4, TEXT], TEXT, |call| pad(call, |text, fill| join(&[fill, text]))).optional(1),
    scalar("rpad", &[TEXT, INT4, TEXT], TEXT, |call| pad(call, |text, fill| join(&[text, fill]))).optional(1),
    scalar("starts_with", &[TEXT, TEXT], BOOL, starts_with),
    scalar("^@", &[TEXT, TEXT], BOOL, starts_with),
    scalar("ascii", &[TEXT], INT4, |call| Ok(call.text(0)?.chars().next().map_or(0, u32::from).into())),
    scalar("chr", &[INT4], TEXT, character),
];

pub(super) fn join(parts: &[&str]) -> Result<Value> {
    check_size(parts.iter().map(|part| part.len()).sum())?;
    Ok(parts.concat().into())
}

fn concatenate(call: &Call<'_>, first: usize, separator: &str) -> Result<Value> {
    let mut result = String::new();
    let present = (first..call.arguments.len()).filter(|index| !call.arguments[*index].is_null());
    for (written, index) in present.enumerate() {
        append(&mut result, if written == 0 { "" } else { separator })?;
        append(&mut result, &call.output_text(index)?)?;
    }
    Ok(result.into())
}

fn concatenate_separated(call: &Call<'_>) -> Result<Value> {
    call.optional(0, Call::text)?.map_or(Ok(Value::Null), |separator| concatenate(call, 1, separator))
}

fn length(call: &Call<'_>) -> Result<Value> {
    Ok(count_value(call.text(0)?.chars().count()))
}

fn starts_with(call: &Call<'_>) -> Result<Value> {
    Ok(call.text(0)?.starts_with(call.text(1)?).into())
}

fn capitalize(call: &Call<'_>) -> Result<Value> {
    let mut result = String::new();
    for letter in call.text(0)?.chars() {
        result.push(if result.ends_with(char::is_alphanumeric) {
            to_lower(letter)
        } else {
            to_upper(letter)
        });
    }
    Ok(result.into())
}

fn repeat(call: &Call<'_>) -> Result<Value> {
    let count = to_count(call.int(1)?);
    check_size(call.text(0)?.len().saturating_mul(count))?;
    Ok(call.text(0)?.repeat(count).into())
}

fn replace(call: &Call<'_>) -> Result<Value> {
    if call.text(1)?.is_empty() {
        return call.value(0).cloned();
    }
    let mut result = String::new();
    for (index, part) in call.text(0)?.split(call.text(1)?).enumerate() {
        append(&mut result, if index == 0 { "" } else { call.text(2)? })?;
        append(&mut result, part)?;
    }
    Ok(result.into())
}

fn translate(call: &Call<'_>) -> Result<Value> {
    let mut targets = call.text(2)?.chars();
    let mut replacements = HashMap::new();
    for source in call.text(1)?.chars() {
        check_time(1)?;
        replacements.entry(source).or_insert(targets.next());
    }
    let translated = |letter| replacements.get(&letter).copied().unwrap_or(Some(letter));
    let mut result = String::new();
    for letter in call.text(0)?.chars().filter_map(translated) {
        append(&mut result, letter.encode_utf8(&mut [0; 4]))?;
    }
    Ok(result.into())
}

fn pad(call: &Call<'_>, arrange: fn(&str, &str) -> Result<Value>) -> Result<Value> {
    let length = to_count(call.int(1)?);
    check_size(length)?;
    let text = call.text(0)?;
    let text = &text[..byte_offset(text, length)];
    let fill = call.optional(2, Call::text)?.unwrap_or(" ");
    let missing = length - text.chars().count();
    let fill_length = fill.chars().count().max(1);
    check_size(missing / fill_length * fill.len())?;
    arrange(text, &(fill.repeat(missing / fill_length) + &fill[..byte_offset(fill, missing % fill_length)]))
}

fn character(call: &Call<'_>) -> Result<Value> {
    let code = u32::try_from(call.int(0)?)
        .map_err(|_| Error::invalid_parameter("character number must be positive"))?;
    match char::from_u32(code).filter(|_| code != 0) {
        Some(character) => Ok(character.to_string().into()),
        None => {
            Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("text cannot contain character {code}")))
        }
    }
}
