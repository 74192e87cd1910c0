//! Which fields are cached, and which chunks stay within the budget.
//!
//! Time is counted in scans. A full cache only evicts chunks that no recent scan has used. Otherwise, a table that
//! does not fit would evict each of its chunks just before the next scan needs it.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::TreeId;
use photondb_datum::Text;
use photondb_storage::{Engine, MemoryLoan, shared_cache};

use super::FieldPath;
use super::chunk::Chunk;
use crate::limits::COLUMN_SCAN_ROWS_MIN;

/// The cache takes at most one of so many parts of the page cache.
const PAGE_CACHE_PARTS: u64 = 4;
/// Its limit with an engine in memory, which has no page cache.
const IN_MEMORY_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Memory is borrowed from the page cache in steps of this size.
const LOAN_STEP_BYTES: usize = 256 * 1024;
/// A chunk can be evicted if none of so many scans has used it.
const RECENT_SCANS: u64 = 32;
/// Number of fields, in all tables together, whose scans are remembered.
const FIELDS_MAX: usize = 4096;
/// Memory of an entry in addition to its chunk and its key.
const ENTRY_BYTES: usize = 192;

/// Settings of the column cache. The default is the fastest, and others are for tests. They never affect results.
#[derive(Clone, Copy, Debug)]
pub struct ColumnOptions {
    /// Shorter scans do not use the cache.
    pub scan_rows_min: u64,
    /// Replaces the limit that follows from the size of the page cache.
    pub bytes_max: Option<usize>,
}

impl Default for ColumnOptions {
    fn default() -> Self {
        Self { scan_rows_min: COLUMN_SCAN_ROWS_MIN, bytes_max: None }
    }
}

/// Figures of the column cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ColumnStatistics {
    /// Memory of all chunks.
    pub bytes: usize,
    /// Rows that finished scans have processed without reading their documents.
    pub rows_served: u64,
}

/// The chunks of all tables on one engine.
pub(crate) struct ColumnCache {
    engine: Arc<dyn Engine>,
    pub(super) options: ColumnOptions,
    state: Mutex<State>,
}

/// Identifies an admitted field of a table. Never reused.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct FieldId(u64);

/// The permission of a scan to use and to build chunks.
pub(super) struct Admission {
    pub(super) fields: Vec<FieldId>,
    /// The least of its fields'.
    pub(super) warmth: Warmth,
}

/// What the last long scan of a field has found.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Warmth {
    /// There was none.
    Unscanned,
    /// It has read many documents.
    Cold,
    /// It has read only a few.
    Warm,
}

#[derive(Default)]
struct State {
    fields: HashMap<(TreeId, FieldPath), Field>,
    /// The chunks of each field by the lower bounds of their groups.
    chunks: HashMap<FieldId, HashMap<Bytes, Entry>>,
    next_id: u64,
    scans: u64,
    /// When unused chunks were last evicted.
    last_eviction: u64,
    bytes_max: usize,
    statistics: ColumnStatistics,
    loan: (usize, MemoryLoan),
}

struct Field {
    id: FieldId,
    last_scan: u64,
    warmth: Warmth,
}

struct Entry {
    chunk: Arc<Chunk>,
    bytes: usize,
    last_scan: u64,
}

impl ColumnCache {
    /// The cache of an engine's data. The databases of a member of a cluster share it.
    pub(crate) fn open(engine: &Arc<dyn Engine>, options: ColumnOptions) -> Arc<Self> {
        let create = || Arc::new(Self { engine: Arc::clone(engine), options, state: Mutex::default() });
        shared_cache(engine.snapshot().as_ref(), || Some(create())).unwrap_or_else(create)
    }

    pub(crate) fn statistics(&self) -> ColumnStatistics {
        self.state.lock().statistics
    }

    /// Removes everything about a table that is dropped.
    pub(crate) fn forget(&self, tree: TreeId) {
        let mut state = self.state.lock();
        state.remove_fields(|of, _| of == tree);
        self.adjust_loan(&mut state);
    }

    /// Begins a scan of some fields.
    pub(super) fn admit(&self, tree: TreeId, paths: &[FieldPath]) -> Admission {
        let bytes_max =
            self.options.bytes_max.unwrap_or_else(|| match self.engine.statistics().cache_bytes_max {
                0 => IN_MEMORY_BYTES_MAX,
                bytes => usize::try_from(bytes / PAGE_CACHE_PARTS).unwrap_or(usize::MAX),
            });
        let mut state = self.state.lock();
        state.bytes_max = bytes_max;
        if state.statistics.bytes > bytes_max {
            // The page cache has been made smaller.
            state.evict_before(u64::MAX);
            self.adjust_loan(&mut state);
        }
        let mut admission = Admission { fields: Vec::new(), warmth: Warmth::Warm };
        for path in paths {
            let field = state.field(tree, path);
            admission.fields.push(field.id);
            admission.warmth = admission.warmth.min(field.warmth);
        }

        while state.fields.len() > FIELDS_MAX {
            let age = |field: &Field| (field.warmth != Warmth::Unscanned, field.last_scan);
            let oldest = state.fields.values().map(age).min();
            state.remove_fields(|_, field| Some(age(field)) == oldest);
            self.adjust_loan(&mut state);
        }
        admission
    }

