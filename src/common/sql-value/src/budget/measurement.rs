//! Limits for parsing and planning, whose memory only the allocator knows.
//!
//! `sqlparser`, the rewriting of plans and the order of values cannot report an error, so a [`checkpoint`] stops them by
//! unwinding to [`measure`]. This does not call the panic hook. Measured work must only change values of its own.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::OnceLock;

use super::{Tally, check_time};
use crate::{Error, Result};

/// Number of checkpoints after which the time is checked.
const TIME_CHECK_INTERVAL: usize = 16;
/// What these count as in the inline budget.
const INTERVAL_STEPS: usize = 4;

static ALLOCATION_COUNTER: OnceLock<fn() -> i64> = OnceLock::new();

thread_local! {
    static MEASUREMENT: RefCell<Option<Measurement>> = const { RefCell::new(None) };
}

struct Measurement {
    /// The value of the counter that stands for no memory.
    start: i64,
    memory: Tally,
    checkpoints: usize,
}

/// The payload with which a checkpoint unwinds.
struct Interruption(Error);

/// Sets the function that returns the bytes that the calling thread has allocated, less those that it has freed.
/// Without one, [`measure`] limits only time.
pub fn set_allocation_counter(counter: fn() -> i64) {
    ALLOCATION_COUNTER.get_or_init(|| counter);
}

fn allocated_bytes() -> i64 {
    ALLOCATION_COUNTER.get().map_or(0, |counter| counter())
}

fn bytes_since(start: i64) -> usize {
    usize::try_from(allocated_bytes() - start).unwrap_or(0)
}

fn measured_bytes() -> usize {
    MEASUREMENT
        .with_borrow(|measurement| measurement.as_ref().map_or(0, |running| bytes_since(running.start)))
}

/// Runs work until it ends, or exceeds the limits at a [`checkpoint`]. Also returns the memory that it has left allocated.
/// Of nested calls, the outermost one gets the error for a limit.
pub fn measure<T>(work: impl FnOnce() -> Result<T>) -> Result<(T, usize)> {
    let work = || {
        let before = measured_bytes();
        let value = work()?;
        Ok((value, measured_bytes().saturating_sub(before)))
    };
    if MEASUREMENT.with_borrow(Option::is_some) {
        return work();
    }
    MEASUREMENT.set(Some(Measurement { start: allocated_bytes(), memory: Tally::default(), checkpoints: 0 }));
    let outcome = catch_unwind(AssertUnwindSafe(work));
    MEASUREMENT.set(None);
    outcome.unwrap_or_else(|payload| match payload.downcast::<Interruption>() {
        Ok(interruption) => Err(interruption.0),
        Err(panic) => resume_unwind(panic),
    })
}

/// Runs a part of measured work that reads tables. It is not interrupted, and what it leaves in caches does not count.
pub fn unmeasured<T>(work: impl FnOnce() -> T) -> T {
    let Some(mut measurement) = MEASUREMENT.take() else { return work() };
    let before = allocated_bytes();
    let result = work();
    measurement.start += allocated_bytes() - before;
    MEASUREMENT.set(Some(measurement));
    result
}

/// Ends measured work if it has exceeded its limits. Does nothing elsewhere.
pub fn checkpoint() {
    check(TIME_CHECK_INTERVAL);
}

/// The same before a step that may take milliseconds.
pub(crate) fn slow_checkpoint() {
    check(1);
}

fn check(time_interval: usize) {
    let checked = MEASUREMENT.with_borrow_mut(|measurement| {
        let Some(Measurement { start, memory, checkpoints }) = measurement else { return Ok(()) };
        *checkpoints += 1;
        if checkpoints.is_multiple_of(time_interval) {
            check_time(INTERVAL_STEPS)?;
        }
        memory.resize(bytes_since(*start))
    });
    if let Err(error) = checked {
        resume_unwind(Box::new(Interruption(error)));
    }
}
