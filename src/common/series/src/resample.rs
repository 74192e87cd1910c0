//! Converting a series to one with equal steps.

use crate::percentile::interpolate;
use crate::point::Point;

/// How the values within a step become one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BucketMethod {
    /// Their mean.
    #[default]
    Average,
    /// Their sum.
    Sum,
    /// The lowest one.
    Min,
    /// The highest one.
    Max,
    /// The earliest one.
    First,
    /// The latest one.
    Last,
    /// Their number.
    Count,
}

/// The values of steps without points.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Gaps {
    /// None.
    #[default]
    Empty,
    /// That of the step before.
    Previous,
    /// Values on a straight line between the steps around the gap.
    Linear,
    /// Always the same.
    Constant(f64),
}

/// A step of a resampled series.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Bucket {
    /// The time at which it begins.
    pub time: f64,
    /// Its value, if it has one.
    pub value: Option<f64>,
}

/// Up to this number, every integer can be represented.
const INTEGERS_MAX: f64 = 9_007_199_254_740_992.0;

/// The number of the step that contains a time, for steps of `seconds` that begin at time 0.
///
/// Many numbers of seconds, such as 0.1, cannot be represented exactly. So the start of a step belongs to
/// it even if the division is a few units of the last digit too low.
pub fn step_of(time: f64, seconds: f64) -> f64 {
    let quotient = time / seconds;
    let nearest = quotient.round();
    if (quotient - nearest).abs() <= 4.0 * f64::EPSILON * quotient.abs() { nearest } else { quotient.floor() }
}

/// The time at which a step begins. If the steps are whole milliseconds, it is the number that is closest to
/// the exact time.
pub fn start_of_step(number: f64, seconds: f64) -> f64 {
    let milliseconds = (seconds * 1000.0).round();
    let is_whole = (seconds * 1000.0 - milliseconds).abs() <= 2.0 * f64::EPSILON * milliseconds;
    let start = number * milliseconds;
    if is_whole && start.abs() <= INTEGERS_MAX { start / 1000.0 } else { number * seconds }
}

/// The steps of equal length that a series covers. Each begins at a multiple of its length.
#[derive(Clone, Copy, Debug)]
pub struct Steps {
    seconds: f64,
    /// The number of the first step, counted from time 0.
    first: f64,
    count: f64,
}

impl Steps {
    /// The steps of sorted points. `None` without points.
    pub fn of(points: &[Point], seconds: f64) -> Option<Self> {
        let number = |point: &Point| step_of(point.time, seconds);
        let (first, last) = (number(points.first()?), number(points.last()?));
        Some(Self { seconds, first, count: last - first + 1.0 })
    }

    /// The number of steps. It can be very high, because it includes gaps.
    pub fn count(&self) -> f64 {
        self.count
    }

    /// Whether the steps are so short that neighbouring times would be the same number.
    pub fn are_too_short(&self) -> bool {
        /// Up to this number, every integer can be represented.
        const INTEGER_MAX: f64 = 9_007_199_254_740_992.0;
        self.first.abs().max((self.first + self.count).abs()) >= INTEGER_MAX
    }

    /// The values of all steps, given the sorted points.
    pub fn resample(&self, points: &[Point], method: BucketMethod, gaps: Gaps) -> Vec<Bucket> {
        let mut buckets: Vec<Bucket> = Vec::with_capacity(self.count as usize);
        for run in points.chunk_by(|a, b| self.position(a) == self.position(b)) {
            let next = Bucket { time: self.time(self.position(&run[0])), value: Some(method.apply(run)) };
            self.fill(&mut buckets, self.position(&run[0]), next.value, gaps);
            buckets.push(next);
        }
        buckets
    }

    /// Adds the steps of a gap, up to the position of the next value.
    fn fill(&self, buckets: &mut Vec<Bucket>, end: usize, next: Option<f64>, gaps: Gaps) {
        let start = buckets.len();
        let before = buckets.last().and_then(|bucket| bucket.value);
        for position in start..end {
            let value = match gaps {
                Gaps::Empty => None,
                Gaps::Previous => before,
                Gaps::Constant(value) => Some(value),
                Gaps::Linear => before.zip(next).map(|(before, next)| {
                    let part = (position + 1 - start) as f64 / (end + 1 - start) as f64;
                    interpolate(before, next, part)
                }),
            };
            buckets.push(Bucket { time: self.time(position), value });
        }
    }

    fn position(&self, point: &Point) -> usize {
        (step_of(point.time, self.seconds) - self.first) as usize
    }

    fn time(&self, position: usize) -> f64 {
        start_of_step(self.first + position as f64, self.seconds)
    }
}

impl BucketMethod {
    /// The value for some points, of which there is at least one.
    fn apply(self, points: &[Point]) -> f64 {
        let values = points.iter().map(|point| point.value);
        match self {
            Self::Average => values.sum::<f64>() / points.len() as f64,
            Self::Sum => values.sum(),
            Self::Min => values.fold(f64::INFINITY, f64::min),
            Self::Max => values.fold(f64::NEG_INFINITY, f64::max),
            Self::First => points[0].value,
            Self::Last => points[points.len() - 1].value,
            Self::Count => points.len() as f64,
        }
    }
}
