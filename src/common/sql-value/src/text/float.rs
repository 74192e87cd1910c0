//! Writes floating-point numbers with the digits that PostgreSQL writes.

use std::fmt::{Display, LowerExp};
use std::str::FromStr;

/// The shortest text that reads as this double.
pub fn float_text(number: f64) -> String {
    shortest(number, f64::DIGITS, f64::MANTISSA_DIGITS)
}

/// The shortest text that reads as this `real`.
pub(super) fn real_text(number: f32) -> String {
    shortest(number, f32::DIGITS, f32::MANTISSA_DIGITS)
}

/// Uses an exponent for small numbers, and for those with more than `digits` before the point.
///
/// Unlike Rust, PostgreSQL rounds a last digit to even, and writes no text that is halfway to a neighbouring number.
fn shortest<T>(number: T, digits: u32, mantissa_bits: u32) -> String
where
    T: Copy + Display + FromStr + Into<f64> + LowerExp + PartialEq,
{
    let mut scientific = format!("{number:e}");
    let Some((mantissa, exponent)) = parts(&scientific) else { return scientific.replace("inf", "Infinity") };
    let mut precision = precision_of(mantissa);
    let decimals = precision as i32 - exponent;
    let is_exact = |text: &str| text.parse().is_ok_and(|read: T| read == number);
    let is_tie = decimals >= 0 && (number.into() * 2f64.powi(decimals)).fract().abs() == 0.5;
    let even = is_tie.then(|| format!("{number:.precision$e}")).filter(|text| is_exact(text));
    if (-4..digits as i32).contains(&exponent) {
        return even.map_or_else(|| number.to_string(), |_| format!("{number:.*}", decimals as usize));
    }
    scientific = even.unwrap_or(scientific);
    if is_halfway(&scientific, mantissa_bits) {
        while is_halfway(&scientific, mantissa_bits) || !is_exact(&scientific) {
            precision += 1;
            scientific = format!("{number:.precision$e}");
        }
    }
    let (mantissa, exponent) = parts(&scientific).unwrap_or_default();
    format!("{mantissa}e{exponent:+03}")
}

fn parts(scientific: &str) -> Option<(&str, i32)> {
    let (mantissa, exponent) = scientific.split_once('e')?;
    Some((mantissa, exponent.parse().ok()?))
}

/// Number of digits after the point.
fn precision_of(mantissa: &str) -> usize {
    mantissa.split_once('.').map_or(0, |(_, decimals)| decimals.len())
}

/// Whether a whole number needs exactly one bit more than a mantissa has. Other such numbers have too many digits to be chosen.
fn is_halfway(scientific: &str, mantissa_bits: u32) -> bool {
    let without_twos = |(mantissa, exponent): (&str, i32)| {
        let zeros = u32::try_from(exponent - precision_of(mantissa) as i32).ok()?;
        let digits = mantissa.chars().filter_map(|digit| digit.to_digit(10));
        let whole = digits.fold(0, |whole, digit| whole * 10 + u128::from(digit));
        let product = whole.checked_mul(5u128.checked_pow(zeros)?)?;
        product.checked_shr(product.trailing_zeros())?.checked_ilog2()
    };
    parts(scientific).and_then(without_twos) == Some(mantissa_bits)
}
