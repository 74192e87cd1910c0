//! Iterating over the entries of a range.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;

use crate::error::StorageError;
use crate::handle::Handle;
use crate::node::{Root, Value};
use crate::page::StoredValue;
use crate::path::{Path, Reached};
use crate::pending::Entries;
use crate::range::{Direction, KeyRange};
use crate::seen::Watcher;
use crate::view::View;

/// A leaf assembles so many keys for each one that has been read. Most reads need only a few of its hundreds.
const KEYS_AHEAD_PER_READ: usize = 4;

/// Iterates over a range of one tree. Holds its snapshot.
pub struct Cursor {
    view: Arc<View>,
    source: Source,
    range: KeyRange,
    direction: Direction,
    path: Path,
    leaf: Option<Leaf>,
    state: Progress,
    /// The last entry of the leaves that are finished.
    passed: Option<Bytes>,
    /// The value of the current entry, if [`Cursor::advance`] had to fetch it.
    fetched: Option<Bytes>,
    /// Only the cursors of forks have it.
    recording: Option<Box<Recording>>,
    /// Notes each range when its first entry is read.
    watcher: Option<Box<(TreeId, Watcher)>>,
}

/// What a cursor needs to record its reads.
struct Recording {
    tree: TreeId,
    /// The number of the range that is being read.
    walk: Option<u64>,
}

enum Source {
    Tree(TreeId),
    Root(Root),
}

#[derive(PartialEq, Eq)]
enum Progress {
    /// Nothing of the range has been read yet.
    Start,
    Walking,
    Done,
}

/// The entries of the path's leaf from `low` to before `high` are in the range and have not been
/// returned yet.
struct Leaf {
    /// The number of the first assembled key, and some keys from there on. Present if keys had to be
    /// assembled from prefix and suffix, and more than one was requested.
    keys: Option<(usize, Vec<Bytes>)>,
    read: usize,
    low: usize,
    high: usize,
    is_last: bool,
    /// Whether all values can be borrowed from the leaf.
    can_borrow_all_values: bool,
}

impl Cursor {
    pub(crate) fn new(view: Arc<View>, tree: TreeId, range: KeyRange, direction: Direction) -> Self {
        Self::from_source(view, Source::Tree(tree), range, direction)
    }

    /// A cursor over a tree whose root is known.
    pub(crate) fn over(view: Arc<View>, root: Root, range: KeyRange, direction: Direction) -> Self {
        Self::from_source(view, Source::Root(root), range, direction)
    }

    fn from_source(view: Arc<View>, source: Source, range: KeyRange, direction: Direction) -> Self {
        let recording = match (&view.reads, &source) {
            (Some(_), Source::Tree(tree)) => Some(Box::new(Recording { tree: *tree, walk: None })),
            _ => None,
        };
        Self {
            view,
            source,
            range,
            direction,
            path: Path::default(),
            leaf: None,
            state: Progress::Start,
            passed: None,
            fetched: None,
            recording,
            watcher: None,
        }
    }

    pub(crate) fn watched_by(mut self, tree: TreeId, watcher: Watcher) -> Self {
        self.watcher = Some(Box::new((tree, watcher)));
        self
    }

    /// Returns the next entry, or `None` at the end. After an error the same entry is tried again.
    #[allow(clippy::should_implement_trait, reason = "an error does not end the walk")]
    pub fn next(&mut self) -> Result<Option<(Bytes, Bytes)>, StorageError> {
        let Some((key, value)) = self.peek()? else { return Ok(None) };
        let value = self.view.bytes(value)?;
        self.step();
        Ok(Some((key, value)))
    }

    /// Moves to the next entry. [`Cursor::value`] then returns its value without a copy or a
    /// reference count. Returns `false` at the end. After an error the same entry is tried again.
    #[inline]
    pub fn advance(&mut self) -> Result<bool, StorageError> {
        if let Some(leaf) = &mut self.leaf
            && leaf.can_borrow_all_values
            && leaf.low < leaf.high
        {
            leaf.step(self.direction);
            return Ok(true);
        }
        self.advance_further()
    }

    fn advance_further(&mut self) -> Result<bool, StorageError> {
        self.fetched = None;
        let Some(index) = self.find()? else { return Ok(false) };
        if let Some(node) = self.path.leaf()
            && node.stored(index).is_none()
        {
            let value = node.value(index);
            self.fetched = value.map(|value| self.view.bytes(value)).transpose()?;
        }
        self.step();
        Ok(true)
    }

