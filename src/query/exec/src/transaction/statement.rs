//! The limits and transactions of statements that another evaluator runs, as that of SQL.
//!
//! The evaluator keeps its statements in a [`History`], and runs them again after a conflict.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, inline_budget};
use photondb_catalog::{Catalog, CatalogBranch, Principal};
use photondb_datum::Datum;
use photondb_reql::{Ast, ErrorKind, ReqlError};
use photondb_table::{Acknowledgement, Precedence, RebaseError, Shards, Transaction};

use super::Caller;
use super::attempt::Attempt;
use super::chance::Chance;
use super::history::History;
use super::idempotency::IdempotencyKey;
use super::open::OpenTransaction;
use super::registry::Transactions;
use crate::environment::{Environment, EvaluationOptions, QueryServices};
use crate::error::EvalError;
use crate::executor::Executor;
use crate::memory::{MemoryBudget, MemoryUse, Purpose, QUERY_MEMORY_BYTES_MIN, Reservation, StatementMemory};
use crate::restricted::allowance::Allowance;
use crate::restricted::{RestrictedLimits, limit_error};
use crate::tables::StatementTables;

type Result<T> = std::result::Result<T, ReqlError>;

/// On whose behalf a statement runs, and within which limits.
#[derive(Clone)]
pub struct StatementCaller {
    services: Arc<QueryServices>,
    options: Arc<EvaluationOptions>,
    principal: Principal,
    limits: Option<RestrictedLimits>,
    cancel: Cancel,
    memory: Arc<MemoryUse>,
}

/// The time and the rows that a statement has left. Only restricted principals have such limits.
pub struct StatementAllowance {
    allowance: Option<Allowance>,
    cancel: Cancel,
}

/// The time and the random numbers of a statement, which are the same in each replay.
pub struct StatementChance(Arc<Chance>);

/// Memory that counts towards a limit until this is dropped.
pub struct HeldMemory {
    budget: Arc<MemoryBudget>,
    reservation: Reservation,
}

/// One attempt of a transaction. Dropping it rolls it back.
pub struct StatementTransaction(Attempt);

/// The entry of a transaction among the open ones, where administrators and time limits can end it.
pub struct TransactionEntry {
    transactions: Arc<Transactions>,
    open: Arc<OpenTransaction>,
}

impl Executor {
    /// Begins a statement. A `memory_limit` replaces the server's default, within the range that the server allows.
    pub fn statement_caller(
        &self,
        principal: Principal,
        cancel: Cancel,
        memory_limit: Option<usize>,
    ) -> StatementCaller {
        self.caller_with(self.restricted_limits(&principal), principal, cancel, memory_limit)
    }

    /// The same for a part of another caller's statement, with whose memory and definitions it runs.
    pub fn caller_within(
        &self,
        outer: &StatementCaller,
        principal: Principal,
        memory_limit: Option<usize>,
    ) -> StatementCaller {
        let is_restricted = !principal.is_admin() && outer.catalog().state().is_restricted(&principal);
        let limits = is_restricted.then(|| *outer.services.restricted_limits.read());
        self.caller_with(limits, principal, outer.cancel.clone(), memory_limit).into_part_of(outer)
    }

    /// The same for a function that runs with the rights of its owner, and within the memory limit of its caller.
    pub fn caller_as_owner(&self, outer: &StatementCaller, owner: Principal) -> StatementCaller {
        self.caller_within(outer, owner, Some(outer.budget(Arc::default()).bytes_max()))
    }

    /// The caller of a write that knows no SQL, for its triggers.
    pub fn caller_of(&self, tables: &StatementTables) -> Result<StatementCaller> {
        let env = tables.env();
        let query = env.query().map_err(reql)?;
        let (principal, bytes_max) = (query.principal.clone(), env.memory.bytes_max());
        let caller =
            self.caller_with(query.restricted_limits(), principal, env.cancel.clone(), Some(bytes_max));
        Ok(StatementCaller { memory: Arc::clone(env.memory.usage()), ..caller })
    }

