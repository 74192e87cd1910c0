//! The cold tier of an open database: flushes, compactions, storages, and the thread that follows the policies.

mod members;
mod ownership;
mod repair;
mod setup;
mod storages;
mod verification;
mod worker;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex, RwLock};
use photondb_base::{Cancel, Clock, TableId, TreeId};
use photondb_catalog::{Catalog, CatalogError, State, Table};
use photondb_datum::Text;
use photondb_storage::{Engine, StorageError, encryption_keys};
pub use photondb_table::cold::Moved;
use photondb_table::cold::{ColdError, Files, Ledger, Mover, Storages, Target};
use photondb_table::{Shards, TableError};
use thiserror::Error;
use uuid::Uuid;

use self::members::SharedStorage;
use self::ownership::Ownership;
pub use self::setup::{ColdOptions, attach};
pub use self::storages::StorageHealth;
pub(crate) use self::worker::Worker;
use crate::database::Place;
use crate::process::ProcessState;

/// Interval at which a request that waits for other work on its table checks whether it is cancelled.
const WAIT_INTERVAL: Duration = Duration::from_millis(50);

/// Why an operation of the cold tier has failed.
#[derive(Debug, Error)]
pub enum TierError {
    /// The principal is no administrator.
    #[error("{0}")]
    Denied(String),
    /// An error of the metadata.
    #[error(transparent)]
    Catalog(CatalogError),
    /// An error of the table.
    #[error(transparent)]
    Table(TableError),
    /// An error of a storage or its settings.
    #[error(transparent)]
    Cold(#[from] ColdError),
}

impl From<CatalogError> for TierError {
    fn from(error: CatalogError) -> Self {
        match error {
            CatalogError::Cold(error) => Self::Cold(error),
            error => Self::Catalog(error),
        }
    }
}

impl From<TableError> for TierError {
    fn from(error: TableError) -> Self {
        match error {
            TableError::Storage(StorageError::Cold(reason)) => Self::Cold(ColdError(reason.to_string())),
            error => Self::Table(error),
        }
    }
}

impl From<StorageError> for TierError {
    fn from(error: StorageError) -> Self {
        TableError::from(error).into()
    }
}

/// Where the documents of a table are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ColdStatistics {
    /// Number of documents in the data directory.
    pub hot_rows: u64,
    /// Number of documents in cold files.
    pub cold_rows: u64,
    /// The estimated size of the hot documents.
    pub hot_bytes: u64,
    /// The size of the files.
    pub cold_bytes: u64,
    /// Their number.
    pub files: u64,
    /// When documents were last flushed, in milliseconds since 1970.
    pub last_flush_ms: Option<u64>,
}

/// The cold tier of a database. Its methods block, and what they change is durable when they return. On a read replica,
/// only the statistics can be used.
pub struct ColdTier {
    engine: Arc<dyn Engine>,
    catalog: Arc<Catalog>,
    shards: Arc<dyn Shards>,
    clock: Arc<dyn Clock>,
    process: Arc<ProcessState>,
    storages: Result<Arc<Storages>, StorageError>,
    /// Held exclusively while a storage is changed, and shared while files are written or deleted.
    definitions: RwLock<()>,
    /// The trees on whose files a thread works.
    busy: Mutex<HashSet<TreeId>>,
    released: Condvar,
    /// The storages that other members are known to reach. Locked during a probe.
    shared: Mutex<HashMap<Text, SharedStorage>>,
    /// Why the last background work on a tree has failed.
    problems: Mutex<HashMap<TreeId, String>>,
    /// The files that were found to be missing or damaged, by tree and number.
    lost: Mutex<BTreeMap<(TreeId, u32), ColdError>>,
    ownership: Ownership,
    /// Why another member has refused the last deletion of files.
    deletion_refusal: Mutex<Option<String>>,
}

/// The right to work on the files of a tree.
struct Turn<'a>(&'a ColdTier, TreeId);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.busy.lock().remove(&self.1);
        self.0.released.notify_all();
    }
}

impl ColdTier {
    pub(crate) fn new(
        engine: &Arc<dyn Engine>,
        catalog: &Arc<Catalog>,
        shards: &Arc<dyn Shards>,
        clock: &Arc<dyn Clock>,
        process: &Arc<ProcessState>,
        place: &Place,
    ) -> Arc<Self> {
        Arc::new(Self {
            engine: Arc::clone(engine),
            catalog: Arc::clone(catalog),
            shards: Arc::clone(shards),
            clock: Arc::clone(clock),
            process: Arc::clone(process),
            storages: Storages::of(engine.snapshot().as_ref()),
            definitions: RwLock::default(),
            busy: Mutex::default(),
            released: Condvar::new(),
            shared: Mutex::default(),
            problems: Mutex::default(),
            lost: Mutex::default(),
            ownership: Ownership::determine(place, engine.snapshot().as_ref(), &catalog.state()),
            deletion_refusal: Mutex::default(),
        })
    }

    /// Starts the background work. A read replica only answers its leader.
    pub(crate) fn start(self: &Arc<Self>, is_read_replica: bool) -> Option<Arc<Worker>> {
        if is_read_replica {
            self.answer_leader();
            return None;
        }
        Worker::start(self)
    }

    /// Moves all hot documents of a table into files. The caller has checked the permissions.
    pub fn flush(&self, table: TableId, cancel: &Cancel) -> Result<Moved, TierError> {
        self.on_request(table, cancel, |mover, target| Ok(mover.flush(target, 0)?.0))
    }

    /// Rewrites the files of a table that have dead rows, are small, or are not in the storage of its policy. The caller has
    /// checked the permissions.
    pub fn compact(&self, table: TableId, cancel: &Cancel) -> Result<Moved, TierError> {
        self.on_request(table, cancel, |mover, target| mover.compact(target))
    }

