//! Schemas and databases, which are the same thing under two names.

use photondb_base::DatabaseId;
use photondb_catalog::{
    Command, Database, DatabaseChoice, NameKind, Permission, Scope, check_name, is_temporary_database,
};
use photondb_sql_plan::ast;
use photondb_sql_value::{Error, Result, SqlState};

use super::plain_name;
use crate::change::Change;
use crate::errors::catalog_error;
use crate::lookup::{SYSTEM_SCHEMAS, skippable};

/// What a statement calls a database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Container {
    Schema,
    Database,
}

impl Container {
    fn check_unused(self, change: &Change<'_>, name: &str) -> Result<()> {
        match self {
            _ if change.lookup().schema(name).is_err() && !SYSTEM_SCHEMAS.contains(&name) => Ok(()),
            Self::Schema => {
                Err(Error::new(SqlState::DUPLICATE_SCHEMA, format!("schema \"{name}\" already exists")))
            }
            Self::Database => {
                Err(Error::new(SqlState::DUPLICATE_DATABASE, format!("database \"{name}\" already exists")))
            }
        }
    }

    pub fn create(self, change: &mut Change<'_>, name: &ast::ObjectName, if_not_exists: bool) -> Result<()> {
        let name = plain_name(name)?;
        if skippable(change.host, if_not_exists, self.check_unused(change, &name))?.is_some() {
            let name = new_name(change, name)?.into();
            change.commands.push(Command::CreateDatabase {
                id: DatabaseId(change.host.catalog().new_table_id().0),
                name,
            });
        }
        Ok(())
    }

    pub fn drop(
        self,
        change: &mut Change<'_>,
        names: &[ast::ObjectName],
        if_exists: bool,
        cascades: bool,
    ) -> Result<()> {
        let mut tables = Vec::new();
        for name in names.iter().map(plain_name).collect::<Result<std::collections::BTreeSet<_>>>()? {
            let found = change.lookup().schema(&name).map_err(|error| match (self, error.state()) {
                (Self::Database, SqlState::INVALID_SCHEMA_NAME) => {
                    Error::new(SqlState::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
                }
                _ => error,
            });
            let Some(database) = skippable(change.host, if_exists, found)? else { continue };
            check_changeable(change, &database)?;
            if self == Self::Database && database.name == *change.host.database() {
                return Err(Error::new(
                    SqlState::OBJECT_IN_USE,
                    "cannot drop the database of the connection",
                ));
            }
            for table in change.state.tables_of(database.id) {
                if self == Self::Schema && !change.state.is_hidden_table(&database.name, &table.name) {
                    change.cascade(cascades, &format!("schema {name}"), &format!("{name}.{}", table.name))?;
                }
                tables.push(table.clone());
            }
            change.commands.push(Command::DropDatabase(DatabaseChoice::Id(database.id)));
        }
        change.drop_tables(tables, cascades)
    }
}

fn check_changeable(change: &Change<'_>, database: &Database) -> Result<()> {
    if is_temporary_database(&database.name) {
        return Err(Error::unsupported("dropping or renaming the temporary schema"));
    }
    change.lookup().require_schema(database)
}

/// Checks that the principal may give a database a name, and returns the one to store.
fn new_name(change: &Change<'_>, name: String) -> Result<String> {
    change.lookup().require_in(Scope::Global, Permission::Config, "schema", &name)?;
    if name.starts_with("pg_") {
        return Err(Error::new(
            SqlState::RESERVED_NAME,
            "names that begin with \"pg_\" are reserved for system schemas",
        ));
    }
    if name == "system" {
        return Err(Error::new(SqlState::RESERVED_NAME, "the name \"system\" is reserved for system tables"));
    }
    let name = if name == "public" { change.host.database() } else { name };
    check_name(NameKind::Database, &name).map_err(catalog_error).map(|()| name)
}

pub(super) fn alter(change: &mut Change<'_>, alter: &ast::AlterSchema) -> Result<()> {
    let [ast::AlterSchemaOperation::Rename { name }] = &alter.operations[..] else {
        return Err(Error::unsupported("any change of a schema or a database but RENAME"));
    };
    let database = change.lookup().schema(&plain_name(&alter.name)?)?;
    check_changeable(change, &database)?;
    let name = new_name(change, plain_name(name)?)?;
    Container::Schema.check_unused(change, &name)?;
    for table in change.state.tables_of(database.id) {
        change.follow_name(table, [&name, &table.name])?;
    }
    change.commands.push(Command::RenameDatabase { id: database.id, name: name.into() });
    Ok(())
}
