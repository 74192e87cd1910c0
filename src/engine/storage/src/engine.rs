//! The interface of the storage engine.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{BrokenInvariant, LogPosition, TreeId};

use crate::batch::Batch;
use crate::cursor::Cursor;
use crate::error::StorageError;
use crate::health::Health;
use crate::log_history::{LogHistory, LogMark};
use crate::lookup::Lookup;
use crate::memory_loan::MemoryLoan;
use crate::pending::PendingWrites;
use crate::poison::Poison;
use crate::range::{Direction, KeyRange};
use crate::read_set::ReadSet;
use crate::reserve::Headroom;
use crate::stub::Stubbed;

/// What an acknowledged write survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Durability {
    /// A power failure: waits until the log is synced.
    Hard,
    /// A killed process: waits until the log has been passed to the operating system.
    Soft,
}

/// Called once when the log has reached the requested position, or with the error that prevents it.
/// Runs on any thread and must not block.
pub type WhenReached = Box<dyn FnOnce(Result<(), StorageError>) + Send>;

/// The log positions that must be reached before a write may be acknowledged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Acknowledgement {
    /// Must be written up to here, to survive a killed process.
    pub written: LogPosition,
    /// Must be durable up to here, to survive a power failure.
    pub durable: LogPosition,
}

impl Acknowledgement {
    /// The condition for acknowledging a write at `position`.
    pub fn of(position: LogPosition, durability: Durability) -> Self {
        let nothing = LogPosition::default();
        match durability {
            Durability::Hard => Self { written: nothing, durable: position },
            Durability::Soft => Self { written: position, durable: nothing },
        }
    }

    /// The condition that includes both.
    pub fn and(self, other: Self) -> Self {
        Self { written: self.written.max(other.written), durable: self.durable.max(other.durable) }
    }

    /// Whether the log has reached these positions, and what was read is current.
    pub fn is_due(&self, engine: &dyn Engine) -> bool {
        engine.durable() >= self.durable && engine.written() >= self.written && engine.is_current()
    }

    /// Waits until the log has reached these positions.
    pub fn wait(&self, engine: &dyn Engine) -> Result<(), StorageError> {
        engine.wait_written(self.written)?;
        engine.wait_durable(self.durable)
    }
}

/// Records of the log, in order.
pub type LogRecords = Box<dyn Iterator<Item = Result<(LogPosition, Batch), StorageError>> + Send>;

/// Trees of bytes that share one log.
pub trait Engine: Send + Sync {
    /// Appends one record to the log and applies it. Every later snapshot contains it, but a killed
    /// process loses it until it is written. Therefore nothing may be acknowledged before
    /// [`Engine::wait_written`] or [`Engine::when_written`], or [`Engine::wait_durable`] or
    /// [`Engine::when_durable`], report its position; one write then serves many records. If this
    /// returns an error, nothing was applied. An empty batch changes nothing and returns the
    /// applied position.
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError>;

    /// [`Engine::append`], which calls `done` with the result. An engine that waits for other servers returns before.
    fn append_then(&self, batch: Batch, done: WhenReached) {
        done(self.append(batch).map(drop));
    }

