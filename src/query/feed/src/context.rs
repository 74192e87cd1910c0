//! The environment of all feeds.

use std::sync::Arc;

use photondb_base::Clock;
use photondb_table::Shards;

use crate::gauge::Gauge;

/// The environment of all feeds. They share it, because there can be very many feeds.
pub(crate) struct FeedContext {
    pub(crate) shards: Arc<dyn Shards>,
    /// Determines when held-back changes are released.
    pub(crate) clock: Arc<dyn Clock>,
    /// Measures the memory of pending changes.
    pub(crate) gauge: Arc<Gauge>,
}
