//! An external sort of the entries for one tree.
//!
//! If entries are scattered over a tree that is larger than the cache, storing them as they come reads and writes a page for
//! each. So they are collected in sorted runs, which are then merged into the tree. Runs that do not fit into memory are stored
//! in blocks at the beginning of the tree itself. There they are encrypted like all data, and are dropped with the tree.

use std::cmp::Ordering;
use std::collections::binary_heap::PeekMut;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use photondb_base::{TreeId, varint};
use photondb_storage::{Batch, Engine, KeyRange};

use super::entry::{Entry, payload_of};
use super::malformed;
use crate::error::TableError;
use crate::index_method::IndexEntry;

/// The first byte of the keys of blocks, and of no sorted key.
const BLOCK_MARK: u8 = 0;
/// The size of a block. The merge holds one of each run in memory.
const BLOCK_BYTES: usize = 32 * 1024;
/// The cache is this many times as large as a run, within the following sizes.
const RUNS_PER_CACHE: u64 = 8;
const RUN_BYTES_MIN: u64 = 1 << 20;
const RUN_BYTES_MAX: u64 = 32 << 20;
/// The size of the entries that are stored together. The writes of a table wait for such a batch of a new index.
const BATCH_BYTES: usize = 128 * 1024;

/// The keys of the stored runs.
pub(crate) fn run_keys() -> KeyRange {
    KeyRange::prefix(vec![BLOCK_MARK])
}

/// The memory for the entries that are sorted together. Sorting takes as much again.
pub(crate) fn run_bytes_max(engine: &dyn Engine) -> usize {
    (engine.statistics().cache_bytes_max / RUNS_PER_CACHE).clamp(RUN_BYTES_MIN, RUN_BYTES_MAX) as usize
}

fn block_key(run: u32, block: u32) -> Vec<u8> {
    [[BLOCK_MARK].as_slice(), &run.to_be_bytes(), &block.to_be_bytes()].concat()
}

/// The first bytes of a key, as a number with the same order.
#[inline]
fn head_of(key: &[u8]) -> u128 {
    let mut head = [0; size_of::<u128>()];
    match key.first_chunk() {
        Some(whole) => head = *whole,
        None => head[..key.len()].copy_from_slice(key),
    }
    u128::from_be_bytes(head)
}

/// The places of the key and the value of a record: their lengths as varints, the key, and the value.
#[inline]
fn read_record(bytes: &[u8], start: usize) -> Option<(Range<usize>, Range<usize>)> {
    let (key_bytes, first) = varint::read(bytes.get(start..)?).ok()?;
    let (value_bytes, second) = varint::read(bytes.get(start + first..)?).ok()?;
    let key_start = start + first + second;
    let value_start = key_start.checked_add(usize::try_from(key_bytes).ok()?)?;
    let end = value_start.checked_add(usize::try_from(value_bytes).ok()?)?;
    (end <= bytes.len()).then_some((key_start..value_start, value_start..end))
}

/// Collects entries in any order.
pub(crate) struct Sorter {
    tree: TreeId,
    /// The records of the run that is in memory.
    records: Vec<u8>,
    /// For each of them, the head of its key and its start.
    places: Vec<(u128, usize)>,
    stored_runs: u32,
    entries: u64,
}

impl Sorter {
    pub(crate) fn new(tree: TreeId) -> Self {
        Self { tree, records: Vec::new(), places: Vec::new(), stored_runs: 0, entries: 0 }
    }

    pub(crate) fn tree(&self) -> TreeId {
        self.tree
    }

    /// Number of all entries so far.
    pub(crate) fn entries(&self) -> u64 {
        self.entries
    }

    /// The size of the run that is in memory.
    pub(crate) fn run_bytes(&self) -> usize {
        self.records.len() + size_of_val(self.places.as_slice())
    }

    /// Adds an entry whose value has two parts.
    #[inline]
    pub(crate) fn push(&mut self, key: &[u8], [start, end]: [&[u8]; 2]) {
        debug_assert!(key.first() > Some(&BLOCK_MARK), "a key follows the blocks");
        self.places.push((head_of(key), self.records.len()));
        varint::write(key.len() as u64, &mut self.records);
        varint::write((start.len() + end.len()) as u64, &mut self.records);
        [key, start, end].into_iter().for_each(|part| self.records.extend_from_slice(part));
        self.entries += 1;
    }

    /// Moves the run that is in memory into the tree, by batches that `store` gets.
    pub(crate) fn store_run(
        &mut self,
        mut store: impl FnMut(Batch) -> Result<(), TableError>,
    ) -> Result<(), TableError> {
        let mut batch = Batch::new();
        for (number, block) in (0..).zip(self.take_blocks()) {
            if let Some(entry) = Entry::of_index(IndexEntry::new(block_key(self.stored_runs, number), block))
            {
                entry.put(&mut batch, self.tree);
            }
            if batch.bytes() >= BATCH_BYTES {
                store(std::mem::take(&mut batch))?;
            }
        }
        self.stored_runs += 1;
        store(batch)
    }

