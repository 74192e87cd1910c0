//! The time and the rows that a query has left. Rows are only counted for restricted users.
//!
//! Their query runs on one thread at a time, and its allowance belongs to that thread while it runs. The time in which a
//! cursor waits for its client does not count, nor does the work of a changefeed once it is open.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, inline_budget};
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{Acknowledgement, Budget, TableError};

use super::{RestrictedLimits, limit_error};
use crate::deadlines::{Deadlines, Timed};
use crate::request::{Answer, Failure, Outcome, ResultStream, has_written};
use crate::time_limit::TimeLimit;

thread_local! {
    /// The rows that are left to the restricted query on this thread.
    static ROWS: Cell<Option<RowsLeft>> = const { Cell::new(None) };
}

/// A negative number means that the limit is exceeded.
#[derive(Clone, Copy)]
struct RowsLeft {
    read: i64,
    written: i64,
}

/// What a query may use in all.
#[derive(Clone, Copy)]
pub(crate) enum Limits {
    Restricted(RestrictedLimits),
    Time(TimeLimit),
}

/// What a query may still use.
pub(crate) struct Allowance {
    limits: Limits,
    deadlines: Arc<Deadlines>,
    cancel: Cancel,
    time_left: Duration,
    rows_left: Option<RowsLeft>,
}

/// Counts rows that the query of this thread reads, if it is restricted.
pub(crate) fn count_read(rows: usize) -> Result<(), TableError> {
    count(rows, |left| &mut left.read)
}

/// Counts rows that the query of this thread is about to write, if it is restricted.
pub(crate) fn count_written(rows: usize) -> Result<(), TableError> {
    count(rows, |left| &mut left.written)
}

/// Fails like [`count_written`], but counts nothing if the rows are allowed. For a write whose parts are counted later.
pub(crate) fn check_written(rows: usize) -> Result<(), TableError> {
    let is_too_many = ROWS.get().is_some_and(|left| left.written.saturating_sub_unsigned(rows as u64) < 0);
    if is_too_many { count_written(rows) } else { Ok(()) }
}

/// Runs one attempt of a transaction. If the server has to repeat it, its rows do not count twice.
pub(crate) fn attempt<T>(work: impl FnOnce() -> Result<T, ReqlError>) -> Result<T, ReqlError> {
    let before = RowsMark::now();
    let result = work();
    before.rewind();
    result
}

/// The rows that the query of this thread had left before work that the server may repeat.
#[derive(Clone, Copy)]
pub(crate) struct RowsMark(Option<RowsLeft>);

impl RowsMark {
    pub(crate) fn now() -> Self {
        Self(ROWS.get())
    }

    /// Gives back the rows that were counted since, unless they have exceeded a limit.
    pub(crate) fn rewind(self) {
        if ROWS.get().is_some_and(|left| !left.is_exceeded()) {
            ROWS.set(self.0);
        }
    }
}

fn count(rows: usize, counter: impl FnOnce(&mut RowsLeft) -> &mut i64) -> Result<(), TableError> {
    let Some(mut left) = ROWS.get() else { return Ok(()) };
    let counter = counter(&mut left);
    *counter = counter.saturating_sub_unsigned(rows as u64);
    ROWS.set(Some(left));
    if !left.is_exceeded() {
        return Ok(());
    }
    // A query that runs inline starts again on a worker, with the same flag.
    if inline_budget::before_waiting().is_ok()
        && let Some(cancel) = Cancel::current()
    {
        cancel.terminate();
    }
    // The allowance replaces this error by one that names the limit.
    Err(TableError::Cancelled)
}

impl RowsLeft {
    fn is_exceeded(self) -> bool {
        self.read < 0 || self.written < 0
    }
}

impl Allowance {
    pub(crate) fn new(limits: RestrictedLimits, deadlines: Arc<Deadlines>, cancel: Cancel) -> Self {
        Self::of(Limits::Restricted(limits), deadlines, cancel)
    }

    pub(crate) fn of(limits: Limits, deadlines: Arc<Deadlines>, cancel: Cancel) -> Self {
        let signed = |rows: u64| i64::try_from(rows).unwrap_or(i64::MAX);
        let (time_left, rows_left) = match limits {
            Limits::Restricted(limits) => {
                let rows =
                    RowsLeft { read: signed(limits.rows_read_max), written: signed(limits.rows_written_max) };
                (limits.duration_max, Some(rows))
            }
            Limits::Time(limit) => (limit.duration, None),
        };
        Self { limits, deadlines, cancel, time_left, rows_left }
    }