    /// The value of the entry to which [`Cursor::advance`] moved.
    #[inline(always)]
    pub fn value(&self) -> Option<StoredValue<'_>> {
        match &self.fetched {
            Some(storage) => Some(StoredValue { bytes: storage, storage }),
            None => {
                let leaf = self.leaf.as_ref()?;
                self.path.leaf()?.stored(leaf.last_read(self.direction)?)
            }
        }
    }

    /// The key of the entry that was returned last. `None` at the start and after the end.
    pub fn last_key(&self) -> Option<Bytes> {
        let leaf = self.leaf.as_ref()?;
        match leaf.last_read(self.direction) {
            Some(index) => Some(self.path.leaf()?.key(index)),
            None => self.passed.clone(),
        }
    }

    /// The next key. Does not read its value.
    pub fn next_key(&mut self) -> Result<Option<Bytes>, StorageError> {
        let Some((key, _)) = self.peek()? else { return Ok(None) };
        self.step();
        Ok(Some(key))
    }

    /// Continues at `key`: with its entry or, in the cursor's direction, the first one after it.
    /// Never leaves the range.
    pub fn seek(&mut self, key: impl Into<Bytes>) {
        let bound = Bound::Included(key.into());
        let seek = match self.direction {
            Direction::Forward => KeyRange { start: bound, end: Bound::Unbounded },
            Direction::Backward => KeyRange { start: Bound::Unbounded, end: bound },
        };
        self.restart(self.range.intersection(&seek));
    }

    /// Continues with another range of the same tree. If it is near the current position, it is
    /// found without descending from the root.
    pub fn restart(&mut self, range: KeyRange) {
        if self.recording.is_some() {
            self.end_walk();
        }
        self.range = range;
        self.leaf = None;
        self.state = Progress::Start;
        self.passed = None;
        self.fetched = None;
    }

    /// Records the part of the range that has been passed, so that changes after it cause no conflict.
    #[cold]
    fn end_walk(&mut self) {
        let walk = self.recording.as_mut().and_then(|recording| recording.walk.take());
        let (Some(walk), Some(reads)) = (walk, &self.view.reads) else { return };
        let mut passed = self.range.clone();
        match (self.last_key(), self.direction) {
            (None, _) => {}
            (Some(last), Direction::Forward) => passed.end = Bound::Included(last),
            (Some(last), Direction::Backward) => passed.start = Bound::Included(last),
        }
        reads.end_walk(walk, &passed);
    }

    pub(crate) fn next_value(&mut self) -> Result<Option<(Bytes, Value)>, StorageError> {
        let next = self.peek()?;
        if next.is_some() {
            self.step();
        }
        Ok(next)
    }

    /// The next entry. The cursor does not move past it.
    fn peek(&mut self) -> Result<Option<(Bytes, Value)>, StorageError> {
        let Some(index) = self.find()? else { return Ok(None) };
        let (Some(leaf), Some(node)) = (&mut self.leaf, self.path.leaf()) else { return Ok(None) };
        let key = leaf.key(node, index, self.direction);
        Ok(node.value(index).map(|value| (key, value)))
    }

    /// The index of the next entry in its leaf. Loads the next leaf if necessary.
    fn find(&mut self) -> Result<Option<usize>, StorageError> {
        loop {
            if let Some(leaf) = &self.leaf {
                if leaf.low < leaf.high {
                    return Ok(Some(match self.direction {
                        Direction::Forward => leaf.low,
                        Direction::Backward => leaf.high - 1,
                    }));
                }
                if leaf.is_last {
                    self.state = Progress::Done;
                    self.leaf = None;
                }
            }
            match self.state {
                Progress::Done => return Ok(None),
                Progress::Start => self.start()?,
                Progress::Walking => self.next_leaf()?,
            }
        }
    }

    fn step(&mut self) {
        if let Some(leaf) = &mut self.leaf {
            leaf.step(self.direction);
        }
    }

    /// Moves to the first leaf.
    fn start(&mut self) -> Result<(), StorageError> {
        if let Some((tree, watcher)) = self.watcher.as_deref() {
            watcher.note(Entries::Range(*tree, &self.range))?;
        }
        let root = match &self.source {
            Source::Root(root) => root,
            Source::Tree(tree) => {
                let tree = self.view.tree(*tree)?;
                if self.path.leaf().is_none() {
                    self.path = tree.take_path();
                }
                &tree.root
            }
        };
        if let (Some(Recording { tree, walk }), Some(reads)) =
            (self.recording.as_deref_mut(), &self.view.reads)
        {
            walk.get_or_insert_with(|| reads.begin_walk(*tree, &self.range));
        }
        let bound = match self.direction {
            Direction::Forward => &self.range.start,
            Direction::Backward => &self.range.end,
        };
        let found = match bound {
            _ if self.range.is_empty() => false,
            Bound::Unbounded => self.path.seek_end(&self.view, root, self.direction)?,
            Bound::Included(key) | Bound::Excluded(key) => {
                self.path.seek(&self.view, root, key)? != Reached::Nothing
            }
        };
        self.enter(found, true);
        Ok(())
    }

    /// Moves to the neighbouring leaf. An error leaves the cursor unchanged.
    fn next_leaf(&mut self) -> Result<(), StorageError> {
        let passed = self.last_key();
        let found = self.path.step(&self.view, self.direction)?;
        self.passed = passed;
        self.enter(found, false);
        Ok(())
    }

    /// Determines which entries of the leaf are in the range. Ends the iteration if there are none.
    fn enter(&mut self, found: bool, is_first: bool) {
        let Some(node) = self.path.leaf().filter(|_| found) else {
            self.state = Progress::Done;
            self.leaf = None;
            return;
        };
        // After the first leaf, one of the bounds needs no check, and most leaves are completely
        // within the other one.
        let forward = self.direction == Direction::Forward;
        let (past_start, past_end) = (!is_first && forward, !is_first && !forward);
        let low = match &self.range.start {
            Bound::Included(key) | Bound::Excluded(key)
                if past_start || past_end && node.compare(0, key).is_gt() =>
            {
                0
            }
            Bound::Unbounded => 0,
            Bound::Included(key) => node.search(key).unwrap_or_else(|index| index),
            Bound::Excluded(key) => node.search(key).map_or_else(|index| index, |index| index + 1),
        };
        let count = node.count();
        let high = match &self.range.end {
            Bound::Included(key) | Bound::Excluded(key)
                if past_end || past_start && node.compare(count - 1, key).is_lt() =>
            {
                count
            }
            Bound::Unbounded => count,
            // Search near the start: most ranges are short, or end in another leaf.
            Bound::Included(key) => node.search_near(low, key).map_or_else(|index| index, |index| index + 1),
            Bound::Excluded(key) => node.search_near(low, key).unwrap_or_else(|index| index),
        };
        let is_last = match self.direction {
            Direction::Forward => high < count,
            Direction::Backward => low > 0,
        };
        if high > low + 1 {
            self.path.make_leaf_shareable();
        }
        let leaf = self.path.leaf();
        if let Some(leaf) = leaf.filter(|_| !is_first) {
            leaf.touch_values();
        }
        let can_borrow_all_values = leaf.is_some_and(Handle::can_borrow_all_values);
        self.state = Progress::Walking;
        self.fetched = None;
        self.leaf = Some(Leaf { keys: None, read: 0, low, high, is_last, can_borrow_all_values });
    }
}

