//! Applies the limits of a caller to the work on its statements, at the host and at the server of its connection.

use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_exec::{RestrictedLimits, StatementAllowance, StatementCaller, StatementMemory, limit_error};
use photondb_reql::ReqlError;
use photondb_server::Context;
use photondb_server::access::request_too_large;
use photondb_sql_value::budget::{self, MemoryBudget};
use photondb_sql_value::{Result, SqlState, Value};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

use crate::errors::from_reql;
use crate::request::row_bytes;
use crate::statement::INLINE_TEXT_BYTES_MAX;

/// Writing a larger row may take long.
const SMALL_ROW_BYTES_MAX: usize = 32 << 10;
/// After a conversion that took longer, the next one is expected to be slow too.
const QUICK_CONVERSION_MAX: Duration = Duration::from_millis(1);

struct Budget(StatementMemory);

impl MemoryBudget for Budget {
    fn try_reserve(&self, bytes: usize) -> bool {
        self.0.try_reserve(bytes)
    }

    fn release(&self, bytes: usize) {
        self.0.release(bytes);
    }
}

/// The memory of a statement at its host.
pub(crate) fn memory_of(caller: &StatementCaller) -> Arc<dyn MemoryBudget> {
    Arc::new(Budget(caller.memory_budget()))
}

/// The time, the rows and the memory that a statement has left at its host.
pub(crate) struct Allowance {
    time_and_rows: StatementAllowance,
    pub(crate) memory: Arc<dyn MemoryBudget>,
    cancel: Cancel,
}

impl Allowance {
    pub(crate) fn new(caller: &StatementCaller) -> Self {
        Self { time_and_rows: caller.allowance(), memory: memory_of(caller), cancel: caller.cancel().clone() }
    }

    /// Runs a part of the statement. Fails if that exceeds the time or the rows.
    pub(crate) fn spend<T>(&mut self, work: impl FnOnce() -> T) -> Result<T, ReqlError> {
        self.time_and_rows.spend(|| budget::scope(&self.memory, &self.cancel, None, work))
    }
}

/// The memory and the time for parsing a text, reading parameters or writing a result.
pub struct ConversionLimits {
    pub(crate) memory: Arc<dyn MemoryBudget>,
    pub(crate) restricted: Option<RestrictedLimits>,
    pub(crate) cancel: Cancel,
    spent: Duration,
    was_slow: bool,
}

impl ConversionLimits {
    pub(crate) fn new(context: &Context, principal: &Principal, memory_limit: Option<usize>) -> Self {
        Self::within(context, context.restricted_limits(principal), memory_limit)
    }

    pub(crate) fn within(
        context: &Context,
        restricted: Option<RestrictedLimits>,
        memory_limit: Option<usize>,
    ) -> Self {
        let memory = StatementMemory::new(Arc::clone(&context.process.memory), memory_limit, restricted);
        Self {
            memory: Arc::new(Budget(memory)),
            restricted,
            cancel: Cancel::default(),
            spent: Duration::ZERO,
            was_slow: false,
        }
    }

    /// The memory limit of a restricted user, in bytes.
    pub fn restricted_bytes_max(&self) -> Option<usize> {
        self.restricted.map(|limits| limits.memory_bytes_max)
    }

    /// Fails if the user may not send a request of this size.
    pub fn check_request(&self, bytes: usize) -> Result<()> {
        match self.restricted {
            Some(limits) if bytes > limits.request_bytes_max => {
                Err(from_reql(request_too_large(limits.request_bytes_max)))
            }
            _ => Ok(()),
        }
    }

    /// Reads values from input of this size.
    pub fn decode<T>(&mut self, input_bytes: usize, work: impl FnOnce() -> Result<T>) -> Result<T> {
        self.convert(|| input_bytes > INLINE_TEXT_BYTES_MAX, work)
    }

    /// Writes a row.
    pub fn encode<T>(&mut self, row: &[Value], work: impl FnOnce() -> Result<T>) -> Result<T> {
        self.convert(|| row_bytes(row) > SMALL_ROW_BYTES_MAX, work)
    }

    /// Other connections leave this thread while a restricted user may need it for long.
    fn convert<T>(&mut self, is_large: impl FnOnce() -> bool, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let has_other_threads = || {
            Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
        };
        if self.restricted.is_some() && (self.was_slow || is_large()) && has_other_threads() {
            block_in_place(|| self.run(work))
        } else {
            self.run(work)
        }
    }

    /// Runs a part of the work on this thread.
    pub(crate) fn run<T>(&mut self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let Some(RestrictedLimits { duration_max, .. }) = self.restricted else {
            return budget::scope(&self.memory, &self.cancel, None, work);
        };
        let began = Instant::now();
        let deadline = began.checked_add(duration_max.saturating_sub(self.spent));
        let result = budget::scope(&self.memory, &self.cancel, deadline, || {
            budget::check_time(0).and_then(|()| work())
        });
        let elapsed = began.elapsed();
        self.spent += elapsed;
        self.was_slow = elapsed > QUICK_CONVERSION_MAX;
        match result {
            Err(error) if error.state() == SqlState::QUERY_CANCELED && self.spent >= duration_max => {
                let limit = format!(
                    "a query may run for {} s. Use fewer or smaller values",
                    duration_max.as_secs_f64()
                );
                Err(from_reql(limit_error(&limit, false)))
            }
            result => result,
        }
    }
}
