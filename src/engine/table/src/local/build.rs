//! Building indexes in the background, in small batches and in parallel with writes.
//!
//! Once an index has been added, every write updates its entries. The build adds the entries of
//! documents that existed before. It iterates over the primary keys. For a few keys at a time, it
//! takes their latches, reads the current documents and stores their entries. Storing an entry that
//! a write has already stored changes nothing.

mod cover;
mod partitioned;
mod sorted;
mod upkeep;

use std::collections::VecDeque;
use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::{IndexId, IndexKind, Scheduler, TableId, Task, TreeId, inline_budget};
use photondb_storage::{Batch, Direction, Engine, KeyRange, Purpose, StorageError};

pub(crate) use self::sorted::ChangedKeys;
use self::upkeep::UpkeepQueue;
pub use self::upkeep::{IndexChange, IndexUpkeep};
use super::entry::Entry;
use super::table::{BuildFailure, OpenIndex, OpenTable};
use super::unique::Duplicate;
use crate::cold::Ledger;
use crate::error::{RowError, TableError};
use crate::index_method::{IndexMethod, IndexReader};
use crate::limits::{INDEX_BUILD_ROWS_MAX, INDEX_BUILD_THREADS_MAX};
use crate::shards::IndexObserver;

/// Pause before a build continues when the disk is full.
const INDEX_BUILD_RETRY: Duration = Duration::from_secs(1);
/// Batches that are built before the call that adds an index returns: the documents of a small
/// table, documents added meanwhile, and an empty batch that ends the build.
const AT_ONCE_BATCHES_MAX: usize = 3;
/// From this number of documents, the entries of an ordered index are [sorted] before they are stored.
const SORTED_ROWS_MIN: u64 = 1000;
/// Number of entries that are removed in one batch.
const CLEARED_KEYS_MAX: usize = 8192;

/// Builds indexes on a few threads. They end when there is nothing to do.
pub(crate) struct Builder {
    engine: Arc<dyn Engine>,
    observer: RwLock<Option<Arc<dyn IndexObserver>>>,
    pub(super) partitions: OnceLock<Arc<dyn crate::Partitions>>,
    queue: Mutex<Queue>,
    upkeep: Mutex<UpkeepQueue>,
    unconfirmed: Mutex<partitioned::Unconfirmed>,
    stopped: AtomicBool,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    /// Number of running threads.
    threads: usize,
    handles: Vec<Task>,
}

/// The state in which a build ended.
enum Built {
    Whole,
    /// The maximum number of batches was reached.
    Part,
    /// The index cannot be built.
    Failed,
}

enum Job {
    /// Build an index. Its tree only contains entries of writes since it was added.
    Build { table: Arc<OpenTable>, index: Arc<OpenIndex> },
    /// Report that an index is ready. Done on this thread, because the caller that added the index
    /// may hold a lock that the observer needs.
    Ready { table: TableId, index: IndexId },
}

impl Builder {
    pub(crate) fn new(engine: Arc<dyn Engine>) -> Arc<Self> {
        Arc::new(Self {
            engine,
            observer: RwLock::new(None),
            partitions: OnceLock::new(),
            queue: Mutex::default(),
            upkeep: Mutex::default(),
            unconfirmed: Mutex::default(),
            stopped: AtomicBool::new(false),
        })
    }

    pub(crate) fn observe(&self, observer: Arc<dyn IndexObserver>) {
        *self.observer.write() = Some(observer);
    }

    pub(crate) fn engine(&self) -> &dyn Engine {
        self.engine.as_ref()
    }

    /// Builds an index in the background.
    pub(crate) fn build(self: &Arc<Self>, table: Arc<OpenTable>, index: Arc<OpenIndex>) {
        self.enqueue(Job::Build { table, index });
    }

