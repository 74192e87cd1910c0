//! The engine without a disk: the same trees, but nothing survives the process.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{LogPosition, inline_budget};

use crate::batch::Batch;
use crate::engine::{Engine, LogRecords, ScrubReport, Snapshot, Statistics, WhenReached};
use crate::error::StorageError;
use crate::health::Health;
use crate::node::Root;
use crate::poison::Poison;
use crate::pushes;
use crate::read_set::ReadSet;
use crate::state::State;
use crate::view::TreeSnapshot;

/// Length of the log that is kept for [`Engine::log_since`], in bytes.
const LOG_BYTES_MAX: usize = 16 * 1024 * 1024;

/// An engine in memory. Every write counts as durable immediately.
pub struct MemoryEngine {
    inner: Mutex<Inner>,
    poison: Poison,
}

struct Inner {
    state: State,
    log: VecDeque<(LogPosition, Bytes)>,
    log_bytes: usize,
}

impl Default for MemoryEngine {
    fn default() -> Self {
        Self::new()
    }
}

impl MemoryEngine {
    /// An empty engine.
    pub fn new() -> Self {
        Self::after(LogPosition(0))
    }

    /// An empty engine whose log continues after a position, for restored trees that contain positions.
    pub fn after(position: LogPosition) -> Self {
        Self::with_state(State::new(Root::default(), position, None))
    }

    /// An independent engine with the current trees. Both share every node until one of them changes it.
    pub fn duplicate(&self) -> Self {
        let inner = self.inner.lock();
        let mut state = State::new(inner.state.catalog.clone(), inner.state.position, None);
        state.memory_trees = inner.state.memory_trees.clone();
        state.broken.clone_from(&inner.state.broken);
        Self::with_state(state)
    }

    fn with_state(state: State) -> Self {
        Self {
            inner: Mutex::new(Inner { state, log: VecDeque::new(), log_bytes: 0 }),
            poison: Poison::default(),
        }
    }
}

impl Inner {
    fn append(
        &mut self,
        mut record: Bytes,
        pushes_start: Option<usize>,
    ) -> Result<LogPosition, StorageError> {
        if record.is_empty() {
            return Ok(self.state.position);
        }
        if let Some(start) = pushes_start {
            record = pushes::numbered(&record, start, &TreeSnapshot(Arc::new(self.state.view())))?;
        }
        let position = LogPosition(self.state.position.0 + 1);
        self.state.apply(position, &record)?;
        self.log_bytes += record.len();
        self.log.push_back((position, record));
        while self.log_bytes > LOG_BYTES_MAX
            && let Some((_, old)) = self.log.pop_front()
        {
            self.log_bytes -= old.len();
        }
        Ok(position)
    }
}

impl Engine for MemoryEngine {
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        let pushes_start = batch.pushes_start();
        let record = batch.seal()?;
        self.poison.check()?;
        inline_budget::before_change()?;
        self.inner.lock().append(record, pushes_start)
    }

    fn append_if(&self, batch: Batch, mut reads: ReadSet) -> Result<Option<LogPosition>, StorageError> {
        let pushes_start = batch.pushes_start();
        let record = batch.seal()?;
        let mut inner = self.inner.lock();
        if !reads.validate(&TreeSnapshot(Arc::new(inner.state.view())))? {
            return Ok(None);
        }
        drop(reads);
        self.poison.check()?;
        inline_budget::before_change()?;
        inner.append(record, pushes_start).map(Some)
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    fn wait_written(&self, _position: LogPosition) -> Result<(), StorageError> {
        Ok(())
    }

    fn when_written(&self, _position: LogPosition, done: WhenReached) {
        done(Ok(()));
    }

    fn written(&self) -> LogPosition {
        self.applied()
    }

    fn wait_durable(&self, _position: LogPosition) -> Result<(), StorageError> {
        Ok(())
    }

    fn when_durable(&self, _position: LogPosition, done: WhenReached) {
        done(Ok(()));
    }

    fn durable(&self) -> LogPosition {
        self.applied()
    }

    fn applied(&self) -> LogPosition {
        self.inner.lock().state.position
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        Arc::new(TreeSnapshot(Arc::new(self.inner.lock().state.view())))
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        Ok(())
    }

    fn statistics(&self) -> Statistics {
        let inner = self.inner.lock();
        Statistics {
            log_bytes: inner.log_bytes as u64,
            commits: inner.state.position.0,
            snapshots: inner.state.snapshots(),
            ..Statistics::default()
        }
    }

    fn poison(&self) -> &Poison {
        &self.poison
    }

    fn health(&self) -> Health {
        Health {
            stopped: self.poison.reason(),
            broken_invariant: self.poison.broken().cloned(),
            ..Health::default()
        }
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        Ok(ScrubReport::default())
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        let inner = self.inner.lock();
        let first = inner.log.front().map_or(inner.state.position.0 + 1, |(first, _)| first.0);
        if position.0 + 1 < first {
            return Err(StorageError::LogTooOld { requested: position, oldest: LogPosition(first - 1) });
        }
        let records: Vec<(LogPosition, Bytes)> =
            inner.log.iter().filter(|(at, _)| *at > position).cloned().collect();
        Ok(Box::new(records.into_iter().map(|(at, record)| {
            let malformed = || StorageError::corrupt("log", 0, "a record is malformed");
            Ok((at, Batch::unseal(&record).ok_or_else(malformed)?))
        })))
    }
}
