//! The outbox in memory, with an index of the rows that it changes.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use bytes::Bytes;
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError};

use super::records::damaged;
use crate::local::RowId;
use crate::message::parse_json;
use crate::mutation::{Mutation, OUTBOX, RowWrite};

#[derive(Default)]
pub(super) struct Pending {
    pub(super) queue: VecDeque<Queued>,
    /// The number of mutations that have been removed from the queue.
    removed: usize,
    /// For each write of a row, the number of its mutation among all, and its position there.
    by_row: BTreeMap<RowId, VecDeque<(usize, usize)>>,
}

pub(super) struct Queued {
    /// Its key in the outbox.
    pub(super) key: Bytes,
    /// The size of its JSON.
    pub(super) bytes: usize,
    pub(super) mutation: Mutation,
    /// The row of each write.
    pub(super) rows: Vec<RowId>,
}

impl Pending {
    /// Adds the mutations that were committed since the last call.
    pub(super) fn refresh(&mut self, snapshot: &dyn Snapshot) -> Result<(), StorageError> {
        let start = self.queue.back().map_or(Bound::Unbounded, |last| Bound::Excluded(last.key.clone()));
        let mut cursor = snapshot.range(OUTBOX, KeyRange::new(start, Bound::Unbounded), Direction::Forward);
        while let Some((key, json)) = cursor.next()? {
            let mutation =
                parse_json(&json).ok().and_then(|record| Mutation::read(&record)).ok_or_else(damaged)?;
            let rows = mutation.writes.iter().map(|write| RowId::new(&write.table, &write.key));
            let rows: Vec<_> = rows.collect::<Result<_, _>>().map_err(|_| damaged())?;
            for (position, row) in rows.iter().enumerate() {
                self.by_row
                    .entry(row.clone())
                    .or_default()
                    .push_back((self.removed + self.queue.len(), position));
            }
            self.queue.push_back(Queued {
                key: Bytes::copy_from_slice(&key),
                bytes: json.len(),
                mutation,
                rows,
            });
        }
        Ok(())
    }

    /// The rows that have writes.
    pub(super) fn rows(&self) -> impl Iterator<Item = &RowId> {
        self.by_row.keys()
    }

    /// The writes of a row, each with the position of its mutation in the queue.
    pub(super) fn writes_of(&self, row: &RowId) -> impl Iterator<Item = (usize, &RowWrite)> {
        self.by_row.get(row).into_iter().flatten().map(|(number, write)| {
            let position = number - self.removed;
            (position, &self.queue[position].mutation.writes[*write])
        })
    }

    pub(super) fn remove_first(&mut self, count: usize) {
        for row in self.queue.drain(..count).flat_map(|queued| queued.rows) {
            if self
                .by_row
                .get_mut(&row)
                .is_some_and(|writes| writes.pop_front().is_some() && writes.is_empty())
            {
                self.by_row.remove(&row);
            }
        }
        self.removed += count;
    }
}