    /// Records a long scan that has ended.
    pub(super) fn note_scan(&self, tree: TreeId, paths: &[FieldPath], rows_served: u64, warmth: Warmth) {
        let state = &mut *self.state.lock();
        state.scans += 1;
        state.statistics.rows_served += rows_served;
        for path in paths {
            if let Some(field) = state.fields.get_mut(&(tree, path.clone())) {
                *field = Field { id: field.id, last_scan: state.scans, warmth };
            }
        }
    }

    /// Any version of the chunk of each field for a group.
    pub(super) fn get(&self, fields: &[FieldId], lower_bound: &[u8]) -> Vec<Option<Arc<Chunk>>> {
        let state = &mut *self.state.lock();
        let find = |field| {
            let entry = state.chunks.get_mut(field)?.get_mut(lower_bound)?;
            entry.last_scan = state.scans;
            Some(Arc::clone(&entry.chunk))
        };
        fields.iter().map(find).collect()
    }

    /// Whether so many further bytes fit, if necessary after an eviction.
    pub(super) fn make_room(&self, bytes: usize) -> bool {
        self.state.lock().make_room(bytes)
    }

    /// Stores a chunk instead of its other version. Returns whether it fits.
    pub(super) fn put(&self, field: FieldId, lower_bound: &[u8], chunk: &Arc<Chunk>) -> bool {
        let bytes = chunk.column.memory_bytes() + chunk.leaves.memory_bytes() + lower_bound.len();
        // Allocators round sizes up.
        let bytes = bytes + bytes / 8 + ENTRY_BYTES;
        let state = &mut *self.state.lock();
        let Some(chunks) = state.chunks.get_mut(&field) else { return false };
        state.statistics.bytes -= chunks.remove(lower_bound).map_or(0, |old| old.bytes);
        let fits = state.make_room(bytes);
        if let Some(chunks) = state.chunks.get_mut(&field).filter(|_| fits) {
            let entry = Entry { chunk: Arc::clone(chunk), bytes, last_scan: state.scans };
            chunks.insert(Bytes::copy_from_slice(lower_bound), entry);
            state.statistics.bytes += bytes;
        }
        self.adjust_loan(state);
        fits
    }

    fn adjust_loan(&self, state: &mut State) {
        let bytes = state.statistics.bytes.next_multiple_of(LOAN_STEP_BYTES);
        if bytes != state.loan.0 {
            // The old loan ends first, or both together would evict pages.
            drop(std::mem::take(&mut state.loan));
            state.loan = (bytes, self.engine.borrow_memory(bytes as u64));
        }
    }
}

impl State {
    /// Finds a field, or adds it.
    fn field(&mut self, tree: TreeId, path: &FieldPath) -> &Field {
        let key = (tree, path.clone());
        if !self.fields.contains_key(&key) {
            self.next_id += 1;
            let id = FieldId(self.next_id);
            self.chunks.insert(id, HashMap::new());

            // A name may share the memory of its whole query.
            let path = path.iter().map(|name| Text::from(name.as_str().to_owned())).collect();
            self.fields.insert((tree, path), Field { id, last_scan: self.scans, warmth: Warmth::Unscanned });
        }
        &self.fields[&key]
    }

    fn make_room(&mut self, bytes: usize) -> bool {
        if self.statistics.bytes + bytes > self.bytes_max && self.last_eviction < self.scans {
            self.last_eviction = self.scans;
            self.evict_before(self.scans.saturating_sub(RECENT_SCANS));
        }
        self.statistics.bytes + bytes <= self.bytes_max
    }

    fn evict_before(&mut self, scan: u64) {
        for chunks in self.chunks.values_mut() {
            let evicted = chunks.extract_if(|_, entry| entry.last_scan < scan);
            self.statistics.bytes -= evicted.map(|(_, entry)| entry.bytes).sum::<usize>();
            chunks.shrink_to_fit();
        }
    }

    fn remove_fields(&mut self, is_removed: impl Fn(TreeId, &Field) -> bool) {
        for (_, field) in self.fields.extract_if(|(tree, _), field| is_removed(*tree, field)) {
            let chunks = self.chunks.remove(&field.id).unwrap_or_default();
            self.statistics.bytes -= chunks.values().map(|entry| entry.bytes).sum::<usize>();
        }
    }
}
