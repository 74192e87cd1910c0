//! Finding the objects that a statement names, and checking permissions on them.

use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_catalog::{Database, Permission, SYSTEM_DATABASE, Scope, State, Table, is_temporary_database};
use photondb_sql_plan::{Routine, TableName};
use photondb_sql_value::{Error, Result, SqlState};

use crate::dependents::view_note;
use crate::describe::key_columns;
use crate::described_indexes::{index_name, primary_key_name};
use crate::errors::conflict;
use crate::host::Host;
use crate::namespaces::schema_database;
use crate::notes::Notes;
use crate::routines::{function_name, holds_functions};
use crate::sequence::Sequence;

/// The name by which each session knows the schema of its temporary tables.
pub const TEMPORARY_SCHEMA: &str = "pg_temp";
/// The schemas that the server provides.
pub(crate) const SYSTEM_SCHEMAS: [&str; 3] = ["pg_catalog", "information_schema", SYSTEM_DATABASE];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RelationKind {
    Table,
    View,
    MaterializedView,
    Sequence,
    Type,
    Function,
}

impl RelationKind {
    pub fn from_table(table: &Table) -> Self {
        match view_note(table) {
            Some(view) if !view.is_materialized => Self::View,
            None if Notes::field(table, "sequence").is_some() => Self::Sequence,
            None if Notes::field(table, "enumeration").is_some() => Self::Type,
            None if holds_functions(table) => Self::Function,
            None if table.view.is_none() => Self::Table,
            _ => Self::MaterializedView,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Table => "table",
            Self::View => "view",
            Self::Sequence => "sequence",
            Self::Type => "type",
            Self::Function => "function",
            Self::MaterializedView => "materialized view",
        }
    }

    pub fn check(self, table: &Table) -> Result<()> {
        if Self::from_table(table) == self {
            return Ok(());
        }
        Err(Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not a {}", table.name, self.name())))
    }
}

/// Resolves names for a session, in one state of the metadata.
#[derive(Clone, Copy)]
pub(crate) struct Lookup<'a> {
    pub host: &'a dyn Host,
    pub state: &'a State,
}

impl<'a> Lookup<'a> {
    fn database_name(self, schema: &str) -> String {
        match schema {
            TEMPORARY_SCHEMA => self.host.temporary_schema().unwrap_or(schema).to_owned(),
            _ => schema_database(self.state, &self.host.database(), schema).to_owned(),
        }
    }

    /// The names of the databases in which a name is searched.
    pub fn schemas(self, name: &TableName) -> Vec<String> {
        name.schema
            .as_ref()
            .map_or_else(|| self.host.search_path(), |schema| vec![self.database_name(schema)])
    }

