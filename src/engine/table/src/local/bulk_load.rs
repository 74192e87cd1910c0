//! Filling a staged table, which a crash or an error drops.
//!
//! The rows take the steps of any insert. A load only changes where their batches go: the entries of indexes are sorted
//! before they are stored, and a large load passes the log by.
//!
//! Documents and unique values are stored at once, so that a duplicate is refused with its row. Once scattered keys have
//! outgrown the cache, that would cost a page for each row. Then they are sorted too, and duplicates are found at the end.

use std::fmt;
use std::ops::Bound::Included;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{IndexKind, LogPosition, TableId, TreeId};
use photondb_datum::packed;
use photondb_storage::memory_trees::is_in_memory;
use photondb_storage::{Batch, Engine, KeyRange, MemoryLoan};

use super::effect::{Scratch, entries_for};
use super::sorter::{Sorter, run_bytes_max};
use super::table::{OpenIndex, TableState};
use super::unique::{duplicate, find_duplicate};
use super::{LocalShards, row};
use crate::error::TableError;
use crate::violation::RefusedRow;

/// So much of a load is logged. For less, the checkpoint at its end would cost more than the log does.
const LOGGED_BYTES_MAX: u64 = 8 << 20;
/// Scattered keys are sorted once the load has stored one of so many parts of the cache, from which checkpoints begin.
const CACHE_PARTS: u64 = 4;

/// A load of one table that is not partitioned. Inserts take part through [`WriteOp::load`](crate::WriteOp::load), and
/// the table is only complete after [`Tables::finish_load`](crate::Tables::finish_load).
pub struct BulkLoad {
    table: TableId,
    progress: Mutex<Progress>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    /// Documents and unique values are stored at once, and each row is compared with them.
    #[default]
    Checking,
    /// Everything is sorted.
    Sorting,
}

#[derive(Default)]
struct Progress {
    phase: Phase,
    sorters: Vec<Sorter>,
    /// The memory for all their runs together, and what the cache has lent for it.
    memory: Option<(usize, MemoryLoan)>,
    /// The size of all batches that were appended.
    appended_bytes: u64,
}

impl BulkLoad {
    /// Begins a load.
    pub fn new(table: TableId) -> Self {
        Self { table, progress: Mutex::default() }
    }

    /// The table that it fills.
    pub fn table(&self) -> TableId {
        self.table
    }

    /// Whether its rows need not be compared with the stored ones, because duplicates are found at the end.
    pub(crate) fn checks_at_end(&self) -> bool {
        self.progress.lock().phase == Phase::Sorting
    }

    /// Takes the batch of some new rows.
    pub(crate) fn append(
        &self,
        engine: &dyn Engine,
        state: &TableState,
        mut batch: Batch,
    ) -> Result<LogPosition, TableError> {
        let progress = &mut *self.progress.lock();
        if progress.phase == Phase::Checking && progress.should_sort_all(engine, state, &batch)? {
            progress.phase = Phase::Sorting;
        }
        progress.add_sorters(state);
        if progress.sorters.is_empty() {
            return progress.store_in_order(engine, state, batch);
        }

        batch.divert(|tree, key, value| {
            let sorter = progress.sorters.iter_mut().find(|sorter| sorter.tree() == tree);
            sorter.map(|sorter| sorter.push(key, [value, &[]])).is_some()
        });
        progress.make_room(engine)?;
        progress.store_in_order(engine, state, batch)
    }
}

impl fmt::Debug for BulkLoad {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "a load of {}", self.table)
    }
}

impl OpenIndex {
    /// Whether its entries can wait in a [`Sorter`]. Nothing reads or builds such an index of a staged table.
    fn can_be_sorted(&self) -> bool {
        let has_sortable_keys = matches!(self.kind, IndexKind::Ordered { .. })
            || self.definition().is_ok_and(|definition| definition.method.is_built_in_order());
        let is_hidden = self.expiry || self.has_view_notes || self.is_materialized();
        let is_ready = self.ready.load(std::sync::atomic::Ordering::Acquire);
        has_sortable_keys && is_ready && !is_hidden && !is_in_memory(self.tree)
    }
}

