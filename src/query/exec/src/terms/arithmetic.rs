//! Arithmetic operators, for numbers, strings, arrays and times.

use std::borrow::Cow;
use std::cell::OnceCell;

use photondb_datum::{Array, Datum, Object, PseudoType, Text, pseudo};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::terms::array::into_array;
use crate::terms::comparison::operand;
use crate::value::{Value, integer, number, text, to_count, wrong_type};

/// Whole numbers below this size are exact.
const EXACT_INTEGER_END: i64 = 1 << 53;

/// Combines the arguments from left to right.
fn fold(call: &Invocation<'_>, operator: fn(&Environment, &Datum, &Datum) -> Result<Datum>) -> Result<Value> {
    call.answer(fold_into(call, |left, right| operator(call.env, &left, &right))?)
}

/// The same for an operator that may change its arguments in place.
fn fold_into(
    call: &Invocation<'_>,
    operator: impl Fn(Cow<'_, Datum>, Cow<'_, Datum>) -> Result<Datum>,
) -> Result<Datum> {
    let mut result: Cow<'_, Datum> = operand(call, 0)?;
    for position in 1..call.count() {
        let right = operand(call, position)?;
        result = Cow::Owned(operator(result, right)?);
    }
    Ok(result.into_owned())
}

pub(crate) fn add(call: &Invocation<'_>) -> Result<Value> {
    // The address and the length of the first argument, if it is a text.
    let first_text = OnceCell::new();
    let total = fold_into(call, |left, right| {
        if let Datum::String(text) = &*left {
            first_text.get_or_init(|| (text.as_ptr(), text.len()));
        }
        sum(call, left, right)
    })?;

    match (total, first_text.get()) {
        (Datum::String(text), Some(&(address, first_bytes))) => {
            let has_grown_in_place = text.as_ptr() == address;
            let new_bytes = if has_grown_in_place { text.len() - first_bytes } else { text.len() };
            call.answer_built_text(text, new_bytes)
        }
        (total, _) => call.answer(total),
    }
}

pub(crate) fn sub(call: &Invocation<'_>) -> Result<Value> {
    fold(call, difference)
}

pub(crate) fn mul(call: &Invocation<'_>) -> Result<Value> {
    fold(call, product)
}

pub(crate) fn div(call: &Invocation<'_>) -> Result<Value> {
    fold(call, |_, left, right| {
        let (left, right) = (number(left)?, number(right)?);
        if right == 0.0 {
            return Err(EvalError::logic("Cannot divide by zero."));
        }
        Ok(Datum::number(left / right)?)
    })
}

fn sum(call: &Invocation<'_>, left: Cow<'_, Datum>, addend: Cow<'_, Datum>) -> Result<Datum> {
    let right = &*addend;
    match (&*left, right) {
        (Datum::Number(left), Datum::Number(right)) => Ok(Datum::number(left + right)?),
        _ if left.is_time() || right.is_time() => match (as_time(&left), as_time(right)) {
            (Some(time), _) => moved(time, number(right)?),
            (_, Some(time)) => moved(time, number(&left)?),
            _ => Err(wrong_type("NUMBER", &left)),
        },
        (Datum::String(_), _) => {
            let right = text(right)?;
            let Datum::String(left) = left.into_owned() else { return Ok(Datum::Null) };
            joined(call, left, &right)
        }
        (Datum::Array(_), _) => {
            let (left, right) = (into_array(left.into_owned())?, into_array(addend.into_owned())?);
            call.env.check_new_array_size(left.len() + right.len())?;
            Ok(Datum::Array(left.concatenated(right)))
        }
        _ => Err(wrong_type("NUMBER", if matches!(*left, Datum::Number(_)) { right } else { &left })),
    }
}

/// Concatenates two strings.
fn joined(call: &Invocation<'_>, left: Text, right: &str) -> Result<Datum> {
    call.env.check_value_bytes(left.len() + right.len())?;
    Ok(Datum::String(left.append(right)))
}

fn difference(_: &Environment, left: &Datum, right: &Datum) -> Result<Datum> {
    match (as_time(left), as_time(right)) {
        (Some(left), Some(right)) => {
            let (left, right) = (pseudo::epoch_time(left), pseudo::epoch_time(right));
            if let (true, Some(left), Some(right)) = (
                has_microseconds(left) || has_microseconds(right),
                pseudo::epoch_microseconds(left),
                pseudo::epoch_microseconds(right),
            ) {
                return Ok(Datum::number((i128::from(left) - i128::from(right)) as f64 / 1e6)?);
            }
            let seconds = left - right;
            Ok(Datum::number(pseudo::round_to_milliseconds(seconds))?)
        }
        (Some(left), None) => moved(left, -number(right)?),
        _ => Ok(Datum::number(number(left)? - number(right)?)?),
    }
}

fn as_time(datum: &Datum) -> Option<&Object> {
    datum.as_object().filter(|object| object.pseudo_type() == Some(PseudoType::Time))
}

