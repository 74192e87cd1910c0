//! What a store has to learn while nothing is written: that time passes, and that the clock was set.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_base::TreeId;
use photondb_storage::Batch;

use super::job::write_error;
use crate::error::BackupError;
use crate::name::IdleNote;
use crate::store::BackupStore;

/// With only one note, a listing could miss both that and its replacement.
pub(super) const NOTES_KEPT: usize = 2;
/// The pause between two notes is this fraction of the time without writes, up to a maximum. Object stores charge for each
/// note, but the coverage must not look as if the backup had stopped.
const PAUSE_FRACTION: u64 = 10;
const PAUSE_US_MAX: u64 = 5_000_000;
/// Times that are rounded, or come from another leader, differ by less than this without a step of the clock.
pub(super) const STEP_MS_MIN: u64 = 100;
/// The tree with the state of replication and the ids of the database.
const STATE: TreeId = TreeId(1);

/// The notes of one timeline. Times are those of the monotonic clock.
#[derive(Default)]
pub(super) struct IdleNotes {
    /// Oldest first.
    pub stored: VecDeque<IdleNote>,
    idle_since_us: Option<u64>,
    next_us: u64,
}

impl IdleNotes {
    /// Makes the next note due.
    pub(super) fn end_pause(&mut self) {
        self.idle_since_us = None;
        self.next_us = 0;
    }

    pub(super) fn is_due(&self, now_us: u64) -> bool {
        now_us >= self.next_us
    }

    pub(super) fn send(
        &mut self,
        store: &Arc<dyn BackupStore>,
        note: IdleNote,
        now_us: u64,
    ) -> Result<(), BackupError> {
        store.create(&note.to_string()).and_then(|upload| upload.finish()).map_err(write_error(store))?;
        let idle_us = now_us - *self.idle_since_us.get_or_insert(now_us);
        self.next_us = now_us + PAUSE_US_MAX.min(idle_us / PAUSE_FRACTION);

        self.stored.push_back(note);
        if self.stored.len() > NOTES_KEPT
            && let Some(oldest) = self.stored.pop_front()
        {
            // The next cleanup tries again, and reports its failure.
            store.remove(&oldest.to_string()).ok();
        }
        Ok(())
    }
}

/// The times of the records that were sent. A restore learns of a step of the clock from the record after it.
#[derive(Default)]
pub(super) struct SentTimes {
    last_ms: u64,
    latest_ms: u64,
}

impl SentTimes {
    pub(super) fn note(&mut self, time_ms: u64) {
        self.last_ms = time_ms;
        self.latest_ms = self.latest_ms.max(time_ms);
    }

    /// A batch without effect, if the clock has gone back since the last record, or has made up for an earlier step.
    pub(super) fn record_of_step(&self, now_ms: u64) -> Option<Batch> {
        let has_gone_back = self.last_ms.saturating_sub(now_ms) > STEP_MS_MIN;
        let has_made_up = self.latest_ms - self.last_ms > STEP_MS_MIN && now_ms > self.latest_ms;
        if !has_gone_back && !has_made_up {
            return None;
        }

        let mut batch = Batch::new();
        batch.delete(STATE, b"clock");
        Some(batch)
    }
}
