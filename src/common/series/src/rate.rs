//! Rates of counters.

use crate::point::Point;
use crate::time::per_second;

/// The increase of a counter per second, from each time to the next one. A counter that is lower than
/// before has started again from zero. Of several values with the same time, only the highest counts.
/// Points must be sorted.
pub fn rate(points: &[Point]) -> Vec<Point> {
    let mut rates = Vec::with_capacity(points.len());
    let mut before: Option<Point> = None;
    for run in points.chunk_by(|a, b| a.time == b.time) {
        let now = run[run.len() - 1];
        if let Some(before) = before {
            let increase = if now.value < before.value { now.value } else { now.value - before.value };
            rates.push(Point::new(now.time, per_second(increase, before.time, now.time)));
        }
        before = Some(now);
    }
    rates
}
