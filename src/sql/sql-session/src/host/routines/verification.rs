//! Testing stored rows against the constraints that only SQL can evaluate. Some writes of 0.1.5 have skipped them.

use std::sync::Arc;

use photondb_base::Cancel;
use photondb_catalog::{Principal, Table};
use photondb_datum::Datum;
use photondb_server::database::OpenDatabase;
use photondb_sql_schema::table_error;
use photondb_sql_value::{Result, budget};
use photondb_table::{Budget, ReadOp, TableError};

use super::Writes;
use super::constraints::TableConstraints;
use super::triggers::{is_of_server, without_session};
use crate::errors::conflict;

/// Calls `report` with the primary key of each wrong row and with what is wrong. It changes nothing. Unless `rows` are
/// given, the database reads them.
pub fn verify_constraints(
    database: &Arc<OpenDatabase>,
    table: &Arc<Table>,
    rows: Option<&mut dyn Iterator<Item = std::result::Result<Datum, TableError>>>,
    report: &mut dyn FnMut(&Datum, &str),
) -> Result<()> {
    let caller = database.executor.statement_caller(Principal::embedded_admin(), Cancel::default(), None);
    let (environment, context) =
        without_session(database, caller.tables(), table.id, Writes::Refused).ok_or_else(conflict)?;
    let constraints = TableConstraints::new(&environment.names, &context, table)?;

    let mut verify = |row: &Datum| -> Result<()> {
        let Some(row) = row.as_object() else { return Ok(()) };
        let faults = match budget::scope(&context.budget, caller.cancel(), None, || constraints.faults(row)) {
            Ok(faults) => faults,
            // A function may read a table that this directory lacks.
            Err(error) if is_of_server(&error) => return Err(error),
            Err(error) => vec![format!("makes a constraint fail: {}", error.message())],
        };
        let key = row.get(&table.primary_key).unwrap_or(Datum::Null);
        faults.iter().for_each(|fault| report(&key, fault));
        Ok(())
    };

    if let Some(rows) = rows {
        for row in rows {
            verify(&row.map_err(table_error)?)?;
        }
        return Ok(());
    }

    let mut stream = caller.shards().read(ReadOp::all(table.id)).map_err(table_error)?;
    let mut has_more = true;
    while has_more {
        let mut rows = Vec::new();
        has_more = stream.next_batch(Budget::default(), &mut rows).map_err(table_error)?;
        rows.iter().try_for_each(&mut verify)?;
    }
    Ok(())
}
