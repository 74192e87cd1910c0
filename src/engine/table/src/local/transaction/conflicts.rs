//! The one loop that repeats work after a conflict.
//!
//! Optimistic attempts alone would let a long transaction starve among short writes. So later attempts run while the other
//! writers of their tables wait.

use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_storage::StorageError;

use super::Transaction;
use crate::error::TableError;
use crate::limits::{TRANSACTION_ATTEMPTS_MAX, TRANSACTION_FIRST_ATTEMPT_ALONE};

/// Whether other writers wait for the later attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precedence {
    /// They do. Each attempt must end with its commit, and must not write outside of its transaction.
    AfterConflicts,
    /// They do not. For work after which the client goes on, and for that of restricted users, who must not be able to stall
    /// a table.
    Never,
}

/// How an attempt runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    /// For the first time, beside other writers.
    First,
    /// Again, beside other writers.
    Again,
    /// Again, while other writers wait.
    Alone,
}

/// How an attempt has ended.
#[derive(Debug)]
pub enum Attempted<T> {
    /// With its result, which may be an error.
    Done(T),
    /// It has written nothing, and has to run again.
    Conflict,
}

impl<T> From<Result<T, TableError>> for Attempted<Result<T, TableError>> {
    fn from(result: Result<T, TableError>) -> Self {
        match result {
            Err(TableError::Conflict) => Self::Conflict,
            result => Self::Done(result),
        }
    }
}

/// Calls `attempt` until it has no conflict. Fails with [`TableError::Conflict`] after [`TRANSACTION_ATTEMPTS_MAX`] attempts.
/// [`Transaction::repeat`] also provides the transactions.
pub fn repeat_after_conflicts<T>(
    precedence: Precedence,
    mut attempt: impl FnMut(Turn) -> Attempted<T>,
) -> Result<T, TableError> {
    for number in 1..=TRANSACTION_ATTEMPTS_MAX {
        let turn = if number == 1 {
            Turn::First
        } else if number < TRANSACTION_FIRST_ATTEMPT_ALONE || precedence == Precedence::Never {
            Turn::Again
        } else {
            // Closing the gates waits for the running writes.
            inline_budget::before_waiting().map_err(StorageError::from)?;
            Turn::Alone
        };

        if let Attempted::Done(result) = attempt(turn) {
            return Ok(result);
        }
    }
    Err(TableError::Conflict)
}

impl Transaction {
    /// Calls `attempt` with this transaction, and after each conflict with its next attempt, on the newest state. Fails like
    /// [`repeat_after_conflicts`].
    pub fn repeat<T>(
        self: Arc<Self>,
        precedence: Precedence,
        mut attempt: impl FnMut(&Arc<Self>, Turn) -> Attempted<T>,
    ) -> Result<T, TableError> {
        let mut current = self;
        repeat_after_conflicts(precedence, |turn| {
            // Behind closed gates, the last attempt could not wait. All others would fail at once, in the same way.
            if let Some(frozen) = current.stopped_by.get()
                && let Err(error) = frozen.wait_until_thawed()
            {
                return Attempted::Done(Err(error));
            }

            let _locks = match current.wait_for_commit_locks(precedence) {
                Ok(locks) => locks,
                Err(error) => return Attempted::Done(Err(error)),
            };

            let mut run = |transaction: Arc<Self>| (attempt(&transaction, turn), transaction);
            let (attempted, transaction) = match turn {
                Turn::First => run(Arc::clone(&current)),
                Turn::Again => run(Arc::new(current.restart())),
                Turn::Alone => current.restart_alone(|next| run(Arc::new(next))),
            };
            current = transaction;

            match attempted {
                Attempted::Done(result) => Attempted::Done(Ok(result)),
                Attempted::Conflict => Attempted::Conflict,
            }
        })?
    }

    /// The end of an attempt with this result, which is void if it has met a conflict.
    pub fn attempted<T>(&self, result: T) -> Attempted<T> {
        if self.has_conflict() { Attempted::Conflict } else { Attempted::Done(result) }
    }
}
