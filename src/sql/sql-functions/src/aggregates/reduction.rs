//! Aggregates whose state is one value and a count.

use std::ops::{BitAnd, BitOr, BitXor};

use photondb_sql_value::{Kind, Numeric, Result, Value};

use super::start;
use crate::call::{Call, wrong_type};
use crate::function::{Accumulator, Function, aggregate};
use crate::numbers::{float, integer, vector};
use crate::types::{
    ANY, ARRAY, BOOL, BPCHAR, DATE, FLOAT4, FLOAT8, INT2, INT4, INT8, INTERVAL, NUMERIC, OID, TEXT, TIME,
    TIMESTAMP, TIMESTAMPTZ, VECTOR,
};

macro_rules! extremes {
    ($($ty:ident)*) => {&[$(aggregate("min", &[$ty], $ty, minimum), aggregate("max", &[$ty], $ty, maximum),)*]};
}

macro_rules! integer_functions {
    ($($ty:ident -> $sum:ident),*) => {&[$(
        aggregate("sum", &[$ty], $sum, || reduce(add, integer_sum)),
        aggregate("avg", &[$ty], NUMERIC, average),
        aggregate("bit_and", &[$ty], $ty, || reduce(|state, value| bits(state, value, i64::bitand), unchanged)),
        aggregate("bit_or", &[$ty], $ty, || reduce(|state, value| bits(state, value, i64::bitor), unchanged)),
        aggregate("bit_xor", &[$ty], $ty, || reduce(|state, value| bits(state, value, i64::bitxor), unchanged)),
    )*]};
}

pub(crate) static EXTREMES: &[Function] = extremes!(INT2 INT4 INT8 FLOAT4 FLOAT8 NUMERIC OID TEXT BPCHAR DATE TIME TIMESTAMP TIMESTAMPTZ INTERVAL ARRAY);

pub(crate) static INTEGER_FUNCTIONS: &[Function] =
    integer_functions!(INT2 -> INT8, INT4 -> INT8, INT8 -> NUMERIC);

pub(crate) static FUNCTIONS: &[Function] = &[
    aggregate("count", &[], INT8, start::<Count>),
    aggregate("count", &[ANY], INT8, start::<Count>),
    aggregate("regr_count", &[FLOAT8, FLOAT8], INT8, start::<Count>),
    aggregate("sum", &[FLOAT4], FLOAT4, || reduce(add_reals, unchanged)),
    aggregate("sum", &[FLOAT8], FLOAT8, sum),
    aggregate("sum", &[NUMERIC], NUMERIC, sum),
    aggregate("sum", &[INTERVAL], INTERVAL, sum),
    aggregate("sum", &[VECTOR], VECTOR, sum),
    aggregate("avg", &[FLOAT8], FLOAT8, average),
    aggregate("avg", &[NUMERIC], NUMERIC, average),
    aggregate("avg", &[INTERVAL], INTERVAL, average),
    aggregate("avg", &[VECTOR], VECTOR, average),
    aggregate("bool_and", &[BOOL], BOOL, minimum),
    aggregate("every", &[BOOL], BOOL, minimum),
    aggregate("bool_or", &[BOOL], BOOL, maximum),
];

#[derive(Debug, Default)]
struct Count(i64);

impl Accumulator for Count {
    fn update(&mut self, call: &Call<'_>) -> Result<()> {
        self.0 += i64::from(!call.has_null());
        Ok(())
    }

    fn result(&self, _: &Call<'_>) -> Result<Value> {
        Ok(self.0.into())
    }

    fn state(&self) -> Vec<Value> {
        vec![self.0.into()]
    }

    fn merge(&mut self, state: &[Value]) -> Result<()> {
        self.0 += state.first().and_then(Value::as_int).ok_or_else(wrong_type)?;
        Ok(())
    }
}

