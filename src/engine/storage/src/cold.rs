//! Cold stubs, whose values are in files outside of the data directory.
//!
//! A cold stub is a [stub](crate::stub) followed by the numbers of a file and a row (4 bytes each, little endian). Unlike
//! other stubs, it is replicated. The engine resolves it through a [`ColdSource`], and tracks which files its snapshots may
//! still need.
//!
//! Files never change. When the fields of a table do, its stubs get the numbers of the first and the last *reshaping* (4 bytes
//! each) that the source has to apply to the value in the file.

use std::any::Any;
use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{TreeId, inline_budget};

use crate::batch::{Batch, OperationRef, OperationRefs};
use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::memory_loan::MemoryLoan;
use crate::shared::Shared as SharedEngine;
use crate::stub::{COLD_STUB_BYTES, STUB_BYTES, has_hash_of, is_stub, stub_of};
use crate::view::{TreeSnapshot, View};

/// The bookkeeping of cold files. Each key begins with the number of a tree, in big-endian order. A tree can only have cold
/// stubs while that number alone is a key, and each batch that stores some changes one of its keys.
pub const COLD_FILES: TreeId = TreeId(6);
/// Has one entry, the *generation*, which grows whenever files have lost their last stub.
pub const COLD_GENERATION: TreeId = TreeId(7);
const GENERATION_KEY: [u8; 1] = [0];
/// Follows the number of the tree in the key of a reshaping. Each batch that adds one to stubs stores it again.
pub const RESHAPING_KIND: u8 = 7;

/// Where a cold value is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ColdPlace {
    /// The number of the file among those of its tree.
    pub file: u32,
    /// The number of the row in the file.
    pub row: u32,
}

impl ColdPlace {
    /// The place in a stored value, if that is a cold stub.
    #[inline]
    pub fn of(stored: &[u8]) -> Option<Self> {
        if !is_stub(stored) {
            return None;
        }
        let (file, row) = stored.get(STUB_BYTES..)?.split_first_chunk()?;
        Some(Self { file: u32::from_le_bytes(*file), row: u32::from_le_bytes(*row.first_chunk()?) })
    }

    /// The stub of a value at this place.
    pub fn stub(self, value: &[u8]) -> Bytes {
        [&stub_of(value)[..], &self.file.to_le_bytes(), &self.row.to_le_bytes()].concat().into()
    }
}

/// Whether a stored value is a cold stub.
#[inline]
pub fn is_cold(stored: &[u8]) -> bool {
    ColdPlace::of(stored).is_some()
}

/// The numbers of the reshapings that the value of a cold stub lacks in its file.
#[inline]
pub fn reshapings(stub: &[u8]) -> Option<RangeInclusive<u32>> {
    let (first, last) = stub.get(COLD_STUB_BYTES..)?.split_first_chunk()?;
    Some(u32::from_le_bytes(*first)..=u32::from_le_bytes(*last.first_chunk()?))
}

/// A cold stub with all reshapings up to a further one.
pub fn reshaped(stub: &[u8], number: u32) -> Bytes {
    let first = reshapings(stub).map_or(number, |numbers| *numbers.start());
    let plain = stub.get(..COLD_STUB_BYTES).unwrap_or(stub);
    [plain, &first.to_le_bytes(), &number.to_le_bytes()].concat().into()
}

/// Reads cold files.
pub trait ColdSource: Any + Send + Sync {
    /// The values in strictly ascending rows of a file. Blocks.
    fn read(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        file: u32,
        rows: &[u32],
    ) -> Result<Vec<Bytes>, StorageError>;

    /// Applies some reshapings of a tree to values from its files.
    fn reshape(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        numbers: RangeInclusive<u32>,
        values: &mut dyn Iterator<Item = &mut Bytes>,
    ) -> Result<(), StorageError>;
}

/// Held by the snapshots of one generation.
#[derive(Default)]
pub(crate) struct Generation(Arc<Shared>);

