//! The waves that a series consists of.

use std::f64::consts::PI;

use thiserror::Error;

use crate::fourier::{Complex, transform, work_values};
use crate::point::Point;
use crate::time::{elapsed, per_second};

/// A wave: `amplitude · cos(2π · frequency · time + phase)`, with the time since the first point.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Wave {
    /// Waves per second. 0 for the mean of the series.
    pub frequency: f64,
    /// The highest value of the wave. Not negative.
    pub amplitude: f64,
    /// The angle at the first point in radians, from -π to π.
    pub phase: f64,
}

/// The times of a series are not evenly spaced.
#[derive(Clone, Copy, Debug, PartialEq, Error)]
#[error("the times are not evenly spaced")]
pub struct UnevenTimes;

/// The memory in bytes that [`spectrum`] needs for `count` points, including its result.
pub fn spectrum_bytes(count: usize) -> usize {
    (work_values(count.max(1)) + 2 * count).saturating_mul(size_of::<Complex>())
}

/// The waves whose sum is the series, by ascending frequency. Points must be sorted. Their times must be
/// evenly spaced, except for differences that rounding to milliseconds explains.
pub fn spectrum(points: &[Point]) -> Result<Vec<Wave>, UnevenTimes> {
    let count = points.len();
    let [first, .., last] = points else {
        return Ok(points.iter().map(|point| wave(0.0, Complex { re: point.value, im: 0.0 })).collect());
    };
    let step = elapsed(first.time, last.time) / (count - 1) as f64;
    let is_even = |(position, point): (usize, &Point)| {
        let error = elapsed(first.time, point.time) - position as f64 * step;
        error.abs() <= (step / 100.0).max(0.001).min(step / 4.0)
    };
    if step <= 0.0 || !points.iter().enumerate().all(is_even) {
        return Err(UnevenTimes);
    }
    // Scaled, because the sum of large values could be too large for a number.
    let scale = 1.0 / count as f64;
    let values = points.iter().map(|point| Complex { re: point.value * scale, im: 0.0 }).collect();
    let transformed = transform(values);
    let waves = transformed.into_iter().take(count / 2 + 1).enumerate().map(|(k, value)| {
        // The other half of the transform mirrors this one. Only the mean and the highest frequency of an
        // even number of points occur once.
        let occurs_once = k == 0 || 2 * k == count;
        let factor = if occurs_once { 1.0 } else { 2.0 };
        let value = Complex { re: value.re * factor, im: if occurs_once { 0.0 } else { value.im * factor } };
        wave(per_second(k as f64 * (count - 1) as f64, first.time, last.time) / count as f64, value)
    });
    Ok(waves.collect())
}

fn wave(frequency: f64, value: Complex) -> Wave {
    let phase =
        if value.im == 0.0 { if value.re < 0.0 { PI } else { 0.0 } } else { value.im.atan2(value.re) };
    Wave { frequency, amplitude: value.re.hypot(value.im), phase }
}
