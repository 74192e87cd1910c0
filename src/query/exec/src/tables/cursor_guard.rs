//! Ends a cursor whose principal may no longer read its tables, or reads them under rules that have been replaced.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{Catalog, Principal, SYSTEM_DATABASE_ID, Scope};
use photondb_reql::ReqlError;
use smallvec::SmallVec;

use crate::environment::QueryContext;
use crate::error::EvalError;
use crate::value::TableRef;

/// The tables that a query has read.
#[derive(Default)]
pub(crate) struct ReadTables(Mutex<SmallVec<[ReadTable; 2]>>);

struct ReadTable {
    id: TableId,
    is_system: bool,
    /// The version of the rules under which it was read.
    rules_version: Option<u64>,
}

impl ReadTables {
    pub(crate) fn ids(&self) -> Vec<TableId> {
        self.0.lock().iter().map(|read| read.id).collect()
    }

    pub(super) fn add(&self, table: &TableRef) {
        let mut tables = self.0.lock();
        if tables.iter().all(|read| (read.id, read.is_system) != (table.id, table.system)) {
            let rules_version = table.view.as_ref().map(|view| view.rules().version());
            tables.push(ReadTable { id: table.id, is_system: table.system, rules_version });
        }
    }
}

/// What a cursor checks before each batch.
#[derive(Clone)]
pub(crate) struct CursorGuard {
    catalog: Arc<Catalog>,
    principal: Principal,
    is_restricted: bool,
    tables: Arc<ReadTables>,
}

impl CursorGuard {
    /// `None` if the principal cannot lose its permissions.
    pub(crate) fn new(query: &QueryContext) -> Option<Self> {
        let tables = query.read_tables.clone()?;
        Some(Self {
            catalog: Arc::clone(&query.services.catalog),
            principal: query.principal.clone(),
            is_restricted: query.is_restricted(),
            tables,
        })
    }

    pub(crate) fn check(&self) -> Result<(), ReqlError> {
        let state = self.catalog.state();
        for ReadTable { id, is_system, rules_version } in self.tables.0.lock().iter() {
            let table = state.table_by_id(*id);
            let database = match table {
                Some(table) => table.database,
                None if *is_system => SYSTEM_DATABASE_ID,
                None => continue,
            };
            if let Err(error) =
                state.check_earlier_read(&self.principal, self.is_restricted, Scope::Table(database, *id))
            {
                return Err(EvalError::from(error).without_location());
            }

            let current = table.and_then(|table| table.rules.as_ref()).map(|rules| rules.version);
            if rules_version.is_some() && current != *rules_version {
                return Err(ReqlError::op_failed("The rules have changed.  Run the query again."));
            }
        }
        Ok(())
    }
}
