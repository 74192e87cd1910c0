//! The writes of ReQL that can need SQL, for triggers or constraints. Each is a statement in a transaction: that of its query, or one of its own.

use std::sync::Arc;

use photondb_base::{TableId, inline_budget};
use photondb_catalog::sql_text::function_table;
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{
    ChangePair, Precedence, RefusedRow, ReturnChanges, StatementWrites, TableError, Triggers, WriteKind,
    WriteOp, WriteSummary, observe_identities,
};

use super::Caller;
use super::attempt::Attempt;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::tables::{StatementTables, Write};
use crate::value::TableRef;

/// Runs the triggers of tables, and stored functions, for clients that know no SQL.
pub trait TriggerRunner: Send + Sync {
    /// The triggers for a statement that writes to a table within a transaction. `None` if the program has no SQL.
    fn start(&self, tables: StatementTables, table: TableId) -> Option<Arc<dyn Triggers>>;

    /// Calls one of the functions that a table stands for. `None` if the program has no SQL.
    fn call(
        &self,
        _tables: StatementTables,
        _call: FunctionCall<'_>,
    ) -> Option<std::result::Result<Datum, ReqlError>> {
        None
    }
}

/// Whether a stored function may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallMode {
    /// It may not.
    Reading,
    /// It may, within the transaction of its caller.
    Writing,
}

/// A call of a stored function.
#[derive(Clone, Copy)]
pub struct FunctionCall<'a> {
    /// The table that stands for the functions of its name.
    pub table: TableId,
    /// An object by the names of the parameters, or an array in their order.
    pub arguments: &'a Datum,
    /// Whether it may write.
    pub mode: CallMode,
    /// The error if the caller may not know that it exists.
    pub missing: &'a ReqlError,
}

/// Returns the result of a stored function.
pub(crate) fn call_function(
    env: Arc<Environment>,
    database: &str,
    name: &str,
    arguments: &Datum,
    mode: CallMode,
) -> Result<Datum> {
    inline_budget::before_waiting()?;
    let query = env.query()?;
    let missing = &match query.is_restricted() {
        true => ReqlError::new(
            ErrorKind::Permission,
            format!(
                "Function `{database}.{name}` does not exist, or `GRANT EXECUTE` has not opened it to you."
            ),
        ),
        false => ReqlError::logic(format!("Function `{database}.{name}` does not exist.")),
    };
    let table = query.catalog().table(database, &function_table(name)).map(|table| table.id);
    let call = FunctionCall {
        table: table.map_err(|_| evaluation_error(missing.clone()))?,
        arguments,
        mode,
        missing,
    };

    let tables = StatementTables::in_environment(Arc::clone(&env));
    let result = query.services.triggers.as_ref().and_then(|runner| runner.call(tables, call));
    result
        .ok_or_else(|| EvalError::logic("Stored functions need a build with SQL."))?
        .map_err(evaluation_error)
}

/// What has become of some rows that were written together.
enum Outcome {
    /// They are written, or one was refused and the summary says so.
    Answered(WriteSummary),
    /// They exceed the size of a transaction.
    TooLarge(TableError),
}

/// Lets the table fire the triggers of a statement's rows. Without a runner, it refuses these rows.
pub(crate) fn fire_by_table(
    env: &Arc<Environment>,
    statement: &StatementWrites<'_>,
    table: TableId,
) -> Result<()> {
    let runner = env.query()?.services.triggers.as_ref();
    if let Some(triggers) =
        runner.and_then(|runner| runner.start(StatementTables::in_environment(Arc::clone(env)), table))
    {
        statement.fire(triggers);
    }
    Ok(())
}

/// Executes a write. As always in ReQL, a refused row is counted, and only fails a query that is a transaction.
pub(crate) fn write(env: &Arc<Environment>, table: &TableRef, op: WriteOp) -> Result<WriteSummary> {
    inline_budget::before_waiting()?;
    if env.transaction().is_some() {
        return match as_statement(env, table, op)? {
            Outcome::Answered(summary) => Ok(summary),
            Outcome::TooLarge(error) => Err(EvalError::of_write(error)),
        };
    }

    // A follower refuses the write in the way that sends it to the leader.
    let query = env.query()?;
    if !query.services.tables.begin().is_some_and(|fork| fork.is_at_leader()) {
        return query.open_table::<Write>(table)?.write(op).map_err(EvalError::of_write);
    }

    // A refused row must leave nothing of its triggers behind. So each half is tried alone, until that row is alone.
    let mut total = WriteSummary::default();
    let mut waiting = vec![op];
    while let Some(op) = waiting.pop() {
        env.check_cancelled()?;
        match (in_own_transaction(env, table, &op)?, halves(&op)) {
            (Outcome::Answered(summary), _) if summary.errors == 0 => total.absorb(summary),
            (_, Some([first, second])) => waiting.extend([second, first]),
            (Outcome::Answered(refusal), None) => total.absorb(refusal),
            (Outcome::TooLarge(error), None) => return Err(EvalError::of_write(error)),
        }
    }
    Ok(total)
}

