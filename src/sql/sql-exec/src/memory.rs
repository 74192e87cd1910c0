//! Accounts for the memory of the operators that are not DataFusion's.

use std::sync::Arc;

use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::context::MemoryBudget;
use crate::stream::CHUNK_BYTES;

/// Memory is taken from the budget in multiples of this, so that small amounts cost nothing.
const STEP_BYTES: usize = 16 * 1024;

/// What an entry of a hash table takes beside its key.
pub(crate) const ENTRY_BYTES: usize = 64;

/// A part of a budget, which is given back when it is dropped.
pub(crate) struct Reservation {
    budget: Arc<dyn MemoryBudget>,
    used_bytes: usize,
    reserved_bytes: usize,
}

impl Reservation {
    pub fn new(budget: &Arc<dyn MemoryBudget>) -> Self {
        Self { budget: Arc::clone(budget), used_bytes: 0, reserved_bytes: 0 }
    }

    pub fn used_bytes(&self) -> usize {
        self.used_bytes
    }

    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.resize(self.used_bytes + bytes)
    }

    /// Accounts for a chunk that is being computed. One of the usual size is free, because the operator that gets
    /// it may hold the whole budget, and spills only then.
    #[inline]
    pub fn grow_in_flight(&mut self, bytes: usize) -> Result<()> {
        self.used_bytes += bytes;
        if self.used_bytes > 4 * CHUNK_BYTES { self.resize(self.used_bytes) } else { Ok(()) }
    }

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

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.reserved_bytes > 0 {
            self.budget.release(self.reserved_bytes);
        }
    }
}

pub(crate) fn out_of_memory() -> Error {
    Error::new(SqlState::OUT_OF_MEMORY, "out of memory: the statement needs more than its limit")
        .with_hint("Read fewer rows or columns, or raise the memory limit of queries.")
}

pub(crate) fn row_bytes(row: &[Value]) -> usize {
    size_of::<Vec<Value>>() + row.iter().map(Value::size_bytes).sum::<usize>()
}
