//! Loads: many rows with ascending keys, after all others of their table.
//!
//! None of their keys can be taken, so they are not looked up. Unless something else reads the fork, it then builds no trees.
//! A load that gets too large for a transaction can be taken out of it, and be written to a table that no other session sees.

use bytes::Bytes;
use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_storage::KeyRange;

use super::{Progress, Savepoint, Transaction};
use crate::error::TableError;
use crate::limits::TRANSACTION_BYTES_MAX;
use crate::local::effect::Effect;
use crate::local::table::TableState;
use crate::{ReadOp, Shards};

/// For fewer rows, lookups cost little.
pub(crate) const LOAD_ROWS_MIN: usize = 64;

impl Transaction {
    /// Whether some keys begin or continue a load. The commit then checks that they are still free.
    pub(crate) fn is_load(&self, state: &TableState, keys: &[&Bytes]) -> Result<bool, TableError> {
        let Some(&first) = keys.first() else { return Ok(false) };
        if state.layout.partitions.is_some() || !keys.is_sorted_by(|left, right| left < right) {
            return Ok(false);
        }

        let table = state.layout.id;
        let mut progress = self.progress.lock();
        if !progress.written.contains(&table) {
            progress.highest_keys.insert(table, Bytes::new());
        }
        let follows_own_rows = progress.highest_keys.get(&table).is_some_and(|highest| highest < first);
        Ok(follows_own_rows && progress.fork.follow_base(state.layout.tree, keys)?)
    }

    /// Whether further changes of this size stay within [`TRANSACTION_BYTES_MAX`].
    pub fn has_room_for(&self, bytes: usize) -> bool {
        self.progress.lock().totals.batch_bytes + bytes <= TRANSACTION_BYTES_MAX
    }

    /// Whether a table has no rows but those that were written after a savepoint. This does not count as a read.
    pub fn is_empty_before(&self, savepoint: &Savepoint, table: TableId) -> Result<bool, TableError> {
        let state = self.table(table)?.state();
        let stored = match state.layout.partitions {
            Some(_) => self.shards.count(&ReadOp::all(table))?,
            None => self.base().count(state.layout.tree, &KeyRange::all())?,
        };

        let progress = self.progress.lock();
        let writes = progress.writes.iter().take(savepoint.writes).filter(|write| write.table.id == table);
        let effects = || writes.clone().flat_map(|write| &write.effects);
        let added = effects().filter(|effect| effect.new.is_some()).count() as u64;
        let removed = effects().filter(|effect| effect.old.is_some()).count() as u64;
        Ok(stored + added == removed)
    }

    /// Undoes the writes after a savepoint, which must be inserts into one table, and returns their documents.
    pub fn take_inserted(&self, savepoint: Savepoint) -> Vec<Datum> {
        let writes = self.progress.lock().writes.split_off(savepoint.writes);
        self.roll_back_to(savepoint);
        writes.into_iter().flat_map(|write| write.effects).filter_map(|effect| effect.new).collect()
    }

    /// Whether a table has a subscriber on any server, or a server does not answer. May block.
    pub fn may_have_subscribers(&self, table: TableId) -> Result<bool, TableError> {
        if self.table(table)?.listeners.len()? > 0 {
            return Ok(true);
        }
        match self.shards.context.remote_subscribers.get() {
            Some(remote) => remote.may_exist(table),
            None => Ok(self.engine().is_replicated()),
        }
    }
}

impl Progress {
    pub(super) fn note_keys(&mut self, state: &TableState, effects: &[Effect]) {
        if let Some(highest) = self.highest_keys.get_mut(&state.layout.id)
            && let Some(key) = effects.iter().map(|effect| &effect.key).max()
            && *key > *highest
        {
            highest.clone_from(key);
        }
    }
}
