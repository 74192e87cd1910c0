//! The environment of all feeds.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use photondb_base::{Clock, TableId};
use photondb_reql::ReqlError;
use photondb_table::Shards;

use crate::background::Background;
use crate::error::failed;
use crate::gauge::Gauge;
use crate::limits::TOTAL_BYTES_DEFAULT;
use crate::spill::Spill;

/// The environment of all feeds. They share it, because there can be very many feeds.
pub(crate) struct FeedContext {
    pub(crate) shards: Arc<dyn Shards>,
    /// Determines when held-back changes are released.
    pub(crate) clock: Arc<dyn Clock>,
    /// Measures the memory of pending changes and rows.
    pub(crate) gauge: Arc<Gauge>,
    /// Measures the memory of the lists that refer to them, which spilling does not release.
    pub(crate) list_gauge: Arc<Gauge>,
    /// Empty for a database without a disk.
    pub(crate) spill: OnceLock<Spill>,
    pub(crate) background: Background,
    /// Number of changes that readers have lost.
    pub(crate) dropped_changes: AtomicU64,
}

impl FeedContext {
    pub(crate) fn new(shards: Arc<dyn Shards>, clock: Arc<dyn Clock>) -> Self {
        Self {
            shards,
            clock,
            gauge: Arc::new(Gauge::new(TOTAL_BYTES_DEFAULT)),
            list_gauge: Arc::new(Gauge::new(TOTAL_BYTES_DEFAULT)),
            spill: OnceLock::new(),
            background: Background::default(),
            dropped_changes: AtomicU64::new(0),
        }
    }

    /// Notes that rows depend on the changes that some tables have had so far.
    pub(crate) fn note_changes(&self, tables: impl IntoIterator<Item = TableId>) -> Result<(), ReqlError> {
        tables
            .into_iter()
            .try_for_each(|table| self.shards.note_changes(table))
            .map_err(|error| failed(&error))
    }
}
