//! Waiting for the locks of a table. They are mostly held for microseconds, but a writer's functions can take any time.

use std::time::Duration;

use photondb_base::inline_budget;
use photondb_storage::StorageError;

/// How long the thread of a connection waits for a lock, before its query moves to a worker.
const INLINE_WAIT_MAX: Duration = Duration::from_micros(500);

/// Takes a lock that was just found busy. Inline work fails instead of waiting for long, because health checks and all
/// other connections need its thread.
#[cold]
pub(super) fn wait_for<Guard>(
    lock_within: impl FnOnce(Duration) -> Option<Guard>,
    lock: impl FnOnce() -> Guard,
) -> Result<Guard, StorageError> {
    if inline_budget::is_inline()
        && let Some(guard) = lock_within(INLINE_WAIT_MAX)
    {
        return Ok(guard);
    }

    inline_budget::before_waiting()?;
    Ok(lock())
}
