//! The tables for the mutation of a replica, which sees them as a query of ReQL does.

use std::sync::Arc;

use photondb_datum::Datum;

use super::{AccessError, Result, StatementTable, StatementTables};
use crate::error::EvalError;
use crate::rules::closed;
use crate::transaction::triggered::{CallMode, call_function};

impl StatementTables {
    /// Finds a table by its name. A restricted principal does not learn whether a closed one exists.
    pub fn open_named(&self, database: &str, name: &str) -> Result<StatementTable> {
        let query = self.0.env.query()?;
        let table = match self.0.catalog.get_or_init(|| query.catalog()).table(database, name) {
            Err(_) if query.is_restricted() => return Err(closed(database, name).into()),
            found => self.open_with(found.map_err(EvalError::from)?.id, None)?,
        };
        if table.config.sql_view_query().is_some() {
            return Err(EvalError::logic(format!("Cannot write to the view `{database}.{name}`.")).into());
        }
        Ok(table)
    }

    /// Calls a stored function as the terms `call` and `ask` do.
    pub fn call_function(
        &self,
        database: &str,
        name: &str,
        arguments: &Datum,
        mode: CallMode,
    ) -> Result<Datum> {
        Ok(call_function(Arc::clone(&self.0.env), database, name, arguments, mode)?)
    }
}

impl StatementTable {
    /// Runs writes to this table and others, and enforces foreign keys after the last one. The statement must have a
    /// transaction, which is rolled back after an error.
    pub fn with_deferred_keys<E: From<AccessError>>(
        &self,
        work: impl FnOnce() -> std::result::Result<(), E>,
    ) -> std::result::Result<(), E> {
        let env = &self.statement.env;
        let query = env.query().map_err(AccessError::from)?;
        let Some(transaction) = query.services.tables.shards.as_transaction() else { return work() };
        let writes = transaction.begin_statement(self.config.id, env.now_seconds());
        if self.catalog().may_have_triggers() {
            crate::transaction::triggered::fire_by_table(env, &writes, self.config.id)
                .map_err(AccessError::from)?;
        }
        work()?;
        let finished = StatementTables(self.statement.clone()).finish_writes(query, writes);
        finished.map_err(AccessError::from)?.map_err(AccessError::from)?;
        Ok(())
    }
}
