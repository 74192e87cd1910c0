//! Arrays. They have one dimension, and their subscripts start at 1, except in `int2vector` and `oidvector`.

use std::iter::repeat_n;
use std::ops::RangeInclusive;

use photondb_sql_value::{Error, Kind, Result, SqlState, Value, to_text};

use crate::call::{Call, count_value, to_count};
use crate::function::{Function, Rows, scalar, set, single_column};
use crate::limits::{append, check_size, collect_array};
use crate::types::{
    ANY, ARRAY, BOOL, COMPATIBLE, COMPATIBLE_ARRAY, ELEMENT, INT4, RECORD, TEXT, TypePattern, array_of,
};

const INT4_ARRAY: TypePattern = array_of(Kind::Int4);

pub(crate) static FUNCTIONS: &[Function] = &[
    builder("||", &[COMPATIBLE_ARRAY, COMPATIBLE_ARRAY], concatenate),
    builder("||", &[COMPATIBLE_ARRAY, COMPATIBLE], concatenate),
    builder("||", &[COMPATIBLE, COMPATIBLE_ARRAY], concatenate),
    builder("array_cat", &[COMPATIBLE_ARRAY, COMPATIBLE_ARRAY], concatenate),
    builder("array_append", &[COMPATIBLE_ARRAY, COMPATIBLE], concatenate),
    builder("array_prepend", &[COMPATIBLE, COMPATIBLE_ARRAY], concatenate),
    builder("array_remove", &[COMPATIBLE_ARRAY, COMPATIBLE], replace),
    builder("array_replace", &[COMPATIBLE_ARRAY, COMPATIBLE, COMPATIBLE], replace),
    builder("array_set", &[COMPATIBLE_ARRAY, INT4, COMPATIBLE], set_element),
    scalar("array_fill", &[ELEMENT, INT4_ARRAY], ARRAY, fill).called_on_null(),
    scalar("array_element", &[ARRAY, INT4], ELEMENT, element),
    scalar("array_slice", &[ARRAY, INT4, INT4], ARRAY, slice),
    scalar("trim_array", &[ARRAY, INT4], ARRAY, trim),
    scalar("@>", &[ARRAY, ARRAY], BOOL, |call| Ok(call.array(1)?.iter().all(is_in(call.array(0)?)).into())),
    scalar("<@", &[ARRAY, ARRAY], BOOL, |call| Ok(call.array(0)?.iter().all(is_in(call.array(1)?)).into())),
    scalar("&&", &[ARRAY, ARRAY], BOOL, |call| Ok(call.array(1)?.iter().any(is_in(call.array(0)?)).into())),
    scalar("cardinality", &[ARRAY], INT4, |call| Ok(count_value(call.array(0)?.len()))),
    scalar("array_length", &[ARRAY, INT4], INT4, |call| measure(call, |first, last| last - first + 1)),
    scalar("array_lower", &[ARRAY, INT4], INT4, |call| measure(call, |first, _| first)),
    scalar("array_upper", &[ARRAY, INT4], INT4, |call| measure(call, |_, last| last)),
    scalar("array_ndims", &[ARRAY], INT4, |call| measure(call, |_, _| 1)),
    scalar("array_dims", &[ARRAY], TEXT, |call| measure(call, |first, last| format!("[{first}:{last}]"))),
    scalar("array_position", &[COMPATIBLE_ARRAY, COMPATIBLE, INT4], INT4, position)
        .optional(1)
        .called_on_null(),
    scalar("array_positions", &[COMPATIBLE_ARRAY, COMPATIBLE], INT4_ARRAY, all_positions).called_on_null(),
    scalar("array_to_string", &[ARRAY, TEXT, TEXT], TEXT, join).optional(1).called_on_null().stable(),
    scalar("width_bucket", &[COMPATIBLE, COMPATIBLE_ARRAY], INT4, width_bucket),
    set("unnest", &[ARRAY], ELEMENT, |call| Ok(zip(call.arguments.to_vec()))),
    set("unnest", &[ANY, ANY], RECORD, |call| Ok(zip(call.arguments.to_vec()))).variadic().called_on_null(),
    set("generate_subscripts", &[ARRAY, INT4, BOOL], INT4, generate_subscripts).optional(1),
    set("_pg_expandarray", &[ARRAY], RECORD, expand).with_columns(&[("x", ELEMENT), ("n", INT4)]),
];

