//! Points of a series.

/// A value at a time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Point {
    /// The time in seconds, from any origin.
    pub time: f64,
    /// The value.
    pub value: f64,
}

impl Point {
    /// A point.
    pub const fn new(time: f64, value: f64) -> Self {
        Self { time, value }
    }
}

/// Sorts points by time. Those with the same time are sorted by value.
pub fn sort(points: &mut [Point]) {
    let order = |a: &Point, b: &Point| a.time.total_cmp(&b.time).then_with(|| a.value.total_cmp(&b.value));
    if !points.is_sorted_by(|a, b| order(a, b).is_le()) {
        points.sort_unstable_by(order);
    }
}
