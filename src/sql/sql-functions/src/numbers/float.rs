//! Floating-point numbers. Overflow and underflow are errors, but infinite arguments are allowed.

use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::{identity, integer, invalid_buckets};
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{FLOAT4, FLOAT8, INT4};

macro_rules! operators {
    ($($left:ident, $right:ident -> $result:ident;)*) => {&[$(
        scalar("+", &[$left, $right], $result, |call| finite(call, call.float(0)? + call.float(1)?)),
        scalar("-", &[$left, $right], $result, |call| finite(call, call.float(0)? - call.float(1)?)),
        scalar("*", &[$left, $right], $result, |call| nonzero(call, call.float(0)? * call.float(1)?)),
        scalar("/", &[$left, $right], $result, divide),
    )*]};
}

/// The mixed forms make `real` with an integer or a decimal give `double precision`.
pub(crate) static OPERATORS: &[Function] = operators! {
    FLOAT8, FLOAT8 -> FLOAT8;
    FLOAT4, FLOAT4 -> FLOAT4;
    FLOAT4, FLOAT8 -> FLOAT8;
    FLOAT8, FLOAT4 -> FLOAT8;
};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("+", &[FLOAT4], FLOAT4, identity),
    unary("+", identity),
    scalar("-", &[FLOAT4], FLOAT4, |call| apply(call, |number| -number)),
    unary("-", |call| apply(call, |number| -number)),
    scalar("@", &[FLOAT4], FLOAT4, |call| apply(call, f64::abs)),
    unary("@", |call| apply(call, f64::abs)),
    scalar("abs", &[FLOAT4], FLOAT4, |call| apply(call, f64::abs)),
    unary("abs", |call| apply(call, f64::abs)),
    unary("ceil", |call| apply(call, f64::ceil)),
    unary("ceiling", |call| apply(call, f64::ceil)),
    unary("floor", |call| apply(call, f64::floor)),
    unary("round", |call| apply(call, f64::round_ties_even)),
    unary("trunc", |call| apply(call, f64::trunc)),
    unary("sign", |call| apply(call, |number| if number.abs() > 0.0 { number.signum() } else { 0.0 })),
    unary("sqrt", square_root),
    unary("|/", square_root),
    unary("cbrt", |call| apply(call, f64::cbrt)),
    unary("||/", |call| apply(call, f64::cbrt)),
    unary("exp", |call| nonzero(call, call.float(0)?.exp())),
    unary("ln", |call| logarithm(call, f64::ln)),
    unary("log", |call| logarithm(call, f64::log10)),
    unary("log10", |call| logarithm(call, f64::log10)),
    scalar("^", &[FLOAT8, FLOAT8], FLOAT8, power),
    scalar("pow", &[FLOAT8, FLOAT8], FLOAT8, power),
    scalar("power", &[FLOAT8, FLOAT8], FLOAT8, power),
    scalar("width_bucket", &[FLOAT8, FLOAT8, FLOAT8, INT4], INT4, width_bucket),
    scalar("random", &[], FLOAT8, random).volatile(),
];

pub(super) const fn unary(name: &'static str, body: fn(&Call<'_>) -> Result<Value>) -> Function {
    scalar(name, &[FLOAT8], FLOAT8, body)
}

pub(super) fn apply(call: &Call<'_>, operation: fn(f64) -> f64) -> Result<Value> {
    Ok(operation(call.float(0)?).into())
}

pub(crate) fn overflow() -> Error {
    Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "value out of range: overflow")
}

fn all_arguments(call: &Call<'_>, test: fn(f64) -> bool) -> bool {
    call.arguments.iter().filter_map(Value::as_float).all(test)
}

/// Rounds to the type of the result, and checks for overflow.
#[inline]
pub(super) fn finite(call: &Call<'_>, result: f64) -> Result<Value> {
    let result = if call.result.kind == Kind::Float4 { f64::from(result as f32) } else { result };
    if result.is_infinite() && all_arguments(call, f64::is_finite) {
        return Err(overflow());
    }
    Ok(result.into())
}

/// Checks for overflow and underflow in an operation that gives zero only for zero or infinity.
#[inline]
fn nonzero(call: &Call<'_>, result: f64) -> Result<Value> {
    let result = finite(call, result)?;
    if result.as_float() == Some(0.0) && all_arguments(call, |number| number != 0.0 && number.is_finite()) {
        return Err(Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "value out of range: underflow"));
    }
    Ok(result)
}

fn divide(call: &Call<'_>) -> Result<Value> {
    let dividend = call.float(0)?;
    let divisor = call.float(1)?;
    if divisor == 0.0 && !dividend.is_nan() {
        return Err(Error::division_by_zero());
    }
    nonzero(call, dividend / divisor)
}

fn invalid_power(message: &str) -> Result<Value> {
    Err(Error::new(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION, message))
}

fn square_root(call: &Call<'_>) -> Result<Value> {
    if call.float(0)? < 0.0 {
        return invalid_power("cannot take square root of a negative number");
    }
    apply(call, f64::sqrt)
}

fn power(call: &Call<'_>) -> Result<Value> {
    let base = call.float(0)?;
    let exponent = call.float(1)?;
    if base == 0.0 && exponent < 0.0 {
        return invalid_power("zero has no negative powers");
    }
    if base < 0.0 && exponent.floor() < exponent {
        return invalid_power("a negative number has no fractional powers");
    }
    nonzero(call, base.powf(exponent))
}

fn logarithm(call: &Call<'_>, operation: fn(f64) -> f64) -> Result<Value> {
    if call.float(0)? <= 0.0 {
        return Err(Error::new(
            SqlState::INVALID_ARGUMENT_FOR_LOGARITHM,
            "cannot take logarithm of zero or a negative number",
        ));
    }
    apply(call, operation)
}

fn width_bucket(call: &Call<'_>) -> Result<Value> {
    let number = call.float(0)?;
    let start = call.float(1)?;
    let width = call.float(2)? - start;
    let count = call.int(3)?;
    if count <= 0 || number.is_nan() || !width.is_finite() || width == 0.0 {
        return Err(invalid_buckets());
    }
    let is_beyond = (number - call.float(2)?) * width.signum() >= 0.0;
    let before = if is_beyond { count } else { (count as f64 * (number - start) / width).floor() as i64 };
    integer::checked(call, Some(before.clamp(-1, count) + 1))
}

fn random(call: &Call<'_>) -> Result<Value> {
    let bits = call.environment.random() >> (u64::BITS - f64::MANTISSA_DIGITS);
    Ok((bits as f64 / (1_u64 << f64::MANTISSA_DIGITS) as f64).into())
}
