//! Where [files](photondb_table::files) are stored, and the indexes that find their rows.

mod check;

use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::{Datum, Text};
use photondb_table::files::{self, UPLOADER};
use photondb_table::{DatumRange, IndexLayout, ReadOp, Source};

pub(crate) use self::check::check_files;
use crate::codec::FORMAT_VERSION_FILES;
use crate::command::Edit;
use crate::error::CatalogError;
use crate::hidden_index::HiddenIndex;
use crate::model::Table;
use crate::state::State;
use crate::tables;

/// The database with the files of all tables. Global grants do not reach it.
pub const FILES_DATABASE: &str = "photondb_files";
/// Its table with a record for each file.
pub const FILE_RECORDS: &str = "files";
/// Its table with their bytes.
pub const FILE_PARTS: &str = "parts";

/// The tables in [`FILES_DATABASE`].
#[derive(Clone, Copy)]
pub struct FileStore<'a> {
    /// [`FILE_RECORDS`]
    pub records: &'a Arc<Table>,
    /// [`FILE_PARTS`]
    pub parts: &'a Arc<Table>,
}

impl State {
    /// The tables with the files. The first upload or restore creates them.
    pub fn file_store(&self) -> Option<FileStore<'_>> {
        let database = self.databases.get(FILES_DATABASE)?;
        let [records, parts] = [FILE_RECORDS, FILE_PARTS].map(|name| self.table_in(database, name).ok());
        Some(FileStore { records: records?, parts: parts? })
    }

    /// The tables with columns of files, also staged ones. Fails if the record of a candidate cannot be read.
    pub fn tables_with_files(&self) -> Result<&[Arc<Table>], CatalogError> {
        Ok(self.tables.with_files()?)
    }

    fn file_store_ids(&self) -> Option<[TableId; 2]> {
        self.file_store().map(|store| [store.records.id, store.parts.id])
    }
}

impl Table {
    /// Whether it only waits to replace another table, or to get its name.
    pub fn is_staged(&self) -> bool {
        crate::staging::is_staged(&self.name)
    }

    /// A read of the rows that one of its [`Table::file_indexes`] lists under a value. It has all rows until that is ready.
    pub fn rows_under(&self, index: &HiddenIndex, value: &str) -> ReadOp {
        if !index.ready {
            return ReadOp::all(self.id);
        }
        let ranges = vec![DatumRange::point(Datum::from(value))];
        ReadOp::new(self.id, Source::Index { index: index.id, ranges })
    }
}

impl HiddenIndex {
    /// The index of a column of files in the form that tables need.
    pub(crate) fn file_layout(&self) -> IndexLayout {
        self.layout(format!("files in {}", self.field), files::index_function(&self.field))
    }
}

/// Gives the tables that a command has changed the indexes that their files need, and keeps the store from being dropped.
pub(crate) fn follow(old: &State, edit: &mut Edit) -> Result<(), CatalogError> {
    let mut outdated = Vec::new();
    for (before, after) in old.changed_tables(&edit.state) {
        let Some(table) = after else { continue };
        let fields = indexed_fields(&edit.state, table);
        if !table.file_indexes.iter().map(|index| &index.field).eq(&fields) {
            outdated.push((Table::clone(table), fields, before.is_none()));
        }
    }

    for (mut table, fields, is_new) in outdated {
        // Servers of the last release could not load the table.
        if !edit.state.is_upgraded() {
            return Err(refused("Files can only be stored when the upgrade of the cluster is finished."));
        }
        edit.state.require_format(FORMAT_VERSION_FILES);

        let mut former = std::mem::take(&mut table.file_indexes);
        for field in fields {
            table.file_indexes.push(match former.iter().position(|index| index.field == field) {
                Some(position) => former.remove(position),
                None => HiddenIndex::new(field, edit.new_tree_beside(table.tree), is_new),
            });
        }
        former.iter().for_each(|index| edit.batch.drop_tree(index.tree));
        tables::store(edit, table);
    }

    let loses_store = old.file_store_ids().is_some_and(|ids| edit.state.file_store_ids() != Some(ids));
    if loses_store && let Some(table) = edit.state.tables_with_files()?.first() {
        return Err(refused(format!(
            "The tables of `{FILES_DATABASE}` have the files of table `{}`, so they can't be dropped or renamed.",
            table.name
        )));
    }
    Ok(())
}

fn indexed_fields(state: &State, table: &Table) -> Vec<Text> {
    if table.name == *FILE_RECORDS && state.database_name(table) == *FILES_DATABASE {
        return vec![UPLOADER.into()];
    }
    match &table.declared {
        Some(declared) if !table.sync.is_replica => declared.file_columns(),
        _ => Vec::new(),
    }
}

fn refused(message: impl Into<String>) -> CatalogError {
    CatalogError::Declarations(message.into())
}
