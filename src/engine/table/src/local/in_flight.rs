//! The rows whose changes are staged. Their writers keep only the latch of the row while other servers store these changes, so
//! work that needs the whole table waits here.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex, RwLockReadGuard};
use photondb_storage::{Batch, StagedWrite};

use super::key_locks::LockedKeys;
use super::listeners::NoListeners;
use super::table::OpenTable;

/// The number of staged changes of a table.
#[derive(Default)]
pub(crate) struct InFlight {
    count: Mutex<usize>,
    ended: Condvar,
}

impl InFlight {
    /// Waits until no change is staged. The caller holds one of the [`StageLocks`] exclusively, so no further ones begin.
    pub(crate) fn wait_for_all(&self) {
        self.ended.wait_while(&mut self.count.lock(), |count| *count > 0);
    }
}

/// The locks under which a row is read, and its change is staged.
pub(crate) struct StageLocks<'a> {
    table: &'a Arc<OpenTable>,
    key: LockedKeys,
    _locks: (RwLockReadGuard<'a, ()>, NoListeners<'a>),
}

impl<'a> StageLocks<'a> {
    /// Takes the locks if that needs no waiting, and a change can be staged. Unique indexes and subscribers prevent it,
    /// because their locks have to be held until the change is applied.
    pub(crate) fn try_take(table: &'a Arc<OpenTable>, key: &Bytes) -> Option<Self> {
        if !StagedWrite::is_possible() {
            return None;
        }
        let locks = (table.gate.try_enter()?, table.listeners.try_keep_empty()?);
        if table.state().has_unique() {
            return None;
        }
        Some(Self { table, key: table.latches.try_lock_exact(key)?, _locks: locks })
    }

    /// Stages the change of the row, and releases the locks of the table. Calls `applied` when the change has been applied.
    pub(crate) fn stage(self, batch: Batch, applied: impl FnOnce(&OpenTable) + Send + 'static) {
        *self.table.gate.in_flight.count.lock() += 1;
        let row = RowInFlight { table: Arc::clone(self.table), _key: self.key };
        StagedWrite::stage(batch, move || {
            applied(&row.table);
            drop(row);
        });
    }
}

/// Keeps a row in flight until it is dropped.
struct RowInFlight {
    table: Arc<OpenTable>,
    _key: LockedKeys,
}

impl Drop for RowInFlight {
    fn drop(&mut self) {
        let in_flight = &self.table.gate.in_flight;
        *in_flight.count.lock() -= 1;
        in_flight.ended.notify_all();
    }
}
