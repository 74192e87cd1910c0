//! Runs the mutations of a replica at the leader: each as one transaction with its receipt, under the rules of its user.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_accounts::SECOND_FACTOR;
use photondb_base::Cancel;
use photondb_catalog::{Principal, State};
use photondb_datum::Datum;
use photondb_exec::{RestrictedLimits, StatementTransaction, limit_error};
use photondb_reql::{Reason, ReqlError};
use photondb_sync::limits::MUTATION_ROWS_MAX;
use photondb_sync::{
    Answer, AttemptTime, ClientMessage, Doubts, Mutation, MutationLimits, Receipt, Rejection, RejectionKind,
    ServerMessage, Verdict,
};
use photondb_table::Acknowledgement;

use super::processor_time;
use super::writes::{MissingRow, Stop, write_all};
use crate::auth::now_ms;
use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::durability::wait_for_log;
use crate::procedures::LeaderCall;

pub(super) const PROCEDURE: &str = "mutations";
/// Time after which a call begins no further mutation.
const CALL_DURATION: Duration = Duration::from_millis(250);
/// Maximum number of attempts of a mutation in one call, while the server is too slow to finish it.
const ATTEMPTS_MAX: u32 = 4;

/// Answers at least the first mutation of a push.
#[derive(Default)]
pub(super) struct Mutations {
    doubts: Arc<Mutex<Doubts>>,
}

/// The maximum number of rows in a mutation.
pub(super) fn rows_max(limits: Option<RestrictedLimits>) -> usize {
    limits.map_or(MUTATION_ROWS_MAX, |limits| MUTATION_ROWS_MAX.min(limits.rows_written_max as usize))
}

impl LeaderCall for Mutations {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            let deposed = || {
                ReqlError::op_failed("The server no longer leads its cluster.").because(Reason::LeaderLost)
            };
            let database = context.led_database().ok_or_else(deposed)?;
            let limits = database.executor.restricted_limits(principal);
            let runner = Runner {
                database: Arc::clone(&database),
                principal: principal.clone(),
                rows_max: rows_max(limits),
                time_limit: limits.map_or(Duration::MAX, |limits| limits.duration_max),
                doubts: Arc::clone(&self.doubts),
            };
            let (answers, acknowledgement) =
                context.on_worker(principal, limits, move || runner.run_first(&request)).await??;
            wait_for_log(&database, acknowledgement).await?;
            Ok(ServerMessage::Answers(answers).encode()?.into())
        })
    }
}

struct Runner {
    database: Arc<OpenDatabase>,
    principal: Principal,
    rows_max: usize,
    /// The processor time of a mutation.
    time_limit: Duration,
    doubts: Arc<Mutex<Doubts>>,
}

impl Runner {
    /// Runs about as much as one query of the user may write.
    fn run_first(&self, request: &[u8]) -> Result<(Vec<Answer>, Acknowledgement), ReqlError> {
        let ClientMessage::Push(push) = ClientMessage::parse(request)? else {
            return Err(ReqlError::client("Expected a push."));
        };
        let began = Instant::now();
        let mut answers = Vec::new();
        let mut acknowledgement = Acknowledgement::default();
        let mut rows = 0;
        for mutation in &push.mutations {
            let (answer, stored) = self.run_once(mutation, push.age_ms)?;
            answers.push(answer);
            acknowledgement = acknowledgement.and(stored);
            rows += if mutation.call.is_some() { self.rows_max } else { mutation.writes.len() };
            if rows >= self.rows_max || began.elapsed() > CALL_DURATION {
                break;
            }
        }
        Ok((answers, acknowledgement))
    }

    fn run_once(&self, mutation: &Mutation, age_ms: u64) -> Result<(Answer, Acknowledgement), ReqlError> {
        let caller = self.database.executor.statement_caller(self.principal.clone(), Cancel::default(), None);
        caller.begin()?.repeat(&caller, true, |transaction, _| {
            let answer = match self.stored_answer(transaction, mutation.id, age_ms)? {
                Some(answer) => answer,
                None => {
                    let answer = self.attempt(transaction, mutation)?;
                    self.receipt(mutation.id).attach(transaction.fork(), &answer, now_ms());
                    answer
                }
            };
            Ok((answer, transaction.commit(&caller)?))
        })?
    }

    fn receipt(&self, mutation: u128) -> Receipt {
        Receipt::of(&self.principal.uid().unwrap_or_default(), mutation)
    }

    /// Whether the user has a second factor, which this session has not shown yet.
    fn awaits_code(&self) -> bool {
        self.principal.auth().get(SECOND_FACTOR) == Some(Datum::Bool(false))
    }

