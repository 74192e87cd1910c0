//! The fields `renamed_columns` and `dropped_columns` in an update of `table_config`, which change the documents, too.
//!
//! They take the steps that the catalog's [`ShapeLock`] describes, as SQL's `ALTER TABLE` does. So the change takes effect at
//! one moment or not at all, keys stay in force, deleted rows follow, and the former names are remembered.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::{Cancel, TableId};
use photondb_catalog::{
    AUTH_DATABASE, CatalogError, Command, Definition, IndexOptions, Permission, Revision, Scope, ShapeLock,
    State, Table,
};
use photondb_datum::{Datum, FieldChange, Reshaping, Text};
use photondb_exec::{RuleInputs, SystemWrite};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{ReqlError, print_index_create};
use photondb_table::{Column, Declarations, TableError};

use super::fields::{self, within};
use super::table_permissions::require;
use super::{Sources, refused};

/// The field with the new names of columns, by the present ones.
pub(super) const RENAMED_COLUMNS: &str = "renamed_columns";
/// The field with the columns that go, together with their values.
pub(super) const DROPPED_COLUMNS: &str = "dropped_columns";

/// What happens to some columns of a table.
pub(super) struct ColumnChange {
    /// The present and the new names.
    renamed: Vec<(Text, Text)>,
    pub(super) dropped: Vec<Text>,
}

impl ColumnChange {
    /// Reads the fields of a row. `None` if they ask for nothing.
    pub(super) fn parse(
        state: &State,
        write: &SystemWrite<'_>,
        table: &Table,
    ) -> Result<Option<Self>, ReqlError> {
        let change = Self {
            renamed: renames(write.new.get(RENAMED_COLUMNS)).map_err(within(RENAMED_COLUMNS))?,
            dropped: fields::names(write.new.get(DROPPED_COLUMNS))
                .map_err(within(DROPPED_COLUMNS))?
                .unwrap_or_default(),
        };
        if change.former_names().is_empty() {
            return Ok(None);
        }
        for permission in [Permission::Read, Permission::Write] {
            require(state, write, permission, Scope::Table(table.database, table.id))?;
        }
        if table.view.is_some() || state.database_name(table) == *AUTH_DATABASE {
            return Err(ReqlError::op_failed(format!(
                "The server itself writes the rows of table `{}`.",
                table.name
            )));
        }
        Ok(Some(change))
    }

    /// Changes a table and its deleted rows. `given` has the other declarations of the same update, with the present names.
    pub(super) fn run(
        &self,
        sources: &Sources,
        state: &State,
        write: &SystemWrite<'_>,
        table: &Arc<Table>,
        given: Option<Definition>,
    ) -> Result<(), ReqlError> {
        self.check(table, given.as_ref().map_or(table.declarations(), |given| &given.declarations))?;
        let catalog = &sources.catalog;
        let mut tables: Vec<&Arc<Table>> = [table].into_iter().chain(state.deleted_rows_of(table)).collect();
        tables.sort_by_key(|table| table.id);
        let ids: Vec<TableId> = tables.iter().map(|table| table.id).collect();
        let locks: Result<Vec<_>, _> = ids.iter().map(|id| catalog.lock_shape(*id)).collect();
        let locks = locks.map_err(|error| refused(&error))?;
        let _pause = catalog.tables().freeze(&ids).map_err(failed)?;

        // Removing them after an error would lose data.
        for (_, name) in &self.renamed {
            for table in &tables {
                if catalog.tables().has_any_field(table.id, std::slice::from_ref(name)).map_err(failed)? {
                    let message = format!("Rows of table `{}` already have the field `{name}`.", table.name);
                    return Err(ReqlError::op_failed(message));
                }
            }
        }

        let mut copies = tables.iter().zip(&locks);
        let outcome = copies
            .try_for_each(|(table, lock)| self.copy_fields(sources, table, lock))
            .and_then(|()| self.declare(sources, state, write, table, given));

        // These are the former fields, or after an error the new ones.
        let removal = Cancel::default().scope(|| locks.iter().try_for_each(ShapeLock::remove_leftovers));
        outcome?;
        removal.map_err(|error| {
            ReqlError::op_indeterminate(format!(
                "The columns have changed, but rows keep the former fields until the next change or restart: {error}"
            ))
        })
    }

    fn former_names(&self) -> Vec<Text> {
        self.renamed.iter().map(|(former, _)| former).chain(&self.dropped).cloned().collect()
    }

