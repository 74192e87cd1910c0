//! Moving averages.

use crate::point::Point;
use crate::time::{self, elapsed};

/// For each point, the mean of all values in the time span that ends with it. The point that lies
/// exactly `seconds` before it is no longer included. Points must be sorted.
pub fn moving_average(points: &[Point], seconds: f64) -> Vec<Point> {
    let mut averages = Vec::with_capacity(points.len());
    let mut window = WindowSum::default();
    let (mut first, mut end) = (0, 0);
    while end < points.len() {
        // Points with the same time have the same average.
        let time = points[end].time;
        let start = end;
        while let Some(point) = points.get(end).filter(|point| point.time == time) {
            window.push(point.value);
            end += 1;
        }
        while first < start && is_outside(points[first].time, time, seconds) {
            first += 1;
        }
        let mean = window.sum_from(points, first, end) / (end - first) as f64;
        averages.extend(points[start..end].iter().map(|_| Point::new(time, mean)));
    }
    averages
}

/// Whether a time lies at least `seconds` before `end`.
fn is_outside(time: f64, end: f64, seconds: f64) -> bool {
    let age = end - time;
    if (age - seconds).abs() > time::TOLERANCE * time.abs().max(end.abs()) {
        return age > seconds;
    }
    match (time::nanoseconds(time), time::nanoseconds(end), time::whole_nanoseconds(seconds)) {
        (Some((time, true)), Some((end, true)), Some(span)) => end - time >= span,
        _ => age >= seconds,
    }
}

/// The sum of the values in a moving window. It never subtracts a value that leaves the window, which
/// would accumulate rounding errors.
#[derive(Default)]
struct WindowSum {
    /// For each point up to `middle`, the sum of the values from it to `middle`, the last one first.
    older: Vec<f64>,
    middle: usize,
    /// The sum of the values after `middle`.
    newer: f64,
}

impl WindowSum {
    fn push(&mut self, value: f64) {
        self.newer += value;
    }

    /// The sum of `points[first..end]`. All of them have been pushed, and `first` never decreases.
    fn sum_from(&mut self, points: &[Point], first: usize, end: usize) -> f64 {
        if first >= self.middle {
            self.older.clear();
            let mut sum = 0.0;
            for point in points[first..end].iter().rev() {
                sum += point.value;
                self.older.push(sum);
            }
            (self.middle, self.newer) = (end, 0.0);
        }
        self.older.truncate(self.middle - first);
        self.older.last().copied().unwrap_or(0.0) + self.newer
    }
}

/// For each point, the mean of all values up to it, where the weight of a value halves every
/// `half_life` seconds. Points must be sorted.
pub fn exponential_average(points: &[Point], half_life: f64) -> Vec<Point> {
    let (mut sum, mut weight) = (0.0, 0.0);
    let mut averages = Vec::with_capacity(points.len());
    let mut last = None;
    for run in points.chunk_by(|a, b| a.time == b.time) {
        let time = run[0].time;
        let decay = last.map_or(0.0, |last: f64| (-elapsed(last, time) / half_life).exp2());
        last = Some(time);
        sum = run.iter().fold(sum * decay, |sum, point| sum + point.value);
        weight = weight * decay + run.len() as f64;
        averages.extend(run.iter().map(|_| Point::new(time, sum / weight)));
    }
    averages
}
