//! Flushing: finding the hot documents, and dividing them into files.

use std::ops::Bound;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_storage::cold::is_cold;
use photondb_storage::stub::{Fetcher, first_keys};
use photondb_storage::{Batch, Direction, KeyRange};

use super::{FILE_BYTES, FILE_ROWS, Moved, Mover, Row, Target};
use crate::change::FlushedFile;
use crate::cold::files::{STEP_ROWS, after};
use crate::cold::ledger::{Kind, Summary};
use crate::error::TableError;
use crate::local::{first, keys};

/// Number of keys after which the listing of hot documents stores its progress.
const LISTED_ROWS: usize = 16 * STEP_ROWS;

/// The hot documents for one file.
#[derive(Default)]
struct Group {
    user: Option<Text>,
    keys: Vec<Bytes>,
    bytes: u64,
}

impl Mover<'_> {
    /// Lists the documents that the table had before it became tiered, if that has not happened yet. Returns the number of
    /// hot documents, and the time of the last flush or else of the first call.
    pub fn prepare(&self) -> Result<(u64, u64), TableError> {
        let engine = self.files.engine;
        let ledger = self.files.ledger;
        let new = || Summary { created_ms: self.now_ms, unlisted: Some(Bytes::new()), ..Summary::default() };
        let mut summary = ledger.summary(engine.snapshot().as_ref())?.unwrap_or_else(new);
        while let Some(start) = summary.unlisted.take() {
            let rest = KeyRange::new(Bound::Included(start), Bound::Unbounded);
            let keys =
                first_keys(engine.snapshot().as_ref(), ledger.0, rest, Direction::Forward, LISTED_ROWS)?;
            self.list(&keys)?;
            summary.unlisted = keys.get(LISTED_ROWS - 1).map(|last| after(last));
            let mut batch = Batch::new();
            ledger.put_summary(&mut batch, &summary);
            self.files.commit(batch)?;
        }
        Ok((self.files.count(Kind::Hot)?, summary.flushed_ms.max(summary.created_ms)))
    }

    /// Flushes the documents that are hot now, except those of users with fewer than `user_bytes_min` of them. Also returns
    /// how many that has left out.
    pub fn flush(&self, target: &Target<'_>, user_bytes_min: u64) -> Result<(Moved, u64), TableError> {
        self.prepare()?;
        // Without an end, steady inserts would keep it writing small files.
        let end = self.files.ledger.last_hot_key(self.files.engine.snapshot().as_ref())?.unwrap_or_default();
        let mut start = Bytes::new();
        let mut moved = Moved::default();
        let mut skipped = 0;
        while start <= end {
            let group = self.next_group(&start, target.is_per_user)?;
            let Some(last) = group.keys.last() else { break };
            start = after(last);
            if target.is_per_user && group.bytes < user_bytes_min {
                skipped += group.keys.len() as u64;
            } else {
                let before = moved;
                self.write_file(target, group.user.clone(), self.read_hot(&group.keys)?, &mut moved)?;
                let rows = moved.rows - before.rows;
                self.tell_subscribers(&FlushedFile {
                    rows,
                    bytes: moved.bytes - before.bytes,
                    user: group.user,
                })?;
            }
        }
        Ok((moved, skipped))
    }

    fn tell_subscribers(&self, file: &FlushedFile) -> Result<(), TableError> {
        if file.rows == 0 {
            return Ok(());
        }
        if self.files.engine.is_replicated() {
            let mut batch = Batch::new();
            self.files.ledger.announce(&mut batch, file);
            self.files.commit(batch)?;
        }
        self.table.0.listeners.announce(file);
        Ok(())
    }

    fn next_group(&self, start: &[u8], is_per_user: bool) -> Result<Group, TableError> {
        self.files.check_cancelled()?;
        let mut group = Group::default();
        for entry in
            self.files.ledger.entries(self.files.engine.snapshot().as_ref(), Kind::Hot, start).take(FILE_ROWS)
        {
            let (key, length) = entry?;
            let user = is_per_user.then(|| user_of(&key)).flatten();
            if group.bytes >= FILE_BYTES || (user != group.user && !group.keys.is_empty()) {
                break;
            }
            group.user = user;
            group.bytes += length.first_chunk().map_or(0, |length| u64::from(u32::from_le_bytes(*length)));
            group.keys.push(key);
        }
        Ok(group)
    }

    /// The documents of hot keys, wherever their shards are.
    fn read_hot(&self, keys: &[Bytes]) -> Result<Vec<Row>, TableError> {
        let snapshot = self.files.engine.snapshot();
        let tree = self.files.ledger.0;
        let mut lookup = snapshot.lookup(tree);
        let mut fetcher = Fetcher::default();
        let mut rows = Vec::with_capacity(keys.len());
        let mut outdated = Vec::new();
        for (position, key) in keys.iter().enumerate() {
            let Some(stored) = lookup.get(key)?.filter(|stored| !is_cold(stored)) else {
                outdated.push(key.clone());
                continue;
            };
            let upcoming = |count| Ok(first(keys[position..].iter(), count));
            let document = fetcher.resolve(snapshot.as_ref(), tree, key, stored, &upcoming)?;
            // A copy, because a slice would keep the whole page in memory.
            rows.push(Row { key: key.clone(), document: Bytes::copy_from_slice(&document), stub: None });
        }
        self.list(&outdated)?;
        Ok(rows)
    }
}

fn user_of(key: &[u8]) -> Option<Text> {
    keys::decode(key)?.as_array()?.iter().next()?.as_text().cloned()
}
