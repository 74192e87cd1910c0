//! What a transaction has read, and whether it is still the same.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::TreeId;

use crate::batch::{OperationRef, OperationRefs};
use crate::cold::without_cold_stubs;
use crate::comparison::have_same_entries;
use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::range::KeyRange;
use crate::stub::STUB_RANGES;
use crate::view::View;

/// Maximum number of ranges in a read set. Beyond it, neighbours are merged, which only causes more conflicts.
const SPANS_MAX: usize = 100_000;
/// Memory of a range apart from its keys, in bytes.
const SPAN_BYTES: usize = 96;

/// The keys from `start` to before `end`. Without an end, all keys from `start` on.
#[derive(Clone, Debug)]
pub(crate) struct Span {
    pub start: Bytes,
    pub end: Option<Bytes>,
}

impl Span {
    fn point(key: &[u8]) -> Self {
        let end = successor(key);
        Self { start: end.slice(..key.len()), end: Some(end) }
    }

    /// Copies the keys, because a slice would keep its whole page in memory.
    fn new(range: &KeyRange) -> Self {
        let start = match &range.start {
            Bound::Unbounded => Bytes::new(),
            Bound::Included(key) => Bytes::copy_from_slice(key),
            Bound::Excluded(key) => successor(key),
        };
        let end = match &range.end {
            Bound::Unbounded => None,
            Bound::Included(key) => Some(successor(key)),
            Bound::Excluded(key) => Some(Bytes::copy_from_slice(key)),
        };
        Self { start, end }
    }

    fn memory_bytes(&self) -> usize {
        SPAN_BYTES + self.start.len() + self.end.as_ref().map_or(0, Bytes::len)
    }

    /// Whether there is no gap between this span and a later one that begins at `start`.
    fn reaches(&self, start: &[u8]) -> bool {
        self.end.as_deref().is_none_or(|end| start <= end)
    }

    fn extend_to(&mut self, end: Option<Bytes>) {
        self.end = self.end.take().zip(end).map(|(own, other)| own.max(other));
    }
}

/// The smallest key after a key.
fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// Sorts spans, and joins those that touch.
fn normalize(spans: &mut Vec<Span>) {
    spans.sort_by(|left, right| left.start.cmp(&right.start));
    spans.dedup_by(|later, earlier| {
        let touches = earlier.reaches(&later.start);
        if touches {
            earlier.extend_to(later.end.take());
        }
        touches
    });
}

/// Collects the reads of a [`Fork`](crate::Fork). All its views share it.
#[derive(Default)]
pub(crate) struct ReadLog(Mutex<Reads>);

#[derive(Default)]
struct Reads {
    trees: BTreeMap<TreeId, Vec<Span>>,
    spans: usize,
    bytes: usize,
    /// The ranges of cursors that have not ended. They count as read completely.
    walks: BTreeMap<u64, (TreeId, KeyRange)>,
    next_walk: u64,
    /// The number of spans of each tree, and `next_walk`, at the last mark.
    marked_spans: BTreeMap<TreeId, usize>,
    marked_walk: u64,
}

impl Reads {
    fn add(&mut self, tree: TreeId, span: Span) {
        // Where documents are stored does not change any result.
        if tree == STUB_RANGES || span.end.as_ref().is_some_and(|end| *end <= span.start) {
            return;
        }
        self.spans += 1;
        self.bytes += span.memory_bytes();
        self.trees.entry(tree).or_default().push(span);
        if self.spans > 2 * SPANS_MAX {
            self.shrink();
        }
    }

    fn shrink(&mut self) {
        self.marked_spans.clear();
        self.trees.values_mut().for_each(normalize);
        if self.trees.values().map(Vec::len).sum::<usize>() > SPANS_MAX {
            for spans in self.trees.values_mut() {
                let join = |pair: &[Span]| {
                    Some(Span { start: pair.first()?.start.clone(), end: pair.last()?.end.clone() })
                };
                *spans = spans.chunks(2).filter_map(join).collect();
            }
        }
        self.spans = self.trees.values().map(Vec::len).sum();
        self.bytes = self.trees.values().flatten().map(Span::memory_bytes).sum();
    }
}

impl ReadLog {
    /// Records a key, whether it exists or not.
    #[inline(never)]
    pub(crate) fn add_key(&self, tree: TreeId, key: &[u8]) {
        self.0.lock().add(tree, Span::point(key));
    }

    pub(crate) fn add_range(&self, tree: TreeId, range: &KeyRange) {
        self.0.lock().add(tree, Span::new(range));
    }