    /// Starts a query. The rest of the allowance passes to its cursor.
    pub(crate) fn start(
        mut self,
        start: impl FnOnce() -> Result<Answer, Failure>,
    ) -> Result<Answer, Failure> {
        let (started, refusal) =
            self.spend(start).map_err(|error| Failure::new(error, Acknowledgement::default()))?;
        if let Some(limit) = refusal {
            // Even a result is discarded: a rule that was interrupted has hidden its row.
            let may_have_written = self.is_outcome_unknown(&started);
            let acknowledgement =
                started.map_or_else(|failure| failure.acknowledgement, |answer| answer.acknowledgement);
            return Err(Failure {
                error: limit_error(&limit, may_have_written || has_written(acknowledgement)),
                acknowledgement,
            });
        }
        let mut answer = started?;
        if let Outcome::Stream(stream) = answer.outcome {
            answer.outcome = Outcome::Stream(Box::new(LimitedStream { stream, allowance: self }));
        }
        Ok(answer)
    }

    /// Whether a query that was stopped may have writes that the local log does not show: on their way to another
    /// group, or in an open transaction.
    fn is_outcome_unknown(&self, started: &Result<Answer, Failure>) -> bool {
        let has_failed =
            started.as_ref().is_err_and(|failure| failure.error.kind != ErrorKind::OpIndeterminate);
        matches!(self.limits, Limits::Time(limit) if limit.may_write) && !has_failed
    }

    /// Runs a part of the query. Also returns the limit that it has exceeded.
    pub(crate) fn spend<T>(&mut self, work: impl FnOnce() -> T) -> Result<(T, Option<String>), ReqlError> {
        /// Restores the allowance of the thread, also after a panic.
        struct Restore(Option<RowsLeft>);
        impl Drop for Restore {
            fn drop(&mut self) {
                ROWS.set(self.0);
            }
        }
        let _restore = Restore(ROWS.replace(self.rows_left));
        let Timed { result, elapsed, is_late } = match self.limits {
            // Its budget keeps such work short, so it need not take the lock that all deadlines share.
            Limits::Time(_) if inline_budget::is_inline() => self.deadlines.measure(work),
            _ => self.deadlines.run(&self.cancel, self.time_left, work)?,
        };
        self.time_left = self.time_left.saturating_sub(elapsed);
        self.rows_left = ROWS.get();
        Ok((result, self.exceeded_limit(is_late)))
    }

    /// The time limit, if no time is left.
    pub(crate) fn exceeded_time(&self) -> Option<String> {
        self.exceeded_limit(self.time_left.is_zero())
    }

    fn exceeded_limit(&self, is_late: bool) -> Option<String> {
        let RestrictedLimits { rows_read_max, rows_written_max, duration_max, .. } = match self.limits {
            Limits::Restricted(limits) => limits,
            Limits::Time(_) if !is_late => return None,
            Limits::Time(limit) => {
                let seconds = limit.duration.as_secs_f64();
                return Some(format!(
                    "this query may run for {seconds} s. Use an index, or raise the run option `query_timeout`"
                ));
            }
        };

        let rows_left = self.rows_left?;
        let limit = if rows_left.written < 0 {
            format!("write {rows_written_max} rows. Write fewer at a time")
        } else if rows_left.read < 0 {
            format!("read {rows_read_max} rows. Use an index, or `limit`")
        } else if is_late {
            format!("run for {} s. Use an index, or work on fewer rows", duration_max.as_secs_f64())
        } else {
            return None;
        };
        Some(format!("a query may {limit}"))
    }
}

/// The rows of a query with limits.
struct LimitedStream {
    stream: Box<dyn ResultStream>,
    allowance: Allowance,
}

impl ResultStream for LimitedStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        let rows_before = out.len();
        let (more, refusal) = self.allowance.spend(|| self.stream.next_batch(budget, out))?;
        if let Limits::Time(limit) = self.allowance.limits
            && limit.is_per_batch
            && out.len() > rows_before
        {
            self.allowance.time_left = limit.duration;
        }

        // Batches may be so short that no deadline is noticed while they run.
        let is_late = self.allowance.time_left.is_zero() && more == Ok(true);
        let Some(limit) = refusal.or_else(|| self.allowance.exceeded_limit(is_late)) else { return more };
        out.truncate(rows_before);
        Err(limit_error(&limit, self.stream.follows_writes()))
    }

    fn follows_writes(&self) -> bool {
        self.stream.follows_writes()
    }
}