    fn caller_with(
        &self,
        limits: Option<RestrictedLimits>,
        principal: Principal,
        cancel: Cancel,
        memory_limit: Option<usize>,
    ) -> StatementCaller {
        let executor = if limits.is_some() { self.for_restricted() } else { self };
        let services = executor.services();
        let mut options = Arc::clone(executor.default_options());
        if let Some(bytes) = memory_limit {
            let allowed = bytes.max(QUERY_MEMORY_BYTES_MIN).min(services.memory.limits().query_bytes_max);
            Arc::make_mut(&mut options).memory_bytes_max = Some(allowed);
        }
        StatementCaller { services, options, principal, limits, cancel, memory: Arc::default() }
    }
}

impl StatementCaller {
    /// On whose behalf the statement runs.
    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    /// The limits of the principal, if it is restricted.
    pub fn restricted_limits(&self) -> Option<RestrictedLimits> {
        self.limits
    }

    /// Stops the statement.
    pub fn cancel(&self) -> &Cancel {
        &self.cancel
    }

    /// The memory that the statement uses.
    pub fn memory(&self) -> &Arc<MemoryUse> {
        &self.memory
    }

    /// A copy for work whose time is limited by the owner of `cancel`.
    pub(crate) fn timed_by(&self, cancel: &Cancel) -> Self {
        Self { cancel: cancel.clone(), ..self.clone() }.with_time_limit(Duration::MAX)
    }

    /// Replaces the time limit of a restricted principal.
    #[must_use]
    pub fn with_time_limit(self, duration_max: Duration) -> Self {
        Self { limits: self.limits.map(|limits| RestrictedLimits { duration_max, ..limits }), ..self }
    }

    fn into_part_of(self, other: &Self) -> Self {
        let QueryServices { catalog, tables, .. } = &*other.services;
        let services = QueryServices {
            catalog: Arc::clone(catalog),
            tables: tables.clone(),
            ..(*self.services).clone()
        };
        Self { services: Arc::new(services), memory: Arc::clone(&other.memory), ..self }
    }

    /// A copy that sees the definitions of a transaction.
    #[must_use]
    pub fn on_branch(&self, branch: &CatalogBranch) -> Self {
        let services = QueryServices {
            catalog: Arc::clone(branch.catalog()),
            tables: self.services.tables.on_branch(Arc::clone(branch.tables())),
            ..(*self.services).clone()
        };
        Self { services: Arc::new(services), ..self.clone() }
    }

    /// The metadata that the statement sees.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.services.catalog
    }

    /// The committed documents of its tables. They check no permissions.
    pub fn shards(&self) -> &dyn Shards {
        self.services.tables.unchecked()
    }

    /// The tables outside a transaction.
    pub fn tables(&self) -> StatementTables {
        self.tables_of(Arc::clone(&self.services))
    }

    /// The tables for a statement within another one. It has the same transaction, time and random numbers, and sees the
    /// writes so far.
    pub fn tables_within(&self, outer: &StatementTables) -> Result<StatementTables> {
        let outer = &outer.env().query().map_err(reql)?.services;
        let services = match &outer.transaction {
            Some(transaction) => transaction.nested_services(&self.services),
            None => QueryServices::clone(&self.services),
        };
        let (clock, random) = (Arc::clone(&outer.clock), Arc::clone(&outer.random));
        Ok(self.tables_of(Arc::new(QueryServices { clock, random, ..services })))
    }

    /// The environment for a query of ReQL.
    pub(crate) fn environment(&self, ast: Ast) -> Arc<Environment> {
        let Self { services, options, principal, cancel, memory, .. } = self.clone();
        Arc::new(Environment::new(services, Arc::new(ast), options, principal, cancel, memory))
    }

    fn tables_of(&self, services: Arc<QueryServices>) -> StatementTables {
        let Self { options, principal, cancel, memory, .. } = self;
        StatementTables::new(
            services,
            Arc::clone(options),
            principal.clone(),
            cancel.clone(),
            Arc::clone(memory),
        )
    }

    /// The allowance for one run of the statement.
    pub fn allowance(&self) -> StatementAllowance {
        let new = |limits| Allowance::new(limits, Arc::clone(&self.services.deadlines), self.cancel.clone());
        StatementAllowance { allowance: self.limits.map(new), cancel: self.cancel.clone() }
    }

    /// The current time, and random numbers that are remembered.
    pub fn chance(&self) -> StatementChance {
        StatementChance(Chance::new(&self.services))
    }

    /// The budget for what the evaluator builds.
    pub fn memory_budget(&self) -> StatementMemory {
        StatementMemory(self.budget(Arc::clone(&self.memory)))
    }

    /// Memory for rows that the statement keeps.
    pub fn hold_rows(&self) -> HeldMemory {
        HeldMemory {
            budget: Arc::new(self.budget(Arc::clone(&self.memory))),
            reservation: Reservation::new(Purpose::Rows),
        }
    }

    fn budget(&self, usage: Arc<MemoryUse>) -> MemoryBudget {
        let bytes_max = self.options.memory_bytes_max.unwrap_or(self.services.memory.limits().query_bytes);
        self.services.memory_budget(usage, bytes_max)
    }

    /// The answer to an earlier request with this key, if that has committed. The response must wait for the
    /// acknowledgement, also if it is an error.
    pub fn recall(
        &self,
        key: &IdempotencyKey,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Option<Datum>> {
        key.recall(&self.services, &self.principal, acknowledgement)
    }

    /// Begins a transaction of this statement alone.
    pub fn begin(&self) -> Result<StatementTransaction> {
        Attempt::begin(&self.services, Arc::new(self.budget(Arc::clone(&self.memory))))
            .map(StatementTransaction)
    }

    /// Begins a transaction of several statements, with the memory limit of this one.
    pub fn begin_open(&self) -> Result<(StatementTransaction, TransactionEntry)> {
        let transactions = Arc::clone(&self.services.transactions);
        let id = transactions.new_id(self.services.random.as_ref());
        let limits = *transactions.limits.read();
        let open = transactions.begin(id, &self.principal, limits, self.budget(Arc::default()))?;
        let entry = TransactionEntry { transactions, open };
        Ok((StatementTransaction(Attempt::begin(&self.services, Arc::clone(&entry.open.budget))?), entry))
    }
}

