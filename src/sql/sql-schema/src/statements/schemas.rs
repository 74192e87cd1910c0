//! Schemas and databases. Both are databases of the core, of [different kinds](crate::namespaces).

use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_catalog::{
    Command, Database, DatabaseChoice, DatabaseKind, NameKind, Permission, Scope, check_name,
    is_temporary_database,
};
use photondb_sql_plan::ast;
use photondb_sql_value::{Error, Result, SqlState};

use super::plain_name;
use crate::change::Change;
use crate::errors::catalog_error;
use crate::lookup::{Lookup, SYSTEM_SCHEMAS, skippable};
use crate::namespaces::{children, parent, schemas_of};

/// What a statement calls a database.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Container {
    Schema,
    Database,
    /// A schema of all shared databases.
    Namespace,
}

impl Container {
    /// Finds one that a statement may change.
    pub fn find(self, lookup: Lookup<'_>, name: &str) -> Result<Arc<Database>> {
        let found = match lookup.schema(name) {
            Err(error) if error.state() == SqlState::INSUFFICIENT_PRIVILEGE => return Err(error),
            found => found.ok(),
        };
        let own = lookup.host.database();
        let is_listed = |database: &Arc<Database>| {
            database.name == *own
                || is_temporary_database(&database.name)
                || schemas_of(lookup.state, &own).iter().any(|(_, listed)| listed.id == database.id)
        };
        match self {
            Self::Schema => found.filter(is_listed).ok_or_else(|| {
                Error::new(SqlState::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
            }),
            _ => lookup.state.database(name).cloned().map_err(|_| {
                Error::new(SqlState::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
            }),
        }
    }

    fn check_unused(self, change: &Change<'_>, name: &str) -> Result<()> {
        let is_public = name == "public" && change.lookup().schema(name).is_ok();
        match self {
            _ if self.find(change.lookup(), name).is_err()
                && !is_public
                && !SYSTEM_SCHEMAS.contains(&name) =>
            {
                Ok(())
            }
            Self::Database => {
                Err(Error::new(SqlState::DUPLICATE_DATABASE, format!("database \"{name}\" already exists")))
            }
            _ => Err(Error::new(SqlState::DUPLICATE_SCHEMA, format!("schema \"{name}\" already exists"))),
        }
    }

    /// Returns the id of the database, if it is new.
    pub fn create(
        self,
        change: &mut Change<'_>,
        name: &str,
        if_not_exists: bool,
    ) -> Result<Option<DatabaseId>> {
        let own = change.state.database(&change.host.database()).ok();
        // Dropping `public` has only emptied it.
        if self == Self::Schema
            && name == "public"
            && own.is_some_and(|own| change.state.tables_of(own.id).next().is_none())
        {
            return Ok(None);
        }
        if skippable(change.host, if_not_exists, self.check_unused(change, name))?.is_none() {
            return Ok(None);
        }
        let name = new_name(change, name)?;
        let kind = match (self, own) {
            (Self::Database, _) => DatabaseKind::Separate,
            (Self::Schema, Some(own)) => DatabaseKind::Schema { parent: own.id, name: name.as_str().into() },
            _ => DatabaseKind::Shared,
        };
        change.host.lock_name(None, &name)?;
        let id = DatabaseId(change.host.catalog().new_table_id().0);
        let name = if matches!(kind, DatabaseKind::Schema { .. }) { free_name(change, &name)? } else { name };
        change.commands.push(Command::CreateDatabase { id, name: name.into() });
        change.commands.extend((kind != DatabaseKind::Shared).then_some(Command::SetDatabaseKind(id, kind)));
        Ok(Some(id))
    }

    pub fn drop(
        self,
        change: &mut Change<'_>,
        names: &[ast::ObjectName],
        if_exists: bool,
        cascades: bool,
    ) -> Result<()> {
        let mut tables = Vec::new();
        let mut dropped = Vec::new();
        for name in names.iter().map(plain_name).collect::<Result<Vec<_>>>()? {
            let Some(found) = skippable(change.host, if_exists, self.find(change.lookup(), &name))? else {
                continue;
            };
            let is_own = found.name == *change.host.database();
            let schemas = children(change.state, &found.name).map(|(_, schema)| schema).filter(|_| !is_own);
            for database in [&found].into_iter().chain(schemas) {
                check_changeable(change, database)?;
                if self == Self::Database && database.name == *change.host.database() {
                    return Err(Error::new(
                        SqlState::OBJECT_IN_USE,
                        "cannot drop the database of the connection",
                    ));
                }
                if self == Self::Schema && database.id != found.id {
                    return Err(Error::new(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{name}\" is a database with schemas"),
                    )
                    .with_hint("Use DROP DATABASE."));
                }
                if dropped.contains(&database.id) {
                    continue;
                }
                dropped.push(database.id);
                for table in change.state.tables_of(database.id) {
                    if self == Self::Schema && !change.state.is_hidden_table(&database.name, &table.name) {
                        change.cascade(
                            cascades,
                            &format!("schema {name}"),
                            &format!("{name}.{}", table.name),
                        )?;
                    }
                    tables.push(table.clone());
                }
                change
                    .commands
                    .extend((!is_own).then_some(Command::DropDatabase(DatabaseChoice::Id(database.id))));
            }
        }
        change.drop_tables(tables, cascades)
    }

    pub fn rename(self, change: &mut Change<'_>, name: &str, new: &str) -> Result<()> {
        let database = self.find(change.lookup(), name)?;
        check_changeable(change, &database)?;
        let mut name = new_name(change, new)?;
        self.check_unused(change, &name)?;
        let as_schema = name.clone();
        if let Some((owner, _)) = parent(change.state, &database).filter(|_| self == Self::Schema) {
            let kind = DatabaseKind::Schema { parent: owner.id, name: name.as_str().into() };
            change.commands.push(Command::SetDatabaseKind(database.id, kind));
            name = free_name(change, &name)?;
        }
        for table in change.state.tables_of(database.id) {
            change.follow_name(table, [&name, &table.name])?;
            change.follow_type(table, [&name, &table.name])?;
        }
        change.follow_schema_in_routines(&database, &name, (self == Self::Schema).then_some(&as_schema))?;
        change.commands.push(Command::RenameDatabase { id: database.id, name: name.into() });
        Ok(())
    }
}

fn check_changeable(change: &Change<'_>, database: &Database) -> Result<()> {
    if is_temporary_database(&database.name) {
        return Err(Error::unsupported("dropping or renaming the temporary schema"));
    }
    change.lookup().require_schema(database)
}

/// Checks that the principal may give a database a name, and returns the one that it means.
fn new_name(change: &Change<'_>, name: &str) -> Result<String> {
    change.lookup().require_in(Scope::Global, Permission::Config, "schema", name)?;
    if name.starts_with("pg_") {
        return Err(Error::new(
            SqlState::RESERVED_NAME,
            "names that begin with \"pg_\" are reserved for system schemas",
        ));
    }
    if name == "system" {
        return Err(Error::new(SqlState::RESERVED_NAME, "the name \"system\" is reserved for system tables"));
    }
    let name = if name == "public" { change.host.database() } else { name.to_owned() };
    check_name(NameKind::Database, &name).map_err(catalog_error).map(|()| name)
}

/// The name under which ReQL finds a new schema of the connection's database.
fn free_name(change: &Change<'_>, schema: &str) -> Result<String> {
    let longer = format!("{}-{schema}", change.host.database());
    let mut names = [schema.to_owned(), longer.clone()]
        .into_iter()
        .chain((2..).map(|number| format!("{longer}-{number}")));
    let name = names.find(|name| change.state.database(name).is_err()).unwrap_or_default();
    check_name(NameKind::Database, &name).map_err(catalog_error).map(|()| name)
}
