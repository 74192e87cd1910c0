//! Integers. All widths are computed in 64 bits, and then checked against the type of the result.

use photondb_sql_value::{Error, Kind, Result, Value, check_integer};

use super::{identity, zero_step};
use crate::call::Call;
use crate::function::{Function, Rows, scalar, set, single_column};
use crate::types::{INT2, INT4, INT8, TEXT};

macro_rules! functions {
    (all: $($all:ident)*; wide: $($wide:ident)*) => {&[
        $(
            scalar("+", &[$all, $all], $all, add),
            scalar("-", &[$all, $all], $all, subtract),
            scalar("*", &[$all, $all], $all, multiply),
            scalar("/", &[$all, $all], $all, divide),
            scalar("%", &[$all, $all], $all, remainder),
            scalar("mod", &[$all, $all], $all, remainder),
            scalar("+", &[$all], $all, identity),
            scalar("-", &[$all], $all, |call| checked(call, call.int(0)?.checked_neg())),
            scalar("@", &[$all], $all, absolute),
            scalar("abs", &[$all], $all, absolute),
            scalar("&", &[$all, $all], $all, |call| Ok((call.int(0)? & call.int(1)?).into())),
            scalar("|", &[$all, $all], $all, |call| Ok((call.int(0)? | call.int(1)?).into())),
            scalar("#", &[$all, $all], $all, |call| Ok((call.int(0)? ^ call.int(1)?).into())),
            scalar("~", &[$all], $all, |call| Ok((!call.int(0)?).into())),
            scalar("<<", &[$all, INT4], $all, |call| shift(call, i64::wrapping_shl)),
            scalar(">>", &[$all, INT4], $all, |call| shift(call, i64::wrapping_shr)),
        )*
        $(
            scalar("gcd", &[$wide, $wide], $wide, |call| checked(call, common_divisor(call)?.try_into().ok())),
            scalar("lcm", &[$wide, $wide], $wide, common_multiple),
            scalar("to_hex", &[$wide], TEXT, to_hex),
            set("generate_series", &[$wide, $wide, $wide], $wide, series).optional(1),
        )*
    ]};
}

pub(crate) static FUNCTIONS: &[Function] = functions!(all: INT4 INT8 INT2; wide: INT4 INT8);

#[inline]
pub(crate) fn checked(call: &Call<'_>, number: Option<i64>) -> Result<Value> {
    let number = number.ok_or_else(|| Error::out_of_range(call.result))?;
    check_integer(number, call.result.kind).map(Value::Int)
}

fn add(call: &Call<'_>) -> Result<Value> {
    checked(call, call.int(0)?.checked_add(call.int(1)?))
}

fn subtract(call: &Call<'_>) -> Result<Value> {
    checked(call, call.int(0)?.checked_sub(call.int(1)?))
}

fn multiply(call: &Call<'_>) -> Result<Value> {
    checked(call, call.int(0)?.checked_mul(call.int(1)?))
}

fn divisor(call: &Call<'_>) -> Result<i64> {
    Some(call.int(1)?).filter(|divisor| *divisor != 0).ok_or_else(Error::division_by_zero)
}

fn divide(call: &Call<'_>) -> Result<Value> {
    checked(call, call.int(0)?.checked_div(divisor(call)?))
}

fn remainder(call: &Call<'_>) -> Result<Value> {
    Ok(call.int(0)?.wrapping_rem(divisor(call)?).into())
}

fn absolute(call: &Call<'_>) -> Result<Value> {
    checked(call, call.int(0)?.checked_abs())
}

/// Shifts drop bits instead of failing, and the distance wraps around as in a processor's register.
fn shift(call: &Call<'_>, operation: fn(i64, u32) -> i64) -> Result<Value> {
    let number = call.int(0)?;
    let distance = call.int(1)? as u32;
    Ok(Value::Int(match call.result.kind {
        Kind::Int2 => (operation(number, distance % 32) as i16).into(),
        Kind::Int4 => (operation(number, distance % 32) as i32).into(),
        _ => operation(number, distance),
    }))
}

fn common_divisor(call: &Call<'_>) -> Result<u64> {
    let mut left = call.int(0)?.unsigned_abs();
    let mut right = call.int(1)?.unsigned_abs();
    while right != 0 {
        (left, right) = (right, left % right);
    }
    Ok(left)
}

fn common_multiple(call: &Call<'_>) -> Result<Value> {
    let product = i128::from(call.int(0)?) * i128::from(call.int(1)?);
    checked(call, (product.abs() / i128::from(common_divisor(call)?.max(1))).try_into().ok())
}

fn to_hex(call: &Call<'_>) -> Result<Value> {
    let mask = if call.type_at(0)?.kind == Kind::Int8 { -1 } else { i64::from(u32::MAX) };
    Ok(format!("{:x}", call.int(0)? & mask).into())
}

fn series(call: &Call<'_>) -> Result<Rows> {
    let last = call.int(1)?;
    let step = call.optional(2, Call::int)?.unwrap_or(1);
    if step == 0 {
        return Err(zero_step());
    }
    let numbers = std::iter::successors(Some(call.int(0)?), move |number| number.checked_add(step));
    single_column(numbers.take_while(move |number| number.cmp(&last) != step.cmp(&0)).map(Value::Int))
}
