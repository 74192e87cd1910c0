//! Building an index in the order of its entries, with a [`Sorter`].
//!
//! Writes continue meanwhile. The collected entries of documents that they change are discarded, and those documents
//! are indexed one by one at the end.

use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::IndexKind;
use photondb_datum::{Datum, packed};
use photondb_storage::stub::Fetcher;
use photondb_storage::{Batch, Direction, KeyRange};
use rustc_hash::FxHashSet;

use super::{Build, Built};
use crate::error::TableError;
use crate::index_method::IndexMethod;
use crate::limits::{INDEX_BUILD_BYTES_MAX, INDEX_BUILD_CHANGED_ROWS_MAX, INDEX_BUILD_ROWS_MAX};
use crate::local::effect::{Scratch, entries_for};
use crate::local::entry::{Entry, FoundEntry};
use crate::local::scan::next_fetched;
use crate::local::sorter::{Sorter, run_bytes_max, run_keys};
use crate::local::unique::find_duplicate;
use crate::local::walk::RangeWalk;

/// The documents whose entries writes have changed during a build.
#[derive(Default)]
pub(crate) struct ChangedKeys {
    is_tracked: AtomicBool,
    /// `None` if there were too many.
    keys: Mutex<Option<FxHashSet<Bytes>>>,
}

impl ChangedKeys {
    /// Whether a build needs them.
    pub(crate) fn is_tracked(&self) -> bool {
        self.is_tracked.load(Ordering::Acquire)
    }

    pub(crate) fn add(&self, key: &[u8]) {
        let mut keys = self.keys.lock();
        keys.take_if(|keys| {
            keys.insert(Bytes::copy_from_slice(key));
            keys.len() > INDEX_BUILD_CHANGED_ROWS_MAX
        });
    }

    fn start(&self) {
        *self.keys.lock() = Some(FxHashSet::default());
        self.is_tracked.store(true, Ordering::Release);
    }

    /// Ends the tracking. Returns the keys, unless there were too many.
    pub(super) fn stop(&self) -> Option<FxHashSet<Bytes>> {
        self.is_tracked.store(false, Ordering::Release);
        self.keys.lock().take()
    }
}

