//! Distances and arithmetic of vectors, under the names that pgvector gives them.

use photondb_sql_value::{Error, Result, SqlState, Value};

use super::float::overflow;
use crate::call::{Call, count_value};
use crate::function::{Function, scalar};
use crate::types::{FLOAT8, INT4, TypePattern, VECTOR};

const TWO: &[TypePattern] = &[VECTOR, VECTOR];

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("<->", TWO, FLOAT8, euclidean_distance),
    scalar("l2_distance", TWO, FLOAT8, euclidean_distance),
    scalar("<=>", TWO, FLOAT8, cosine_distance),
    scalar("cosine_distance", TWO, FLOAT8, cosine_distance),
    scalar("<+>", TWO, FLOAT8, taxicab_distance),
    scalar("l1_distance", TWO, FLOAT8, taxicab_distance),
    scalar("<#>", TWO, FLOAT8, |call| Ok((-inner_product(call)?).into())),
    scalar("inner_product", TWO, FLOAT8, |call| Ok(inner_product(call)?.into())),
    scalar("+", TWO, VECTOR, |call| combine(call.vector(0)?, call.vector(1)?, |left, right| left + right)),
    scalar("-", TWO, VECTOR, |call| combine(call.vector(0)?, call.vector(1)?, |left, right| left - right)),
    scalar("*", TWO, VECTOR, |call| combine(call.vector(0)?, call.vector(1)?, |left, right| left * right)),
    scalar("vector_dims", &[VECTOR], INT4, |call| Ok(count_value(call.vector(0)?.len()))),
    scalar("vector_norm", &[VECTOR], FLOAT8, |call| Ok(squared_norm(call.vector(0)?).sqrt().into())),
    scalar("l2_normalize", &[VECTOR], VECTOR, normalize),
];

fn pairs(left: &[f32], right: &[f32]) -> Result<impl Iterator<Item = (f64, f64)>> {
    if left.len() != right.len() {
        let message = format!("different vector dimensions {} and {}", left.len(), right.len());
        return Err(Error::new(SqlState::DATA_EXCEPTION, message));
    }
    Ok(left.iter().zip(right).map(|(&left, &right)| (left.into(), right.into())))
}

/// Applies an operation to each pair of components.
pub(crate) fn combine(left: &[f32], right: &[f32], operation: fn(f64, f64) -> f64) -> Result<Value> {
    let components = pairs(left, right)?.map(|(left, right)| operation(left, right) as f32);
    let finite: Option<_> = components.map(|component| component.is_finite().then_some(component)).collect();
    finite.map(Value::Vector).ok_or_else(overflow)
}

pub(crate) fn divide(vector: &[f32], divisor: f64) -> Value {
    Value::Vector(vector.iter().map(|&component| (f64::from(component) / divisor) as f32).collect())
}

fn sum_terms(call: &Call<'_>, term: impl Fn((f64, f64)) -> f64) -> Result<f64> {
    Ok(pairs(call.vector(0)?, call.vector(1)?)?.map(term).sum())
}

fn squared_norm(vector: &[f32]) -> f64 {
    vector.iter().map(|&component| f64::from(component).powi(2)).sum()
}

fn inner_product(call: &Call<'_>) -> Result<f64> {
    sum_terms(call, |(left, right)| left * right)
}

fn euclidean_distance(call: &Call<'_>) -> Result<Value> {
    Ok(sum_terms(call, |(left, right)| (left - right).powi(2))?.sqrt().into())
}

fn taxicab_distance(call: &Call<'_>) -> Result<Value> {
    Ok(sum_terms(call, |(left, right)| (left - right).abs())?.into())
}

fn cosine_distance(call: &Call<'_>) -> Result<Value> {
    let norms = (squared_norm(call.vector(0)?) * squared_norm(call.vector(1)?)).sqrt();
    Ok((1.0 - (inner_product(call)? / norms).clamp(-1.0, 1.0)).into())
}

fn normalize(call: &Call<'_>) -> Result<Value> {
    let norm = squared_norm(call.vector(0)?).sqrt();
    Ok(divide(call.vector(0)?, if norm == 0.0 { 1.0 } else { norm }))
}
