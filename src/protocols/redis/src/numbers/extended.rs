//! The `long double` of x86, in which Redis computes `INCRBYFLOAT`. With doubles, 0.1 + 0.2 would not print as 0.3.

use num_bigint::BigUint;

use super::literal::Literal;
use super::rounding::{Unrounded, shift_to_nearest};

const PRECISION: u32 = 64;
/// The exponents of the lowest bit of the smallest number, and of the largest.
const EXPONENT_MIN: i32 = -16_445;
const EXPONENT_MAX: i32 = 16_320;
/// Bits below the mantissa during an addition.
const GUARD_BITS: i32 = 60;
/// The decimal places that are printed.
const PLACES: u32 = 17;

/// `mantissa * 2^exponent`. Unless it is zero, the mantissa has its highest bit set.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extended {
    is_negative: bool,
    mantissa: u64,
    exponent: i32,
}

impl Extended {
    pub(crate) const ZERO: Self = Self { is_negative: false, mantissa: 0, exponent: 2 * EXPONENT_MIN };

    /// Reads a number. It may be infinite, but must neither overflow nor vanish.
    pub(crate) fn parse(text: &[u8]) -> Option<Self> {
        let literal = Literal::read(text)?;
        if literal.is_infinite() {
            return Some(Self { is_negative: literal.is_negative, mantissa: 1 << 63, exponent: i32::MAX });
        }
        let number = Self::nearest(literal.is_negative, literal.magnitude()?);
        (number.is_finite() && (number.mantissa == 0) == literal.is_zero()).then_some(number)
    }

    fn nearest(is_negative: bool, magnitude: Unrounded) -> Self {
        let (mantissa, exponent) = magnitude.round(PRECISION, EXPONENT_MIN);
        if mantissa == 0 {
            return Self::ZERO;
        }
        let shift = mantissa.leading_zeros();
        Self { is_negative, mantissa: mantissa << shift, exponent: exponent - shift as i32 }
    }

    pub(crate) fn is_finite(self) -> bool {
        self.exponent <= EXPONENT_MAX
    }

    /// The sum, if it is finite.
    pub(crate) fn plus(self, other: Self) -> Option<Self> {
        let is_larger = (self.exponent, self.mantissa) >= (other.exponent, other.mantissa);
        let (large, small) = if is_larger { (self, other) } else { (other, self) };
        if !large.is_finite() {
            return None;
        }
        let [large_bits, small_bits] = [large, small].map(|number| u128::from(number.mantissa) << GUARD_BITS);
        let shift = (large.exponent - small.exponent).min(127);
        let aligned = small_bits >> shift | u128::from(small_bits & ((1 << shift) - 1) != 0);
        let bits =
            if large.is_negative == small.is_negative { large_bits + aligned } else { large_bits - aligned };
        let sum = Self::nearest(large.is_negative, Unrounded { bits, exponent: large.exponent - GUARD_BITS });
        sum.is_finite().then_some(sum)
    }

    /// A finite number, without an exponent and without zeros at the end of its fraction.
    pub(crate) fn print(self) -> String {
        let magnitude = if self.exponent >= 0 {
            (BigUint::from(self.mantissa) << self.exponent).to_string()
        } else {
            let unit = 10u128.pow(PLACES);
            let scaled = shift_to_nearest(u128::from(self.mantissa) * unit, self.exponent.unsigned_abs());
            let text = format!("{}.{:0places$}", scaled / unit, scaled % unit, places = PLACES as usize);
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        };
        if self.is_negative && magnitude != "0" { format!("-{magnitude}") } else { magnitude }
    }
}
