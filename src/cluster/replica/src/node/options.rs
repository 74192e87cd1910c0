//! The settings of a node.

use crate::log_store::LogTrees;
use crate::priority::Priority;
use crate::recovery::Verdict;

/// Options of a node.
#[derive(Clone, Copy, Debug)]
pub struct NodeOptions {
    /// The number of this server among the members.
    pub number: u64,
    /// Determines the election timeouts. Should differ between servers and starts.
    pub seed: u64,
    /// The log is shortened above this size in bytes. A server that needs older entries copies the data.
    pub log_bytes_max: usize,
    /// The same for entries that no server is known to lack. Only a leader knows what the others have.
    pub spare_log_bytes_max: usize,
    /// The same while a server copies the data, which needs all changes since the copy began.
    pub log_bytes_during_copy_max: usize,
    /// Its priority at the start.
    pub priority: Priority,
    /// Multiplies the election timeouts. Heartbeats and leases stay the same, so servers may have different factors.
    pub timeout_factor: f64,
    /// Where the log is in its engine.
    pub log_trees: LogTrees,
    /// What is known about its files at the start.
    pub verdict: Verdict,
}

impl NodeOptions {
    /// The options of a server.
    pub fn new(number: u64, seed: u64) -> Self {
        let (log_bytes_max, log_bytes_during_copy_max) = (64 << 20, 1 << 30);
        Self {
            number,
            seed,
            log_bytes_max,
            spare_log_bytes_max: usize::MAX,
            log_bytes_during_copy_max,
            priority: Priority::Voter,
            timeout_factor: 1.0,
            log_trees: LogTrees::ALONE,
            verdict: Verdict::Intact,
        }
    }

    /// Never shortens a timeout, because leases rely on it.
    pub(super) fn scaled(&self, ticks: usize) -> usize {
        ticks.max((ticks as f64 * self.timeout_factor) as usize)
    }
}
