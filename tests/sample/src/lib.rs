//! Slow test suites run as samples, unless `PHOTONDB_LONG=1` is set, as in `.ci/run long`.
//!
//! Invariants: a sample is the same in every run, and the output of the test says that it is a sample.
//!
//! Does not know about: any suite.

use std::fmt::Display;
use std::io::Write;
use std::panic::Location;

/// The variable that selects full runs.
const LONG_VARIABLE: &str = "PHOTONDB_LONG";
/// The variable with the seed of a long run. `.ci/run long` sets it at random, and prints it.
const SEED_VARIABLE: &str = "PROPTEST_RNG_SEED";
/// The seed of all samples.
const SAMPLE_SEED: u64 = 1;

/// Whether suites run in full.
///
/// # Panics
/// If the variable has a value other than 0 or 1.
pub fn is_long() -> bool {
    match std::env::var_os(LONG_VARIABLE) {
        None => false,
        Some(value) if value == "0" => false,
        Some(value) if value == "1" => true,
        Some(value) => panic!("{LONG_VARIABLE} must be 0 or 1, not {value:?}"),
    }
}

/// Returns how many `items` a test uses: `full` in a long run, otherwise `sample`.
#[track_caller]
pub fn size<T: Display>(sample: T, full: T, items: &str) -> T {
    if is_long() {
        return full;
    }
    report(&format!("uses {sample} of {full} {items}"));
    sample
}

/// Whether the caller leaves out `part`, which only runs in a long run. A whole test is marked as ignored instead.
#[track_caller]
#[must_use]
pub fn omits(part: &str) -> bool {
    if is_long() {
        return false;
    }
    report(&format!("leaves out {part}"));
    true
}

/// Returns a fixed seed for a sample. A long run uses the seed of its property tests, so one number repeats all of it.
///
/// # Panics
/// If that seed is not a number.
pub fn seed() -> u64 {
    match std::env::var(SEED_VARIABLE) {
        Ok(text) if is_long() => {
            text.parse().unwrap_or_else(|_| panic!("{SEED_VARIABLE} must be a number, not {text:?}"))
        }
        _ => SAMPLE_SEED,
    }
}

#[track_caller]
fn report(text: &str) {
    let line = format!("sample: {} {text} ({LONG_VARIABLE}=1 runs all)\n", Location::caller().file());
    // The test runner hides what `eprintln!` prints in tests that pass.
    std::io::stderr().write_all(line.as_bytes()).expect("standard error is open");
}