#[derive(Default)]
struct Shared {
    source: OnceLock<Arc<dyn ColdSource>>,
    /// Not set for an engine in memory.
    engine: OnceLock<Weak<SharedEngine>>,
    /// The earlier generations in order, each with its number.
    ended: Mutex<Vec<(u64, Weak<Generation>)>>,
}

impl Generation {
    /// Begins the generation that is being stored.
    #[cold]
    pub(crate) fn advance(current: &mut Arc<Self>, stored: &[u8]) {
        let shared = Arc::clone(&current.0);
        let mut ended = shared.ended.lock();
        ended.retain(|(_, generation)| generation.strong_count() > 0);
        ended.push((number(stored).saturating_sub(1), Arc::downgrade(current)));
        drop(ended);
        *current = Arc::new(Self(shared));
    }
}

fn number(stored: &[u8]) -> u64 {
    stored.first_chunk().map_or(0, |number| u64::from_le_bytes(*number))
}

fn generation(snapshot: &dyn Snapshot) -> Result<u64, StorageError> {
    Ok(snapshot.get(COLD_GENERATION, &GENERATION_KEY)?.map_or(0, |stored| number(&stored)))
}

/// Makes a batch begin the generation after that of the newest snapshot, and returns its number. The caller excludes other
/// such batches until this one is applied.
pub fn next_generation(snapshot: &dyn Snapshot, batch: &mut Batch) -> Result<u64, StorageError> {
    let next = generation(snapshot)? + 1;
    batch.put(COLD_GENERATION, GENERATION_KEY, next.to_le_bytes());
    Ok(next)
}

/// The lowest generation among a snapshot and all others of its engine.
pub fn oldest_generation(snapshot: &dyn Snapshot) -> Result<u64, StorageError> {
    let own = generation(snapshot)?;
    let view = View::behind(snapshot);
    let ended = view.generation.0.ended.lock();
    let held = ended.iter().filter(|(_, generation)| generation.strong_count() > 0);
    Ok(held.map(|(number, _)| *number).fold(own, u64::min))
}

/// Sets the source for all snapshots of an engine, unless it has one.
pub fn attach(snapshot: &dyn Snapshot, source: Arc<dyn ColdSource>) {
    View::behind(snapshot).generation.0.source.get_or_init(|| source);
}

/// The source of a snapshot's engine.
pub fn source(snapshot: &dyn Snapshot) -> Result<Arc<dyn ColdSource>, StorageError> {
    let missing = || {
        StorageError::Cold(
            "this program has no cold tier; use a `photondb` built with `--features sql`".into(),
        )
    };
    View::behind(snapshot).generation.0.source.get().cloned().ok_or_else(missing)
}

/// Makes [`EngineCache::of`] find an engine.
pub(crate) fn share_cache(engine: &Arc<SharedEngine>) {
    engine.snapshot().0.generation.0.engine.get_or_init(|| Arc::downgrade(engine));
}

/// The cache of an engine, for a source that caches parts of files. Keeping it would keep the engine open.
pub struct EngineCache(Arc<SharedEngine>);

impl EngineCache {
    /// `None` if the snapshot's engine is in memory or closed.
    pub fn of(snapshot: &dyn Snapshot) -> Option<Self> {
        View::behind(snapshot).generation.0.engine.get()?.upgrade().map(Self)
    }

    /// Its current limit.
    pub fn bytes_max(&self) -> u64 {
        self.0.budget.bytes()
    }

    /// See [`Engine::borrow_memory`](crate::Engine::borrow_memory).
    pub fn borrow_memory(&self, bytes: u64) -> MemoryLoan {
        self.0.borrow_memory(bytes)
    }
}

/// Whether a tree can contain cold stubs. A fork does not record this read.
pub fn has_cold_stubs(snapshot: &dyn Snapshot, tree: TreeId) -> Result<bool, StorageError> {
    View::behind(snapshot).has_cold_stubs(tree)
}

