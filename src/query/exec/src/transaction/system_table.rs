//! `rethinkdb.transactions`: inserting a row begins a transaction, updating it commits, and deleting it rolls back.
//!
//! Every user may use this table, and sees only the own rows. `admin` sees all, and can roll them back.

use std::sync::Arc;
use std::time::Duration;

use photondb_datum::Datum;
use uuid::Uuid;

use super::{Caller, TransactionLimits, TransactionStatus};
use crate::environment::{Environment, QueryContext};
use crate::error::{EvalError, Result};
use crate::explain::refused;
use crate::memory::MemoryBudget;
use crate::value::TableRef;

/// The name of the table.
pub(crate) const NAME: &str = "transactions";
/// Its primary key.
pub(crate) const ID: &str = "id";
const STATE: &str = "state";
const IDLE_TIMEOUT: &str = "idle_timeout_sec";
const DURATION_MAX: &str = "duration_max_sec";

impl TableRef {
    /// Whether this is `rethinkdb.transactions`.
    pub(crate) fn is_transactions(&self) -> bool {
        self.system && self.name.as_str() == NAME
    }
}

fn may_see(query: &QueryContext, status: &TransactionStatus) -> bool {
    status.principal.is_same_party(&query.principal) || query.catalog().has_all_permissions(&query.principal)
}

fn describe(status: &TransactionStatus) -> Datum {
    let seconds = |time: Duration| Datum::Number(time.as_secs_f64());
    Datum::object([
        ("changes", Datum::Number(status.changes as f64)),
        (DURATION_MAX, seconds(status.limits.duration_max)),
        ("duration_sec", seconds(status.duration)),
        (ID, Datum::string(status.id.to_string())),
        ("idle_sec", seconds(status.idle)),
        (IDLE_TIMEOUT, seconds(status.limits.idle_timeout)),
        ("queries", Datum::Number(status.queries as f64)),
        (STATE, Datum::from("open")),
        ("user", Datum::String(status.principal.user().clone())),
    ])
}

/// The rows that the principal of a query sees.
pub(crate) fn rows(query: &QueryContext) -> Vec<Datum> {
    let all = query.services.transactions.list();
    all.iter().filter(|status| may_see(query, status)).map(describe).collect()
}

/// The row with a primary key. Null if the principal sees none.
pub(crate) fn row(query: &QueryContext, key: &Datum) -> Datum {
    let status = key.as_str().and_then(|id| query.services.transactions.get(id)).map(|open| open.status());
    status.filter(|status| may_see(query, status)).map_or(Datum::Null, |status| describe(&status))
}

/// Fails unless the principal has an open transaction with this key. A commit must not be skipped like other updates of
/// missing rows.
pub(crate) fn check_open(query: &QueryContext, key: &Datum) -> Result<()> {
    let id = key.as_str().map_or_else(|| key.print(), str::to_owned);
    query.services.transactions.find(&id, &query.principal)?;
    Ok(())
}

/// Writes a row, and returns its new state. All its errors are errors of the query.
pub(crate) fn write(
    env: &Environment,
    key: &Datum,
    key_is_generated: bool,
    old: &Datum,
    new: &Datum,
) -> Result<Datum> {
    if env.explainer().is_some() {
        return Err(refused().into());
    }
    let query = env.query()?;
    let text = key.as_str().unwrap_or_default();
    let id = Uuid::try_parse(text).unwrap_or_default();
    if new.is_null() {
        if !old.is_null() {
            query.services.transactions.roll_back(id);
        }
        return Ok(Datum::Null);
    }
    if old.is_null() {
        return match key_is_generated {
            true => begin(env, id, new),
            false => Err(EvalError::logic(
                "The server chooses the id of a transaction.  Insert `{}` to begin one.",
            )),
        };
    }
    if new.get(STATE).as_ref().and_then(Datum::as_str) != Some("committed") {
        return Err(EvalError::logic(
            "The only update of a transaction is `{state: \"committed\"}`.  Delete its row to roll it back.",
        ));
    }
    let caller = Caller { services: &query.services, cancel: &env.cancel, memory: env.memory.usage() };
    query.acknowledge_after(query.services.transactions.commit(caller, text, &query.principal)?);
    Ok(new.clone())
}

fn begin(env: &Environment, id: Uuid, row: &Datum) -> Result<Datum> {
    let QueryContext { services, principal, .. } = env.query()?;
    let mut limits: TransactionLimits = *services.transactions.limits.read();
    for (name, value) in row.as_object().into_iter().flat_map(|fields| fields.iter()) {
        match name.as_str() {
            ID => {}
            IDLE_TIMEOUT => limits.idle_timeout = lowered(IDLE_TIMEOUT, &value, limits.idle_timeout)?,
            DURATION_MAX => limits.duration_max = lowered(DURATION_MAX, &value, limits.duration_max)?,
            other => {
                return Err(EvalError::logic(format!(
                    "Unexpected field `{other}`.  A new transaction can have `{IDLE_TIMEOUT}` and `{DURATION_MAX}`."
                )));
            }
        }
    }
    // The transaction has the memory limit of the query that begins it.
    let budget = MemoryBudget::new(Arc::clone(&services.memory), Arc::default(), env.memory.bytes_max());
    Ok(describe(&services.transactions.begin(id, principal, limits, budget)?.status()))
}

/// A limit that a transaction asks for, which may not be above that of the server.
fn lowered(name: &str, value: &Datum, most: Duration) -> Result<Duration> {
    let asked = value.as_number().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    asked.filter(|asked| !asked.is_zero() && *asked <= most).ok_or_else(|| {
        EvalError::logic(format!(
            "`{name}` must be a number of seconds above 0 and up to {}, the most that this server allows (got {}).",
            most.as_secs_f64(),
            value.print()
        ))
    })
}
