//! Running the calls of a group in one transaction, and repeating them until it is committed.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_base::inline_budget;
use photondb_catalog::{Principal, State};
use photondb_reql::ReqlError;
use photondb_table::{Acknowledgement, Attempted, Durability, Precedence, TableError, Transaction};

use super::journal::JournalState;
use super::setup::Creations;
use super::writes::Writes;
use super::{Access, Documents, Result, reql};
use crate::error::EvalError;
use crate::executor::Executor;

/// Time after which a group takes no further call, in microseconds.
const GROUP_DURATION_MAX_US: u64 = 50_000;
/// Size of the writes after which a group takes no further call, in bytes.
const GROUP_WRITES_BYTES_MAX: usize = 4 << 20;
/// Maximum number of times that a group stops for tables to be created.
const CREATIONS_MAX: usize = 1024;

/// A call of a procedure that may write.
pub trait GroupCall {
    /// On whose behalf it runs.
    fn principal(&self) -> &Principal;

    /// Runs it, perhaps several times. If it fails, its writes are undone.
    fn run(&self, documents: &mut Documents) -> Result<Bytes>;
}

/// The result of a committed group.
pub struct GroupOutcome {
    /// The results of the first calls, and of at least one. The other calls have not run.
    pub results: Vec<Result<Bytes>>,
    /// What the log must reach before the results are sent.
    pub acknowledgement: Acknowledgement,
    /// The journal rows that have got events.
    pub journals: Vec<JournalState>,
}

type Committed<T> = (T, Acknowledgement, Vec<JournalState>);

/// What the attempts of a group have learned.
struct Attempts {
    defers: bool,
    creations: Creations,
}

/// How an attempt has ended, unless it has failed.
enum Ending<T> {
    Committed(Committed<T>),
    Conflict,
    /// Tables have to be created first.
    NeedsTables,
    /// Its writes cannot be deferred.
    NeedsDirectWrites,
}

impl Executor {
    /// Runs calls in their order in one transaction, and commits it. It does not wait for the log. An error is that of
    /// all calls.
    pub fn write_group(&self, mut calls: &[impl GroupCall]) -> Result<GroupOutcome> {
        let first = calls.first().ok_or_else(|| ReqlError::internal("A group has no calls."))?;
        let (results, acknowledgement, journals) = self.write_documents(first.principal(), |documents| {
            let results = documents.run_calls(calls);
            // The later calls wait for the next group, so that the limit of creations is that of a single call.
            if documents.writes().is_ok_and(|writes| writes.creations.is_waiting()) {
                calls = &calls[..results.len()];
            }
            results
        })?;
        Ok(GroupOutcome { results, acknowledgement, journals })
    }

    pub(super) fn write_documents<T>(
        &self,
        principal: &Principal,
        mut work: impl FnMut(&mut Documents) -> T,
    ) -> Result<Committed<T>> {
        let services = self.services();
        let mut attempts = Attempts { defers: true, creations: Creations::default() };
        let (mut created, mut creations) = (Acknowledgement::default(), 0);
        while creations < CREATIONS_MAX {
            match self.attempt_until_no_conflict(principal, &mut attempts, &mut work)? {
                Ending::Committed((result, acknowledgement, journals)) => {
                    return Ok((result, acknowledgement.and(created), journals));
                }
                Ending::Conflict => break,
                Ending::NeedsTables => {
                    inline_budget::before_waiting().map_err(reql)?;
                    created =
                        Acknowledgement::of(attempts.creations.create(&services.catalog), Durability::Hard);
                    creations += 1;
                }
                Ending::NeedsDirectWrites => attempts.defers = false,
            }
        }
        services.transactions.metrics.conflicts.fetch_add(1, Ordering::Relaxed);
        Err(ReqlError::op_failed("The tables of this request kept changing.  Nothing was written."))
    }

    fn attempt_until_no_conflict<T>(
        &self,
        principal: &Principal,
        attempts: &mut Attempts,
        work: &mut impl FnMut(&mut Documents) -> T,
    ) -> Result<Ending<T>> {
        let services = self.services();
        // Loaded before each transaction begins, so that this has the trees of all these tables.
        let mut state = services.catalog.state();
        let first = Arc::new(services.tables.begin().ok_or_else(no_transactions)?);
        let repeated = first.repeat(Precedence::AfterConflicts, |transaction, _| {
            match self.attempt(Arc::clone(transaction), Arc::clone(&state), principal, attempts, work) {
                Ok(Ending::Conflict) => {
                    services.transactions.metrics.retries.fetch_add(1, Ordering::Relaxed);
                    state = services.catalog.state();
                    Attempted::Conflict
                }
                ending => Attempted::Done(ending),
            }
        });

        match repeated {
            Err(TableError::Conflict) => Ok(Ending::Conflict),
            ending => ending.map_err(reql)?,
        }
    }

    fn attempt<T>(
        &self,
        transaction: Arc<Transaction>,
        state: Arc<State>,
        principal: &Principal,
        attempts: &mut Attempts,
        work: &mut impl FnMut(&mut Documents) -> T,
    ) -> Result<Ending<T>> {
        let services = self.services();
        let creations = std::mem::take(&mut attempts.creations);
        let writes = Writes::new(transaction, services.clock.now_seconds(), attempts.defers, creations);
        let mut documents =
            Documents::new(services, state, principal.clone(), Access::Writing(Box::new(writes)));
        let result = work(&mut documents);
        let Documents { services, access: Access::Writing(mut writes), .. } = documents else {
            return Err(no_transactions());
        };
        // A procedure may have ignored that it has exceeded the budget of its thread.
        inline_budget::before_steps(1).map_err(reql)?;
        let mut is_conflict = false;
        if !writes.is_void() {
            match writes.write_journals().and_then(|journals| writes.flush().map(|()| journals)) {
                Ok(journals) => match writes.transaction().commit() {
                    Ok(acknowledgement) => {
                        services.watches.invalidate(writes.touched.keys());
                        return Ok(Ending::Committed((result, acknowledgement, journals)));
                    }
                    Err(TableError::Conflict | TableError::NoTable(_)) => is_conflict = true,
                    Err(error) => return Err(reql(EvalError::of_write(error))),
                },
                Err(_) if writes.is_void() => {}
                Err(error) => return Err(error),
            }
        }

        let ending = if writes.creations.is_waiting() {
            Ending::NeedsTables
        } else if is_conflict || writes.transaction().has_conflict() || !attempts.defers {
            Ending::Conflict
        } else {
            Ending::NeedsDirectWrites
        };
        attempts.creations = std::mem::take(&mut writes.creations);
        Ok(ending)
    }
}

impl Documents {
    fn run_calls(&mut self, calls: &[impl GroupCall]) -> Vec<Result<Bytes>> {
        let began_us = self.services.clock.monotonic_us();
        let mut results = Vec::with_capacity(calls.len());
        for call in calls {
            self.principal = call.principal().clone();
            let mark = self.mark();
            let result = self.begin_call().and_then(|()| call.run(self));
            if result.is_err() {
                self.undo(mark);
            }
            results.push(result);
            let is_full = self.writes().is_ok_and(|writes| writes.bytes >= GROUP_WRITES_BYTES_MAX)
                || self.services.clock.monotonic_us().saturating_sub(began_us) >= GROUP_DURATION_MAX_US;
            if is_full || self.is_void() {
                break;
            }
        }
        results
    }
}

fn no_transactions() -> ReqlError {
    ReqlError::op_failed("The tables of this database have no transactions.")
}
