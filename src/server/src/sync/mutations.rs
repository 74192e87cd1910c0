//! Runs the mutations of a replica at the leader: each as one transaction with its receipt, under the rules of its user.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_datum::{Datum, Text};
use photondb_exec::{AccessError, RestrictedLimits, StatementTable, StatementTables, StatementTransaction};
use photondb_reql::{Constraint, Reason, ReqlError};
use photondb_sync::limits::MUTATION_ROWS_MAX;
use photondb_sync::{
    Answer, ClientMessage, Mutation, MutationLimits, Receipt, Rejection, RejectionKind, RowWrite,
    ServerMessage,
};
use photondb_table::{
    Acknowledgement, Conflict, MergeRules, ReturnChanges, RowError, Verb, WriteFunction, WriteKind,
};

use super::rejection;
use crate::auth::now_ms;
use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::durability::wait_for_log;
use crate::procedures::LeaderCall;

pub(super) const PROCEDURE: &str = "mutations";
/// Time after which a call begins no further mutation.
const CALL_DURATION: Duration = Duration::from_millis(250);

/// Answers at least the first mutation of a push.
pub(super) struct Mutations;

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
}

/// Why the writes of a mutation have stopped.
enum Stop {
    Rejected(Rejection),
    Failed(ReqlError),
}

impl From<AccessError> for Stop {
    fn from(error: AccessError) -> Self {
        let row = match error {
            AccessError::Query(error) => return Self::Failed(error),
            AccessError::Refused(row) => row,
        };
        Self::Rejected(match row.reason() {
            Reason::Violation(Constraint::Rule) => RejectionKind::Denied.with(&row.message),
            // The original quotes both rows, which a receipt should not keep.
            Reason::Violation(Constraint::PrimaryKey) => {
                RejectionKind::Conflict.with("A row with this key exists already.")
            }
            Reason::Violation(Constraint::Unique) => RejectionKind::Conflict.with(&row.message),
            _ => RejectionKind::Invalid.with(&row.message),
        })
    }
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
            rows += mutation.writes.len();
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
                    transaction.fork().attach(self.receipt(mutation.id).store(&answer, now_ms()));
                    answer
                }
            };
            Ok((answer, transaction.commit(&caller)?))
        })?
    }

    fn receipt(&self, mutation: u128) -> Receipt {
        Receipt::of(&self.principal.uid().unwrap_or_default(), mutation)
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
        // A limit cancels this caller. The receipt is committed nevertheless.
        let caller = self.database.executor.statement_caller(self.principal.clone(), Cancel::default(), None);
        let start = transaction.fork().savepoint();
        let write = || transaction.run(&caller, None, |tables| write_all(&tables, &mutation.writes));
        let rejected = match caller.allowance().spend(write).flatten() {
            Ok(Ok(())) => return Ok(Ok(())),
            Ok(Err(Stop::Rejected(rejected))) => rejected,
            Ok(Err(Stop::Failed(error))) | Err(error) => rejection(error)?,
        };
        transaction.fork().roll_back_to(start);
        Ok(Err(rejected))
    }
}

fn write_all(tables: &StatementTables, writes: &[RowWrite]) -> Result<(), Stop> {
    let open = |write: &RowWrite| tables.open_named(&write.table.database, &write.table.name);
    let Some(first) = writes.first() else { return Ok(()) };
    open(first)?.with_deferred_keys(|| {
        let are_inserts = |left: &RowWrite, right: &RowWrite| {
            left.table == right.table && left.old.is_none() && right.old.is_none()
        };
        writes.chunk_by(are_inserts).try_for_each(|writes| write(&open(&writes[0])?, writes))
    })
}

/// Runs some inserts, or one other write.
fn write(table: &StatementTable, writes: &[RowWrite]) -> Result<(), Stop> {
    let first = &writes[0];
    let verb = if first.new.is_some() { Verb::Update } else { Verb::Delete };
    table.check_write(verb)?;
    let primary_key = &table.config().primary_key;
    if !writes.iter().all(|write| write.has_primary_key(primary_key)) {
        let message = format!("The primary key of table `{}` is `{primary_key}`.", first.table);
        return Err(Stop::Rejected(RejectionKind::Invalid.with(&message)));
    }
    if first.old.is_none() {
        let mut documents: Vec<_> = writes.iter().filter_map(|write| write.new.clone()).collect();
        table.complete(&mut documents)?;
        table.write(WriteKind::Insert { documents, conflict: Conflict::Error }, ReturnChanges::No)?;
        return Ok(());
    }
    let merge = Arc::new(Merge {
        write: first.clone(),
        rules: table.config().sync.merge.clone(),
        undeclared: undeclared_changes(table, first),
        conflict: OnceLock::new(),
    });
    let kind = WriteKind::Replace { keys: vec![first.key.clone()], function: merge.clone(), verb };
    let summary = table.write(kind, ReturnChanges::No);
    let conflict = match merge.conflict.get() {
        Some(conflict) => &conflict.message,
        None if summary?.skipped > 0 && verb == Verb::Update => {
            "The row has been deleted, or is no longer visible."
        }
        None => return Ok(()),
    };
    Err(Stop::Rejected(RejectionKind::Conflict.with(conflict)))
}

/// The fields of the old row that an update changes, and that are not among the columns of a table that has some.
fn undeclared_changes(table: &StatementTable, write: &RowWrite) -> Vec<Text> {
    let declarations = table.config().declarations();
    let old = write.old.as_ref().and_then(Datum::as_object).filter(|_| !declarations.columns.is_empty());
    let Some((old, new)) = old.zip(write.new.as_ref()) else { return Vec::new() };
    let changed = old.iter().filter(|(name, value)| new.get(name).is_some_and(|new| new != *value));
    changed.map(|(name, _)| name).filter(|name| declarations.column(name).is_none()).collect()
}

/// Merges a write into the stored row.
struct Merge {
    write: RowWrite,
    rules: MergeRules,
    /// If the stored row lacks one of these fields, it may be a column that was renamed or dropped.
    undeclared: Vec<Text>,
    conflict: OnceLock<RowError>,
}

impl WriteFunction for Merge {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        let merged = match self.undeclared.iter().find(|name| old.get(name).is_none()) {
            Some(name) => Err(RowError::new(format!("The field `{name}` has been renamed or removed."))),
            None => self.write.apply(Some(old), &self.rules),
        };
        match merged {
            Ok(row) => Ok(row.unwrap_or(Datum::Null)),
            Err(conflict) => Err(self.conflict.get_or_init(|| conflict).clone()),
        }
    }
}
