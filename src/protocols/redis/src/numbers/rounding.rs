//! Exact products with powers of two and ten, and their rounding to binary fractions.

use num_bigint::BigUint;

/// The bits that an [`Unrounded`] keeps of a longer number.
const KEPT_BITS: u64 = 120;

/// `bits * 2^exponent`. If bits were dropped, the lowest one is set, so that it rounds like the exact number.
#[derive(Clone, Copy)]
pub(super) struct Unrounded {
    pub(super) bits: u128,
    pub(super) exponent: i32,
}

impl Unrounded {
    /// `number * 10^exponent`.
    pub(super) fn times_ten_to(number: BigUint, exponent: i32) -> Self {
        let power = BigUint::from(10u8).pow(exponent.unsigned_abs());
        if exponent >= 0 {
            return Self::times_two_to(&(number * power), 0);
        }

        // This makes the quotient longer than what is kept.
        let shift = 128 + power.bits();
        let dividend = number << shift;
        let quotient = &dividend / &power;
        let is_inexact = &quotient * power != dividend;
        let product = Self::times_two_to(&quotient, -(shift as i32));
        Self { bits: product.bits | u128::from(is_inexact), ..product }
    }

    /// `number * 2^exponent`.
    pub(super) fn times_two_to(number: &BigUint, exponent: i32) -> Self {
        let dropped = number.bits().saturating_sub(KEPT_BITS);
        let bits = u128::try_from(number >> dropped).expect("at most 120 bits are left");
        let is_inexact = number.trailing_zeros().is_some_and(|zeros| zeros < dropped);
        Self { bits: bits | u128::from(is_inexact), exponent: exponent + dropped as i32 }
    }

    /// The nearest mantissa of at most `precision` bits, with an exponent of at least `exponent_min`.
    pub(super) fn round(self, precision: u32, exponent_min: i32) -> (u64, i32) {
        let excess = (128 - self.bits.leading_zeros()) as i32 - precision as i32;
        let dropped = excess.max(exponent_min - self.exponent).max(0);
        let mantissa = shift_to_nearest(self.bits, dropped as u32);
        let carry = (mantissa >> precision) as i32;
        ((mantissa >> carry) as u64, self.exponent + dropped + carry)
    }
}

/// Divides a number below 2^127 by `2^shift`. A tie goes to the even result.
pub(super) fn shift_to_nearest(bits: u128, shift: u32) -> u128 {
    match shift {
        0 => bits,
        128.. => 0,
        _ => (bits + (1 << (shift - 1)) - 1 + (bits >> shift & 1)) >> shift,
    }
}
