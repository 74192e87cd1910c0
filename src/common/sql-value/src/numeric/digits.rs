//! Decimals as text and as floats.

use std::fmt;

use super::{MAX_SCALE, MAX_WHOLE_DIGITS, Numeric, POWERS_OF_TEN, not_finite, overflow};
use crate::{Error, Result};

/// The greatest power of ten that a double holds exactly.
const MAX_EXACT_POWER: u32 = 22;

impl Numeric {
    /// Parses digits with an optional sign, point and exponent.
    pub fn parse(text: &str) -> Result<Self> {
        let trimmed = text.trim_ascii();
        let unsigned = trimmed.strip_prefix(['-', '+']).unwrap_or(trimmed);
        let invalid =
            || match ["nan", "inf", "infinity"].iter().any(|word| unsigned.eq_ignore_ascii_case(word)) {
                true => not_finite(),
                false => Error::invalid_input("numeric", text),
            };
        let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, exponent.parse::<i64>().map_err(|_| invalid())?),
            None => (unsigned, 0),
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = whole.bytes().chain(fraction.bytes());
        let length = whole.len() + fraction.len();
        if length == 0 || !digits.clone().all(|digit| digit.is_ascii_digit()) {
            return Err(invalid());
        }
        let significant = length - digits.clone().take_while(|digit| *digit == b'0').count();
        let places = exponent.saturating_sub(fraction.len() as i64);
        if places < -i64::from(MAX_SCALE) || places > MAX_WHOLE_DIGITS - significant as i64 {
            return Err(overflow());
        }
        let units = if significant < POWERS_OF_TEN.len() {
            Self::from_scaled(digits.fold(0, |units, digit| units * 10 + i128::from(digit - b'0')), 0)
        } else {
            Self::from_large([whole, fraction].concat().parse().map_err(|_| invalid())?, 0)
        };
        Ok(if trimmed.starts_with('-') { units.negate() } else { units }.shifted(places))
    }

    /// Rounds a double to 15 significant digits, as a cast does.
    pub fn from_f64(number: f64) -> Result<Self> {
        Ok(Self::parse(&format!("{number:.14e}"))?.trim_scale())
    }

    /// The shortest decimal whose nearest double is this one.
    pub fn from_f64_shortest(number: f64) -> Result<Self> {
        if f64::from(number as i32) == number {
            return Ok(Self::from(number as i64));
        }
        Self::parse(&format!("{number:e}"))
    }

    /// The nearest double, which may be infinite.
    pub fn to_f64(&self) -> f64 {
        match self.small() {
            Some(units)
                if units.unsigned_abs() <= 1 << f64::MANTISSA_DIGITS && self.scale() <= MAX_EXACT_POWER =>
            {
                units as i64 as f64 / POWERS_OF_TEN[self.scale() as usize] as f64
            }
            _ => self.to_string().parse().unwrap_or(f64::NAN),
        }
    }

    /// Lends the digits of the units, without a sign.
    pub(crate) fn with_digits<T>(&self, read: impl FnOnce(&str) -> T) -> T {
        match self.small() {
            Some(units) => read(itoa::Buffer::new().format(units.unsigned_abs())),
            None => read(&self.large().magnitude().to_string()),
        }
    }
}

impl fmt::Display for Numeric {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = self.scale() as usize;
        if self.signum() < 0 {
            formatter.write_str("-")?;
        }
        self.with_digits(|digits| match digits.split_at(digits.len().saturating_sub(scale)) {
            (whole, "") => formatter.write_str(whole),
            ("", fraction) => write!(formatter, "0.{}{fraction}", "0".repeat(scale - fraction.len())),
            (whole, fraction) => write!(formatter, "{whole}.{fraction}"),
        })
    }
}

impl fmt::Debug for Numeric {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}
