//! Compact codes of vectors, from which distances can be estimated quickly.
//!
//! Vectors of few dimensions are encoded as 32-bit floats. All others have one byte for each dimension
//! and three 32-bit floats before it:
//!
//! | bytes | content |
//! |---|---|
//! | 4 | *s*: a component of the vector is about *s* × its byte + *m* |
//! | 4 | the square of the length of the vector without *m* |
//! | 4 | *m*: the mean of the components for the metric `l2`, otherwise 0 |
//! | *d* | signed bytes |
//! | 0 to 15 | zeros, so that the number of signed bytes is a multiple of 16 |
//!
//! For the metric `cosine`, the vector is first divided by its length.

use std::borrow::Cow;

use crate::input::{VectorError, check_components};
use crate::limits::FLOAT_DIMENSIONS_MAX;
use crate::metric::{Metric, unit};
use crate::simd::{BYTE_LANES, dot_bytes, dot_floats, squared_distance_floats};

/// Length of the floats in front of the signed bytes.
const HEAD_BYTES: usize = 12;

/// Encodes the vectors of an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coder {
    dimensions: usize,
    metric: Metric,
}

/// The floats in front of the signed bytes. Codes that consist of floats have only a square.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    /// The difference between neighboring values of a component.
    pub(crate) step: f64,
    /// The square of the length without the mean.
    pub(crate) square: f64,
    pub(crate) mean: f64,
}

impl Coder {
    /// A coder for vectors of 1 to [`DIMENSIONS_MAX`](crate::limits::DIMENSIONS_MAX) dimensions.
    pub fn new(dimensions: usize, metric: Metric) -> Self {
        Self { dimensions, metric }
    }

    /// The metric of the distances.
    pub fn metric(self) -> Metric {
        self.metric
    }

    /// The length of all codes in bytes.
    pub fn code_bytes(self) -> usize {
        if self.uses_floats() {
            4 * self.dimensions
        } else {
            HEAD_BYTES + self.dimensions.next_multiple_of(BYTE_LANES)
        }
    }

    pub(crate) fn dimensions(self) -> usize {
        self.dimensions
    }

    pub(crate) fn uses_floats(self) -> bool {
        self.dimensions <= FLOAT_DIMENSIONS_MAX
    }

    /// Whether an index contains this vector.
    pub fn accepts(self, vector: &[f64]) -> bool {
        vector.len() == self.dimensions
            && match self.metric {
                Metric::Cosine => vector.iter().any(|value| *value != 0.0),
                Metric::L2 | Metric::Dot => check_components(vector).is_ok(),
            }
    }

    /// Encodes a vector, unless the index cannot contain it.
    pub fn encode(self, vector: &[f64]) -> Result<Vec<u8>, VectorError> {
        Ok(self.encode_prepared(&self.prepare(vector)?))
    }

    /// The vector that the codes stand for.
    pub(crate) fn prepare(self, vector: &[f64]) -> Result<Cow<'_, [f64]>, VectorError> {
        if vector.len() != self.dimensions {
            return Err(VectorError::Dimensions { expected: self.dimensions, found: vector.len() });
        }
        match self.metric {
            Metric::Cosine => match vector.iter().find(|value| !value.is_finite()) {
                Some(value) => Err(VectorError::Component(*value)),
                None => unit(vector).map(Cow::Owned).ok_or(VectorError::Zero),
            },
            Metric::L2 | Metric::Dot => check_components(vector).map(|()| Cow::Borrowed(vector)),
        }
    }

    pub(crate) fn encode_prepared(self, vector: &[f64]) -> Vec<u8> {
        if self.uses_floats() {
            return vector.iter().flat_map(|value| (*value as f32).to_le_bytes()).collect();
        }
        self.to_bytes(vector)
    }

    /// The vector that codes describe, which is near the encoded one.
    pub(crate) fn decode(self, codes: &[u8]) -> Vec<f64> {
        if self.uses_floats() {
            return codes
                .as_chunks::<4>()
                .0
                .iter()
                .map(|bytes| f64::from(f32::from_le_bytes(*bytes)))
                .collect();
        }
        let Shape { step, mean, .. } = self.shape(codes);
        let bytes = codes.iter().skip(HEAD_BYTES).take(self.dimensions);
        bytes.map(|byte| step * f64::from(*byte as i8) + mean).collect()
    }

    /// The size and the precision of an encoded vector.
    #[inline]
    pub(crate) fn shape(self, codes: &[u8]) -> Shape {
        let [step, square, mean] = match codes.first_chunk() {
            Some(bytes) if !self.uses_floats() => head(bytes),
            _ => [0.0, dot_floats(codes, codes), 0.0],
        };
        Shape { step: step.into(), square: square.into(), mean: mean.into() }
    }

    fn to_bytes(self, vector: &[f64]) -> Vec<u8> {
        let mean = match self.metric {
            Metric::L2 => vector.iter().sum::<f64>() / vector.len() as f64,
            Metric::Cosine | Metric::Dot => 0.0,
        };
        let largest = vector.iter().fold(0.0, |largest: f64, value| largest.max((value - mean).abs()));
        let scale = largest / 127.0;
        let mut codes = vec![0; HEAD_BYTES];
        let byte = |value: &f64| if scale > 0.0 { ((value - mean) / scale).round() as i8 as u8 } else { 0 };
        codes.extend(vector.iter().map(byte));
        codes.resize(self.code_bytes(), 0);
        let square = f64::from(dot_bytes(&codes[HEAD_BYTES..], &codes[HEAD_BYTES..])) * scale * scale;
        codes[..4].copy_from_slice(&(scale as f32).to_le_bytes());
        codes[4..8].copy_from_slice(&(square as f32).to_le_bytes());
        codes[8..12].copy_from_slice(&(mean as f32).to_le_bytes());
        codes
    }

    /// Estimates the distance of two vectors from their codes. Estimates can only be compared with each
    /// other. For `l2` and `cosine`, they are squares of the length of the difference: rounded vectors do not have
    /// the length 1, so their dot product would favor the longer ones.
    pub fn estimate(self, a: &[u8], b: &[u8]) -> f32 {
        if self.uses_floats() {
            return match self.metric {
                Metric::Dot => -dot_floats(a, b),
                Metric::Cosine | Metric::L2 => squared_distance_floats(a, b),
            };
        }
        let (Some((a_head, a)), Some((b_head, b))) =
            (a.split_first_chunk::<HEAD_BYTES>(), b.split_first_chunk::<HEAD_BYTES>())
        else {
            return f32::INFINITY;
        };
        let [a_scale, a_square, a_mean] = head(a_head);
        let [b_scale, b_square, b_mean] = head(b_head);
        let dot = a_scale * b_scale * dot_bytes(a, b) as f32;
        match self.metric {
            Metric::Dot => -dot,
            Metric::Cosine => a_square + b_square - 2.0 * dot,
            Metric::L2 => {
                let shift = a_mean - b_mean;
                a_square + b_square - 2.0 * dot + self.dimensions as f32 * shift * shift
            }
        }
    }
}