impl StatementAllowance {
    /// A new allowance, for work that a changefeed does after its query has returned.
    pub(crate) fn of(env: &Environment) -> Self {
        let allowance = env.query().ok().and_then(|query| {
            Some(Allowance::new(
                query.restricted_limits()?,
                Arc::clone(&query.services.deadlines),
                env.cancel.clone(),
            ))
        });
        Self { allowance, cancel: env.cancel.clone() }
    }

    /// Runs a part of the statement. Fails if that exceeds a limit.
    pub fn spend<T>(&mut self, work: impl FnOnce() -> T) -> Result<T> {
        let Some(allowance) = &mut self.allowance else { return Ok(self.cancel.scope(work)) };
        let (result, refusal) = allowance.spend(|| self.cancel.scope(work))?;
        // Parts may be so short that no deadline is noticed while they run.
        match refusal.or_else(|| allowance.exceeded_time()) {
            Some(limit) => Err(limit_error(&limit, false)),
            None => Ok(result),
        }
    }
}

impl HeldMemory {
    pub(super) fn of_transaction(budget: &Arc<MemoryBudget>) -> Self {
        Self { budget: Arc::clone(budget), reservation: Reservation::new(Purpose::Transaction) }
    }

    /// Adds bytes, unless they exceed the limit.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.reservation.grow(&self.budget, bytes).map_err(reql)
    }
}

impl StatementTransaction {
    /// Runs a statement. If it fails, or exceeds the budget of its thread, its writes are undone.
    pub fn run<T, E>(
        &self,
        caller: &StatementCaller,
        chance: Option<&StatementChance>,
        work: impl FnOnce(StatementTables) -> std::result::Result<T, E>,
    ) -> Result<std::result::Result<T, E>> {
        let transaction = &self.0.transaction;
        let savepoint = transaction.savepoint();
        transaction.mark_defaults();
        let chance = chance.map(|chance| &chance.0).inspect(|chance| chance.rewind());
        let (services, context) = self.0.services(&caller.services, chance);
        let result = match work(caller.tables_of(Arc::new(services))) {
            Ok(_) if inline_budget::before_steps(1).is_err() => {
                Err(ReqlError::internal(inline_budget::OverBudget.to_string()))
            }
            Ok(value) => context
                .finish()
                .map_err(reql)
                .and_then(|()| context.check_rules(&caller.services.catalog))
                .map(|()| Ok(value)),
            failed => Ok(failed),
        };
        if !matches!(result, Ok(Ok(_))) {
            transaction.roll_back_to(savepoint);
        }
        result
    }

