//! Iterating over a tree. The iteration can continue in a newer snapshot, and skip entries by
//! counts.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_storage::stub::is_stub;
use photondb_storage::{Cursor, Direction, KeyRange, Snapshot, StorageError, StoredValue};

/// The entries of a range of a tree, in order.
pub(crate) struct RangeWalk {
    tree: TreeId,
    /// The remaining range, including entries that the cursor has already returned.
    range: KeyRange,
    direction: Direction,
    cursor: Option<Cursor>,
}

impl RangeWalk {
    pub(crate) fn new(tree: TreeId, range: KeyRange, direction: Direction) -> Self {
        Self { tree, range, direction, cursor: None }
    }

    /// Continues with another range.
    pub(crate) fn restart(&mut self, range: KeyRange) {
        if let Some(cursor) = &mut self.cursor {
            cursor.restart(range.clone());
        }
        self.range = range;
    }

    pub(crate) fn next(
        &mut self,
        snapshot: &Arc<dyn Snapshot>,
    ) -> Result<Option<(Bytes, Bytes)>, StorageError> {
        let entry = self.cursor(snapshot).next()?;
        if entry.is_none() {
            self.range = nothing();
        }
        Ok(entry)
    }

    /// The next value, borrowed from its page.
    #[inline]
    pub(crate) fn next_value(
        &mut self,
        snapshot: &Arc<dyn Snapshot>,
    ) -> Result<Option<StoredValue<'_>>, StorageError> {
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            none => none.insert(snapshot.range(self.tree, self.range.clone(), self.direction)),
        };
        if !cursor.advance()? {
            self.range = nothing();
        }
        Ok(cursor.value())
    }

    /// The key of the last entry, if its value is a stub.
    pub(crate) fn last_stub(&self) -> Option<Bytes> {
        let cursor = self.cursor.as_ref()?;
        cursor.last_key().filter(|_| cursor.value().is_some_and(|value| is_stub(value.bytes)))
    }

    /// The range of the entries that have not been returned yet.
    pub(crate) fn rest(&self) -> KeyRange {
        let mut rest = self.range.clone();
        match (self.cursor.as_ref().and_then(Cursor::last_key), self.direction) {
            (None, _) => {}
            (Some(last), Direction::Forward) => rest.start = Bound::Excluded(last),
            (Some(last), Direction::Backward) => rest.end = Bound::Excluded(last),
        }
        rest
    }

    fn cursor(&mut self, snapshot: &Arc<dyn Snapshot>) -> &mut Cursor {
        self.cursor.get_or_insert_with(|| snapshot.range(self.tree, self.range.clone(), self.direction))
    }

    /// Releases the snapshot. The next call continues in the snapshot that it receives.
    pub(crate) fn release(&mut self) {
        let Some(last) = self.cursor.take().and_then(|cursor| cursor.last_key()) else { return };
        match self.direction {
            Direction::Forward => self.range.start = Bound::Excluded(last),
            Direction::Backward => self.range.end = Bound::Excluded(last),
        }
    }

    /// Number of remaining entries.
    pub(crate) fn count(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<u64, StorageError> {
        self.release();
        if self.range.is_empty() {
            return Ok(0);
        }
        snapshot.count(self.tree, &self.range)
    }

    /// Skips `n` entries, or all that are left. Returns how many were skipped.
    pub(crate) fn skip(&mut self, snapshot: &Arc<dyn Snapshot>, n: u64) -> Result<u64, StorageError> {
        let left = self.count(snapshot)?;
        if n >= left {
            self.range = nothing();
            return Ok(left);
        }
        let nth = match self.direction {
            Direction::Forward => n,
            Direction::Backward => left - 1 - n,
        };
        if let Some(key) = snapshot.nth_key(self.tree, &self.range, nth)? {
            self.start_at(key);
        }
        Ok(n)
    }

    /// Continues from a key, in the direction of the walk.
    pub(crate) fn start_at(&mut self, key: Bytes) {
        self.release();
        match self.direction {
            Direction::Forward => self.range.start = Bound::Included(key),
            Direction::Backward => self.range.end = Bound::Included(key),
        }
    }

    /// The remaining range.
    pub(crate) fn range(&mut self) -> &mut KeyRange {
        self.release();
        &mut self.range
    }

    pub(crate) fn tree(&self) -> TreeId {
        self.tree
    }

    pub(crate) fn direction(&self) -> Direction {
        self.direction
    }
}

/// An empty range.
pub(crate) fn nothing() -> KeyRange {
    KeyRange::half_open(Bytes::new(), Bytes::new())
}

/// Splits a range into at most `parts` parts with equally many entries, in key order.
pub(crate) fn split(
    snapshot: &Arc<dyn Snapshot>,
    tree: TreeId,
    range: &KeyRange,
    parts: usize,
    mut place_cut: impl FnMut(Bytes) -> Result<Bytes, StorageError>,
) -> Result<Vec<KeyRange>, StorageError> {
    let mut pieces = Vec::new();
    let mut rest = range.clone();
    if parts > 1 && !range.is_empty() {
        for cut in snapshot.split(tree, range, parts)? {
            let cut = place_cut(cut)?;
            let piece = KeyRange::new(rest.start.clone(), Bound::Excluded(cut.clone()));
            if piece.is_empty() {
                continue;
            }
            pieces.push(piece);
            rest.start = Bound::Included(cut);
        }
    }
    pieces.push(rest);
    Ok(pieces)
}
