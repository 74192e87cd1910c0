//! Converting a series to one with a value for each window.

use thiserror::Error;

use crate::percentile::interpolate;
use crate::point::Point;
use crate::step::step_of;
use crate::time::INTEGERS_MAX;
use crate::windows::Windows;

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

/// Why a series cannot be divided into steps.
#[derive(Clone, Copy, Debug, PartialEq, Error)]
pub enum StepsError {
    /// Neighboring steps would begin at the same number.
    #[error("Steps of {0} seconds are too short for these times.")]
    TooShort(f64),
    /// The calendar does not reach a time.
    #[error(
        "The calendar has no window for the time {0}: it covers the years -9999 to 9999, in seconds since 1970."
    )]
    OutsideCalendar(f64),
}

/// The windows that a series covers.
#[derive(Clone, Copy, Debug)]
pub struct Steps<'a> {
    points: &'a [Point],
    windows: &'a Windows,
    /// The number of the first window.
    first: f64,
    count: f64,
}

impl<'a> Steps<'a> {
    /// The steps of sorted points.
    pub fn new(points: &'a [Point], windows: &'a Windows) -> Result<Self, StepsError> {
        let Some((first, last)) = points.first().zip(points.last()) else {
            return Ok(Self { points, windows, first: 0.0, count: 0.0 });
        };
        let number =
            |point: &Point| windows.number(point.time).ok_or(StepsError::OutsideCalendar(point.time));
        let (first, last) = (number(first)?, number(last)?);
        match windows {
            Windows::Fixed(seconds) if first.abs().max((last + 1.0).abs()) >= INTEGERS_MAX => {
                Err(StepsError::TooShort(*seconds))
            }
            _ => Ok(Self { points, windows, first, count: last - first + 1.0 }),
        }
    }

    /// The maximum number of steps. It can be very high, because it includes gaps.
    pub fn count(&self) -> f64 {
        self.count
    }

    /// The values of all steps. A day that a time zone has skipped is no step.
    pub fn resample(&self, method: BucketMethod, gaps: Gaps) -> Vec<Bucket> {
        let mut buckets: Vec<Bucket> = Vec::with_capacity(self.count as usize);
        let mut rest = self.points;
        let mut gap_start = 0;
        let mut next_start = self.windows.start(self.first);
        for position in 0..self.count as usize {
            let number = self.first + position as f64;
            let end = self.windows.start(number + 1.0);
            let Some((time, end)) = std::mem::replace(&mut next_start, end).zip(end) else { break };
            let is_inside = |point: &&Point| match self.windows {
                Windows::Fixed(seconds) => step_of(point.time, *seconds) <= number,
                Windows::Calendar(_) => point.time < end,
            };
            let (inside, later) = rest.split_at(rest.iter().take_while(is_inside).count());
            rest = later;
            if !inside.is_empty() {
                let value = method.apply(inside);
                gaps.fill(&mut buckets, gap_start, value);
                buckets.push(Bucket { time, value: Some(value) });
                gap_start = buckets.len();
            } else if time < end {
                buckets.push(Bucket { time, value: None });
            }
        }
        buckets
    }
}

impl Gaps {
    /// Sets the values of the steps from `start` on. `next` is the value that follows them.
    fn fill(self, buckets: &mut [Bucket], start: usize, next: f64) {
        let (known, gap) = buckets.split_at_mut(start);
        let before = known.last().and_then(|bucket| bucket.value);
        let parts = (gap.len() + 1) as f64;
        for (position, bucket) in gap.iter_mut().enumerate() {
            bucket.value = match self {
                Self::Empty => None,
                Self::Previous => before,
                Self::Constant(value) => Some(value),
                Self::Linear => before.map(|before| interpolate(before, next, (position + 1) as f64 / parts)),
            };
        }
    }
}

impl BucketMethod {
    /// The result for no points: their number is 0, and nothing else is known.
    pub fn gaps(self) -> Gaps {
        if matches!(self, Self::Count) { Gaps::Constant(0.0) } else { Gaps::Empty }
    }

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
