//! The type `numeric`.

use photondb_sql_value::{Error, Numeric, Result, SqlState, Value};

use super::{identity, integer, invalid_buckets, zero_step};
use crate::call::Call;
use crate::function::{Function, Rows, scalar, set};
use crate::types::{INT4, INT8, NUMERIC, TypePattern};

/// The largest number whose factorial has at most 131,072 digits.
const MAX_FACTORIAL: i64 = 32_177;

const ONE: &[TypePattern] = &[NUMERIC];
const TWO: &[TypePattern] = &[NUMERIC, NUMERIC];

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("+", TWO, NUMERIC, |call| binary(call, Numeric::add)),
    scalar("-", TWO, NUMERIC, |call| binary(call, Numeric::sub)),
    scalar("*", TWO, NUMERIC, |call| binary(call, Numeric::mul)),
    scalar("/", TWO, NUMERIC, |call| binary(call, Numeric::div)),
    scalar("%", TWO, NUMERIC, |call| binary(call, Numeric::rem)),
    scalar("^", TWO, NUMERIC, |call| binary(call, Numeric::power)),
    scalar("mod", TWO, NUMERIC, |call| binary(call, Numeric::rem)),
    scalar("div", TWO, NUMERIC, |call| binary(call, Numeric::div_truncate)),
    scalar("gcd", TWO, NUMERIC, |call| Ok(common_divisor(call)?.into())),
    scalar("lcm", TWO, NUMERIC, common_multiple),
    scalar("pow", TWO, NUMERIC, |call| binary(call, Numeric::power)),
    scalar("power", TWO, NUMERIC, |call| binary(call, Numeric::power)),
    scalar("log", TWO, NUMERIC, |call| binary(call, |base, number| number.log(base))),
    scalar("+", ONE, NUMERIC, identity),
    scalar("-", ONE, NUMERIC, |call| Ok(call.numeric(0)?.negate().into())),
    scalar("@", ONE, NUMERIC, |call| Ok(call.numeric(0)?.abs().into())),
    scalar("abs", ONE, NUMERIC, |call| Ok(call.numeric(0)?.abs().into())),
    scalar("ceil", ONE, NUMERIC, |call| Ok(call.numeric(0)?.ceil().into())),
    scalar("ceiling", ONE, NUMERIC, |call| Ok(call.numeric(0)?.ceil().into())),
    scalar("floor", ONE, NUMERIC, |call| Ok(call.numeric(0)?.floor().into())),
    scalar("sign", ONE, NUMERIC, |call| Ok(Numeric::from(i64::from(call.numeric(0)?.signum())).into())),
    scalar("sqrt", ONE, NUMERIC, |call| Ok(call.numeric(0)?.sqrt()?.into())),
    scalar("exp", ONE, NUMERIC, |call| Ok(call.numeric(0)?.exp()?.into())),
    scalar("ln", ONE, NUMERIC, |call| Ok(call.numeric(0)?.ln()?.into())),
    scalar("log", ONE, NUMERIC, |call| Ok(call.numeric(0)?.log(&10_i64.into())?.into())),
    scalar("log10", ONE, NUMERIC, |call| Ok(call.numeric(0)?.log(&10_i64.into())?.into())),
    scalar("scale", ONE, INT4, |call| Ok(call.numeric(0)?.scale().into())),
    scalar("min_scale", ONE, INT4, |call| Ok(call.numeric(0)?.trim_scale().scale().into())),
    scalar("trim_scale", ONE, NUMERIC, |call| Ok(call.numeric(0)?.trim_scale().into())),
    scalar("round", &[NUMERIC, INT4], NUMERIC, |call| to_scale(call, Numeric::round)).optional(1),
    scalar("trunc", &[NUMERIC, INT4], NUMERIC, |call| to_scale(call, Numeric::truncate)).optional(1),
    scalar("factorial", &[INT8], NUMERIC, factorial),
    scalar("width_bucket", &[NUMERIC, NUMERIC, NUMERIC, INT4], INT4, width_bucket),
    set("generate_series", &[NUMERIC, NUMERIC, NUMERIC], NUMERIC, series).optional(1),
];

#[inline]
fn binary(call: &Call<'_>, operation: fn(&Numeric, &Numeric) -> Result<Numeric>) -> Result<Value> {
    operation(call.numeric(0)?, call.numeric(1)?).map(Value::Numeric)
}

fn to_scale(call: &Call<'_>, operation: fn(&Numeric, i32) -> Numeric) -> Result<Value> {
    Ok(operation(call.numeric(0)?, call.optional(1, Call::int)?.unwrap_or(0) as i32).into())
}

fn common_divisor(call: &Call<'_>) -> Result<Numeric> {
    let mut left = call.numeric(0)?.abs();
    let mut right = call.numeric(1)?.abs();
    while !right.is_zero() {
        call.environment.check_cancelled()?;
        (right, left) = (left.rem(&right)?, right);
    }
    // The zero has the larger scale of the arguments, or `left` has.
    left.add(&right)
}

fn common_multiple(call: &Call<'_>) -> Result<Value> {
    let divisor = common_divisor(call)?;
    if divisor.is_zero() {
        return Ok(divisor.into());
    }
    Ok(call.numeric(0)?.mul(call.numeric(1)?)?.abs().div_to_scale(&divisor, divisor.scale())?.into())
}

fn factorial(call: &Call<'_>) -> Result<Value> {
    let last = call.int(0)?;
    if !(0..=MAX_FACTORIAL).contains(&last) {
        return Err(Error::new(
            SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
            format!("factorial needs a number from 0 to {MAX_FACTORIAL}"),
        ));
    }
    let mut product = Numeric::from(1_i64);
    for factor in 2..=last {
        call.environment.check_cancelled()?;
        product = product.mul(&factor.into())?;
    }
    Ok(product.into())
}

fn width_bucket(call: &Call<'_>) -> Result<Value> {
    let offset = call.numeric(0)?.sub(call.numeric(1)?)?;
    let width = call.numeric(2)?.sub(call.numeric(1)?)?;
    let count = call.int(3)?;
    if count <= 0 || width.is_zero() {
        return Err(invalid_buckets());
    }
    if offset.signum() == -width.signum() {
        return Ok(Value::Int(0));
    }
    let before = offset.mul(&count.into())?.div_truncate(&width)?.to_i64().unwrap_or(count);
    integer::checked(call, Some(before.min(count) + 1))
}

fn series(call: &Call<'_>) -> Result<Rows> {
    let last = call.numeric(1)?.clone();
    let step = call.optional(2, Call::numeric)?.cloned().unwrap_or_else(|| 1_i64.into());
    let direction = step.signum().cmp(&0);
    if direction.is_eq() {
        return Err(zero_step());
    }
    let next = move |number: &Result<Numeric>| Some(number.as_ref().ok()?.add(&step));
    let numbers = std::iter::successors(Some(call.numeric(0).cloned()), next)
        .take_while(move |number| !matches!(number, Ok(number) if number.compare(&last) == direction));
    Ok(Box::new(numbers.map(|number| Ok(vec![number?.into()]))))
}
