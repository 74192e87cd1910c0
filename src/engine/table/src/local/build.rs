//! Building indexes in the background, in small batches and in parallel with writes.
//!
//! Once an index has been added, every write updates its entries. The build adds the entries of
//! documents that existed before. It iterates over the primary keys. For a few keys at a time, it
//! takes their latches, reads the current documents and stores their entries. Storing an entry that
//! a write has already stored changes nothing.

mod upkeep;

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_base::{IndexId, TableId, TreeId};
use photondb_datum::{Datum, packed};
use photondb_storage::stub::Fetcher;
use photondb_storage::{Batch, Direction, Engine, KeyRange, Purpose, Snapshot, StorageError};

use self::upkeep::UpkeepQueue;
pub use self::upkeep::{IndexChange, IndexUpkeep};
use super::effect::{Scratch, entries_for};
use super::entry::Entry;
use super::table::{OpenIndex, OpenTable};
use super::unique::{Duplicate, Latched, ValueLatches, duplicate};
use crate::error::TableError;
use crate::index_method::IndexReader;
use crate::limits::{INDEX_BUILD_BYTES_MAX, INDEX_BUILD_ROWS_MAX, INDEX_BUILD_THREADS_MAX};
use crate::shards::IndexObserver;

/// Pause before a build continues when the disk is full.
const INDEX_BUILD_RETRY: Duration = Duration::from_secs(1);
/// Batches that are built before the call that adds an index returns: the documents of a small
/// table, documents added meanwhile, and an empty batch that ends the build.
const AT_ONCE_BATCHES_MAX: usize = 3;

/// Builds indexes on a few threads. They end when there is nothing to do.
pub(crate) struct Builder {
    engine: Arc<dyn Engine>,
    observer: RwLock<Option<Arc<dyn IndexObserver>>>,
    queue: Mutex<Queue>,
    upkeep: Mutex<UpkeepQueue>,
    stopped: AtomicBool,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    /// Number of running threads.
    threads: usize,
    handles: Vec<JoinHandle<()>>,
}

/// The state in which a build ended.
enum Built {
    Whole,
    /// The maximum number of batches was reached.
    Part,
    /// The build is no longer needed: the index or the table was removed, or the index cannot be
    /// built.
    Unwanted,
}

enum Job {
    /// Build an index. Its tree only contains entries of writes since it was added.
    Build { table: Arc<OpenTable>, index: Arc<OpenIndex> },
    /// Report that an index is ready. Done on this thread, because the caller that added the index
    /// may hold a lock that the observer needs.
    Ready { table: TableId, index: IndexId },
    /// Report that an index is out of date.
    Stale { table: TableId, index: IndexId },
}

impl Builder {
    pub(crate) fn new(engine: Arc<dyn Engine>) -> Arc<Self> {
        Arc::new(Self {
            engine,
            observer: RwLock::new(None),
            queue: Mutex::default(),
            upkeep: Mutex::default(),
            stopped: AtomicBool::new(false),
        })
    }

    pub(crate) fn observe(&self, observer: Arc<dyn IndexObserver>) {
        *self.observer.write() = Some(observer);
    }

    pub(crate) fn build(self: &Arc<Self>, table: Arc<OpenTable>, index: Arc<OpenIndex>) {
        self.enqueue(Job::Build { table, index });
    }

    /// Builds the index immediately if the table has few documents, so that it can be used as soon
    /// as it has been added or the table has been opened.
    pub(crate) fn build_soon(self: &Arc<Self>, table: Arc<OpenTable>, index: Arc<OpenIndex>) {
        let rows = self.engine.snapshot().count(table.state().layout.tree, &KeyRange::all());
        if rows.is_ok_and(|rows| rows <= INDEX_BUILD_ROWS_MAX as u64) {
            match self.build_now(&table, &index, AT_ONCE_BATCHES_MAX) {
                Ok(Built::Whole) => {
                    mark_ready(&table, &index);
                    return self.enqueue(Job::Ready { table: table.id, index: index.id });
                }
                Ok(Built::Unwanted) => return,
                // The background build tries again and logs errors.
                Ok(Built::Part) | Err(_) => {}
            }
        }
        self.build(table, index);
    }

    pub(crate) fn report_stale(self: &Arc<Self>, table: TableId, index: IndexId) {
        self.enqueue(Job::Stale { table, index });
    }

