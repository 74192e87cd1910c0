//! The schemas of temporary tables. Each is a database that lasts as long as its session renews a handle.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::DatabaseId;
use photondb_catalog::{Catalog, Command, Permission, Principal, Scope, temporary_database_name};
use photondb_server::handles::{HandleId, Resource};
use photondb_server::limits::HANDLE_LIFETIME;
use photondb_sql_schema::catalog_error;
use photondb_sql_value::{Error, Result, SqlState};
use tokio::runtime::Handle as Runtime;

use super::{Host, Served};
use crate::errors::{database_closed, from_handle, temporary_tables_lost};
use crate::request::{Response, SessionFacts};

/// A temporary schema at the leader.
#[derive(Clone)]
struct TemporarySchema {
    catalog: Arc<Catalog>,
    id: DatabaseId,
}

impl Resource for TemporarySchema {
    fn lifetime(&self) -> Option<Duration> {
        Some(HANDLE_LIFETIME)
    }

    /// Drops it in the background. If this server cannot do that any more, the next start or the next leader does.
    fn release(&self) {
        let Self { catalog, id } = self.clone();
        if let Ok(runtime) = Runtime::try_current() {
            runtime.spawn_blocking(move || drop(catalog.edit().drop_database_by_id(id)));
        }
    }
}

impl Host {
    /// Creates a temporary schema for a user who may store something in the connection's database anyway.
    pub(super) async fn create_temporary_schema(
        self: Arc<Self>,
        handle: HandleId,
        principal: Principal,
        database: &str,
    ) -> Result<Served> {
        let catalog = Arc::clone(&self.descriptions.catalog);
        let state = catalog.state();
        let scope = state.database(database).map_or(Scope::Global, |database| Scope::Database(database.id));
        let may = |permission| state.check_access(&principal, permission, scope).is_ok();
        if ![Permission::Write, Permission::Config, Permission::Create].into_iter().any(may) {
            let message = format!("permission denied for temporary tables in database \"{database}\"");
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        // It runs to its end even if the session does not wait, so that every schema gets a handle.
        let creation = tokio::task::spawn_blocking(move || {
            let id = DatabaseId(catalog.new_table_id().0);
            let name = temporary_database_name(id.0 as u64, principal.user());
            let created = catalog
                .edit_as(&principal)
                .execute_all(vec![Command::CreateDatabase { id, name: name.as_str().into() }]);
            let kept = self.handles.insert(handle, &principal, Box::new(TemporarySchema { catalog, id }));
            created.map_err(catalog_error)?;
            kept.map_err(|error| from_handle(error, database_closed))?;
            Ok((Response { text: name, ..Response::default() }, None))
        });
        creation.await.map_err(|error| Error::internal(error.to_string()))?
    }

    /// Fails if the temporary schema of a session is gone, since its names could now mean permanent tables.
    pub(super) fn check_temporary_schema(&self, facts: &SessionFacts) -> Result<()> {
        match &facts.temporary_schema {
            Some(name) if self.descriptions.catalog.state().database(name).is_err() => {
                Err(temporary_tables_lost())
            }
            _ => Ok(()),
        }
    }
}