    /// [`Engine::append`] for trees that a crash would drop anyway. Unless backups or other servers read the log, the batch
    /// passes it by, and only [`Engine::persist_unlogged`] makes it durable. Until then, a crash keeps any part of such batches.
    fn append_unlogged(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    /// Makes the earlier batches of [`Engine::append_unlogged`] as durable as the next record of the log will be.
    fn persist_unlogged(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// [`Engine::append`], unless an earlier batch has changed something in `reads`: then nothing is appended, and the
    /// result is `None`. Only the engine that decides the order of batches can do this.
    fn append_if(&self, _batch: Batch, _reads: ReadSet) -> Result<Option<LogPosition>, StorageError> {
        Err(StorageError::io(
            "this engine",
            "commit a transaction to",
            std::io::ErrorKind::Unsupported.into(),
        ))
    }

    /// [`Engine::append`] followed by [`Engine::wait_written`]: when this returns, the record
    /// survives a killed process. If it was applied but cannot be written, the engine stops
    /// writing.
    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError>;

    /// Waits until `position` is written. Many waiters share one write.
    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError>;

    /// Calls `done` when `position` is written. This happens before the function returns, unless
    /// another thread is writing.
    fn when_written(&self, position: LogPosition, done: WhenReached);

    /// The highest position that is written.
    fn written(&self) -> LogPosition;

    /// Waits until `position` is durable. Many waiters share one sync. Work with a prompt deadline
    /// must not wait: see [`photondb_base::inline_budget`].
    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError>;

    /// Calls `done` when `position` is durable. Returns immediately.
    fn when_durable(&self, position: LogPosition, done: WhenReached);

    /// The highest durable position.
    fn durable(&self) -> LogPosition;

    /// The hard writes that are applied but not durable, if there are any. An engine that applies only what a majority of
    /// servers has stored never has them.
    fn pending_writes(&self) -> Option<&PendingWrites> {
        None
    }

    /// The highest position that new snapshots contain.
    fn applied(&self) -> LogPosition;

    /// The trees of the same database that other engines store.
    fn external_trees(&self) -> Option<&dyn crate::ExternalTrees> {
        None
    }

    /// Whether every change waits for other servers.
    fn is_replicated(&self) -> bool {
        false
    }

    /// Whether everything that was read so far is current: no other server can have accepted changes that this
    /// engine lacks. Only engines of clusters ever return `false`. Must be checked before the result of a
    /// query is sent.
    fn is_current(&self) -> bool {
        true
    }

    /// Calls `done` when it is certain that everything that was read so far is current, or with an error if
    /// another server may have accepted changes.
    fn when_current(&self, done: WhenReached) {
        done(Ok(()));
    }

    /// A consistent view of all trees. It is cheap and never blocks writers. Space that is freed
    /// later is not reused while the snapshot exists.
    fn snapshot(&self) -> Arc<dyn Snapshot>;

    /// Writes changed pages to the data file and frees the log that they make unnecessary.
    fn checkpoint(&self) -> Result<(), StorageError>;

    /// Ends the engine's threads, writes out the log and releases the disk, although the engine may have other owners.
    /// Their operations fail from then on if they need the disk. An engine that only wraps another one does nothing.
    fn shut_down(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// Moves the content of partly filled slabs together and returns the freed ones to the file
    /// system, while `should_continue` returns `true`. An idle engine does this by itself when it is
    /// worthwhile.
    fn compact(&self, _should_continue: &dyn Fn() -> bool) -> Result<(), StorageError> {
        Ok(())
    }

    /// Makes the page cache smaller by so many bytes, for work that needs much memory for a while. A
    /// part of the cache always remains.
    fn borrow_memory(&self, _bytes: u64) -> MemoryLoan {
        MemoryLoan::default()
    }

    /// Changes the limit for the page cache and unwritten changes together, in bytes. Very small limits are raised.
    /// An engine without a cache ignores it.
    fn set_cache_bytes_max(&self, _bytes: u64) {}

    /// Figures for operators and metrics.
    fn statistics(&self) -> Statistics;

    /// The current problems of the engine.
    fn health(&self) -> Health;

    /// What stops this engine. An engine that wraps another one returns that of the inner one.
    fn poison(&self) -> &Poison;

    /// Logs a broken invariant, and refuses all writes and checkpoints until the engine is opened again. Reads go on.
    fn stop_for(&self, broken: BrokenInvariant) {
        self.poison().stop_for(broken);
    }

    /// What the space on the disk allows, as it was last measured.
    fn headroom(&self) -> Headroom {
        Headroom::UNLIMITED
    }

    /// Reads everything that is stored and verifies the checksums.
    fn scrub(&self) -> Result<ScrubReport, StorageError>;

    /// The records after `position` up to the last applied one. Fails with
    /// [`StorageError::LogTooOld`] if the log no longer reaches back that far.
    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError>;

    /// Keeps more of the log from now on, so that incremental backups can continue from where they
    /// ended. This cannot be undone for a data directory.
    fn keep_history(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// How much of the log is kept for increments. 0 before [`Engine::keep_history`].
    fn history_bytes(&self) -> u64 {
        0
    }

    /// A mark that identifies the record at a position among the records of all logs.
    fn log_mark(&self, position: LogPosition) -> Result<LogMark, StorageError> {
        Err(StorageError::NoHistory { position })
    }

    /// The records after a mark, as encoded in the log. Fails if the mark was taken from another
    /// log, or if the log no longer reaches back that far.
    fn log_after(&self, mark: LogMark) -> Result<LogHistory, StorageError> {
        Err(StorageError::NoHistory { position: mark.position })
    }

    /// [`Engine::commit`], and with [`Durability::Hard`] [`Engine::wait_durable`].
    fn commit_with(&self, batch: Batch, durability: Durability) -> Result<LogPosition, StorageError> {
        let position = self.commit(batch)?;
        if durability == Durability::Hard {
            self.wait_durable(position)?;
        }
        Ok(position)
    }
}

/// All trees at one position of the log.
pub trait Snapshot: Send + Sync {
    /// Everything at or before this position is in the snapshot, nothing after it.
    fn position(&self) -> LogPosition;

    /// The value of a key.
    fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError>;

    /// Looks up values by key. Holds the snapshot.
    fn lookup(&self, tree: TreeId) -> Lookup;

    /// Iterates over a range in key order. The cursor holds the snapshot.
    fn range(&self, tree: TreeId, range: KeyRange, direction: Direction) -> Cursor;

    /// Number of keys in a range. Costs two lookups.
    fn count(&self, tree: TreeId, range: &KeyRange) -> Result<u64, StorageError>;

    /// Key number `n` of a range, from 0. Costs two lookups.
    fn nth_key(&self, tree: TreeId, range: &KeyRange, n: u64) -> Result<Option<Bytes>, StorageError>;

    /// At most `parts - 1` ascending keys that divide a range into parts with equally many keys.
    /// Each is the first key of the part after it.
    fn split(&self, tree: TreeId, range: &KeyRange, parts: usize) -> Result<Vec<Bytes>, StorageError>;

    /// The stored trees that are not empty, in ascending order, with their number of keys.
    fn trees(&self) -> Result<Vec<(TreeId, u64)>, StorageError>;

    /// Fetches the values of [stubs](crate::stub) from other servers. Those that cannot be reached are `None`. Only the
    /// first one is worth waiting for a server that does not answer. Blocks.
    fn fetch(&self, _tree: TreeId, stubs: &[Stubbed]) -> Result<Vec<Option<Bytes>>, StorageError> {
        Ok(vec![None; stubs.len()])
    }
}

/// Figures of an engine. In bytes unless the name says otherwise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    /// Cached pages and values.
    pub cache_bytes: u64,
    /// Limit for the page cache and the changes that no checkpoint has written, together.
    pub cache_bytes_max: u64,
    /// Reads answered by the cache.
    pub cache_hits: u64,
    /// Reads that needed the disk.
    pub cache_misses: u64,
    /// Estimated memory of changes that no checkpoint has written.
    pub dirty_bytes: u64,
    /// Log on disk.
    pub log_bytes: u64,
    /// Log segments.
    pub log_segments: u64,
    /// Log written since the last checkpoint began.
    pub log_bytes_since_checkpoint: u64,
    /// Syncs of the log.
    pub log_syncs: u64,
    /// Total duration of these syncs, in microseconds.
    pub log_sync_us: u64,
    /// Length of the data file.
    pub data_bytes: u64,
    /// Slots in use, including unused bytes inside them.
    pub slot_bytes_used: u64,
    /// Slots that can only be reused after a snapshot has ended or a checkpoint has run.
    pub slot_bytes_pending: u64,
    /// Slabs of the data file.
    pub slabs: u64,
    /// Empty slabs of the data file.
    pub slabs_free: u64,
    /// Checkpoints completed.
    pub checkpoints: u64,
    /// Checkpoints that failed.
    pub checkpoints_failed: u64,
    /// Records committed.
    pub commits: u64,
    /// Snapshots that exist.
    pub snapshots: u64,
    /// Scrubs completed.
    pub scrubs: u64,
    /// Bytes read from the disk: the data file and the log.
    pub disk_read_bytes: u64,
    /// Bytes written to the disk.
    pub disk_written_bytes: u64,
    /// Reads that failed or returned damaged data.
    pub damaged_reads: u64,
}

/// What a scrub has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScrubReport {
    /// B-tree nodes.
    pub nodes: u64,
    /// Values stored in slots of their own.
    pub values: u64,
    /// Log records.
    pub records: u64,
    /// Bytes read.
    pub bytes: u64,
}
