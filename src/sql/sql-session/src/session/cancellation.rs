//! Stops the current statement at the request of its client, or after `statement_timeout`.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_sql_value::{Error, Result, SqlState};
use tokio::time::{Instant, timeout_at};

use crate::errors::cancelled;

/// Cancels the statement that a session is running. It has no effect on later ones.
#[derive(Clone, Default)]
pub struct Canceller(Arc<Mutex<Option<Cancel>>>);

impl Canceller {
    /// Makes the statement fail with SQLSTATE 57014, unless it ends first.
    pub fn cancel(&self) {
        if let Some(cancel) = &*self.0.lock() {
            cancel.cancel();
        }
    }
}

/// The flag and the deadline of the current statement. Dropping this cancels it.
#[derive(Default)]
pub(super) struct Cancellation {
    pub(super) canceller: Canceller,
    deadline: Option<Instant>,
}

impl Cancellation {
    pub(super) fn begin_statement(&mut self, timeout: Option<Duration>) {
        self.set_flag(Cancel::default());
        self.deadline = timeout.map(|timeout| Instant::now() + timeout);
    }

    /// Prepares for a fetch. `timeout` applies if the statement that opened the rows has ended.
    pub(super) fn resume(&mut self, timeout: Option<Duration>) -> Result<()> {
        self.deadline = self.deadline.or_else(|| Some(Instant::now() + timeout?));
        if self.flag().is_cancelled() { Err(self.explain(cancelled())) } else { Ok(()) }
    }

    pub(super) fn end_statement(&mut self) {
        *self.canceller.0.lock() = None;
        self.deadline = None;
    }

    pub(super) fn flag(&self) -> Cancel {
        self.canceller.0.lock().get_or_insert_default().clone()
    }

    pub(super) fn set_flag(&self, flag: Cancel) {
        *self.canceller.0.lock() = Some(flag);
    }

    /// Waits for work that obeys the flag, and sets that at the deadline.
    pub(super) async fn supervise<T>(
        &self,
        mut work: Pin<&mut impl Future<Output = Result<T>>>,
    ) -> Result<T> {
        let flag = self.flag();
        if flag.is_cancelled() || self.is_late() {
            return Err(self.explain(cancelled()));
        }
        if let Some(deadline) = self.deadline {
            match timeout_at(deadline, &mut work).await {
                Ok(result) => return result.map_err(|error| self.explain(error)),
                Err(_) => flag.cancel(),
            }
        }
        work.await.map_err(|error| self.explain(error))
    }

    fn is_late(&self) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= Instant::now())
    }

    fn explain(&self, error: Error) -> Error {
        if error.state() == SqlState::QUERY_CANCELED && self.is_late() {
            return Error::new(error.state(), "canceling statement due to statement timeout");
        }
        error
    }
}

impl Drop for Cancellation {
    fn drop(&mut self) {
        self.canceller.cancel();
    }
}
