//! The operators and functions of regular expressions.

use std::ops::Range;
use std::rc::Rc;

use photondb_sql_value::{Error, Result, Value};

use super::matcher::{Match, Matcher};
use super::similar::to_regular_expression;
use super::translation::Flags;
use crate::arrays::elements_as_rows;
use crate::call::{Call, count_value, to_count};
use crate::function::{Function, Rows, scalar, set};
use crate::limits::{append, check_size, collect, collect_array, held_rows, limited};
use crate::types::{BOOL, BPCHAR, INT4, TEXT, TEXT_ARRAY};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("~", &[TEXT, TEXT], BOOL, |call| Ok(is_match(call, "")?.into())),
    scalar("~", &[BPCHAR, TEXT], BOOL, |call| Ok(is_match(call, "")?.into())),
    scalar("!~", &[TEXT, TEXT], BOOL, |call| Ok((!is_match(call, "")?).into())),
    scalar("!~", &[BPCHAR, TEXT], BOOL, |call| Ok((!is_match(call, "")?).into())),
    scalar("~*", &[TEXT, TEXT], BOOL, |call| Ok(is_match(call, "i")?.into())),
    scalar("~*", &[BPCHAR, TEXT], BOOL, |call| Ok(is_match(call, "i")?.into())),
    scalar("!~*", &[TEXT, TEXT], BOOL, |call| Ok((!is_match(call, "i")?).into())),
    scalar("!~*", &[BPCHAR, TEXT], BOOL, |call| Ok((!is_match(call, "i")?).into())),
    scalar("similar_to_escape", &[TEXT, TEXT], TEXT, |call| limited(similar(call, 0)?)).optional(1),
    scalar("substring", &[TEXT, TEXT], TEXT, |call| first_group(call, call.text(1)?)),
    scalar("substring", &[TEXT, TEXT, TEXT], TEXT, |call| first_group(call, &similar(call, 1)?)),
    scalar("regexp_like", &[TEXT, TEXT, TEXT], BOOL, |call| Ok(is_match(call, letters(call, 2)?)?.into()))
        .optional(1),
    scalar("regexp_match", &[TEXT, TEXT, TEXT], TEXT_ARRAY, first_match).optional(1),
    set("regexp_matches", &[TEXT, TEXT, TEXT], TEXT_ARRAY, all_matches).optional(1),
    scalar("regexp_count", &[TEXT, TEXT, INT4, TEXT], INT4, count).optional(2),
    scalar("regexp_substr", &[TEXT, TEXT, INT4, INT4, TEXT, INT4], TEXT, substring).optional(4),
    scalar("regexp_instr", &[TEXT, TEXT, INT4, INT4, INT4, TEXT, INT4], INT4, position).optional(5),
    scalar("regexp_replace", &[TEXT, TEXT, TEXT, TEXT], TEXT, replace_by_flags).optional(1),
    scalar("regexp_replace", &[TEXT, TEXT, TEXT, INT4, INT4, TEXT], TEXT, replace_by_number).optional(2),
    scalar("regexp_split_to_array", &[TEXT, TEXT, TEXT], TEXT_ARRAY, split).optional(1),
    set("regexp_split_to_table", &[TEXT, TEXT, TEXT], TEXT, |call| elements_as_rows(split(call)?))
        .optional(1),
];

fn similar(call: &Call<'_>, index: usize) -> Result<String> {
    to_regular_expression(call.text(index)?, call.optional(index + 1, Call::text)?.unwrap_or("\\"))
}

/// The optional argument with the flags.
fn letters<'a>(call: &Call<'a>, index: usize) -> Result<&'a str> {
    Ok(call.optional(index, Call::text)?.unwrap_or(""))
}

/// Compiles the second argument. Functions that accept the flag `g` remove it first.
fn compile(call: &Call<'_>, letters: &str) -> Result<Rc<Matcher>> {
    let mut flags = Flags::default();
    letters.chars().try_for_each(|letter| flags.set(letter))?;
    Matcher::cached(call.text(1)?, flags)
}

/// An optional number, whose default is its minimum.
fn at_least(call: &Call<'_>, index: usize, minimum: i64) -> Result<usize> {
    match call.optional(index, Call::int)?.unwrap_or(minimum) {
        number if number >= minimum => Ok(to_count(number)),
        _ => Err(Error::invalid_parameter(format!("argument {} must be at least {minimum}", index + 1))),
    }
}

/// The byte offset of the optional position at which to start.
fn start_offset(call: &Call<'_>, index: usize) -> Result<usize> {
    let text = call.text(0)?;
    let mut offsets = text.char_indices().map(|(offset, _)| offset).chain([text.len()]);
    Ok(offsets.nth(at_least(call, index, 1)? - 1).unwrap_or(usize::MAX))
}

fn is_match(call: &Call<'_>, letters: &str) -> Result<bool> {
    compile(call, letters)?.is_match(&call.output_text(0)?)
}

fn slice(text: &str, range: Option<Range<usize>>) -> Value {
    range.map(|range| &text[range]).into()
}

/// The groups of a match, or the whole match if there are none.
fn groups(text: &str, found: &Match) -> impl Iterator<Item = Value> {
    (found.groups.len().min(1)..=found.groups.len()).map(|number| slice(text, found.group(number)))
}

