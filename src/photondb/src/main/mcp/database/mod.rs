//! The database behind the tools.
//!
//! Each call has a connection of its own. So it leaves no cursor, setting or transaction behind, and neither a
//! restart of the server nor a revoked key goes unnoticed.
//!
//! Results go to a model, so every query asks the server to hide credentials. The server checks the tables that a query opens,
//! however it has named them.

mod reql;
mod schema;
mod sql;

use std::sync::Arc;

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_mcp::{Database, Deadline, Failure, Output, Query};

use self::reql::Mode;
use crate::command_error::CommandError;
use crate::session::SessionPool;

/// The database of a pool of sessions.
pub struct PooledDatabase {
    pool: Arc<SessionPool>,
    default_database: String,
}

impl PooledDatabase {
    pub fn new(pool: SessionPool, default_database: &str) -> Self {
        Self { pool: Arc::new(pool), default_database: default_database.to_owned() }
    }
}

impl Database for PooledDatabase {
    fn list_tables(
        &self,
        database: Option<&str>,
        deadline: &Deadline,
        output: &mut Output,
    ) -> Result<(), Failure> {
        schema::list_tables(self, database, deadline, output)
    }

    fn describe_table(
        &self,
        database: &str,
        table: &str,
        deadline: &Deadline,
        output: &mut Output,
    ) -> Result<(), Failure> {
        schema::describe_table(&self.pool, database, table, deadline, output)
    }

    fn run_reql(&self, query: Query<'_>, deadline: &Deadline, output: &mut Output) -> Result<(), Failure> {
        reql::answer(&self.pool, query, Mode::Run, deadline, output)
    }

    fn explain_reql(
        &self,
        query: Query<'_>,
        deadline: &Deadline,
        output: &mut Output,
    ) -> Result<(), Failure> {
        reql::answer(&self.pool, query, Mode::Explain, deadline, output)
    }

    fn run_sql(&self, query: Query<'_>, deadline: &Deadline, output: &mut Output) -> Result<(), Failure> {
        sql::answer(&self.pool, query, deadline, output)
    }
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Self {
        let hint = error.hint().map(|hint| format!("\nhint: {hint}")).unwrap_or_default();
        Self::Message(format!("{error}{hint}"))
    }
}

/// The run option that every ReQL query has. An earlier server refuses it.
fn hide_credentials() -> (&'static str, Term) {
    ("hide_credentials", true.into())
}

/// A value as one line.
fn json(value: &Datum) -> Result<String, CommandError> {
    photondb_datum::json::to_string(value).map_err(|error| CommandError::Query(error.to_string()))
}
