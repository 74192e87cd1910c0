//! Checking the declarations that a user sets, and defining the indexes of their keys.

mod functions;

use std::sync::Arc;

use photondb_base::{DatabaseId, IndexKind, SystemRandom, TableId};
use photondb_catalog::{CatalogError, Definition, IndexOptions, Permission, Principal, Scope, State, Table};
use photondb_datum::{Datum, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{ReqlError, print_index_create};
use photondb_table::{
    ColumnDefault, DeclarationError, Declarations, DeclaringTable, DefaultFunction, KeyIndex,
    ReferencedTable, ReferentialAction, TableName,
};

pub(crate) use self::functions::{LoadedCheck, LoadedDefault};
use crate::error::EvalError;

/// A table whose declarations a principal sets.
pub struct DeclarationTarget<'a> {
    /// The current metadata.
    pub state: &'a State,
    /// Who sets them. The caller has checked the permission `config`.
    pub principal: &'a Principal,
    /// The id of the table, which may not exist yet.
    pub id: TableId,
    /// The database in which the names of other tables are found.
    pub database: DatabaseId,
    /// The name that the table will have.
    pub name: &'a Text,
    /// The name of its primary key field.
    pub primary_key: &'a Text,
}

impl DeclarationTarget<'_> {
    /// Reads the declarations in an object with [settings](Declarations::SETTINGS), and checks their functions and the
    /// permissions of the principal. `None` if the table has exactly these already.
    pub fn define(&self, settings: &Datum, now_seconds: f64) -> Result<Option<Definition>, ReqlError> {
        let invalid = |error: DeclarationError| ReqlError::op_failed(error.to_string());
        let find = |name: &TableName| self.find(name).map_err(|error| error.to_string());
        let table = DeclaringTable { id: self.id, primary_key: self.primary_key.clone(), find: &find };
        let declarations = Declarations::parse(settings, &table).map_err(invalid)?;
        if declarations == *self.known() {
            return Ok(None);
        }
        self.check_routines(&declarations)?;
        self.check(&declarations, now_seconds)?;
        let indexes = declarations.indexes(self.primary_key);
        let indexes = indexes.iter().map(|index| self.index(index)).collect::<Result<_, _>>()?;
        Ok(Some(Definition { declarations, indexes }))
    }

    /// Checks the functions of declarations, and the permissions of the principal.
    pub fn check(&self, declarations: &Declarations, now_seconds: f64) -> Result<(), ReqlError> {
        check_functions(declarations, now_seconds)
            .map_err(|error| ReqlError::op_failed(error.to_string()))?;
        self.check_permissions(declarations, self.known()).map_err(refused)
    }

    /// SQL checks who owns a function, and who may attach it to a table. The setting `sql` must be no way around that.
    fn check_routines(&self, declarations: &Declarations) -> Result<(), ReqlError> {
        let changed = |name| {
            declarations.sql_note(name).filter(|note| self.known().sql_note(name).as_ref() != Some(note))
        };
        let functions = changed("functions");
        if functions.is_none() && changed("triggers").is_none()
            || self.state.has_all_permissions(self.principal)
        {
            return Ok(());
        }

        let lends_rights = |function: Datum| {
            function.get("is_definer").is_some_and(|flag| flag.as_bool() != Some(false))
                && function.get("owner").as_ref().and_then(Datum::as_str) != Some(self.principal.user())
        };
        let lends_rights = functions.is_some_and(|list| {
            list.as_array()
                .is_none_or(|functions| functions.iter().any(|it| !it.is_plain_object() || lends_rights(it)))
        });
        if lends_rights || !self.state.manages_credentials(self.principal) {
            return Err(ReqlError::op_failed(
                "Only an administrator can set functions and triggers through the setting `sql`. Define them with SQL.",
            ));
        }
        Ok(())
    }

    fn known(&self) -> &Declarations {
        static NONE: Declarations = Declarations::NONE;
        self.table().map_or(&NONE, Table::declarations)
    }

    fn table(&self) -> Option<&Table> {
        self.state.table_by_id(self.id).map(Arc::as_ref)
    }

    fn find(&self, name: &TableName) -> Result<ReferencedTable, CatalogError> {
        let database = match &name.database {
            Some(database) => self.state.database(database)?,
            None => self.state.database_by_id(self.database).ok_or(CatalogError::DatabaseGone)?,
        };
        if database.id == self.database && name.table == *self.name {
            return Ok(ReferencedTable { id: self.id, primary_columns: Vec::new() });
        }
        let table = self.state.table_in(database, &name.table)?;
        let primary_columns = table.declarations().primary_columns(&table.primary_key).to_vec();
        Ok(ReferencedTable { id: table.id, primary_columns })
    }

    /// The principal needs the permissions to do by hand what the declarations will do or reveal.
    fn check_permissions(
        &self,
        declarations: &Declarations,
        known: &Declarations,
    ) -> Result<(), CatalogError> {
        let require = |permission, scope| self.state.check_access(self.principal, permission, scope);
        let scope_of = |table: &Table| Scope::Table(table.database, table.id);
        let own = self.table().map_or(Scope::Database(self.database), scope_of);
        // The verification answers any question about the documents.
        if self.table().is_some() && !declarations.beyond(known).is_empty() {
            require(Permission::Read, own)?;
        }
        if self.table().is_some() && declarations.is_volatile() && !known.is_volatile() {
            require(Permission::Write, own)?;
            require(Permission::Delete, own)?;
        }
        for key in declarations.foreign_keys.iter().filter(|key| !known.foreign_keys.contains(key)) {
            // The key reveals which documents exist there, and keeps them from being deleted.
            if let Some(referenced) = self.state.table_by_id(key.table).filter(|_| key.table != self.id) {
                require(Permission::Read, scope_of(referenced))?;
                require(Permission::Config, scope_of(referenced))?;
            }
            if self.table().is_none() && self.state.creates_as_owner(self.principal, self.database) {
                continue;
            }
            if [key.on_delete, key.on_update] != [ReferentialAction::Restrict; 2] {
                require(Permission::Write, own)?;
            }
            if key.on_delete == ReferentialAction::Cascade {
                require(Permission::Delete, own)?;
            }
        }
        Ok(())
    }

    /// The index for a key. If the table has one with this name, that must be on the same columns.
    fn index(&self, index: &KeyIndex<'_>) -> Result<IndexOptions, ReqlError> {
        let kind = IndexKind::Ordered { multi: false, unique: index.is_unique };
        let mut function = IndexFunction::of_fields(index.columns, kind.clone());
        if let Some(existing) = self.table().and_then(|table| table.indexes.get(index.name)) {
            let taken = || refused(CatalogError::IndexOfKey(index.name.to_string()));
            let stored = IndexFunction::decode(&existing.function).map_err(|_| taken())?;
            if stored.fields().as_deref() != Some(index.columns) {
                return Err(taken());
            }
            if existing.kind == kind {
                let (function, query) = (existing.function.clone(), existing.query.clone());
                return Ok(IndexOptions { name: index.name.clone(), kind, function, query });
            }
            function.function = stored.function;
        }
        let query = print_index_create(index.name, &function).into();
        let function = function.encode().map_err(|error| ReqlError::internal(error.to_string()))?.into();
        Ok(IndexOptions { name: index.name.clone(), kind, function, query })
    }
}

/// Loads all functions, and tries the defaults once.
fn check_functions(declarations: &Declarations, now_seconds: f64) -> Result<(), DeclarationError> {
    for (position, check) in declarations.checks.iter().enumerate() {
        LoadedCheck::parse(&check.function)
            .map_err(|problem| DeclarationError::new(format!("checks[{position}].function"), problem))?;
    }
    for (position, column) in declarations.columns.iter().enumerate() {
        let Some(ColumnDefault::Function(text)) = &column.default else { continue };
        let invalid =
            |problem| DeclarationError::new(format!("columns[{position}].default_function"), problem);
        let function = LoadedDefault::parse(text, Arc::new(SystemRandom::default())).map_err(invalid)?;
        // Such a default demands that the writer gives a value. SQL does so for its sequences.
        if text.starts_with("() => r.error(") {
            continue;
        }
        let value = function.value(now_seconds).map_err(|error| invalid(error.message))?;
        let misfit =
            |expected| invalid(format!("Expected {expected}, but it returned {}.", value.print_truncated()));
        column.column_type.stored_form(&value).map_err(misfit)?;
    }
    Ok(())
}

fn refused(error: CatalogError) -> ReqlError {
    let error = EvalError::from(error);
    error.without_location()
}