    /// Ends the collection.
    pub(crate) fn merge(mut self, engine: &dyn Engine) -> Result<Merge, TableError> {
        let stored = (0..self.stored_runs).map(|run| Blocks::Stored { run, next: 0 });
        let mut merge = Merge { tree: self.tree, runs: BinaryHeap::new(), batch: Batch::new() };
        for blocks in stored.chain([Blocks::InMemory(self.take_blocks())]) {
            let mut run = RunReader { blocks, block: Bytes::new(), head: 0, key: 0..0, value: 0..0 };
            if run.advance(engine, merge.tree, &mut merge.batch)? {
                merge.runs.push(run);
            }
        }
        Ok(merge)
    }

    /// Removes the records, and returns them in the order of their keys.
    fn take_blocks(&mut self) -> VecDeque<Bytes> {
        let records = std::mem::take(&mut self.records);
        let record = |start: usize| read_record(&records, start).unwrap_or_default();
        let mut places = std::mem::take(&mut self.places);
        places.sort_unstable();
        // Entries with the same beginning usually differ only in their documents, which came in order.
        for same in places.chunk_by_mut(|left, right| left.0 == right.0) {
            same.sort_unstable_by_key(|(_, start)| &records[record(*start).0]);
        }

        let mut blocks = VecDeque::new();
        let mut block = Vec::with_capacity(BLOCK_BYTES.min(records.len()));
        for (_, start) in places {
            let whole = &records[start..record(start).1.end];
            if block.len() + whole.len() > BLOCK_BYTES && !block.is_empty() {
                blocks.push_back(std::mem::replace(&mut block, Vec::with_capacity(BLOCK_BYTES)).into());
            }
            block.extend_from_slice(whole);
        }
        if !block.is_empty() {
            blocks.push_back(block.into());
        }
        blocks
    }
}

/// The collected entries, in the order of their keys. Equal keys follow each other.
pub(crate) struct Merge {
    tree: TreeId,
    runs: BinaryHeap<RunReader>,
    /// Removes the blocks that were read since the last batch.
    batch: Batch,
}

impl Merge {
    /// Puts the next entries, and removes the blocks that have been read. All batches must be stored.
    pub(crate) fn next_batch(&mut self, engine: &dyn Engine) -> Result<Option<Batch>, TableError> {
        if self.runs.is_empty() {
            return Ok(None);
        }

        let operations_max = engine.headroom().operations_max;
        let mut batch = Batch::with_capacity(BATCH_BYTES + BATCH_BYTES / 8);
        while let Some(mut run) = self.runs.peek_mut() {
            batch.put(self.tree, run.key(), &run.block[run.value.clone()]);
            if !run.advance(engine, self.tree, &mut self.batch)? {
                PeekMut::pop(run);
            }
            if batch.bytes() >= BATCH_BYTES || batch.len() >= operations_max {
                break;
            }
        }
        batch.extend(&std::mem::take(&mut self.batch));
        Ok(Some(batch))
    }
}

/// The blocks of a run that have not been read.
enum Blocks {
    InMemory(VecDeque<Bytes>),
    Stored { run: u32, next: u32 },
}

/// A sorted run, at one of its records. The one with the least key is the greatest.
struct RunReader {
    blocks: Blocks,
    block: Bytes,
    head: u128,
    key: Range<usize>,
    value: Range<usize>,
}

impl RunReader {
    #[inline]
    fn key(&self) -> &[u8] {
        &self.block[self.key.clone()]
    }

    /// Moves to the next record, if there is one. `removal` gets the deletion of each stored block that is read.
    #[inline]
    fn advance(
        &mut self,
        engine: &dyn Engine,
        tree: TreeId,
        removal: &mut Batch,
    ) -> Result<bool, TableError> {
        let mut start = self.value.end;
        if start == self.block.len() {
            let Some(block) = self.next_block(engine, tree, removal)? else { return Ok(false) };
            self.block = block;
            start = 0;
        }

        // The places must fit the block even after an error, because the heap compares its runs again.
        let record = read_record(&self.block, start);
        (self.key, self.value) = record.clone().unwrap_or_default();
        self.head = head_of(self.key());
        Ok(record.map(|_| true).ok_or_else(malformed)?)
    }

    fn next_block(
        &mut self,
        engine: &dyn Engine,
        tree: TreeId,
        removal: &mut Batch,
    ) -> Result<Option<Bytes>, TableError> {
        match &mut self.blocks {
            Blocks::InMemory(blocks) => Ok(blocks.pop_front()),
            Blocks::Stored { run, next } => {
                let key = block_key(*run, *next);
                *next += 1;
                let stored = engine.snapshot().get(tree, &key)?;
                if stored.is_some() {
                    removal.delete(tree, &key);
                }
                Ok(stored.as_ref().map(payload_of))
            }
        }
    }
}

impl Ord for RunReader {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        other.head.cmp(&self.head).then_with(|| other.key().cmp(self.key()))
    }
}

impl PartialOrd for RunReader {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for RunReader {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for RunReader {}