    /// Rewrites the files of a table that contain deleted or replaced rows.
    pub(crate) fn remove_dead_rows(&self, table: &Table, cancel: &Cancel) -> Result<(), TierError> {
        // Without a policy, all files are on their way out.
        if !table.is_tiered || table.cold.is_none() {
            return Ok(());
        }
        let is_cancelled = || cancel.is_cancelled();
        // A running flush may have read rows that are deleted by now.
        let turn = self.wait_for_turn(table.tree, cancel)?;
        let has_dead_rows = self.files(table.tree, &is_cancelled)?.has_dead_rows()?;
        drop(turn);
        if has_dead_rows {
            self.on_request(table.id, cancel, |mover, target| {
                mover.remove_dead_rows(target).map(|()| Moved::default())
            })?;
        }
        Ok(())
    }

    /// Where the documents of any table are.
    pub fn statistics(&self, table: TableId) -> Result<ColdStatistics, TierError> {
        let tree = self.catalog.state().table_by_id(table).ok_or(CatalogError::TableGone)?.tree;
        let cold = Ledger(tree).totals(self.engine.snapshot().as_ref())?;
        let sizes = self.shards.sizes(table)?;
        let hot_rows = sizes.rows.saturating_sub(cold.rows);
        Ok(ColdStatistics {
            hot_rows,
            cold_rows: cold.rows,
            hot_bytes: (sizes.document_bytes as f64 * hot_rows as f64 / sizes.rows.max(1) as f64) as u64,
            cold_bytes: cold.bytes,
            files: cold.files,
            last_flush_ms: cold.last_flush_ms,
        })
    }

    fn on_request(
        &self,
        id: TableId,
        cancel: &Cancel,
        work: impl FnOnce(&Mover<'_>, &Target<'_>) -> Result<Moved, TableError>,
    ) -> Result<Moved, TierError> {
        let tree = self.catalog.state().table_by_id(id).ok_or(CatalogError::TableGone)?.tree;
        let _definitions = self.definitions.read();
        let _turn = self.wait_for_turn(tree, cancel)?;
        let is_cancelled = || cancel.is_cancelled();
        let files = self.files(tree, &is_cancelled)?;
        let state = self.catalog.state();
        let table = state.table_by_id(id).ok_or(CatalogError::TableGone)?;
        let moved = self.with_target(&state, table, |target| {
            if !table.is_tiered {
                self.catalog.edit().set_tiered(id, true)?;
            }
            Ok(work(&self.mover(table, files)?, target)?)
        })?;
        self.engine.wait_durable(self.engine.applied())?;
        if let Err(error) = self.delete_retired(files) {
            tracing::debug!(%error, "unused cold files are left to the background thread");
        }
        Ok(moved)
    }

    fn try_turn(&self, tree: TreeId) -> Option<Turn<'_>> {
        self.busy.lock().insert(tree).then(|| Turn(self, tree))
    }

    fn wait_for_turn(&self, tree: TreeId, cancel: &Cancel) -> Result<Turn<'_>, TableError> {
        let mut busy = self.busy.lock();
        while !busy.insert(tree) {
            if cancel.is_cancelled() {
                return Err(TableError::Cancelled);
            }
            self.released.wait_for(&mut busy, WAIT_INTERVAL);
        }
        Ok(Turn(self, tree))
    }

    fn storages(&self) -> Result<&Storages, StorageError> {
        self.storages.as_deref().map_err(Clone::clone)
    }

    fn files<'a>(
        &'a self,
        tree: TreeId,
        is_cancelled: &'a dyn Fn() -> bool,
    ) -> Result<Files<'a>, StorageError> {
        Ok(Files {
            engine: self.engine.as_ref(),
            storages: self.storages()?,
            ledger: Ledger(tree),
            is_cancelled,
        })
    }

    fn mover<'a>(&self, table: &Table, files: Files<'a>) -> Result<Mover<'a>, TableError> {
        let now_ms = (self.clock.now_seconds() * 1000.0) as u64;
        Ok(Mover { table: self.catalog.tables().movable(table.id)?, files, now_ms })
    }

    fn delete_retired(&self, files: Files<'_>) -> Result<(), TableError> {
        files.delete_retired(|| self.oldest_generation())
    }

    /// Calls `work` with the place for a table's new files, if all connected members reach it.
    fn with_target<T>(
        &self,
        state: &State,
        table: &Table,
        work: impl FnOnce(&Target<'_>) -> Result<T, TierError>,
    ) -> Result<T, TierError> {
        let database = state.database_name(table);
        let no_policy =
            || ColdError(format!("Table `{database}.{}` has no storage for cold documents.", table.name));
        let name = &table.flush_policy().ok_or_else(no_policy)?.storage;
        let storage = state.storage(name).ok_or_else(|| CatalogError::NoStorage(name.to_string()))?;
        self.storages()?.named(self.engine.snapshot().as_ref(), name)?;
        let is_encrypted = || encryption_keys(self.engine.snapshot().as_ref()).is_some();
        let seals = storage.is_encrypted.unwrap_or_else(is_encrypted);
        self.check_shared(state, storage)?;
        // The random part separates the files of tables with the same name, such as one that was restored from a backup.
        let path = |user: Option<&str>, number: u32| {
            let directory = storage.directory(&database, &table.name, user)?;
            Ok(format!("{directory}batch-{number:06}-{}.parquet", Uuid::new_v4().simple()))
        };
        work(&Target {
            storage: name.clone(),
            seals,
            is_per_user: table.declarations().is_per_user(),
            path: &path,
        })
    }
}
