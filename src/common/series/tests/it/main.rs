//! The integration tests of `photondb-series`.

mod calendar;
mod exact_times;
mod odd_input;
mod reference;