    /// Builds the index immediately if the table has few documents, so that it can be used as soon
    /// as it has been added or the table has been opened.
    pub(crate) fn build_soon(self: &Arc<Self>, table: Arc<OpenTable>, index: Arc<OpenIndex>) {
        let rows = self.engine.snapshot().count(table.state().layout.tree, &KeyRange::all());
        // The catalog must not wait for a plugin or a storage.
        let calls_plugin = index.usable_definition().is_ok_and(|index| index.function.calls_plugin());
        let rows_max = if calls_plugin { 0 } else { INDEX_BUILD_ROWS_MAX as u64 };
        let cold = Ledger(table.state().layout.tree).totals(self.engine.snapshot().as_ref());
        if rows.is_ok_and(|rows| rows <= rows_max)
            && cold.is_ok_and(|cold| cold.rows == 0)
            && !table.is_partitioned()
        {
            let build = Build { builder: self, table: &table, index: &index };
            match guarded(|| build.run(AT_ONCE_BATCHES_MAX)) {
                Ok(Built::Whole) => {
                    self.mark_ready(&table, &index);
                    return self.enqueue(Job::Ready { table: table.id, index: index.id });
                }
                Ok(Built::Failed) => return,
                // The background build tries again and logs errors.
                Ok(Built::Part) | Err(_) => {}
            }
        }
        self.build(table, index);
    }

    /// Has the catalog record the indexes whose functions cannot be loaded. Writes ignore these, so the record must precede
    /// them in the log. The caller holds no gate, because the catalog may wait for it.
    pub(crate) fn record_stale(&self, table: &OpenTable) -> Result<(), TableError> {
        for index in table.state().indexes.iter().filter(|index| index.check_writable().is_err()) {
            inline_budget::before_waiting().map_err(StorageError::from)?;
            if self.observer().is_none_or(|observer| observer.index_stale(table.id, index.id)) {
                index.note_stale_recorded();
            }
            index.check_writable()?;
        }
        Ok(())
    }

    /// Stops all builds. They start again when the tables are next opened. Finished indexes are
    /// reported first.
    pub(crate) fn stop(&self) {
        let threads = {
            let mut queue = self.queue.lock();
            self.stopped.store(true, Ordering::Release);
            std::mem::take(&mut queue.handles)
        };
        let confirming = self.unconfirmed.lock().stop();
        for thread in threads.into_iter().chain(self.take_upkeep_thread()).chain(confirming) {
            if thread.join().is_err() {
                tracing::error!("a thread for index builds panicked");
            }
        }
        let jobs = std::mem::take(&mut self.queue.lock().jobs);
        jobs.iter().for_each(|job| self.report(job));
    }

    fn enqueue(self: &Arc<Self>, job: Job) {
        let mut queue = self.queue.lock();
        queue.jobs.push_back(job);
        if queue.threads >= INDEX_BUILD_THREADS_MAX || self.stopped.load(Ordering::Acquire) {
            return;
        }
        let builder = self.clone();
        let started = Scheduler::current().spawn("index-build", move || builder.run());
        match started {
            Ok(thread) => {
                queue.threads += 1;
                queue.handles.retain(Task::has_running_thread);
                queue.handles.push(thread);
            }
            Err(error) => tracing::error!(%error, "could not start a thread for index builds"),
        }
    }

    fn run(self: &Arc<Self>) {
        loop {
            let job = {
                let mut queue = self.queue.lock();
                let is_stopped = self.stopped.load(Ordering::Acquire);
                let Some(job) = (if is_stopped { None } else { queue.jobs.pop_front() }) else {
                    queue.threads -= 1;
                    return;
                };
                job
            };
            match &job {
                Job::Build { table, index } => self.build_and_report(table, index),
                Job::Ready { .. } => self.report(&job),
            }
        }
    }

    /// Reports a finished index to the observer. Builds nothing.
    fn report(&self, job: &Job) {
        let Some(observer) = self.observer() else { return };
        match job {
            Job::Build { .. } => {}
            Job::Ready { table, index } => observer.index_ready(*table, *index),
        }
    }

    fn observer(&self) -> Option<Arc<dyn IndexObserver>> {
        self.observer.read().clone()
    }

