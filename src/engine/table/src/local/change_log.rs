//! Reading, trimming and erasing the change log of a table.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::Datum;
use photondb_storage::{Batch, Cursor, Direction, Engine, KeyRange, Purpose, Snapshot, last_pushed};

use super::keys;
use super::snapshots::to_read_snapshot;
use super::table::OpenTable;
use crate::change_log::{ChangeLogLayout, ChangePosition, LoggedChange};
use crate::error::TableError;
use crate::limits::{CHANGE_LOG_BATCH_ENTRIES_MAX, WRITE_CHUNK_BYTES_MAX};
use crate::read::ReadSnapshot;

type Result<T> = std::result::Result<T, TableError>;

/// The change log of a table. It checks no permissions.
pub struct ChangeLog {
    engine: Arc<dyn Engine>,
    table: Arc<OpenTable>,
    layout: ChangeLogLayout,
}

/// A change log at one moment. If the log has been dropped, it has no positions.
pub struct ChangeLogSnapshot {
    trees: Arc<dyn Snapshot>,
    tree: TreeId,
}

/// The entries of a change log, in order.
pub struct LoggedChanges(Cursor);

/// What a change log contains.
#[derive(Clone, Copy, Debug)]
pub struct ChangeLogExtent {
    /// The position before the oldest change.
    pub earliest: ChangePosition,
    /// The position of the newest change.
    pub latest: ChangePosition,
    /// The number of changes.
    pub changes: u64,
    /// The size that they had when they were written.
    pub bytes: u64,
    /// The time of the oldest change, in seconds since 1970.
    pub oldest_seconds: Option<f64>,
}

impl Iterator for LoggedChanges {
    type Item = Result<LoggedChange>;

    fn next(&mut self) -> Option<Self::Item> {
        let entry = self.0.next().transpose()?;
        Some(entry.and_then(|(key, value)| LoggedChange::decode(&key, &value)).map_err(TableError::from))
    }
}

impl ChangeLogSnapshot {
    /// The documents at the same moment.
    pub fn documents(&self) -> ReadSnapshot {
        to_read_snapshot(Arc::clone(&self.trees))
    }

    /// The changes after a position. `None` if the log does not have that position.
    pub fn after(&self, position: ChangePosition) -> Result<Option<LoggedChanges>> {
        let mut entries = self.entries(position.number, Direction::Forward);
        let is_known = entries.next().transpose()?.is_some_and(|first| first.position == position);
        Ok(is_known.then_some(entries))
    }

    /// Its ends and its size.
    pub fn extent(&self) -> Result<Option<ChangeLogExtent>> {
        let mut entries = self.entries(0, Direction::Forward);
        let last = self.entries(0, Direction::Backward).next().transpose()?;
        let Some((marker, last)) = entries.next().transpose()?.zip(last) else { return Ok(None) };
        Ok(Some(ChangeLogExtent {
            earliest: marker.position,
            latest: last.position,
            changes: self.trees.count(self.tree, &KeyRange::all())? - 1,
            bytes: last.position.number - marker.position.number,
            oldest_seconds: entries.next().transpose()?.map(|oldest| oldest.time_seconds),
        }))
    }

    fn entries(&self, first: u64, direction: Direction) -> LoggedChanges {
        let start = Bound::Included(Bytes::copy_from_slice(&first.to_be_bytes()));
        LoggedChanges(self.trees.range(self.tree, KeyRange::new(start, Bound::Unbounded), direction))
    }
}

impl ChangeLog {
    pub(super) fn of(engine: &Arc<dyn Engine>, table: &Arc<OpenTable>) -> Option<Self> {
        let layout = table.state().layout.change_log?;
        Some(Self { engine: Arc::clone(engine), table: Arc::clone(table), layout })
    }

    /// The newest state.
    pub fn snapshot(&self) -> ChangeLogSnapshot {
        ChangeLogSnapshot { trees: self.engine.snapshot(), tree: self.layout.tree }
    }

    /// Waits until no crash can undo the changes of a snapshot.
    pub fn wait_until_durable(&self, snapshot: &ChangeLogSnapshot) -> Result<()> {
        Ok(self.engine.wait_durable(snapshot.trees.position())?)
    }

    /// Reduces the logged documents that `is_owned` accepts to their primary keys. Does not wait for durability.
    pub fn erase(&self, is_owned: &dyn Fn(&Datum) -> bool) -> Result<()> {
        let end = last_pushed(self.engine.snapshot().as_ref(), self.layout.tree)?;
        let primary_key = self.table.state().layout.primary_key.clone();
        let mut next = 0;
        let mut step = |log: &ChangeLogSnapshot, batch: &mut Batch| {
            TableError::check_cancelled()?;
            for (count, entry) in log.entries(next, Direction::Forward).enumerate() {
                if count == CHANGE_LOG_BATCH_ENTRIES_MAX || batch.bytes() >= WRITE_CHUNK_BYTES_MAX {
                    return Ok(next <= end);
                }
                let mut entry = entry?;
                next = entry.position.number + 1;
                let mut is_changed = false;
                for version in entry.old.iter_mut().chain(&mut entry.new) {
                    if !version.is_erased && is_owned(&version.document) {
                        let key = version.document.get(&primary_key).or_else(|| keys::decode(&entry.key));
                        version.document = Datum::object(key.map(|key| (primary_key.clone(), key)));
                        version.is_erased = true;
                        is_changed = true;
                    }
                }
                if is_changed {
                    entry.put(log.tree, batch);
                }
            }
            Ok(false)
        };
        while self.rewrite(&mut step)? {}
        Ok(())
    }

    /// Removes a batch of the changes that exceed the retention. The last of them becomes the marker, so a reader that has
    /// seen it can still resume. Returns whether there may be more.
    pub(super) fn trim(&self, now_seconds: f64) -> Result<bool> {
        let retention = self.layout.retention;
        self.rewrite(&mut |log, batch| {
            let end = last_pushed(log.trees.as_ref(), log.tree)?;
            let mut entries = log.entries(0, Direction::Forward);
            let Some(LoggedChange { position: mut marker, .. }) = entries.next().transpose()? else {
                return Ok(false);
            };
            for entry in entries.take(CHANGE_LOG_BATCH_ENTRIES_MAX) {
                let entry = entry?;
                // The newest change stays even if it exceeds the size by itself.
                let fits =
                    (end - marker.number) as f64 <= retention.keep_bytes || entry.position.number == end;
                if fits && now_seconds - entry.time_seconds <= retention.keep_seconds {
                    break;
                }
                batch.delete(log.tree, marker.number.to_be_bytes());
                marker = entry.position;
            }
            let has_more = batch.len() == CHANGE_LOG_BATCH_ENTRIES_MAX;
            if !batch.is_empty() {
                LoggedChange::marker(marker).put(log.tree, batch);
            }
            Ok(has_more)
        })
    }

    /// Changes existing entries, while they can be neither trimmed nor dropped.
    fn rewrite(&self, edit: &mut dyn FnMut(&ChangeLogSnapshot, &mut Batch) -> Result<bool>) -> Result<bool> {
        let _alone = self.table.log_rewrite.lock();
        let _shared = self.table.gate.enter();
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Freeing);
        let has_more = edit(&self.snapshot(), &mut batch)?;
        if !batch.is_empty() {
            self.engine.commit(batch)?;
        }
        Ok(has_more)
    }
}
