//! State shared by the engine and its threads: the path of a commit, memory budgets, and when a
//! checkpoint is due.

mod append;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use photondb_base::{BrokenInvariant, LogPosition, inline_budget, invariant};

pub(crate) use self::append::Logging;
use crate::background::Control;
use crate::bulk::CHECKPOINT_BULK_BYTES;
use crate::cache_budget::CacheBudget;
use crate::checkpoint::Checkpointer;
use crate::compaction::Usage;
use crate::engine::Statistics;
use crate::error::StorageError;
use crate::health::{Failures, Health};
use crate::held::HeldNodes;
use crate::log::Log;
use crate::memory_loan::MemoryLoan;
use crate::open_options::OpenOptions;
use crate::pending::PendingWrites;
use crate::poison::Poison;
use crate::reserve::Reserve;
use crate::state::State;
use crate::state_cell::StateCell;
use crate::store::{DATA, Store};
use crate::view::{TreeSnapshot, View};

/// With less log than this since the last checkpoint, an idle engine does not write another one.
const CHECKPOINT_IDLE_LOG_BYTES_MIN: u64 = 256 * 1024;

/// What the engine and its threads share.
pub(crate) struct Shared {
    pub options: OpenOptions,
    pub budget: CacheBudget,
    pub poison: Poison,
    pub store: Arc<Store>,
    pub log: Log,
    pub pending: PendingWrites,
    pub state: StateCell,
    /// The state before the batch that is being applied. Only set for long batches.
    before_apply: Mutex<Option<Arc<TreeSnapshot>>>,
    /// Held from logging a record until it is applied, so that both happen in the same order.
    appending: Mutex<()>,
    /// Whether the log is kept for incremental backups.
    keeps_history: AtomicBool,
    /// When the last scrub without damage ended, in milliseconds since 1970.
    scrubbed_ms: AtomicU64,
    pub checkpointer: Mutex<Checkpointer>,
    pub held: HeldNodes,
    pub control: Control,
    pub counters: Counters,
    pub failures: Failures,
    pub reserve: Reserve,
    /// Wakes commits that wait for a checkpoint.
    room_lock: Mutex<()>,
    room: Condvar,
}

#[derive(Default)]
pub(crate) struct Counters {
    pub applied: AtomicU64,
    /// The position of the last batch that has passed the log by.
    pub unlogged: AtomicU64,
    pub dirty_bytes: AtomicU64,
    pub frozen_bytes: AtomicU64,
    /// Memory that was taken from the page cache.
    pub borrowed_bytes: AtomicU64,
    pub log_bytes_since_checkpoint: AtomicU64,
    /// The bytes since then that are in bulk values, or in batches that are not logged.
    pub bulk_bytes: AtomicU64,
    pub commits: AtomicU64,
    pub checkpoints: AtomicU64,
    /// Number of threads that wait for a checkpoint of their own.
    pub checkpoint_waiters: AtomicU64,
    pub checkpoints_failed: AtomicU64,
    pub scrubs: AtomicU64,
    pub data_bytes: AtomicU64,
    pub slot_bytes_used: AtomicU64,
    pub slot_bytes_pending: AtomicU64,
    pub slabs: AtomicU64,
    pub slabs_free: AtomicU64,
    pub old_snapshots: AtomicU64,
}

impl Shared {
    pub(crate) fn new(
        options: OpenOptions,
        poison: Poison,
        store: Arc<Store>,
        log: Log,
        state: State,
        checkpointer: Checkpointer,
    ) -> Self {
        let counters = Counters::default();
        counters.applied.store(state.position.0, Ordering::Release);
        let shared = Self {
            budget: CacheBudget::new(options.cache_bytes_max),
            options,
            poison,
            store,
            log,
            pending: PendingWrites::default(),
            state: StateCell::new(state),
            before_apply: Mutex::new(None),
            appending: Mutex::new(()),
            keeps_history: AtomicBool::new(checkpointer.superblock.keeps_history),
            scrubbed_ms: AtomicU64::new(checkpointer.superblock.scrubbed_ms),
            checkpointer: Mutex::new(checkpointer),
            held: HeldNodes::default(),
            control: Control::default(),
            counters,
            failures: Failures::default(),
            reserve: Reserve::default(),
            room_lock: Mutex::new(()),
            room: Condvar::new(),
        };
        shared.note_space(&shared.checkpointer.lock());
        shared
    }

