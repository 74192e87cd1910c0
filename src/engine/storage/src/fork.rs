//! A private copy of all trees, for a transaction. It shares every node that it has not changed with its snapshot, has
//! no log, and records what is read from it.

use std::ops::Bound::{Included, Unbounded};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};

use bytes::Bytes;
use photondb_base::{LogPosition, TreeId};

use crate::batch::{Batch, OperationRef, OperationRefs, not_in_batch};
use crate::cursor::Cursor;
use crate::engine::{Engine, Snapshot};
use crate::error::StorageError;
use crate::lookup::Lookup;
use crate::memory_engine::MemoryEngine;
use crate::range::{Direction, KeyRange};
use crate::read_set::{ReadLog, ReadSet};
use crate::state::State;
use crate::stub::Stubbed;
use crate::view::{TreeSnapshot, View};

/// Batches wait beside the trees until a read needs them there, and a read of one key searches so many of their operations
/// instead. So neither a short transaction nor the last write of a long one copies any nodes.
const RECENT_OPERATIONS_MAX: usize = 32;
/// The memory that a changed key is assumed to need in the trees, apart from its bytes.
const OPERATION_BYTES: usize = 32;

/// The position of the next version of any fork. No log reaches these, so results that are cached by position are not
/// mixed up.
static NEXT_POSITION: AtomicU64 = AtomicU64::new(1 << 63);

/// A private copy of all trees. A clone is a savepoint: it keeps the entries, and shares the record of reads.
#[derive(Clone)]
pub struct Fork(Arc<Version>);

/// The trees of a fork between two of its batches.
struct Version {
    base: Arc<dyn Snapshot>,
    reads: Arc<ReadLog>,
    position: LogPosition,
    /// The trees without the recent batches.
    trees: Arc<View>,
    recent: Vec<Bytes>,
    recent_operations: usize,
    /// The trees with the recent batches, when more than a single key has been read.
    complete: OnceLock<Arc<View>>,
    /// Estimated memory of the changes.
    bytes: usize,
}

impl Default for Fork {
    /// A fork of no trees, which holds no snapshot of any engine.
    fn default() -> Self {
        static EMPTY: LazyLock<Arc<dyn Snapshot>> = LazyLock::new(|| MemoryEngine::new().snapshot());
        Self::new(Arc::clone(&EMPTY))
    }
}

impl Fork {
    /// A fork that begins with the entries of a snapshot.
    pub fn new(base: Arc<dyn Snapshot>) -> Self {
        Self::with_reads(base, ReadLog::default())
    }

    /// A fork of a newer snapshot that has the reads of this one, and none of its changes. `None` if something that was
    /// read is different there. The reads of the `ignored` trees are left out.
    pub fn with_same_reads(
        &self,
        base: Arc<dyn Snapshot>,
        ignored: &[TreeId],
    ) -> Result<Option<Self>, StorageError> {
        let mut reads = self.read_set();
        reads.forget(ignored);
        Ok(reads.validate(base.as_ref())?.then(|| Self::with_reads(base, reads.into_log())))
    }

    fn with_reads(base: Arc<dyn Snapshot>, reads: ReadLog) -> Self {
        Self(Arc::new(Version {
            trees: View::behind(base.as_ref()),
            base,
            reads: Arc::new(reads),
            position: next_position(),
            recent: Vec::new(),
            recent_operations: 0,
            complete: OnceLock::new(),
            bytes: 0,
        }))
    }

    /// The snapshot with which the fork has begun. Reading it is not recorded.
    pub fn base(&self) -> &Arc<dyn Snapshot> {
        &self.0.base
    }

    /// The current entries. What is read from them is recorded.
    pub fn snapshot(&self) -> Arc<dyn Snapshot> {
        self.0.clone()
    }

    /// The same for a caller that will certainly read. Nodes that no clone and no snapshot has are changed in place now,
    /// instead of being copied by that read.
    pub fn snapshot_to_read(&mut self) -> Arc<dyn Snapshot> {
        if self.0.recent_operations > RECENT_OPERATIONS_MAX
            && self.0.complete.get().is_none()
            && let Some(version) = Arc::get_mut(&mut self.0)
        {
            let trees = std::mem::replace(&mut version.trees, View::behind(version.base.as_ref()));
            version.trees = with_records(trees, &std::mem::take(&mut version.recent), &version.reads);
            version.recent_operations = 0;
        }
        self.snapshot()
    }

    /// Whether some ascending keys follow all that a tree has in the base. If so, they count as read.
    pub fn follow_base(&self, tree: TreeId, keys: &[&Bytes]) -> Result<bool, StorageError> {
        let Version { base, reads, .. } = &*self.0;
        let (Some(&first), Some(&last)) = (keys.first(), keys.last()) else { return Ok(true) };
        if base.count(tree, &KeyRange::new(Included(first.clone()), Unbounded))? > 0 {
            return Ok(false);
        }

        if base.count(tree, &KeyRange::all())? == 0 {
            reads.add_range(tree, &KeyRange::new(Included(first.clone()), Included(last.clone())));
        } else {
            // Concurrent writers may draw the keys in between, which is no conflict.
            keys.iter().for_each(|key| reads.add_key(tree, key));
        }
        Ok(true)
    }