/// Commits some rows, unless one of them is refused.
fn in_own_transaction(env: &Arc<Environment>, table: &TableRef, op: &WriteOp) -> Result<Outcome> {
    let query = env.query()?;
    let services = query.services.as_ref();
    let caller = Caller { services, cancel: &env.cancel, memory: env.memory.usage() };
    let work = |attempt: &Attempt, _| {
        let run = || {
            let (on_fork, context) = attempt.services(services, None);
            let outcome = as_statement(&Arc::new(env.with_services(on_fork)?), table, op.clone())?;
            if matches!(&outcome, Outcome::Answered(summary) if summary.errors == 0) {
                context.finish()?;
                context.check_rules(&services.catalog).map_err(evaluation_error)?;
                query.acknowledge_after(attempt.commit(caller).map_err(evaluation_error)?);
            }
            Ok(outcome)
        };
        Ok(run())
    };

    let mut first = Attempt::begin(services, Arc::clone(&env.memory)).map_err(evaluation_error)?;
    let precedence = if query.is_restricted() { Precedence::Never } else { Precedence::AfterConflicts };
    first.repeat(caller, precedence, work).map_err(evaluation_error)?
}

/// Writes some rows on the fork of `env`, with their foreign keys and triggers.
fn as_statement(env: &Arc<Environment>, table: &TableRef, op: WriteOp) -> Result<Outcome> {
    let query = env.query()?;
    let no_fork = || EvalError::failed("The tables of this database have no transactions.");
    let fork = query.services.tables.unchecked().as_transaction().ok_or_else(no_fork)?;
    let mut statement = fork.begin_statement(table.id, op.now_seconds);
    if op.skip.triggers() {
        statement.skip_triggers();
    }
    fire_by_table(env, &statement, table.id)?;

    let return_changes = op.return_changes;
    let handle = query.open_table::<Write>(table)?;

    // Triggers may ask for the numbers that their rows have got.
    let (written, _) = observe_identities(|| handle.write(op));
    let written = written.and_then(|summary| {
        if summary.errors > 0 {
            return Ok(summary);
        }
        Ok(match StatementTables::in_environment(Arc::clone(env)).finish_writes(query, statement)? {
            Ok(warnings) => WriteSummary { warnings: [summary.warnings, warnings].concat(), ..summary },
            Err(refusal) => undone(&summary, refusal, return_changes),
        })
    });
    match written {
        Ok(summary) => Ok(Outcome::Answered(summary)),
        Err(error @ TableError::Limit { .. }) => Ok(Outcome::TooLarge(error)),
        Err(error) => Err(EvalError::of_write(error)),
    }
}

/// The summary for a row that was written, and then refused at the end of its statement.
fn undone(written: &WriteSummary, refusal: RefusedRow, return_changes: ReturnChanges) -> WriteSummary {
    let old = written.changes.first().map_or(Datum::Null, |change| change.old.clone());
    let change = ChangePair { new: old.clone(), old, error: Some(refusal.message.clone()) };
    WriteSummary {
        errors: 1,
        first_error: Some(refusal.message),
        first_violation: refusal.violation,
        changes: if return_changes == ReturnChanges::Always { vec![change] } else { Vec::new() },
        ..WriteSummary::default()
    }
}

/// `None` for a single row.
fn halves(op: &WriteOp) -> Option<[WriteOp; 2]> {
    let (WriteKind::Insert { documents: rows, .. } | WriteKind::Replace { keys: rows, .. }) = &op.kind;
    let with_rows = |rows: &[Datum]| {
        let kind = match &op.kind {
            WriteKind::Insert { conflict, .. } => {
                WriteKind::Insert { documents: rows.to_vec(), conflict: conflict.clone() }
            }
            WriteKind::Replace { function, verb, .. } => {
                WriteKind::Replace { keys: rows.to_vec(), function: Arc::clone(function), verb: *verb }
            }
        };
        WriteOp { kind, rules: op.rules.clone(), own_checks: op.own_checks.clone(), load: None, ..*op }
    };
    (rows.len() > 1).then(|| <[_; 2]>::from(rows.split_at(rows.len() / 2)).map(with_rows))
}

fn evaluation_error(error: ReqlError) -> EvalError {
    EvalError::new(error.kind, error.message).because(error.reason)
}
