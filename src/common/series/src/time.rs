//! Exact arithmetic on times.
//!
//! A time such as 1700000000.001 has no exact binary form. The functions here calculate with the decimal number that it
//! stands for.

/// Up to this number, every integer can be represented.
pub(crate) const INTEGERS_MAX: f64 = 9_007_199_254_740_992.0;

const NANOSECONDS: i128 = 1_000_000_000;

/// The relative error of a number that was calculated in a few operations.
pub(crate) const TOLERANCE: f64 = 4.0 * f64::EPSILON;

/// The milliseconds of a time, if they are whole.
pub(crate) fn milliseconds(seconds: f64) -> Option<f64> {
    let count = (seconds * 1000.0).round();
    (count.abs() < INTEGERS_MAX && count / 1000.0 == seconds).then_some(count)
}

/// The seconds between two times. For whole milliseconds, it is the number that is closest to the exact result.
pub(crate) fn elapsed(from: f64, to: f64) -> f64 {
    milliseconds(from).zip(milliseconds(to)).map_or(to - from, |(from, to)| (to - from) / 1000.0)
}

/// An amount divided by the seconds between two times.
pub(crate) fn per_second(amount: f64, from: f64, to: f64) -> f64 {
    let seconds = elapsed(from, to);
    match milliseconds(seconds) {
        Some(count) if seconds.fract() != 0.0 && (amount * 1000.0).is_finite() => amount * 1000.0 / count,
        _ => amount / seconds,
    }
}

/// A length of time in nanoseconds, if they are whole apart from rounding errors.
pub(crate) fn whole_nanoseconds(seconds: f64) -> Option<i128> {
    nanoseconds(seconds).filter(|(count, is_whole)| *is_whole && *count > 0).map(|(count, _)| count)
}

/// A time in nanoseconds, and whether they are whole apart from rounding errors. If not, they are rounded down. A later
/// time never has fewer. `None` if there are too many.
pub(crate) fn nanoseconds(seconds: f64) -> Option<(i128, bool)> {
    // The finest unit that numbers of this size can distinguish.
    let units_per_second: i128 = match seconds.abs() {
        ..4_194_304.0 => NANOSECONDS,
        ..4_294_967_296.0 => 1_000_000,
        ..1e28 => 1000,
        _ => return None,
    };
    let units = seconds.fract() * units_per_second as f64;
    let is_whole = (units - units.round()).abs() <= TOLERANCE * seconds.abs() * units_per_second as f64;
    let units = if is_whole { units.round() } else { units.floor() };
    Some((seconds.trunc() as i128 * NANOSECONDS + units as i128 * (NANOSECONDS / units_per_second), is_whole))
}

/// The inverse of [`nanoseconds`].
pub(crate) fn seconds(nanoseconds: i128) -> f64 {
    // The coarsest unit has the lowest count, which is the most likely to be represented exactly.
    let unit = [NANOSECONDS, 1_000_000, 1000].into_iter().find(|unit| nanoseconds % unit == 0).unwrap_or(1);
    (nanoseconds / unit) as f64 / (NANOSECONDS / unit) as f64
}
