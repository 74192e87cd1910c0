//! Exact distances.

/// Smaller cosine distances would lose most of their digits in the subtraction from 1.
const COSINE_DISTANCE_MIN: f64 = 1e-6;
/// A smaller sum of squares may have lost terms that are too small for a float.
const SQUARE_MIN: f64 = 1e-280;

/// How the distance of two vectors is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Metric {
    /// 1 − the cosine of the angle between the vectors: 0 for the same direction, 2 for opposite ones.
    #[default]
    Cosine,
    /// The length of the difference.
    L2,
    /// The negative dot product.
    Dot,
}

impl Metric {
    /// The names of all metrics, for messages.
    pub const NAMES: [&'static str; 3] = ["cosine", "l2", "dot"];

    /// The metric with a name.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "cosine" => Self::Cosine,
            "l2" => Self::L2,
            "dot" => Self::Dot,
            _ => return None,
        })
    }

    /// Its name in queries.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cosine => "cosine",
            Self::L2 => "l2",
            Self::Dot => "dot",
        }
    }

    /// The distance of two vectors of the same length. Not a number if a vector is zero and the metric
    /// is [`Metric::Cosine`].
    pub fn distance(self, a: &[f64], b: &[f64]) -> f64 {
        match self {
            Self::Cosine => {
                let (a_square, b_square) = (sum(a, a, |a, b| a * b), sum(b, b, |a, b| a * b));
                let squares = a_square * b_square;
                if squares.is_normal() && a_square.min(b_square) >= SQUARE_MIN {
                    let distance = 1.0 - sum(a, b, |a, b| a * b) / squares.sqrt();
                    if distance > COSINE_DISTANCE_MIN {
                        return distance;
                    }
                }
                match (unit(a), unit(b)) {
                    (Some(a), Some(b)) => sum(&a, &b, |a, b| (a - b) * (a - b)) / 2.0,
                    _ => f64::NAN,
                }
            }
            Self::L2 => match sum(a, b, |a, b| (a - b) * (a - b)) {
                square if square < SQUARE_MIN => {
                    length(&a.iter().zip(b).map(|(a, b)| a - b).collect::<Vec<_>>())
                }
                square => square.sqrt(),
            },
            // Adding zero turns -0 into 0.
            Self::Dot => 0.0 - sum(a, b, |a, b| a * b),
        }
    }
}

/// The length of a vector, also if the squares of its components are too small for a float.
pub(crate) fn length(vector: &[f64]) -> f64 {
    match sum(vector, vector, |a, b| a * b) {
        square if square < SQUARE_MIN => unit(vector).map_or(0.0, |unit| sum(vector, &unit, |a, b| a * b)),
        square => square.sqrt(),
    }
}

/// The vector of length 1 with the same direction. `None` for the zero vector.
pub(crate) fn unit(vector: &[f64]) -> Option<Vec<f64>> {
    // Divided by the largest component first, because squares of very large or small numbers do not
    // fit into a float.
    let largest = vector.iter().fold(0.0, |largest: f64, value| largest.max(value.abs()));
    if largest == 0.0 {
        return None;
    }
    let mut unit: Vec<f64> = vector.iter().map(|value| value / largest).collect();
    let length = sum(&unit, &unit, |a, b| a * b).sqrt();
    unit.iter_mut().for_each(|value| *value /= length);
    Some(unit)
}

/// Adds up a function of all pairs of components. Eight separate sums can be computed at once.
#[inline]
fn sum(a: &[f64], b: &[f64], term: impl Fn(f64, f64) -> f64) -> f64 {
    let (a_chunks, b_chunks) = (a.as_chunks::<8>(), b.as_chunks::<8>());
    let mut sums = [0.0; 8];
    for (a, b) in a_chunks.0.iter().zip(b_chunks.0) {
        for lane in 0..8 {
            sums[lane] += term(a[lane], b[lane]);
        }
    }
    let rest: f64 = a_chunks.1.iter().zip(b_chunks.1).map(|(a, b)| term(*a, *b)).sum();
    sums.iter().sum::<f64>() + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distances_are_exact() {
        let (a, b) = ([1.0, 2.0, 2.0], [2.0, 1.0, -2.0]);
        assert_eq!(Metric::L2.distance(&a, &b), 18f64.sqrt());
        assert_eq!(Metric::Dot.distance(&a, &b), 0.0);
        assert_eq!(Metric::Dot.distance(&a, &a), -9.0);
        assert_eq!(Metric::Cosine.distance(&a, &b), 1.0);
        assert_eq!(Metric::Cosine.distance(&a, &a), 0.0);
        assert_eq!(Metric::Cosine.distance(&a, &[-2.0, -4.0, -4.0]), 2.0);
        let long: Vec<f64> = (0..21).map(f64::from).collect();
        assert_eq!(Metric::Dot.distance(&long, &long), -2870.0);
        assert!(Metric::Cosine.distance(&a, &[0.0; 3]).is_nan());
    }

    #[test]
    fn very_small_differences_are_measured() {
        assert!((Metric::L2.distance(&[3e-200, 0.0], &[0.0, 4e-200]) / 5e-200 - 1.0).abs() < 1e-15);
        assert!((Metric::Cosine.distance(&[1.0, 0.0], &[1.0, 1e-10]) / 5e-21 - 1.0).abs() < 1e-15);
    }

    #[test]
    fn very_large_and_small_vectors_have_an_angle() {
        for factor in [1e-200, 1e200] {
            let distance = Metric::Cosine.distance(&[factor, 0.0], &[factor, factor]);
            assert!((distance - (1.0 - 0.5f64.sqrt())).abs() < 1e-15, "{distance}");
        }
    }
}
