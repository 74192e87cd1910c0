//! Ends a cursor whose principal may no longer read its tables.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{Catalog, Principal, SYSTEM_DATABASE_ID, Scope};
use photondb_reql::ReqlError;
use smallvec::SmallVec;

use crate::environment::QueryContext;
use crate::error::EvalError;
use crate::value::TableRef;

/// The tables that a query has read, and whether each is a system table.
#[derive(Default)]
pub(crate) struct ReadTables(Mutex<SmallVec<[(TableId, bool); 2]>>);

impl ReadTables {
    pub(crate) fn ids(&self) -> Vec<TableId> {
        self.0.lock().iter().map(|(id, _)| *id).collect()
    }

    pub(super) fn add(&self, table: &TableRef) {
        let mut tables = self.0.lock();
        if !tables.contains(&(table.id, table.system)) {
            tables.push((table.id, table.system));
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
        for (id, is_system) in self.tables.0.lock().iter() {
            let database = match state.table_by_id(*id) {
                Some(table) => table.database,
                None if *is_system => SYSTEM_DATABASE_ID,
                None => continue,
            };
            if let Err(error) =
                state.check_earlier_read(&self.principal, self.is_restricted, Scope::Table(database, *id))
            {
                return Err(EvalError::from(error).without_location());
            }
        }
        Ok(())
    }
}
