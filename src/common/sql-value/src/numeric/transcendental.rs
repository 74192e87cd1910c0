//! Roots, logarithms and powers. Series are summed in binary fixed point, with spare digits.

use std::f64::consts::{LN_10, LOG10_E};

use bigdecimal::num_bigint::BigInt;
use bigdecimal::{Signed, Zero};

use super::arithmetic::{MAX_INEXACT_SCALE, Rounding, divide, inexact_scale};
use super::{Numeric, large_power, overflow};
use crate::{Error, Result, SqlState};

/// The exponential function overflows from this argument on.
const MAX_EXPONENT: f64 = 6000.0;
/// Powers with a whole exponent are calculated exactly up to this size.
const MAX_EXACT_POWER_BITS: u64 = 500_000;
const SPARE_BITS: u64 = 128;

impl Numeric {
    /// The square root, with at least 16 significant digits.
    pub fn sqrt(&self) -> Result<Self> {
        self.sqrt_to_scale(inexact_scale(2 * self.weight() + 1, self.scale()))
    }

    /// The square root, rounded to a scale.
    pub fn sqrt_to_scale(&self, scale: u32) -> Result<Self> {
        if self.signum() < 0 {
            return Err(undefined_power("cannot take square root of a negative number"));
        }
        let finer = (scale + 1).max(self.scale().div_ceil(2));
        Ok(Self::from_large(self.large_at(2 * finer).sqrt(), finer).round(scale as i32))
    }

    /// The exponential function.
    pub fn exp(&self) -> Result<Self> {
        exponential(
            self.to_f64(),
            |exponent| inexact_scale(exponent, self.scale()),
            0,
            |precision| self.times(precision.one()),
        )
    }

    /// The natural logarithm.
    pub fn ln(&self) -> Result<Self> {
        let scale = inexact_scale(self.logarithm_exponent()?, self.scale());
        let precision = Precision::for_digits(scale.into());
        ratio(precision.ln(self), precision.one(), scale)
    }

    /// The logarithm to a base.
    pub fn log(&self, base: &Self) -> Result<Self> {
        let base_exponent = base.logarithm_exponent()?;
        if base_exponent < -i64::from(MAX_INEXACT_SCALE) {
            return Err(overflow());
        }
        let scale = inexact_scale(self.logarithm_exponent()? - base_exponent, self.scale().max(base.scale()));
        let precision = Precision::for_digits(i64::from(scale) + 2 * base_exponent.abs());
        ratio(precision.ln(self), precision.ln(base), scale)
    }

    /// The number raised to a power.
    pub fn power(&self, exponent: &Self) -> Result<Self> {
        if self.is_zero() && exponent.signum() < 0 {
            return Err(undefined_power("zero raised to a negative power is undefined"));
        }
        let count = exponent.to_scaled(0).and_then(|count| i32::try_from(count).ok());
        let whole_scale = inexact_scale(0, self.scale());
        let bits = self.large().bits().max(4 * u64::from(self.scale()));
        if let Some(count) =
            count.filter(|count| u64::from(count.unsigned_abs()) * bits <= MAX_EXACT_POWER_BITS)
        {
            let units = self.large().pow(count.unsigned_abs());
            let one = large_power(self.scale() * count.unsigned_abs());
            return if count < 0 { ratio(one, units, whole_scale) } else { ratio(units, one, whole_scale) };
        }
        if self.is_zero() {
            return Ok(Self::from_scaled(0, inexact_scale(0, 0)));
        }
        if self.signum() < 0 {
            return match exponent.rem(&2.into())?.to_scaled(0) {
                Some(0) => self.negate().power(exponent),
                Some(_) => Ok(self.negate().power(exponent)?.negate()),
                None => Err(undefined_power("a negative number has no real power with a fraction")),
            };
        }
        let scale = |size| match count {
            Some(_) => whole_scale,
            None => inexact_scale(size, self.scale().max(exponent.scale())),
        };
        let estimate = self.estimate_ln()? * exponent.to_f64();
        exponential(estimate, scale, exponent.exponent().max(0), |precision| {
            exponent.times(precision.ln(self))
        })
    }

    fn times(&self, factor: BigInt) -> BigInt {
        factor * self.large() / large_power(self.scale())
    }

