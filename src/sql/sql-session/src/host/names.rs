//! Finding the tables that a statement names.

use std::cell::RefCell;
use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_catalog::{
    Permission, SYSTEM_DATABASE, Scope, State, Table as StoredTable, is_temporary_database,
};
use photondb_exec::{StatementCaller, StatementTables};
use photondb_sql_catalog::{check_supported, system_table};
use photondb_sql_plan::{Enumeration, ObjectName, Routine, Schema, Table, TableColumn, TableKind, TableName};
use photondb_sql_schema::{Sequence, TEMPORARY_SCHEMA, describe, enumeration, needs_sample, schema_database};
use photondb_sql_tables::{Coverage, access_error, sample};
use photondb_sql_value::budget::unmeasured;
use photondb_sql_value::{Error, Kind, Result, SqlState};

use super::descriptions::{Descriptions, RestrictedReader, Tolerance};
use super::system::{self, SYSTEM_NAMESPACE};
use super::transaction::Overlay;
use crate::request::SessionFacts;

/// The tables as one session sees them, in one state of the catalog.
pub(super) struct Names {
    pub(super) descriptions: Arc<Descriptions>,
    pub(super) state: Arc<State>,

    pub(super) overlay: Option<Arc<Overlay>>,
    pub(super) caller: StatementCaller,
    pub(super) facts: SessionFacts,
    /// Whether the statement is one of a stored function.
    pub(super) is_nested: bool,
}

/// Where inferred columns come from.
#[derive(Clone, Copy)]
pub(super) enum Sampling<'a> {
    Committed(Tolerance, Coverage),
    /// The documents as a transaction sees them.
    Own(&'a StatementTables, Coverage),
}

impl Sampling<'_> {
    /// The columns that queries see first.
    pub(super) const QUERIES: Self = Self::Committed(Tolerance::QUERIES, Coverage::Affordable);
    /// The columns of all committed documents.
    pub(super) const EXACT: Self = Self::Committed(Tolerance::NONE, Coverage::Complete);
}

/// A table that a plan depends on.
pub(super) struct UsedTable {
    pub(super) stored: Arc<StoredTable>,
    pub(super) table: Arc<Table>,
}

/// The schema for binding one statement.
pub(super) struct Lookup<'a> {
    names: &'a Names,
    sampling: Sampling<'a>,
    pub(super) used: RefCell<Vec<UsedTable>>,
}

impl Names {
    pub(super) fn lookup<'a>(&'a self, sampling: Sampling<'a>) -> Lookup<'a> {
        Lookup { names: self, sampling, used: RefCell::default() }
    }

    pub(super) fn database_of<'a>(&'a self, schema: &'a str) -> &'a str {
        match schema {
            TEMPORARY_SCHEMA => self.facts.temporary_schema.as_deref().unwrap_or(schema),
            _ => schema_database(&self.state, &self.facts.database, schema),
        }
    }

    /// The same for statements that manage the server, which can also name the schemas of others as ReQL does.
    pub(super) fn any_database<'a>(&'a self, name: &'a str) -> &'a str {
        Some(self.database_of(name)).filter(|found| !found.is_empty()).unwrap_or(name)
    }

    /// The databases of the search path. `$user` is left out: a database with the user's name must not hide the
    /// connection's own. The temporary schema comes first, unless the path names it.
    pub(super) fn search_path(&self) -> impl Iterator<Item = &str> {
        let path = self.facts.settings.search_path();
        let implicit = self
            .facts
            .temporary_schema
            .as_deref()
            .filter(|_| path.iter().all(|schema| schema != TEMPORARY_SCHEMA));
        let named = path.iter().filter(|schema| *schema != "$user").map(|schema| self.database_of(schema));
        implicit.into_iter().chain(named)
    }

    /// Whether the principal has a permission for some rows of a table.
    pub(super) fn may(&self, permission: Permission, table: &StoredTable) -> bool {
        let principal = self.caller.principal();
        let scope = Scope::Table(table.database, table.id);
        match self.caller.restricted_limits() {
            None => {
                self.descriptions.catalog.is_current_admin(principal)
                    || self.state.check_access(principal, permission, scope).is_ok()
            }
            Some(_) => {
                table.rules.is_some()
                    && self.state.check_access_under_rules(principal, permission, scope).is_ok()
            }
        }
    }

    pub(super) fn is_visible(&self, table: &StoredTable) -> bool {
        !table.holds_deleted_rows()
            && [Permission::Read, Permission::Write, Permission::Config]
                .into_iter()
                .any(|permission| self.may(permission, table))
    }

