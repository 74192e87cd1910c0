//! The tables that rollups are written to.
//!
//! A rollup only writes to the table whose id it has recorded. The name in its `into` is reserved for that table: if the
//! table is dropped or renamed, no other can take the name, and the rollup creates a new one.

use std::sync::{Arc, Weak};

use photondb_base::{DatabaseId, IndexId, TableId};
use photondb_table::{RollupTargets, RowError};

use crate::catalog::{Catalog, new_uuid};
use crate::codec::FORMAT_VERSION_NAMED_KINDS;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::Table;
use crate::rollup::Rollup;
use crate::state::State;
use crate::tables::{self, TableOptions};

/// Finds the tables that rollups are written to, and creates missing ones.
pub(crate) struct Targets(pub(crate) Weak<Catalog>);

impl RollupTargets for Targets {
    fn target(&self, source: TableId, rollup: IndexId, last: Option<TableId>) -> Result<TableId, RowError> {
        let catalog: Arc<Catalog> = self.0.upgrade().ok_or_else(|| RowError::new("the catalog is closed"))?;
        catalog.rollup_target(source, rollup, last).map_err(|error| RowError::new(error.to_string()))
    }

    fn source(&self, target: TableId) -> Option<(TableId, IndexId)> {
        let state = self.0.upgrade()?.state();
        let table =
            state.table_by_id(target).filter(|_| state.format_version >= FORMAT_VERSION_NAMED_KINDS)?;
        writer_of(&state, table.database, Some(target), &table.name)
            .map(|(source, rollup)| (source.id, rollup.id))
    }
}

impl Catalog {
    fn rollup_target(
        &self,
        source: TableId,
        id: IndexId,
        last: Option<TableId>,
    ) -> Result<TableId, CatalogError> {
        let state = self.state();
        let source = state.table_by_id(source).ok_or(CatalogError::TableGone)?;
        let rollup = source.rollups.iter().find(|rollup| rollup.id == id).ok_or(CatalogError::TableGone)?;
        // Earlier versions have only noted the target in the rollup's index, as `last`.
        let had_target = rollup.target.is_some() || last.is_some();
        match named(&state, source.database, &rollup.rule.into)? {
            Some(table) if !had_target || [rollup.target, last].contains(&Some(table.id)) => Ok(table.id),
            Some(table) => Err(CatalogError::ForeignRollupTarget(table.name.to_string())),
            None => {
                let target = TableId(new_uuid(self.random.as_ref()));
                self.edit().execute(Command::CreateRollupTarget { source: source.id, rollup: id, target })?;
                Ok(target)
            }
        }
    }
}

impl State {
    /// Fails if a rollup of another table than `source` is already written to a name.
    pub fn check_rollup_name(
        &self,
        database: DatabaseId,
        source: Option<TableId>,
        name: &str,
    ) -> Result<(), CatalogError> {
        writer_of(self, database, source, name).map_or(Ok(()), |(other, _)| {
            Err(CatalogError::RollupTargetTaken {
                name: name.to_owned(),
                source_table: other.name.to_string(),
            })
        })
    }
}

/// Creates the target of a rollup.
pub(crate) fn create(
    edit: &mut Edit,
    source: TableId,
    rollup: IndexId,
    target: TableId,
) -> Result<(), CatalogError> {
    let mut source = Table::clone(edit.state.table_by_id(source).ok_or(CatalogError::TableGone)?);
    let found = source.rollups.iter_mut().find(|known| known.id == rollup).ok_or(CatalogError::TableGone)?;
    found.target = Some(target);
    let (name, database) = (found.rule.into.clone(), edit.state.database_name(&source));
    let options = TableOptions { durability: source.durability, ..TableOptions::default() };
    tables::store(edit, source);
    tables::create(edit, target, &database, name, options, rollup, &[])?;
    Ok(())
}

/// Checks a table that is created, renamed or moved, or whose rollups change, and records the targets of its new
/// rollups. `old` is the table before the change.
pub(crate) fn bind(state: &State, old: Option<&Table>, table: &mut Table) -> Result<(), CatalogError> {
    // Rollups raise the format, so most servers need not look for any.
    if state.format_version < FORMAT_VERSION_NAMED_KINDS {
        return Ok(());
    }
    let is_moved = old.is_none_or(|old| old.database != table.database);
    let is_renamed = is_moved || old.is_some_and(|old| old.name != table.name);
    if is_renamed
        && let Some((source, rollup)) = writer_of(state, table.database, Some(table.id), &table.name)
        && rollup.target != Some(table.id)
    {
        let (name, source) = (table.name.to_string(), source.name.to_string());
        return Err(CatalogError::RollupTargetName { name, source_table: source });
    }
    let mut rollups = table.rollups.clone();
    for rollup in &mut rollups {
        let into = &rollup.rule.into;
        let is_known = old.is_some_and(|old| old.rollups.iter().any(|known| known.id == rollup.id));
        if is_known && !is_moved && *into != table.name {
            continue;
        }
        check_target(state, table, into)?;
        let target = named(state, table.database, into)?.filter(|target| target.id != table.id);
        rollup.target = target.map(|target| target.id);
    }
    table.rollups = rollups;
    Ok(())
}

/// Fails if a rollup of a table cannot be written to a name.
pub(crate) fn check_target(state: &State, table: &Table, into: &str) -> Result<(), CatalogError> {
    if into == table.name.as_str() {
        return Err(CatalogError::RollupIntoItself(table.name.to_string()));
    }
    state.check_rollup_name(table.database, Some(table.id), into)?;
    if is_upstream(state, table, into) {
        return Err(CatalogError::RollupCycle {
            name: into.to_owned(),
            source_table: table.name.to_string(),
        });
    }
    Ok(())
}

/// The rollup that is written to a name in a database, unless it is one of the table `except`.
pub(crate) fn writer_of<'a>(
    state: &'a State,
    database: DatabaseId,
    except: Option<TableId>,
    name: &str,
) -> Option<(&'a Table, &'a Rollup)> {
    let mut others =
        state.unsettled_tables().filter(|other| other.database == database && Some(other.id) != except);
    others.find_map(|other| {
        Some((other.as_ref(), other.rollups.iter().find(|rollup| rollup.rule.into == *name)?))
    })
}

/// Whether rollups lead from the table with a name to `table`.
fn is_upstream(state: &State, table: &Table, name: &str) -> bool {
    let writer =
        |name: &str| writer_of(state, table.database, Some(table.id), name).map(|(source, _)| source);
    let chain = std::iter::successors(writer(&table.name), |source| writer(&source.name));
    // Earlier versions have allowed cycles.
    chain.take(state.table_count()).any(|source| source.name == *name)
}

pub(crate) fn named<'a>(
    state: &'a State,
    database: DatabaseId,
    name: &str,
) -> Result<Option<&'a Arc<Table>>, CatalogError> {
    let database = state.database_by_id(database).ok_or(CatalogError::DatabaseGone)?;
    match state.table_in(database, name) {
        Ok(table) => Ok(Some(table)),
        Err(CatalogError::NoTable { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}