    fn check(&self, table: &Table, declarations: &Declarations) -> Result<(), ReqlError> {
        let refuse =
            |name: &Text, problem: &str| Err(ReqlError::op_failed(format!("Column `{name}` {problem}.")));
        let former = self.former_names();
        let mut seen = BTreeSet::new();
        for name in former.iter().chain(self.renamed.iter().map(|(_, name)| name)) {
            if !seen.insert(name) {
                return refuse(name, "is named twice");
            }
            if *name == table.primary_key || declarations.key_columns.contains(name) {
                return refuse(name, "belongs to the primary key");
            }
            if let Some(rule) = table.timers.rule.as_ref().filter(|rule| rule.reads(name)) {
                return refuse(
                    name,
                    &format!("is used by the setting `{}`. Remove that first", rule.describe().0),
                );
            }
            if name.as_str() == photondb_datum::pseudo::REQL_TYPE {
                return refuse(name, "has a reserved name");
            }
            match (former.contains(name), declarations.column(name)) {
                (true, None) => return refuse(name, "does not exist"),
                (false, Some(_)) => return refuse(name, "already exists"),
                _ => {}
            }
        }

        let keys = declarations.unique_keys.iter().flat_map(|key| &key.columns);
        let mut in_keys = keys.chain(declarations.foreign_keys.iter().flat_map(|key| &key.columns));
        if let Some(name) = in_keys.find(|name| self.dropped.contains(name)) {
            return refuse(name, "belongs to a key. Remove that first");
        }
        // Under another name, they would no longer protect its values.
        let inputs = table.rules.as_ref().and_then(|stored| RuleInputs::new(&stored.rules).ok());
        match self.renamed.iter().find(|(name, _)| inputs.as_ref().is_some_and(|it| it.own.contains(name))) {
            Some((name, _)) => refuse(name, "is used by the rules. Pause the table first"),
            None => Ok(()),
        }
    }

    /// Gives all documents the new fields, and identities their counters.
    fn copy_fields(&self, sources: &Sources, table: &Table, lock: &ShapeLock<'_>) -> Result<(), ReqlError> {
        if self.renamed.is_empty() {
            return Ok(());
        }
        let added = self.renamed.iter().map(|(_, name)| name.clone()).collect();
        lock.set_leftovers(added).map_err(|error| refused(&error))?;

        let tables = sources.catalog.tables();
        let copies = self.renamed.iter().cloned().map(|(from, to)| FieldChange::Copy { from, to });
        if let Some(row) = tables.reshape(table.id, Reshaping(copies.collect()), None).map_err(failed)? {
            return Err(refused(&CatalogError::Violated(row)));
        }
        for (former, start) in table.identities() {
            let Some(name) = self.new_name(former) else { continue };
            let next = tables.peek_identity(table.id, former, start).map_err(failed)?;
            tables.set_identity(table.id, name, start, next).map_err(failed)?;
        }
        Ok(())
    }

    /// Executes the command that decides, which also makes the foreign keys of other tables follow.
    fn declare(
        &self,
        sources: &Sources,
        state: &State,
        write: &SystemWrite<'_>,
        table: &Arc<Table>,
        given: Option<Definition>,
    ) -> Result<(), ReqlError> {
        let declarations = given.as_ref().map_or(table.declarations(), |given| &given.declarations);
        let changed = self.changed(table.id, declarations);
        let new_columns = self.renamed.iter().filter_map(|(_, name)| changed.column(name));
        let new_columns: Vec<Column> =
            new_columns.map(|column| Column { is_nullable: true, default: None, ..column.clone() }).collect();
        let mut commands = Vec::from(self.revision(table, changed)?);

        if let Some(deleted) = state.deleted_rows_of(table) {
            let mut changed = self.changed(deleted.id, deleted.declarations());
            for column in &new_columns {
                if changed.column(&column.name).is_none() {
                    changed.columns.push(column.clone());
                }
            }
            commands.push(Command::ExpectTable(Arc::clone(deleted)));
            commands.extend(self.revision(deleted, changed)?);
        }
        let referrers = table.declared.iter().flat_map(|declared| &declared.referrers);
        let others: BTreeSet<TableId> = referrers.map(|it| it.table).filter(|id| *id != table.id).collect();
        for other in others.into_iter().filter_map(|id| state.table_by_id(id)) {
            let mut declarations = other.declarations().clone();
            self.follow_references(table.id, &mut declarations);
            if declarations != *other.declarations() {
                let definition = Box::new(self.definition(other, declarations, false)?);
                commands.push(Command::ExpectTable(Arc::clone(other)));
                commands.push(Command::SetDeclarations { table: other.id, definition });
            }
        }

        let editor = sources.catalog.edit_as(write.principal);
        let declared = match given {
            // Checks read the new fields, whose types say how to read long numbers.
            Some(mut given) => {
                given.declarations.columns.extend(new_columns);
                let verify =
                    |proposed: &Declarations| sources.catalog.tables().verify_proposal(table.id, proposed);
                editor.declare(table, given, verify, || Ok(commands))
            }
            None => {
                commands.insert(0, Command::ExpectTable(Arc::clone(table)));
                editor.execute_all(commands)
            }
        };
        declared.map_err(|error| refused(&error))
    }

