//! Lower bounds of distances, computed from codes.
//!
//! Each component of a vector is rounded by at most half a step. The *certain* bound assumes that all errors point in
//! the worst direction. The *likely* one assumes that they are independent, so that most of them cancel out; with
//! hundreds of dimensions, it is much closer. A search checks this assumption against the exact distances it computes.

use crate::codes::{Coder, Shape};
use crate::input::VectorError;
use crate::metric::{Metric, length};

/// The relative error of a 32-bit float, rounded up.
const FLOAT_ERROR: f64 = 1e-7;
/// The error of an estimate that is computed with such floats, relative to the size of its terms.
const SUM_ERROR: f64 = 2e-6;
/// Squares of lengths below this one vanish in 32-bit floats.
const LENGTH_MIN: f64 = 1e-18;
/// The largest error of a component in steps, including that of the step itself.
const ROUNDING_MAX: f64 = 0.501;
/// The standard deviation of the error of a component in steps: 1 / √12.
const ROUNDING_DEVIATION: f64 = 0.288_675;
/// The likely bound allows for this many standard deviations of the query's error, plus as many of the vector's.
const DEVIATIONS: f64 = 3.0;

/// Distances below which that of a vector cannot be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// Holds unless the rounding errors are systematic. At least as high as the certain one.
    pub(crate) likely: f64,
    pub(crate) certain: f64,
}

/// The codes of a query, and what is known about their error.
pub(crate) struct EncodedQuery {
    coder: Coder,
    pub(crate) codes: Vec<u8>,
    shape: Shape,
    length: f64,
    /// The length of the difference between the query and its codes.
    error: f64,
    /// The square root of the number of dimensions.
    root: f64,
    /// The expected length of the error of a vector, in its steps.
    error_in_steps: f64,
}

impl EncodedQuery {
    pub(crate) fn new(coder: Coder, vector: &[f64]) -> Result<Self, VectorError> {
        let vector = coder.prepare(vector)?;
        let codes = coder.encode_prepared(&vector);
        let mut errors = coder.decode(&codes);
        errors.iter_mut().zip(vector.iter()).for_each(|(rounded, exact)| *rounded -= exact);
        let (shape, error, root) = (coder.shape(&codes), length(&errors), (coder.dimensions() as f64).sqrt());
        // If the components of the query lie halfway between steps, so do those of its neighbors.
        let error_in_steps = (error / shape.step).min(ROUNDING_MAX * root).max(ROUNDING_DEVIATION * root);
        Ok(Self { coder, codes, shape, length: length(&vector), error, root, error_in_steps })
    }

    /// The bounds of the distance of a vector. A `caution` above 1 moves the likely one towards the certain one.
    #[inline]
    pub(crate) fn bounds(&self, codes: &[u8], caution: f64) -> Bounds {
        let estimate = f64::from(self.coder.estimate(&self.codes, codes));
        match self.coder.metric() {
            Metric::Dot => self.of_product(estimate, self.coder.shape(codes), caution),
            Metric::L2 => self.of_difference(estimate, codes, caution),
            Metric::Cosine => {
                let Bounds { likely, certain } = self.of_difference(estimate, codes, caution);
                Bounds { likely: likely * likely.abs() / 2.0, certain: certain * certain.abs() / 2.0 }
            }
        }
    }

    /// Bounds of the negative dot product.
    #[inline]
    fn of_product(&self, estimate: f64, shape: Shape, caution: f64) -> Bounds {
        let length = shape.square.sqrt() + LENGTH_MIN;
        let estimate =
            estimate - (SUM_ERROR * self.length + LENGTH_MIN) * length - self.length * LENGTH_MIN.powi(2);
        let certain = estimate - self.length * shape.step * ROUNDING_MAX * self.root - length * self.error;
        let deviation = self.length * shape.step * ROUNDING_DEVIATION + length * self.error / self.root;
        Bounds { likely: certain.max(estimate - caution * DEVIATIONS * deviation), certain }
    }

