//! Building an index in the order of its entries.
//!
//! If the entries of each document are scattered over a tree that is larger than the cache, storing them document by
//! document reads and writes a page for each. So they are collected in sorted runs, which are then merged into the
//! tree. Runs that do not fit into memory are stored in blocks at the beginning of the tree itself.
//!
//! Writes continue meanwhile. The collected entries of documents that they change are discarded, and those documents
//! are indexed one by one at the end.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{IndexKind, varint};
use photondb_datum::{Datum, packed};
use photondb_storage::stub::Fetcher;
use photondb_storage::{Batch, Direction, KeyRange};
use rustc_hash::FxHashSet;

use super::{Build, Built};
use crate::error::TableError;
use crate::index_method::{IndexEntry, IndexMethod};
use crate::limits::{INDEX_BUILD_BYTES_MAX, INDEX_BUILD_CHANGED_ROWS_MAX, INDEX_BUILD_ROWS_MAX};
use crate::local::effect::{Scratch, entries_for};
use crate::local::entry::{Entry, FoundEntry, payload_of};
use crate::local::malformed;
use crate::local::scan::next_fetched;
use crate::local::unique::Duplicate;
use crate::local::walk::RangeWalk;

/// The first byte of the keys of blocks.
const BLOCK_MARK: u8 = 0;
/// The size of a block. The merge holds one of each run in memory.
const BLOCK_BYTES: usize = 32 * 1024;
/// The cache is this many times as large as a run, within the following sizes.
const RUNS_PER_CACHE: u64 = 8;
const RUN_BYTES_MIN: u64 = 1 << 20;
const RUN_BYTES_MAX: u64 = 32 << 20;
/// The size of the entries that are stored together. Writes wait meanwhile.
const STEP_BYTES: usize = 128 * 1024;
/// So many entries of a unique index are checked in one snapshot.
const CHECKED_ENTRIES_MAX: usize = 4096;

/// The keys of the stored runs.
fn run_keys() -> KeyRange {
    KeyRange::prefix(vec![BLOCK_MARK])
}

fn block_key(run: u32, block: u32) -> Vec<u8> {
    [[BLOCK_MARK].as_slice(), &run.to_be_bytes(), &block.to_be_bytes()].concat()
}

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

/// Entries in memory. Each is a record: the lengths of its key and its value as varints, the key, and the value.
#[derive(Default)]
struct Run {
    records: Vec<u8>,
    /// For each record, the beginning of its key as a number, and its place.
    places: Vec<(u64, usize)>,
}

/// The key and the value of the first record, and its length.
fn read_record(bytes: &[u8]) -> Option<(&[u8], &[u8], usize)> {
    let (key_bytes, first) = varint::read(bytes).ok()?;
    let (value_bytes, second) = varint::read(bytes.get(first..)?).ok()?;
    let (key, rest) = bytes.get(first + second..)?.split_at_checked(usize::try_from(key_bytes).ok()?)?;
    let value = rest.get(..usize::try_from(value_bytes).ok()?)?;
    Some((key, value, first + second + key.len() + value.len()))
}

impl Run {
    fn push(&mut self, entry: &Entry) {
        let head = (0..8).fold(0, |head, at| head << 8 | u64::from(entry.key.get(at).copied().unwrap_or(0)));
        self.places.push((head, self.records.len()));
        let [start, end] = entry.value();
        varint::write(entry.key.len() as u64, &mut self.records);
        varint::write((start.len() + end.len()) as u64, &mut self.records);
        [&entry.key, start, end].into_iter().for_each(|part| self.records.extend_from_slice(part));
    }

    fn bytes(&self) -> usize {
        self.records.len() + size_of_val(self.places.as_slice())
    }

    /// Removes the records, and returns them in the order of their keys.
    fn take_blocks(&mut self) -> VecDeque<Bytes> {
        let record = |place: usize| read_record(&self.records[place..]).unwrap_or_default();
        self.places.sort_unstable();
        // Entries with the same beginning usually differ only in their documents, which were read in order.
        for same in self.places.chunk_by_mut(|left, right| left.0 == right.0) {
            same.sort_unstable_by_key(|(_, place)| record(*place).0);
        }
        let (mut blocks, mut block) = (VecDeque::new(), Vec::new());
        for (_, place) in self.places.drain(..) {
            let record = &self.records[place..place + record(place).2];
            if block.len() + record.len() > BLOCK_BYTES && !block.is_empty() {
                blocks.push_back(std::mem::take(&mut block).into());
            }
            block.extend_from_slice(record);
        }
        blocks.extend((!block.is_empty()).then(|| block.into()));
        self.records.clear();
        blocks
    }
}