    pub(crate) fn snapshot(&self) -> Arc<TreeSnapshot> {
        if let Some(snapshot) = self.state.try_snapshot() {
            return snapshot;
        }
        if let Some(snapshot) = self.before_apply.lock().clone() {
            return snapshot;
        }
        self.state.snapshot()
    }

    pub(crate) fn view(&self) -> Arc<View> {
        Arc::clone(&self.snapshot().0)
    }

    /// Fails if a commit has ended between the log and the trees, as by a panic. Needs the lock `appending`.
    fn check_all_applied(&self) -> Result<(), BrokenInvariant> {
        let logged = self.log.appended().0;
        let applied = self.applied().0;
        invariant!(logged == applied, "all records up to {logged} are applied, not only up to {applied}");
        Ok(())
    }

    /// Applies a record that recovery found in the log.
    pub(crate) fn replay(&self, position: LogPosition, record: &Bytes) -> Result<(), StorageError> {
        {
            let mut state = self.state.lock();
            state.apply(position, record)?;
            self.note_applied(&state, record.len() as u64, 0);
        }
        self.resize_page_cache();
        if self.is_checkpoint_due()
            && let Err(error) = self.checkpoint()
            // On a full disk, reads must still work. The log still contains everything.
            && !error.is_full()
        {
            return Err(error);
        }
        Ok(())
    }

    /// Changes the representation of trees in memory and on disk, but not their content.
    pub(crate) fn change(
        &self,
        change: impl FnOnce(&mut State) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let result = {
            let mut state = self.state.lock();
            let result = change(&mut state);
            self.counters.dirty_bytes.store(state.dirty_bytes, Ordering::Relaxed);
            result
        };
        self.resize_page_cache();
        result
    }

    fn note_applied(&self, state: &State, bytes: u64, commits: u64) {
        let counters = &self.counters;
        counters.applied.store(state.position.0, Ordering::Release);
        counters.dirty_bytes.store(state.dirty_bytes, Ordering::Relaxed);
        counters.log_bytes_since_checkpoint.fetch_add(bytes, Ordering::Relaxed);
        counters.commits.fetch_add(commits, Ordering::Relaxed);
    }

    pub(crate) fn note_frozen(&self, dirty_bytes: u64) {
        self.counters.frozen_bytes.fetch_add(dirty_bytes, Ordering::Relaxed);
        self.counters.dirty_bytes.store(0, Ordering::Relaxed);
        self.counters.log_bytes_since_checkpoint.store(0, Ordering::Relaxed);
        self.counters.bulk_bytes.store(0, Ordering::Relaxed);
    }

    /// After a failed checkpoint, the changes that it froze still count as unwritten.
    pub(crate) fn note_thawed(&self, written: bool) {
        if written {
            self.counters.frozen_bytes.store(0, Ordering::Relaxed);
        }
        self.resize_page_cache();
    }

    /// Resizes the page cache to the memory that changes and nodes kept by snapshots leave of the
    /// common budget.
    pub(crate) fn resize_page_cache(&self) {
        let borrowed = self.counters.borrowed_bytes.load(Ordering::Relaxed);
        let taken = self.dirty_total() + self.held.bytes() + borrowed;
        self.store.set_cache_bytes_max(self.budget.page_cache_bytes(taken));
    }

    pub(crate) fn set_cache_bytes_max(&self, bytes: u64) {
        if self.budget.set(bytes) {
            self.resize_page_cache();
        }
    }

    /// Takes memory from the page cache.
    pub(crate) fn borrow_memory(self: &Arc<Self>, bytes: u64) -> MemoryLoan {
        self.counters.borrowed_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.resize_page_cache();
        // The engine itself owns the loan of its source of cold values.
        let shared = Arc::downgrade(self);
        MemoryLoan::new(move || {
            let Some(shared) = shared.upgrade() else { return };
            shared.counters.borrowed_bytes.fetch_sub(bytes, Ordering::Relaxed);
            shared.resize_page_cache();
        })
    }

    fn note_space(&self, checkpointer: &Checkpointer) {
        let space = &checkpointer.space;
        let counters = &self.counters;
        counters.data_bytes.store(self.store.file().length().unwrap_or(0), Ordering::Relaxed);
        counters.slot_bytes_used.store(space.live_bytes(), Ordering::Relaxed);
        counters.slot_bytes_pending.store(checkpointer.pending_bytes(), Ordering::Relaxed);
        counters.slabs.store(u64::from(space.slab_count()), Ordering::Relaxed);
        counters.slabs_free.store(u64::from(space.free_slabs()), Ordering::Relaxed);
        counters.old_snapshots.store(checkpointer.old_snapshots(), Ordering::Relaxed);
    }

