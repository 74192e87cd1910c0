//! Commands about secondary indexes and write hooks.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, IndexKind, TableId};
use photondb_datum::Text;
use photondb_table::RowError;

use crate::catalog::{Applied, CatalogEditor, new_uuid};
use crate::codec;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::{Index, Table, WriteHookConfig};
use crate::permissions::{Permission, Scope};
use crate::state::State;

/// The arguments of `indexCreate`.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexOptions {
    /// Its name.
    pub name: Text,
    /// Its kind.
    pub kind: IndexKind,
    /// The stored function. Its format is only known to the evaluator.
    pub function: Bytes,
    /// The text that describes the index in its status.
    pub query: Text,
}

/// The write hook of a table before and after a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteHookChange {
    /// The hook before the command.
    pub old: Option<WriteHookConfig>,
    /// The hook after the command.
    pub new: Option<WriteHookConfig>,
}

impl CatalogEditor<'_> {
    /// Executes `indexCreate`. The index is built in the background. For a unique one, the documents are read first.
    pub fn create_index(
        &self,
        table: TableId,
        options: IndexOptions,
    ) -> Result<Applied<Arc<Index>>, CatalogError> {
        let id = IndexId(new_uuid(self.catalog.random.as_ref()));
        let name = options.name.clone();
        let done = self.execute(Command::CreateIndex { id, table, options: Box::new(options) })?;
        let created = done.try_map(|_, new| index_of(new, table, &name))?;

        // Writes already observe the index, so one read decides.
        if let Err(error) = self.verify_index(table, &created.outcome) {
            if let Err(error) = self.catalog.edit().drop_index(table, &name) {
                tracing::warn!(%table, index = %id, %error, "a refused index could not be dropped");
            }
            return Err(error);
        }
        Ok(created)
    }

    fn verify_index(&self, table: TableId, index: &Index) -> Result<(), CatalogError> {
        let state = self.catalog.state();
        let table = state.table_by_id(table).ok_or(CatalogError::TableGone)?;
        if !index.kind.is_unique() || table.has_foreign_documents() {
            return Ok(());
        }

        // A rebuilt index promises no more than its original, which an earlier release may have made over unfit documents.
        let is_original = |other: &Arc<Index>| {
            other.id != index.id
                && other.ready
                && other.kind == index.kind
                && other.function == index.function
        };
        if table.confirmed_indexes().any(is_original) {
            return Ok(());
        }

        match self.catalog.tables.verify_index(table.id, index.id)? {
            Some(reason) => {
                Err(self.unfit(table, &format!("Unique index `{}` was not created.", index.name), &reason))
            }
            None => Ok(()),
        }
    }

    /// The error for a setting that a stored document does not fit. Only those who may read the table learn which.
    pub(crate) fn unfit(&self, table: &Table, outcome: &str, reason: &RowError) -> CatalogError {
        let state = self.catalog.state();
        let scope = Scope::Table(table.database, table.id);
        let may_read =
            self.author.is_none_or(|author| state.check_access(author, Permission::Read, scope).is_ok());
        let reason = match may_read {
            true => &reason.message,
            false => "A document does not fit it. The error names that to users who may read the table.",
        };
        CatalogError::Declarations(format!("{outcome} {reason}"))
    }

    /// Executes `indexDrop`.
    pub fn drop_index(&self, table: TableId, name: &str) -> Result<Applied<Arc<Index>>, CatalogError> {
        let done = self.execute(Command::DropIndex { table, name: Text::from(name) })?;
        done.try_map(|old, _| index_of(old, table, name))
    }

    /// Executes `indexRename`. Returns `false` if both names are the same.
    pub fn rename_index(
        &self,
        table: TableId,
        old: &str,
        new: &str,
        overwrite: bool,
    ) -> Result<Applied<bool>, CatalogError> {
        let (is_renamed, old, new) = (old != new, Text::from(old), Text::from(new));
        let done = self.execute(Command::RenameIndex { table, old, new, overwrite })?;
        Ok(done.map(|_, _| is_renamed))
    }

    /// Sets, replaces or removes a write hook.
    pub fn set_write_hook(
        &self,
        table: TableId,
        hook: Option<WriteHookConfig>,
    ) -> Result<Applied<WriteHookChange>, CatalogError> {
        let done = self.execute(Command::SetWriteHook { table, hook })?;
        let hook = |state: &State| state.table_by_id(table).and_then(|table| table.write_hook.clone());
        Ok(done.map(|old, new| WriteHookChange { old: hook(old), new: hook(new) }))
    }
}

fn index_of(state: &State, table: TableId, name: &str) -> Result<Arc<Index>, CatalogError> {
    let table = state.table_by_id(table).ok_or(CatalogError::TableGone)?;
    state.index(table, name).cloned()
}

