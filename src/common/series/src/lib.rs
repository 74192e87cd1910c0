//! Statistics on series of numbers: percentiles, moving averages, rates, resampling, correlation and
//! spectra.
//!
//! Invariants:
//! * The order of the input has no effect on a result, not even that of points with the same time.
//! * Functions accept all finite numbers. If a result is too large for a number, it is infinite.
//! * Times in whole milliseconds, and times that are whole numbers, are exact.
//! * A result that is not defined is `None`, never NaN.
//!
//! Does not know about: documents, queries, memory limits.

#![deny(missing_docs)]

mod average;
mod calendar;
mod correlation;
mod fourier;
mod percentile;
mod point;
mod rate;
mod resample;
mod spectrum;
mod step;
mod time;
mod windows;

pub use average::{exponential_average, moving_average};
pub use calendar::Calendar;
pub use correlation::correlation;
pub use percentile::percentiles;
pub use point::{Point, sort};
pub use rate::rate;
pub use resample::{Bucket, BucketMethod, Gaps, Steps, StepsError};
pub use spectrum::{UnevenTimes, Wave, spectrum, spectrum_bytes};
pub use step::{approximate_start, start_of_step, step_of};
pub use windows::{WindowError, Windows};
