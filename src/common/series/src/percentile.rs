//! Percentiles.

/// The values below which some percentages of all values lie, interpolated between the two nearest
/// ones. Percentages are from 0 to 100. Returns `None` if there are no values. Changes the order of
/// the values.
pub fn percentiles(values: &mut [f64], percentages: &[f64]) -> Option<Vec<f64>> {
    let last = values.len().checked_sub(1)?;
    values.sort_unstable_by(f64::total_cmp);
    let percentile = |percentage: &f64| {
        let position = percentage.clamp(0.0, 100.0) / 100.0 * last as f64;
        let (below, part) = (position.floor() as usize, position.fract());
        interpolate(values[below], values[(below + 1).min(last)], part)
    };
    Some(percentages.iter().map(percentile).collect())
}

/// The number at a part of the way from one number to another one.
pub(crate) fn interpolate(from: f64, to: f64, part: f64) -> f64 {
    let distance = to - from;
    if !distance.is_finite() {
        return from * (1.0 - part) + to * part;
    }
    // Exact at both ends.
    if part < 0.5 { from + distance * part } else { to - distance * (1.0 - part) }
}
