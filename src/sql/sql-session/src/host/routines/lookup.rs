//! Finding the stored functions that a statement names.

use std::sync::Arc;

use photondb_catalog::Table as StoredTable;
use photondb_sql_plan::{ObjectName, Routine, Table, TableKind, TableName};
use photondb_sql_schema::{function_databases, function_table, holds_functions, is_granted};

use crate::host::names::Names;

impl Names {
    pub(super) fn overloads(&self, holder: &StoredTable) -> Vec<Arc<Routine>> {
        match holds_functions(holder).then(|| self.descriptions.declared(&self.state, holder)).as_deref() {
            Some(Table { kind: TableKind::Function(overloads), .. }) => overloads.clone(),
            _ => Vec::new(),
        }
    }

    pub(super) fn overloads_of(&self, function: &ObjectName) -> Vec<Arc<Routine>> {
        let holder = self.state.table(&function.database, &function_table(&function.name));
        holder.map(|holder| self.overloads(holder)).unwrap_or_default()
    }

    /// See [`Schema::routines`](photondb_sql_plan::Schema::routines). The temporary schema is never searched.
    pub(in crate::host) fn routines(&self, home: Option<&str>, name: &TableName) -> Vec<Arc<Routine>> {
        // A temporary table or view belongs to its session, and so does the search path.
        let home = home.filter(|home| self.facts.temporary_schema.as_deref() != Some(home));
        let databases: Vec<&str> = match (name.schema.as_deref(), home) {
            (schema, Some(home)) => function_databases(&self.state, home, schema),
            (Some(schema), None) => vec![self.database_of(schema)],
            (None, None) => self.search_path().collect(),
        };

        let mut found: Vec<Arc<Routine>> = Vec::new();
        for database in
            databases.into_iter().filter(|database| self.facts.temporary_schema.as_deref() != Some(database))
        {
            for routine in
                self.overloads_of(&ObjectName { database: database.to_owned(), name: name.name.clone() })
            {
                if found.iter().all(|earlier| !earlier.has_same_inputs(&routine)) {
                    found.push(routine);
                }
            }
        }
        // To restricted users, a closed function looks like a missing one. What an author has called for them is open.
        if self.caller.restricted_limits().is_some() && home.is_none() && !self.is_nested {
            found.retain(|routine| is_granted(self.caller.principal(), routine));
        }
        found
    }

    pub(in crate::host) fn row_type(&self, table: &ObjectName) -> Option<Arc<Table>> {
        Some(self.descriptions.declared(&self.state, self.state.table(&table.database, &table.name).ok()?))
    }
}