    /// Adds a batch. If it meets a damaged page, later reads fail.
    pub fn apply(&mut self, batch: Batch) -> Result<(), StorageError> {
        let (operations, old) = (batch.len(), &*self.0);
        let bytes = old.bytes + batch.bytes() + operations * OPERATION_BYTES;
        let (trees, mut recent, before) = match old.complete.get() {
            Some(complete) => (complete.clone(), Vec::new(), 0),
            None => (old.trees.clone(), old.recent.clone(), old.recent_operations),
        };

        // Pushes get their keys only when the transaction commits.
        let pushes_start = batch.pushes_start();
        let mut record = batch.seal()?;
        record.truncate(pushes_start.unwrap_or(record.len()));
        recent.push(record);

        let (base, reads, position) = (old.base.clone(), old.reads.clone(), next_position());
        let (recent_operations, complete) = (before + operations, OnceLock::new());
        self.0 =
            Arc::new(Version { base, reads, position, trees, recent, recent_operations, complete, bytes });
        Ok(())
    }

    /// Everything that has been read from the fork and its clones.
    pub fn read_set(&self) -> ReadSet {
        self.0.reads.to_set(View::behind(self.0.base.as_ref()))
    }

    /// Separates the later reads from those so far.
    pub fn mark_reads(&self) {
        self.0.reads.mark();
    }

    /// At least what has been read since the last mark.
    pub fn reads_since_mark(&self) -> ReadSet {
        self.0.reads.since_mark(View::behind(self.0.base.as_ref()))
    }

    /// Estimated memory of the changes and of the record of reads, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.0.bytes + self.0.reads.memory_bytes()
    }
}

fn next_position() -> LogPosition {
    LogPosition(NEXT_POSITION.fetch_add(1, Ordering::Relaxed))
}

/// Trees with further records, whose readers add to `reads`. If a record cannot be applied, reading them fails.
fn with_records(trees: Arc<View>, records: &[Bytes], reads: &Arc<ReadLog>) -> Arc<View> {
    let mut state = State::fork(&trees);
    drop(trees);
    for record in records {
        if state.broken.is_some() || state.apply(state.position, record).is_err() {
            break;
        }
    }
    Arc::new(View { reads: Some(Arc::clone(reads)), ..state.view() })
}

impl Version {
    fn complete(&self) -> TreeSnapshot {
        let apply = || with_records(self.trees.clone(), &self.recent, &self.reads);
        TreeSnapshot(self.complete.get_or_init(apply).clone())
    }

    /// The value of a key if a recent batch has changed it.
    fn recent_value(&self, wanted_tree: TreeId, wanted: &[u8]) -> Option<Option<Bytes>> {
        self.recent.iter().rev().find_map(|record| {
            let change = |operation| match operation {
                OperationRef::Put { tree, key, value } => {
                    (tree == wanted_tree && key == wanted).then(|| Some(record.slice_ref(value)))
                }
                OperationRef::Delete { tree, key } => (tree == wanted_tree && key == wanted).then_some(None),
                OperationRef::DropTree { tree } => (tree == wanted_tree).then_some(None),
                OperationRef::Push { .. } | OperationRef::Malformed => not_in_batch(),
            };
            OperationRefs::new(record).filter_map(change).last()
        })
    }
}

impl Snapshot for Version {
    fn position(&self) -> LogPosition {
        self.position
    }

    fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        self.reads.add_key(tree, key);
        if self.recent_operations > RECENT_OPERATIONS_MAX {
            return self.complete().get(tree, key);
        }
        match self.recent_value(tree, key) {
            Some(value) => Ok(value),
            None => TreeSnapshot(self.trees.clone()).get(tree, key),
        }
    }

    fn lookup(&self, tree: TreeId) -> Lookup {
        self.complete().lookup(tree)
    }

    fn range(&self, tree: TreeId, range: KeyRange, direction: Direction) -> Cursor {
        self.complete().range(tree, range, direction)
    }

    fn count(&self, tree: TreeId, range: &KeyRange) -> Result<u64, StorageError> {
        self.reads.add_range(tree, range);
        self.complete().count(tree, range)
    }

    fn nth_key(&self, tree: TreeId, range: &KeyRange, n: u64) -> Result<Option<Bytes>, StorageError> {
        self.reads.add_range(tree, range);
        self.complete().nth_key(tree, range, n)
    }

    /// Not recorded: the parts are read, and where they meet does not matter.
    fn split(&self, tree: TreeId, range: &KeyRange, parts: usize) -> Result<Vec<Bytes>, StorageError> {
        self.complete().split(tree, range, parts)
    }

    fn trees(&self) -> Result<Vec<(TreeId, u64)>, StorageError> {
        self.complete().trees()
    }

    fn fetch(&self, tree: TreeId, stubs: &[Stubbed]) -> Result<Vec<Option<Bytes>>, StorageError> {
        self.base.fetch(tree, stubs)
    }
}