type Combine = fn(&Value, &Value) -> Result<Value>;
type Finish = fn(&Reduction, &Call<'_>) -> Result<Value>;

/// Combines the values that are not null with an associative operation.
#[derive(Debug)]
struct Reduction {
    value: Value,
    count: i64,
    combine: Combine,
    finish: Finish,
}

impl Reduction {
    fn include(&mut self, value: &Value, count: i64) -> Result<()> {
        if !value.is_null() {
            self.value = if self.count == 0 { value.clone() } else { (self.combine)(&self.value, value)? };
            self.count += count;
        }
        Ok(())
    }
}

impl Accumulator for Reduction {
    fn update(&mut self, call: &Call<'_>) -> Result<()> {
        self.include(call.value(0)?, 1)
    }

    fn result(&self, call: &Call<'_>) -> Result<Value> {
        if self.count == 0 { Ok(Value::Null) } else { (self.finish)(self, call) }
    }

    fn state(&self) -> Vec<Value> {
        vec![self.value.clone(), self.count.into()]
    }

    fn merge(&mut self, state: &[Value]) -> Result<()> {
        let [value, Value::Int(count)] = state else { return Err(wrong_type()) };
        self.include(value, *count)
    }

    fn size_bytes(&self) -> usize {
        size_of::<Self>() - size_of::<Value>() + self.value.size_bytes()
    }
}

fn reduce(combine: Combine, finish: Finish) -> Box<dyn Accumulator> {
    Box::new(Reduction { value: Value::Null, count: 0, combine, finish })
}

fn minimum() -> Box<dyn Accumulator> {
    reduce(|state, value| Ok(if state.compare(value).is_lt() { state } else { value }.clone()), unchanged)
}

fn maximum() -> Box<dyn Accumulator> {
    reduce(|state, value| Ok(if state.compare(value).is_gt() { state } else { value }.clone()), unchanged)
}

fn sum() -> Box<dyn Accumulator> {
    reduce(add, unchanged)
}

fn average() -> Box<dyn Accumulator> {
    reduce(add, |&Reduction { ref value, count, .. }, _| match value {
        Value::Float(sum) => Ok((sum / count as f64).into()),
        Value::Interval(sum) => Ok(sum.divide(count as f64)?.into()),
        Value::Vector(sum) => Ok(vector::divide(sum, count as f64)),
        sum => Ok(to_numeric(sum)?.div(&count.into())?.into()),
    })
}

fn unchanged(reduction: &Reduction, _: &Call<'_>) -> Result<Value> {
    Ok(reduction.value.clone())
}

fn integer_sum(reduction: &Reduction, call: &Call<'_>) -> Result<Value> {
    let sum = to_numeric(&reduction.value)?;
    if call.result.kind == Kind::Numeric { Ok(sum.into()) } else { integer::checked(call, sum.to_i64()) }
}

pub(super) fn to_numeric(value: &Value) -> Result<Numeric> {
    match value {
        Value::Int(number) => Ok((*number).into()),
        Value::Numeric(number) => Ok(number.clone()),
        _ => Err(wrong_type()),
    }
}

/// A sum of integers becomes a decimal when it overflows.
fn add(state: &Value, value: &Value) -> Result<Value> {
    match (state, value) {
        (Value::Int(left), Value::Int(right)) if left.checked_add(*right).is_some() => {
            Ok((left + right).into())
        }
        (Value::Numeric(left), Value::Numeric(right)) => Ok(left.add(right)?.into()),
        (Value::Float(left), Value::Float(right)) => float_sum(*left, *right, left + right),
        (Value::Interval(left), Value::Interval(right)) => Ok(left.checked_add(*right)?.into()),
        (Value::Vector(left), Value::Vector(right)) => {
            vector::combine(left, right, |left, right| left + right)
        }
        _ => Ok(to_numeric(state)?.add(&to_numeric(value)?)?.into()),
    }
}

fn add_reals(state: &Value, value: &Value) -> Result<Value> {
    let (left, right) = state.as_float().zip(value.as_float()).ok_or_else(wrong_type)?;
    float_sum(left, right, (left as f32 + right as f32).into())
}

fn float_sum(left: f64, right: f64, sum: f64) -> Result<Value> {
    if sum.is_infinite() && left.is_finite() && right.is_finite() {
        Err(float::overflow())
    } else {
        Ok(sum.into())
    }
}

fn bits(state: &Value, value: &Value, operation: fn(i64, i64) -> i64) -> Result<Value> {
    let (left, right) = state.as_int().zip(value.as_int()).ok_or_else(wrong_type)?;
    Ok(operation(left, right).into())
}
