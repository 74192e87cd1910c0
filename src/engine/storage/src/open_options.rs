//! Options for opening a data directory.

use std::sync::Arc;

use photondb_base::{Clock, SystemClock};

use crate::disk::Disk;
use crate::reserve::ReservePolicy;

/// Maximum number of log files that are kept for reuse.
const LOG_SPARES_MAX: u64 = 32;

/// Options for opening a data directory.
#[derive(Clone)]
pub struct OpenOptions {
    /// The disk with the files.
    pub disk: Arc<dyn Disk>,
    /// The clock for the times in the log.
    pub clock: Arc<dyn Clock>,
    /// Limit for the page cache and unwritten changes together, in bytes. The cache gets what the
    /// changes leave, which is at least half. [`Engine::set_cache_bytes_max`](crate::Engine::set_cache_bytes_max)
    /// changes it later.
    pub cache_bytes_max: u64,
    /// A log segment is closed when it is longer than this, in bytes.
    pub wal_segment_bytes: u64,
    /// A checkpoint begins when the log has grown by this many bytes since the last one.
    pub checkpoint_log_bytes: u64,
    /// A checkpoint also begins when nothing was written for this long and the log has grown enough
    /// to make it worthwhile. Scans then read pages, the log is short and the next start quick. 0
    /// disables this. Needs `background`.
    pub checkpoint_idle_ms: u64,
    /// An idle engine compacts the data file when partly filled slabs have lost more bytes than
    /// this, and more than a sixteenth of the used bytes.
    pub compact_lost_bytes: u64,
    /// Length of the log that is kept before the last checkpoint, in bytes, for
    /// [`Engine::log_since`](crate::Engine::log_since).
    pub log_keep_bytes: u64,
    /// The same limit after [`Engine::keep_history`](crate::Engine::keep_history) was called.
    pub history_bytes_max: u64,
    /// Whether checkpoints, scrubs and the syncs for
    /// [`Engine::when_durable`](crate::Engine::when_durable) run on separate threads. Otherwise they
    /// run deterministically inside the call that needs them, scrubs run only on request, and the
    /// engine must be closed with [`DiskEngine::close`](crate::DiskEngine::close).
    pub background: bool,
    /// Rate of the background scrubber in bytes per second. 0 disables it.
    pub scrub_bytes_per_second: u64,
    /// Pause between two background scrubs, in milliseconds.
    pub scrub_pause_ms: u64,
    /// Whether the last space on the disk is kept for deletions.
    pub reserve: ReservePolicy,
    /// Whether the data key is sealed anew if the first of the disk's keys has not sealed it.
    pub rotates_key: bool,
}

impl OpenOptions {
    /// The default options for a disk.
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        Self {
            disk,
            clock: Arc::new(SystemClock::default()),
            cache_bytes_max: 256 * 1024 * 1024,
            wal_segment_bytes: 4 * 1024 * 1024,
            checkpoint_log_bytes: 128 * 1024 * 1024,
            checkpoint_idle_ms: 1000,
            compact_lost_bytes: 2 * 1024 * 1024,
            log_keep_bytes: 0,
            history_bytes_max: 256 * 1024 * 1024,
            background: true,
            scrub_bytes_per_second: 8 * 1024 * 1024,
            scrub_pause_ms: 24 * 3600 * 1000,
            reserve: ReservePolicy::Ignore,
            rotates_key: false,
        }
    }

    /// Number of log files to reuse instead of removing them: the segments that a checkpoint frees.
    pub(crate) fn log_spares_max(&self) -> usize {
        (self.checkpoint_log_bytes / self.wal_segment_bytes.max(1)).clamp(1, LOG_SPARES_MAX) as usize
    }
}