    fn build_and_report(self: &Arc<Self>, table: &Arc<OpenTable>, index: &Arc<OpenIndex>) {
        if !self.is_built_in_partitions(table, index) {
            return;
        }
        let build = Build { builder: self, table, index };
        loop {
            let failure = match guarded(|| build.run(usize::MAX)) {
                Ok(Built::Whole) if self.needs_upkeep(table, index).unwrap_or(false) => {
                    return self.keep_up(table.clone(), index.clone());
                }
                Ok(Built::Whole) => {
                    self.mark_ready(table, index);
                    return self.report(&Job::Ready { table: table.id, index: index.id });
                }
                Err(failure) if self.is_wanted(table, index) => failure,
                Ok(Built::Failed | Built::Part) | Err(_) => return,
            };
            let name = index.name.read().clone();
            tracing::error!(table = %table.id, index = %index.id, %name, error = %failure, "an index build failed");
            if !matches!(&failure, Failure::Error(error) if error.is_unavailable()) {
                index.changed.stop();
                let reason = failure.to_string();
                let error = RowError::new(format!("Its build failed: {}.", reason.trim_end_matches('.')));
                // If the tree cannot be emptied now, that happens at the next start.
                return drop(build.give_up(BuildFailure { error, with_values: None }));
            }
            // The disk is probably full. Start again later: storing entries twice does no harm.
            std::thread::sleep(INDEX_BUILD_RETRY);
        }
    }

    fn is_wanted(&self, table: &OpenTable, index: &OpenIndex) -> bool {
        !self.stopped.load(Ordering::Acquire) && table.check_open().is_ok() && index.check_present().is_ok()
    }

    fn mark_ready(&self, table: &OpenTable, index: &OpenIndex) {
        index.ready.store(true, Ordering::SeqCst);
        if index.expiry {
            table.due.fetch_min(0, Ordering::AcqRel);
        }
    }
}

/// Why a build has ended early.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Error(TableError),
    /// Its message is only logged, because it may quote a document.
    #[error("an internal error occurred, which the log describes")]
    Panic,
}

/// Runs a build so that a panic only ends that build.
fn guarded<T>(work: impl FnOnce() -> Result<T, TableError>) -> Result<T, Failure> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|_| Failure::Panic)?.map_err(Failure::Error)
}

/// The build of one index. Its functions fail when it is no longer needed.
#[derive(Clone, Copy)]
struct Build<'a> {
    builder: &'a Builder,
    table: &'a OpenTable,
    index: &'a OpenIndex,
}

