//! The open storages of one data directory.

use std::any::Any;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::TreeId;
use photondb_datum::column::{Column, ColumnBuilder};
use photondb_datum::{Datum, FieldLookup, FieldOrigin, Text};
use photondb_storage::cold::{self, ColdSource, EngineCache};
use photondb_storage::{MemoryLoan, Snapshot, StorageError};

use super::ledger::damaged;
use super::{ColdError, ColdFile, ColdStore, ColdStores, Ledger, StorageDefinition};
use crate::columns::FieldPath;

/// The caches of the stores may take one of so many parts of the engine's cache, but at least enough for a large footer.
const CACHE_PARTS: u64 = 4;
const CACHE_BYTES_MIN: u64 = 24 * 1024 * 1024;
/// Their memory is borrowed in steps of this size.
const LOAN_STEP_BYTES: u64 = 1024 * 1024;

/// Reads the definition of a storage from the metadata in a snapshot.
pub type FindStorage = fn(&dyn Snapshot, &str) -> Result<Option<StorageDefinition>, StorageError>;

type OpenStorage = (StorageDefinition, Arc<dyn ColdStore>);

/// Opens the storages of one engine, and reads their files.
pub struct Storages {
    stores: Arc<dyn ColdStores>,
    root: Option<PathBuf>,
    find: FindStorage,
    open: Mutex<HashMap<Text, OpenStorage>>,
    /// For each tree, the file and the rows of the last read that has failed.
    failed_reads: Mutex<HashMap<TreeId, (u32, Vec<u32>)>>,
    /// The memory that the engine has lent to the caches, and its size.
    loan: Mutex<(MemoryLoan, u64)>,
    /// Held from choosing the next generation until it is stored.
    pub(super) retiring: Mutex<()>,
}

impl From<ColdError> for StorageError {
    fn from(error: ColdError) -> Self {
        Self::Cold(error.0.into())
    }
}

impl Storages {
    /// Lets all snapshots of an engine read cold documents. Later calls for the same engine have no effect.
    pub fn attach(
        snapshot: &dyn Snapshot,
        stores: Arc<dyn ColdStores>,
        root: Option<PathBuf>,
        find: FindStorage,
    ) {
        let storages = Self {
            stores,
            root,
            find,
            open: Mutex::default(),
            failed_reads: Mutex::default(),
            loan: Mutex::default(),
            retiring: Mutex::default(),
        };
        cold::attach(snapshot, Arc::new(storages));
    }

    /// Those of a snapshot's engine. Fails if the program has no cold tier.
    pub fn of(snapshot: &dyn Snapshot) -> Result<Arc<Self>, StorageError> {
        let source: Arc<dyn Any + Send + Sync> = cold::source(snapshot)?;
        source.downcast().map_err(|_| damaged())
    }

    /// The directory below which storages of the kind `filesystem` are.
    pub fn root(&self) -> Option<&Path> {
        self.root.as_deref()
    }

    /// Opens a storage that need not be in the catalog.
    pub fn open(&self, storage: &StorageDefinition) -> Result<Arc<dyn ColdStore>, ColdError> {
        self.stores.open(storage, self.root())
    }

    /// Checks a definition before it is stored. See [`ColdStores::check_new`].
    pub fn check_new(&self, storage: &StorageDefinition) -> Result<(), ColdError> {
        self.open(storage)?;
        self.stores.check_new(storage)
    }

    pub(super) fn exists(&self, snapshot: &dyn Snapshot, name: &str) -> Result<bool, StorageError> {
        Ok((self.find)(snapshot, name)?.is_some())
    }

    /// A storage as a snapshot defines it.
    pub fn named(&self, snapshot: &dyn Snapshot, name: &str) -> Result<Arc<dyn ColdStore>, StorageError> {
        let storage = (self.find)(snapshot, name)?
            .ok_or_else(|| ColdError(format!("storage `{name}` does not exist")))?;
        let mut open = self.open.lock();
        if let Some((_, store)) = open.get(name).filter(|(known, _)| *known == storage) {
            return Ok(Arc::clone(store));
        }
        let store = self.open(&storage)?;
        open.insert(storage.name.clone(), (storage, Arc::clone(&store)));
        Ok(store)
    }