    fn revision(&self, table: &Table, declarations: Declarations) -> Result<[Command; 2], ReqlError> {
        let definition = self.definition(table, declarations, true)?;
        let is_changed = |index: &&IndexOptions| {
            table.indexes.get(&index.name).is_some_and(|it| it.function != index.function)
        };
        let revision = Revision {
            primary_key: table.primary_key.clone(),
            indexes: definition.indexes.iter().filter(is_changed).cloned().collect(),
            leftovers: self.former_names(),
        };
        Ok([
            Command::ReviseTable(table.id, Box::new(revision)),
            Command::SetDeclarations { table: table.id, definition: Box::new(definition) },
        ])
    }

    /// Some declarations with the indexes that their keys have. If the table `is_changed`, these read the new names.
    fn definition(
        &self,
        table: &Table,
        declarations: Declarations,
        is_changed: bool,
    ) -> Result<Definition, ReqlError> {
        let mut indexes = Vec::new();
        for key in declarations.indexes(&table.primary_key) {
            let name = key.name.clone();
            let index = table.indexes.get(&name).ok_or_else(|| {
                ReqlError::op_failed(format!(
                    "Key `{name}` cannot be added while columns are renamed or dropped."
                ))
            })?;
            let (kind, mut function, mut query) =
                (index.kind.clone(), index.function.clone(), index.query.clone());
            if is_changed && self.renamed.iter().any(|(_, new)| key.columns.contains(new)) {
                let renamed = IndexFunction::of_fields(key.columns, kind.clone());
                query = print_index_create(&name, &renamed).into();
                function = renamed.encode().map_err(|error| ReqlError::internal(error.to_string()))?.into();
            }
            indexes.push(IndexOptions { name, kind, function, query });
        }
        Ok(Definition { declarations, indexes })
    }

    fn changed(&self, table: TableId, declarations: &Declarations) -> Declarations {
        let mut changed = declarations.clone();
        changed.columns.retain(|column| !self.dropped.contains(&column.name));
        let columns = changed.columns.iter_mut().map(|column| &mut column.name);
        let in_keys = changed.unique_keys.iter_mut().flat_map(|key| &mut key.columns);
        self.rename(
            columns.chain(in_keys).chain(changed.foreign_keys.iter_mut().flat_map(|key| &mut key.columns)),
        );
        self.follow_references(table, &mut changed);
        changed
    }

    fn follow_references(&self, table: TableId, declarations: &mut Declarations) {
        let keys = declarations.foreign_keys.iter_mut().filter(|key| key.table == table);
        self.rename(keys.flat_map(|key| &mut key.references));
    }

    fn rename<'a>(&self, names: impl Iterator<Item = &'a mut Text>) {
        for name in names {
            if let Some(new) = self.new_name(name) {
                name.clone_from(new);
            }
        }
    }

    fn new_name(&self, name: &Text) -> Option<&Text> {
        self.renamed.iter().find(|(former, _)| former == name).map(|(_, new)| new)
    }
}

fn renames(specified: Option<Datum>) -> Result<Vec<(Text, Text)>, ReqlError> {
    match specified {
        None => Ok(Vec::new()),
        Some(Datum::Object(names)) => {
            names.iter().map(|(former, name)| Ok((former, fields::text(&name)?))).collect()
        }
        Some(other) => Err(ReqlError::op_failed(format!("Expected an object, got {}", other.print()))),
    }
}

fn failed(error: TableError) -> ReqlError {
    refused(&error.into())
}
