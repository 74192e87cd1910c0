//! `wait`: waits until tables are available.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::platform::Instant;
use photondb_base::{IdentifierFormat, Scheduler, inline_budget};
use photondb_catalog::Table;
use photondb_datum::Datum;

use super::Target;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::value::Value;

/// The conditions of a table, which are fields of its status.
const CONDITIONS: [&str; 4] = ["ready_for_outdated_reads", "ready_for_reads", "ready_for_writes", ALL_READY];
const ALL_READY: &str = "all_replicas_ready";

/// Interval at which the status is read.
const WAIT_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) fn wait(call: &Invocation<'_>) -> Result<Value> {
    let target = Target::of(call, "wait")?;
    let condition = condition(call)?;
    let timeout = timeout(call)?;
    if target.is_special() {
        return Err(EvalError::failed(
            "Database `rethinkdb` is special; the system tables in it are always available and don't need to be \
             waited on.",
        ));
    }
    let end = timeout.map(|timeout| Instant::now() + timeout);
    loop {
        let query = call.env.query()?;
        let state = query.catalog();
        let mut tables = target.tables(&state)?;
        tables.retain(|table| state.lists_table(&query.principal, table));
        // Without any time, RethinkDB does not look at the tables.
        if timeout != Some(Duration::ZERO) && all_are(call, &tables, condition)? {
            return call.answer(Datum::object([("ready", Datum::Number(tables.len() as f64))]));
        }
        if end.is_some_and(|end| Instant::now() >= end) {
            return Err(EvalError::failed("Timed out while waiting for tables."));
        }
        call.env.check_cancelled()?;
        inline_budget::before_waiting()?;
        let scheduler = Scheduler::current();
        scheduler.wait(WAIT_INTERVAL);
        // Views are filled by periodic steps.
        scheduler.step();
    }
}

fn condition(call: &Invocation<'_>) -> Result<&'static str> {
    let Some(value) = call.option("wait_for")? else { return Ok(ALL_READY) };
    let site = value.site;
    let name = value.into_text()?;
    CONDITIONS.into_iter().find(|condition| *condition == name.as_str()).ok_or_else(|| {
        let [outdated, reads, writes, all] = CONDITIONS;
        EvalError::logic(format!(
            "Unknown table readiness state: '{name}', must be one of '{outdated}', '{reads}', '{writes}', or '{all}'"
        ))
        .at(site)
    })
}

fn timeout(call: &Invocation<'_>) -> Result<Option<Duration>> {
    let Some(value) = call.option("timeout")? else { return Ok(None) };
    let site = value.site;
    let seconds = value.into_integer()?;
    let timeout = u32::try_from(seconds).map(|seconds| Duration::from_secs(seconds.into()));
    timeout.map(Some).map_err(|_| EvalError::logic(format!("Integer too large: {seconds}")).at(site))
}

fn all_are(call: &Invocation<'_>, tables: &[Arc<Table>], condition: &str) -> Result<bool> {
    let system_tables = &call.env.query()?.services.system_tables;
    for table in tables {
        let id = Datum::string(table.id.to_string());
        let row = system_tables
            .row("table_status", &id, IdentifierFormat::Name, &call.env.query()?.principal)
            .transpose()?;
        // A table that was dropped meanwhile has no status.
        let lacks =
            |part, field| row.as_ref().and_then(|row| row.get(part)?.get(field)) == Some(Datum::Bool(false));
        if lacks("status", condition) || (condition == ALL_READY && lacks("view", "ready")) {
            return Ok(false);
        }
    }
    Ok(true)
}
