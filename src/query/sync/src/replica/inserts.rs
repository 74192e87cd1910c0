//! For each row that the outbox inserts, the last mutation that does so.

use photondb_storage::{Batch, Snapshot, StorageError};

use super::pending::Queued;
use super::records::{INSERTED, STATE, row_key};
use crate::local::RowId;

pub(crate) fn remember(row: &RowId, mutation: u128, batch: &mut Batch) {
    batch.put(STATE, row_key(INSERTED, row), mutation.to_be_bytes());
}

pub(crate) fn find(stored: &dyn Snapshot, row: &RowId) -> Result<Option<u128>, StorageError> {
    Ok(stored
        .get(STATE, &row_key(INSERTED, row))?
        .and_then(|id| id.first_chunk().copied())
        .map(u128::from_be_bytes))
}

/// Removes the records of an answered mutation.
pub(super) fn forget(
    stored: &dyn Snapshot,
    answered: &Queued,
    batch: &mut Batch,
) -> Result<(), StorageError> {
    for row in &answered.rows {
        if find(stored, row)? == Some(answered.mutation.id) {
            batch.delete(STATE, row_key(INSERTED, row));
        }
    }
    Ok(())
}
