//! The time that the shapes of a replica have for one load.
//!
//! They share the time of one query. Each shape and each row earns some of it back, so that any number of cheap shapes fits.
//! A refusal stops the updates of a shape, so only processor time counts: a server that stands still refuses nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_reql::{ErrorKind, ReqlError};

use super::{RestrictedLimits, limit_error};
use crate::deadlines::{Deadlines, Timed};
use crate::environment::terminated;
use crate::executor::Executor;
use crate::transaction::StatementCaller;

/// A shape earns the time of a query divided by this, so a small one loads even after a costly one.
const SHAPES_PER_QUERY: u32 = 200;

type Result<T> = std::result::Result<T, ReqlError>;

/// On whose behalf shapes are read, and what they may still use. Only restricted principals have a limit.
pub struct ShapeAllowance {
    pub(crate) caller: StatementCaller,
    deadlines: Arc<Deadlines>,
    processor_time: fn() -> Duration,
    time_left: Mutex<Duration>,
    /// The rows that have not earned their time yet.
    rows: AtomicU64,
}

/// How a part of the work has ended.
pub(crate) enum Spent<T> {
    Done(T),
    /// It was interrupted although it has time left, and must be repeated with this much time for waiting.
    Stalled {
        patience: Duration,
    },
}

impl Executor {
    /// Begins a load of shapes. `processor_time` returns how long the calling thread has computed.
    pub fn shape_allowance(
        &self,
        caller: StatementCaller,
        processor_time: fn() -> Duration,
    ) -> Arc<ShapeAllowance> {
        Arc::new(ShapeAllowance {
            time_left: Mutex::new(
                caller.restricted_limits().map_or(Duration::MAX, |limits| limits.duration_max),
            ),
            caller,
            deadlines: Arc::clone(&self.borrowed_services().deadlines),
            processor_time,
            rows: AtomicU64::new(0),
        })
    }
}

impl ShapeAllowance {
    pub(crate) fn count_shape(&self) {
        if let Some(RestrictedLimits { duration_max, .. }) = self.caller.restricted_limits() {
            let mut left = self.time_left.lock();
            *left = left.saturating_add(duration_max / SHAPES_PER_QUERY).min(duration_max);
        }
    }

    pub(crate) fn count_row(&self) {
        self.rows.fetch_add(1, Ordering::Relaxed);
    }

    /// Fails if the job has been ended, or the client is gone.
    pub(crate) fn check_cancelled(&self) -> Result<()> {
        if self.caller.cancel().is_cancelled() { Err(terminated(ErrorKind::OpFailed)) } else { Ok(()) }
    }

    /// Runs a part of the load. It gets the flag that interrupts it.
    pub(crate) fn spend<T>(&self, patience: Duration, work: impl FnOnce(&Cancel) -> T) -> Result<Spent<T>> {
        let left = *self.time_left.lock();
        let began = (self.processor_time)();
        let Timed { result, elapsed, is_late } = self.run_within(left.saturating_add(patience), work)?;
        let used = (self.processor_time)().saturating_sub(began);
        let Some(RestrictedLimits { duration_max, rows_read_max, .. }) = self.caller.restricted_limits()
        else {
            return Ok(Spent::Done(result));
        };

        // A row earns its share of a query that reads as many rows as it may.
        let share = self.rows.swap(0, Ordering::Relaxed) as f64 / rows_read_max.max(1) as f64;
        let earned = Duration::try_from_secs_f64(duration_max.as_secs_f64() * share).unwrap_or(duration_max);
        let left = left.saturating_add(earned).saturating_sub(used).min(duration_max);
        *self.time_left.lock() = left;

        if left.is_zero() {
            let seconds = duration_max.as_secs_f64();
            let limit = format!(
                "the shapes of a replica may compute for {seconds} s. Use an index, or simpler filters"
            );
            return Err(limit_error(&limit, false));
        }
        Ok(if is_late { Spent::Stalled { patience: elapsed * 2 } } else { Spent::Done(result) })
    }

    /// Evaluates changes within the time of a query. `None` if that was interrupted.
    pub(crate) fn spend_on_changes<T>(&self, work: impl FnOnce() -> T) -> Result<Option<T>> {
        let limit = self.caller.restricted_limits().map_or(Duration::MAX, |limits| limits.duration_max);
        let Timed { result, is_late, .. } = self.run_within(limit, |_| work())?;
        Ok((!is_late).then_some(result))
    }

    fn run_within<T>(&self, limit: Duration, work: impl FnOnce(&Cancel) -> T) -> Result<Timed<T>> {
        let timed = if self.caller.restricted_limits().is_some() {
            // A flag of its own, because the other shapes continue after an interruption.
            let cancel = Cancel::default();
            self.deadlines.run(&cancel, limit, || cancel.scope(|| work(&cancel)))?
        } else {
            let cancel = self.caller.cancel();
            Timed { result: cancel.scope(|| work(cancel)), elapsed: Duration::ZERO, is_late: false }
        };

        // A rule or a filter that was interrupted may have hidden its row.
        self.check_cancelled()?;
        Ok(timed)
    }
}
