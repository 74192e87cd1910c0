//! The basic operations and rounding, with the scales that PostgreSQL gives their results.

use bigdecimal::Signed;

use super::{MAX_SCALE, MAX_WHOLE_DIGITS, Numeric, large_power, small_power};
use crate::{Error, Result};

/// Inexact results have at least this many significant digits.
const SIGNIFICANT_DIGITS: i64 = 16;
/// Maximum scale of an inexact result.
pub(super) const MAX_INEXACT_SCALE: u32 = 1000;

#[derive(Clone, Copy)]
pub(super) enum Rounding {
    /// Halves go away from zero.
    Nearest,
    TowardZero,
    AwayFromZero,
}

pub(super) fn divide<T: Signed + Clone + PartialOrd>(dividend: T, divisor: T, rounding: Rounding) -> T {
    let quotient = dividend.clone() / divisor.clone();
    let remainder = dividend - quotient.clone() * divisor.clone();
    let grows = match rounding {
        Rounding::Nearest => remainder.abs() >= divisor.abs() - remainder.abs(),
        Rounding::TowardZero => false,
        Rounding::AwayFromZero => true,
    };
    if grows { quotient + remainder.signum() * divisor.signum() } else { quotient }
}

/// The scale of an inexact result near `10^exponent` whose operands have up to `operand_scale`.
pub(super) fn inexact_scale(exponent: i64, operand_scale: u32) -> u32 {
    (SIGNIFICANT_DIGITS - exponent).max(operand_scale.into()).min(MAX_INEXACT_SCALE.into()) as u32
}

impl Numeric {
    /// The number with the opposite sign.
    #[inline]
    pub fn negate(&self) -> Self {
        match self.small() {
            Some(units) => Self::from_scaled(-units, self.scale()),
            None => Self::from_large(-self.large(), self.scale()),
        }
    }

    /// The magnitude.
    pub fn abs(&self) -> Self {
        if self.signum() < 0 { self.negate() } else { self.clone() }
    }

    /// The sum, with the greater of the scales.
    pub fn add(&self, other: &Self) -> Result<Self> {
        let scale = self.scale().max(other.scale());
        match self.to_scaled(scale).and_then(|units| units.checked_add(other.to_scaled(scale)?)) {
            Some(units) => Ok(Self::from_scaled(units, scale)),
            None => Self::checked(self.large_at(scale) + other.large_at(scale), scale),
        }
    }

    /// The difference, with the greater of the scales.
    pub fn sub(&self, other: &Self) -> Result<Self> {
        self.add(&other.negate())
    }

    /// The product, with the sum of the scales.
    pub fn mul(&self, other: &Self) -> Result<Self> {
        let scale = self.scale() + other.scale();
        match self.small().and_then(|units| units.checked_mul(other.small()?)) {
            Some(units) if scale <= MAX_SCALE => Ok(Self::from_scaled(units, scale)),
            _ => Self::checked(self.large() * other.large(), scale),
        }
    }

    /// The quotient, with at least 16 significant digits.
    pub fn div(&self, divisor: &Self) -> Result<Self> {
        self.div_to_scale(divisor, self.division_scale(divisor))
    }

    /// The quotient, rounded to a scale.
    pub fn div_to_scale(&self, divisor: &Self, scale: u32) -> Result<Self> {
        self.quotient(divisor, scale, Rounding::Nearest)
    }

    /// The whole part of the quotient.
    pub fn div_truncate(&self, divisor: &Self) -> Result<Self> {
        self.quotient(divisor, 0, Rounding::TowardZero)
    }

    /// The remainder, which has the sign of the dividend.
    pub fn rem(&self, divisor: &Self) -> Result<Self> {
        self.sub(&self.div_truncate(divisor)?.mul(divisor)?)
    }

    /// The scale that [`Self::div`] gives the quotient. Its size is estimated in groups of four digits.
    pub fn division_scale(&self, divisor: &Self) -> u32 {
        let may_be_smaller = self.first_group() <= divisor.first_group();
        let weight = self.weight() - divisor.weight() - i64::from(may_be_smaller);
        inexact_scale(4 * weight, self.scale().max(divisor.scale()))
    }

    /// The power of 10,000 of the first group of four digits.
    pub(super) fn weight(&self) -> i64 {
        self.exponent().div_euclid(4)
    }

    fn first_group(&self) -> Option<i128> {
        self.shifted(-4 * self.weight()).truncate(0).abs().small()
    }

    /// The number times `10^places`. The caller keeps `places` within the limits on digits.
    pub fn shifted(&self, places: i64) -> Self {
        let padded_scale = i64::from(self.scale()).max(places);
        let scale = (padded_scale - places) as u32;
        match self.to_scaled(padded_scale as u32) {
            Some(units) => Self::from_scaled(units, scale),
            None => Self::from_large(self.large_at(padded_scale as u32), scale),
        }
    }

    fn quotient(&self, divisor: &Self, scale: u32, rounding: Rounding) -> Result<Self> {
        if divisor.is_zero() {
            return Err(Error::division_by_zero());
        }
        let upper = self.scale().max(divisor.scale() + scale);
        match (self.to_scaled(upper), divisor.to_scaled(upper - scale)) {
            (Some(a), Some(b)) => Ok(Self::from_scaled(divide(a, b, rounding), scale)),
            _ => {
                Self::checked(divide(self.large_at(upper), divisor.large_at(upper - scale), rounding), scale)
            }
        }
    }

    /// Rounds to exactly this many digits after the point, or before it if negative. Halves go away from zero.
    pub fn round(&self, digits: i32) -> Self {
        self.rescale(digits, Rounding::Nearest)
    }

    /// Cuts or pads to this many digits after the point, or before it if negative.
    pub fn truncate(&self, digits: i32) -> Self {
        self.rescale(digits, Rounding::TowardZero)
    }

    /// The greatest integer that is not greater.
    pub fn floor(&self) -> Self {
        self.rescale(0, if self.signum() < 0 { Rounding::AwayFromZero } else { Rounding::TowardZero })
    }

    /// The least integer that is not less.
    pub fn ceil(&self) -> Self {
        self.negate().floor().negate()
    }

    /// The same number without zeros at the end of its fraction.
    pub fn trim_scale(&self) -> Self {
        if self.is_zero() {
            return Self::ZERO;
        }
        let zeros = self.with_digits(|digits| digits.len() - digits.trim_end_matches('0').len());
        self.truncate(self.scale().saturating_sub(zeros as u32) as i32)
    }

    fn rescale(&self, digits: i32, rounding: Rounding) -> Self {
        let digits = i64::from(digits).clamp(-MAX_WHOLE_DIGITS - 1, MAX_SCALE.into());
        let whole = match i64::from(self.scale()) - digits {
            0 => return self.clone(),
            ..0 => self.shifted(digits),
            dropped => match (self.small(), small_power(dropped as u32)) {
                (Some(units), Some(power)) => Self::from_scaled(divide(units, power, rounding), 0),
                _ => Self::from_large(divide(self.large(), large_power(dropped as u32), rounding), 0),
            },
        };
        whole.shifted(-digits)
    }
}
