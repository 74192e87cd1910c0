//! Queries in transactions: what they may contain, and running them again after a conflict.
//!
//! A transaction of one query simply runs again. One of several queries is [replayed](history), and only fails if its
//! client would have received other answers.

mod attempt;
mod chance;
mod history;
mod idempotency;
mod open;
mod registry;
mod replay;
mod statement;
pub(crate) mod system_table;
pub(crate) mod triggered;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use photondb_base::{Cancel, inline_budget};
use photondb_catalog::Principal;
use photondb_reql::{
    Ast, Effect, ErrorKind, GlobalOptions, READ_MODE, Reason, ReqlError, StartQuery, TermType,
    TransactionMode,
};
use photondb_table::{Acknowledgement, Precedence};

pub(crate) use self::attempt::QueryTransaction;
pub use self::attempt::commit_error;
use self::attempt::{Attempt, Results};
use self::chance::Chance;
pub use self::history::{Digest, History, Marker, ReplayError, SharedDigest};
pub use self::idempotency::{IdempotencyKey, KEPT_ANSWER_BYTES_MAX};
pub use self::open::TransactionStatus;
pub use self::registry::Transactions;
pub use self::statement::{
    HeldMemory, StatementAllowance, StatementCaller, StatementChance, StatementTransaction, TransactionEntry,
};
pub use self::triggered::{CallMode, FunctionCall, TriggerRunner};
use crate::deadlines::Timed;
use crate::environment::{EvaluationOptions, QueryServices};
use crate::error::EvalError;
use crate::executor::{QueryTree, run_tree};
use crate::memory::MemoryUse;
use crate::request::{Answer, Failure, Request};
use crate::restricted::{allow_list, allowance};

/// How long a transaction may stay open. Its snapshot keeps disk space from being reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionLimits {
    /// Maximum time without a query.
    pub idle_timeout: Duration,
    /// Maximum time from the beginning to the commit.
    pub duration_max: Duration,
}

impl Default for TransactionLimits {
    fn default() -> Self {
        Self { idle_timeout: Duration::from_secs(60), duration_max: Duration::from_secs(600) }
    }
}

/// The counters of all transactions of a process.
#[derive(Debug, Default)]
pub struct TransactionMetrics {
    /// Committed transactions.
    pub commits: AtomicU64,
    /// Transactions that ended with a conflict for their client.
    pub conflicts: AtomicU64,
    /// Attempts that the server has repeated after a conflict.
    pub retries: AtomicU64,
    /// Open transactions of several queries.
    pub open: AtomicU64,
}

/// A query that can run more than once.
struct Statement {
    ast: Arc<Ast>,
    optargs: GlobalOptions,
    /// Whether the plan is requested instead of the result.
    plan_only: bool,
    /// The options of the server.
    defaults: Arc<EvaluationOptions>,
    principal: Principal,
}

/// The request that a client waits for.
#[derive(Clone, Copy)]
pub(crate) struct Caller<'a> {
    pub(crate) services: &'a QueryServices,
    pub(crate) cancel: &'a Cancel,
    pub(crate) memory: &'a Arc<MemoryUse>,
}

/// Starts a query with the services of a transaction.
type Start<'a> = &'a dyn Fn(Arc<QueryServices>) -> Result<Answer, Failure>;

/// Runs a query that is a transaction, or a part of one.
pub(crate) fn run(
    services: &QueryServices,
    defaults: &Arc<EvaluationOptions>,
    request: Request,
    mode: TransactionMode,
    key: Option<&IdempotencyKey>,
) -> Result<Answer, Failure> {
    let Request { query, principal, cancel, memory } = request;
    let caller = Caller { services, cancel: &cancel, memory: &memory };
    let (noreply, memory_limit) = (query.flag("noreply", false), memory_limit(&query, services));
    let StartQuery { ast, mut optargs, explain: plan_only } = *query;
    optargs.retain(|(name, _)| name.as_str() != READ_MODE);
    let statement =
        Statement { ast: Arc::new(ast), optargs, plan_only, defaults: Arc::clone(defaults), principal };
    match mode {
        TransactionMode::Whole => run_with_deadline(caller, || {
            let start = |services| statement.start(caller, services);
            run_whole(caller, &statement.principal, memory_limit, &statement.ast, &start, key)
        }),
        TransactionMode::Snapshot => run_on_snapshot(caller, &statement),
        _ if is_restricted(services, &statement.principal) => {
            Err(allow_list::refused("A transaction of several queries").into_reql(&statement.ast))
        }
        TransactionMode::Part(id) => {
            before_waiting().and_then(|()| services.transactions.run(caller, &id, statement, noreply))
        }
        TransactionMode::Malformed => Err(ReqlError::new(
            ErrorKind::QueryLogic,
            "In `read_mode`, `transaction` must be the id of a transaction, as a plain string.",
        )),
    }
    .map_err(without_writes)
}