#[inline]
fn head(bytes: &[u8; HEAD_BYTES]) -> [f32; 3] {
    let [a, b, c, d, e, f, g, h, i, j, k, l] = *bytes;
    [[a, b, c, d], [e, f, g, h], [i, j, k, l]].map(f32::from_le_bytes)
}

/// A hash that identifies codes. Different codes have the same hash with a probability of 2⁻⁶⁴.
pub fn stamp(codes: &[u8]) -> u64 {
    /// An odd number without a pattern: the fractional digits of the golden ratio.
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    let mix = |state: u64, word: u64| {
        let product = u128::from(state ^ word) * u128::from(FACTOR);
        (product as u64) ^ ((product >> 64) as u64).rotate_left(29)
    };
    let (words, rest) = codes.as_chunks::<8>();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    let state = words.iter().fold(FACTOR, |state, word| mix(state, u64::from_le_bytes(*word)));
    mix(mix(state, u64::from_le_bytes(last)), codes.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::DIMENSIONS_MAX;

    fn vector(seed: u64, dimensions: usize) -> Vec<f64> {
        let mut state = seed;
        let mut next = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as f64 / (1u64 << 31) as f64 - 0.5
        };
        (0..dimensions).map(|_| next()).collect()
    }

    #[test]
    fn estimates_are_close_to_distances() {
        for dimensions in [1, 3, 64, 65, 384, DIMENSIONS_MAX] {
            // An offset that all components share does not make l2 distances less exact.
            for (metric, offset) in
                [(Metric::Cosine, 0.0), (Metric::Dot, 0.0), (Metric::L2, 0.0), (Metric::L2, 1000.0)]
            {
                let coder = Coder::new(dimensions, metric);
                let shifted =
                    |seed| vector(seed, dimensions).iter().map(|value| value + offset).collect::<Vec<_>>();
                let (a, b) = (shifted(1), shifted(2));
                let codes = (coder.encode(&a).unwrap(), coder.encode(&b).unwrap());
                assert_eq!(codes.0.len(), coder.code_bytes());
                let (estimate, distance) =
                    (f64::from(coder.estimate(&codes.0, &codes.1)), metric.distance(&a, &b));
                let (expected, size) = match metric {
                    Metric::Cosine => (2.0 * distance, 2.0),
                    Metric::Dot => (distance, dimensions as f64 / 12.0),
                    Metric::L2 => (distance * distance, dimensions as f64 / 6.0),
                };
                assert!(
                    (estimate - expected).abs() < 0.01 * size,
                    "{metric:?} {dimensions}: {estimate} {expected}"
                );
            }
        }
    }

    #[test]
    fn vectors_that_cannot_be_indexed_are_refused() {
        let cosine = Coder::new(2, Metric::Cosine);
        assert_eq!(cosine.encode(&[0.0, 0.0]), Err(VectorError::Zero));
        assert_eq!(cosine.encode(&[1.0]), Err(VectorError::Dimensions { expected: 2, found: 1 }));
        assert!(matches!(cosine.encode(&[1.0, f64::NAN]), Err(VectorError::Component(_))));
        let l2 = Coder::new(2, Metric::L2);
        assert!(l2.encode(&[0.0, 0.0]).is_ok());
        assert_eq!(l2.encode(&[0.0, 1e300]), Err(VectorError::Component(1e300)));
        assert!(Coder::new(100, Metric::L2).encode(&[7.0; 100]).is_ok());
    }

    #[test]
    fn stamps_differ() {
        let mut stamps: Vec<u64> = (0..10_000u32).map(|n| stamp(&n.to_le_bytes())).collect();
        stamps.extend((0..100).map(|length| stamp(&vec![0; length])));
        let count = stamps.len();
        stamps.sort_unstable();
        stamps.dedup();
        // `0u32` is among the strings of zeros, too.
        assert_eq!(stamps.len(), count - 1);
    }
}