    fn with_file<T>(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        number: u32,
        read: impl FnOnce(&dyn ColdStore, &ColdFile) -> Result<T, ColdError>,
    ) -> Result<T, StorageError> {
        let record = Ledger(tree).file(snapshot, number)?;
        let result = read(self.named(snapshot, &record.storage)?.as_ref(), &record.file);
        self.resize_caches(snapshot);
        Ok(result?)
    }

    /// Adapts the limit of the caches to that of the engine, and the loan to their size.
    fn resize_caches(&self, snapshot: &dyn Snapshot) {
        let Some(cache) = EngineCache::of(snapshot) else { return };
        let (loan, lent_bytes) = &mut *self.loan.lock();
        let bytes_max = (cache.bytes_max() / CACHE_PARTS).max(CACHE_BYTES_MIN);
        let bytes = self.stores.limit_caches(bytes_max).next_multiple_of(LOAN_STEP_BYTES);
        if bytes != *lent_bytes {
            // With both loans at once, the engine would evict too many pages.
            *loan = MemoryLoan::default();
            *loan = cache.borrow_memory(bytes);
            *lent_bytes = bytes;
        }
    }

    /// A column for each field, with the values that ascending rows of a file have after some reshapings.
    pub(crate) fn read_columns(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        (file, reshapings): (u32, Option<RangeInclusive<u32>>),
        rows: &[u32],
        fields: &[&FieldPath],
    ) -> Result<Vec<Column<'static>>, StorageError> {
        let read = |fields: &[&FieldPath]| {
            self.with_file(snapshot, tree, file, |store, file| store.read_columns(file, rows, fields))
        };
        let Some(numbers) = reshapings else { return read(fields) };
        let reshaping = Ledger(tree).reshaping(snapshot, numbers)?;
        let mut stored = Vec::new();
        let mut constant = Vec::new();
        for path in fields {
            let (name, rest) = path.split_first().ok_or_else(damaged)?;
            constant.push(match reshaping.origin(name) {
                FieldOrigin::Field(former) => {
                    stored.push([&[former], rest].concat());
                    None
                }
                FieldOrigin::Value(value) => Some(constant_column(Some(value), path, rows.len())),
                FieldOrigin::Missing => Some(constant_column(None, path, rows.len())),
            });
        }
        let stored: Vec<&FieldPath> = stored.iter().collect();
        let mut stored = if stored.is_empty() { Vec::new() } else { read(&stored)? }.into_iter();
        constant.into_iter().map(|column| column.or_else(|| stored.next()).ok_or_else(damaged)).collect()
    }

    /// The file of the last read of a tree that has failed.
    pub fn failed_file(&self, tree: TreeId) -> Option<u32> {
        self.failed_reads.lock().get(&tree).map(|(file, _)| *file)
    }

    /// Repeats the last read of a tree that has failed, unless its file is no longer used.
    pub fn repeat_failed_read(&self, snapshot: &dyn Snapshot, tree: TreeId) -> Result<(), StorageError> {
        let Some((file, rows)) = self.failed_reads.lock().remove(&tree) else { return Ok(()) };
        if Ledger(tree).live_file(snapshot, file)?.is_some() {
            self.read(snapshot, tree, file, &rows)?;
        }
        Ok(())
    }
}

/// The column of a path whose first field has the same value in all rows, or is missing.
fn constant_column(value: Option<Datum>, path: &FieldPath, rows: usize) -> Column<'static> {
    let document = Datum::object(path.first().cloned().zip(value));
    let path: Vec<_> = path.iter().cloned().map(FieldLookup::new).collect();
    let mut builder = ColumnBuilder::new(rows);
    for _ in 0..rows {
        builder.push_field(document.view(), &path);
    }
    builder.finish()
}

impl ColdSource for Storages {
    fn read(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        file: u32,
        rows: &[u32],
    ) -> Result<Vec<Bytes>, StorageError> {
        self.with_file(snapshot, tree, file, |store, file| store.read_rows(file, rows))
            .inspect_err(|_| drop(self.failed_reads.lock().insert(tree, (file, rows.to_vec()))))
    }

    fn reshape(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        numbers: RangeInclusive<u32>,
        values: &mut dyn Iterator<Item = &mut Bytes>,
    ) -> Result<(), StorageError> {
        let reshaping = Ledger(tree).reshaping(snapshot, numbers)?;
        for value in values {
            *value = reshaping.apply_packed(value.clone()).ok_or_else(damaged)?;
        }
        Ok(())
    }
}