    pub fn schema(self, name: &str) -> Result<Arc<Database>> {
        if SYSTEM_SCHEMAS.contains(&name)
            || is_temporary_database(name) && self.host.temporary_schema() != Some(name)
        {
            return Err(denied("schema", name));
        }
        let missing =
            |_| Error::new(SqlState::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"));
        self.state.database(&self.database_name(name)).cloned().map_err(missing)
    }

    pub fn databases(self, name: &TableName) -> Result<Vec<Arc<Database>>> {
        match &name.schema {
            Some(schema) => Ok(vec![self.schema(schema)?]),
            None => {
                Ok(self.host.search_path().iter().filter_map(|schema| self.schema(schema).ok()).collect())
            }
        }
    }

    /// The database in which an object is created.
    pub fn target_schema(self, name: &TableName) -> Result<Arc<Database>> {
        let missing =
            || Error::new(SqlState::INVALID_SCHEMA_NAME, "the search path has no schema to create in");
        let is_eligible =
            |database: &Arc<Database>| name.schema.is_some() || !is_temporary_database(&database.name);
        self.databases(name)?.into_iter().find(is_eligible).ok_or_else(missing)
    }

    /// A table or a view.
    pub fn any_relation(self, name: &TableName) -> Result<Arc<Table>> {
        let found =
            self.databases(name)?.iter().find_map(|database| self.state.table_in(database, &name.name).ok());
        found.filter(|table| !table.holds_deleted_rows() && !holds_functions(table)).cloned().ok_or_else(
            || Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist")),
        )
    }

    pub fn relation(self, name: &TableName, kind: RelationKind) -> Result<Arc<Table>> {
        let table = self.any_relation(name)?;
        kind.check(&table).map(|()| table)
    }

    /// The table that stands for an enum type.
    pub fn enum_type(self, name: &TableName) -> Result<Arc<Table>> {
        self.relation(name, RelationKind::Type).map_err(|error| match error.state() {
            SqlState::UNDEFINED_TABLE => {
                Error::new(SqlState::UNDEFINED_OBJECT, format!("type \"{name}\" does not exist"))
            }
            _ => error,
        })
    }

    /// A sequence of its own, or that of a column, with its table.
    pub fn sequence(self, name: &TableName) -> Result<(&'a Arc<Table>, Sequence<'a>)> {
        let found = self
            .databases(name)?
            .iter()
            .find_map(|database| Sequence::named(self.state, database.id, &name.name));
        let found = found.and_then(|sequence| Some((self.state.table_by_id(sequence.table.id)?, sequence)));
        found.ok_or_else(|| match self.any_relation(name) {
            Ok(_) => Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a sequence")),
            Err(missing) => missing,
        })
    }

    /// The table that has an index.
    pub fn indexed_table(self, index: &TableName) -> Result<Arc<Table>> {
        let mut tables =
            self.databases(index)?.into_iter().flat_map(|database| self.state.tables_of(database.id));
        tables.find(|table| has_index(table, &index.name)).cloned().ok_or_else(|| {
            match self.any_relation(index) {
                Ok(_) => Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{index}\" is not an index")),
                Err(_) => Error::new(SqlState::UNDEFINED_OBJECT, format!("index \"{index}\" does not exist")),
            }
        })
    }

    pub fn check_unused(self, database: &Database, name: &str) -> Result<()> {
        let is_used =
            self.state.tables_of(database.id).any(|table| table.name == *name || has_index(table, name));
        if is_used || Sequence::named(self.state, database.id, name).is_some() {
            Err(relation_exists(name))
        } else {
            Ok(())
        }
    }

    pub fn require(self, table: &Table, permissions: &[Permission]) -> Result<()> {
        let scope = Scope::Table(table.database, table.id);
        permissions
            .iter()
            .try_for_each(|permission| self.require_in(scope, *permission, "table", &table.name))
    }

    /// Whether the principal owns what it creates in a database.
    pub fn creates_as_owner(self, database: DatabaseId) -> bool {
        self.state.creates_as_owner(self.host.principal(), database)
    }

    pub fn may(self, permission: Permission, scope: Scope) -> bool {
        self.state.check_access(self.host.principal(), permission, scope).is_ok()
    }

    /// Fails unless the principal may add objects to a database.
    pub fn require_create(self, database: &Database) -> Result<()> {
        if self.creates_as_owner(database.id) {
            return Ok(());
        }
        self.require_in(Scope::Database(database.id), Permission::Config, "schema", &database.name)
    }

    /// As in PostgreSQL, an owner only adds a name to the schema of a table with the right to create there.
    pub fn require_new_name(self, table: &Table) -> Result<()> {
        let scope = Scope::Table(table.database, table.id);
        let user = self.state.user(self.host.principal().user());
        let granted = user.map(|user| user.grants.at(scope)).unwrap_or_default();
        if granted.owner != Some(true) || granted.config == Some(true) {
            return Ok(());
        }
        self.require_create(self.state.database_by_id(table.database).ok_or_else(conflict)?)
    }

    /// Fails unless the principal may give a new table of a database its first rows.
    pub fn require_first_rows(self, database: DatabaseId, schema: &str) -> Result<()> {
        if self.creates_as_owner(database) {
            return Ok(());
        }
        self.require_in(Scope::Database(database), Permission::Write, "schema", schema)
    }

    /// Fails unless the principal may change or drop a database itself.
    pub fn require_schema(self, database: &Database) -> Result<()> {
        let scope = Scope::Database(database.id);
        if self.may(Permission::Owner, scope) {
            return Ok(());
        }
        self.require_in(scope, Permission::Config, "schema", &database.name)
    }

    /// Fails unless the principal may change or drop one of the overloads that a table stands for.
    pub fn require_function(self, holder: &Table, routine: &Routine) -> Result<()> {
        let is_own =
            *self.host.principal().user() == *routine.owner && self.creates_as_owner(holder.database);
        if is_own {
            return Ok(());
        }
        let scope = Scope::Table(holder.database, holder.id);
        self.require_in(scope, Permission::Config, "function", &function_name(holder))
    }

    /// Fails unless the principal may drop a table, or all that it stands for.
    pub fn require_drop(self, table: &Table) -> Result<()> {
        let functions = if holds_functions(table) { Notes::read(table).functions } else { Vec::new() };
        if functions.is_empty() {
            return self.require(table, &[Permission::Config]);
        }
        functions.iter().try_for_each(|routine| self.require_function(table, routine))
    }

    pub fn require_in(self, scope: Scope, permission: Permission, kind: &str, name: &str) -> Result<()> {
        let checked = self.state.check_access(self.host.principal(), permission, scope);
        checked.map_err(|error| denied(kind, name).with_detail(error.to_string()))
    }
}

/// Whether a table has an index with this name in SQL.
pub(crate) fn has_index(table: &Table, name: &str) -> bool {
    // Reading the notes of all tables would be slow.
    let is_candidate = name.starts_with(table.name.as_str())
        || table.indexes.contains_key(name)
        || Notes::field(table, "primary_key").is_some_and(|key| key.as_str() == Some(name));
    if !is_candidate {
        return false;
    }
    let notes = Notes::read(table);
    let has_key = notes.view.is_none() && !key_columns(table.declarations(), &table.primary_key).is_empty();
    let mut indexes =
        table.confirmed_indexes().filter(|index| !notes.foreign_keys.contains_key(index.name.as_str()));
    has_key && primary_key_name(&table.name, &notes) == name
        || indexes.any(|index| index_name(&table.name, &notes, &index.name, index.kind.is_unique()) == name)
}

/// With `IF EXISTS` or `IF NOT EXISTS`, turns the error about a missing or an existing object into a notice.
pub(crate) fn skippable<T>(host: &dyn Host, may_skip: bool, result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error)
            if may_skip
                && ![SqlState::INSUFFICIENT_PRIVILEGE, SqlState::WRONG_OBJECT_TYPE]
                    .contains(&error.state()) =>
        {
            host.notice(format!("{}, skipping", error.message()));
            Ok(None)
        }
        other => other.map(Some),
    }
}

pub(crate) fn relation_exists(name: &str) -> Error {
    Error::new(SqlState::DUPLICATE_TABLE, format!("relation \"{name}\" already exists"))
}

fn denied(kind: &str, name: &str) -> Error {
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied for {kind} {name}"))
}
