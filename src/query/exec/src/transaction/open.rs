//! A transaction of several queries, between its beginning and its commit.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use photondb_base::{Cancel, Clock};
use photondb_catalog::Principal;
use photondb_reql::{Reason, ReqlError};
use photondb_table::{Acknowledgement, Precedence};
use uuid::Uuid;

use super::attempt::{Attempt, Results};
use super::chance::Chance;
use super::history::History;
use super::replay::{Step, record, replay};
use super::{Caller, HeldMemory, Statement, TransactionLimits, TransactionMetrics};
use crate::environment::cancelled;
use crate::memory::MemoryBudget;

/// Interval at which a query that waits for its turn checks whether it was cancelled.
const TURN_POLL: Duration = Duration::from_millis(50);

/// An open transaction.
pub(super) struct OpenTransaction {
    pub(super) id: Uuid,
    pub(super) principal: Principal,
    limits: TransactionLimits,
    clock: Arc<dyn Clock>,
    began_us: u64,
    pub(super) budget: Arc<MemoryBudget>,
    activity: Mutex<Activity>,
    /// Locked by the query whose turn it is.
    work: Mutex<Work>,
}

/// What other threads can see while a query runs.
struct Activity {
    running: Option<Cancel>,
    last_used_us: u64,
    queries: u64,
    changes: u64,
}

pub(super) struct Work {
    /// `None` before the first query, which takes the snapshot.
    attempt: Option<Attempt>,
    history: History<Step>,
}

/// The state of an open transaction, for system tables.
#[derive(Clone, Debug)]
pub struct TransactionStatus {
    /// Its id.
    pub id: Uuid,
    /// Who has begun it.
    pub principal: Principal,
    /// When it ends by itself.
    pub limits: TransactionLimits,
    /// Time since its beginning.
    pub duration: Duration,
    /// Time since its last query. Zero while one runs.
    pub idle: Duration,
    /// Number of its queries.
    pub queries: u64,
    /// Number of its changes of documents.
    pub changes: u64,
    /// Memory of its changes and queries.
    pub memory_bytes: usize,
}

/// How a query has ended.
pub(super) enum QueryEnd {
    /// With its result, or with an error that has undone only this query.
    Answered(Result<Results, ReqlError>),
    /// With an error after which the transaction cannot go on.
    Broken(ReqlError),
}

impl OpenTransaction {
    pub(super) fn new(
        id: Uuid,
        principal: Principal,
        limits: TransactionLimits,
        clock: Arc<dyn Clock>,
        budget: MemoryBudget,
        metrics: Arc<TransactionMetrics>,
    ) -> Self {
        let began_us = clock.monotonic_us();
        let activity = Mutex::new(Activity { running: None, last_used_us: began_us, queries: 0, changes: 0 });
        let budget = Arc::new(budget);
        let history = History::new(HeldMemory::of_transaction(&budget), metrics);
        let work = Mutex::new(Work { attempt: None, history });
        Self { id, principal, limits, clock, began_us, budget, activity, work }
    }

    pub(super) fn status(&self) -> TransactionStatus {
        let activity = self.activity.lock();
        let since = |us: u64| Duration::from_micros(self.clock.monotonic_us().saturating_sub(us));
        TransactionStatus {
            id: self.id,
            principal: self.principal.clone(),
            limits: self.limits,
            duration: since(self.began_us),
            idle: if activity.running.is_some() { Duration::ZERO } else { since(activity.last_used_us) },
            queries: activity.queries,
            changes: activity.changes,
            memory_bytes: self.budget.usage().used_bytes(),
        }
    }

    pub(super) fn note_running(&self, cancel: &Cancel) {
        self.activity.lock().running = Some(cancel.clone());
    }

    pub(super) fn note_progress(&self, queries: u64, changes: u64) {
        let mut activity = self.activity.lock();
        activity.queries = queries;
        activity.changes = changes;
    }

    pub(super) fn note_idle(&self) {
        let mut activity = self.activity.lock();
        activity.running = None;
        activity.last_used_us = self.clock.monotonic_us();
    }

    /// Stops the query that is running.
    pub(super) fn interrupt(&self) {
        self.activity.lock().running.iter().for_each(Cancel::terminate);
    }

    /// Waits until no other query of the transaction is running.
    pub(super) fn take_turn(&self, cancel: &Cancel) -> Result<Turn<'_>, ReqlError> {
        loop {
            if let Some(work) = self.work.try_lock_for(TURN_POLL) {
                self.note_running(cancel);
                return Ok(Turn { transaction: self, work });
            }
            if cancel.is_cancelled() {
                return Err(ReqlError::op_failed(cancelled(cancel).message()).because(Reason::Cancelled));
            }
        }
    }
}

/// The right to use a transaction, for one query.
pub(super) struct Turn<'a> {
    transaction: &'a OpenTransaction,
    work: MutexGuard<'a, Work>,
}

impl Turn<'_> {
    fn take_attempt(&mut self, caller: Caller<'_>) -> Result<Attempt, ReqlError> {
        if let Some(attempt) = self.work.attempt.take() {
            return Ok(attempt);
        }
        let attempt = Attempt::begin(caller.services, Arc::clone(&self.transaction.budget))?;

        // Without one moment, its commit validates what it has read.
        drop(attempt.transaction.pin_partitions());
        Ok(attempt)
    }

    pub(super) fn run(&mut self, caller: Caller<'_>, statement: Statement) -> QueryEnd {
        self.try_run(caller, statement).map_or_else(QueryEnd::Broken, QueryEnd::Answered)
    }

    fn try_run(
        &mut self,
        caller: Caller<'_>,
        statement: Statement,
    ) -> Result<Result<Results, ReqlError>, ReqlError> {
        let mut attempt = self.take_attempt(caller)?;
        let (result, chance) = attempt.repeat(caller, Precedence::Never, |attempt, is_repeated| {
            if is_repeated {
                replay(&mut self.work.history, caller, attempt)?;
            }
            let chance = Chance::new(caller.services);
            Ok((statement.run(caller, attempt, &chance), chance))
        })?;
        record(&mut self.work.history, Step { statement, chance }, &result)?;
        let mut activity = self.transaction.activity.lock();
        activity.queries += 1;
        activity.changes = attempt.changes() as u64;
        self.work.attempt = Some(attempt);
        Ok(result)
    }

    pub(super) fn commit(mut self, caller: Caller<'_>) -> Result<Acknowledgement, ReqlError> {
        self.take_attempt(caller)?.repeat(caller, Precedence::AfterConflicts, |attempt, is_repeated| {
            if is_repeated {
                replay(&mut self.work.history, caller, attempt)?;
            }
            attempt.commit(caller)
        })
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.transaction.note_idle();
    }
}
