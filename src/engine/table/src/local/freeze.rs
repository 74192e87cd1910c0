//! Holding back the writes of users while a table is copied. Unlike a pause, this may last long, so reads and builds of
//! indexes go on, and waiting writes can be cancelled.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_base::{inline_budget, progress};
use photondb_storage::StorageError;

use super::table::OpenTable;
use crate::error::TableError;
use crate::shards::WritePause;

/// Interval at which a waiting write checks the table and its own cancellation.
const WAIT_INTERVAL: Duration = Duration::from_millis(2);

/// Waits for the running writes of some tables, and holds back further ones.
pub(super) fn freeze(tables: Vec<Arc<OpenTable>>) -> WritePause {
    for table in &tables {
        table.freezes.fetch_add(1, Ordering::AcqRel);
        drop(table.gate.close());
    }
    WritePause::new(move || {
        for table in tables {
            table.freezes.fetch_sub(1, Ordering::AcqRel);
        }
    })
}

impl OpenTable {
    /// Whether writes have to wait. A write that finds it false behind the gate may finish.
    pub(super) fn is_frozen(&self) -> bool {
        self.freezes.load(Ordering::Acquire) > 0
    }

    /// Waits while the table is frozen. The caller must not hold any gate.
    #[cold]
    pub(super) fn wait_until_thawed(&self) -> Result<(), TableError> {
        inline_budget::before_waiting().map_err(StorageError::from)?;
        let _waiting = progress::waiting_for("a definition or a move that holds the table");
        while self.is_frozen() {
            TableError::check_cancelled()?;
            std::thread::sleep(WAIT_INTERVAL);
        }
        Ok(())
    }
}