/// Starts a query that reads from one snapshot. Its cursor keeps the snapshot, and nothing is committed.
fn run_on_snapshot(caller: Caller<'_>, statement: &Statement) -> Result<Answer, ReqlError> {
    let Statement { ast, principal, .. } = statement;
    let services = caller.services;
    if is_restricted(services, principal) {
        return Err(allow_list::refused("The read mode `snapshot`").into_reql(ast));
    }
    let is_read = |term: TermType| {
        term != TermType::Changes && matches!(term.info().effect, Effect::Read | Effect::Describe)
    };
    if let Some((site, term)) = ast.terms().find(|(_, term)| !is_read(*term)) {
        let message = format!("`{}` cannot be used with the read mode `snapshot`.", term.info().method);
        return Err(EvalError::logic(message).at(site).into_reql(ast));
    }
    before_waiting()?;
    let fork = attempt::fork(services)?;
    fork.pin_partitions().map_err(|error| EvalError::from(error).into_reql(ast))?;
    let tables = services.tables.in_transaction(Arc::new(fork));
    statement
        .start(caller, Arc::new(QueryServices { tables, ..services.clone() }))
        .map_err(|failure| failure.error)
}

/// Runs a query with a cached plan as a transaction. Such queries are short, and need no deadline. Its terms must have been [checked](check_terms).
pub(crate) fn run_planned(
    caller: Caller<'_>,
    principal: &Principal,
    ast: &Ast,
    start: Start<'_>,
) -> Result<Answer, Failure> {
    run_whole(caller, principal, caller.services.memory.limits().query_bytes, ast, start, None)
        .map_err(without_writes)
}

/// Runs a transaction of one query, and stops it when it has taken as long as a transaction may.
fn run_with_deadline(
    caller: Caller<'_>,
    work: impl FnOnce() -> Result<Answer, ReqlError>,
) -> Result<Answer, ReqlError> {
    let limit = caller.services.transactions.limits.read().duration_max;
    match caller.services.deadlines.run(caller.cancel, limit, work)? {
        Timed { result: Err(error), is_late: true, .. } if error.kind == ErrorKind::OpFailed => {
            Err(ReqlError::resource_limit(format!(
                "The transaction was rolled back, because it ran for more than {} seconds.",
                limit.as_secs_f64()
            )))
        }
        timed => timed.result,
    }
}

fn run_whole(
    caller: Caller<'_>,
    principal: &Principal,
    memory_limit: usize,
    ast: &Ast,
    start: Start<'_>,
    key: Option<&IdempotencyKey>,
) -> Result<Answer, ReqlError> {
    let services = caller.services;
    let budget = services.memory_budget(Arc::clone(caller.memory), memory_limit);
    let mut first = Attempt::begin(services, Arc::new(budget))?;
    let work = |attempt: &Attempt, _| {
        let results = allowance::attempt(|| attempt.run(services, ast, None, start))?;
        if let Some(key) = key {
            key.remember(services, principal, &attempt.transaction, results.to_kept())?;
        }
        Ok(results.into_answer(attempt.commit(caller)?))
    };
    let precedence =
        if is_restricted(services, principal) { Precedence::Never } else { Precedence::AfterConflicts };
    first.repeat(caller, precedence, work)
}

fn is_restricted(services: &QueryServices, principal: &Principal) -> bool {
    !principal.is_admin() && services.catalog.state().is_restricted(principal)
}

fn without_writes(error: ReqlError) -> Failure {
    Failure { error, acknowledgement: Acknowledgement::default() }
}

/// Fails on a thread that must not wait. The query then begins again on another one.
fn before_waiting() -> Result<(), ReqlError> {
    inline_budget::before_waiting().map_err(|error| ReqlError::internal(error.to_string()))
}

/// The memory limit of a query. An invalid one is refused when the query runs.
fn memory_limit(query: &StartQuery, services: &QueryServices) -> usize {
    let limits = services.memory.limits();
    let given = query.constant_optarg("memory_limit").and_then(|limit| limit.as_number());
    given.map_or(limits.query_bytes, |bytes| (bytes as usize).min(limits.query_bytes_max))
}

impl Statement {
    fn start(&self, caller: Caller<'_>, services: Arc<QueryServices>) -> Result<Answer, Failure> {
        check_terms(&self.ast).map_err(without_writes)?;
        let tree =
            QueryTree { ast: Arc::clone(&self.ast), optargs: &self.optargs, plan_only: self.plan_only };
        let (cancel, memory) = (caller.cancel.clone(), Arc::clone(caller.memory));
        run_tree(services, &self.defaults, tree, self.principal.clone(), cancel, memory)
    }

    /// Runs it as a part of an open transaction.
    fn run(&self, caller: Caller<'_>, attempt: &Attempt, chance: &Arc<Chance>) -> Result<Results, ReqlError> {
        attempt.run(caller.services, &self.ast, Some(chance), &|services| self.start(caller, services))
    }
}

/// Refuses terms whose effects cannot be rolled back, and those that wait for other writers.
pub(crate) fn check_terms(ast: &Ast) -> Result<(), ReqlError> {
    let is_refused = |term: TermType| match term {
        TermType::Insert | TermType::Update | TermType::Replace | TermType::Delete | TermType::Call => false,
        TermType::Changes => true,
        _ => !matches!(term.info().effect, Effect::Read | Effect::Describe),
    };
    let Some((site, term)) = ast.terms().find(|(_, term)| is_refused(*term)) else { return Ok(()) };
    let name = term.info().method;
    let message = format!("`{name}` cannot be used in a transaction, which only reads and writes documents.");
    Err(EvalError::logic(message).because(Reason::NotTransactional).at(site).into_reql(ast))
}

/// The error after which a client should run its whole transaction again.
fn conflict(reason: &str) -> ReqlError {
    ReqlError::conflict(format!("{reason}  Run the transaction again."))
}