impl Build<'_> {
    /// Builds from the start, up to `batches_max` batches.
    fn run(&self, batches_max: usize) -> Result<Built, TableError> {
        if self.index.error().is_some() {
            return Ok(Built::Failed);
        }
        let method = self.index.usable_definition()?.method.as_ref();
        let built = self.fill(method, batches_max)?;
        if let Built::Whole = built {
            self.complete(method)?;
        }
        Ok(built)
    }

    /// Stores the entries of the documents, up to `batches_max` batches.
    fn fill(&self, method: &dyn IndexMethod, batches_max: usize) -> Result<Built, TableError> {
        let is_in_background = batches_max == usize::MAX;
        if is_in_background
            && (method.is_built_in_order() || self.is_large_and_ordered()?)
            && let built @ (Built::Whole | Built::Failed) = self.fill_in_order(method)?
        {
            return Ok(built);
        }
        self.index.rows_processed.store(0, Ordering::Relaxed);
        let mut after = Bound::Unbounded;
        for _ in 0..batches_max {
            let keys = self.next_keys(&after)?;
            let Some(last) = keys.last().cloned() else { return Ok(Built::Whole) };
            let found =
                if is_in_background { self.patiently(|| self.cover(&keys)) } else { self.cover(&keys) };
            if let Some(duplicate) = found? {
                return self.fail_for(&duplicate);
            }
            self.index.rows_processed.fetch_add(keys.len() as u64, Ordering::Relaxed);
            after = Bound::Excluded(last);
        }
        Ok(Built::Part)
    }

    fn is_large_and_ordered(&self) -> Result<bool, TableError> {
        let index = self.index;
        let is_plain = !index.expiry && !index.has_view_notes && index.rollup.is_none();
        let rows = self.builder.engine.snapshot().count(self.table.state().layout.tree, &KeyRange::all())?;
        Ok(is_plain && matches!(index.kind, IndexKind::Ordered { .. }) && rows >= SORTED_ROWS_MIN)
    }

    /// Gives up a unique index.
    fn fail_for(&self, duplicate: &Duplicate) -> Result<Built, TableError> {
        let failure = duplicate.failure(self.index);
        let detail = failure
            .with_values
            .as_ref()
            .map(|row| row.message.as_str())
            .filter(|_| self.table.may_be_quoted());
        tracing::warn!(table = %self.table.id, index = %self.index.id, detail, "an index cannot be unique");
        self.give_up(failure).map(|()| Built::Failed)
    }

    /// Stores the entries that belong to the index itself.
    fn complete(&self, method: &dyn IndexMethod) -> Result<(), TableError> {
        let (tree, function) = (self.index.tree, self.index.usable_definition()?.function.as_ref());
        let snapshot = self.builder.engine.snapshot();
        let entries =
            method.build(&IndexReader::new(&snapshot, tree, self.table.state().layout.tree, function))?;
        drop(snapshot);
        let mut batch = Batch::new();
        for entry in entries.into_iter().filter_map(Entry::of_index) {
            entry.put(&mut batch, tree);
        }
        self.commit(batch)
    }

    fn check_wanted(&self) -> Result<(), TableError> {
        let is_wanted = self.builder.is_wanted(self.table, self.index);
        if is_wanted { Ok(()) } else { Err(TableError::NoIndex(self.index.id)) }
    }

    /// Stores changes that no write conflicts with.
    fn commit(&self, batch: Batch) -> Result<(), TableError> {
        if !batch.is_empty() {
            let _shared = self.table.gate.enter();
            // Checked while holding the gate: nothing may be stored in a tree that was dropped with its index.
            self.check_wanted()?;
            self.builder.engine.commit(batch)?;
        }
        Ok(())
    }

    /// Does some work while no write is running.
    fn alone<T>(&self, work: impl FnOnce() -> T) -> Result<T, TableError> {
        let _alone = self.table.gate.enter_alone();
        self.check_wanted()?;
        Ok(work())
    }

    /// Repeats some work until the shards and files that it needs can be reached.
    fn patiently<T>(&self, mut work: impl FnMut() -> Result<T, TableError>) -> Result<T, TableError> {
        loop {
            match work() {
                Err(TableError::Storage(StorageError::Unreachable | StorageError::Cold(_))) => {
                    std::thread::sleep(INDEX_BUILD_RETRY)
                }
                result => return result,
            }
            self.check_wanted()?;
        }
    }

    /// Removes the entries in some ranges of keys, which writes must not use.
    fn clear(&self, ranges: &[KeyRange]) -> Result<(), TableError> {
        let (engine, tree) = (&self.builder.engine, self.index.tree);
        for range in ranges {
            loop {
                let keys = first_keys(
                    engine.as_ref(),
                    tree,
                    range.clone(),
                    CLEARED_KEYS_MAX.min(engine.headroom().operations_max),
                )?;
                if keys.is_empty() {
                    break;
                }
                let mut batch = Batch::new();
                keys.iter().for_each(|key| batch.delete(tree, key));
                batch.set_purpose(Purpose::Freeing);
                self.commit(batch)?;
            }
        }
        Ok(())
    }

    /// The next few primary keys.
    fn next_keys(&self, after: &Bound<Bytes>) -> Result<Vec<Bytes>, TableError> {
        self.check_wanted()?;
        let (engine, tree) = (self.builder.engine(), self.table.state().layout.tree);
        self.index.rows_total.store(engine.snapshot().count(tree, &KeyRange::all())?, Ordering::Relaxed);
        first_keys(engine, tree, KeyRange::new(after.clone(), Bound::Unbounded), INDEX_BUILD_ROWS_MAX)
    }

    /// Marks the index as unusable. Writes ignore it, and its tree is emptied.
    fn give_up(&self, failure: BuildFailure) -> Result<(), TableError> {
        self.table.change(|_| {
            self.index.check_present()?;
            self.index.fail(failure);
            let mut batch = Batch::new();
            batch.drop_tree(self.index.tree);
            batch.set_purpose(Purpose::Freeing);
            self.builder.engine.commit(batch)?;
            Ok(())
        })
    }
}

/// The first keys of a range, at least one if there is any.
pub(super) fn first_keys(
    engine: &dyn Engine,
    tree: TreeId,
    range: KeyRange,
    count: usize,
) -> Result<Vec<Bytes>, TableError> {
    let mut cursor = engine.snapshot().range(tree, range, Direction::Forward);
    let mut keys = Vec::new();
    while keys.len() < count.max(1)
        && let Some(key) = cursor.next_key()?
    {
        keys.push(key);
    }
    Ok(keys)
}