impl Drop for Cursor {
    #[inline]
    fn drop(&mut self) {
        if self.recording.is_some() {
            self.end_walk();
        }
        if let Source::Tree(tree) = self.source {
            self.view.leave_path(tree, &mut self.path);
        }
    }
}

impl Leaf {
    #[inline]
    fn step(&mut self, direction: Direction) {
        self.read += 1;
        match direction {
            Direction::Forward => self.low += 1,
            Direction::Backward => self.high -= 1,
        }
    }

    /// The index of the entry that was returned last.
    #[inline]
    fn last_read(&self, direction: Direction) -> Option<usize> {
        (self.read > 0).then_some(match direction {
            Direction::Forward => self.low.wrapping_sub(1),
            Direction::Backward => self.high,
        })
    }

    /// Key `index` of the leaf.
    fn key(&mut self, node: &Handle, index: usize, direction: Direction) -> Bytes {
        if let Some((first, keys)) = &self.keys
            && let Some(key) = keys.get(index.wrapping_sub(*first))
        {
            return key.clone();
        }
        // In a leaf with a common prefix, keys have to be assembled. From the second key on, it
        // pays to assemble several in one allocation.
        if self.read > 0 && !node.prefix().is_empty() {
            let count = (self.read * KEYS_AHEAD_PER_READ).min(self.high - self.low);
            let first = match direction {
                Direction::Forward => self.low,
                Direction::Backward => self.high - count,
            };
            let keys = node.assembled_keys(first, first + count);
            let key = keys.get(index - first).cloned().unwrap_or_default();
            self.keys = Some((first, keys));
            return key;
        }
        node.key(index)
    }
}
