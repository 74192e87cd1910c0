//! The queries of an open transaction, kept so that they can be replayed on a newer state.
//!
//! A client decides what to send by the answers that it has received. If a replay gives the same answers, the client would
//! have sent the same queries, so the replay can take the place of the original.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use photondb_base::{Clock, Random};
use photondb_datum::{Datum, packed};
use photondb_reql::{Ast, ErrorKind, ReqlError};
use twox_hash::XxHash3_128;

use super::attempt::{Attempt, ResultValue, Results};
use super::{Caller, Statement, conflict};
use crate::environment::QueryServices;
use crate::memory::{MemoryBudget, Purpose, Reservation};

/// The time and the random numbers of a query, which are the same in each replay.
pub(super) struct Chance {
    now_seconds: f64,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    numbers: Mutex<Numbers>,
}

#[derive(Default)]
struct Numbers {
    drawn: Vec<u64>,
    /// How many of them the current run has used.
    used: usize,
}

impl Chance {
    pub(super) fn new(services: &QueryServices) -> Arc<Self> {
        let (clock, random) = (Arc::clone(&services.clock), Arc::clone(&services.random));
        Arc::new(Self { now_seconds: clock.now_seconds(), clock, random, numbers: Mutex::default() })
    }

    /// Begins a run, which gets the numbers of the earlier ones.
    pub(super) fn rewind(&self) {
        self.numbers.lock().used = 0;
    }
}

impl Clock for Chance {
    fn now_seconds(&self) -> f64 {
        self.now_seconds
    }

    fn monotonic_us(&self) -> u64 {
        self.clock.monotonic_us()
    }
}

impl Random for Chance {
    fn next_u64(&self) -> u64 {
        let Numbers { drawn, used } = &mut *self.numbers.lock();
        if *used == drawn.len() {
            drawn.push(self.random.next_u64());
        }
        *used += 1;
        drawn[*used - 1]
    }
}

/// A query with a hash of its answer.
struct Exchange {
    statement: Statement,
    chance: Arc<Chance>,
    answer: u128,
}

/// The queries of a transaction whose answers depend on documents.
pub(super) struct History {
    exchanges: Vec<Exchange>,
    memory: Reservation,
}

impl History {
    pub(super) fn new() -> Self {
        Self { exchanges: Vec::new(), memory: Reservation::new(Purpose::Transaction) }
    }

    /// Adds a query. Fails if there is no memory for it.
    pub(super) fn record(
        &mut self,
        statement: Statement,
        chance: Arc<Chance>,
        result: &Result<Results, ReqlError>,
        budget: &Arc<MemoryBudget>,
    ) -> Result<(), ReqlError> {
        let is_plan = statement.plan_only
            || statement.optargs.iter().any(|(name, value)| {
                name.as_str() == "explain" && statement.ast.constant(*value) == Some(&Datum::Bool(true))
            });
        let Some(answer) = hash(result).filter(|_| !is_plan) else { return Ok(()) };
        let ast = &statement.ast;
        let bytes = size_of::<Exchange>()
            + size_of::<Ast>()
            + ast.memory_bytes()
            + chance.numbers.lock().drawn.len() * size_of::<u64>();
        self.memory.grow(budget, bytes).map_err(|error| error.into_reql(ast))?;
        self.exchanges.push(Exchange { statement, chance, answer });
        Ok(())
    }

    /// Runs all queries in a new attempt. Fails with a conflict if one of them has another answer there.
    pub(super) fn replay(&self, caller: Caller<'_>, attempt: &Attempt) -> Result<(), ReqlError> {
        for Exchange { statement, chance, answer } in &self.exchanges {
            chance.rewind();
            let result = statement.run(caller, attempt, chance);
            match hash(&result) {
                // The caller begins another attempt.
                _ if attempt.has_conflict() => return Err(conflict("its tables have changed.")),
                Some(again) if again == *answer => {}
                None => drop(result?),
                Some(_) => {
                    caller.services.transactions.metrics.conflicts.fetch_add(1, Ordering::Relaxed);
                    return Err(conflict(
                        "another write has changed what it has read.  Nothing was written.",
                    ));
                }
            }
        }
        Ok(())
    }
}

/// A hash of an answer. `None` for errors that say nothing about documents, such as a limit or a cancellation.
fn hash(result: &Result<Results, ReqlError>) -> Option<u128> {
    let of_value = |value: &Datum| XxHash3_128::oneshot(&packed::encode(value));
    let chain =
        |before: u128, next: u128| XxHash3_128::oneshot([before, next].map(u128::to_le_bytes).as_flattened());
    match result.as_ref().map(|results| &results.value) {
        Ok(ResultValue::Atom(value)) => Some(of_value(value)),
        Ok(ResultValue::Rows(rows)) => Some(rows.rows.as_slice().iter().map(of_value).fold(0, chain)),
        Err(error)
            if matches!(error.kind, ErrorKind::QueryLogic | ErrorKind::NonExistence | ErrorKind::User) =>
        {
            Some(chain(1, XxHash3_128::oneshot(error.message.as_bytes())))
        }
        Err(_) => None,
    }
}