    /// Whether lists show a database to the principal.
    pub(super) fn lists(&self, database: DatabaseId) -> bool {
        match self.caller.restricted_limits() {
            None => self.state.lists_database(self.caller.principal(), database),
            Some(_) => self.state.tables_of(database).any(|table| self.is_visible(table)),
        }
    }

    /// Describes a table that is visible.
    pub(super) fn describe(&self, stored: &StoredTable, sampling: Sampling<'_>) -> Result<Arc<Table>> {
        if !needs_sample(stored) || !self.may(Permission::Read, stored) {
            return Ok(self.descriptions.declared(&self.state, stored));
        }
        let preview = |documents: &[_]| describe(&self.state, stored, documents);
        let read = |tables: &StatementTables, coverage| {
            let misfits = self.descriptions.misfits(stored.id, self.restricted_user());
            sample(tables, stored.id, coverage, &misfits, preview, || {
                self.descriptions.all_fields(tables, stored.id)
            })
        };
        let documents = match sampling {
            Sampling::Own(tables, coverage) => read(tables, coverage)?,
            Sampling::Committed(tolerance, coverage) => {
                let inferred = |reader, tables: &dyn Fn() -> StatementTables| {
                    self.descriptions.inferred(&self.state, stored, tolerance, coverage, reader, tables)
                };
                let Some(user) = self.restricted_user() else {
                    return inferred(None, &|| self.caller.tables());
                };

                // The sample is taken under the same rules that name it.
                let tables = self.caller.tables();
                if let Some(visibility) = tables.open(stored.id).map_err(access_error)?.visibility() {
                    return inferred(Some(RestrictedReader { user: user.clone(), visibility }), &|| {
                        tables.clone()
                    });
                }
                read(&tables, coverage)?
            }
        };
        Ok(Arc::new(describe(&self.state, stored, &documents)))
    }

    /// The name of the caller, if row rules apply to them.
    pub(super) fn restricted_user(&self) -> Option<&photondb_datum::Text> {
        self.caller.restricted_limits().map(|_| self.caller.principal().user())
    }

    /// Describes a table, unless the principal may not name it. Reads and writes check their own permissions.
    fn open(&self, stored: &StoredTable, sampling: Sampling<'_>) -> Result<Arc<Table>> {
        let table = self.is_visible(stored).then(|| self.describe(stored, sampling)).transpose()?;
        table
            .map(|table| self.under_field_rules(stored, self.expand_refreshed(stored, table)))
            .filter(|table| !matches!(table.kind, TableKind::View(_)) || self.may(Permission::Read, stored))
            .ok_or_else(|| denied(stored))
    }

    /// A hidden column reads as null, and an index that may contain it finds no rows.
    fn under_field_rules(&self, stored: &StoredTable, mut table: Arc<Table>) -> Arc<Table> {
        let hides_fields = stored.rules.as_ref().is_some_and(|rules| rules.rules.hides_fields());
        if !hides_fields || self.restricted_user().is_none() {
            return table;
        }

        let Table { columns, indexes, .. } = Arc::make_mut(&mut table);
        columns.iter_mut().for_each(|column| column.is_required &= !stored.may_hide(&column.name));
        for index in indexes {
            let has_only_shown_columns = index.expressions.is_empty()
                && index.predicate.is_none()
                && index.columns.iter().all(|column| !stored.may_hide(&columns[*column].name));
            if !has_only_shown_columns {
                (index.kind, index.formula, index.vectors) =
                    (photondb_sql_plan::IndexKind::Opaque, None, Vec::new());
            }
        }
        table
    }

    /// A live view that the transaction has refreshed is read like a plain one, and so includes its writes.
    fn expand_refreshed(&self, stored: &StoredTable, table: Arc<Table>) -> Arc<Table> {
        let is_refreshed =
            self.overlay.as_ref().is_some_and(|overlay| overlay.refreshed.contains(&stored.id));
        match &table.definition {
            Some(query) if is_refreshed => {
                Arc::new(Table { kind: TableKind::View(query.clone()), ..Table::clone(&table) })
            }
            _ => table,
        }
    }

    pub(super) fn check_readable(&self, table: &StoredTable) -> Result<()> {
        if self.may(Permission::Read, table) { Ok(()) } else { Err(denied(table)) }
    }

    /// Whether a table of a plan for this state of the catalog looks the same to this session.
    pub(super) fn is_unchanged(&self, used: &UsedTable, sampling: Sampling<'_>) -> Result<bool> {
        if !needs_sample(&used.stored) && self.may(Permission::Read, &used.stored) {
            return Ok(true);
        }
        let table = self.open(&used.stored, sampling)?;
        Ok(Arc::ptr_eq(&table, &used.table) || table == used.table)
    }
}