impl View {
    pub(crate) fn has_cold_stubs(&self, tree: TreeId) -> Result<bool, StorageError> {
        Ok(self.find(&self.root(COLD_FILES)?, &tree.0.to_be_bytes())?.is_some())
    }
}

/// The verified values of cold stubs. Only the first is needed: the others are `None` after a failure.
pub(crate) fn fetch(
    view: Arc<View>,
    tree: TreeId,
    stubs: &[&[u8]],
) -> Result<Vec<Option<Bytes>>, StorageError> {
    inline_budget::before_waiting()?;
    let snapshot = TreeSnapshot(view);
    let source = source(&snapshot)?;
    let mut values = vec![None; stubs.len()];
    let slots = stubs.iter().zip(&mut values);
    let mut wanted: Vec<_> =
        slots.filter_map(|(stub, slot)| Some((ColdPlace::of(stub)?, stub, slot))).collect();
    let Some(first) = wanted.first().map(|(place, ..)| *place) else { return Ok(values) };
    wanted.sort_by_key(|(place, ..)| (place.file != first.file, *place));
    wanted.dedup_by_key(|(place, ..)| *place);
    for of_file in wanted.chunk_by_mut(|left, right| left.0.file == right.0.file) {
        let file = of_file.first().map_or(0, |(place, ..)| place.file);
        let rows: Vec<u32> = of_file.iter().map(|(place, ..)| place.row).collect();
        let read = match source.read(&snapshot, tree, file, &rows) {
            Ok(read) => read,
            Err(error) if file == first.file => return Err(error),
            Err(_) => break,
        };
        for ((_, stub, slot), value) in of_file.iter_mut().zip(read) {
            **slot = has_hash_of(stub, &value).then_some(value);
        }
        for alike in of_file.chunk_by_mut(|left, right| reshapings(left.1) == reshapings(right.1)) {
            if let Some(numbers) = alike.first().and_then(|(_, stub, _)| reshapings(stub)) {
                let mut values = alike.iter_mut().filter_map(|(_, _, slot)| slot.as_mut());
                source.reshape(&snapshot, tree, numbers, &mut values)?;
            }
        }
    }
    if values.first() == Some(&None) {
        let ColdPlace { file, row } = first;
        return Err(StorageError::Cold(format!("row {row} of the table's file {file} is damaged").into()));
    }
    Ok(values)
}

/// An encoded batch without cold stubs and their bookkeeping. `None` if it has neither, or is malformed. Reshapings
/// and their stubs stay, because they change values.
pub fn without_cold_stubs(record: &[u8]) -> Option<Batch> {
    let mut trees = Vec::new();
    for operation in OperationRefs::new(record) {
        if let OperationRef::Put { tree: COLD_FILES, key, .. }
        | OperationRef::Delete { tree: COLD_FILES, key } = operation
        {
            let tree = key.first_chunk().map(|tree| TreeId(u64::from_be_bytes(*tree)));
            trees.extend(tree.filter(|tree| !trees.contains(tree)));
        }
    }
    trees.first()?;
    let mut batch = Batch::new();
    for operation in OperationRefs::new(record) {
        match operation {
            OperationRef::Put { tree: COLD_FILES, key, value } if key.get(8) == Some(&RESHAPING_KIND) => {
                batch.put(COLD_FILES, key, value);
            }
            OperationRef::Put { tree: COLD_FILES | COLD_GENERATION, .. }
            | OperationRef::Delete { tree: COLD_FILES, .. } => {}
            OperationRef::Put { tree, value, .. }
                if is_cold(value) && reshapings(value).is_none() && trees.contains(&tree) => {}
            OperationRef::Put { tree, key, value } => batch.put(tree, key, value),
            OperationRef::Delete { tree, key } => batch.delete(tree, key),
            OperationRef::DropTree { tree } => batch.drop_tree(tree),
            OperationRef::Push { tree, value } => batch.push(tree, value),
            // The caller keeps the whole record, so that the damage is not hidden.
            OperationRef::Malformed => return None,
        }
    }
    Some(batch)
}
