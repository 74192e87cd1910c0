//! Which databases and tables a principal may know of.
//!
//! A user who has logged in with a password may list all of them, as in RethinkDB, whose tools rely on that. A key or token
//! knows only of those that it may read. This is about unrestricted principals: restricted ones may not list anything.

use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_datum::Text;

use crate::error::CatalogError;
use crate::model::{Database, Table};
use crate::permissions::{Permission, Scope};
use crate::principal::Principal;
use crate::state::State;

/// Stands for a database that does not exist, on which nobody has a grant.
const MISSING_DATABASE: DatabaseId = DatabaseId(0);

impl State {
    /// Whether lists show a table to a principal.
    pub fn lists_table(&self, principal: &Principal, table: &Table) -> bool {
        principal.limits().is_none() || self.may_read(principal, Scope::Table(table.database, table.id))
    }

    /// Whether lists show a database to a principal. A grant on one of its tables is enough.
    pub fn lists_database(&self, principal: &Principal, database: DatabaseId) -> bool {
        if principal.limits().is_none() || self.may_read(principal, Scope::Database(database)) {
            return true;
        }
        let mut granted = self.user(principal.user()).into_iter().flat_map(|user| user.grants.tables.keys());
        granted.any(|(of, table)| *of == database && self.may_read(principal, Scope::Table(database, *table)))
    }

    /// The result of `dbList` for a principal.
    pub fn listed_databases(&self, principal: &Principal) -> Vec<Text> {
        let mut names = self.database_names();
        if principal.limits().is_some() {
            names.retain(|name| {
                self.databases.get(name).is_some_and(|it| self.lists_database(principal, it.id))
            });
        }
        names
    }

    /// Finds a database by name. Beyond its reach, a key or token gets the same error whether there is one or not.
    pub fn database_for(&self, principal: &Principal, name: &str) -> Result<&Arc<Database>, CatalogError> {
        let found = self.database(name);
        let Some(limits) = principal.limits() else { return found };

        let is_named_by_key = || limits.databases.iter().flatten().any(|listed| listed.as_str() == name);
        let id = match &found {
            Ok(database) if self.lists_database(principal, database.id) => return found,
            Ok(database) => database.id,
            Err(_) if is_named_by_key() => return found,
            Err(_) => MISSING_DATABASE,
        };
        self.check_access(principal, Permission::Read, Scope::Database(id))?;
        found
    }

    /// Finds a table by name. A key or token finds none that it may not read, and gets the same error for a missing one
    /// unless it may read the whole database.
    pub fn table_for(
        &self,
        principal: &Principal,
        database: &str,
        name: &str,
    ) -> Result<&Arc<Table>, CatalogError> {
        let found = self.table(database, name);
        if principal.limits().is_none() {
            return found;
        }

        let scope = match &found {
            Ok(table) => Scope::Table(table.database, table.id),
            Err(_) => Scope::Database(self.database_for(principal, database)?.id),
        };
        self.check_access(principal, Permission::Read, scope)?;
        found
    }

    /// Whether a principal may read all documents in a scope.
    pub fn may_read(&self, principal: &Principal, scope: Scope) -> bool {
        self.check_access(principal, Permission::Read, scope).is_ok()
    }
}
