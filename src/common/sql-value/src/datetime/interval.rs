//! Intervals and their arithmetic.

use super::{DAY_US, SECOND_US, Unit, out_of_range};
use crate::{Error, Result};

/// A duration in three parts, because months and days have no fixed length. Each part has its own sign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Interval {
    /// Whole months.
    pub months: i32,
    /// Whole days.
    pub days: i32,
    /// Microseconds.
    pub micros: i64,
}

impl Interval {
    /// The days that a month counts for where no date is known.
    pub const MONTH_DAYS: i64 = 30;

    /// An interval of these parts, if they fit.
    pub fn new(
        months: impl TryInto<i32>,
        days: impl TryInto<i32>,
        micros: impl TryInto<i64>,
    ) -> Result<Self> {
        match (months.try_into(), days.try_into(), micros.try_into()) {
            (Ok(months), Ok(days), Ok(micros)) => Ok(Self { months, days, micros }),
            _ => Err(out_of_range("interval")),
        }
    }

    /// The length in microseconds by which intervals are compared, with months of 30 days of 24 hours.
    pub fn span(self) -> i128 {
        let days = i64::from(self.months) * Self::MONTH_DAYS + i64::from(self.days);
        i128::from(days) * i128::from(DAY_US) + i128::from(self.micros)
    }

    /// Adds `count` times another interval.
    pub fn add_multiple(self, other: Self, count: i64) -> Result<Self> {
        let part = |own: i64, other: i64| i128::from(own) + i128::from(other) * i128::from(count);
        Self::new(
            part(self.months.into(), other.months.into()),
            part(self.days.into(), other.days.into()),
            part(self.micros, other.micros),
        )
    }

    /// The sum.
    pub fn checked_add(self, other: Self) -> Result<Self> {
        self.add_multiple(other, 1)
    }

    /// The difference.
    pub fn checked_sub(self, other: Self) -> Result<Self> {
        self.add_multiple(other, -1)
    }

    /// The interval in the opposite direction.
    pub fn negate(self) -> Result<Self> {
        Self::default().checked_sub(self)
    }

    /// The product. Fractions of months become days, and fractions of days become time.
    pub fn multiply(self, factor: f64) -> Result<Self> {
        self.scale(|part| part * factor)
    }

    /// The quotient. Fractions of months become days, and fractions of days become time.
    pub fn divide(self, divisor: f64) -> Result<Self> {
        if divisor == 0.0 { Err(Error::division_by_zero()) } else { self.scale(|part| part / divisor) }
    }

    /// Drops everything that is shorter than a unit.
    pub fn truncate(self, unit: Unit) -> Self {
        match unit.length() {
            Self { months: step @ 1.., .. } => Self { months: self.months / step * step, days: 0, micros: 0 },
            Self { days: step @ 1.., .. } => Self { days: self.days / step * step, micros: 0, ..self },
            Self { micros: step, .. } => Self { micros: self.micros / step * step, ..self },
        }
    }

    fn scale(self, apply: impl Fn(f64) -> f64) -> Result<Self> {
        const DAY_SECONDS: f64 = (DAY_US / SECOND_US) as f64;
        let to_millionths = |number: f64| (number * 1e6).round_ties_even() / 1e6;
        let months = apply(self.months.into());
        let days = apply(self.days.into());
        let more_days = to_millionths(months.fract() * Self::MONTH_DAYS as f64);
        let more_seconds = to_millionths((days.fract() + more_days.fract()) * DAY_SECONDS);
        let days = days.trunc() + more_days.trunc() + (more_seconds / DAY_SECONDS).trunc();
        let micros = apply(self.micros as f64) + more_seconds % DAY_SECONDS * 1e6;
        if micros.is_nan() {
            return Err(out_of_range("interval"));
        }
        Self::new(months as i64, days as i64, micros.round_ties_even() as i128)
    }
}
