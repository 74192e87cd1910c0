//! Whose names and numbers the metrics show.

use std::sync::Arc;

use photondb_catalog::{Principal, SYSTEM_DATABASE_ID, Scope, State, Table};

/// The caller of `/_metrics`. It gets the metrics of the tables that it may read.
pub(super) struct Reader<'a> {
    pub(super) state: Arc<State>,
    principal: &'a Principal,
    /// Whether it may read the system tables, which have the same numbers for all tables.
    sees_all: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(state: Arc<State>, principal: &'a Principal) -> Self {
        let sees_all = state.may_read(principal, Scope::Database(SYSTEM_DATABASE_ID));
        Self { state, principal, sees_all }
    }

    pub(super) fn sees_table(&self, table: &Table) -> bool {
        self.sees_all || self.state.may_read(self.principal, Scope::Table(table.database, table.id))
    }

    /// Whether it may know numbers that cover all tables of a database.
    pub(super) fn sees_whole_database(&self, name: &str) -> bool {
        self.sees_all
            || self.state.database(name).is_ok_and(|database| {
                self.state.may_read(self.principal, Scope::Database(database.id))
                    && self.state.tables_of(database.id).all(|table| self.sees_table(table))
            })
    }

    /// Number of the databases that it may know of.
    pub(super) fn database_count(&self) -> usize {
        self.state
            .databases()
            .filter(|database| self.state.lists_database(self.principal, database.id))
            .count()
    }

    /// Number of the tables that it sees.
    pub(super) fn table_count(&self) -> usize {
        if self.sees_all {
            // This loads no table.
            return self.state.table_count();
        }
        self.state.tables().filter(|table| self.sees_table(table)).count()
    }
}
