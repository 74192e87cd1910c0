//! Counts values, syntax trees and plans towards the limits of a statement while they are being built.
//!
//! The limits belong to the thread that does the work, because they must reach the callbacks of libraries and the
//! allocator's counters. Outside of a [`scope`], nothing is limited.

mod measurement;
mod reservation;

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Instant;

use photondb_base::{Cancel, inline_budget};

pub(crate) use self::measurement::slow_checkpoint;
pub use self::measurement::{checkpoint, measure, set_allocation_counter, unmeasured};
pub use self::reservation::{MemoryBudget, Reservation, out_of_memory};
use crate::{Error, Result, SqlState};

/// Memory is counted in steps of this size, so that small amounts cost nothing.
const STEP_BYTES: usize = 16 << 10;
/// This much is not taken from the budget, all of which a sort may hold until it spills.
const FREE_BYTES: usize = 1 << 20;
/// Bytes that are built in one step of the inline budget.
const INLINE_STEP_BYTES: usize = 64;

thread_local! {
    static LIMITS: RefCell<Option<Limits>> = const { RefCell::new(None) };
}

struct Limits {
    memory: Reservation,
    counted_bytes: usize,
    cancel: Cancel,
    deadline: Option<Instant>,
}

/// Runs work within a budget. It is cancelled by the flag, or at the deadline.
pub fn scope<T>(
    budget: &Arc<dyn MemoryBudget>,
    cancel: &Cancel,
    deadline: Option<Instant>,
    work: impl FnOnce() -> T,
) -> T {
    let limits =
        Limits { memory: Reservation::new(budget), counted_bytes: 0, cancel: cancel.clone(), deadline };
    with_limits(Some(limits), work)
}

/// Runs a conversion whose caller would take the error of a limit for an answer.
pub fn unlimited<T>(work: impl FnOnce() -> T) -> T {
    unmeasured(|| with_limits(None, work))
}

fn with_limits<T>(limits: Option<Limits>, work: impl FnOnce() -> T) -> T {
    /// Restores the enclosing limits, also after a panic.
    struct Restore(Option<Limits>);

    impl Drop for Restore {
        fn drop(&mut self) {
            LIMITS.set(self.0.take());
        }
    }

    let _restore = Restore(LIMITS.replace(limits));
    work()
}

/// Fails if the work was cancelled, or if these further steps are too many for the thread of a connection.
#[inline]
pub fn check_time(steps: usize) -> Result<()> {
    LIMITS.with_borrow(|limits| {
        let Some(Limits { cancel, deadline, .. }) = limits else { return Ok(()) };
        if cancel.is_cancelled() || deadline.is_some_and(|deadline| deadline <= Instant::now()) {
            return Err(Error::new(SqlState::QUERY_CANCELED, "canceling statement due to user request"));
        }
        inline_budget::before_steps(steps).map_err(|error| Error::internal(error.to_string()))
    })
}

/// Fails unless there are memory and time left for a value of this size.
#[inline]
pub fn check_room(bytes: usize) -> Result<()> {
    Tally::default().add(bytes)
}

/// Counts memory that outlives the scope. `None` if nothing needs to be counted.
pub fn hold(bytes: usize) -> Result<Option<Reservation>> {
    LIMITS.with_borrow(|limits| {
        let Some(limits) = limits.as_ref().filter(|_| bytes > FREE_BYTES) else { return Ok(None) };
        let mut memory = Reservation::new(&limits.memory.budget);
        memory.grow(bytes - FREE_BYTES)?;
        Ok(Some(memory))
    })
}

/// Collects items, and fails as soon as they exceed the limits.
pub fn collect<T, C: FromIterator<T>>(
    items: impl IntoIterator<Item = Result<T>>,
    size_bytes: impl Fn(&T) -> usize,
) -> Result<C> {
    let mut tally = Tally::default();
    let count = |item: Result<T>| {
        let item = item?;
        tally.add(size_bytes(&item))?;
        Ok(item)
    };
    items.into_iter().map(count).collect()
}

/// The size of something that is being built. It counts until it is dropped, which must be within the same scope.
#[derive(Default)]
pub struct Tally {
    bytes: usize,
    counted_bytes: usize,
}

impl Tally {
    /// Adds bytes. Fails if no memory or no time is left.
    #[inline]
    pub fn add(&mut self, bytes: usize) -> Result<()> {
        self.resize(self.bytes.saturating_add(bytes))
    }

    #[inline]
    fn resize(&mut self, bytes: usize) -> Result<()> {
        self.bytes = bytes;
        if bytes.abs_diff(self.counted_bytes) < STEP_BYTES {
            return Ok(());
        }
        check_time(bytes.saturating_sub(self.counted_bytes) / INLINE_STEP_BYTES)?;
        self.count(bytes)
    }

    #[cold]
    fn count(&mut self, bytes: usize) -> Result<()> {
        LIMITS.with_borrow_mut(|limits| {
            if let Some(limits) = limits {
                let total = limits.counted_bytes.saturating_sub(self.counted_bytes).saturating_add(bytes);
                limits.memory.resize(total.saturating_sub(FREE_BYTES))?;
                limits.counted_bytes = total;
            }
            self.counted_bytes = bytes;
            Ok(())
        })
    }
}

impl Drop for Tally {
    #[inline]
    fn drop(&mut self) {
        if self.counted_bytes > 0 {
            // Shrinking cannot fail.
            drop(self.count(0));
        }
    }
}
