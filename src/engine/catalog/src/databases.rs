//! Commands about databases.

use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_datum::Text;

use crate::catalog::{Applied, CatalogEditor, new_uuid};
use crate::codec::{self, FORMAT_VERSION_ACCESS};
use crate::command::{Command, DatabaseChoice, Edit};
use crate::credential::AUTH_DATABASE;
use crate::error::CatalogError;
use crate::model::{Database, DatabaseKind, Table};
use crate::names::{NameKind, check_name};
use crate::state::{SYSTEM_DATABASE, State};
use crate::users;

/// The database of a new data directory.
pub(crate) const FIRST_DATABASE: &str = "test";

/// A database before and after a command.
#[derive(Clone, Debug)]
pub struct DatabaseChange {
    /// `None` if the command created it.
    pub old: Option<Arc<Database>>,
    /// `None` if the command dropped it.
    pub new: Option<Arc<Database>>,
}

/// A database that was dropped.
#[derive(Clone, Debug)]
pub struct DatabaseDrop {
    /// The database.
    pub database: Arc<Database>,
    /// Its tables, which were dropped with it.
    pub tables: Vec<Arc<Table>>,
}

impl CatalogEditor<'_> {
    /// Executes `dbCreate`.
    pub fn create_database(&self, name: &str) -> Result<Applied<DatabaseChange>, CatalogError> {
        self.create_database_as(DatabaseId(new_uuid(self.catalog.random.as_ref())), name)
    }

    /// Creates a database with a given id, which must not be in use.
    pub fn create_database_as(
        &self,
        id: DatabaseId,
        name: &str,
    ) -> Result<Applied<DatabaseChange>, CatalogError> {
        check_name(NameKind::Database, name)?;
        let done = self.execute(Command::CreateDatabase { id, name: Text::from(name) })?;
        Ok(done.map(|_, new| DatabaseChange { old: None, new: new.database_by_id(id).cloned() }))
    }

    /// Executes `dbDrop`. Also drops the tables, in the same batch.
    pub fn drop_database(&self, name: &str) -> Result<Applied<DatabaseDrop>, CatalogError> {
        check_name(NameKind::Database, name)?;
        if name == SYSTEM_DATABASE {
            return Err(CatalogError::SystemDatabase("delete it"));
        }
        self.drop_chosen(DatabaseChoice::Name(Text::from(name)))
    }

    /// The same for a database id.
    pub fn drop_database_by_id(&self, id: DatabaseId) -> Result<Applied<DatabaseDrop>, CatalogError> {
        self.drop_chosen(DatabaseChoice::Id(id))
    }

    fn drop_chosen(&self, choice: DatabaseChoice) -> Result<Applied<DatabaseDrop>, CatalogError> {
        self.execute(Command::DropDatabase(choice.clone()))?.try_map(|old, _| {
            let database = choice.find(old)?;
            let tables = old.tables_of(database.id).cloned().collect();
            Ok(DatabaseDrop { database, tables })
        })
    }

    /// Renames a database.
    pub fn rename_database(
        &self,
        id: DatabaseId,
        name: &str,
    ) -> Result<Applied<DatabaseChange>, CatalogError> {
        check_name(NameKind::Database, name)?;
        let done = self.execute(Command::RenameDatabase { id, name: Text::from(name) })?;
        let database = |state: &State| state.database_by_id(id).cloned();
        Ok(done.map(|old, new| DatabaseChange { old: database(old), new: database(new) }))
    }
}

impl DatabaseChoice {
    fn find(&self, state: &State) -> Result<Arc<Database>, CatalogError> {
        match self {
            Self::Id(id) => state.database_by_id(*id).cloned().ok_or(CatalogError::DatabaseGone),
            Self::Name(name) => state.database(name).cloned(),
        }
    }
}

pub(crate) fn create(edit: &mut Edit, id: DatabaseId, name: Text) -> Result<(), CatalogError> {
    if name == *SYSTEM_DATABASE || edit.state.databases.contains_key(&name) {
        return Err(CatalogError::DatabaseExists(name.to_string()));
    }
    put(edit, Database { id, name, kind: DatabaseKind::Shared })
}

pub(crate) fn rename(edit: &mut Edit, id: DatabaseId, name: Text) -> Result<(), CatalogError> {
    let old = edit.state.database_by_id(id).ok_or(CatalogError::DatabaseGone)?;
    if old.name != name && (name == *SYSTEM_DATABASE || edit.state.databases.contains_key(&name)) {
        return Err(CatalogError::DatabaseRename { old: old.name.to_string(), new: name.to_string() });
    }
    if old.name != name && edit.state.tables_of(id).any(|table| table.sync.is_replica) {
        return Err(CatalogError::Declarations(format!(
            "Database `{}` has replicas, and cannot be renamed.",
            old.name
        )));
    }
    put(edit, Database { id, name, kind: old.kind.clone() })
}

pub(crate) fn set_kind(edit: &mut Edit, id: DatabaseId, kind: DatabaseKind) -> Result<(), CatalogError> {
    let name = edit.state.database_by_id(id).ok_or(CatalogError::DatabaseGone)?.name.clone();
    if let DatabaseKind::Schema { parent, name } = &kind
        && (*parent == id || edit.state.databases().any(|other| other.id != id && other.kind == kind))
    {
        return Err(CatalogError::DatabaseExists(name.to_string()));
    }
    put(edit, Database { id, name, kind })
}

pub(crate) fn remove(edit: &mut Edit, choice: &DatabaseChoice) -> Result<(), CatalogError> {
    let database = choice.find(&edit.state)?;
    for entry in edit.state.tables.of_database(database.id) {
        // Fail if a table cannot be read: its trees would remain without a database.
        if let Some(table) = entry.try_table()? {
            codec::delete_table(&mut edit.batch, table);
        }
    }
    codec::delete_database(&mut edit.batch, database.id);
    users::edit_grants(edit, |grants| grants.forget_database(database.id));
    edit.state.remove_database(&database);
    Ok(())
}

fn put(edit: &mut Edit, database: Database) -> Result<(), CatalogError> {
    if database.name.as_str() == AUTH_DATABASE {
        // An earlier version would open it to global grants.
        edit.state.require_format(FORMAT_VERSION_ACCESS);
    }
    codec::put_database(&mut edit.batch, &database);
    edit.state.put_database(Arc::new(database));
    Ok(())
}
