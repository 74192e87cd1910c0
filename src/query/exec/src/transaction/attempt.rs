//! One attempt of a transaction: running queries on its fork, committing it, and beginning the next one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use photondb_base::{TableId, inline_budget};
use photondb_catalog::Catalog;
use photondb_datum::Datum;
use photondb_reql::{Ast, Constraint, Entity, ErrorKind, Reason, ReqlError};
use photondb_table::{Acknowledgement, Budget, Precedence, RefusedRow, TableError, Transaction, Turn};

use super::chance::Chance;
use super::{Caller, KEPT_ANSWER_BYTES_MAX, Start, conflict};
use crate::environment::{QueryServices, cancelled};
use crate::error::{EvalError, Result as EvalResult};
use crate::memory::{MemoryBudget, Purpose, Reservation};
use crate::request::{Answer, Outcome, ResultStream};
use crate::tables::CursorGuard;

/// The fields of a result in a receipt, of which it has one.
const KEPT_ATOM: &str = "atom";
const KEPT_ROWS: &str = "rows";
/// A receipt adds levels of its own to a value, and must stay readable.
const KEPT_DEPTH_MAX: usize = 100;

/// One attempt of a transaction, with its memory.
#[derive(Clone)]
pub(super) struct Attempt {
    pub(super) transaction: Arc<Transaction>,
    budget: Arc<MemoryBudget>,
    memory: Arc<Mutex<Reservation>>,
}

/// The transaction of a running query.
pub(crate) struct QueryTransaction {
    attempt: Attempt,
    /// The error of the first function that has refused a row.
    row_error: Mutex<Option<EvalError>>,
    /// The error of a write that may be incomplete. The query fails even if it catches it.
    failure: Mutex<Option<EvalError>>,
    /// The tables that were written under row rules, with the version of these.
    rules: Mutex<BTreeMap<TableId, u64>>,
    guard: Mutex<Option<CursorGuard>>,
}

/// The complete result of a query.
pub(super) struct Results {
    pub(super) value: ResultValue,
    profile: Option<Datum>,
}

pub(super) enum ResultValue {
    Atom(Datum),
    Rows(Rows),
}

/// The rows of a stream, which was read to its end.
pub(super) struct Rows {
    pub(super) rows: std::vec::IntoIter<Datum>,
    _memory: Reservation,
    guard: Option<CursorGuard>,
}

/// The error of a commit, which says whether its outcome is unknown.
pub fn commit_error(error: TableError) -> ReqlError {
    if matches!(error, TableError::NoTable(_)) {
        return ReqlError::op_failed("A table of the transaction was dropped.  Nothing was written.")
            .because(Reason::Dropped(Entity::Table));
    }
    EvalError::of_write(error).without_location()
}

/// Nothing was written, so the outcome is known.
fn cancelled_before_commit(caller: Caller<'_>) -> ReqlError {
    ReqlError::op_failed(cancelled(caller.cancel).message()).because(Reason::Cancelled)
}

/// A private fork of the newest state.
pub(super) fn fork(services: &QueryServices) -> Result<Transaction, ReqlError> {
    services
        .tables
        .begin()
        .ok_or_else(|| ReqlError::op_failed("The tables of this database have no transactions."))
}

impl Attempt {
    pub(super) fn begin(services: &QueryServices, budget: Arc<MemoryBudget>) -> Result<Self, ReqlError> {
        Ok(Self::new(Arc::new(fork(services)?), budget))
    }

    fn new(transaction: Arc<Transaction>, budget: Arc<MemoryBudget>) -> Self {
        let memory = Arc::new(Mutex::new(Reservation::new(Purpose::Transaction)));
        Self { transaction, budget, memory }
    }

    pub(super) fn changes(&self) -> usize {
        self.transaction.changes()
    }

    /// Runs a query. If it fails, its writes are undone. `chance` replaces the time and the random numbers of the server.
    pub(super) fn run(
        &self,
        services: &QueryServices,
        ast: &Ast,
        chance: Option<&Arc<Chance>>,
        start: Start<'_>,
    ) -> Result<Results, ReqlError> {
        let savepoint = self.transaction.savepoint();
        let catalog = services.catalog.as_ref();
        let (services, context) = self.services(services, chance);
        let answer = start(Arc::new(services)).map_err(|failure| failure.error);
        let results = answer.and_then(|answer| self.complete(answer, ast, &context)).and_then(|results| {
            context.finish().map_err(|error| error.into_reql(ast))?;
            context.check_rules(catalog).map(|()| results)
        });
        results.map_err(|mut error| {
            self.transaction.roll_back_to(savepoint);
            if error.kind == ErrorKind::OpIndeterminate {
                error.kind = ErrorKind::OpFailed;
            }
            error
        })
    }

