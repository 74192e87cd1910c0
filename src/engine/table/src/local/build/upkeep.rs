//! Improving indexes in the background, while their documents are read and written.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::{IndexKind, Scheduler, Task, TreeId};
use photondb_storage::{Batch, MemoryLoan};

use super::{Builder, Job};
use crate::error::TableError;
use crate::index_method::{IndexEntry, IndexReader};
use crate::limits::INDEX_UPKEEP_ROWS;
use crate::local::entry::Entry;
use crate::local::table::{OpenIndex, OpenTable};

/// Indexes to improve. One thread serves them one after the other, so that only one needs much memory.
#[derive(Default)]
pub(super) struct UpkeepQueue {
    indexes: VecDeque<(Arc<OpenTable>, Arc<OpenIndex>)>,
    is_running: bool,
    thread: Option<Task>,
}

/// Access to an index for [`IndexMethod::keep_up`](crate::IndexMethod::keep_up).
pub struct IndexUpkeep<'a> {
    builder: &'a Builder,
    table: &'a OpenTable,
    index: &'a OpenIndex,
}

/// Changes of an index that are stored together.
pub struct IndexChange {
    tree: TreeId,
    batch: Batch,
}

impl IndexChange {
    /// Stores an entry that belongs to the index itself.
    pub fn put(&mut self, entry: IndexEntry) {
        if let Some(entry) = Entry::of_index(entry) {
            entry.put(&mut self.batch, self.tree);
        }
    }

    /// Removes the entry with this key and encoded primary key. The latter is empty for entries that belong
    /// to the index itself. Does nothing if there is no such entry.
    pub fn remove(&mut self, key: &[u8], document: &[u8]) {
        self.batch.delete(self.tree, [key, document].concat());
    }

    /// The size of the changes in bytes.
    pub fn bytes(&self) -> usize {
        self.batch.bytes()
    }
}

impl IndexUpkeep<'_> {
    /// Whether the work is still needed. If not, it should end soon, with any result.
    pub fn should_continue(&self) -> bool {
        self.builder.is_wanted(self.table, self.index)
    }

    /// Reads the newest state of the index. Space that is freed meanwhile cannot be reused before `work`
    /// ends.
    pub fn read<T>(
        &self,
        work: impl FnOnce(&IndexReader<'_>) -> Result<T, TableError>,
    ) -> Result<T, TableError> {
        let definition = self.index.usable_definition()?;
        let snapshot = self.builder.engine.snapshot();
        let documents = self.table.state().layout.tree;
        work(&IndexReader::new(&snapshot, self.index.tree, documents, definition.function.as_ref()))
    }

    /// An empty change of the index.
    pub fn change(&self) -> IndexChange {
        IndexChange { tree: self.index.tree, batch: Batch::new() }
    }

    /// Stores changes. Documents may have been written since the index was read, so each change must be
    /// right in any case.
    pub fn store(&self, change: IndexChange) -> Result<(), TableError> {
        let _shared = self.table.gate.enter();
        // Nothing may be stored in a tree that was dropped with its index.
        self.table.check_open()?;
        self.index.check_present()?;
        self.builder.engine.commit(change.batch)?;
        Ok(())
    }

    /// The size of the cache in bytes, from which work can borrow memory.
    pub fn cache_bytes_max(&self) -> u64 {
        self.builder.engine.statistics().cache_bytes_max
    }

    /// Makes the cache smaller by so many bytes until the result is dropped.
    pub fn borrow_memory(&self, bytes: u64) -> MemoryLoan {
        self.builder.engine.borrow_memory(bytes)
    }
}

impl Builder {
    /// Checks from time to time whether the indexes of a table need upkeep. Called after writes, and before
    /// searches, because an earlier process may have ended during the upkeep.
    pub(crate) fn keep_up_table(self: &Arc<Self>, table: &Arc<OpenTable>) {
        let written = table.rows_written.load(Ordering::Relaxed);
        if written < table.upkeep_at.load(Ordering::Relaxed) {
            return;
        }
        table.upkeep_at.store(written + INDEX_UPKEEP_ROWS, Ordering::Relaxed);
        for index in &table.state().indexes {
            let is_named = matches!(index.kind, IndexKind::Named(_)) && !index.expiry;
            if is_named && index.ready.load(Ordering::Acquire) {
                self.keep_up(table.clone(), index.clone());
            }
        }
    }

    /// Whether the method of an index wants to improve it.
    pub(super) fn needs_upkeep(&self, table: &OpenTable, index: &OpenIndex) -> Result<bool, TableError> {
        let upkeep = IndexUpkeep { builder: self, table, index };
        let method = &index.usable_definition()?.method;
        Ok(upkeep.should_continue() && upkeep.read(|reader| method.needs_upkeep(reader))?)
    }

    /// Improves an index soon. If it is not ready, it becomes ready then.
    pub(super) fn keep_up(self: &Arc<Self>, table: Arc<OpenTable>, index: Arc<OpenIndex>) {
        if index.in_upkeep_queue.swap(true, Ordering::AcqRel) {
            return;
        }
        let mut queue = self.upkeep.lock();
        queue.indexes.push_back((table, index));
        if queue.is_running || self.stopped.load(Ordering::Acquire) {
            return;
        }
        let builder = self.clone();
        let started = Scheduler::current().spawn("index-upkeep", move || builder.run_upkeep());
        match started {
            Ok(thread) => {
                queue.is_running = true;
                queue.thread = Some(thread);
            }
            Err(error) => tracing::error!(%error, "could not start a thread for the upkeep of indexes"),
        }
    }

    fn run_upkeep(self: &Arc<Self>) {
        loop {
            let (table, index) = {
                let mut queue = self.upkeep.lock();
                let is_stopped = self.stopped.load(Ordering::Acquire);
                let Some(next) = (if is_stopped { None } else { queue.indexes.pop_front() }) else {
                    queue.is_running = false;
                    return;
                };
                next
            };
            // Writes from now on may need another upkeep.
            index.in_upkeep_queue.store(false, Ordering::Release);
            if let Err(error) = self.keep_up_now(&table, &index)
                && self.is_wanted(&table, &index)
            {
                let name = index.name.read().clone();
                tracing::error!(table = %table.id, index = %index.id, %name, %error, "the upkeep of an index failed");
            }
            // The index can be searched without it, too.
            if !index.ready.load(Ordering::Acquire) && self.is_wanted(&table, &index) {
                self.mark_ready(&table, &index);
                self.report(&Job::Ready { table: table.id, index: index.id });
            }
        }
    }

    fn keep_up_now(&self, table: &OpenTable, index: &OpenIndex) -> Result<(), TableError> {
        while self.needs_upkeep(table, index)? {
            let method = &index.usable_definition()?.method;
            if !method.keep_up(&IndexUpkeep { builder: self, table, index })? {
                break;
            }
        }
        Ok(())
    }

    /// The thread of upkeeps, to wait for its end.
    pub(super) fn take_upkeep_thread(&self) -> Option<Task> {
        self.upkeep.lock().thread.take()
    }
}