/// A function that makes an array from arrays and elements, any of which may be null.
const fn builder(
    name: &'static str,
    parameters: &'static [TypePattern],
    body: fn(&Call<'_>) -> Result<Value>,
) -> Function {
    scalar(name, parameters, COMPATIBLE_ARRAY, body).called_on_null()
}

/// Takes null as an empty array.
fn elements(array: &Value) -> &[Value] {
    array.as_array().unwrap_or_default()
}

/// A row for each subscript, with a column for each array.
fn zip(arrays: Vec<Value>) -> Rows {
    let length = arrays.iter().map(|array| elements(array).len()).max().unwrap_or(0);
    Box::new((0..length).map(move |index| {
        Ok(arrays.iter().map(|array| elements(array).get(index).cloned().into()).collect())
    }))
}

pub(crate) fn elements_as_rows(array: Value) -> Result<Rows> {
    Ok(zip(vec![array]))
}

fn first_subscript(call: &Call<'_>) -> Result<i64> {
    Ok(call.type_at(0)?.is_array.into())
}

/// The subscripts of the first argument in the dimension that the second one names.
fn subscripts(call: &Call<'_>) -> Result<RangeInclusive<i64>> {
    let first = first_subscript(call)?;
    let length = if call.optional(1, Call::int)?.unwrap_or(1) == 1 { call.array(0)?.len() } else { 0 };
    Ok(first..=first + length as i64 - 1)
}

fn measure<T: Into<Value>>(call: &Call<'_>, from_bounds: fn(i64, i64) -> T) -> Result<Value> {
    let range = subscripts(call)?;
    Ok((!range.is_empty()).then(|| from_bounds(*range.start(), *range.end())).into())
}

fn not_null(what: &str) -> Error {
    Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, format!("{what} must not be null"))
}

fn concatenate(call: &Call<'_>) -> Result<Value> {
    let operands = || call.arguments.iter().zip(call.types);
    if operands().all(|(value, ty)| ty.is_array && value.is_null()) {
        return Ok(Value::Null);
    }
    collect_array(
        operands()
            .flat_map(|(value, ty)| if ty.is_array { elements(value) } else { std::slice::from_ref(value) })
            .cloned(),
    )
}

/// Replaces elements by the third argument, or removes them if there is none.
fn replace(call: &Call<'_>) -> Result<Value> {
    let Some(array) = call.optional(0, Call::array)? else { return Ok(Value::Null) };
    let old = call.value(1)?;
    let new = call.arguments.get(2);
    collect_array(
        array.iter().filter_map(|value| if value.compare(old).is_eq() { new } else { Some(value) }).cloned(),
    )
}

fn set_element(call: &Call<'_>) -> Result<Value> {
    let mut array = elements(call.value(0)?).to_vec();
    let subscript =
        to_count(call.optional(1, Call::int)?.ok_or_else(|| not_null("the subscript in an assignment"))?);
    if subscript == 0 || (array.is_empty() && subscript > 1) {
        return Err(Error::unsupported("an array whose first subscript is not 1"));
    }
    check_size(subscript.saturating_mul(size_of::<Value>()))?;
    array.resize(array.len().max(subscript), Value::Null);
    array[subscript - 1] = call.value(2)?.clone();
    collect_array(array)
}

fn fill(call: &Call<'_>) -> Result<Value> {
    match call.value(1)?.as_array() {
        Some([]) => collect_array([]),
        Some([Value::Int(length)]) => {
            let length = usize::try_from(*length).unwrap_or(usize::MAX);
            check_size(length.saturating_mul(call.value(0)?.size_bytes()))?;
            Ok(Value::Array(repeat_n(call.value(0)?.clone(), length).collect()))
        }
        None | Some([_]) => Err(not_null("the length of an array")),
        Some(_) => Err(Error::unsupported("an array of several dimensions")),
    }
}

