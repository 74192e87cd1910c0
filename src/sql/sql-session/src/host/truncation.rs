//! The deletions of `TRUNCATE` and the writes of `REFRESH`.

use std::sync::Arc;

use photondb_catalog::Table;
use photondb_exec::{StatementTables, StatementTransaction};
use photondb_sql_schema::ViewRows;
use photondb_sql_tables::access_error;
use photondb_sql_value::Result;

use super::execution::Runner;
use crate::errors::{conflict, from_reql, require_worker};

pub(super) struct Truncation {
    pub(super) tables: Vec<Arc<Table>>,
    /// The new rows, if its table is a materialized view.
    pub(super) rows: Option<ViewRows>,
}

impl Truncation {
    /// Finds the tables by their names, because a rewrite changes their ids.
    pub(super) fn run(&self, runner: Runner<'_>, attempt: &StatementTransaction) -> Result<()> {
        require_worker()?;
        let state = runner.state();
        let find = |table: &Arc<Table>| {
            Some(state.table_in(state.database_by_id(table.database)?, &table.name).ok()?.id)
        };
        let tables: Vec<_> = self.tables.iter().map(find).collect::<Option<_>>().ok_or_else(conflict)?;
        let write = |handle: StatementTables| {
            handle.truncate(&tables).map_err(access_error)?;
            let Some((rows, view)) = self.rows.as_ref().zip(tables.first()) else { return Ok(()) };
            rows.insert(attempt.fork().as_ref(), &state, *view, runner.new_resources().environment.as_ref())
        };
        attempt.run(runner.caller, None, write).map_err(from_reql)?
    }

    /// Runs it as a transaction of its own.
    pub(super) fn commit(&self, runner: Runner<'_>) -> Result<()> {
        let caller = runner.caller;
        let committed = caller.begin().map_err(from_reql)?.repeat(caller, true, |attempt, _| {
            self.run(runner, attempt)?;
            attempt.commit(caller).map(drop).map_err(from_reql)
        });
        committed.map_err(from_reql)?
    }
}
