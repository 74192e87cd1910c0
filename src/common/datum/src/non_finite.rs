//! NaN and the infinities in declared columns. ReQL has no such numbers or times, so other values stand for them.
//!
//! Strings sort after all numbers and times, and arrays before them. So indexes, filters and `min` order these forms as
//! PostgreSQL orders the values, without knowing them.

use crate::datum::Datum;
use crate::view::DatumRef;

/// A number or a time that is not finite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NonFinite {
    /// Less than all others.
    NegativeInfinity,
    /// Greater than all others, except NaN.
    Infinity,
    /// Not a number.
    NaN,
}

impl NonFinite {
    /// That of a double, unless it is finite.
    pub fn from_number(number: f64) -> Option<Self> {
        match number {
            f64::INFINITY => Some(Self::Infinity),
            f64::NEG_INFINITY => Some(Self::NegativeInfinity),
            _ => number.is_nan().then_some(Self::NaN),
        }
    }

    /// Reads the stored form, or the name in any case.
    pub fn from_value(value: DatumRef<'_>) -> Option<Self> {
        if let DatumRef::Array(array) = value {
            let name = array.iter().next()?.as_str()?;
            return (array.len() == 1 && name == Self::NegativeInfinity.name())
                .then_some(Self::NegativeInfinity);
        }
        let name = value.as_str()?;
        let all = [Self::NegativeInfinity, Self::Infinity, Self::NaN];
        all.into_iter().find(|known| known.name().eq_ignore_ascii_case(name))
    }

    /// Its text in JavaScript and PostgreSQL.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NegativeInfinity => "-Infinity",
            Self::Infinity => "Infinity",
            Self::NaN => "NaN",
        }
    }

    /// The double that it stands for.
    pub const fn to_number(self) -> f64 {
        match self {
            Self::NegativeInfinity => f64::NEG_INFINITY,
            Self::Infinity => f64::INFINITY,
            Self::NaN => f64::NAN,
        }
    }

    /// The stored form.
    pub fn to_datum(self) -> Datum {
        let name = Datum::from(self.name());
        if self == Self::NegativeInfinity { Datum::array([name]) } else { name }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pseudo::{TIME_ZONE_UTC, time};

    #[test]
    fn the_stored_forms_have_the_order_of_their_values() {
        let [lowest, infinity, nan] =
            [NonFinite::NegativeInfinity, NonFinite::Infinity, NonFinite::NaN].map(NonFinite::to_datum);
        for finite in [Datum::Number(f64::MIN), Datum::Number(f64::MAX), time(0.0, TIME_ZONE_UTC)] {
            assert!(lowest < finite && finite < infinity && infinity < nan);
        }
        assert_eq!(NonFinite::from_value(lowest.view()), Some(NonFinite::NegativeInfinity));
        assert_eq!(NonFinite::from_value(Datum::from("-infinity").view()), Some(NonFinite::NegativeInfinity));
        assert_eq!(NonFinite::from_value(Datum::array([nan]).view()), None);
    }
}
