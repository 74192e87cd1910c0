//! The way of a batch into the log and the trees.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_base::{LogPosition, inline_budget};

use super::Shared;
use crate::batch::{Batch, SyncWaiters};
use crate::error::StorageError;
use crate::log::TimePrecision;
use crate::memory_trees::{empty_record, stored_part};
use crate::pushes;
use crate::read_set::ReadSet;
use crate::reserve::{Demand, ReservePolicy};
use crate::view::TreeSnapshot;

/// While a longer batch is applied, readers can use the state before it.
const LONG_APPLY_BYTES: usize = 1024 * 1024;
/// Applying fewer operations takes less time than waking the thread that syncs the log.
const EARLY_SYNC_OPERATIONS_MIN: usize = 32;

/// Whether the operations of a batch are written to the log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Logging {
    Always,
    /// Only if backups read the log. Otherwise, an empty record takes their position.
    IfRead,
}

/// A sealed batch on its way into the log.
struct Record {
    bytes: Bytes,
    pushes_start: Option<usize>,
    waiters: SyncWaiters,
    is_synced_early: bool,
    logging: Logging,
}

/// The outcome of an attempt to append a record.
enum Attempt {
    Applied(LogPosition),
    /// Earlier commits have used up the memory budget.
    NoMemory,
    /// Space on the disk has to be freed first.
    NoSpace,
    /// Something that its transaction has read has changed.
    Conflict,
}

impl Shared {
    #[inline]
    pub(crate) fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        // Without reads, there is no conflict.
        self.append_if(batch, None, Logging::Always).map(Option::unwrap_or_default)
    }

    /// Appends a batch. Returns `None` instead if something in `reads` has changed.
    pub(crate) fn append_if(
        &self,
        batch: Batch,
        mut reads: Option<ReadSet>,
        logging: Logging,
    ) -> Result<Option<LogPosition>, StorageError> {
        let is_empty = batch.is_empty();
        let waiters = batch.waiters();
        let is_synced_early = self.options.background
            && waiters != SyncWaiters::None
            && batch.len() >= EARLY_SYNC_OPERATIONS_MIN;
        let demand = Demand::new(&batch);
        let pushes_start = batch.pushes_start();
        let record = Record { bytes: batch.seal()?, pushes_start, waiters, is_synced_early, logging };
        self.poison.check()?;
        if is_empty {
            return Ok(Some(self.applied()));
        }
        let mut is_relieved = false;
        let position = loop {
            self.make_room()?;
            let bulk_bytes = self.warm(&record.bytes)?;
            let admit = || self.reserve.admit(self, demand, is_relieved);
            match self.log_and_apply(&record, &mut reads, admit)? {
                Attempt::Applied(position) => {
                    self.counters.bulk_bytes.fetch_add(bulk_bytes, Ordering::Relaxed);
                    break position;
                }
                Attempt::Conflict => return Ok(None),
                Attempt::NoMemory => {}
                Attempt::NoSpace => {
                    // A replica must keep up with its cluster, so it compacts only in the background.
                    self.reserve.relieve(self, self.options.reserve == ReservePolicy::Enforce)?;
                    is_relieved = true;
                }
            }
        };
        self.resize_page_cache();
        if self.options.background && self.log.wants_spare() {
            self.control.request_spare();
        }
        self.checkpoint_if_due();
        Ok(Some(position))
    }

    /// Appends a record to the log and applies it, if there is memory for it and `admit` finds space on the disk.
    fn log_and_apply(
        &self,
        record: &Record,
        reads: &mut Option<ReadSet>,
        admit: impl FnOnce() -> Result<bool, StorageError>,
    ) -> Result<Attempt, StorageError> {
        let Record { bytes: ref record, pushes_start, waiters, is_synced_early, logging } = *record;
        let _turn = self.appending.lock();
        if !self.has_room() {
            return Ok(Attempt::NoMemory);
        }
        if !admit().inspect_err(|error| self.failures.append.note(&Err::<(), _>(error.clone())))? {
            return Ok(Attempt::NoSpace);
        }
        // The read set ends here: its snapshot would make the batch copy every node that it changes.
        if let Some(mut reads) = reads.take()
            && !reads.validate(self.state.snapshot().as_ref())?
        {
            return Ok(Attempt::Conflict);
        }
        let numbered;
        let record = match pushes_start {
            None => record,
            Some(start) => {
                numbered = pushes::numbered(record, start, self.state.snapshot().as_ref())?;
                &numbered
            }
        };
        if let Err(broken) = self.check_all_applied() {
            // If the last record has met a damaged page, that is the reason.
            self.poison.check()?;
            return Err(self.poison.stop_for(broken));
        }

        inline_budget::before_change()?;
        let precision = if self.keeps_history() { TimePrecision::Exact } else { TimePrecision::Coarse };
        let is_unlogged = logging == Logging::IfRead && !self.keeps_history();
        let stored = if is_unlogged { Some(empty_record()) } else { stored_part(record) };
        let stored = stored.as_ref().unwrap_or(record);
        let appended = self.log.append(stored, precision);
        self.failures.append.note(&appended);
        let position = LogPosition(appended?);
        self.pending.add(position, stored, waiters, self.log.durable());
        if is_synced_early {
            // The caller will wait for the sync and receive its error.
            self.control.request_sync(position, Box::new(|_| ()));
        }
        let mut state = self.state.lock();
        let is_long = record.len() > LONG_APPLY_BYTES;
        if is_long {
            *self.before_apply.lock() = Some(Arc::new(TreeSnapshot(Arc::new(state.view()))));
        }
        let dirty_before = state.dirty_bytes;
        // The record is logged but could not be applied. Only a restart can resolve this.
        state.apply(position, record).map_err(|error| self.poison.set(error))?;
        self.note_applied(&state, stored.len() as u64, 1);
        if is_unlogged {
            // Checkpoints write such batches while the next ones arrive, so that few remain at the end.
            self.counters.bulk_bytes.fetch_add(record.len() as u64, Ordering::Relaxed);
            self.counters.unlogged.store(position.0, Ordering::Release);
        }
        self.reserve.spend(stored.len() as u64 + state.dirty_bytes.saturating_sub(dirty_before));
        if is_long {
            *self.before_apply.lock() = None;
        }
        Ok(Attempt::Applied(position))
    }
}
