//! The metadata of the cold tier: storages, and which tables use them.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::{Datum, DatumRef, Text};
use photondb_storage::{Snapshot, StorageError};
use photondb_table::cold::{ColdError, FlushPolicy, LOCAL_STORAGE, StorageDefinition, StorageKind, Storages};

use crate::catalog::{Applied, CatalogEditor};
use crate::codec::{self, FORMAT_VERSION_COLD_TIER, FORMAT_VERSION_RESHAPINGS, METADATA_TREE};
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::Table;
use crate::names::{NameKind, check_name};
use crate::state::State;
use crate::{record, tables};

/// The kind of the records of storages.
pub(crate) const STORAGE: u8 = 8;
const STORAGE_NAME_BYTES_MAX: usize = 127;

type Result<T> = std::result::Result<T, CatalogError>;

impl Table {
    /// The value of `cold` in its configuration.
    pub fn flush_policy(&self) -> Option<&FlushPolicy> {
        self.cold.as_ref()
    }
}

pub(crate) fn read_policy(record: Option<DatumRef<'_>>) -> Result<Option<FlushPolicy>> {
    FlushPolicy::parse(&record.map_or(Datum::Null, |record| record.to_datum()))
        .map_err(|_| CatalogError::Damaged("a flush policy"))
}

impl State {
    /// The storages in the order of their names. They include [`LOCAL_STORAGE`].
    pub fn storages(&self) -> impl Iterator<Item = &Arc<StorageDefinition>> {
        self.storages.values()
    }

    /// A storage by name.
    pub fn storage(&self, name: &str) -> Option<&Arc<StorageDefinition>> {
        self.storages.get(name)
    }

    /// Whether an administrator has defined a storage. That is not so for the built-in one.
    pub fn defines_storage(&self, name: &str) -> bool {
        self.storage(name).is_some_and(|storage| **storage != local_storage())
    }

    /// The tables that can have cold documents.
    pub fn tiered_tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.unsettled_tables().filter(|table| table.is_tiered)
    }

    pub(crate) fn put_storage(&mut self, storage: StorageDefinition) {
        Arc::make_mut(&mut self.storages).insert(storage.name.clone(), Arc::new(storage));
    }
}

impl CatalogEditor<'_> {
    /// Adds or replaces a storage. The caller has checked that its files can still be read.
    pub fn put_storage(&self, storage: StorageDefinition) -> Result<Applied<()>> {
        Ok(self.execute(Command::PutStorage(Box::new(storage)))?.map(|_, _| ()))
    }

    /// Removes a storage that no policy names. The caller has checked that it has no files.
    pub fn drop_storage(&self, name: &str) -> Result<Applied<()>> {
        Ok(self.execute(Command::DropStorage(name.into()))?.map(|_, _| ()))
    }

    /// Makes a table tiered before its first flush, or ends that after its last file, unless it has a policy again.
    pub fn set_tiered(&self, table: TableId, is_tiered: bool) -> Result<()> {
        self.execute(Command::SetTiered(table, is_tiered)).map(drop)
    }
}

/// The definition of a storage in a snapshot.
pub fn stored_storage(
    snapshot: &dyn Snapshot,
    name: &str,
) -> std::result::Result<Option<StorageDefinition>, StorageError> {
    let Some(stored) = snapshot.get(METADATA_TREE, &key(name))? else {
        return Ok((name == LOCAL_STORAGE).then(local_storage));
    };
    let storage = record::decode(stored).and_then(|record| read_storage(&record));
    Ok(Some(storage.map_err(|error| ColdError(error.to_string()))?))
}

pub(crate) fn read_storage(record: &Datum) -> Result<StorageDefinition> {
    StorageDefinition::parse(record).map_err(|_| CatalogError::Damaged("a storage"))
}

pub(crate) fn built_in_storages() -> Arc<BTreeMap<Text, Arc<StorageDefinition>>> {
    Arc::new([(LOCAL_STORAGE.into(), Arc::new(local_storage()))].into())
}

fn local_storage() -> StorageDefinition {
    StorageDefinition::new(LOCAL_STORAGE, StorageKind::Filesystem, LOCAL_STORAGE)
}

fn key(name: &str) -> Vec<u8> {
    [&[STORAGE], name.as_bytes()].concat()
}

fn storages(edit: &Edit) -> Result<Arc<Storages>> {
    Ok(Storages::of(edit.engine.snapshot().as_ref()).map_err(|error| ColdError(error.to_string()))?)
}

pub(crate) fn put_storage(edit: &mut Edit, storage: StorageDefinition) -> Result<()> {
    check_name(NameKind::Storage, &storage.name)?;
    if storage.name.len() > STORAGE_NAME_BYTES_MAX {
        return Err(ColdError(format!(
            "The name of a storage has at most {STORAGE_NAME_BYTES_MAX} characters."
        ))
        .into());
    }
    edit.state.require_format(FORMAT_VERSION_COLD_TIER);
    if storage.is_encrypted.is_some() {
        edit.state.require_format(FORMAT_VERSION_RESHAPINGS);
    }
    storages(edit)?.check_new(&storage)?;
    for user in [None, Some("user")] {
        storage.directory("db", "table", user)?;
    }
    codec::put(&mut edit.batch, key(&storage.name), &storage.encode());
    edit.state.put_storage(storage);
    Ok(())
}

pub(crate) fn drop_storage(edit: &mut Edit, name: &Text) -> Result<()> {
    let state = &mut edit.state;
    state.storage(name).ok_or_else(|| CatalogError::NoStorage(name.to_string()))?;
    if !state.defines_storage(name) {
        return Err(ColdError(format!("The built-in storage `{name}` cannot be dropped.")).into());
    }
    let names_it = |table: &&Arc<Table>| table.flush_policy().is_some_and(|policy| policy.storage == *name);
    if let Some(table) = state.tables().find(names_it) {
        let table = format!("{}.{}", state.database_name(table), table.name);
        return Err(CatalogError::StorageInUse { storage: name.to_string(), table });
    }
    edit.batch.delete(METADATA_TREE, key(name));
    Arc::make_mut(&mut state.storages).remove(name);
    if name.as_str() == LOCAL_STORAGE {
        state.put_storage(local_storage());
    }
    Ok(())
}

pub(crate) fn set_policy(edit: &mut Edit, table: &mut Table, policy: Option<FlushPolicy>) -> Result<()> {
    if let Some(policy) = &policy {
        edit.state.require_format(FORMAT_VERSION_COLD_TIER);
        // It must be readable again.
        FlushPolicy::parse(&policy.describe())?;
        if table.view.is_some() {
            return Err(ColdError("The rows of a view cannot be flushed.".into()).into());
        }
        edit.state
            .storage(&policy.storage)
            .ok_or_else(|| CatalogError::NoStorage(policy.storage.to_string()))?;
        if policy.rows.or(policy.seconds).is_some() {
            storages(edit)?;
            table.is_tiered = true;
        }
    }
    table.cold = policy;
    Ok(())
}

pub(crate) fn set_tiered(edit: &mut Edit, id: TableId, is_tiered: bool) -> Result<()> {
    let table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    tables::store(edit, Table { is_tiered: is_tiered || table.cold.is_some(), ..table });
    Ok(())
}
