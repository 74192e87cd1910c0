//! Reads and writes of the tables that the server keeps for itself. Nothing here checks a permission, or waits for the log.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{Catalog, CatalogError, TableOptions};
use photondb_datum::Datum;
use photondb_table::{
    Budget, Conflict, ReadOp, ReturnChanges, RowError, Shards, Skip, TableError, Verb, WriteFunction,
    WriteKind, WriteOp,
};

use crate::auth::now_ms;

/// Why a row was not written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error(transparent)]
    Table(#[from] TableError),
    /// An administrator has given the table a constraint.
    #[error("{0}")]
    Refused(String),
}

/// Finds a table, or creates it and its database.
pub(crate) fn table(catalog: &Catalog, parent: &str, name: &str) -> Result<TableId, CatalogError> {
    if let Ok(table) = catalog.state().table(parent, name) {
        return Ok(table.id);
    }

    // Another task may take each step at the same time.
    match catalog.edit().create_database(parent) {
        Ok(_) | Err(CatalogError::DatabaseExists(_)) => {}
        Err(error) => return Err(error),
    }
    match catalog.edit().create_table(parent, name, TableOptions::default()) {
        Ok(_) | Err(CatalogError::TableExists { .. }) => Ok(catalog.state().table(parent, name)?.id),
        Err(error) => Err(error),
    }
}

/// The first rows of a read.
pub(crate) fn first(shards: &dyn Shards, op: ReadOp, count: usize) -> Result<Vec<Datum>, TableError> {
    let mut stream = shards.read(op)?;
    let mut rows = Vec::new();
    while rows.len() < count
        && stream.next_batch(Budget { rows_max: count - rows.len(), ..Budget::default() }, &mut rows)?
    {}
    Ok(rows)
}

/// Inserts or replaces a row.
pub(crate) fn put(shards: &dyn Shards, table: TableId, row: Datum) -> Result<(), WriteError> {
    write(shards, table, WriteKind::Insert { documents: vec![row], conflict: Conflict::Replace })
}

pub(crate) fn delete(shards: &dyn Shards, table: TableId, keys: Vec<Datum>) -> Result<(), WriteError> {
    write(shards, table, WriteKind::Replace { keys, function: Arc::new(Deletion), verb: Verb::Delete })
}

fn write(shards: &dyn Shards, table: TableId, kind: WriteKind) -> Result<(), WriteError> {
    let summary = shards.write(WriteOp {
        table,
        kind,
        durability: None,
        return_changes: ReturnChanges::No,
        skip: Skip::HookAndTriggers,
        now_seconds: now_ms() as f64 / 1000.0,
        rules: None,
        revision: None,
        own_checks: None,
        load: None,
    })?;
    summary.first_error.map_or(Ok(()), |message| Err(WriteError::Refused(message)))
}

struct Deletion;

impl WriteFunction for Deletion {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}
