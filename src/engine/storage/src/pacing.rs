//! Spreads the writes of a checkpoint over time.
//!
//! A sync of the log queues behind whatever else the disk has to write. So while commits wait for syncs, a checkpoint
//! flushes small pieces and pauses between them. It hurries when new changes grow faster than it advances.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use crate::error::StorageError;
use crate::shared::Shared;

/// A piece ends after so many writes, or after so many bytes.
const PIECE_WRITES_MAX: usize = 16;
const PIECE_BYTES_MAX: u64 = 512 * 1024;
const PAUSE: Duration = Duration::from_millis(2);
/// Pacing stops after this many pieces without a sync of the log.
const QUIET_PIECES_MAX: usize = 8;
/// The share of the changes for the next checkpoint that may have gathered at the start of this one, and at its end.
const SCHEDULE: [f64; 2] = [0.1, 0.7];

/// The progress of one checkpoint.
pub(crate) struct Pacer<'a> {
    shared: &'a Shared,
    /// The memory of its changes, which is somewhat more than it writes.
    total_bytes: u64,
    written_bytes: u64,
    piece_bytes: u64,
    piece_writes: usize,
    log_syncs: u64,
    quiet_pieces: usize,
}

impl<'a> Pacer<'a> {
    pub(crate) fn new(shared: &'a Shared, total_bytes: u64) -> Self {
        Self {
            shared,
            total_bytes,
            written_bytes: 0,
            piece_bytes: 0,
            piece_writes: 0,
            log_syncs: shared.log.syncs(),
            quiet_pieces: 0,
        }
    }

    /// Must follow each write to the data file.
    pub(crate) fn after_write(&mut self, bytes: u64) -> Result<(), StorageError> {
        self.piece_bytes += bytes;
        self.piece_writes += 1;
        if self.piece_writes < PIECE_WRITES_MAX && self.piece_bytes < PIECE_BYTES_MAX {
            return Ok(());
        }
        self.written_bytes += std::mem::take(&mut self.piece_bytes);
        self.piece_writes = 0;
        let log_syncs = self.shared.log.syncs();
        self.quiet_pieces = if log_syncs == self.log_syncs { self.quiet_pieces + 1 } else { 0 };
        self.log_syncs = log_syncs;
        if self.quiet_pieces < QUIET_PIECES_MAX && self.has_time() {
            self.shared.sync_data()?;
            // Without pauses, the pieces keep up with an upload.
            if !self.shared.has_much_bulk() {
                self.shared.control.pause(PAUSE);
            }
        }
        Ok(())
    }

    fn has_time(&self) -> bool {
        let Shared { counters, budget, options, control, .. } = self.shared;
        let share = |part: u64, whole: u64| part as f64 / whole.max(1) as f64;
        let [start, end] = SCHEDULE;
        let allowed = start + (end - start) * share(self.written_bytes, self.total_bytes).min(1.0);
        let room = budget.dirty_bytes_max().saturating_sub(counters.frozen_bytes.load(Relaxed));
        room > 0
            && share(counters.dirty_bytes.load(Relaxed), room) < allowed
            && share(counters.log_bytes_since_checkpoint.load(Relaxed), options.checkpoint_log_bytes)
                < allowed
            && counters.checkpoint_waiters.load(Relaxed) == 0
            && !control.is_stopping()
    }
}
