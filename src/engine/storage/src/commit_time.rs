//! The times of commits, by which a backup is restored to a moment.
//!
//! A follower may apply a change long after it was acknowledged, so the times in its own log do not say when that was. A
//! leader therefore adds a *stamp* to what it replicates: an ordinary write, which earlier versions apply like any other.

use photondb_base::{Clock, TreeId};

use crate::batch::{Batch, Operation};
use crate::log_history::LogEntry;
use crate::stub::is_exchange;

/// The tree with the state of replication.
const STATE: TreeId = TreeId(1);
const STAMP_KEY: &[u8] = b"time";

/// The time for a commit, in milliseconds since 1970. It is rounded up, so that no moment includes a later commit.
pub fn commit_time_ms(clock: &dyn Clock) -> u64 {
    let now_us = (clock.now_seconds() * 1e6).round() as u64;
    now_us.div_ceil(1000)
}

/// The write that gives a replicated record the current time.
pub fn stamp(clock: &dyn Clock) -> Batch {
    let mut batch = Batch::new();
    batch.put(STATE, STAMP_KEY, commit_time_ms(clock).to_be_bytes());
    batch
}

/// The time in an operation, if that is a stamp.
pub fn stamped_time_ms(operation: &Operation) -> Option<u64> {
    match operation {
        Operation::Put { tree: STATE, key, value } if key == STAMP_KEY => {
            value.first_chunk().copied().map(u64::from_be_bytes)
        }
        _ => None,
    }
}

/// When a record in the log of a cluster's member was committed. `None` for bookkeeping without a stamp, whose local time
/// would be out of order.
pub fn replicated_time_ms(entry: &LogEntry) -> Option<u64> {
    if is_exchange(&entry.record) {
        return None;
    }

    let mut time_ms = None;
    for operation in Batch::unseal(&entry.record)?.into_operations() {
        if let Some(stamp) = stamped_time_ms(&operation) {
            return Some(stamp);
        }
        match operation {
            Operation::Put { tree: STATE, .. } => {}
            // The leader may have had an earlier version.
            _ => time_ms = entry.time_ms,
        }
    }
    time_ms
}
