//! Percentiles and the mode, which receive their values in order.

use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::collection::Buffer;
use crate::call::{Call, wrong_type};
use crate::function::{Accumulator, Function, ordered_set};
use crate::limits::collect;
use crate::types::{ARRAY, ELEMENT, FLOAT8, INTERVAL, TypePattern, array_of};

const FLOAT8_ARRAY: TypePattern = array_of(Kind::Float8);

pub(crate) static FUNCTIONS: &[Function] = &[
    ordered_set("percentile_cont", &[FLOAT8, FLOAT8], FLOAT8, continuous),
    ordered_set("percentile_cont", &[FLOAT8, INTERVAL], INTERVAL, continuous),
    ordered_set("percentile_cont", &[FLOAT8_ARRAY, FLOAT8], FLOAT8_ARRAY, continuous),
    ordered_set("percentile_cont", &[FLOAT8_ARRAY, INTERVAL], array_of(Kind::Interval), continuous),
    ordered_set("percentile_disc", &[FLOAT8, ELEMENT], ELEMENT, discrete),
    ordered_set("percentile_disc", &[FLOAT8_ARRAY, ELEMENT], ARRAY, discrete),
    ordered_set("mode", &[ELEMENT], ELEMENT, mode),
];

/// Computes the result from at least one value, and the direct argument.
type Finish = fn(&[Value], &Value) -> Result<Value>;

#[derive(Debug)]
struct Sample {
    /// The direct argument, which is the same in all rows.
    fraction: Value,
    buffer: Buffer,
    finish: Finish,
}

impl Accumulator for Sample {
    fn update(&mut self, call: &Call<'_>) -> Result<()> {
        match call.arguments {
            [.., Value::Null] => {}
            [_] => self.buffer.extend(call.arguments),
            _ => self.merge(call.arguments)?,
        }
        Ok(())
    }

    fn result(&self, _: &Call<'_>) -> Result<Value> {
        if self.buffer.values.is_empty() {
            Ok(Value::Null)
        } else {
            (self.finish)(&self.buffer.values, &self.fraction)
        }
    }

    fn state(&self) -> Vec<Value> {
        [&self.fraction].into_iter().chain(&self.buffer.values).cloned().collect()
    }

    fn merge(&mut self, state: &[Value]) -> Result<()> {
        let (fraction, values) = state.split_first().ok_or_else(wrong_type)?;
        if self.fraction.is_null() {
            self.fraction = fraction.clone();
        }
        self.buffer.extend(values);
        Ok(())
    }

    fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.buffer.heap_bytes()
    }
}

fn sample(finish: Finish) -> Box<dyn Accumulator> {
    Box::new(Sample { fraction: Value::Null, buffer: Buffer::default(), finish })
}

fn continuous() -> Box<dyn Accumulator> {
    sample(|values, fraction| percentile(values, fraction, interpolate))
}

fn discrete() -> Box<dyn Accumulator> {
    sample(|values, fraction| percentile(values, fraction, nearest_rank))
}

fn mode() -> Box<dyn Accumulator> {
    sample(|values, _| {
        let runs = values.chunk_by(|left, right| left.compare(right).is_eq());
        Ok(runs.min_by_key(|run| std::cmp::Reverse(run.len())).map(|run| run[0].clone()).into())
    })
}

fn percentile(
    values: &[Value],
    fraction: &Value,
    method: fn(&[Value], f64) -> Result<Value>,
) -> Result<Value> {
    match fraction {
        Value::Null => Ok(Value::Null),
        Value::Array(fractions) => {
            Ok(collect(fractions.iter().map(|fraction| percentile(values, fraction, method)))?.into())
        }
        Value::Float(fraction @ 0.0..=1.0) => method(values, *fraction),
        _ => Err(Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "a percentile must be between 0 and 1")),
    }
}

fn nearest_rank(values: &[Value], fraction: f64) -> Result<Value> {
    let rank = (fraction * values.len() as f64).ceil() as usize;
    Ok(values[rank.saturating_sub(1)].clone())
}

fn interpolate(values: &[Value], fraction: f64) -> Result<Value> {
    let position = fraction * (values.len() - 1) as f64;
    let weight = position.fract();
    match &values[position as usize..] {
        [value, ..] if weight == 0.0 => Ok(value.clone()),
        [Value::Float(low), Value::Float(high), ..] => Ok((low + weight * (high - low)).into()),
        [Value::Interval(low), Value::Interval(high), ..] => {
            Ok(high.checked_sub(*low)?.multiply(weight)?.checked_add(*low)?.into())
        }
        _ => Err(wrong_type()),
    }
}