    /// Stops all builds. They start again when the tables are next opened. Finished indexes are
    /// reported first.
    pub(crate) fn stop(&self) {
        let threads = {
            let mut queue = self.queue.lock();
            self.stopped.store(true, Ordering::Release);
            std::mem::take(&mut queue.handles)
        };
        for thread in threads.into_iter().chain(self.take_upkeep_thread()) {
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
        let started = std::thread::Builder::new()
            .name("index-build".to_owned())
            .stack_size(THREAD_STACK_BYTES)
            .spawn(move || builder.run());
        match started {
            Ok(thread) => {
                queue.threads += 1;
                queue.handles.retain(|thread| !thread.is_finished());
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
                Job::Ready { .. } | Job::Stale { .. } => self.report(&job),
            }
        }
    }

    /// Reports a finished or outdated index to the observer. Builds nothing.
    fn report(&self, job: &Job) {
        let Some(observer) = self.observer() else { return };
        match job {
            Job::Build { .. } => {}
            Job::Ready { table, index } => observer.index_ready(*table, *index),
            Job::Stale { table, index } => observer.index_stale(*table, *index),
        }
    }

    fn observer(&self) -> Option<Arc<dyn IndexObserver>> {
        self.observer.read().clone()
    }

    fn build_and_report(self: &Arc<Self>, table: &Arc<OpenTable>, index: &Arc<OpenIndex>) {
        loop {
            match self.build_now(table, index, usize::MAX) {
                Ok(Built::Whole) => {
                    if self.needs_upkeep(table, index).unwrap_or(false) {
                        return self.keep_up(table.clone(), index.clone());
                    }
                    mark_ready(table, index);
                    return self.report(&Job::Ready { table: table.id, index: index.id });
                }
                Ok(Built::Unwanted | Built::Part) => return,
                Err(error) => {
                    let name = index.name.read().clone();
                    tracing::error!(table = %table.id, index = %index.id, %name, %error, "an index build failed");
                    if !error.is_unavailable() {
                        return;
                    }
                    // The disk is probably full. Start again later: storing entries twice does no
                    // harm.
                    std::thread::sleep(INDEX_BUILD_RETRY);
                }
            }
        }
    }

    /// Builds from the start, up to `batches` batches.
    fn build_now(
        &self,
        table: &OpenTable,
        index: &OpenIndex,
        batches_max: usize,
    ) -> Result<Built, TableError> {
        if index.error().is_some() {
            return Ok(Built::Unwanted);
        }
        index.rows_processed.store(0, Ordering::Relaxed);
        let mut after = Bound::Unbounded;
        for _ in 0..batches_max {
            if !self.is_wanted(table, index) {
                return Ok(Built::Unwanted);
            }
            let keys = self.next_keys(table, index, &after)?;
            let Some(last) = keys.last().cloned() else { return self.complete(table, index) };
            let shared = table.gate.enter();
            // Check again while holding the gate: nothing may be stored in a tree that was dropped
            // with its index.
            if !self.is_wanted(table, index) {
                return Ok(Built::Unwanted);
            }
            let covered = self.cover(table, index, &keys);
            drop(shared);
            match covered {
                Ok(None) => {}
                Ok(Some(duplicate)) => {
                    self.give_up(table, index, &duplicate)?;
                    return Ok(Built::Unwanted);
                }
                // A build in the background continues here when the shard is back.
                Err(TableError::Storage(StorageError::Unreachable)) if batches_max == usize::MAX => {
                    std::thread::sleep(INDEX_BUILD_RETRY);
                    continue;
                }
                Err(error) => return Err(error),
            }
            index.rows_processed.fetch_add(keys.len() as u64, Ordering::Relaxed);
            after = Bound::Excluded(last);
        }
        Ok(Built::Part)
    }

    /// Stores the entries that belong to the index itself.
    fn complete(&self, table: &OpenTable, index: &OpenIndex) -> Result<Built, TableError> {
        let Ok(definition) = index.definition() else { return Ok(Built::Unwanted) };
        let snapshot = self.engine.snapshot();
        let entries = {
            let (documents, function) = (table.state().layout.tree, definition.function.as_ref());
            definition.method.build(&IndexReader::new(&snapshot, index.tree, documents, function))?
        };
        drop(snapshot);
        let mut batch = Batch::new();
        for entry in entries.into_iter().filter_map(Entry::of_index) {
            entry.put(&mut batch, index.tree);
        }
        if batch.is_empty() {
            return Ok(Built::Whole);
        }
        let _shared = table.gate.enter();
        if !self.is_wanted(table, index) {
            return Ok(Built::Unwanted);
        }
        self.engine.commit(batch)?;
        Ok(Built::Whole)
    }

    fn is_wanted(&self, table: &OpenTable, index: &OpenIndex) -> bool {
        !self.stopped.load(Ordering::Acquire) && table.check_open().is_ok() && index.check_present().is_ok()
    }

    /// The next few primary keys.
    fn next_keys(
        &self,
        table: &OpenTable,
        index: &OpenIndex,
        after: &Bound<Bytes>,
    ) -> Result<Vec<Bytes>, TableError> {
        let tree = table.state().layout.tree;
        let snapshot = self.engine.snapshot();
        index.rows_total.store(snapshot.count(tree, &KeyRange::all())?, Ordering::Relaxed);
        let range = KeyRange::new(after.clone(), Bound::Unbounded);
        let mut cursor = snapshot.range(tree, range, Direction::Forward);
        let mut keys = Vec::with_capacity(INDEX_BUILD_ROWS_MAX);
        while keys.len() < INDEX_BUILD_ROWS_MAX
            && let Some(key) = cursor.next_key()?
        {
            keys.push(key);
        }
        Ok(keys)
    }

    /// Stores the entries of some documents in their current state. For a unique index, stops at
    /// the first value that another document has.
    fn cover(
        &self,
        table: &OpenTable,
        index: &OpenIndex,
        keys: &[Bytes],
    ) -> Result<Option<Duplicate>, TableError> {
        let _latches = table.latches.lock(keys.iter());
        table.gate.in_flight.wait_for(keys.iter());
        let values = index.unique.then(|| ValueLatches::new(table.value_latches()));
        let mut cover = Cover {
            engine: self.engine.as_ref(),
            tree: table.state().layout.tree,
            index,
            snapshot: None,
            batch: Batch::new(),
            scratch: Scratch::default(),
            values,
        };
        let mut fetcher = Fetcher::default();
        let operations_max = self.engine.headroom().operations_max;
        for (position, key) in keys.iter().enumerate() {
            let snapshot = cover.snapshot();
            let Some(stored) = snapshot.get(cover.tree, key)? else { continue };
            let upcoming = |_| Ok(keys[position..].to_vec());
            let bytes = fetcher.resolve(snapshot.as_ref(), cover.tree, key, stored, &upcoming)?;
            drop(snapshot);
            if let Some(duplicate) = cover.add(key, &packed::decode(bytes)?)? {
                return Ok(Some(duplicate));
            }
            if cover.batch.bytes() >= INDEX_BUILD_BYTES_MAX || cover.batch.len() >= operations_max {
                cover.commit()?;
            }
        }
        cover.commit()?;
        Ok(None)
    }

    /// Marks a unique index with duplicates as unusable. Writes ignore it, and its tree is emptied.
    fn give_up(&self, table: &OpenTable, index: &OpenIndex, duplicate: &Duplicate) -> Result<(), TableError> {
        let failure = duplicate.failure(index);
        tracing::warn!(table = %table.id, index = %index.id, detail = failure.with_values, "an index cannot be unique");
        table.change(|_| {
            index.check_present()?;
            index.fail(failure);
            let mut batch = Batch::new();
            batch.drop_tree(index.tree);
            batch.set_purpose(Purpose::Freeing);
            self.engine.commit(batch)?;
            Ok(())
        })
    }
}

fn mark_ready(table: &OpenTable, index: &OpenIndex) {
    index.ready.store(true, Ordering::Release);
    if index.expiry {
        table.due.fetch_min(0, Ordering::AcqRel);
    }
}

/// A batch of documents that is added to an index.
struct Cover<'a> {
    engine: &'a dyn Engine,
    /// The tree of the documents.
    tree: TreeId,
    index: &'a OpenIndex,
    /// Dropped before a commit, which would otherwise have to copy the pages of the snapshot.
    snapshot: Option<Arc<dyn Snapshot>>,
    batch: Batch,
    scratch: Scratch,
    /// Only present for unique indexes.
    values: Option<ValueLatches<'a>>,
}