    fn estimate_ln(&self) -> Result<f64> {
        Ok(match self.exponent() {
            -1 | 0 => self.sub(&Self::ONE)?.to_f64().ln_1p(),
            exponent => self.shifted(-exponent).round(17).to_f64().ln() + exponent as f64 * LN_10,
        })
    }

    /// An estimate of the power of ten of the natural logarithm. Fails if there is no logarithm.
    fn logarithm_exponent(&self) -> Result<i64> {
        if self.signum() <= 0 {
            let what = if self.is_zero() { "zero" } else { "a negative number" };
            return Err(Error::new(
                SqlState::INVALID_ARGUMENT_FOR_LOGARITHM,
                format!("cannot take logarithm of {what}"),
            ));
        }
        let distance = self.sub(&Self::ONE)?.abs();
        if distance.compare(&Self::from_scaled(1, 1)).is_le() {
            return Ok(distance.exponent());
        }
        Ok(self.estimate_ln()?.abs().log10() as i64)
    }
}

/// Raises e to an argument near `estimate`, whose calculation loses `lost_digits`. `scale` gets the result's size.
fn exponential(
    estimate: f64,
    scale: impl Fn(i64) -> u32,
    lost_digits: i64,
    argument: impl Fn(Precision) -> BigInt,
) -> Result<Numeric> {
    if estimate.is_nan() || estimate >= MAX_EXPONENT {
        return Err(overflow());
    }
    let size = (estimate.max(-MAX_EXPONENT) * LOG10_E) as i64;
    let scale = scale(size);
    if estimate <= -MAX_EXPONENT {
        return Ok(Numeric::from_scaled(0, scale));
    }
    let precision = Precision::for_digits(i64::from(scale) + size.max(0) + lost_digits);
    ratio(precision.exp(&argument(precision)), precision.one(), scale)
}

fn ratio(dividend: BigInt, divisor: BigInt, scale: u32) -> Result<Numeric> {
    if divisor.is_zero() {
        return Err(Error::division_by_zero());
    }
    Numeric::checked(divide(dividend * large_power(scale), divisor, Rounding::Nearest), scale)
}

fn undefined_power(message: &str) -> Error {
    Error::new(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION, message)
}

/// The number of bits after the point.
#[derive(Clone, Copy)]
struct Precision(u64);

impl Precision {
    fn for_digits(digits: i64) -> Self {
        Self(digits as u64 * 10 / 3 + SPARE_BITS)
    }

    fn one(self) -> BigInt {
        BigInt::from(1) << self.0
    }

    /// Splits off a power of two, so that the series converges quickly.
    fn ln(self, number: &Numeric) -> BigInt {
        let upper = number.large();
        let lower = large_power(number.scale());
        let doublings = upper.bits() as i64 - lower.bits() as i64;
        let rest = self.ln_near_one(&(upper << (-doublings).max(0)), &(lower << doublings.max(0)));
        rest + self.ln_near_one(&2.into(), &1.into()) * doublings
    }

    /// `ln(a / b)` is twice the inverse hyperbolic tangent of `(a - b) / (a + b)`.
    fn ln_near_one(self, a: &BigInt, b: &BigInt) -> BigInt {
        let mut power = ((a - b).abs() << self.0) / (a + b);
        let square = (&power * &power) >> self.0;
        let mut sum = BigInt::ZERO;
        let mut divisor = 1u32;
        while !power.is_zero() {
            sum += &power / divisor;
            power = (power * &square) >> self.0;
            divisor += 2;
        }
        sum * if a < b { -2 } else { 2 }
    }

    /// Sums Taylor's series for a small part of the argument, and squares the result repeatedly.
    fn exp(self, argument: &BigInt) -> BigInt {
        const HALVINGS: u32 = 24;
        let part = argument >> HALVINGS;
        let mut term = self.one();
        let mut sum = BigInt::ZERO;
        let mut divisor = 1u32;
        while !term.is_zero() {
            sum += &term;
            term = ((term * &part) >> self.0) / divisor;
            divisor += 1;
        }
        (0..HALVINGS).fold(sum, |power, _| (&power * &power) >> self.0)
    }
}
