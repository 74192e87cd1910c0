//! Exact decimals. Those that fit in 128 bits need no allocation.

mod arithmetic;
mod digits;
mod transcendental;

use std::cmp::Ordering;
use std::sync::Arc;

use bigdecimal::num_bigint::BigInt;
use bigdecimal::{Signed, ToPrimitive};

use crate::budget::slow_checkpoint;
use crate::{Error, Result, SqlState};

/// Maximum number of digits before the point.
const MAX_WHOLE_DIGITS: i64 = 131_072;
/// Maximum number of digits after the point.
const MAX_SCALE: u32 = 16_383;

static POWERS_OF_TEN: [i128; 39] = {
    let mut powers = [1; 39];
    let mut exponent = 1;
    while exponent < powers.len() {
        powers[exponent] = powers[exponent - 1] * 10;
        exponent += 1;
    }
    powers
};

/// A finite decimal: a whole number of units, and the number of digits after the point, called its scale.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Numeric(Representation);

/// `Small` is used whenever the magnitude fits, so its units can always be negated.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Representation {
    Small(u32, Units),
    Large(u32, Arc<BigInt>),
}

/// The usual alignment of `i128` would make every value a third larger.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
#[repr(C, packed(8))]
struct Units(i128);

impl Numeric {
    /// Zero, without digits after the point.
    pub const ZERO: Self = Self(Representation::Small(0, Units(0)));
    /// One, without digits after the point.
    pub const ONE: Self = Self(Representation::Small(0, Units(1)));

    /// The number `units / 10^scale`.
    #[inline]
    pub fn from_scaled(units: i128, scale: u32) -> Self {
        if units == i128::MIN {
            return Self::from_large(units.into(), scale);
        }
        Self(Representation::Small(scale, Units(units)))
    }

    /// The number times `10^scale`, if that is whole and fits.
    #[inline]
    pub fn to_scaled(&self, scale: u32) -> Option<i128> {
        match scale.checked_sub(self.scale()) {
            Some(0) => self.small(),
            Some(_) if self.is_zero() => Some(0),
            Some(added) => self.small()?.checked_mul(small_power(added)?),
            None => {
                Some(self.truncate(scale as i32)).filter(|shorter| shorter.compare(self).is_eq())?.small()
            }
        }
    }

    /// The number of digits that are shown after the point.
    #[inline]
    pub fn scale(&self) -> u32 {
        let (Representation::Small(scale, _) | Representation::Large(scale, _)) = self.0;
        scale
    }

    /// Whether it is zero, with any scale.
    #[inline]
    pub fn is_zero(&self) -> bool {
        self.small() == Some(0)
    }

    /// -1, 0 or 1.
    pub fn signum(&self) -> i32 {
        match &self.0 {
            Representation::Small(_, units) => units.0.signum() as i32,
            Representation::Large(_, units) if units.is_negative() => -1,
            Representation::Large(..) => 1,
        }
    }

    /// The order of the two numbers, whatever their scales.
    pub fn compare(&self, other: &Self) -> Ordering {
        let scale = self.scale().max(other.scale());
        match (self.to_scaled(scale), other.to_scaled(scale)) {
            (Some(a), Some(b)) => a.cmp(&b),
            _ if self.signum() != other.signum() => self.signum().cmp(&other.signum()),
            // Aligning very different scales takes long.
            _ => match (self.rough_log2() - other.rough_log2()) * f64::from(self.signum()) {
                ..-2.0 => Ordering::Less,
                2.0.. => Ordering::Greater,
                _ => self.large_at(scale).cmp(&other.large_at(scale)),
            },
        }
    }

    /// Exceeds the binary logarithm of the magnitude by at most 1.
    fn rough_log2(&self) -> f64 {
        self.large().bits() as f64 - f64::from(self.scale()) * std::f64::consts::LOG2_10
    }

    /// The nearest integer, if it fits.
    pub fn to_i64(&self) -> Option<i64> {
        self.round(0).small()?.try_into().ok()
    }

    /// Rounds to the scale of a column, and fails if more than `precision` digits remain.
    pub fn with_precision(&self, precision: u32, scale: u32) -> Result<Self> {
        let rounded = self.round(scale as i32);
        let whole_digits = precision.saturating_sub(scale);
        if rounded.is_zero() || rounded.exponent() < whole_digits.into() {
            return Ok(rounded);
        }
        let detail =
            format!("The type numeric({precision},{scale}) has {whole_digits} digits before the point.");
        Err(Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "numeric field overflow").with_detail(detail))
    }

    /// The power of ten of the first digit, or 0 for zero.
    pub fn exponent(&self) -> i64 {
        let of_units = match &self.0 {
            Representation::Small(_, Units(0)) => return 0,
            Representation::Small(_, units) => units.0.unsigned_abs().ilog10(),
            Representation::Large(_, units) => {
                let at_most = (units.bits() as f64 * std::f64::consts::LOG10_2) as u32;
                at_most - u32::from(units.magnitude() < large_power(at_most).magnitude())
            }
        };
        i64::from(of_units) - i64::from(self.scale())
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        match &self.0 {
            Representation::Small(..) => 0,
            Representation::Large(_, units) => size_of::<BigInt>() + units.bits() as usize / 8,
        }
    }

    #[inline]
    pub(crate) fn small(&self) -> Option<i128> {
        match self.0 {
            Representation::Small(_, units) => Some(units.0),
            Representation::Large(..) => None,
        }
    }

    pub(crate) fn large(&self) -> BigInt {
        match &self.0 {
            Representation::Small(_, units) => units.0.into(),
            Representation::Large(_, units) => BigInt::clone(units),
        }
    }

    /// The units at a scale that is not below its own.
    fn large_at(&self, scale: u32) -> BigInt {
        self.large() * large_power(scale - self.scale())
    }

    pub(crate) fn from_large(units: BigInt, scale: u32) -> Self {
        match units.to_i128() {
            Some(units) if units != i128::MIN => Self(Representation::Small(scale, Units(units))),
            _ => Self(Representation::Large(scale, Arc::new(units))),
        }
    }

    fn checked(units: BigInt, scale: u32) -> Result<Self> {
        let may_overflow = units.bits() as i64 > 3 * MAX_WHOLE_DIGITS;
        let number = Self::from_large(units, scale);
        if may_overflow && number.exponent() >= MAX_WHOLE_DIGITS {
            return Err(overflow());
        }
        Ok(number.round(scale.min(MAX_SCALE) as i32))
    }
}

impl Default for Numeric {
    fn default() -> Self {
        Self::ZERO
    }
}

impl From<i64> for Numeric {
    #[inline]
    fn from(integer: i64) -> Self {
        Self::from_scaled(integer.into(), 0)
    }
}

#[inline]
fn small_power(exponent: u32) -> Option<i128> {
    POWERS_OF_TEN.get(exponent as usize).copied()
}

fn large_power(exponent: u32) -> BigInt {
    small_power(exponent).map_or_else(
        || {
            slow_checkpoint();
            BigInt::from(10).pow(exponent)
        },
        BigInt::from,
    )
}

fn overflow() -> Error {
    Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "value overflows numeric format")
}

pub(crate) fn not_finite() -> Error {
    Error::unsupported("NaN or infinity as a numeric")
}