fn denied(table: &StoredTable) -> Error {
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied for table {}", table.name))
}

impl Lookup<'_> {
    /// Whether it has found a table with inferred columns.
    pub(super) fn has_sampled(&self) -> bool {
        self.used.borrow().iter().any(|used| needs_sample(&used.stored))
    }

    fn find(&self, database: &str, name: &str) -> Result<Option<Arc<Table>>> {
        if let Some(table) = system_table(Some(database), name) {
            return Ok(Some(table));
        }
        if is_temporary_database(database) && self.names.facts.temporary_schema.as_deref() != Some(database) {
            return Ok(None);
        }
        let Ok(stored) = self.names.state.table(database, name) else {
            let system = (database == SYSTEM_NAMESPACE).then(|| system::table(name)).flatten();
            return Ok(system.or_else(|| self.sequence_row(database, name)));
        };
        if self.names.caller.restricted_limits().is_some() && !self.names.is_visible(stored) {
            // Restricted users cannot tell a closed table from a missing one.
            return Ok(None);
        }
        let mut used = self.used.borrow_mut();
        if let Some(known) = used.iter().find(|known| known.stored.id == stored.id) {
            return Ok(Some(Arc::clone(&known.table)));
        }
        let table = unmeasured(|| self.names.open(stored, self.sampling))?;
        match table.kind {
            TableKind::Sequence => return Ok(self.sequence_row(database, name)),
            TableKind::Function(_) => return Ok(None),
            TableKind::Enum(_) => {
                return Err(Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is a type")));
            }
            _ => {}
        }
        used.push(UsedTable { stored: Arc::clone(stored), table: Arc::clone(&table) });
        Ok(Some(table))
    }

    /// What a query finds in a sequence.
    fn sequence_row(&self, database: &str, name: &str) -> Option<Arc<Table>> {
        let state = &self.names.state;
        Sequence::named(state, state.database(database).ok()?.id, name)
            .filter(|found| self.names.is_visible(found.table()))?;
        let quoted = [database, name].map(|part| part.replace('"', "\"\"").replace('\'', "''")).join("\".\"");
        let query = format!(
            "SELECT coalesce(last, pg_sequence_next_value('\"{quoted}\"')), 0::int8, last IS NOT NULL \
             FROM pg_sequence_last_value('\"{quoted}\"') AS drawn (last)"
        );
        let column = |(name, kind): (&str, Kind)| TableColumn {
            name: name.to_owned(),
            ty: kind.into(),
            ..TableColumn::default()
        };
        let columns = photondb_sql_plan::SEQUENCE_COLUMNS.map(column).into();
        let [schema, name] = [database, name].map(str::to_owned);
        Some(Arc::new(Table { schema, name, kind: TableKind::View(query), columns, ..Table::default() }))
    }
}

impl Schema for Lookup<'_> {
    fn table_in_database(&self, database: &str, name: &str) -> Result<Option<Arc<Table>>> {
        self.find(database, name)
    }

    /// As in PostgreSQL, every user may use a type.
    fn enumeration(&self, schema: Option<&str>, name: &str) -> Option<(String, Arc<Enumeration>)> {
        let find = |database: &str| {
            Some((database.to_owned(), enumeration(self.names.state.table(database, name).ok()?)?))
        };
        match schema {
            Some(schema) => find(self.names.database_of(schema)),
            None => self.names.search_path().find_map(find),
        }
    }

    fn enumeration_with_oid(&self, oid: u32) -> Option<Arc<Enumeration>> {
        photondb_sql_schema::enumeration_with_oid(&self.names.state, &self.names.facts.database, oid)
    }

    fn routines(&self, home: Option<&str>, name: &TableName) -> Vec<Arc<Routine>> {
        self.names.routines(home, name)
    }

    fn row_type(&self, table: &ObjectName) -> Option<Arc<Table>> {
        self.names.row_type(table)
    }

    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Arc<Table>>> {
        check_supported(schema, name)?;
        match schema {
            Some(SYSTEM_DATABASE) => {
                Err(Error::unsupported(format!("using the tables of \"{SYSTEM_DATABASE}\" in SQL")))
            }
            Some(schema) => self.find(self.names.database_of(schema), name),
            None => match system_table(None, name) {
                Some(table) => Ok(Some(table)),
                None => self
                    .names
                    .search_path()
                    .find_map(|database| self.find(database, name).transpose())
                    .transpose(),
            },
        }
    }
}
