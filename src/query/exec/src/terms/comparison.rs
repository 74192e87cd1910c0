//! Comparison and logical operators.

use std::borrow::Cow;
use std::cmp::Ordering;

use photondb_datum::{Datum, PseudoType};
use photondb_plan::Operation;

use crate::error::Result;
use crate::evaluate::Invocation;
use crate::function::is_true;
use crate::value::Value;

/// An argument as data. Constants and variables are borrowed.
pub(super) fn operand<'a>(call: &Invocation<'a>, position: usize) -> Result<Cow<'a, Datum>> {
    if position == 0 && call.first.is_some() {
        return call.datum(0).map(Cow::Owned);
    }
    let borrowed = match &call.expression(position)?.operation {
        Operation::Constant(datum) => Some(datum),
        Operation::Variable(slot) => call.frame.borrow(*slot),
        _ => None,
    };
    borrowed.map_or_else(|| call.datum(position).map(Cow::Owned), |datum| Ok(Cow::Borrowed(datum)))
}

/// Whether each argument has a relation to the next one. Evaluation stops at the first pair that
/// does not.
fn chain(call: &Invocation<'_>, related: impl Fn(&Datum, &Datum) -> bool) -> Result<bool> {
    let mut left = operand(call, 0)?;
    for position in 1..call.count() {
        let right = operand(call, position)?;
        if !related(&left, &right) {
            return Ok(false);
        }
        left = right;
    }
    Ok(true)
}

fn ordered(call: &Invocation<'_>, holds: fn(Ordering) -> bool) -> Result<Value> {
    let result = chain(call, |left, right| holds(order(left, right)))?;
    call.answer(Datum::Bool(result))
}

/// The order of two compared values. In RethinkDB's comparisons, binary data is before geometries,
/// although both are after plain objects and geometries are ordered like these. Sorting needs a
/// consistent order without this exception.
fn order(left: &Datum, right: &Datum) -> Ordering {
    match (left, right) {
        (Datum::Binary(_), Datum::Object(object)) if object.pseudo_type() == Some(PseudoType::Geometry) => {
            Ordering::Less
        }
        (Datum::Object(object), Datum::Binary(_)) if object.pseudo_type() == Some(PseudoType::Geometry) => {
            Ordering::Greater
        }
        _ => left.cmp(right),
    }
}

pub(crate) fn eq(call: &Invocation<'_>) -> Result<Value> {
    let result = chain(call, |left, right| left == right)?;
    call.answer(Datum::Bool(result))
}

pub(crate) fn ne(call: &Invocation<'_>) -> Result<Value> {
    let result = chain(call, |left, right| left == right)?;
    call.answer(Datum::Bool(!result))
}

pub(crate) fn lt(call: &Invocation<'_>) -> Result<Value> {
    ordered(call, Ordering::is_lt)
}

pub(crate) fn le(call: &Invocation<'_>) -> Result<Value> {
    ordered(call, Ordering::is_le)
}

pub(crate) fn gt(call: &Invocation<'_>) -> Result<Value> {
    ordered(call, Ordering::is_gt)
}

pub(crate) fn ge(call: &Invocation<'_>) -> Result<Value> {
    ordered(call, Ordering::is_ge)
}

pub(crate) fn not(call: &Invocation<'_>) -> Result<Value> {
    let truth = is_true(&*operand(call, 0)?);
    call.answer(Datum::Bool(!truth))
}

/// The first argument that is not true, otherwise the last one.
pub(crate) fn and(call: &Invocation<'_>) -> Result<Value> {
    decide(call, true)
}

/// The first argument that is true, otherwise the last one.
pub(crate) fn or(call: &Invocation<'_>) -> Result<Value> {
    decide(call, false)
}

/// Continues as long as the truth of arguments is `neutral`.
fn decide(call: &Invocation<'_>, neutral: bool) -> Result<Value> {
    let mut last = call.answer(Datum::Bool(neutral))?;
    for position in 0..call.count() {
        let value = call.value(position)?;
        // The result is the argument itself, so a selected row can still be written to.
        let site = value.site;
        last = if value.as_datum().is_some() { value } else { Value::datum(value.into_datum()?, site) };
        if last.as_datum().is_some_and(|datum| is_true(datum) != neutral) {
            break;
        }
    }
    Ok(last)
}
