//! Correlation.

use crate::time::milliseconds;

/// Pearson's correlation coefficient of pairs, from -1 to 1. `None` for fewer than two pairs, and if
/// all numbers of one side are the same.
pub fn correlation(pairs: &[(f64, f64)]) -> Option<f64> {
    if pairs.len() < 2 {
        return None;
    }
    let left = Deviations::new(pairs, |pair| pair.0)?;
    let right = Deviations::new(pairs, |pair| pair.1)?;
    let (mut product, mut left_square, mut right_square) = (0.0, 0.0, 0.0);
    for pair in pairs {
        let (x, y) = (left.of(pair.0), right.of(pair.1));
        product += x * y;
        left_square += x * x;
        right_square += y * y;
    }
    // A single root is exact if both sides have the same deviations.
    Some((product / (left_square * right_square).sqrt()).clamp(-1.0, 1.0))
}

/// Converts the numbers of one side to their distances from the mean. Their unit is half of the range,
/// so that squares can neither become too large for a number nor vanish.
struct Deviations {
    /// Whether all numbers are whole thousandths, like times. They are counted then, which is exact.
    has_thousandths: bool,
    min: f64,
    unit: f64,
    /// The mean of the distances from `min`.
    mean: f64,
}

impl Deviations {
    /// `None` if all numbers are the same, or too close to each other for a unit.
    fn new(pairs: &[(f64, f64)], side: impl Fn(&(f64, f64)) -> f64) -> Option<Self> {
        let has_thousandths = pairs.iter().all(|pair| milliseconds(side(pair)).is_some());
        let (min, max) = pairs
            .iter()
            .map(|pair| scaled(side(pair), has_thousandths))
            .fold((f64::INFINITY, f64::NEG_INFINITY), |(min, max), n| (min.min(n), max.max(n)));
        let unit = max / 2.0 - min / 2.0;
        if unit == 0.0 {
            return None;
        }
        let mut deviations = Self { has_thousandths, min, unit, mean: 0.0 };
        deviations.mean =
            pairs.iter().map(|pair| deviations.of(side(pair))).sum::<f64>() / pairs.len() as f64;
        Some(deviations)
    }

    fn of(&self, number: f64) -> f64 {
        // Half of each, because the difference could be too large for a number.
        (scaled(number, self.has_thousandths) / 2.0 - self.min / 2.0) / self.unit - self.mean
    }
}

fn scaled(number: f64, has_thousandths: bool) -> f64 {
    if has_thousandths { (number * 1000.0).round() } else { number }
}