fn product(env: &Environment, left: &Datum, right: &Datum) -> Result<Datum> {
    match (left, right) {
        (Datum::Array(items), factor) | (factor, Datum::Array(items)) => repeated(env, items, factor),
        _ => Ok(Datum::number(number(left)? * number(right)?)?),
    }
}

/// Repeats the items of an array.
fn repeated(env: &Environment, items: &Array, factor: &Datum) -> Result<Datum> {
    let count = to_count(integer(factor)?)
        .ok_or_else(|| EvalError::logic("Cannot multiply an ARRAY by a negative number."))?;
    env.check_new_array_size(items.len().saturating_mul(count))?;
    let mut repeated = Vec::with_capacity(items.len() * count);
    if !items.is_empty() {
        for _ in 0..count {
            repeated.extend(items.iter());
        }
    }
    Ok(Datum::from(repeated))
}

/// Adds seconds to a time.
fn moved(time: &Object, seconds: f64) -> Result<Datum> {
    let seconds = pseudo::epoch_time(time) + seconds;
    Datum::number(seconds)?;
    if has_microseconds(pseudo::epoch_time(time)) {
        return Ok(Datum::Object(
            time.clone().with("epoch_time".into(), Datum::Number(pseudo::round_to_microseconds(seconds))),
        ));
    }
    Ok(pseudo::time(seconds, &pseudo::time_zone(time)))
}

/// Only the times of declared columns do. Far ones, whose milliseconds are not exact, do not count.
fn has_microseconds(seconds: f64) -> bool {
    pseudo::round_to_milliseconds(seconds) != seconds
        && pseudo::epoch_microseconds(seconds).is_some_and(|us| us % 1000 != 0)
}

/// `mod`. The result has the sign of the first argument.
pub(crate) fn modulo(call: &Invocation<'_>) -> Result<Value> {
    let left = call.value(0)?.into_integer()?;
    let right = call.value(1)?.into_integer()?;
    if right == 0 {
        return Err(EvalError::logic("Cannot take a number modulo 0."));
    }
    call.answer(Datum::Number((left % right) as f64))
}

pub(crate) fn floor(call: &Invocation<'_>) -> Result<Value> {
    call.answer(Datum::Number(call.value(0)?.into_number()?.floor()))
}

pub(crate) fn ceil(call: &Invocation<'_>) -> Result<Value> {
    call.answer(Datum::Number(call.value(0)?.into_number()?.ceil()))
}

/// Rounds halves away from zero.
pub(crate) fn round(call: &Invocation<'_>) -> Result<Value> {
    call.answer(Datum::Number(call.value(0)?.into_number()?.round()))
}

/// An integer that fits into 54 bits in two's complement.
fn bits(call: &Invocation<'_>, position: usize) -> Result<i64> {
    let bits = call.value(position)?.into_integer()?;
    if !(-EXACT_INTEGER_END..EXACT_INTEGER_END).contains(&bits) {
        return Err(EvalError::logic(format!("Integer too large: {bits}")));
    }
    Ok(bits)
}

fn fold_bits(call: &Invocation<'_>, operator: fn(i64, i64) -> i64) -> Result<Value> {
    let mut result = bits(call, 0)?;
    for position in 1..call.count() {
        result = operator(result, bits(call, position)?);
    }
    call.answer(Datum::Number(result as f64))
}

pub(crate) fn bit_and(call: &Invocation<'_>) -> Result<Value> {
    fold_bits(call, |left, right| left & right)
}

pub(crate) fn bit_or(call: &Invocation<'_>) -> Result<Value> {
    fold_bits(call, |left, right| left | right)
}

pub(crate) fn bit_xor(call: &Invocation<'_>) -> Result<Value> {
    fold_bits(call, |left, right| left ^ right)
}

pub(crate) fn bit_not(call: &Invocation<'_>) -> Result<Value> {
    call.answer(Datum::Number(!bits(call, 0)? as f64))
}

/// The arguments of a shift: an integer and the distance.
fn shift(call: &Invocation<'_>) -> Result<(i64, u64)> {
    let bits = bits(call, 0)?;
    let distance = call.value(1)?.into_integer()?;
    let distance = u64::try_from(distance);
    Ok((bits, distance.map_err(|_| EvalError::logic("Cannot bit-shift by a negative value"))?))
}

/// Shifting to the left multiplies, also beyond the exact integers.
pub(crate) fn bit_sal(call: &Invocation<'_>) -> Result<Value> {
    let (bits, distance) = shift(call)?;
    let factor = 2f64.powi(i32::try_from(distance).unwrap_or(i32::MAX));
    call.answer(Datum::number(if bits == 0 { 0.0 } else { bits as f64 * factor })?)
}

/// Shifting to the right keeps the sign.
pub(crate) fn bit_sar(call: &Invocation<'_>) -> Result<Value> {
    let (bits, distance) = shift(call)?;
    call.answer(Datum::Number((bits >> distance.min(63)) as f64))
}