    /// Records that a cursor begins to read a range. Returns the number for [`ReadLog::end_walk`].
    #[inline(never)]
    pub(crate) fn begin_walk(&self, tree: TreeId, range: &KeyRange) -> u64 {
        let mut reads = self.0.lock();
        let number = reads.next_walk;
        reads.next_walk += 1;
        reads.walks.insert(number, (tree, range.clone()));
        number
    }

    /// Replaces the range of a cursor by the part that it has passed.
    pub(crate) fn end_walk(&self, number: u64, passed: &KeyRange) {
        let mut reads = self.0.lock();
        if let Some((tree, _)) = reads.walks.remove(&number) {
            reads.add(tree, Span::new(passed));
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.0.lock().bytes
    }

    /// Separates the later reads from those so far.
    pub(crate) fn mark(&self) {
        let mut reads = self.0.lock();
        reads.marked_spans = reads.trees.iter().map(|(tree, spans)| (*tree, spans.len())).collect();
        reads.marked_walk = reads.next_walk;
    }

    /// Everything that has been read from the trees of `view`.
    pub(crate) fn to_set(&self, view: Arc<View>) -> ReadSet {
        self.0.lock().to_set(view, &BTreeMap::new(), 0)
    }

    /// At least what has been read since the last mark.
    pub(crate) fn since_mark(&self, view: Arc<View>) -> ReadSet {
        let reads = self.0.lock();
        reads.to_set(view, &reads.marked_spans, reads.marked_walk)
    }
}

impl Reads {
    fn to_set(&self, view: Arc<View>, skipped: &BTreeMap<TreeId, usize>, first_walk: u64) -> ReadSet {
        let mut trees = BTreeMap::new();
        for (tree, spans) in &self.trees {
            let spans = spans.get(skipped.get(tree).copied().unwrap_or(0)..).unwrap_or(spans);
            if !spans.is_empty() {
                trees.insert(*tree, spans.to_vec());
            }
        }
        for (_, (tree, range)) in self.walks.range(first_walk..).filter(|(_, (_, range))| !range.is_empty()) {
            trees.entry(*tree).or_default().push(Span::new(range));
        }
        trees.values_mut().for_each(normalize);
        ReadSet { view, trees }
    }
}

/// The keys and ranges that a transaction has read, with a snapshot in which they have the entries that it has seen.
pub struct ReadSet {
    view: Arc<View>,
    /// Sorted, and with gaps between the spans.
    trees: BTreeMap<TreeId, Vec<Span>>,
}

impl ReadSet {
    pub(crate) fn forget(&mut self, trees: &[TreeId]) {
        self.trees.retain(|tree, _| !trees.contains(tree));
    }

    /// A log that begins with these reads.
    pub(crate) fn into_log(self) -> ReadLog {
        let log = ReadLog::default();
        for (tree, spans) in self.trees {
            let mut reads = log.0.lock();
            for span in spans {
                reads.add(tree, span);
            }
        }
        log
    }

    /// Whether a newer snapshot of the same engine has the same entries. If so, the next call only compares what has
    /// changed after that one.
    pub fn validate(&mut self, newer: &dyn Snapshot) -> Result<bool, StorageError> {
        let newer = View::behind(newer);
        if newer.position != self.view.position {
            for (tree, spans) in &self.trees {
                if !have_same_entries(&self.view, &newer, *tree, spans)? {
                    return Ok(false);
                }
            }
        }
        self.view = newer;
        Ok(true)
    }

    /// Whether a sealed batch, or several that were concatenated, may write to something that was read.
    pub fn is_changed_by(&self, record: &[u8]) -> bool {
        // A flush changes no value.
        let rest = || without_cold_stubs(record)?.seal().ok();
        self.is_written_by(record) && rest().is_none_or(|rest| self.is_written_by(&rest))
    }

    fn is_written_by(&self, record: &[u8]) -> bool {
        OperationRefs::new(record).any(|operation| match operation {
            OperationRef::Put { tree, key, .. } | OperationRef::Delete { tree, key } => {
                self.contains(tree, key)
            }
            OperationRef::DropTree { tree } => self.trees.contains_key(&tree),
            // Its key is not known yet.
            OperationRef::Push { tree, .. } => self.trees.contains_key(&tree),
            OperationRef::Malformed => true,
        })
    }

    /// Whether anything was read from a tree.
    pub fn has_tree(&self, tree: TreeId) -> bool {
        self.trees.contains_key(&tree)
    }

    /// Whether a key was read, alone or in a range.
    pub fn contains(&self, tree: TreeId, key: &[u8]) -> bool {
        let Some(spans) = self.trees.get(&tree) else { return false };
        let after = spans.partition_point(|span| span.start.as_ref() <= key);
        let span = after.checked_sub(1).and_then(|last| spans.get(last));
        span.is_some_and(|span| span.end.as_deref().is_none_or(|end| key < end))
    }
}
