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
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::indexes::IndexOptions;
use crate::model::{Index, Table};
use crate::state::State;
use crate::tables;

/// Interval at which a waiting change checks the table and its own cancellation.
const WAIT_INTERVAL: Duration = Duration::from_millis(2);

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
}

impl State {
    /// The tables that have leftovers.
    pub fn tables_with_leftovers(&self) -> Vec<TableId> {
        self.unsettled_tables().filter(|table| !table.leftovers().is_empty()).map(|table| table.id).collect()
    }
}

impl Catalog {
    /// Waits for other changes of a table's documents, and removes what they have left.
    pub fn lock_shape(&self, table: TableId) -> Result<ShapeLock<'_>> {
        while !self.locked_tables.0.lock().insert(table) {
            TableError::check_cancelled()?;
            std::thread::sleep(WAIT_INTERVAL);
        }
        let lock = ShapeLock { catalog: self, table };
        lock.remove_leftovers()?;
        Ok(lock)
    }
}

impl ShapeLock<'_> {
    /// Notes the fields that are about to be written. No document may have them.
    pub fn set_leftovers(&self, fields: Vec<Text>) -> Result<()> {
        self.catalog.edit().execute(Command::SetLeftovers { table: self.table, fields }).map(drop)
    }

    /// Removes the leftovers from all documents.
    pub fn remove_leftovers(&self) -> Result<()> {
        let state = self.catalog.state();
        let fields = state.table_by_id(self.table).map_or(&[][..], |table| table.leftovers());
        if fields.is_empty() {
            return Ok(());
        }
        let removal = Reshaping(fields.iter().cloned().map(FieldChange::Remove).collect());
        match self.catalog.tables.reshape(self.table, removal, None)? {
            Some(refusal) => Err(CatalogError::Violated(refusal)),
            None => self.set_leftovers(Vec::new()),
        }
    }
}

impl Drop for ShapeLock<'_> {
    fn drop(&mut self) {
        self.catalog.locked_tables.0.lock().remove(&self.table);
    }
}

pub(crate) fn set_leftovers(edit: &mut Edit, id: TableId, fields: Vec<Text>) -> Result<()> {
    edit.require_reshaping_level("Changes of columns in place")?;
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    table.change_declared(|layout| layout.leftovers = fields);
    tables::store(edit, table);
    Ok(())
}

pub(crate) fn revise(edit: &mut Edit, id: TableId, revision: Revision) -> Result<()> {
    edit.require_reshaping_level("Changes of columns in place")?;
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    for IndexOptions { name, function, query, .. } in revision.indexes {
        let index =
            table.indexes.get_mut(&name).filter(|index| index.ready).ok_or(CatalogError::Overtaken)?;
        *index = Arc::new(Index { function, query, ..Index::clone(index) });
    }
    table.primary_key = revision.primary_key;
    table.change_declared(|layout| {
        layout.revision += 1;
        layout.leftovers = revision.leftovers;
    });
    tables::store(edit, table);
    Ok(())
}