    /// The services for one query on the fork.
    pub(super) fn services(
        &self,
        services: &QueryServices,
        chance: Option<&Arc<Chance>>,
    ) -> (QueryServices, Arc<QueryTransaction>) {
        let context = QueryTransaction {
            attempt: self.clone(),
            row_error: Mutex::default(),
            failure: Mutex::default(),
            rules: Mutex::default(),
            guard: Mutex::default(),
        };
        let context = Arc::new(context);
        let mut services = QueryServices {
            tables: services.tables.in_transaction(Arc::clone(&self.transaction)),
            transaction: Some(Arc::clone(&context)),
            ..services.clone()
        };
        if let Some(chance) = chance {
            services.clock = chance.clone();
            services.random = chance.clone();
        }
        (services, context)
    }

    /// Begins the next attempt.
    pub(super) fn restart(&mut self) {
        *self = Self::new(Arc::new(self.transaction.successor()), Arc::clone(&self.budget));
    }

    /// Continues with an attempt that has the same writes.
    pub(super) fn continue_with(&mut self, transaction: Transaction) {
        self.transaction = Arc::new(transaction);
    }

    fn complete(
        &self,
        Answer { outcome, profile, .. }: Answer,
        ast: &Ast,
        context: &QueryTransaction,
    ) -> Result<Results, ReqlError> {
        let value = match outcome {
            Outcome::Atom(value) => ResultValue::Atom(value),
            Outcome::Stream(stream) => {
                ResultValue::Rows(Rows { guard: context.guard.lock().take(), ..self.read_all(stream, ast)? })
            }
            Outcome::Feed(_) => return Err(ReqlError::internal("A transaction has opened a changefeed.")),
        };
        Ok(Results { value, profile })
    }

    /// Reads a stream to its end, because the commit must know everything that was read.
    fn read_all(&self, mut stream: Box<dyn ResultStream>, ast: &Ast) -> Result<Rows, ReqlError> {
        let (mut rows, mut memory) = (Vec::new(), Reservation::new(Purpose::Rows));
        loop {
            let start = rows.len();
            let more = stream.next_batch(&Budget::default(), &mut rows)?;
            let bytes = rows[start..].iter().map(|row| size_of::<Datum>() + row.memory_bytes()).sum();
            memory.grow(&self.budget, bytes).map_err(|error| error.into_reql(ast))?;
            if !more {
                return Ok(Rows { rows: rows.into_iter(), _memory: memory, guard: None });
            }
        }
    }

    /// Counts what the fork has grown by towards the memory limit.
    fn charge(&self) -> EvalResult<()> {
        let mut memory = self.memory.lock();
        let missing = self.transaction.memory_bytes().saturating_sub(memory.used_bytes());
        memory.grow(&self.budget, missing)
    }

    pub(super) fn commit(&self, caller: Caller<'_>) -> Result<Acknowledgement, ReqlError> {
        if caller.cancel.is_cancelled() {
            return Err(cancelled_before_commit(caller));
        }
        let acknowledgement = caller.cancel.scope(|| self.transaction.commit().map_err(commit_error))?;
        // A query that only reads may have exceeded the budget of its thread, and will run again.
        if inline_budget::before_change().is_ok() {
            caller.services.transactions.metrics.commits.fetch_add(1, Ordering::Relaxed);
        }
        Ok(acknowledgement)
    }

    /// Runs `work`, and repeats it with a new attempt after each conflict. It learns whether it is repeated.
    pub(super) fn repeat<T>(
        &mut self,
        caller: Caller<'_>,
        precedence: Precedence,
        mut work: impl FnMut(&Self, bool) -> Result<T, ReqlError>,
    ) -> Result<T, ReqlError> {
        let metrics = &caller.services.transactions.metrics;
        let first = Arc::clone(&self.transaction);
        let attempt = |transaction: &Arc<Transaction>, turn: Turn| {
            let is_repeated = turn != Turn::First;
            if is_repeated {
                metrics.retries.fetch_add(1, Ordering::Relaxed);
                *self = Self::new(Arc::clone(transaction), Arc::clone(&self.budget));
            }
            transaction.attempted(work(self, is_repeated))
        };

        // The waits between the attempts can be cancelled, too.
        let repeated = caller.cancel.scope(|| first.repeat(precedence, attempt));
        match repeated {
            Ok(result) => result,
            Err(TableError::Conflict) => {
                metrics.conflicts.fetch_add(1, Ordering::Relaxed);
                Err(conflict("its tables kept changing.  Nothing was written."))
            }
            Err(TableError::Cancelled) => Err(cancelled_before_commit(caller)),
            Err(error) => Err(EvalError::from(error).without_location()),
        }
    }
}

