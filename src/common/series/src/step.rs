//! Steps of equal length, of which one begins at time 0.

use crate::time::{self, INTEGERS_MAX, TOLERANCE};

/// The number of the step that contains a time, for steps of `seconds`. It is exact for whole milliseconds and whole
/// numbers, unless the length has more than nine decimal places.
pub fn step_of(time: f64, seconds: f64) -> f64 {
    let quotient = time / seconds;
    if (quotient - quotient.round()).abs() > 4.0 * TOLERANCE * quotient.abs() {
        return quotient.floor();
    }
    match time::nanoseconds(time).zip(time::whole_nanoseconds(seconds)) {
        Some(((time, _), length)) => time.div_euclid(length) as f64,
        None => approximate_step(quotient),
    }
}

/// The time at which a step begins.
pub fn start_of_step(number: f64, seconds: f64) -> f64 {
    let length = time::whole_nanoseconds(seconds).filter(|_| number.abs() < 1e28);
    length.and_then(|length| length.checked_mul(number as i128)).map_or(number * seconds, time::seconds)
}

/// The start of the step that contains a time, with a tolerance that grows with the time. Stored keys depend on each
/// digit of the result, so it must not change.
pub fn approximate_start(time: f64, seconds: f64) -> f64 {
    let number = approximate_step(time / seconds);
    let milliseconds = (seconds * 1000.0).round();
    let is_whole = (seconds * 1000.0 - milliseconds).abs() <= 2.0 * f64::EPSILON * milliseconds;
    let start = number * milliseconds;
    if is_whole && start.abs() <= INTEGERS_MAX { start / 1000.0 } else { number * seconds }
}

/// The start of a step belongs to it even if the division is a few units of the last digit too low.
fn approximate_step(quotient: f64) -> f64 {
    let nearest = quotient.round();
    if (quotient - nearest).abs() <= TOLERANCE * quotient.abs() { nearest } else { quotient.floor() }
}