    /// The current attempt. It checks no permissions.
    pub fn fork(&self) -> &Arc<Transaction> {
        &self.0.transaction
    }

    /// Hands out the identities of the last statement again, because that will be repeated.
    pub fn rewind_defaults(&self) {
        self.0.transaction.rewind_defaults();
    }

    /// Number of changes of documents.
    pub fn changes(&self) -> usize {
        self.0.changes()
    }

    /// Begins the next attempt, on the newest state and without writes.
    pub fn restart(&mut self) {
        self.0.restart();
    }

    /// Continues with the same writes on the newest state. See [`Transaction::rebase`].
    pub fn rebase(
        &mut self,
        branch: Option<&CatalogBranch>,
        keeps_reads: bool,
    ) -> std::result::Result<(), RebaseError> {
        let next = self.0.transaction.rebase(branch.map(CatalogBranch::tables), keeps_reads)?;
        self.0.continue_with(next);
        Ok(())
    }

    /// Makes the commit of this attempt store the answer to a request, or fail if its key has one. `None` stands for an
    /// answer that is too large.
    pub fn remember(
        &self,
        caller: &StatementCaller,
        key: &IdempotencyKey,
        answer: Option<Datum>,
    ) -> Result<()> {
        key.remember(&caller.services, &caller.principal, &self.0.transaction, answer)
    }

    /// Stores the changes. It does not wait for the log. Afterwards, the transaction can only be restarted.
    pub fn commit(&self, caller: &StatementCaller) -> Result<Acknowledgement> {
        self.0.commit(Caller { services: &caller.services, cancel: &caller.cancel, memory: &caller.memory })
    }

    /// Runs `work`, and repeats it with a new attempt after each conflict. It learns whether it is repeated. If it
    /// `commits`, other writers wait for its later attempts, unless the principal is restricted.
    pub fn repeat<T>(
        &mut self,
        caller: &StatementCaller,
        commits: bool,
        mut work: impl FnMut(&Self, bool) -> T,
    ) -> Result<T> {
        let work = |attempt: &Attempt, is_repeated| Ok(work(&Self(attempt.clone()), is_repeated));
        let precedence =
            if commits && caller.limits.is_none() { Precedence::AfterConflicts } else { Precedence::Never };
        let caller = Caller { services: &caller.services, cancel: &caller.cancel, memory: &caller.memory };
        self.0.repeat(caller, precedence, work)
    }
}

impl TransactionEntry {
    /// Fails with the reason if the transaction has been rolled back.
    pub fn check(&self) -> Result<()> {
        self.transactions.check_open(&self.open)
    }

    /// Notes that a statement begins, which `cancel` stops when the transaction is rolled back.
    pub fn begin_statement(&self, cancel: &Cancel) {
        self.open.note_running(cancel);
    }

    /// Notes that the statement has ended, and how many changes there are now.
    pub fn end_statement(&self, statements: usize, changes: usize) {
        self.open.note_progress(statements as u64, changes as u64);
        self.open.note_idle();
    }

    /// Counts a commit that has not passed [`StatementTransaction::commit`], or its conflict.
    pub fn count_commit(&self, is_stored: bool) {
        let metrics = &self.transactions.metrics;
        let counter = if is_stored { &metrics.commits } else { &metrics.conflicts };
        counter.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    }

    /// The id under which the transaction is listed.
    pub fn id(&self) -> uuid::Uuid {
        self.open.id
    }

    /// An empty history, which counts towards the memory of the transaction.
    pub fn new_history<S>(&self) -> History<S> {
        History::new(HeldMemory::of_transaction(&self.open.budget), Arc::clone(&self.transactions.metrics))
    }
}

impl Drop for TransactionEntry {
    fn drop(&mut self) {
        self.transactions.forget(self.open.id);
    }
}

/// Nothing is stored before the commit, so no outcome is unknown.
fn reql(error: EvalError) -> ReqlError {
    let kind = if error.kind() == ErrorKind::OpIndeterminate { ErrorKind::OpFailed } else { error.kind() };
    ReqlError::new(kind, error.message()).because(error.reason())
}
