//! The transactions in which the leader calls the function of a table, and changes its rows.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, TableId};
use photondb_catalog::{ADMIN, Principal, State, Table};
use photondb_datum::{Datum, Text};
use photondb_exec::{AccessError, StatementCaller, StatementTables, StatementTransaction};
use photondb_reql::ReqlError;
use tokio::time::timeout;

use crate::context::Context;
use crate::database::OpenDatabase;

/// The time limit of a call by itself.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(600);

/// A stored function, as the catalog has had it at one moment.
#[derive(Clone, PartialEq)]
pub(super) struct Function {
    /// The table that stands for it.
    pub(super) table: TableId,
    pub(super) overloads: Vec<Datum>,
    pub(super) owner: Option<Text>,
}

impl Function {
    /// The one that the setting of a table names.
    pub(super) fn of(state: &State, table: &Table) -> Option<Self> {
        let function = state.timer_function(table)?;
        Some(Self { table: function.id, overloads: function.overloads(), owner: function.function_owner() })
    }
}

/// How the statements for the rows of a table see their keys.
#[derive(Clone, PartialEq)]
pub(super) struct Keys {
    /// The fields that a function gets.
    fields: Vec<Text>,
    is_per_user: bool,
}

impl Keys {
    pub(super) fn of(table: &Table) -> Self {
        Self { fields: table.timer_key(), is_per_user: table.declarations().is_per_user() }
    }

    pub(super) fn arguments(&self, row: &Datum) -> impl Iterator<Item = Datum> {
        self.fields.iter().map(|field| row.get(field).unwrap_or(Datum::Null))
    }

    /// The caller for the row with a primary key. SQL only sees the rows of one user in a user table, so that becomes its `uid`.
    pub(super) fn caller(
        &self,
        database: &OpenDatabase,
        owner: &StatementCaller,
        key: &Datum,
    ) -> StatementCaller {
        // A restricted owner would gain what the rules allow that user.
        let may_act = self.is_per_user && owner.restricted_limits().is_none();
        match key.as_array().and_then(|parts| parts.get(0)) {
            Some(uid) if may_act => {
                let principal = owner.principal().with_auth(Datum::object([("uid", uid)]));
                database.executor.caller_as_owner(owner, principal)
            }
            _ => owner.clone(),
        }
    }
}

/// Makes the commit wait for the sessions of SQL that lock a row, whose own commits would fail otherwise. Returns whether
/// none does so now.
pub(super) fn lock_row(
    database: &Arc<OpenDatabase>,
    tables: &StatementTables,
    table: TableId,
    key: &Datum,
) -> Result<bool, AccessError> {
    let Some(sql) = database.sources.process.triggers.get() else { return Ok(true) };
    (sql.lock_row)(database, tables, table, key).map_err(AccessError::Query)
}

/// Commits `work` as the owner of a function, or as `admin` if there is none. Blocks until that is durable.
pub(super) fn transact<T, E: From<ReqlError>>(
    database: &OpenDatabase,
    function: Option<&Function>,
    cancel: &Cancel,
    work: impl Fn(&StatementCaller, &StatementTransaction) -> Result<T, E>,
) -> Result<T, E> {
    let state = database.catalog.state();
    let user = function.map_or(Some(ADMIN.into()), |function| function.owner.clone());
    let user = user.filter(|user| state.active_user(user).is_some()).ok_or_else(|| {
        ReqlError::op_failed("The function needs one owner. Give it one with ALTER FUNCTION … OWNER TO.")
    })?;

    let caller = database.executor.statement_caller(Principal::embedded(user), cancel.clone(), None);
    let attempt = |attempt: &StatementTransaction, _| -> Result<_, E> {
        let result = work(&caller, attempt)?;
        Ok((result, attempt.commit(&caller)?))
    };
    let (result, acknowledgement) = cancel.scope(|| caller.begin()?.repeat(&caller, true, attempt))??;

    let durable = acknowledgement.wait(database.engine.as_ref());
    durable.map_err(|error| ReqlError::op_indeterminate(error.to_string()))?;
    Ok(result)
}

/// Whether some work has ended within its time limit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Timing {
    InTime,
    /// It may have succeeded nevertheless.
    Cancelled,
}

/// Runs work on a worker. It is cancelled after `limit`, or when this is dropped.
pub(super) async fn within<T: Send + 'static>(
    context: &Context,
    limit: Duration,
    work: impl FnOnce(&Cancel) -> T + Send + 'static,
) -> (Result<T, ReqlError>, Timing) {
    let stop = CancelOnDrop::default();
    let cancel = stop.0.clone();
    let mut running = pin!(context.workers.run(move || work(&cancel)));
    if let Ok(result) = timeout(limit, &mut running).await {
        return (result, Timing::InTime);
    }
    drop(stop);
    (running.await, Timing::Cancelled)
}

#[derive(Default)]
pub(super) struct CancelOnDrop(pub(super) Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

pub(super) fn timeout_error() -> String {
    format!("The function has not ended within {} minutes.", CALL_TIMEOUT.as_secs() / 60)
}

pub(super) fn flattened(error: AccessError) -> ReqlError {
    match error {
        AccessError::Query(error) => error,
        AccessError::Refused(row) => ReqlError::op_failed(row.message),
    }
}