fn element(call: &Call<'_>) -> Result<Value> {
    let array = call.array(0)?;
    let index = usize::try_from(call.int(1)? - first_subscript(call)?).ok();
    Ok(index.and_then(|index| array.get(index)).cloned().into())
}

fn slice(call: &Call<'_>) -> Result<Value> {
    let start = to_count(call.int(1)? - first_subscript(call)?);
    let end = to_count(call.int(2)? - first_subscript(call)? + 1);
    Ok(Value::Array(call.array(0)?.iter().take(end).skip(start).cloned().collect()))
}

fn trim(call: &Call<'_>) -> Result<Value> {
    let array = call.array(0)?;
    match usize::try_from(call.int(1)?).ok().and_then(|count| array.len().checked_sub(count)) {
        Some(length) => Ok(Value::Array(array[..length].into())),
        None => Err(Error::new(
            SqlState::ARRAY_SUBSCRIPT_ERROR,
            format!("only 0 to {} elements can be trimmed", array.len()),
        )),
    }
}

/// A test for membership, in which null equals nothing.
fn is_in(array: &[Value]) -> impl Fn(&Value) -> bool {
    let mut sorted: Vec<_> = array.iter().filter(|value| !value.is_null()).collect();
    sorted.sort_unstable_by(|left, right| left.compare(right));
    move |wanted| sorted.binary_search_by(|value| value.compare(wanted)).is_ok()
}

fn positions(call: &Call<'_>) -> Result<impl Iterator<Item = i64>> {
    let wanted = call.value(1)?;
    let numbered = elements(call.value(0)?).iter().zip(first_subscript(call)?..);
    Ok(numbered.filter(|(value, _)| value.compare(wanted).is_eq()).map(|(_, subscript)| subscript))
}

fn position(call: &Call<'_>) -> Result<Value> {
    let start = call
        .arguments
        .get(2)
        .map_or(Some(0), Value::as_int)
        .ok_or_else(|| not_null("the initial position"))?;
    Ok(positions(call)?.find(|subscript| *subscript >= start).into())
}

fn all_positions(call: &Call<'_>) -> Result<Value> {
    if call.value(0)?.is_null() { Ok(Value::Null) } else { collect_array(positions(call)?.map(Value::Int)) }
}

fn join(call: &Call<'_>) -> Result<Value> {
    let [Value::Array(array), Value::Text(separator), ..] = call.arguments else { return Ok(Value::Null) };
    let null_text = call.optional(2, Call::text)?;
    let ty = call.type_at(0)?.element();
    let mut result = String::new();
    for (index, value) in array.iter().filter(|value| null_text.is_some() || !value.is_null()).enumerate() {
        append(&mut result, if index == 0 { "" } else { separator })?;
        match null_text {
            Some(text) if value.is_null() => append(&mut result, text)?,
            _ => append(&mut result, &to_text(value, ty, call.environment)?)?,
        }
    }
    Ok(result.into())
}

fn width_bucket(call: &Call<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let thresholds = call.array(1)?;
    if thresholds.iter().any(Value::is_null) {
        return Err(not_null("a threshold"));
    }
    Ok(count_value(thresholds.partition_point(|threshold| threshold.compare(value).is_le())))
}

fn generate_subscripts(call: &Call<'_>) -> Result<Rows> {
    let values = subscripts(call)?.map(Value::Int);
    if call.optional(2, Call::bool)? == Some(true) {
        single_column(values.rev())
    } else {
        single_column(values)
    }
}

fn expand(call: &Call<'_>) -> Result<Rows> {
    let array = call.array(0)?.clone();
    Ok(Box::new((0..array.len()).map(move |index| Ok(vec![array[index].clone(), count_value(index + 1)]))))
}