impl Build<'_> {
    /// Stores the entries of all documents. Returns [`Built::Part`] if writes have changed too many meanwhile.
    pub(super) fn fill_in_order(&self, method: &dyn IndexMethod) -> Result<Built, TableError> {
        let engine = &self.builder.engine;
        let run_bytes = run_bytes_max(engine.as_ref());
        let _memory = engine.borrow_memory(2 * run_bytes as u64);
        self.clear(&[run_keys()])?;
        self.alone(|| self.index.changed.start())?;
        let merged = self.collect(method, run_bytes).and_then(|sorter| self.merge(sorter));
        let changed = self.index.changed.stop();
        merged?;
        let Some(changed) = changed else {
            self.clear(&[run_keys()])?;
            return Ok(Built::Part);
        };
        let mut changed: Vec<Bytes> = changed.into_iter().collect();
        changed.sort_unstable();
        for keys in changed.chunks(INDEX_BUILD_ROWS_MAX) {
            if let Some(duplicate) = self.patiently(|| self.cover(keys))? {
                return self.fail_for(&duplicate);
            }
        }

        // From now on, writes see all entries.
        let confirm = |key: Bytes| self.patiently(|| self.cover(std::slice::from_ref(&key)));
        if self.index.unique
            && let Some(duplicate) =
                find_duplicate(engine.as_ref(), self.index.tree, || self.check_wanted(), confirm)?
        {
            return self.fail_for(&duplicate);
        }
        Ok(Built::Whole)
    }

    /// Reads all documents. This is the first half of the progress.
    fn collect(&self, method: &dyn IndexMethod, run_bytes: usize) -> Result<Sorter, TableError> {
        let mut sorter = Sorter::new(self.index.tree);
        let mut scratch = Scratch::default();
        let mut after = Bound::Unbounded;
        let mut rows = 0;
        loop {
            let documents = self.patiently(|| self.next_documents(&after))?;
            let Some((last, _)) = documents.last() else { return Ok(sorter) };
            after = Bound::Excluded(last.clone());
            rows += documents.len() as u64;
            for (key, bytes) in documents {
                self.add_entries(method, &key, &packed::decode(bytes)?, &mut scratch, &mut sorter)?;
                if sorter.run_bytes() >= run_bytes {
                    sorter.store_run(|batch| self.commit(batch))?;
                }
            }
            self.index.rows_processed.store(rows / 2, Ordering::Relaxed);
        }
    }

    fn add_entries(
        &self,
        method: &dyn IndexMethod,
        key: &Bytes,
        document: &Datum,
        scratch: &mut Scratch,
        sorter: &mut Sorter,
    ) -> Result<(), TableError> {
        let mut push = |entry: &Entry| sorter.push(&entry.key, entry.value());
        if matches!(self.index.kind, IndexKind::Ordered { .. }) {
            entries_for(self.index, key, document, scratch).map_err(TableError::IndexQuery)?;
            scratch.entries().iter().for_each(push);
        } else if let Some(value) =
            self.index.usable_definition()?.function.value(document).map_err(TableError::IndexQuery)?
        {
            let mut values = Vec::new();
            method.entries(value, &mut values).map_err(TableError::IndexQuery)?;
            values.into_iter().filter_map(|value| Entry::new(value, key)).for_each(|entry| push(&entry));
        }
        Ok(())
    }

    /// The next few documents, with their keys.
    fn next_documents(&self, after: &Bound<Bytes>) -> Result<Vec<(Bytes, Bytes)>, TableError> {
        self.check_wanted()?;
        let snapshot = self.builder.engine.snapshot();
        let tree = self.table.state().layout.tree;
        self.index.rows_total.store(snapshot.count(tree, &KeyRange::all())?, Ordering::Relaxed);
        let mut walk =
            RangeWalk::new(tree, KeyRange::new(after.clone(), Bound::Unbounded), Direction::Forward);
        let mut fetcher = Fetcher::default();
        let mut documents = Vec::with_capacity(INDEX_BUILD_ROWS_MAX);
        let mut bytes = 0;
        while documents.len() < INDEX_BUILD_ROWS_MAX
            && bytes < INDEX_BUILD_BYTES_MAX
            && let Some(found) = next_fetched(&snapshot, &mut walk, &mut fetcher)?
        {
            bytes += found.bytes.len();
            documents.push((found.key, found.bytes));
        }
        Ok(documents)
    }

    /// Stores the entries of all runs in the order of their keys. Ends early if too many documents have changed.
    fn merge(&self, sorter: Sorter) -> Result<(), TableError> {
        let engine = self.builder.engine();
        let entries = sorter.entries();
        let rows = self.index.rows_processed.load(Ordering::Relaxed);
        let mut merge = sorter.merge(engine)?;
        let mut merged = 0;
        while let Some(batch) = merge.next_batch(engine)? {
            merged += batch.len() as u64;
            if !self.alone(|| self.store_unchanged(batch))?? {
                break;
            }
            let share = merged.min(entries) as f64 / entries as f64;
            self.index.rows_processed.store(rows + (rows as f64 * share) as u64, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Stores the entries of unchanged documents. No write may be running. Returns whether the changed ones are known.
    fn store_unchanged(&self, mut batch: Batch) -> Result<bool, TableError> {
        let changed = self.index.changed.keys.lock();
        let Some(changed) = changed.as_ref() else { return Ok(false) };
        if !changed.is_empty() {
            batch.divert(|_, key, value| {
                FoundEntry::primary_in(key, value).is_some_and(|key| changed.contains(key))
            });
        }
        self.builder.engine.commit(batch)?;
        Ok(true)
    }
}