    /// Bounds of the length of the difference. They can be negative, which keeps them in order.
    #[inline]
    fn of_difference(&self, square: f64, codes: &[u8], caution: f64) -> Bounds {
        if self.coder.uses_floats() {
            let errors = self.error + FLOAT_ERROR * self.length + LENGTH_MIN;
            let certain = square.sqrt() * (1.0 - SUM_ERROR) - errors;
            return Bounds { likely: certain, certain };
        }
        let (own, other) = (self.shape, self.coder.shape(codes));
        let square = square - SUM_ERROR * (square.abs() + own.square + other.square);
        let float_errors = FLOAT_ERROR * self.root * (own.mean.abs() + other.mean.abs()) + LENGTH_MIN;
        let certain = signed_root(square) - self.error - other.step * ROUNDING_MAX * self.root - float_errors;
        // The estimate exceeds the square of the distance by that of the error, and by twice their dot product.
        let error = self.error + other.step * self.error_in_steps;
        let margin = caution * DEVIATIONS * ROUNDING_DEVIATION * (own.step + other.step);
        let likely = signed_root(square - caution * error * error) - margin - float_errors;
        Bounds { likely: certain.max(likely), certain }
    }
}

#[inline]
fn signed_root(square: f64) -> f64 {
    square.abs().sqrt().copysign(square)
}

#[cfg(test)]
mod tests {
    use photondb_base::{Random, SeededRandom};

    use super::*;

    const METRICS: [Metric; 3] = [Metric::Cosine, Metric::L2, Metric::Dot];

    fn uniform(random: &SeededRandom) -> f64 {
        random.below(2_000_001) as f64 / 1e6 - 1.0
    }

    #[test]
    fn no_distance_is_below_its_certain_bound() {
        let random = SeededRandom::new(1);
        let pick = |choices: &[f64]| choices[random.below(choices.len() as u64) as usize];
        for round in 0..30_000 {
            let dimensions = pick(&[1.0, 3.0, 64.0, 65.0, 86.0, 255.0]) as usize;
            let coder = Coder::new(dimensions, METRICS[round % 3]);
            let sizes = [1e-300, 1e-160, 1e-44, 1e-37, 1e-22, 1e-19, 1e-9, 1.0, 1e6];
            let (size, shift, first) = (pick(&sizes), pick(&[0.0, 1.0, 1e3, 1e8]), pick(&[0.0, 254.0, 1e6]));
            let (spread, noise) = (pick(&[0.0, 1.0]), pick(&[0.0, 1e-12, 1e-7, 1e-3, 1.0]));
            let mut center: Vec<f64> = (0..dimensions).map(|_| shift + spread * uniform(&random)).collect();
            center[0] += first;
            let near = |size: f64| -> Vec<f64> {
                center.iter().map(|value| size * (value + noise * uniform(&random))).collect()
            };
            let (query, vector) = (near(size), near(pick(&[size, size, -size, pick(&sizes)])));
            let (Ok(encoded), Ok(codes)) = (EncodedQuery::new(coder, &query), coder.encode(&vector)) else {
                continue;
            };
            let (bounds, distance) = (encoded.bounds(&codes, 1.0), coder.metric().distance(&query, &vector));
            assert!(bounds.certain <= distance, "round {round}, {coder:?}: {bounds:?} {distance}");
            assert!(bounds.certain <= bounds.likely, "round {round}, {coder:?}: {bounds:?}");
        }
    }

    #[test]
    fn likely_bounds_of_ordinary_vectors_hold_and_are_close() {
        let random = SeededRandom::new(2);
        let vector = || (0..384).map(|_| uniform(&random)).collect::<Vec<_>>();
        for (metric, gap_max) in METRICS.into_iter().zip([0.005, 0.04, 0.6]) {
            let (coder, query) = (Coder::new(384, metric), vector());
            let encoded = EncodedQuery::new(coder, &query).unwrap();
            for _ in 0..1000 {
                let vector = vector();
                let likely = encoded.bounds(&coder.encode(&vector).unwrap(), 1.0).likely;
                let gap = metric.distance(&query, &vector) - likely;
                assert!((0.0..gap_max).contains(&gap), "{metric:?}: {gap}");
            }
        }
    }
}
