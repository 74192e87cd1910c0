//! Trigonometric and hyperbolic functions.

use std::f64::consts::PI;

use photondb_sql_value::{Error, Result, SqlState, Value};

use super::float::{apply, finite, unary};
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::FLOAT8;

const RADIANS_PER_DEGREE: f64 = PI / 180.0;

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("pi", &[], FLOAT8, |_| Ok(PI.into())),
    unary("degrees", |call| finite(call, call.float(0)? / RADIANS_PER_DEGREE)),
    unary("radians", |call| finite(call, call.float(0)? * RADIANS_PER_DEGREE)),
    unary("sin", |call| in_domain(call, f64::sin)),
    unary("cos", |call| in_domain(call, f64::cos)),
    unary("tan", |call| in_domain(call, f64::tan)),
    unary("cot", |call| in_domain(call, |angle| 1.0 / angle.tan())),
    unary("asin", |call| in_domain(call, f64::asin)),
    unary("acos", |call| in_domain(call, f64::acos)),
    unary("atan", |call| apply(call, f64::atan)),
    scalar("atan2", &[FLOAT8, FLOAT8], FLOAT8, |call| Ok(call.float(0)?.atan2(call.float(1)?).into())),
    unary("sind", |call| in_domain(call, sine_of_degrees)),
    unary("cosd", |call| in_domain(call, cosine_of_degrees)),
    // Adding zero turns a negative zero into a positive one.
    unary("tand", |call| in_domain(call, |angle| sine_of_degrees(angle) / cosine_of_degrees(angle) + 0.0)),
    unary("cotd", |call| in_domain(call, |angle| cosine_of_degrees(angle) / sine_of_degrees(angle) + 0.0)),
    unary("asind", |call| in_domain(call, |sine| to_degrees(sine.asin()))),
    unary("acosd", |call| in_domain(call, |cosine| to_degrees(cosine.acos()))),
    unary("atand", |call| apply(call, |tangent| to_degrees(tangent.atan()))),
    scalar("atan2d", &[FLOAT8, FLOAT8], FLOAT8, |call| {
        Ok(to_degrees(call.float(0)?.atan2(call.float(1)?)).into())
    }),
    unary("sinh", |call| apply(call, f64::sinh)),
    unary("cosh", |call| apply(call, f64::cosh)),
    unary("tanh", |call| apply(call, f64::tanh)),
    unary("asinh", |call| apply(call, f64::asinh)),
    unary("acosh", |call| in_domain(call, f64::acosh)),
    unary("atanh", |call| in_domain(call, f64::atanh)),
];

fn in_domain(call: &Call<'_>, operation: fn(f64) -> f64) -> Result<Value> {
    let argument = call.float(0)?;
    let result = operation(argument);
    if result.is_nan() && !argument.is_nan() {
        return Err(Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "input is out of range"));
    }
    Ok(result.into())
}

/// Exact where the result is 0, ±0.5 or ±1.
fn sine_of_degrees(angle: f64) -> f64 {
    let turn = angle.abs() % 360.0;
    let acute = (turn % 180.0).min(180.0 - turn % 180.0);
    let sine = if acute == 30.0 { 0.5 } else { (acute * RADIANS_PER_DEGREE).sin() };
    if (turn > 180.0) == (angle < 0.0) { sine } else { -sine }
}

fn cosine_of_degrees(angle: f64) -> f64 {
    sine_of_degrees(90.0 - angle % 360.0) + 0.0
}

/// Exact for multiples of 30 degrees.
fn to_degrees(radians: f64) -> f64 {
    let degrees = radians / RADIANS_PER_DEGREE;
    let multiple = (degrees / 30.0).round() * 30.0;
    if (degrees - multiple).abs() <= multiple.abs() * f64::EPSILON { multiple } else { degrees }
}
