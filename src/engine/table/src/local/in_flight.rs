//! The rows whose changes are staged. Their writers hold no locks while other servers store these changes, so work
//! that needs the same rows, or the whole table, waits here.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex, MutexGuard, RwLockReadGuard};
use photondb_storage::{Batch, StagedWrite};
use rustc_hash::FxHashSet;

use super::listeners::NoListeners;
use super::table::OpenTable;

/// The primary keys of the staged changes of a table.
#[derive(Default)]
pub(crate) struct InFlight {
    keys: Mutex<FxHashSet<Bytes>>,
    ended: Condvar,
}

impl InFlight {
    /// Waits until no change of some rows is staged. The caller holds their latches, so no further ones begin.
    pub(crate) fn wait_for<'a>(&self, wanted: impl Iterator<Item = &'a Bytes>) {
        let mut keys = self.keys.lock();
        for key in wanted {
            self.ended.wait_while(&mut keys, |keys| keys.contains(key));
        }
    }

    /// Waits until no change is staged. The caller holds one of the [`StageLocks`] exclusively, so no further ones begin.
    pub(crate) fn wait_for_all(&self) {
        self.ended.wait_while(&mut self.keys.lock(), |keys| !keys.is_empty());
    }
}

/// The locks under which a row is read, and its change is staged.
pub(crate) struct StageLocks<'a> {
    table: &'a Arc<OpenTable>,
    key: Bytes,
    _locks: (RwLockReadGuard<'a, ()>, MutexGuard<'a, ()>, NoListeners<'a>),
}

impl<'a> StageLocks<'a> {
    /// Takes the locks if that needs no waiting, and a change can be staged. Unique indexes and subscribers prevent it,
    /// because their locks have to be held until the change is applied.
    pub(crate) fn try_take(table: &'a Arc<OpenTable>, key: &Bytes) -> Option<Self> {
        if !StagedWrite::is_possible() {
            return None;
        }
        let locks =
            (table.gate.try_enter()?, table.latches.try_lock(key)?, table.listeners.try_keep_empty()?);
        let is_free = !table.state().has_unique() && !table.gate.in_flight.keys.lock().contains(key);
        is_free.then(|| Self { table, key: key.clone(), _locks: locks })
    }

    /// Stages the change of the row, and releases the locks. Calls `applied` when the change has been applied.
    pub(crate) fn stage(self, batch: Batch, applied: impl FnOnce(&OpenTable) + Send + 'static) {
        self.table.gate.in_flight.keys.lock().insert(self.key.clone());
        let row = RowInFlight { table: Arc::clone(self.table), key: self.key.clone() };
        StagedWrite::stage(batch, move || {
            applied(&row.table);
            drop(row);
        });
    }
}

/// Keeps a row in flight until it is dropped.
struct RowInFlight {
    table: Arc<OpenTable>,
    key: Bytes,
}

impl Drop for RowInFlight {
    fn drop(&mut self) {
        let in_flight = &self.table.gate.in_flight;
        in_flight.keys.lock().remove(&self.key);
        in_flight.ended.notify_all();
    }
}