impl Cover<'_> {
    fn snapshot(&mut self) -> Arc<dyn Snapshot> {
        self.snapshot.get_or_insert_with(|| self.engine.snapshot()).clone()
    }

    /// Adds the entries of a document, unless another document has one of its unique values.
    fn add(&mut self, key: &Bytes, document: &Datum) -> Result<Option<Duplicate>, TableError> {
        entries_for(self.index, key, document, &mut self.scratch);
        if let Some(duplicate) = self.duplicate(key, document)? {
            return Ok(Some(duplicate));
        }
        for entry in self.scratch.entries() {
            entry.put(&mut self.batch, self.index.tree);
        }
        if let Some(values) = &mut self.values {
            values.note(&self.scratch.claims);
        }
        Ok(None)
    }

    fn duplicate(&mut self, key: &Bytes, document: &Datum) -> Result<Option<Duplicate>, TableError> {
        let Some(values) = &mut self.values else { return Ok(None) };
        let latched = values.take(&self.scratch.claims);
        if latched == Latched::Busy {
            self.commit()?;
            if let Some(values) = &mut self.values {
                values.wait(&self.scratch.claims);
            }
        }
        if latched != Latched::Before {
            self.snapshot = None;
        }
        let snapshot = self.snapshot();
        for entry in self.scratch.entries() {
            if let Some(found) = duplicate(&snapshot, self.tree, self.index, entry, key, document)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn commit(&mut self) -> Result<(), TableError> {
        self.snapshot = None;
        if !self.batch.is_empty() {
            self.batch.sort();
            if self.index.expiry {
                self.batch.set_purpose(Purpose::Maintaining);
            }
            self.engine.commit(std::mem::take(&mut self.batch))?;
        }
        if let Some(values) = &mut self.values {
            values.committed();
        }
        Ok(())
    }
}