/// A sorted run that is being merged.
#[derive(Default)]
struct RunReader {
    /// The rest of the current block.
    block: Bytes,
    /// The next blocks, if they are in memory.
    blocks: VecDeque<Bytes>,
    /// The numbers of the run and of its next block, if it is stored.
    stored: Option<(u32, u32)>,
}

/// Entries that will be stored together.
#[derive(Default)]
struct Step {
    entries: Vec<(Bytes, Bytes)>,
    bytes: usize,
    /// Removes the blocks that have been read.
    batch: Batch,
}

impl Build<'_> {
    /// Stores the entries of all documents. Returns [`Built::Part`] if writes have changed too many meanwhile.
    pub(super) fn fill_in_order(&self, method: &dyn IndexMethod) -> Result<Built, TableError> {
        let engine = &self.builder.engine;
        let run_bytes =
            (engine.statistics().cache_bytes_max / RUNS_PER_CACHE).clamp(RUN_BYTES_MIN, RUN_BYTES_MAX);
        // A run is copied when it is sorted.
        let _memory = engine.borrow_memory(2 * run_bytes);
        self.clear(&[run_keys()])?;
        self.alone(|| self.index.changed.start())?;
        let merged =
            self.collect(method, run_bytes as usize).and_then(|(runs, entries)| self.merge(runs, entries));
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
        if self.index.unique
            && let Some(duplicate) = self.find_duplicate()?
        {
            return self.fail_for(&duplicate);
        }
        Ok(Built::Whole)
    }

    /// Reads all documents. Returns their runs, and the number of entries. This is the first half of the progress.
    fn collect(
        &self,
        method: &dyn IndexMethod,
        run_bytes: usize,
    ) -> Result<(Vec<RunReader>, u64), TableError> {
        let mut run = Run::default();
        let mut runs = Vec::new();
        let mut scratch = Scratch::default();
        let mut after = Bound::Unbounded;
        let mut rows = 0;
        let mut entries = 0;
        loop {
            let documents = self.patiently(|| self.next_documents(&after))?;
            let Some((last, _)) = documents.last() else { break };
            after = Bound::Excluded(last.clone());
            rows += documents.len() as u64;
            for (key, bytes) in documents {
                entries += self.add_entries(method, &key, &packed::decode(bytes)?, &mut scratch, &mut run)?;
                if run.bytes() >= run_bytes {
                    runs.push(self.store_run(runs.len() as u32, run.take_blocks())?);
                }
            }
            self.index.rows_processed.store(rows / 2, Ordering::Relaxed);
        }
        runs.push(RunReader { blocks: run.take_blocks(), ..RunReader::default() });
        Ok((runs, entries))
    }

    /// Adds the entries of a document to a run, and returns their number.
    fn add_entries(
        &self,
        method: &dyn IndexMethod,
        key: &Bytes,
        document: &Datum,
        scratch: &mut Scratch,
        run: &mut Run,
    ) -> Result<u64, TableError> {
        let before = run.places.len();
        if matches!(self.index.kind, IndexKind::Ordered { .. }) {
            entries_for(self.index, key, document, scratch).map_err(TableError::IndexQuery)?;
            scratch.entries().iter().for_each(|entry| run.push(entry));
        } else if let Some(value) =
            self.index.usable_definition()?.function.value(document).map_err(TableError::IndexQuery)?
        {
            let mut values = Vec::new();
            method.entries(value, &mut values).map_err(TableError::IndexQuery)?;
            values.into_iter().filter_map(|value| Entry::new(value, key)).for_each(|entry| run.push(&entry));
        }
        Ok((run.places.len() - before) as u64)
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

    /// Checks a unique index that has all its entries. From now on, writes see them.
    fn find_duplicate(&self) -> Result<Option<Duplicate>, TableError> {
        let mut walk = RangeWalk::new(self.index.tree, KeyRange::all(), Direction::Forward);
        let mut previous = None;
        loop {
            self.check_wanted()?;
            let snapshot = self.builder.engine.snapshot();
            for _ in 0..CHECKED_ENTRIES_MAX {
                let Some((key, value)) = walk.next(&snapshot)? else { return Ok(None) };
                let entry = FoundEntry::parse(key, &value).ok_or_else(malformed)?;
                // Equal entries may be truncated, outdated, or belong to one document.
                if previous.replace(entry.secondary()) == previous
                    && let Some(duplicate) = self.patiently(|| self.cover(&[entry.primary()]))?
                {
                    return Ok(Some(duplicate));
                }
            }
            walk.release();
        }
    }

    fn store_run(&self, run: u32, blocks: VecDeque<Bytes>) -> Result<RunReader, TableError> {
        let mut batch = Batch::new();
        for (number, block) in (0..).zip(blocks) {
            if let Some(entry) = Entry::of_index(IndexEntry::new(block_key(run, number), block)) {
                entry.put(&mut batch, self.index.tree);
            }
            if batch.bytes() >= STEP_BYTES {
                self.commit(std::mem::take(&mut batch))?;
            }
        }
        self.commit(batch)?;
        Ok(RunReader { stored: Some((run, 0)), ..RunReader::default() })
    }

    /// Stores the entries of all runs in the order of their keys. Ends early if too many documents have changed.
    fn merge(&self, mut runs: Vec<RunReader>, entries: u64) -> Result<(), TableError> {
        let (mut next, mut step) = (BinaryHeap::new(), Step::default());
        for (number, run) in runs.iter_mut().enumerate() {
            next.extend(self.next_entry(run, &mut step)?.map(|entry| Reverse((entry, number))));
        }
        let (rows, mut merged) = (self.index.rows_processed.load(Ordering::Relaxed), 0);
        let mut operations_max = self.builder.engine.headroom().operations_max;
        while let Some(Reverse(((key, value), number))) = next.pop() {
            step.bytes += key.len() + value.len();
            step.entries.push((key, value));
            next.extend(self.next_entry(&mut runs[number], &mut step)?.map(|entry| Reverse((entry, number))));
            if step.bytes >= STEP_BYTES || step.entries.len() >= operations_max || next.is_empty() {
                merged += step.entries.len() as u64;
                if !self.alone(|| self.store_step(std::mem::take(&mut step)))?? {
                    break;
                }
                let share = merged as f64 / entries as f64;
                self.index.rows_processed.store(rows + (rows as f64 * share) as u64, Ordering::Relaxed);
                operations_max = self.builder.engine.headroom().operations_max;
            }
        }
        Ok(())
    }

    /// The key and the value of the next entry of a run.
    fn next_entry(&self, run: &mut RunReader, step: &mut Step) -> Result<Option<(Bytes, Bytes)>, TableError> {
        if run.block.is_empty() {
            let block = match &mut run.stored {
                None => run.blocks.pop_front(),
                Some((number, block)) => {
                    let key = block_key(*number, *block);
                    *block += 1;
                    step.batch.delete(self.index.tree, &key);
                    self.builder.engine.snapshot().get(self.index.tree, &key)?.as_ref().map(payload_of)
                }
            };
            let Some(block) = block else { return Ok(None) };
            run.block = block;
        }
        let (key, value, length) = read_record(&run.block).ok_or_else(malformed)?;
        let entry = (run.block.slice_ref(key), run.block.slice_ref(value));
        run.block = run.block.slice(length..);
        Ok(Some(entry))
    }

    /// Stores the entries of unchanged documents. No write may be running. Returns whether the changed ones are known.
    fn store_step(&self, Step { entries, mut batch, .. }: Step) -> Result<bool, TableError> {
        let changed = self.index.changed.keys.lock();
        let Some(changed) = changed.as_ref() else { return Ok(false) };
        for (key, value) in entries {
            let is_changed = || {
                FoundEntry::parse(key.clone(), &value).is_some_and(|entry| changed.contains(&entry.primary()))
            };
            if changed.is_empty() || !is_changed() {
                batch.put(self.index.tree, &key, &value);
            }
        }
        self.builder.engine.commit(batch)?;
        Ok(true)
    }
}