pub(crate) fn create(
    edit: &mut Edit,
    id: IndexId,
    table: TableId,
    options: IndexOptions,
) -> Result<(), CatalogError> {
    let mut table = find(edit, table)?;
    let IndexOptions { name, kind, function, query } = options;
    check_index_name(&table, &name)?;
    if let Some(copied) = table.indexes.get(&name).filter(|index| index.is_copied()) {
        // An application cannot know whether the copy has arrived yet, so its own index replaces that.
        edit.batch.drop_tree(copied.tree);
    } else if table.indexes.contains_key(&name) {
        let (database, table) = names(edit, &table);
        return Err(CatalogError::IndexExists { index: name.to_string(), database, table });
    }
    crate::text_search::admit_index(edit, &kind)?;
    if let IndexKind::Named(_) = kind {
        edit.state.require_format(codec::FORMAT_VERSION_NAMED_KINDS);
    }
    let tree = edit.new_tree_beside(table.tree);
    let index = Index { id, name: name.clone(), tree, kind, function, query, ready: false };
    table.indexes.insert(name, Arc::new(index));
    store(edit, table);
    Ok(())
}

pub(crate) fn remove(edit: &mut Edit, table: TableId, name: &str) -> Result<(), CatalogError> {
    let mut table = find(edit, table)?;
    let Some(index) = table.indexes.remove(name) else {
        let (database, table) = names(edit, &table);
        return Err(CatalogError::NoIndex { index: name.to_owned(), database, table });
    };
    edit.batch.drop_tree(index.tree);
    store(edit, table);
    Ok(())
}

pub(crate) fn rename(
    edit: &mut Edit,
    table: TableId,
    old: &str,
    new: &str,
    overwrite: bool,
) -> Result<(), CatalogError> {
    let mut table = find(edit, table)?;
    check_index_name(&table, old)?;
    check_index_name(&table, new)?;
    let is_taken = old != new && !overwrite && table.indexes.contains_key(new);
    let Some(index) = table.indexes.get(old).filter(|_| !is_taken).cloned() else {
        let (database, table) = names(edit, &table);
        let (old, new) = (old.to_owned(), new.to_owned());
        return Err(match overwrite {
            true => CatalogError::NoIndex { index: old, database, table },
            false => CatalogError::IndexRename { old, new, database, table },
        });
    };
    if old == new {
        return Ok(());
    }
    table.indexes.remove(old);
    let name = Text::from(new);
    let renamed = Index { name: name.clone(), ..(*index).clone() };
    if let Some(replaced) = table.indexes.insert(name, Arc::new(renamed)) {
        edit.batch.drop_tree(replaced.tree);
    }
    store(edit, table);
    Ok(())
}

pub(crate) fn mark(edit: &mut Edit, table: TableId, index: IndexId, ready: bool) -> Result<(), CatalogError> {
    // If the table or the index was dropped meanwhile, there is nothing to store.
    let Ok(mut table) = find(edit, table) else { return Ok(()) };
    if let Some(expiry) = table.expiry.as_mut().filter(|expiry| expiry.id == index) {
        expiry.ready = ready;
    } else if let Some(rollup) = table.rollups.iter_mut().find(|rollup| rollup.id == index) {
        rollup.ready = ready;
    } else if let Some(hidden) = table.hidden_indexes_mut().find(|hidden| hidden.id == index) {
        hidden.ready = ready;
    } else if let Some(found) = table.indexes.values_mut().find(|known| known.id == index) {
        Arc::make_mut(found).ready = ready;
    } else {
        return Ok(());
    }
    store(edit, table);
    Ok(())
}

pub(crate) fn set_write_hook(
    edit: &mut Edit,
    table: TableId,
    hook: Option<WriteHookConfig>,
) -> Result<(), CatalogError> {
    let mut table = find(edit, table)?;
    table.write_hook = hook;
    store(edit, table);
    Ok(())
}

fn find(edit: &Edit, table: TableId) -> Result<Table, CatalogError> {
    edit.state.table_by_id(table).map(|table| (**table).clone()).ok_or(CatalogError::TableGone)
}

pub(crate) fn store(edit: &mut Edit, mut table: Table) {
    table.partitioning.note_change(&edit.state);
    let table = Arc::new(table);
    codec::put_table(&mut edit.batch, &table);
    edit.state.tables.put(table);
}

fn names(edit: &Edit, table: &Table) -> (String, String) {
    (edit.state.database_name(table).to_string(), table.name.to_string())
}

fn check_index_name(table: &Table, name: &str) -> Result<(), CatalogError> {
    if table.primary_key == *name {
        return Err(CatalogError::IndexIsPrimaryKey(name.to_owned()));
    }
    Ok(())
}
