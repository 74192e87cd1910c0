//! The engine on a disk: opening, closing, and the operations of [`Engine`].

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use photondb_base::{LogPosition, inline_budget};

use crate::background::Background;
use crate::batch::Batch;
use crate::compaction;
use crate::engine::{Engine, LogRecords, ScrubReport, Snapshot, Statistics, WhenReached};
use crate::error::StorageError;
use crate::health::Health;
use crate::log_history::{LogHistory, LogMark};
use crate::memory_loan::MemoryLoan;
use crate::open;
use crate::open_options::OpenOptions;
use crate::pending::PendingWrites;
use crate::poison::Poison;
use crate::read_set::ReadSet;
use crate::reserve::Headroom;
use crate::scrub;
use crate::shared::{Logging, Shared};

/// If the log after the last checkpoint is longer than this when the engine closes, it writes a
/// checkpoint, so that the next start does not have to apply the log.
const CHECKPOINT_CLOSE_LOG_BYTES_MIN: u64 = 256 * 1024;

/// The engine on a disk.
pub struct DiskEngine {
    shared: Arc<Shared>,
    background: Mutex<Option<Background>>,
}

impl DiskEngine {
    /// Opens the data on the disk, or creates it, and recovers. Afterwards the trees contain
    /// everything up to the last complete record, durably.
    pub fn open(options: OpenOptions) -> Result<Self, StorageError> {
        let shared = Arc::new(open::open(options)?);
        crate::cold::share_cache(&shared);
        let background = shared.options.background.then(|| Background::start(&shared)).transpose()?;
        Ok(Self { shared, background: Mutex::new(background) })
    }

    /// Writes out the log, so that the next start is quick and finds everything. Dropping the
    /// engine does the same but cannot report errors.
    pub fn close(self) -> Result<(), StorageError> {
        self.stop()
    }

    fn stop(&self) -> Result<(), StorageError> {
        let mut background = self.background.lock();
        match background.take() {
            Some(background) => background.stop(&self.shared),
            None if self.shared.options.background => return Ok(()),
            None => {}
        }
        let log_bytes = self.shared.counters.log_bytes_since_checkpoint.load(Ordering::Relaxed);
        // The data is safe without this checkpoint: the log contains everything.
        if log_bytes > CHECKPOINT_CLOSE_LOG_BYTES_MIN
            && let Err(error) = self.shared.checkpoint()
        {
            tracing::warn!(%error, "no checkpoint before the end");
        }
        self.shared.log.close()
    }
}

impl Drop for DiskEngine {
    fn drop(&mut self) {
        // An engine without threads may be part of a simulation that ends here, so leave the disk
        // unchanged.
        if self.background.get_mut().is_some()
            && let Err(error) = self.stop()
        {
            tracing::warn!(%error, "the log could not be closed");
        }
    }
}

impl Engine for DiskEngine {
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.shared.append(batch)
    }

    fn append_unlogged(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.shared.append_if(batch, None, Logging::IfRead).map(Option::unwrap_or_default)
    }

    fn persist_unlogged(&self) -> Result<(), StorageError> {
        self.shared.persist_unlogged()
    }

    fn append_if(&self, batch: Batch, mut reads: ReadSet) -> Result<Option<LogPosition>, StorageError> {
        // Most of the comparison is done here, where other writers need not wait for it.
        if !reads.validate(self.shared.snapshot().as_ref())? {
            return Ok(None);
        }
        self.shared.append_if(batch, Some(reads), Logging::Always)
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        let position = self.shared.append(batch)?;
        match self.shared.log.write_to(position.0) {
            Ok(()) => Ok(position),
            // The caller assumes that an operation that failed for lack of space changed nothing.
            Err(error) if error.is_full() => Err(self.shared.poison.set(error)),
            Err(error) => Err(error),
        }
    }

    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError> {
        self.shared.log.write_to(position.0)
    }

    fn when_written(&self, position: LogPosition, done: WhenReached) {
        self.shared.log.when_written(position.0, done);
    }

    fn written(&self) -> LogPosition {
        self.shared.log.written()
    }

    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError> {
        if self.shared.log.durable() < position {
            inline_budget::before_waiting()?;
        }
        self.shared.log.sync_to(position.0)
    }

    fn when_durable(&self, position: LogPosition, done: WhenReached) {
        if self.shared.log.durable() >= position.min(self.shared.log.appended()) {
            done(Ok(()));
        } else if self.shared.options.background {
            if let Some(done) = self.shared.control.request_sync(position, done) {
                done(self.shared.log.sync_to(position.0));
            }
        } else {
            done(self.shared.log.sync_to(position.0));
        }
    }

    fn durable(&self) -> LogPosition {
        self.shared.log.durable()
    }

    fn pending_writes(&self) -> Option<&PendingWrites> {
        let pending = &self.shared.pending;
        (pending.last() > self.shared.log.durable()).then_some(pending)
    }

    fn applied(&self) -> LogPosition {
        self.shared.applied()
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        self.shared.snapshot()
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.shared.checkpoint()
    }

    fn shut_down(&self) -> Result<(), StorageError> {
        let stopped = self.stop();
        self.shared.options.disk.close();
        stopped
    }

    fn compact(&self, should_continue: &dyn Fn() -> bool) -> Result<(), StorageError> {
        compaction::compact(&self.shared, should_continue)
    }

    fn borrow_memory(&self, bytes: u64) -> MemoryLoan {
        self.shared.borrow_memory(bytes)
    }

    fn set_cache_bytes_max(&self, bytes: u64) {
        self.shared.set_cache_bytes_max(bytes);
    }

    fn statistics(&self) -> Statistics {
        self.shared.statistics()
    }

    fn headroom(&self) -> Headroom {
        self.shared.reserve.headroom()
    }

    fn poison(&self) -> &Poison {
        &self.shared.poison
    }

    fn health(&self) -> Health {
        self.shared.health()
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        let outcome = scrub::scrub(&self.shared);
        self.shared.note_scrub(&outcome);
        outcome
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.shared.log.batches_since(position)
    }

    fn keep_history(&self) -> Result<(), StorageError> {
        self.shared.keep_history()
    }

    fn history_bytes(&self) -> u64 {
        if self.shared.keeps_history() { self.shared.log_keep_bytes() } else { 0 }
    }

    fn log_mark(&self, position: LogPosition) -> Result<LogMark, StorageError> {
        LogHistory::find(self.shared.log.segments(), position)
    }

    fn log_after(&self, mark: LogMark) -> Result<LogHistory, StorageError> {
        LogHistory::after(self.shared.log.segments(), mark)
    }
}
