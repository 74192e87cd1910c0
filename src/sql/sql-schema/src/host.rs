//! What definitions need from the session that runs them.

use std::sync::Arc;

use photondb_base::{DatabaseId, TableId};
use photondb_catalog::{Catalog, Principal, State, Table};
use photondb_datum::Datum;
use photondb_exec::HeldMemory;
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, ReqlError};
use photondb_sql_plan::{BoundStatement, Column, Expr, Routine, Schema, TableLockMode};
use photondb_sql_value::{Environment, Error, Result, SqlState, Value};
use photondb_table::{RefusedRow, Shards, Transaction};

use crate::change::ViewRows;
use crate::errors::reql_error;

/// Computes an expression for a row.
pub type RowFunction<'a> = Box<dyn FnMut(&[Value]) -> Result<Value> + 'a>;

/// The transaction within which a definition runs.
pub trait OpenWork {
    /// Its current attempt.
    fn fork(&self) -> Arc<Transaction>;

    /// Moves it to the newest rows and definitions. Returns a row of its own that does not fit them.
    fn refresh(&self) -> Result<Option<RefusedRow>>;

    /// Moves it to a state of the groups that has the tables which it has just given to them. Fails if it is bound to an earlier one.
    fn include_new_partitions(&self) -> Result<()>;

    /// Makes the other writers of some tables wait until it ends, and moves it to their newest rows.
    fn hold(&self, tables: &[TableId]) -> Result<()>;

    /// Undoes what the current statement has done.
    fn undo_statement(&self) -> Result<()>;

    /// Memory for rows that the statement keeps.
    fn hold_rows(&self) -> HeldMemory;

    /// Replaces the rows of a materialized view. Returns false, and changes nothing, if they are too large.
    fn replace_rows(&self, view: &Arc<Table>, rows: ViewRows) -> Result<bool>;

    /// Makes its later queries compute a live view from the tables, and its commit wait for the stored rows.
    fn refresh_live_view(&self, view: TableId);
}

/// A session at the leader, on a thread that may block.
pub trait Host {
    /// The metadata of the server.
    fn catalog(&self) -> &Catalog;

    /// The newest metadata, with the definitions of the open transaction.
    fn state(&self) -> Arc<State>;

    /// The documents of all tables. Definitions check the permissions themselves.
    fn shards(&self) -> &dyn Shards;

    /// Who runs the statement.
    fn principal(&self) -> &Principal;

    /// The database of the connection, which is also called `public`.
    fn database(&self) -> String;

    /// The database of the session's temporary tables, once it has one.
    fn temporary_schema(&self) -> Option<&str>;

    /// The names of the databases in the search path. New tables go into the first permanent one that exists.
    fn search_path(&self) -> Vec<String>;

    /// The tables as the queries of the session see them.
    fn schema(&self) -> &dyn Schema;

    /// The time, the zone and the cancellation of the statement.
    fn environment(&self) -> &dyn Environment;

    /// Runs a ReQL query whose result is a single value, with the permissions of the principal.
    fn run_reql(&self, query: Ast) -> std::result::Result<Datum, ReqlError>;

    /// Runs a query without parameters on the newest rows and those of the open transaction, and passes each row to `visit`.
    fn run_query(&self, query: BoundStatement, visit: &mut dyn FnMut(Vec<Value>) -> Result<()>)
    -> Result<()>;

    /// Deletes all rows of some tables, within the open transaction or else in a new one. Returns false, and deletes
    /// none, if that gets too large or violates a constraint.
    fn delete_rows(&self, tables: &[Arc<Table>]) -> Result<bool>;

    /// The transaction of the session, if it has one.
    fn open_work(&self) -> Option<&dyn OpenWork>;

    /// Locks a table until the transaction, or else the statement, ends. If that needs a wait, it fails, and the host runs
    /// the statement again afterwards.
    fn lock(&self, table: TableId, mode: TableLockMode) -> Result<()>;

    /// The same for the name of an object that is being created, in a database or else among the databases.
    fn lock_name(&self, database: Option<DatabaseId>, name: &str) -> Result<()>;

    /// Waits in the same way for the open transactions that have written a table, but keeps no lock.
    fn wait_for_writers(&self, table: TableId) -> Result<()>;

    /// Enables or disables all triggers of the table with an OID, for the session.
    fn switch_triggers(&self, oid: u32, are_enabled: bool) -> Result<()>;

    /// Prepares an expression without parameters and subqueries, for rows with these columns.
    fn row_function(&self, expression: &Expr, columns: &[Column]) -> Result<RowFunction<'_>>;

    /// Checks the settings and the body of a new function.
    fn check_body(&self, routine: &Routine) -> Result<()>;

    /// Checks the names and the types in the condition of a new trigger.
    fn check_condition(&self, table: &photondb_sql_plan::Table, condition: &str) -> Result<()>;

    /// The value of a setting of the session.
    fn setting(&self, name: &str) -> Result<String>;

    /// Sends a notice to the client.
    fn notice(&self, message: String);
}

/// Runs a ReQL query in which all text of users is quoted. A refused write is an error.
pub(crate) fn run_reql(host: &dyn Host, text: &str) -> Result<Datum> {
    let query =
        TextQuery::parse(text).map_err(|error| Error::new(SqlState::STATEMENT_TOO_COMPLEX, error.message))?;
    let result = host.run_reql(query.ast).map_err(|error| reql_error(&error))?;
    match result.get("first_error").as_ref().and_then(Datum::as_str) {
        Some(message) => Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)),
        None => Ok(result),
    }
}