    fn stored_answer(
        &self,
        transaction: &StatementTransaction,
        mutation: u128,
        age_ms: u64,
    ) -> Result<Option<Answer>, ReqlError> {
        let found = self.receipt(mutation).find(transaction.fork().trees().as_ref(), age_ms);
        found.map_err(|error| ReqlError::op_failed(error.to_string()))
    }

    /// Writes the rows on the fork, or none of them.
    fn attempt(&self, transaction: &StatementTransaction, mutation: &Mutation) -> Result<Answer, ReqlError> {
        let limits = MutationLimits { rows_max: self.rows_max, ..MutationLimits::default() };
        if let Err(message) = limits.check(mutation.writes.len(), 0) {
            return Ok(Err(RejectionKind::Invalid.with(&message)));
        }
        for needed in &mutation.needs {
            if let Some(Err(_)) = self.stored_answer(transaction, *needed, 0)? {
                return Ok(Err(RejectionKind::Conflict.with("It changes a row whose insert was rejected.")));
            }
        }

        let before = self.database.catalog.state();
        let Err(stop) = self.write_in_time(transaction, mutation) else { return Ok(Ok(())) };
        self.judge(mutation, stop, &before).map(Err)
    }

    /// Only processor time counts towards the limit, so a server that stands still rejects nothing.
    fn write_in_time(&self, transaction: &StatementTransaction, mutation: &Mutation) -> Result<(), Stop> {
        // With the margin, one attempt usually proves that a mutation is too costly.
        let mut deadline = self.time_limit.saturating_add(self.time_limit / 4);
        for attempt in 1..=ATTEMPTS_MAX {
            let began = Instant::now();
            let computed_before = processor_time();
            let Err(stop) = self.write_within(deadline, transaction, mutation) else { return Ok(()) };
            let time = AttemptTime {
                elapsed: began.elapsed(),
                computed: processor_time().saturating_sub(computed_before),
            };

            if time.is_cut_short(deadline, self.time_limit) {
                deadline = deadline.saturating_mul(2);
            } else if time.elapsed >= deadline {
                let limit = format!("a write may compute for {} s", self.time_limit.as_secs_f64());
                return Err(Stop::Failed(limit_error(&limit, false)));
            } else if attempt > 1 || !time.has_stalled() {
                return Err(stop);
            }
        }
        Err(Stop::Failed(ReqlError::op_failed("The server is too busy to finish a write in time.")))
    }

    fn write_within(
        &self,
        deadline: Duration,
        transaction: &StatementTransaction,
        mutation: &Mutation,
    ) -> Result<(), Stop> {
        // A limit cancels this caller. The receipt is committed nevertheless.
        let caller = self
            .database
            .executor
            .statement_caller(self.principal.clone(), Cancel::default(), None)
            .with_time_limit(deadline);
        let start = transaction.fork().savepoint();
        let missing = if self.awaits_code() { MissingRow::MayAppear } else { MissingRow::IsGone };
        let write = || transaction.run(&caller, None, |tables| write_all(&tables, mutation, missing));
        let written = caller.allowance().spend(write).flatten().map_err(Stop::Failed).flatten();
        if written.is_err() {
            transaction.fork().roll_back_to(start);
        }
        written
    }

    /// The rejection of a failed mutation, or the error that delays it. It has begun with the metadata `before`.
    fn judge(&self, mutation: &Mutation, stop: Stop, before: &State) -> Result<Rejection, ReqlError> {
        let error = match stop {
            Stop::Rejected(rejection) => return Ok(rejection),
            Stop::Failed(error) => error,
        };

        let after = self.database.catalog.state();
        let names = || mutation.writes.iter().map(|write| &write.table);
        if matches!(error.reason, Reason::Missing(_))
            && names().any(|table| after.table(&table.database, &table.name).is_err())
        {
            return Ok(RejectionKind::Invalid.with(&error.message));
        }

        // While declarations change, rows must meet the old and the new ones, though only one of them will stay.
        let is_changing = |state: &State| {
            let mut tables = names().filter_map(|table| state.table(&table.database, &table.name).ok());
            tables.any(|table| table.proposal.is_some() || !table.leftovers().is_empty())
        };
        let mut doubts = self.doubts.lock();
        if (is_changing(before) || is_changing(&after))
            && !doubts.gives_up(self.receipt(mutation.id), now_ms())
        {
            return Err(ReqlError::op_failed("The table is being altered.").because(Reason::Conflict));
        }

        // After a login, the replica sends its outbox while the user is still typing the code.
        if self.awaits_code()
            && Verdict::of(&error) == Verdict::Lasting(RejectionKind::Denied)
            && doubts.waits_for_code(self.receipt(mutation.id), now_ms())
        {
            let message = "A write waits for a code of the second factor.";
            return Err(ReqlError::op_failed(message).because(Reason::Conflict));
        }
        doubts.judge(self.receipt(mutation.id), error, now_ms())
    }
}