fn first_group(call: &Call<'_>, pattern: &str) -> Result<Value> {
    let text = call.text(0)?;
    let found = Matcher::cached(pattern, Flags::default())?.matches(text, 0, true, call.environment).next();
    Ok(found.transpose()?.and_then(|found| groups(text, &found).next()).into())
}

fn first_match(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    let found = compile(call, letters(call, 2)?)?.matches(text, 0, true, call.environment).next();
    found.map_or(Ok(Value::Null), |found| collect_array(groups(text, &found?)))
}

fn all_matches(call: &Call<'_>) -> Result<Rows> {
    let text = call.text(0)?;
    let letters = letters(call, 2)?;
    let matcher = compile(call, &letters.replace('g', ""))?;
    let limit = if letters.contains('g') { usize::MAX } else { 1 };
    let matches = matcher.matches(text, 0, true, call.environment).take(limit);
    held_rows(collect(matches.map(|found| collect_array(groups(text, &found?))))?)
}

fn count(call: &Call<'_>) -> Result<Value> {
    let matcher = compile(call, letters(call, 3)?)?;
    let mut matches = matcher.matches(call.text(0)?, start_offset(call, 2)?, false, call.environment);
    matches.try_fold(0, |count, found| found.map(|_| count + 1)).map(Value::Int)
}

/// The part that `regexp_substr` and `regexp_instr` select. The number of the group follows the flags.
fn occurrence(call: &Call<'_>, flags_index: usize) -> Result<Option<Range<usize>>> {
    let wanted = at_least(call, 3, 1)?;
    let group = at_least(call, flags_index + 1, 0)?;
    let matcher = compile(call, letters(call, flags_index)?)?;
    for (found, number) in
        matcher.matches(call.text(0)?, start_offset(call, 2)?, group > 0, call.environment).zip(1..)
    {
        let found = found?;
        if number == wanted {
            return Ok(found.group(if group == 1 && found.groups.is_empty() { 0 } else { group }));
        }
    }
    Ok(None)
}

fn substring(call: &Call<'_>) -> Result<Value> {
    Ok(slice(call.text(0)?, occurrence(call, 4)?))
}

fn position(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    let offset = match at_least(call, 4, 0)? {
        0 => occurrence(call, 5)?.map(|range| range.start),
        1 => occurrence(call, 5)?.map(|range| range.end),
        _ => return Err(Error::invalid_parameter("argument 5 must be 0 or 1")),
    };
    Ok(count_value(offset.map_or(0, |offset| text[..offset].chars().count() + 1)))
}

fn replace_by_flags(call: &Call<'_>) -> Result<Value> {
    let letters = letters(call, 3)?;
    replace(call, letters, 0, usize::from(!letters.contains('g')))
}

fn replace_by_number(call: &Call<'_>) -> Result<Value> {
    let wanted = if call.arguments.len() > 4 { at_least(call, 4, 0)? } else { 1 };
    replace(call, letters(call, 5)?, start_offset(call, 3)?, wanted)
}

/// Replaces the match with the number `wanted`, or all for 0.
fn replace(call: &Call<'_>, letters: &str, offset: usize, wanted: usize) -> Result<Value> {
    let text = call.text(0)?;
    let template = call.text(2)?;
    let matcher = compile(call, &letters.replace('g', ""))?;
    let needs_groups = template.as_bytes().windows(2).any(|pair| matches!(pair, [b'\\', b'1'..=b'9']));
    let numbers = 1..=if wanted == 0 { usize::MAX } else { wanted };
    let mut result = String::new();
    let mut copied = 0;
    for (number, found) in numbers.zip(matcher.matches(text, offset, needs_groups, call.environment)) {
        let found = found?;
        if number >= wanted {
            append(&mut result, &text[copied..found.range.start])?;
            expand(template, text, &found, &mut result)?;
            copied = found.range.end;
        }
    }
    append(&mut result, &text[copied..])?;
    Ok(result.into())
}

/// Appends the replacement, with the groups in place of `\1` to `\9` and the match in place of `\&`.
fn expand(mut template: &str, text: &str, found: &Match, result: &mut String) -> Result<()> {
    let group = |number: u8| found.group(number.into()).map_or("", |range| &text[range]);
    while let Some((literal, rest)) = template.split_once('\\') {
        let (replacement, length) = match rest.bytes().next() {
            Some(digit @ b'1'..=b'9') => (group(digit - b'0'), 1),
            Some(b'&') => (group(0), 1),
            Some(b'\\') => ("\\", 1),
            _ => ("\\", 0),
        };
        append(result, literal)?;
        append(result, replacement)?;
        template = &rest[length..];
    }
    append(result, template)
}

fn split(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    let mut parts = Vec::new();
    let mut start = 0;
    for found in compile(call, letters(call, 2)?)?.matches(text, 0, false, call.environment) {
        let range = found?.range;
        // An empty match does not split at either end, or directly after another match.
        if range.start < text.len() && range.end > start {
            check_size(size_of_val(&parts[..]))?;
            parts.push(Value::text(&text[start..range.start]));
            start = range.end;
        }
    }
    parts.push(Value::text(&text[start..]));
    Ok(parts.into())
}
