//! Adding, removing and renaming columns in the documents themselves, while the table keeps its id, feeds and cold files.
//!
//! New fields are first noted as *leftovers*, and then written to all documents. One command declares them, and makes the
//! former fields the leftovers instead. Whatever happens, the leftovers are removed in the end. So readers always find the
//! fields that their declarations name, and that command alone decides whether the change takes effect.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_datum::{FieldChange, Reshaping, Text};
use photondb_table::TableError;

use super::Result;
use crate::catalog::Catalog;
use crate::codec::FORMAT_VERSION_RESHAPINGS;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::indexes::IndexOptions;
use crate::model::{Index, Table};
use crate::state::State;
use crate::tables;

/// Interval at which a waiting change checks the table and its own cancellation.
const WAIT_INTERVAL: Duration = Duration::from_millis(2);
/// Maximum number of former names of columns that a table remembers.
const FORMER_COLUMNS_MAX: usize = 256;

/// The field of `info`, and of an update of `table_config`, with the former names of a table's columns.
pub const FORMER_COLUMNS: &str = "former_columns";

/// What changes together with the declarations of a reshaped table.
#[derive(Clone, Debug)]
pub struct Revision {
    /// The name of its primary key.
    pub primary_key: Text,
    /// Indexes that keep their entries, because their new functions have the same values.
    pub indexes: Vec<IndexOptions>,
    /// The former fields.
    pub leftovers: Vec<Text>,
}

/// The tables whose documents are being reshaped or copied.
#[derive(Default)]
pub(crate) struct LockedTables(Mutex<BTreeSet<TableId>>);

/// The right to reshape or copy the documents of a table.
pub struct ShapeLock<'a> {
    catalog: &'a Catalog,
    table: TableId,
}

impl Table {
    /// See [`DeclarationLayout::revision`](photondb_table::DeclarationLayout::revision).
    pub fn revision(&self) -> u64 {
        self.declared.as_ref().map_or(0, |declared| declared.revision)
    }

    /// See [`DeclarationLayout::leftovers`](photondb_table::DeclarationLayout::leftovers).
    pub fn leftovers(&self) -> &[Text] {
        self.declared.as_ref().map_or(&[], |declared| &declared.leftovers)
    }

    /// The names that its columns have lost, and that no column has got since.
    pub fn former_columns(&self) -> impl Iterator<Item = &Text> {
        let names = self.declared.iter().flat_map(|declared| &declared.former_columns);
        names.filter(|name| self.declarations().column(name).is_none())
    }

    /// Remembers the columns of a table that this one replaces, and lacks.
    pub(crate) fn inherit_former_columns(&mut self, replaced: &Self) {
        let columns = replaced.declarations().columns.iter().map(|column| &column.name);
        let lost = replaced
            .former_columns()
            .chain(columns)
            .filter(|name| self.declarations().column(name).is_none());
        let lost: Vec<_> = lost.cloned().collect();
        self.add_former_columns(&lost);
    }

    pub(crate) fn set_former_columns(&mut self, names: &[Text]) {
        self.change_declared(|layout| layout.former_columns.clear());
        self.add_former_columns(names);
    }

    fn add_former_columns(&mut self, names: &[Text]) {
        if names.is_empty() {
            return;
        }
        self.change_declared(|layout| {
            let former = &mut layout.former_columns;
            former.retain(|name| !names.contains(name));
            former.extend_from_slice(names);
            former.drain(..former.len().saturating_sub(FORMER_COLUMNS_MAX));
        });
    }
}

impl State {
    /// The tables that have leftovers.
    pub fn tables_with_leftovers(&self) -> Vec<TableId> {
        self.unsettled_tables().filter(|table| !table.leftovers().is_empty()).map(|table| table.id).collect()
    }
}

impl Catalog {
    /// Waits for other changes of a table's documents, and removes what they have left. A branch keeps the table until it
    /// ends, and its own leftovers until its commit.
    pub fn lock_shape(&self, table: TableId) -> Result<ShapeLock<'_>> {
        match &self.pending {
            Some(pending) => pending.hold(&[table])?,
            None => self.acquire_shape(table)?,
        }
        Ok(ShapeLock { catalog: self, table })
    }

    /// The same for a caller that ends it with [`Catalog::release_shape`].
    pub(crate) fn acquire_shape(&self, table: TableId) -> Result<()> {
        while !self.locked_tables.0.lock().insert(table) {
            TableError::check_cancelled()?;
            std::thread::sleep(WAIT_INTERVAL);
        }
        self.remove_leftovers(table).inspect_err(|_| self.release_shape(table))
    }

    pub(crate) fn release_shape(&self, table: TableId) {
        self.locked_tables.0.lock().remove(&table);
    }

    pub(crate) fn remove_leftovers(&self, table: TableId) -> Result<()> {
        let state = self.state();
        let fields = state.table_by_id(table).map_or(&[][..], |table| table.leftovers());
        if fields.is_empty() {
            return Ok(());
        }
        self.remove_fields(table, fields)?;
        self.set_leftovers(table, Vec::new())
    }

    pub(crate) fn remove_fields(&self, table: TableId, fields: &[Text]) -> Result<()> {
        let removal = Reshaping(fields.iter().cloned().map(FieldChange::Remove).collect());
        self.tables
            .reshape(table, removal, None)?
            .map_or(Ok(()), |refusal| Err(CatalogError::Violated(refusal)))
    }

    pub(crate) fn set_leftovers(&self, table: TableId, fields: Vec<Text>) -> Result<()> {
        self.edit().execute(Command::SetLeftovers { table, fields }).map(drop)
    }
}

impl ShapeLock<'_> {
    /// Notes the fields that are about to be written. No document may have them.
    pub fn set_leftovers(&self, fields: Vec<Text>) -> Result<()> {
        match &self.catalog.pending {
            Some(pending) => pending.add_fields(self.table, fields),
            None => self.catalog.set_leftovers(self.table, fields),
        }
    }

    /// Removes the leftovers from all documents. In a branch, that waits until it ends.
    pub fn remove_leftovers(&self) -> Result<()> {
        if self.catalog.pending.is_some() { Ok(()) } else { self.catalog.remove_leftovers(self.table) }
    }
}

impl Drop for ShapeLock<'_> {
    fn drop(&mut self) {
        self.catalog.release_shape(self.table);
    }
}

pub(crate) fn set_leftovers(edit: &mut Edit, id: TableId, fields: Vec<Text>) -> Result<()> {
    edit.state.require_format(FORMAT_VERSION_RESHAPINGS);
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    table.change_declared(|layout| layout.leftovers = fields);
    tables::store(edit, table);
    Ok(())
}

pub(crate) fn revise(edit: &mut Edit, id: TableId, revision: Revision) -> Result<()> {
    edit.state.require_format(FORMAT_VERSION_RESHAPINGS);
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    for IndexOptions { name, function, query, .. } in revision.indexes {
        let index =
            table.indexes.get_mut(&name).filter(|index| index.ready).ok_or(CatalogError::Overtaken)?;
        *index = Arc::new(Index { function, query, ..Index::clone(index) });
    }
    table.primary_key = revision.primary_key;
    table.add_former_columns(&revision.leftovers);
    table.change_declared(|layout| {
        layout.revision += 1;
        layout.leftovers = revision.leftovers;
    });
    tables::store(edit, table);
    Ok(())
}
