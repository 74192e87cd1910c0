//! The steps of a reader that needs one moment in several groups and the root.

use std::sync::Arc;

use photondb_storage::Snapshot;
use photondb_table::TableError;

use crate::{BarrierRequest, Result};

/// How long groups wait for the reader in each attempt. A reader that fails delays their answers for so long.
const DURATIONS_MS: [u64; 8] = [500, 1000, 1000, 2000, 2000, 4000, 4000, 4000];

/// One attempt to pin some groups, under an id of its own. Dropping it [abandons](crate::leader::abandon) its barriers.
pub trait Attempt {
    /// Any number. Readers wait least if it rises with the time on all servers.
    fn ticket(&self) -> u64;

    /// Asks all groups at the same time to [set a barrier](crate::leader::set_barrier). Returns the indexes of their states.
    async fn set_barriers(&mut self, request: BarrierRequest) -> Result<Vec<u64>>;

    /// The trees of the root, after this server has caught up with its leader.
    async fn current_root(&mut self) -> Result<Arc<dyn Snapshot>>;

    /// Pins all groups with [`Cut::AtBarrier`](crate::Cut::AtBarrier) and the decisions of `root`, at the servers that have set the
    /// barriers. Returns the indexes of their states.
    async fn pin(&mut self, root: Arc<dyn Snapshot>) -> Result<Vec<u64>>;
}

/// Returns the first attempt that has pinned one moment.
pub async fn take<A: Attempt>(new_attempt: impl Fn() -> A) -> Result<A> {
    for duration_ms in DURATIONS_MS {
        let mut attempt = new_attempt();
        let frozen = attempt.set_barriers(BarrierRequest { ticket: attempt.ticket(), duration_ms }).await?;

        // This is the moment.
        let root = attempt.current_root().await?;

        match attempt.pin(root).await {
            // After a barrier has expired, a late repetition of its request can have frozen another state.
            Ok(pinned) if pinned == frozen => return Ok(attempt),
            Ok(_) | Err(TableError::Conflict) => {}
            Err(error) => return Err(error),
        }
    }
    Err(TableError::unavailable(
        "Cannot perform read: the partitions do not answer quickly enough to be read at one moment. Run the query again.",
    ))
}
