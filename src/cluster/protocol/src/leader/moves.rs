//! What a group does for a table that moves: the source is fenced, and the target stores the rows.

use photondb_base::TableId;
use photondb_table::{
    ByteForm, ByteFormError, ByteReader, ByteWriter, StoredRow, TableError, byte_form_of_fields,
};

use super::{Leader, Root, lock_group, log, wait_until_visible};
use crate::records::{self, LOADED, PROGRESS, RECORDS, maintenance};
use crate::{Answer, CommitId, TableVersion, encoded};

/// Rows of a table that moves to the group.
#[derive(Clone)]
pub struct Load {
    /// The table.
    pub table: TableVersion,
    /// The attempt of its move.
    pub attempt: u64,
    /// Rises within an attempt, so that a late repetition is ignored.
    pub number: u64,
    /// The rows.
    pub rows: Vec<StoredRow>,
}

byte_form_of_fields! {
    Load { table, attempt, number, rows }
}

/// Waits for the running writes and commits, and refuses further ones for a table until the fence has ended at the root's leader.
pub async fn fence(leader: &impl Leader, table: TableId, id: CommitId) -> Answer<()> {
    let lock = lock_group(leader).await?;
    leader.newest().records.served(table)?;

    let mut batch = maintenance();
    batch.put(RECORDS, records::fence_key(table, id), encoded(&(table, id)));
    log(leader, &[], batch, None).await?;
    drop(lock);

    wait_until_visible(leader).await;
    Ok(())
}

/// Removes the fences that have ended. Must be called about twice a second.
pub async fn lift_fences(leader: &impl Leader, root: &impl Root) -> Answer<()> {
    let fences = leader.newest().records.fences.clone();
    let ids: Vec<_> = fences.iter().map(|(_, id)| *id).collect();

    let mut batch = maintenance();
    for ((table, id), outcome) in fences.into_iter().zip(root.outcomes(&ids).await) {
        if outcome.is_ok() {
            batch.delete(RECORDS, records::fence_key(table, id));
        }
    }
    if batch.is_empty() {
        return Ok(());
    }

    // The table may have switched to other groups behind the fence.
    root.follow_current_catalog().await?;
    log(leader, &[], batch, None).await?;
    Ok(())
}

/// Stores rows of a move. Can be repeated.
pub async fn load(leader: &impl Leader, Load { table, attempt, number, rows }: Load) -> Answer<()> {
    let _lock = lock_group(leader).await?;
    let newest = leader.newest();
    if newest.records.tables.get(&table.id).is_none_or(|record| record.attempt != attempt) {
        return Err(TableError::Moved.into());
    }

    let key = records::key(LOADED, table.id);
    let last_stored = records::progress(newest.trees.as_ref(), &key)?;
    drop(newest);

    if last_stored < Some(number) {
        let mut batch = maintenance();
        batch.put(PROGRESS, key, encoded(&number));
        log(leader, &[(table.id, rows)], batch, None).await?;
    }
    Ok(())
}