impl QueryTransaction {
    /// The services for a statement within this query, whose failure may be caught.
    pub(super) fn nested_services(&self, services: &QueryServices) -> QueryServices {
        self.attempt.services(services, None).0
    }

    /// Sets what is checked when the client fetches the rows of the result.
    pub(crate) fn guard_rows(&self, guard: Option<CursorGuard>) {
        *self.guard.lock() = guard;
    }

    /// Keeps the error of a function that has refused a row, of which the table only passes on the message.
    pub(crate) fn note_row_error(&self, error: &EvalError) {
        self.row_error.lock().get_or_insert_with(|| error.clone());
    }

    /// Notes the version of the row rules under which a table is written.
    pub(crate) fn note_rules(&self, table: TableId, version: u64) {
        self.rules.lock().entry(table).or_insert(version);
    }

    /// Fails if a write of the query has failed, or the transaction has no memory for it.
    pub(crate) fn finish(&self) -> EvalResult<()> {
        self.failure.lock().take().map_or_else(|| self.attempt.charge(), Err)
    }

    /// Fails if the query has written under rules that have been replaced since.
    pub(crate) fn check_rules(&self, catalog: &Catalog) -> Result<(), ReqlError> {
        let current = |table| Some(catalog.state().table_by_id(table)?.rules.as_ref()?.version);
        match self.rules.lock().iter().all(|(table, version)| current(*table) == Some(*version)) {
            true => Ok(()),
            false => Err(conflict("the rules of a table have changed.  Nothing was written.")),
        }
    }

    /// Turns the first refused row of a write into an error, and counts the memory of the write.
    pub(crate) fn check_write(&self, refusal: Option<RefusedRow>) -> EvalResult<()> {
        let Some(refusal) = refusal else {
            return self.attempt.charge().map_err(|error| self.fail(error));
        };
        // The function may have failed for a later row than the first refused one.
        let original = self.row_error.lock().take().filter(|error| error.message() == refusal.message);
        let mut error = original.unwrap_or_else(|| refusal.into());
        if error.reason() == Reason::Other {
            error = error.because(Reason::Violation(Constraint::Other));
        }
        Err(self.fail(error))
    }

    /// Makes the query fail with the error of a write.
    pub(crate) fn fail(&self, error: EvalError) -> EvalError {
        self.failure.lock().get_or_insert_with(|| error.clone());
        error
    }
}

impl Results {
    /// The result as one value, for a receipt. `None` if it is too large for one.
    pub(super) fn to_kept(&self) -> Option<Datum> {
        let (kind, values) = match &self.value {
            ResultValue::Atom(value) => (KEPT_ATOM, std::slice::from_ref(value)),
            ResultValue::Rows(rows) => (KEPT_ROWS, rows.rows.as_slice()),
        };
        let fits = values.iter().map(Datum::packed_bytes).sum::<usize>() <= KEPT_ANSWER_BYTES_MAX
            && values.iter().all(|value| value.depth() <= KEPT_DEPTH_MAX);
        fits.then(|| Datum::object([(kind, Datum::array(values.to_vec()))]))
    }

    /// Reads what [`Results::to_kept`] has returned.
    pub(super) fn from_kept(kept: &Datum) -> Result<Self, ReqlError> {
        let values = |kind| Some(kept.get(kind)?.as_array()?.to_vec());
        let value = match (values(KEPT_ATOM).as_deref(), values(KEPT_ROWS)) {
            (Some([value]), _) => ResultValue::Atom(value.clone()),
            (_, Some(rows)) => {
                let memory = Reservation::new(Purpose::Rows);
                ResultValue::Rows(Rows { rows: rows.into_iter(), _memory: memory, guard: None })
            }
            _ => return Err(ReqlError::internal("The answer in a receipt is malformed.")),
        };
        Ok(Self { value, profile: None })
    }

    pub(super) fn into_answer(self, acknowledgement: Acknowledgement) -> Answer {
        let outcome = match self.value {
            ResultValue::Atom(value) => Outcome::Atom(value),
            ResultValue::Rows(rows) => Outcome::Stream(Box::new(rows)),
        };
        Answer { outcome, acknowledgement, profile: self.profile }
    }
}

impl ResultStream for Rows {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        if let Some(guard) = &self.guard {
            guard.check()?;
        }
        let mut bytes = 0;
        for row in self.rows.by_ref().take(budget.rows_max.max(1)) {
            bytes += row.packed_bytes();
            out.push(row);
            if bytes >= budget.bytes_max {
                break;
            }
        }
        Ok(self.rows.len() > 0)
    }
}
