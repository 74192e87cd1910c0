//! Sums without rounding errors, so that subtracting a number undoes adding it.

use smallvec::SmallVec;

/// A sum as parts whose binary digits do not overlap, from the smallest to the largest (Shewchuk, "Adaptive Precision
/// Floating-Point Arithmetic and Fast Robust Geometric Predicates", 1997).
#[derive(Default)]
pub(super) struct ExactSum(SmallVec<[f64; 2]>);

/// The rounded sum of two numbers, and its rounding error.
fn add_exactly(one: f64, other: f64) -> (f64, f64) {
    let (large, small) = if one.abs() < other.abs() { (other, one) } else { (one, other) };
    let sum = large + small;
    (sum, small - (sum - large))
}

impl ExactSum {
    pub(super) fn add(&mut self, mut number: f64) {
        self.0.retain_mut(|part| {
            (number, *part) = add_exactly(number, *part);
            *part != 0.0 && number.is_finite()
        });
        if number != 0.0 {
            self.0.push(number);
        }
    }

    /// The nearest number. After an overflow, it is not finite.
    pub(super) fn value(&self) -> f64 {
        let mut parts = self.0.iter().rev().copied();
        let (mut sum, mut error) = (parts.next().unwrap_or(0.0), 0.0);
        for part in parts.by_ref() {
            (sum, error) = add_exactly(sum, part);
            if error != 0.0 {
                break;
            }
        }
        // If the error is exactly half a unit, the smaller parts decide the direction.
        let neighbour = sum + 2.0 * error;
        let is_beyond = parts.next().is_some_and(|rest| (rest < 0.0) == (error < 0.0));
        if is_beyond && neighbour - sum == 2.0 * error { neighbour } else { sum }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::proptest;

    use super::*;

    fn sum(numbers: impl IntoIterator<Item = f64>) -> f64 {
        let mut sum = ExactSum::default();
        numbers.into_iter().for_each(|number| sum.add(number));
        sum.value()
    }

    #[test]
    fn large_numbers_leave_no_trace() {
        assert_eq!(sum([0.1, 1e20, 3.0, -1e20]), 3.1);
        assert_eq!(sum([1e16, 1.0, 1e-16]), 1e16 + 2.0);
        assert_eq!(sum([0.1, -0.1]), 0.0);
        assert_eq!(sum([f64::MAX, 1.0, f64::MAX]), f64::INFINITY);
    }

    proptest! {
        #[test]
        fn the_value_is_the_rounded_sum(parts in vec((-(1_i64 << 52)..1 << 52, 0..64), 0..40)) {
            let integers = || parts.iter().map(|(digits, shift)| i128::from(*digits) << shift);
            assert_eq!(sum(integers().map(|integer| integer as f64)), integers().sum::<i128>() as f64);
        }
    }
}
