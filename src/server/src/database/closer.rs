//! Ends the threads of a database, and releases its directory.

use std::sync::{Arc, OnceLock};

use photondb_storage::Engine;
use photondb_table::Tables;

use super::leftovers::LeftoverRemoval;
use crate::backups::Backups;
use crate::cold::Worker;
use crate::handles::HandleTable;

/// Shuts a database down when it is dropped. The database, its servers and its unfinished results share it, so this
/// happens on the thread that drops the last of them. Otherwise a background thread could be the last owner of the
/// engine, and keep the directory locked for an unknown time.
pub struct Closer {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) tables: Arc<dyn Tables>,
    pub(crate) backups: Option<Arc<Backups>>,
    pub(crate) handles: Arc<HandleTable>,
    pub(crate) cold: OnceLock<Option<Arc<Worker>>>,
    pub(crate) leftovers: OnceLock<Option<LeftoverRemoval>>,
}

impl Closer {
    /// Ends handles, backups, flushes, changefeeds, index builds, expiry, views and rollups, and waits for their threads.
    pub(crate) fn stop_background_work(&self) {
        self.handles.close();
        if let Some(backups) = &self.backups {
            backups.shut_down();
        }
        if let Some(Some(worker)) = self.cold.get() {
            worker.stop();
        }
        if let Some(Some(removal)) = self.leftovers.get() {
            removal.stop();
        }
        self.tables.shut_down();
    }
}

impl Drop for Closer {
    fn drop(&mut self) {
        self.stop_background_work();
        if let Err(error) = self.engine.shut_down() {
            tracing::warn!(%error, "the log could not be closed");
        }
    }
}
