//! The memory of a statement, and parts of it.

use std::fmt;
use std::sync::Arc;

use super::STEP_BYTES;
use crate::{Error, Result, SqlState};

/// Up to this size, rows on their way from one operator to the next are free.
const IN_FLIGHT_BYTES_MAX: usize = 4 << 20;

/// The memory that a statement may use.
pub trait MemoryBudget: Send + Sync {
    /// Takes some bytes, or returns false and takes none. A refusal is not final: the statement may spill and go on.
    fn try_reserve(&self, bytes: usize) -> bool;

    /// Gives back bytes that were taken.
    fn release(&self, bytes: usize);
}

/// A part of a budget, which is given back when it is dropped.
pub struct Reservation {
    pub(super) budget: Arc<dyn MemoryBudget>,
    used_bytes: usize,
    reserved_bytes: usize,
}

impl Reservation {
    /// An empty part.
    pub fn new(budget: &Arc<dyn MemoryBudget>) -> Self {
        Self { budget: Arc::clone(budget), used_bytes: 0, reserved_bytes: 0 }
    }

    /// Its size.
    pub fn used_bytes(&self) -> usize {
        self.used_bytes
    }

    /// Adds bytes, unless they exceed the budget.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.resize(self.used_bytes + bytes)
    }

    /// Accounts for a chunk that is being computed. One of the usual size is free, because the operator that gets
    /// it may hold the whole budget, and spills only then.
    #[inline]
    pub fn grow_in_flight(&mut self, bytes: usize) -> Result<()> {
        self.used_bytes += bytes;
        if self.used_bytes > IN_FLIGHT_BYTES_MAX { self.resize(self.used_bytes) } else { Ok(()) }
    }

    /// Sets the size, unless that exceeds the budget.
    pub fn resize(&mut self, bytes: usize) -> Result<()> {
        let target = bytes - bytes % STEP_BYTES;
        if target < self.reserved_bytes {
            self.budget.release(self.reserved_bytes - target);
        } else if target > self.reserved_bytes && !self.budget.try_reserve(target - self.reserved_bytes) {
            return Err(out_of_memory());
        }
        self.reserved_bytes = target;
        self.used_bytes = bytes;
        Ok(())
    }
}

impl fmt::Debug for Reservation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} bytes", self.used_bytes)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.reserved_bytes > 0 {
            self.budget.release(self.reserved_bytes);
        }
    }
}

/// The error for a statement that exceeds its budget.
pub fn out_of_memory() -> Error {
    Error::new(SqlState::OUT_OF_MEMORY, "out of memory: the statement needs more than its limit")
        .with_hint("Use fewer or smaller values, or raise the memory limit of queries.")
}
