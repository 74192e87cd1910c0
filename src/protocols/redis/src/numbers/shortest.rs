//! The digits of doubles, identical to those of Redis.
//!
//! Like `photondb_datum`, this follows the second variant in F. Loitsch, "Printing floating-point numbers quickly and
//! accurately with integers" (2010). That crate reproduces RethinkDB's last digit, which often is not the one of Redis.

use std::sync::LazyLock;

use super::rounding::Unrounded;
use super::{integer_text, write_integer};

/// The decimal exponents of the scales: the first one, the distance between them, and their number.
const SCALE_FIRST: i32 = -348;
const SCALE_STEP: i32 = 8;
const SCALE_COUNT: i32 = 87;
/// A scaled number has between this many bits after the point.
const FRACTION_BITS_MIN: i32 = 32;
const FRACTION_BITS_MAX: i32 = 60;

/// Powers of ten, as a mantissa of 64 bits and a binary exponent.
static SCALES: LazyLock<Vec<(u64, i32)>> = LazyLock::new(|| {
    let scale = |position| {
        let power = Unrounded::times_ten_to(1u8.into(), SCALE_FIRST + SCALE_STEP * position);
        let (mantissa, exponent) = power.round(64, i32::MIN / 2);
        (mantissa << mantissa.leading_zeros(), exponent - mantissa.leading_zeros() as i32)
    };
    (0..SCALE_COUNT).map(scale).collect()
});

/// Appends a finite number above zero.
pub(super) fn write(number: f64, out: &mut Vec<u8>) {
    let (digits, exponent) = digits_of(number);
    let mut buffer = [0; 20];
    let digits = integer_text(digits as i64, &mut buffer);
    let point = digits.len() as i32 + exponent;
    let zeros = |count: i32| std::iter::repeat_n(b'0', count.max(0) as usize);
    if (0..8).contains(&exponent) {
        out.extend(digits.iter().copied().chain(zeros(exponent)));
    } else if exponent < 0 && (exponent > -7 || (point - 1).abs() < 4) {
        let (whole, fraction) = digits.split_at(point.max(0) as usize);
        out.extend_from_slice(if whole.is_empty() { b"0" } else { whole });
        out.push(b'.');
        out.extend(zeros(-point).chain(fraction.iter().copied()));
    } else {
        out.push(digits[0]);
        out.extend((digits.len() > 1).then_some(b'.'));
        out.extend_from_slice(&digits[1..]);
        out.extend_from_slice(if point > 0 { b"e+" } else { b"e" });
        write_integer((point - 1).into(), out);
    }
}

/// The digits as an integer, and the decimal exponent of the last one.
fn digits_of(number: f64) -> (u64, i32) {
    let (biased, fraction) = ((number.to_bits() >> 52) as i32, number.to_bits() & ((1 << 52) - 1));
    let (mantissa, exponent) =
        if biased == 0 { (fraction, -1074) } else { (fraction | 1 << 52, biased - 1075) };
    // In quarters of the last place: the number, and the midpoints to its neighbours.
    let (value, above) = (4 * mantissa, 4 * mantissa + 2);
    let below = value - if fraction == 0 { 1 } else { 2 };
    let shift = above.leading_zeros();
    let (scale, fraction_bits, scale_exponent) = scale_for(exponent - 2 - shift as i32);
    let scaled = |bits: u64| (u128::from(bits << shift) * u128::from(scale) + (1 << 63)) >> 64;
    // Whatever the rounding did, all numbers within these bounds read back as the same double.
    let (value, above, below) = (scaled(value), scaled(above) - 1, scaled(below) + 1);

    let mut place = (above >> fraction_bits).ilog10() as i32;
    loop {
        let (factor, unit) = match place {
            0.. => (1, 10u128.pow(place.unsigned_abs()) << fraction_bits),
            _ => (10u128.pow(place.unsigned_abs()), 1 << fraction_bits),
        };
        let (value, above, below) = (value * factor, above * factor, below * factor);
        let mut candidate = above - above % unit;
        if candidate > below || candidate == below && place >= 0 {
            while candidate >= below + unit && value.abs_diff(candidate - unit) < value.abs_diff(candidate) {
                candidate -= unit;
            }
            return ((candidate / unit) as u64, place - scale_exponent);
        }
        place -= 1;
    }
}

/// For 64 bits with a binary exponent: a scale, the bits after the point in the product, and the scale's decimal exponent.
fn scale_for(exponent: i32) -> (u64, i32, i32) {
    // Two scales may fit. Starting from this estimate finds the one that Redis uses.
    let estimate = (f64::from(-exponent - SCALE_COUNT) * std::f64::consts::LOG10_2) as i32;
    let mut position = (estimate - SCALE_FIRST) / SCALE_STEP;
    loop {
        let (scale, scale_exponent) = SCALES[position as usize];
        match -(exponent + scale_exponent + 64) {
            ..FRACTION_BITS_MIN => position -= 1,
            bits @ FRACTION_BITS_MIN..=FRACTION_BITS_MAX => {
                return (scale, bits, SCALE_FIRST + SCALE_STEP * position);
            }
            _ => position += 1,
        }
    }
}