impl Progress {
    fn should_sort_all(
        &self,
        engine: &dyn Engine,
        state: &TableState,
        batch: &Batch,
    ) -> Result<bool, TableError> {
        // An engine without a cache has all pages in memory.
        let cache_bytes = engine.statistics().cache_bytes_max;
        if cache_bytes == 0 || self.appended_bytes < cache_bytes / CACHE_PARTS {
            return Ok(false);
        }
        if is_in_memory(state.layout.tree) || !state.indexes.iter().all(|index| index.can_be_sorted()) {
            return Ok(false);
        }

        let unique = state.indexes.iter().filter(|index| index.unique).map(|index| index.tree);
        for tree in unique.chain([state.layout.tree]) {
            if is_scattered(engine, batch, tree)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Begins to sort the trees that this phase sorts.
    fn add_sorters(&mut self, state: &TableState) {
        let sorts_all = self.phase == Phase::Sorting;
        let indexes =
            state.indexes.iter().filter(|index| (sorts_all || !index.unique) && index.can_be_sorted());
        for tree in indexes.map(|index| index.tree).chain(sorts_all.then_some(state.layout.tree)) {
            if self.sorters.iter().all(|sorter| sorter.tree() != tree) {
                self.sorters.push(Sorter::new(tree));
            }
        }
    }

    /// Stores the largest run if all together exceed their memory.
    fn make_room(&mut self, engine: &dyn Engine) -> Result<(), TableError> {
        let (bytes_max, _) = self.memory.get_or_insert_with(|| {
            let bytes = run_bytes_max(engine);
            (bytes, engine.borrow_memory(2 * bytes as u64))
        });
        while self.sorters.iter().map(Sorter::run_bytes).sum::<usize>() >= *bytes_max
            && let Some(largest) = self.sorters.iter_mut().max_by_key(|sorter| sorter.run_bytes())
        {
            largest.store_run(|batch| store(engine, &mut self.appended_bytes, batch).map(drop))?;
        }
        Ok(())
    }

    fn store_in_order(
        &mut self,
        engine: &dyn Engine,
        state: &TableState,
        mut batch: Batch,
    ) -> Result<LogPosition, TableError> {
        if state.indexes.len() > self.sorters.len() {
            batch.sort();
        }
        store(engine, &mut self.appended_bytes, batch)
    }

    /// Stores all sorted entries. Returns the error of a document whose key another one has.
    fn merge(&mut self, engine: &dyn Engine, state: &TableState) -> Result<Option<RefusedRow>, TableError> {
        let mut sorters = std::mem::take(&mut self.sorters);
        sorters.sort_by_key(|sorter| sorter.tree() != state.layout.tree);
        for sorter in sorters {
            let has_documents = sorter.tree() == state.layout.tree;
            let mut merge = sorter.merge(engine)?;
            while let Some(batch) = merge.next_batch(engine)? {
                TableError::check_cancelled()?;
                if has_documents && let Some(refusal) = taken_key(engine, state, &batch)? {
                    return Ok(Some(refusal));
                }
                store(engine, &mut self.appended_bytes, batch)?;
            }
        }
        self.memory = None;
        Ok(None)
    }
}

fn store(engine: &dyn Engine, appended_bytes: &mut u64, batch: Batch) -> Result<LogPosition, TableError> {
    *appended_bytes += batch.bytes() as u64;
    Ok(if *appended_bytes > LOGGED_BYTES_MAX { engine.append_unlogged(batch) } else { engine.append(batch) }?)
}

/// Whether many stored keys lie between those of a batch, so that storing it would rewrite far more than its own size.
fn is_scattered(engine: &dyn Engine, batch: &Batch, tree: TreeId) -> Result<bool, TableError> {
    let mut keys: Vec<_> = batch.keys().filter(|(other, _)| *other == tree).map(|(_, key)| key).collect();
    keys.sort_unstable();

    // A few stray keys cost little, so only the middle half counts.
    let bound = |quarters: usize| {
        keys.get(keys.len() * quarters / 4).map(|key| Included(Bytes::copy_from_slice(key)))
    };
    let (Some(first), Some(last)) = (bound(1), bound(3)) else { return Ok(false) };
    Ok(engine.snapshot().count(tree, &KeyRange::new(first, last))? > keys.len() as u64)
}

/// The error for the first of some ascending documents whose key is that of the one before it, or of a stored one.
fn taken_key(
    engine: &dyn Engine,
    state: &TableState,
    batch: &Batch,
) -> Result<Option<RefusedRow>, TableError> {
    let mut stored = engine.snapshot().lookup(state.layout.tree);
    let mut previous: Option<(&[u8], &[u8])> = None;
    for (_, key, document) in batch.puts() {
        let other = match previous.replace((key, document)) {
            Some((previous_key, other)) if previous_key == key => Some(Bytes::copy_from_slice(other)),
            _ => stored.get(key)?,
        };
        if let Some(other) = other {
            let document = packed::decode(Bytes::copy_from_slice(document))?;
            return Ok(Some(row::duplicate_key(
                &state.layout.primary_key,
                &packed::decode(other)?,
                &document,
            )));
        }
    }
    Ok(None)
}

/// The error for a document that has the value of another one in a unique index.
fn taken_value(
    engine: &dyn Engine,
    state: &TableState,
    index: &OpenIndex,
) -> Result<Option<RefusedRow>, TableError> {
    let mut scratch = Scratch::default();
    let confirm = |key: Bytes| {
        let snapshot = engine.snapshot();
        let Some(stored) = snapshot.get(state.layout.tree, &key)? else { return Ok(None) };
        let document = packed::decode(stored)?;
        entries_for(index, &key, &document, &mut scratch).map_err(TableError::IndexQuery)?;
        let of_entry =
            |entry| duplicate(&snapshot, state.layout.tree, index, entry, &key, &document).transpose();
        scratch.entries().iter().find_map(of_entry).transpose()
    };
    let found = find_duplicate(engine, index.tree, TableError::check_cancelled, confirm)?;
    Ok(found.map(|duplicate| duplicate.refusal(index)))
}

impl LocalShards {
    /// See [`Tables::finish_load`](crate::Tables::finish_load).
    pub(super) fn complete_load(&self, load: &BulkLoad) -> Result<Option<RefusedRow>, TableError> {
        let engine = self.engine();
        let table = self.table(load.table)?;
        // Nothing may be stored in the trees of a table that was dropped.
        let _shared = table.gate.enter_unless_cancelled()?;
        table.check_open()?;
        let state = table.state();
        let mut progress = load.progress.lock();
        if state.layout.partitions.is_some() {
            return Err(TableError::Moved);
        }

        if let Some(refusal) = progress.merge(engine, &state)? {
            return Ok(Some(refusal));
        }
        if progress.phase == Phase::Sorting {
            for index in state.indexes.iter().filter(|index| index.unique) {
                if let Some(refusal) = taken_value(engine, &state, index)? {
                    return Ok(Some(refusal));
                }
            }
        }

        if progress.appended_bytes > LOGGED_BYTES_MAX {
            engine.persist_unlogged()?;
        }
        Ok(None)
    }
}
