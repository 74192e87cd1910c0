//! Marks that every server of a cluster can find in its own log.
//!
//! The logs of members have the same replicated records in the same order, but other positions and checksums, and records
//! of their own in between. So the files of a cluster count positions by themselves, and the chain of their marks is a
//! fingerprint of the last replicated record. That record contains its Raft index and term, so it occurs only once.

use std::sync::Arc;

use photondb_base::LogPosition;
use photondb_storage::commit_time::replicated_time_ms;
use photondb_storage::stub::is_exchange;
use photondb_storage::{Engine, LogEntry, LogMark, StorageError};

/// Each step of a search backwards reads so many times as many records as the one before.
const SEARCH_GROWTH: u64 = 16;
/// A fingerprint covers so many bytes at the end of a record a second time. The Raft index is among them.
const TAIL_BYTES: usize = 32;
const FNV_OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0000_0100_0000_01b3;

/// A state of the data, as this server's log and as the files of a timeline name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Point {
    pub local: LogMark,
    pub stored: LogMark,
}

/// Translates between the marks of a log and those of a timeline.
pub(super) struct Marks {
    pub engine: Arc<dyn Engine>,
    pub cluster: Vec<u8>,
}

impl Marks {
    /// The point of a local mark. `before` is an earlier point of the same timeline, if it has one.
    pub(super) fn point(&self, local: LogMark, before: Option<Point>) -> Result<Point, StorageError> {
        let floor = before.map_or(0, |before| before.local.position.0);
        let stored_floor = before.map_or(0, |before| before.stored.position.0);
        let position = LogPosition(stored_floor + local.position.0.saturating_sub(floor));
        let chain = if self.engine.is_replicated() {
            match self.last_replicated(floor, local.position.0, |_| true)? {
                Some(entry) => self.fingerprint(&entry.record),
                None => before.map_or(local.chain, |before| before.stored.chain),
            }
        } else {
            local.chain
        };
        Ok(Point { local, stored: LogMark { position, chain } })
    }

    /// Finds the mark of a file in the log. `None` if it is from another log, or too old.
    pub(super) fn locate(&self, stored: LogMark) -> Result<Option<Point>, StorageError> {
        match self.engine.log_after(stored) {
            Ok(_) => return Ok(Some(Point { local: stored, stored })),
            Err(StorageError::OtherLog { .. } | StorageError::LogTooOld { .. }) => {}
            Err(error) => return Err(error),
        }
        if !self.engine.is_replicated() {
            return Ok(None);
        }
        let is_wanted = |entry: &LogEntry| self.fingerprint(&entry.record) == stored.chain;
        let found = self.last_replicated(0, self.engine.applied().0, is_wanted)?;
        Ok(found.map(|entry| Point { local: entry.mark, stored }))
    }

    /// The time of the last commit after a point and up to a position, if there is one.
    pub(super) fn last_commit_ms(&self, after: Point, end: LogPosition) -> Result<Option<u64>, StorageError> {
        let has_time = |entry: &LogEntry| replicated_time_ms(entry).is_some();
        let last = self.last_replicated(after.local.position.0, end.0, has_time)?;
        Ok(last.as_ref().and_then(replicated_time_ms))
    }

    /// The last wanted record after the position `floor` and up to `end` that all members have.
    fn last_replicated(
        &self,
        mut floor: u64,
        mut end: u64,
        is_wanted: impl Fn(&LogEntry) -> bool,
    ) -> Result<Option<LogEntry>, StorageError> {
        let mut records = 1u64;
        while end > floor {
            let start = end.saturating_sub(records).max(floor);
            let after_start = self.engine.log_mark(LogPosition(start));
            let history = match after_start.and_then(|mark| self.engine.log_after(mark)) {
                Err(StorageError::LogTooOld { oldest, .. }) => {
                    floor = oldest.0.saturating_sub(1).max(start + 1);
                    continue;
                }
                history => history?,
            };
            let mut found = None;
            for entry in history.take((end - start) as usize) {
                let entry = entry?;
                if !is_exchange(&entry.record) && is_wanted(&entry) {
                    found = Some(entry);
                }
            }
            if found.is_some() {
                return Ok(found);
            }
            end = start;
            records = records.saturating_mul(SEARCH_GROWTH);
        }
        Ok(None)
    }

    fn fingerprint(&self, record: &[u8]) -> u64 {
        let checksum = crc32c::crc32c(record).to_le_bytes();
        let tail = &record[record.len().saturating_sub(TAIL_BYTES)..];
        let bytes = self.cluster.iter().chain(&checksum).chain(tail);
        bytes.fold(FNV_OFFSET, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(FNV_PRIME))
    }
}