    /// Memory of the changes that no checkpoint has written yet, in bytes.
    pub(crate) fn dirty_total(&self) -> u64 {
        let counters = &self.counters;
        counters.dirty_bytes.load(Ordering::Relaxed) + counters.frozen_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn is_checkpoint_due(&self) -> bool {
        let counters = &self.counters;
        let log_bytes = counters.log_bytes_since_checkpoint.load(Ordering::Relaxed);
        counters.dirty_bytes.load(Ordering::Relaxed) > self.budget.dirty_bytes_checkpoint()
            || log_bytes > self.options.checkpoint_log_bytes
            || self.has_much_bulk()
            || !self.has_room()
    }

    /// Whether bulk values are worth a checkpoint. They must be most of the changes, or the pages of other writers would be
    /// written much more often.
    pub(crate) fn has_much_bulk(&self) -> bool {
        let dirty_bytes = self.counters.dirty_bytes.load(Ordering::Relaxed);
        // A value that has been replaced takes no memory.
        let bulk_bytes = self.counters.bulk_bytes.load(Ordering::Relaxed).min(dirty_bytes);
        bulk_bytes > CHECKPOINT_BULK_BYTES && bulk_bytes > dirty_bytes / 2
    }

    /// Whether changes are within their budget. A single commit may exceed it.
    fn has_room(&self) -> bool {
        self.dirty_total() <= self.budget.dirty_bytes_max()
    }

    /// Whether a checkpoint is worthwhile while nothing is written.
    pub(crate) fn is_idle_checkpoint_due(&self) -> bool {
        self.counters.log_bytes_since_checkpoint.load(Ordering::Relaxed) > CHECKPOINT_IDLE_LOG_BYTES_MIN
    }

    /// Total size of the slots that the trees use, in bytes.
    pub(crate) fn slot_bytes_used(&self) -> u64 {
        self.counters.slot_bytes_used.load(Ordering::Relaxed)
    }

    /// Whether slots wait for the end of snapshots, so that another checkpoint may free them.
    pub(crate) fn has_unfreed_slots(&self) -> bool {
        self.counters.slot_bytes_pending.load(Ordering::Relaxed) > 0
    }

    /// Whether the data file has lost enough space to be compacted.
    pub(crate) fn is_compaction_due(&self) -> bool {
        !self.has_unfreed_slots() && self.usage().is_worth_compacting(&self.options)
    }

    /// How much of the data file was in use after the last checkpoint.
    pub(crate) fn usage(&self) -> Usage {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Usage {
            slabs: get(&self.counters.slabs),
            slabs_free: get(&self.counters.slabs_free),
            slot_bytes_used: self.slot_bytes_used(),
        }
    }

    pub(crate) fn applied(&self) -> LogPosition {
        LogPosition(self.counters.applied.load(Ordering::Acquire))
    }

    fn checkpoint_if_due(&self) {
        if !self.is_checkpoint_due() {
            return;
        }
        if self.options.background {
            self.control.request_checkpoint();
        } else if let Err(error) = self.checkpoint() {
            tracing::warn!(%error, "a checkpoint failed");
        }
    }

    /// Waits for the running checkpoint if changes exceed their budget.
    fn make_room(&self) -> Result<(), StorageError> {
        if self.has_room() {
            return Ok(());
        }
        inline_budget::before_waiting()?;
        if !self.options.background {
            return self.checkpoint();
        }
        let failures = self.counters.checkpoints_failed.load(Ordering::Acquire);
        self.control.request_checkpoint();
        let mut lock = self.room_lock.lock();
        while !self.has_room() {
            if self.counters.checkpoints_failed.load(Ordering::Acquire) != failures {
                return Err(self.failures.of_checkpoint());
            }
            self.poison.check()?;
            self.room.wait(&mut lock);
        }
        Ok(())
    }

    /// Syncs the data file. A failure stops the engine.
    pub(crate) fn sync_data(&self) -> Result<(), StorageError> {
        self.store.file().sync().map_err(|error| self.poison.set(StorageError::io(DATA, "sync", error)))
    }

    /// Writes a checkpoint as quickly as possible. One that is running hurries, too.
    pub(crate) fn checkpoint(&self) -> Result<(), StorageError> {
        self.counters.checkpoint_waiters.fetch_add(1, Ordering::Relaxed);
        let result = self.paced_checkpoint();
        self.counters.checkpoint_waiters.fetch_sub(1, Ordering::Relaxed);
        result
    }

    /// Writes a checkpoint, unless the last one has all batches that are not in the log.
    pub(crate) fn persist_unlogged(&self) -> Result<(), StorageError> {
        let unlogged = self.counters.unlogged.load(Ordering::Acquire);
        let is_stored = self.checkpointer.try_lock().is_some_and(|it| it.superblock.position.0 >= unlogged);
        if unlogged == 0 || is_stored { Ok(()) } else { self.checkpoint() }
    }

    /// Writes a background checkpoint, which is throttled under load.
    pub(crate) fn paced_checkpoint(&self) -> Result<(), StorageError> {
        let mut checkpointer = self.checkpointer.lock();
        let result = checkpointer.run(self);
        self.note_space(&checkpointer);
        self.failures.checkpoint.note(&result);
        let counters = &self.counters;
        match &result {
            Ok(()) => counters.checkpoints.fetch_add(1, Ordering::Relaxed),
            Err(_) => counters.checkpoints_failed.fetch_add(1, Ordering::Release),
        };
        drop(checkpointer);
        let _waiters = self.room_lock.lock();
        self.room.notify_all();
        result
    }

    pub(crate) fn health(&self) -> Health {
        self.failures.health(&self.poison, self.store.damage.get())
    }

    pub(crate) fn scrubbed_ms(&self) -> u64 {
        self.scrubbed_ms.load(Ordering::Relaxed)
    }

    /// Records the result of a scrub.
    pub(crate) fn note_scrub<T>(&self, outcome: &Result<T, StorageError>) {
        match outcome {
            Ok(_) => {
                self.store.damage.note(outcome);
                self.scrubbed_ms.store(self.now_ms(), Ordering::Relaxed);
            }
            Err(error) => self.store.note_damage(error),
        }
    }

    /// Time until the next scrub is due. Zero if the time of the last one is unknown.
    pub(crate) fn until_scrub(&self) -> Duration {
        let due_ms = self.scrubbed_ms().saturating_add(self.options.scrub_pause_ms);
        Duration::from_millis(due_ms.saturating_sub(self.now_ms()))
    }

    fn now_ms(&self) -> u64 {
        (self.options.clock.now_seconds() * 1000.0) as u64
    }

    pub(crate) fn keeps_history(&self) -> bool {
        self.keeps_history.load(Ordering::Acquire)
    }

    /// Keeps more of the log from now on, also after restarts.
    pub(crate) fn keep_history(&self) -> Result<(), StorageError> {
        // A batch that has decided to pass the log by is applied before a backup takes its snapshot.
        let turn = self.appending.lock();
        if self.keeps_history.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        drop(turn);

        // A full disk must not prevent a backup. The next checkpoint stores the setting.
        self.checkpoint().or_else(|error| if error.is_full() { Ok(()) } else { Err(error) })
    }

    /// Length of the log to keep before the last checkpoint, in bytes.
    pub(crate) fn log_keep_bytes(&self) -> u64 {
        let OpenOptions { log_keep_bytes, history_bytes_max, .. } = self.options;
        if self.keeps_history() { log_keep_bytes.max(history_bytes_max) } else { log_keep_bytes }
    }

    pub(crate) fn statistics(&self) -> Statistics {
        let counters = &self.counters;
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let (log_segments, log_bytes) = self.log.size();
        let traffic = self.options.disk.traffic();
        Statistics {
            cache_bytes: self.store.cache_bytes(),
            cache_bytes_max: self.budget.bytes(),
            cache_hits: self.store.hits(),
            cache_misses: self.store.misses(),
            dirty_bytes: self.dirty_total(),
            log_bytes,
            log_segments,
            log_bytes_since_checkpoint: get(&counters.log_bytes_since_checkpoint),
            log_syncs: self.log.syncs(),
            log_sync_us: self.log.sync_us(),
            data_bytes: get(&counters.data_bytes),
            slot_bytes_used: get(&counters.slot_bytes_used),
            slot_bytes_pending: get(&counters.slot_bytes_pending),
            slabs: get(&counters.slabs),
            slabs_free: get(&counters.slabs_free),
            checkpoints: get(&counters.checkpoints),
            checkpoints_failed: get(&counters.checkpoints_failed),
            commits: get(&counters.commits),
            snapshots: self.state.lock().snapshots() + get(&counters.old_snapshots),
            scrubs: get(&counters.scrubs),
            disk_read_bytes: traffic.read_bytes,
            disk_written_bytes: traffic.written_bytes,
            damaged_reads: self.store.damaged_reads(),
        }
    }
}
