//! Rows of a changefeed that wait until their writes are durable.

use std::sync::{Arc, OnceLock};

use photondb_plan::feed::FeedRow;
use photondb_reql::ReqlError;
use photondb_server::durability::seen_not_durable;
use photondb_storage::{Seen, StorageError};

use super::feed::Pulled;
use crate::fence::FenceGuard;

/// One response of a feed.
pub(super) struct HeldRows {
    pub(super) pulled: Result<Pulled, ReqlError>,
    pub(super) rows: Vec<FeedRow>,
    seen: Seen,
    failure: Arc<OnceLock<StorageError>>,
    /// The result of a write on the same connection must follow these rows.
    _reading: FenceGuard,
}

impl HeldRows {
    /// Holds back a response. `wake` is called from any thread when it is due.
    pub(super) fn new(
        pulled: Result<Pulled, ReqlError>,
        rows: Vec<FeedRow>,
        seen: Seen,
        reading: FenceGuard,
        wake: impl FnOnce() + Send + 'static,
    ) -> Self {
        let failure = Arc::<OnceLock<_>>::default();
        let reported = Arc::clone(&failure);
        seen.when_durable(Box::new(move |synced| {
            if let Err(error) = synced {
                reported.get_or_init(|| error);
            }
            wake();
        }));
        Self { pulled, rows, seen, failure, _reading: reading }
    }

    /// Whether the response can be sent. If the sync has failed, it becomes that error.
    pub(super) fn settle(&mut self) -> bool {
        let Some(error) = self.failure.get() else { return self.seen.is_durable() };
        self.pulled = Err(seen_not_durable(error.clone()));
        true
    }
}
